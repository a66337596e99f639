//! The files as TOML tables that know the place of each key and value. Finds all problems of form:
//! syntax, unknown sections and keys, cluster-wide sections in node.toml, values of the wrong type.
//! `check` interprets the values.

mod form;

use std::collections::BTreeSet;
use std::path::PathBuf;

use control::report::TO_FILL_IN;
use election::Span;
use toml::de::{DeTable, DeValue};

use super::error::{Place, quoted};
use super::keys::{Scope, Section, nearest, section};
use super::problems::{ConfigFile, Located, Location, Problems};
use super::values::{A_TIME, Mistake};
use super::{Sources, VirtualIp};
use form::{check_form, check_keys, cluster_wide, parse_toml, unknown_section};

/// Both files, parsed, with known sections and keys only.
pub(super) struct Documents<'s> {
    cluster: DeTable<'s>,
    node: DeTable<'s>,
}

/// One section, merged from node.toml and cluster.toml, or one `[[member]]`.
pub(super) struct Table<'d> {
    section: &'static Section,
    /// The tables in order of precedence, each with the place of its header.
    layers: Vec<(Location, &'d DeTable<'d>)>,
}

/// Returns the file and the place of a value; `None` if no file sets it.
pub fn place_of(sources: &Sources, section: &str, key: &str) -> Option<(PathBuf, Place)> {
    let mut problems = Problems::new(sources);
    let at = Documents::parse(sources, &mut problems).section(section).place_of(key)?;
    Some(problems.place(&at))
}

impl<'s> Documents<'s> {
    /// Parses both files. After a syntax error nothing else is checked.
    pub(super) fn parse(sources: &'s Sources, problems: &mut Problems<'s>) -> Self {
        let cluster = parse_toml(&sources.cluster, ConfigFile::Cluster, problems);
        let node = match &sources.node {
            Some(node) => parse_toml(node, ConfigFile::Node, problems),
            None => DeTable::new(),
        };
        let documents = Self { cluster, node };
        if !problems.syntax_failed() {
            documents.check_sections(problems);
        }
        documents
    }

    /// Returns whether cluster.toml has the key or section `name`, valid or not.
    pub(super) fn mentions(&self, name: &str) -> bool {
        self.cluster.contains_key(name)
    }

    /// The section `name`, which may be empty.
    pub(super) fn section<'d>(&'d self, name: &str) -> Table<'d> {
        let section = known(name);
        let layers = [(ConfigFile::Node, &self.node), (ConfigFile::Cluster, &self.cluster)];
        let layers = layers.into_iter().filter_map(|(file, root)| {
            let value = root.get(name)?;
            Some((Location { file, span: value.span() }, value.get_ref().as_table()?))
        });
        Table { section, layers: layers.collect() }
    }

    /// The sections `[[name]]` in the order of the files. One of node.toml belongs to that of
    /// cluster.toml with the same first key, and its values have precedence.
    pub(super) fn repeated<'d>(&'d self, name: &str) -> Vec<Table<'d>> {
        let section = known(name);
        let mut tables = entries(section, ConfigFile::Cluster, &self.cluster);
        if section.scope == Scope::Cluster {
            return tables;
        }
        let of_cluster = tables.len();
        for own in entries(section, ConfigFile::Node, &self.node) {
            let same = tables[..of_cluster].iter_mut().find(|table| {
                let is_free = table.layers.len() == 1;
                is_free && table.identity().is_some_and(|it| Some(it) == own.identity())
            });
            match same {
                Some(table) => table.layers.splice(0..0, own.layers).for_each(drop),
                None => tables.push(own),
            }
        }
        tables
    }

    /// The sections `[name]` or `[[name]]`, at least one. If neither file has a list, the section of
    /// node.toml has precedence over that of cluster.toml, whatever their names are.
    pub(super) fn one_or_more<'d>(&'d self, name: &str) -> Vec<Table<'d>> {
        let is_list = |root: &DeTable<'_>| root.get(name).is_some_and(|it| it.get_ref().is_array());
        if is_list(&self.cluster) || is_list(&self.node) {
            self.repeated(name)
        } else {
            vec![self.section(name)]
        }
    }

    fn check_sections(&self, problems: &mut Problems<'_>) {
        for (file, root) in [(ConfigFile::Cluster, &self.cluster), (ConfigFile::Node, &self.node)] {
            for (key, value) in root {
                let name: &str = key.get_ref();
                let at = Location { file, span: key.span() };
                match section(name) {
                    None => problems.add(&at, unknown_section(name, value.get_ref())),
                    Some(section)
                        if file == ConfigFile::Node && section.scope == Scope::Cluster =>
                    {
                        problems.add(&at, cluster_wide(section));
                    }
                    Some(section) => check_form(section, &at, value, problems),
                }
            }
        }
    }
}

impl<'d> Table<'d> {
    /// The place of the section's header; `None` if no file has the section.
    pub(super) fn at(&self) -> Option<&Location> {
        self.layers.first().map(|(at, _)| at)
    }

    /// The key by which a repeated section is known, and its texts. The order and the spelling of
    /// addresses do not count.
    fn identity(&self) -> Option<(&'static str, BTreeSet<String>)> {
        let names = self.section.names();
        let given = names.iter().find_map(|key| Some((*key, self.value(key)?.value)));
        let Some((key, value)) = given else {
            // A section that can stand alone has a default name.
            return (!self.section.repeated).then(|| (names[0], BTreeSet::new()));
        };
        let texts = match (value.as_str(), value.as_array()) {
            (Some(text), _) => Some(vec![text]),
            (None, Some(list)) => list.iter().map(|item| item.get_ref().as_str()).collect(),
            (None, None) => None,
        };
        let usual = |text: &str| match text.parse::<VirtualIp>() {
            Ok(address) if key == "address" => address.to_string(),
            _ => text.to_owned(),
        };
        Some((key, texts?.into_iter().map(usual).collect()))
    }

    /// The header as it is written in the file.
    pub(super) fn header(&self) -> String {
        self.section.header()
    }

    /// The place of the value of `key`, if it is set.
    pub(super) fn place_of(&self, key: &str) -> Option<Location> {
        self.value(key).map(|given| given.at)
    }

    /// The value of `key` as it is in the file.
    pub(super) fn value(&self, key: &str) -> Option<Located<&'d DeValue<'d>>> {
        assert!(self.section.keys.contains(&key), "{key} is missing in config::keys");
        self.layers.iter().find_map(|(at, table)| {
            let value = table.get(key)?;
            let at = Location { file: at.file, span: value.span() };
            Some(Located { value: value.get_ref(), at })
        })
    }

    /// The table that is the value of `key`, if it is one. Its keys are those of `section`.
    pub(super) fn inner(
        &self,
        key: &str,
        section: &'static Section,
        problems: &mut Problems<'_>,
    ) -> Option<Self> {
        let Located { value, at } = self.value(key)?;
        let table = value.as_table()?;
        check_keys(section, &at, table, problems);
        Some(Self { section, layers: vec![(at, table)] })
    }

    /// Reads a string and parses it.
    pub(super) fn string<T>(
        &self,
        key: &str,
        parse: impl FnOnce(&'d str) -> Result<T, Mistake>,
        problems: &mut Problems<'_>,
    ) -> Option<Located<T>> {
        self.text(key, "string", parse, problems)
    }

    pub(super) fn time(
        &self,
        key: &str,
        parse: impl FnOnce(&'d str) -> Result<Span, Mistake>,
        problems: &mut Problems<'_>,
    ) -> Option<Located<Span>> {
        self.text(key, "time in quotes", parse, problems)
    }

    fn text<T>(
        &self,
        key: &str,
        wanted: &str,
        parse: impl FnOnce(&'d str) -> Result<T, Mistake>,
        problems: &mut Problems<'_>,
    ) -> Option<Located<T>> {
        let Located { value, at } = self.value(key)?;
        let parsed = match value.as_str() {
            Some(text) => filled_in(text, key, problems.has_run)
                .and_then(|text| parse(text).map_err(|wrong| in_key(key, wrong))),
            None => Err(not_a(wanted, key, value)),
        };
        problems.accept(parsed, at)
    }

    /// Reads a string that must be set; `example` is suggested if it is missing.
    pub(super) fn required<T>(
        &self,
        key: &str,
        example: &str,
        parse: impl FnOnce(&'d str) -> Result<T, Mistake>,
        problems: &mut Problems<'_>,
    ) -> Option<Located<T>> {
        if let (Some(at), None) = (self.at(), self.value(key)) {
            let message = format!("{} has no `{key}`", self.header());
            problems.add(at, Mistake::new(message, format!("add {key} = {example}")));
        }
        self.string(key, parse, problems)
    }

    /// Reads one of a fixed set of words.
    pub(super) fn choice<T: Copy>(
        &self,
        key: &str,
        choices: &[(&str, T)],
        problems: &mut Problems<'_>,
    ) -> Option<Located<T>> {
        self.string(key, |text| parse_choice(text, choices), problems)
    }

    /// Reads a whole number from `least` to `most`.
    pub(super) fn integer(
        &self,
        key: &str,
        (least, most): (u8, u8),
        problems: &mut Problems<'_>,
    ) -> Option<Located<u8>> {
        let Located { value, at } = self.value(key)?;
        let parsed = match value.as_integer() {
            None => Err(not_a("whole number", key, value)),
            Some(number) => u8::from_str_radix(number.as_str(), number.radix())
                .ok()
                .filter(|number| (least..=most).contains(number))
                .ok_or_else(|| {
                    let message = format!("`{key}` is {number}, but must be {least} to {most}");
                    Mistake::new(message, format!("write {key} = N with N from {least} to {most}"))
                }),
        };
        problems.accept(parsed, at)
    }

    /// Reads `true` or `false`.
    pub(super) fn boolean(&self, key: &str, problems: &mut Problems<'_>) -> Option<Located<bool>> {
        let Located { value, at } = self.value(key)?;
        problems.accept(value.as_bool().ok_or_else(|| not_a("boolean", key, value)), at)
    }

    /// Reads a list of strings, or a single one.
    pub(super) fn words(
        &self,
        key: &str,
        problems: &mut Problems<'_>,
    ) -> Option<Located<Vec<Located<&'d str>>>> {
        let Located { value, at } = self.value(key)?;
        match value.as_str() {
            Some(text) => {
                let text = filled_in(text, key, problems.has_run);
                let only = problems.accept(text, at.clone())?;
                Some(Located { value: vec![only], at })
            }
            None => self.strings(key, problems),
        }
    }

    /// Reads a list of strings, each with its place.
    pub(super) fn strings(
        &self,
        key: &str,
        problems: &mut Problems<'_>,
    ) -> Option<Located<Vec<Located<&'d str>>>> {
        let Located { value, at } = self.value(key)?;
        let Some(array) = value.as_array() else {
            return problems.accept(Err(not_a("list of strings", key, value)), at);
        };
        let mut list = Vec::new();
        for item in array {
            let at = Location { file: at.file, span: item.span() };
            match item.get_ref().as_str() {
                Some(text) => {
                    let text = filled_in(text, key, problems.has_run);
                    list.extend(problems.accept(text, at));
                }
                None => problems.add(&at, not_a("list of strings", key, item.get_ref())),
            }
        }
        (list.len() == array.len()).then_some(Located { value: list, at })
    }
}

/// The sections `[[name]]` of one file.
fn entries<'d>(
    section: &'static Section,
    file: ConfigFile,
    root: &'d DeTable<'d>,
) -> Vec<Table<'d>> {
    let value = root.get(section.name);
    let list = value.and_then(|value| value.get_ref().as_array());
    // One file can have a single section where the other one has several.
    let alone = value.filter(|_| !section.repeated);
    let items = list.into_iter().flat_map(|list| list.iter()).chain(alone);
    let tables = items.filter_map(|item| {
        let at = Location { file, span: item.span() };
        Some(Table { section, layers: vec![(at, item.get_ref().as_table()?)] })
    });
    tables.collect()
}

/// Parses one of a fixed set of words. The error suggests the most similar one.
pub(super) fn parse_choice<T: Clone>(text: &str, choices: &[(&str, T)]) -> Result<T, Mistake> {
    if let Some((_, choice)) = choices.iter().find(|(word, _)| *word == text) {
        return Ok(choice.clone());
    }
    let words: Vec<_> = choices.iter().map(|(word, _)| *word).collect();
    let near = nearest(text, words.iter().copied())
        .map_or_default(|near| format!("; did you mean \"{near}\"?"));
    let help = format!("one of {}{near}", words.join(", "));
    Err(Mistake::new(format!("{} is unknown", quoted(text)), help))
}

fn not_a(wanted: &str, key: &str, value: &DeValue<'_>) -> Mistake {
    let kind = match value {
        DeValue::String(_) => "a string",
        DeValue::Integer(_) | DeValue::Float(_) => "a number",
        DeValue::Boolean(_) => "true or false",
        DeValue::Datetime(_) => "a date or time",
        DeValue::Array(_) => "a list",
        DeValue::Table(_) => "a table",
    };
    let help = match (wanted, value) {
        ("string", DeValue::Integer(n)) => format!("write it in quotes: {key} = \"{n}\""),
        ("string", DeValue::Float(n)) => format!("write it in quotes: {key} = \"{n}\""),
        ("time in quotes", DeValue::Integer(n)) => {
            format!("write its unit, in quotes: {key} = \"{n}ms\" or \"{n}s\"")
        }
        ("time in quotes", _) => A_TIME.to_owned(),
        ("string", _) => format!("write {key} = \"...\""),
        ("list of strings", _) => format!("write {key} = [\"...\", \"...\"]"),
        ("boolean", _) => format!("write {key} = true or {key} = false, without quotes"),
        _ => format!("write {key} = 7, without quotes"),
    };
    Mistake::new(format!("`{key}` must be a {wanted}, not {kind}"), help)
}

/// Refuses a text that was written as a reminder, unless a daemon has run with it.
fn filled_in<'t>(text: &'t str, key: &str, has_run: bool) -> Result<&'t str, Mistake> {
    let Some(wanted) = text.strip_prefix(TO_FILL_IN).filter(|_| !has_run) else { return Ok(text) };
    let plain = |char: char| if char.is_control() { ' ' } else { char };
    let wanted: String = wanted.chars().take(LONGEST_REMINDER).map(plain).collect();
    let help = "write the value in place of the whole text";
    Err(Mistake::new(format!("`{key}` is still to be filled in: {wanted}"), help))
}

/// Prefixes the message with the key of the value.
pub(super) fn in_key(key: &str, wrong: Mistake) -> Mistake {
    Mistake { message: format!("`{key}`: {}", wrong.message), help: wrong.help }
}

fn known(name: &str) -> &'static Section {
    section(name).unwrap_or_else(|| panic!("[{name}] is missing in config::keys"))
}

/// Two sentences.
const LONGEST_REMINDER: usize = 200;
