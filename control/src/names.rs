//! Names of units, and names in a sentence or a column. A cluster can have a thousand of them.

/// How many names a sentence has at most.
pub const NAMED: usize = 8;

/// Joins the first names, and counts the others.
pub fn first_few<S: AsRef<str>>(names: &[S]) -> String {
    let first: Vec<&str> = names.iter().take(NAMED).map(AsRef::as_ref).collect();
    match names.len() - first.len() {
        0 => first.join(", "),
        more => format!("{} and {more} more", first.join(", ")),
    }
}

/// Shortens a name to `width` characters. The middle goes, because the names of a fleet differ at their
/// ends.
pub fn within(name: &str, width: usize) -> String {
    let length = name.chars().count();
    if length <= width {
        return name.to_owned();
    }
    let (first, last) = (width / 2, width.saturating_sub(1) / 2);
    name.chars().take(first).chain(['*']).chain(name.chars().skip(length - last)).collect()
}

/// Returns whether the name of a unit of systemd ends with its type.
pub fn has_unit_type(name: &str) -> bool {
    const TYPES: &str = "service socket target timer mount automount path slice scope device swap";
    name.rsplit_once('.').is_some_and(|(_, end)| TYPES.split(' ').any(|known| known == end))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_list_is_cut_and_says_so() {
        let names: Vec<_> = (1..=1_000).map(|number| number.to_string()).collect();
        assert_eq!(first_few(&names[..0]), "");
        assert_eq!(first_few(&names[..NAMED]), "1, 2, 3, 4, 5, 6, 7, 8");
        assert_eq!(first_few(&names), "1, 2, 3, 4, 5, 6, 7, 8 and 992 more");
    }

    #[test]
    fn a_long_name_keeps_both_ends() {
        assert_eq!(within("web-001", 7), "web-001");
        assert_eq!(within("web-frontend-001", 7), "web*001");
        assert_eq!(within("web-frontend-001", 8), "web-*001");
    }
}
