//! `[[role]]`: jobs that are shared out over all members that are there.

use election::{MOST_ROLES, RoleName, RoleRule, Share};

use super::error::quoted;
use super::file::Table;
use super::health::UniqueNames;
use super::problems::Problems;
use super::values::{Mistake, parse_name};

pub(super) fn check_roles(tables: &[Table<'_>], problems: &mut Problems<'_>) -> Vec<RoleRule> {
    if let Some(surplus) = tables.get(MOST_ROLES) {
        let message = format!("there are more than {MOST_ROLES} roles");
        problems.add_near(surplus.at(), Mistake::new(message, "remove this one and all after it"));
        return Vec::new();
    }
    let mut names = UniqueNames::new("role");
    let mut rules: Vec<RoleRule> = Vec::new();
    for table in tables {
        let name = table.required("name", "\"green\"", parse_name, problems);
        let name = name.filter(|name| names.is_new(name, problems));
        let share = check_share(table, problems);
        let (Some(name), Some(share)) = (name, share) else { continue };
        if let Some(rest) = rules.iter().find(|rule| rule.share == Share::Rest) {
            let message = format!(
                "no member is left for {}, because {} gets the rest",
                quoted(name.value),
                quoted(rest.name.as_str())
            );
            let help = "the role with share = \"rest\" has to be the last one";
            problems.add(&name.at, Mistake::new(message, help));
        }
        rules.push(RoleRule { name: RoleName::new(name.value), share });
    }
    rules
}

/// Reads `share` or `count`, of which a role needs one.
fn check_share(table: &Table<'_>, problems: &mut Problems<'_>) -> Option<Share> {
    let before = problems.count();
    let share = table.string("share", parse_share, problems);
    let count = table.integer("count", COUNTS, problems);
    if problems.count() > before {
        return None;
    }
    match (share, count) {
        (Some(share), None) => Some(share.value),
        (None, Some(count)) => Some(Share::Count(count.value)),
        (Some(_), Some(count)) => {
            let message = "a role has a `share` of the members or a `count`, not both";
            problems.add(&count.at, Mistake::new(message, "remove one of them"));
            None
        }
        (None, None) => {
            let message = "[[role]] does not say how many members get the role";
            let help = "add share = \"1/3\", count = 2 or, in the last one, share = \"rest\"";
            problems.add_near(table.at(), Mistake::new(message, help));
            None
        }
    }
}

fn parse_share(text: &str) -> Result<Share, Mistake> {
    if text == REST {
        return Ok(Share::Rest);
    }
    let number = |text: &str| text.trim().parse::<u8>();
    match text.split_once('/').map(|(of, whole)| (number(of), number(whole))) {
        Some((Ok(of), Ok(whole))) if of > 0 && of <= whole => Ok(Share::Part { of, whole }),
        _ => {
            let help = "write a fraction of 1 such as \"1/3\", or \"rest\"";
            Err(Mistake::new(format!("{} is not a share", quoted(text)), help))
        }
    }
}

/// The roles in one line, for the comparison of two configurations.
pub(super) fn roles_text(roles: &[RoleRule]) -> String {
    let texts: Vec<_> = roles.iter().map(|role| format!("{} {}", role.name, role.share)).collect();
    texts.join(", ")
}

/// The key and the value of a share in the file.
pub(super) fn share_line(share: Share) -> String {
    match share {
        Share::Count(count) => format!("count = {count}"),
        Share::Part { .. } | Share::Rest => format!("share = \"{share}\""),
    }
}

const REST: &str = "rest";
/// As many as fit into one byte, without 0 and 255.
const COUNTS: (u8, u8) = (1, 254);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_share_is_a_fraction_or_the_rest() {
        for (text, of, whole) in [("1/3", 1, 3), ("2 / 3", 2, 3), ("1/1", 1, 1), ("7/255", 7, 255)]
        {
            assert_eq!(parse_share(text), Ok(Share::Part { of, whole }));
        }
        assert_eq!(parse_share("rest"), Ok(Share::Rest));
        for wrong in ["", "1", "33%", "0/3", "4/3", "1/0", "1/256", "-1/3", "1/3/5", "all"] {
            assert!(parse_share(wrong).is_err(), "{wrong}");
        }
    }
}
