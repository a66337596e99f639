//! Lists of names in a sentence. A cluster can have a thousand of them.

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
}
