//! The text formats of Prometheus. Each metric has a help text, and at most one label.

use std::fmt::Write as _;

/// A format that a client can ask for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    /// The classic format of Prometheus, which other tools read too.
    Text,
    OpenMetrics,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum MetricKind {
    Gauge,
    Counter,
    Summary,
}

impl MetricKind {
    const fn as_str(self) -> &'static str {
        match self {
            Self::Gauge => "gauge",
            Self::Counter => "counter",
            Self::Summary => "summary",
        }
    }
}

/// Metrics as text.
pub(super) struct Text {
    format: Format,
    text: String,
}

impl Text {
    pub(super) fn new(format: Format) -> Self {
        Self { format, text: String::new() }
    }

    /// Adds a metric without a label, unless its value is unknown.
    pub(super) fn one(
        &mut self,
        kind: MetricKind,
        name: &str,
        help: &str,
        value: impl Into<Option<f64>>,
    ) {
        if let Some(value) = value.into() {
            self.head(kind, name, help);
            let _ = writeln!(self.text, "{name} {value}");
        }
    }

    /// Adds a metric with these values of its label, unless there are none.
    pub(super) fn each<'l>(
        &mut self,
        kind: MetricKind,
        (name, label): (&str, &str),
        help: &str,
        samples: impl IntoIterator<Item = (&'l str, f64)>,
    ) {
        for (index, (of, value)) in samples.into_iter().enumerate() {
            if index == 0 {
                self.head(kind, name, help);
            }
            let _ = writeln!(self.text, "{name}{{{label}=\"{}\"}} {value}", escaped(of));
        }
    }

    fn head(&mut self, kind: MetricKind, name: &str, help: &str) {
        // In OpenMetrics, only the samples of a counter have this suffix.
        let suffix = if self.format == Format::OpenMetrics { "_total" } else { "" };
        let name = name.strip_suffix(suffix).unwrap_or(name);
        let _ = writeln!(self.text, "# HELP {name} {help}");
        let _ = writeln!(self.text, "# TYPE {name} {}", kind.as_str());
    }

    /// Returns the complete text.
    pub(super) fn end(mut self) -> String {
        if self.format == Format::OpenMetrics {
            self.text.push_str("# EOF\n");
        }
        self.text
    }
}

/// Returns the text as the value of a label. Characters that could change what stands beside it, in
/// any program that shows it, are replaced.
fn escaped(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for char in text.chars() {
        match char {
            '\\' | '"' => escaped.extend(['\\', char]),
            // Line breaks, and characters that turn the direction of text.
            '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}' => {
                escaped.push(char::REPLACEMENT_CHARACTER);
            }
            _ if char.is_control() => escaped.push(char::REPLACEMENT_CHARACTER),
            _ => escaped.push(char),
        }
    }
    escaped
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_label_is_one_line_of_plain_text() {
        for (text, wanted) in [
            ("<script>&'ü", "<script>&'ü"),
            (r#"a"b\c"#, r#"a\"b\\c"#),
            ("a\nb\u{1b}[2Jc\u{202e}d\u{2028}", "a\u{fffd}b\u{fffd}[2Jc\u{fffd}d\u{fffd}"),
        ] {
            assert_eq!(escaped(text), wanted);
        }
        let mut text = Text::new(Format::Text);
        text.each(MetricKind::Gauge, ("a", "b"), "Help.", [("\"} 1\nc", 2.5)]);
        assert_eq!(text.end(), "# HELP a Help.\n# TYPE a gauge\na{b=\"\\\"} 1\u{fffd}c\"} 2.5\n");
    }

    #[test]
    fn a_metric_without_a_value_is_left_out() {
        let mut text = Text::new(Format::Text);
        text.one(MetricKind::Gauge, "a", "Help.", None::<f64>);
        text.each(MetricKind::Gauge, ("b", "c"), "Help.", []);
        assert_eq!(text.end(), "");
    }
}
