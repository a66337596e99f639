//! `include`: finds files as glob(3) does, and reads them in place of the line.

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use super::braces::end_of_block;
use super::{Reader, Rest, limits};
use crate::files::Files;
use crate::finding::{Kind, quote};
use crate::place::Place;

/// Where the files of keepalived usually are.
pub(super) const USUAL_HOME: &str = "/etc/keepalived";

impl Reader<'_> {
    /// `include PATTERN`, and its variants, which differ in what keepalived takes for an error.
    pub(super) fn include(&mut self, rest: &mut Rest) -> bool {
        if !rest.text.starts_with("include") {
            return false;
        }
        let end = end_of_block(&rest.text);
        let Some(pattern) = pattern(&rest.text[..end]).map(str::to_owned) else { return false };
        rest.text.drain(..end);
        if self.open.len() >= limits::INCLUDES {
            let text = format!(
                "More than {} files include each other. {} was left out.",
                limits::INCLUDES,
                quote(&pattern)
            );
            self.findings.add(Kind::Lost, text, [rest.at.clone()]);
        } else {
            self.include_files(&pattern, &rest.at, rest.depth);
        }
        true
    }

    fn include_files(&mut self, pattern: &str, at: &Place, depth: usize) {
        let home = self.home;
        let here = at.file.parent().unwrap_or(&at.file).to_owned();
        // The files of another server have been copied here, with their directories.
        let copied = pattern
            .strip_prefix(USUAL_HOME)
            .and_then(|pattern| pattern.strip_prefix('/'))
            .filter(|_| home != Path::new(USUAL_HOME));
        if copied.is_some_and(|pattern| self.include_from(home, pattern, at, depth)) {
            return;
        }
        let is_found = self.include_from(&here, pattern, at, depth);
        if is_found && copied.is_some() {
            let text = format!(
                "{} was read from this machine. If the file is that of another server, copy what it \
                 includes into its directory.",
                quote(pattern)
            );
            self.findings.add(Kind::Note, text, [at.clone()]);
        }
        if is_found || self.is_full {
            return;
        }
        self.lacks_files = true;
        if is_empty_directory(self.files, &here, pattern) {
            let text = format!(
                "{} finds no file in its directory. If there should be one, it is missing here.",
                quote(pattern)
            );
            self.findings.add(Kind::Note, text, [at.clone()]);
        } else {
            let text = format!(
                "`include` finds no file {} in {}, so what it has is missing here. Put it there, or \
                 remove the line.",
                quote(pattern),
                quote(&or_here(&here).display().to_string())
            );
            self.findings.add(Kind::Lost, text, [at.clone()]);
        }
    }

    /// Returns `false` if there is no such file.
    fn include_from(&mut self, from: &Path, pattern: &str, at: &Place, depth: usize) -> bool {
        let mut is_found = false;
        for path in find(self.files, from, pattern) {
            if self.is_full {
                break;
            }
            match self.files.read(&path, limits::FILE as u64 + 1) {
                Ok(bytes) => {
                    is_found = true;
                    self.include_file(&path, &bytes, at, depth);
                }
                Err(error) if error.kind() == ErrorKind::NotFound => {}
                // keepalived leaves out directories.
                Err(_) if names(self.files, &path).is_ok() => {}
                Err(error) => {
                    is_found = true;
                    let name = quote(&path.display().to_string());
                    let text = format!("{name} cannot be read: {error}.");
                    self.findings.add(Kind::Lost, text, [at.clone()]);
                }
            }
        }
        is_found
    }

    fn include_file(&mut self, path: &Path, bytes: &[u8], at: &Place, depth: usize) {
        let name = quote(&path.display().to_string());
        if self.open.iter().any(|open| **open == *path) {
            let text = format!("{name} includes itself. It was read once.");
            self.findings.add(Kind::Repaired, text, [at.clone()]);
        } else if self.files.is_executable(path) {
            let text = format!(
                "{name} is executable, so keepalived does not include it. If it should count, \
                 `chmod -x` it first."
            );
            self.findings.add(Kind::Note, text, [at.clone()]);
        } else if self.read.len() >= limits::FILES {
            self.stop(&format!("{} files", limits::FILES), at);
        } else {
            self.file(path, bytes, depth);
        }
    }
}

/// Returns the pattern if a line is an `include`.
fn pattern(line: &str) -> Option<&str> {
    let rest = line.strip_prefix("include")?;
    let rest = rest.strip_prefix(['r', 'm', 'w', 'b', 'a']).unwrap_or(rest);
    let pattern = rest.strip_prefix(' ')?.trim_matches([' ', '"']);
    (!pattern.is_empty()).then_some(pattern)
}

/// Returns the paths that a pattern stands for, sorted. Without a wildcard, there need not be such a
/// file.
fn find(files: &dyn Files, from: &Path, pattern: &str) -> Vec<PathBuf> {
    let mut found: Vec<PathBuf> = Vec::new();
    let mut directories = MOST_DIRECTORIES;
    for pattern in alternatives(pattern) {
        let from = if pattern.starts_with('/') { Path::new("/") } else { from };
        let mut paths = vec![from.to_owned()];
        for name in pattern.split('/').filter(|name| !name.is_empty()) {
            if has_wildcard(name) {
                paths.truncate(directories);
                directories -= paths.len();
                let matching = paths.iter().flat_map(|path| matching(files, path, name));
                paths = matching.take(limits::FILES + 1).collect();
            } else {
                paths = paths.into_iter().map(|path| path.join(name)).collect();
            }
        }
        for path in paths {
            if !found.contains(&path) && found.len() <= limits::FILES {
                found.push(path);
            }
        }
    }
    found
}

/// How many directories are searched for one pattern. Links can make as many as it has wildcards.
const MOST_DIRECTORIES: usize = 256;

/// Returns the files in a directory whose names match.
fn matching(files: &dyn Files, directory: &Path, name: &str) -> Vec<PathBuf> {
    let pattern: Vec<char> = name.chars().collect();
    let names = names(files, directory).unwrap_or_default();
    let names = names.iter().filter(|name| matches(&pattern, name));
    names.take(limits::FILES + 1).map(|name| directory.join(name)).collect()
}

fn names(files: &dyn Files, directory: &Path) -> io::Result<Vec<String>> {
    files.names(or_here(directory))
}

/// An empty path means the current directory, but the system cannot open it.
fn or_here(path: &Path) -> &Path {
    if path.as_os_str().is_empty() { Path::new(".") } else { path }
}

/// Returns whether a pattern with a wildcard finds nothing, because its directory has no such file.
fn is_empty_directory(files: &dyn Files, from: &Path, pattern: &str) -> bool {
    let (directory, name) = match pattern.rsplit_once('/') {
        Some((directory, name)) => (from.join(format!("{directory}/")), name),
        None => (from.to_owned(), pattern),
    };
    has_wildcard(name) && names(files, &directory).is_ok()
}

fn has_wildcard(name: &str) -> bool {
    name.contains(['*', '?', '[', '\\'])
}

/// Returns a pattern for each word in its braces: `{a,b}.conf` is `a.conf` and `b.conf`.
fn alternatives(pattern: &str) -> Vec<String> {
    let (mut done, mut open) = (Vec::new(), vec![pattern.to_owned()]);
    while let Some(pattern) = open.pop() {
        let braces = pattern.find('}').and_then(|end| Some((pattern[..end].rfind('{')?, end)));
        match braces {
            Some((begin, end)) if done.len() + open.len() < limits::FILES => {
                let (before, after) = (&pattern[..begin], &pattern[end + 1..]);
                let words = pattern[begin + 1..end].rsplit(',');
                open.extend(words.map(|word| format!("{before}{word}{after}")));
            }
            _ => done.push(pattern),
        }
    }
    done
}

/// Compares a name with a pattern like glob(3).
fn matches(pattern: &[char], name: &str) -> bool {
    let name: Vec<char> = name.chars().collect();
    if name.first() == Some(&'.') && pattern.first() != Some(&'.') {
        return false;
    }
    let (mut at, mut done) = (0, 0);
    // The last `*`, and how much of the name it had.
    let mut star = None;
    while done < name.len() {
        if pattern.get(at) == Some(&'*') {
            star = Some((at, done));
            at += 1;
        } else if let Some(length) = length_of_match(&pattern[at..], name[done]) {
            at += length;
            done += 1;
        } else if let Some((begin, had)) = star {
            star = Some((begin, had + 1));
            at = begin + 1;
            done = had + 1;
        } else {
            return false;
        }
    }
    pattern[at..].iter().all(|character| *character == '*')
}

/// Returns how much of the pattern stands for this character.
fn length_of_match(pattern: &[char], character: char) -> Option<usize> {
    match pattern {
        ['?', ..] => Some(1),
        ['\\', escaped, ..] => (*escaped == character).then_some(2),
        ['[', set @ ..] if set.iter().skip(1).any(|end| *end == ']') => in_set(set, character),
        [plain, ..] => (*plain == character).then_some(1),
        [] => None,
    }
}

/// Compares a character with a set such as `a-z]` or `!0-9]`.
fn in_set(set: &[char], character: char) -> Option<usize> {
    let is_negated = matches!(set.first(), Some('!' | '^'));
    let begin = usize::from(is_negated);
    // A `]` at the beginning is a member.
    let end = begin + 1 + set.iter().skip(begin + 1).position(|end| *end == ']')?;
    let mut members = set.get(begin..end)?;
    let mut is_member = false;
    while let [first, rest @ ..] = members {
        members = if let ['-', last, after @ ..] = rest {
            is_member |= (*first..=*last).contains(&character);
            after
        } else {
            is_member |= *first == character;
            rest
        };
    }
    // With both brackets.
    (is_member != is_negated).then_some(end + 2)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_match_like_those_of_a_shell() {
        let matches = |pattern: &str, name| {
            let pattern: Vec<char> = pattern.chars().collect();
            matches(&pattern, name)
        };
        for (pattern, name) in [
            ("*.conf", "web.conf"),
            ("*", "a"),
            ("a*b*c", "abbbc"),
            ("?eb", "web"),
            ("[a-cx]1", "b1"),
            ("[!a-c]1", "d1"),
            ("[]]1", "]1"),
            ("\\*", "*"),
            (".*", ".a"),
            ("[a", "[a"),
        ] {
            assert!(matches(pattern, name), "{pattern} {name}");
        }
        for (pattern, name) in [
            ("*.conf", "web.conf~"),
            ("*.conf", ".web.conf"),
            ("?", ""),
            ("[a-c]1", "d1"),
            ("[!a-c]1", "b1"),
            ("\\*", "a"),
            ("a*b*c", "abbb"),
        ] {
            assert!(!matches(pattern, name), "{pattern} {name}");
        }
    }

    #[test]
    fn braces_stand_for_several_patterns() {
        assert_eq!(alternatives("{a,b}.conf"), ["a.conf", "b.conf"]);
        assert_eq!(alternatives("{a,{b,c}d}"), ["a", "bd", "a", "cd"]);
        assert_eq!(alternatives("a}"), ["a}"]);
        assert!(alternatives(&"{a,b}".repeat(100)).len() <= 2 * limits::FILES);
    }

    #[test]
    fn only_lines_with_a_pattern_include() {
        assert_eq!(pattern("include conf.d/*.conf"), Some("conf.d/*.conf"));
        assert_eq!(pattern("includea \"a b\""), Some("a b"));
        assert_eq!(pattern("include_check"), None);
        assert_eq!(pattern("include "), None);
    }
}
