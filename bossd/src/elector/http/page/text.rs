//! Writes HTML. Markup is a part of the program, and all other text is escaped. So nothing that
//! people have typed and nothing that other servers have sent becomes markup.

use std::fmt::{self, Display, Write};

/// A piece of HTML that grows.
#[derive(Default)]
pub(super) struct Html {
    text: String,
    /// The instance of bossd that commands have to name.
    instance: Option<String>,
}

impl Html {
    pub(super) fn of(instance: Option<&str>) -> Self {
        Self { text: String::new(), instance: instance.map(str::to_owned) }
    }

    /// Adds markup.
    pub(super) fn raw(&mut self, markup: &'static str) -> &mut Self {
        self.text.push_str(markup);
        self
    }

    /// Adds text, also in the value of an attribute.
    pub(super) fn text(&mut self, text: &str) -> &mut Self {
        let _ = write!(self.text, "{}", escape(text));
        self
    }

    /// Adds text that has its commands in backticks.
    pub(super) fn prose(&mut self, text: &str) -> &mut Self {
        let mut rest = text;
        while let Some((before, quoted)) = rest.split_once('`')
            && let Some((command, after)) = quoted.split_once('`')
        {
            let command = self.with_instance(command);
            self.text(before).raw("<code>").text(&command).raw("</code>");
            rest = after;
        }
        self.text(rest)
    }

    /// Returns the command for this cluster, if the server has several.
    fn with_instance(&self, command: &str) -> String {
        match (&self.instance, command.split_once(' ')) {
            (Some(name), Some((program @ "bossctl", rest))) => {
                format!("{program} -i {name} {rest}")
            }
            (Some(name), _) if command.ends_with(" bossd") => format!("{command}@{name}"),
            _ => command.to_owned(),
        }
    }

    pub(super) fn finish(self) -> String {
        self.text
    }
}

/// Shows a text so that it stays text: without markup, in one line, and without characters that
/// change the order of the text around it.
fn escape(text: &str) -> impl Display {
    Escaped(text)
}

struct Escaped<'t>(&'t str);

impl Display for Escaped<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.chars().try_for_each(|char| match char {
            '&' => f.write_str("&amp;"),
            '<' => f.write_str("&lt;"),
            '>' => f.write_str("&gt;"),
            '"' => f.write_str("&quot;"),
            '\'' => f.write_str("&#39;"),
            '\n' | '\r' | '\t' | '\u{2028}' | '\u{2029}' => f.write_char(' '),
            '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}' => {
                f.write_char(char::REPLACEMENT_CHARACTER)
            }
            control if control.is_control() => f.write_char(char::REPLACEMENT_CHARACTER),
            other => f.write_char(other),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_stays_text() {
        for (text, shown) in [
            ("<script>alert(1)</script>", "&lt;script&gt;alert(1)&lt;/script&gt;"),
            ("\" onclick='x' & co", "&quot; onclick=&#39;x&#39; &amp; co"),
            ("a\u{1b}[2Jb\0", "a\u{fffd}[2Jb\u{fffd}"),
            ("a\u{202e}b\u{2066}c", "a\u{fffd}b\u{fffd}c"),
            ("two\nlines\u{2028}or three", "two lines or three"),
            ("Grüße, \u{5e9}\u{5dc}\u{5d5}\u{5dd}", "Grüße, \u{5e9}\u{5dc}\u{5d5}\u{5dd}"),
        ] {
            assert_eq!(escape(text).to_string(), shown);
        }
    }

    #[test]
    fn commands_in_backticks_are_code_and_are_escaped_too() {
        for (text, shown) in [
            ("run `bossctl resume` there", "run <code>bossctl resume</code> there"),
            ("`a` & `<b>`", "<code>a</code> &amp; <code>&lt;b&gt;</code>"),
            ("one ` alone", "one ` alone"),
            ("`a` and ` alone", "<code>a</code> and ` alone"),
            ("", ""),
        ] {
            let mut html = Html::default();
            html.prose(text);
            assert_eq!(html.finish(), shown);
        }
    }

    #[test]
    fn commands_name_the_instance() {
        let mut html = Html::of(Some("db"));
        html.prose("`bossctl clear a`, `journalctl -u bossd`, `df`");
        let wanted = "<code>bossctl -i db clear a</code>, <code>journalctl -u bossd@db</code>, \
                      <code>df</code>";
        assert_eq!(html.finish(), wanted);
    }
}
