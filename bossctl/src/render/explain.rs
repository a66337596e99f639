//! Formats an explanation: the verdict, each reason for or against it, and what would happen if the
//! boss failed.

use control::explanation::Explanation;

use super::page::Page;

pub fn explanation(explanation: &Explanation) -> String {
    let mut page = Page::new(false);
    page.wrapped("", 0, &explanation.verdict);
    if explanation.node != explanation.asked {
        page.wrapped("", 0, &format!("(as {} sees it)", explanation.asked));
    }
    page.blank();
    for ground in &explanation.grounds {
        let label = match ground.holds {
            Some(true) => "for",
            Some(false) => "against",
            None => "open",
        };
        let rule = ground.rule.as_ref().map_or_default(|rule| format!(" [{rule}]"));
        page.item(label, &format!("{}{rule}", ground.text));
    }
    page.blank();
    if let Some(role) = &explanation.role {
        page.wrapped("", 0, role);
    }
    page.wrapped("", 0, &explanation.if_lost);
    page.text
}

#[cfg(test)]
mod tests {
    use super::super::page::COLUMNS;
    use super::*;

    #[test]
    fn an_explanation_fits_on_a_screen() {
        let golden = include_str!("../../../control/tests/explanation.json");
        let text = explanation(&serde_json::from_str(golden).expect("golden"));
        assert_eq!(text, include_str!("../../tests/explanation.txt"));
        assert!(text.lines().all(|line| line.chars().count() <= COLUMNS));
        assert!(text.lines().count() <= 24);
    }

    #[test]
    fn an_explanation_names_its_source_and_has_no_control_characters() {
        let golden = include_str!("../../../control/tests/explanation.json");
        let mut hostile: Explanation = serde_json::from_str(golden).expect("golden");
        hostile.asked = "gamma".to_owned();
        hostile.grounds[0].text = "\x1b[2Jdrained".to_owned();
        let text = explanation(&hostile);
        assert!(text.contains("(as gamma sees it)"), "{text}");
        assert!(!text.contains('\x1b'), "{text:?}");
    }
}
