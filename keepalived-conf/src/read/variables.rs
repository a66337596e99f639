//! The variables of a configuration: `$NAME=value` defines one, and `$NAME` or `${NAME}` is replaced
//! where it is used.

use std::borrow::Cow;
use std::collections::HashMap;
use std::path::Path;

use super::limits;
use crate::finding::Kind;

#[derive(Debug, Default)]
pub(super) struct Variables(HashMap<String, String>);

/// A line whose variables were replaced once. The values may have further variables.
#[derive(Debug, Default)]
pub(super) struct Replaced {
    pub(super) text: String,
    /// It had a variable that is known.
    pub(super) is_changed: bool,
    /// A value has signs that can begin a comment or a quote.
    pub(super) has_signs: bool,
    /// The lines after the first one of a value with several.
    pub(super) following: Option<String>,
    pub(super) remarks: Vec<(Kind, String)>,
}

/// What the variables of keepalived itself depend on.
#[derive(Clone, Copy, Debug)]
pub(super) struct Context<'c> {
    /// The name of the server.
    pub(super) id: Option<&'c str>,
    /// Where the file is on the server.
    pub(super) directory: &'c Path,
}

impl Variables {
    pub(super) fn define(&mut self, name: &str, value: &str) {
        self.0.insert(name.to_owned(), value.to_owned());
    }

    pub(super) fn count(&self) -> usize {
        self.0.len()
    }

    pub(super) fn replace(&self, line: &str, context: Context<'_>) -> Replaced {
        let mut replaced = Replaced::default();
        let mut rest = line;
        while let Some((before, after)) = rest.split_once('$') {
            replaced.text.push_str(before);
            if let Some(left) = self.replace_one(after, context, &mut replaced) {
                rest = left;
            } else {
                replaced.text.push('$');
                rest = after;
            }
        }
        replaced.text.push_str(rest);
        replaced
    }

    /// Replaces the variable whose `$` stands before this text, and returns what follows it.
    fn replace_one<'t>(
        &self,
        text: &'t str,
        context: Context<'_>,
        replaced: &mut Replaced,
    ) -> Option<&'t str> {
        let used = Use::parse(text)?;
        let value = self.value(&used, context, &mut replaced.remarks)?;
        let rest = &text[used.length..];
        let (first, following) =
            value.split_once('\n').map_or((&*value, None), |(first, more)| (first, Some(more)));
        // A value with several lines counts only at the end of a line.
        if following.is_some() && !rest.is_empty() {
            return None;
        }
        if replaced.text.len() + first.len() > limits::LINE {
            let text = format!("`${}` makes the line too long. It was not replaced.", used.name);
            replaced.remarks.push((Kind::Lost, text));
            return None;
        }
        if used.is_overlooked {
            replaced.remarks.push((Kind::Repaired, overlooked(used.name)));
        }
        replaced.text.push_str(first);
        replaced.following = following.map(str::to_owned);
        replaced.is_changed = true;
        replaced.has_signs |= first.contains(['#', '!', '"']);
        Some(rest)
    }

    fn value(
        &self,
        used: &Use<'_>,
        context: Context<'_>,
        remarks: &mut Vec<(Kind, String)>,
    ) -> Option<Cow<'_, str>> {
        match self.0.get(used.name) {
            Some(value) => Some(Cow::Borrowed(value)),
            None => built_in(used, context, remarks).map(Cow::Owned),
        }
    }
}

/// Returns name and value if a line defines a variable.
pub(super) fn definition(line: &str) -> Option<(&str, &str)> {
    let (name, value) = line.strip_prefix('$')?.split_once('=')?;
    is_name(name).then(|| (name, value.trim_start()))
}

/// A place where a variable is used.
#[derive(Debug)]
struct Use<'l> {
    name: &'l str,
    /// What follows the name in the braces.
    parameters: &'l str,
    /// How much of the line belongs to it, without the `$`.
    length: usize,
    /// keepalived does not replace it, because of the character after it.
    is_overlooked: bool,
}

impl<'l> Use<'l> {
    /// Reads what follows a `$`.
    fn parse(text: &'l str) -> Option<Self> {
        if let Some(inner) = text.strip_prefix('{') {
            let (inner, _) = inner.split_once('}')?;
            let (name, parameters) = inner.split_once(' ').unwrap_or((inner, ""));
            let length = inner.len() + 2;
            return is_name(name).then_some(Self {
                name,
                parameters,
                length,
                is_overlooked: false,
            });
        }
        let length = text.find(|character: char| !is_in_name(character)).unwrap_or(text.len());
        let (name, after) = text.split_at(length);
        let is_overlooked = !after.is_empty() && !after.starts_with([' ', ',', ')']);
        is_name(name).then_some(Self { name, parameters: "", length, is_overlooked })
    }
}

fn is_name(text: &str) -> bool {
    !text.starts_with(|character: char| character.is_ascii_digit())
        && !text.is_empty()
        && text.chars().all(is_in_name)
}

fn is_in_name(character: char) -> bool {
    character.is_ascii_alphanumeric() || character == '_'
}

fn overlooked(name: &str) -> String {
    format!(
        "keepalived replaces `${name}` only before a blank, a comma or `)`. It was replaced here \
         too; `${{{name}}}` works everywhere."
    )
}

/// Returns the value of a variable that keepalived defines. The server alone knows some of them.
fn built_in(
    used: &Use<'_>,
    context: Context<'_>,
    remarks: &mut Vec<(Kind, String)>,
) -> Option<String> {
    match (used.name, context.id) {
        ("_HASH", _) => Some("#".to_owned()),
        ("_BANG", _) => Some("!".to_owned()),
        ("_INSTANCE", Some(id)) => Some(id.to_owned()),
        ("_INSTANCE", None) => {
            let text = "`${_INSTANCE}` is the name of the server, which its file does not say. \
                        Write the name in its place.";
            remarks.push((Kind::Lost, text.to_owned()));
            None
        }
        ("_PWD", _) => {
            let directory = context.directory.display().to_string();
            let text = format!("`${{_PWD}}` is the directory of the file: `{directory}`.");
            remarks.push((Kind::Note, text));
            Some(directory)
        }
        ("_RANDOM", _) => {
            let least = used.parameters.split(' ').next().filter(|least| !least.is_empty());
            let number = least.unwrap_or("0").to_owned();
            let text = format!(
                "`${{_RANDOM}}` is another number at each start of keepalived. Here it is {number}."
            );
            remarks.push((Kind::New, text));
            Some(number)
        }
        ("_ENV", _) => {
            let name = used.parameters.trim();
            let text = format!(
                "`${{_ENV {name}}}` comes from the environment of keepalived, which no file of it \
                 says. Write the value in its place."
            );
            remarks.push((Kind::Lost, text));
            None
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_known_variables_are_replaced() {
        let context = Context { id: Some("alpha"), directory: Path::new("/etc/keepalived") };
        let mut variables = Variables::default();
        variables.define("IP", "10.0.0.1");
        for (line, text) in [
            ("$IP dev ${DEV}", "10.0.0.1 dev ${DEV}"),
            ("${IP}/24 ($IP)", "10.0.0.1/24 (10.0.0.1)"),
            ("$IP/24", "10.0.0.1/24"),
            ("$IPS $ ${IP", "$IPS $ ${IP"),
            ("awk '{print $1}' $?", "awk '{print $1}' $?"),
            ("${_INSTANCE} ${_PWD}/x", "alpha /etc/keepalived/x"),
        ] {
            let replaced = variables.replace(line, context);
            assert_eq!(replaced.text, text);
            assert_eq!(replaced.is_changed, line != text);
        }
    }

    #[test]
    fn a_value_with_several_lines_ends_its_line() {
        let context = Context { id: None, directory: Path::new("") };
        let mut variables = Variables::default();
        variables.define("LINES", "a\nb\nc");
        let replaced = variables.replace("x $LINES", context);
        assert_eq!((&*replaced.text, replaced.following.as_deref()), ("x a", Some("b\nc")));
        assert!(!variables.replace("$LINES x", context).is_changed);
    }
}
