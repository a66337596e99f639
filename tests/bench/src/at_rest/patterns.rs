//! Turns the names of functions into patterns for the linker. The names are in Rust's format v0. A
//! pattern leaves out what differs between two builds: the hashes of crates, and references to earlier
//! parts of the name. It is as short as it can be without selecting much code that is not used.

use std::collections::{BTreeMap, BTreeSet};

use super::Function;

/// Returns patterns for the functions at these places of `all`, in this order.
pub(super) fn select(all: &[Function], used: &[usize]) -> Vec<String> {
    let is_used: BTreeSet<_> = used.iter().copied().collect();
    let everything: Vec<_> = (0..all.len()).collect();
    // The functions that each pattern matches. A longer pattern matches some of those of a shorter one.
    let mut matched: BTreeMap<String, Vec<usize>> = BTreeMap::new();
    let (mut selected, mut patterns) = (BTreeSet::new(), Vec::new());
    for function in used {
        if selected.contains(function) {
            continue;
        }
        let mut best: Option<String> = None;
        for pattern in patterns_for(&all[*function].name) {
            if !matched.contains_key(&pattern) {
                let before = best.as_ref().map_or(&everything, |shorter| &matched[shorter]);
                let fits = |other: &usize| matches(pattern.as_bytes(), all[*other].name.as_bytes());
                matched.insert(pattern.clone(), before.iter().copied().filter(fits).collect());
            }
            let size = |wanted: bool| -> u64 {
                let some = matched[&pattern].iter().filter(|it| is_used.contains(it) == wanted);
                some.map(|it| all[*it].size).sum()
            };
            let is_exact = size(false) <= size(true) / PART_UNUSED + SMALL;
            best = Some(pattern);
            if is_exact {
                break;
            }
        }
        selected.extend(best.iter().flat_map(|pattern| &matched[pattern]).copied());
        patterns.extend(best);
    }
    patterns
}

/// Returns the patterns that match a name, from the shortest to the longest. Each but the last ends
/// after an identifier.
fn patterns_for(name: &str) -> Vec<String> {
    // The optimiser adds a number after a dot.
    let mut rest = name.split('.').next().unwrap_or(name);
    if !rest.starts_with("_R") {
        return vec![format!("{rest}*")];
    }
    let (mut pattern, mut patterns) = (String::new(), Vec::new());
    while let Some(first) = rest.chars().next() {
        let number = rest.find('_').map(|end| end + 1);
        let length = match (first, number) {
            ('C', Some(length)) if rest.starts_with("Cs") => {
                pattern += "Cs*_";
                length
            }
            ('B', Some(length)) => {
                pattern.extend(["B", &"?".repeat(length - 2), "_"]);
                length
            }
            ('1'..='9', _) => {
                let length = identifier(rest);
                pattern += &rest[..length];
                patterns.push(format!("{pattern}*"));
                length
            }
            // Numbers that are no lengths: disambiguators, lifetimes and constants.
            ('s' | 'L' | 'G', Some(length @ ..=4)) | ('K', Some(length @ ..=8)) => {
                pattern += &rest[..length];
                length
            }
            _ => {
                pattern.push(first);
                1
            }
        };
        rest = &rest[length..];
    }
    patterns.push(format!("{pattern}*"));
    patterns
}

/// Returns the length of the identifier at the beginning, with the number before it.
fn identifier(text: &str) -> usize {
    let digits = text.bytes().take_while(u8::is_ascii_digit).count();
    let separator = usize::from(text[digits..].starts_with('_'));
    (digits + separator).saturating_add(text[..digits].parse().unwrap_or(0)).min(text.len())
}

/// Matches as the linker does: `?` is any character, and `*` any number of them.
fn matches(pattern: &[u8], name: &[u8]) -> bool {
    match (pattern, name) {
        ([b'*'], _) | ([], []) => true,
        ([b'*', rest @ ..], _) => (0..name.len()).any(|skipped| matches(rest, &name[skipped..])),
        ([wanted, rest @ ..], [found, others @ ..]) if wanted == found || *wanted == b'?' => {
            matches(rest, others)
        }
        _ => false,
    }
}

/// A pattern may select one byte that is not used for this many that are.
const PART_UNUSED: u64 = 16;
/// It may select this many bytes more, which makes the list much shorter.
const SMALL: u64 = 24;

#[cfg(test)]
mod tests {
    use super::*;

    fn function(name: &str, size: u64) -> Function {
        Function { address: 0, size, name: name.to_owned() }
    }

    #[test]
    fn a_pattern_fits_the_same_function_in_another_build() {
        let pattern =
            patterns_for("_RNvMs1_NtCs7Bq2xyz_5tokio4timeNtB5_6Driver4park.llvm.42").pop();
        let pattern = pattern.expect("the whole name");
        assert_eq!(pattern, "_RNvMs1_NtCs*_5tokio4timeNtB?_6Driver4park*");
        assert!(matches(pattern.as_bytes(), b"_RNvMs1_NtCsa1b2c3d4_5tokio4timeNtB6_6Driver4park"));
        assert!(!matches(pattern.as_bytes(), b"_RNvMs1_NtCsa1b2c3d4_5tokio4timeNtB6_6Driver4wake"));
    }

    #[test]
    fn a_module_has_one_pattern_unless_much_of_it_is_not_used() {
        let all = [
            function("_RNvNtCs1_5bossd5clock3now", 100),
            function("_RNvNtCs1_5bossd5clock4read", 100),
            function("_RNvNtCs1_5bossd5clock3utc", 10),
            function("_RNvNtCs1_5bossd5hooks4read", 100),
            function("_RNvNtCs1_5bossd5hooks6report", 100),
        ];
        let wanted = ["_RNvNtCs*_5bossd5hooks4read*", "_RNvNtCs*_5bossd5clock*"];
        assert_eq!(select(&all, &[3, 1, 0, 3]), wanted);
    }
}
