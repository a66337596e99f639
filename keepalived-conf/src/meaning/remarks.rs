//! What is found while the statements are read.

use crate::finding::{Finding, Findings, Kind};
use crate::model::Other;
use crate::place::{Given, Place};

use super::lines::Line;

#[derive(Debug)]
pub(super) struct Remarks {
    findings: Findings,
    /// Why keepalived does not start with these files.
    refused: Option<Given<String>>,
    others: Vec<Other>,
}

impl Remarks {
    /// Begins with what the reader has found.
    pub(super) fn new(findings: &[Finding]) -> Self {
        Self { findings: findings.to_vec().into(), refused: None, others: Vec::new() }
    }

    pub(super) fn add(&mut self, kind: Kind, text: impl Into<String>, at: &Place) {
        self.findings.add(kind, text, [at.clone()]);
    }

    /// Adds a finding that several lines are the cause of, the most important one first.
    pub(super) fn add_about<'p>(
        &mut self,
        kind: Kind,
        text: impl Into<String>,
        at: impl IntoIterator<Item = &'p Place>,
    ) {
        self.findings.add(kind, text, at.into_iter().cloned());
    }

    /// Says why keepalived does not start. The first reason counts.
    pub(super) fn refuse(&mut self, reason: impl Into<String>, at: &Place) {
        self.refused.get_or_insert_with(|| Given { value: reason.into(), at: at.clone() });
    }

    /// Keeps a line that the model has no field for.
    pub(super) fn keep(&mut self, line: Line, of: Option<&str>) {
        if self.others.len() == MOST_OTHERS {
            let text = format!(
                "There are more than {MOST_OTHERS} further settings. The last ones were left out."
            );
            self.add(Kind::Lost, text, line.at());
            return;
        }
        let of = of.map(str::to_owned);
        self.others.push(Other { keyword: line.keyword, statement: line.statement, of });
    }

    pub(super) fn into_parts(self) -> (Vec<Finding>, Option<Given<String>>, Vec<Other>) {
        (self.findings.into_vec(), self.refused, self.others)
    }
}

/// Each of them has a copy of the name of its block.
const MOST_OTHERS: usize = 4000;
