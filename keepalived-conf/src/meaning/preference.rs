//! Which server is preferred, and whether it takes the addresses back.

use std::time::Duration;

use crate::finding::{Kind, quote};
use crate::model::Preempt;
use crate::nearest::nearest;
use crate::place::{Given, Place};

use super::lines::{Line, Lines};
use super::numbers;
use super::remarks::Remarks;

#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Rank {
    pub(super) priority: u8,
    pub(super) priority_at: Option<Place>,
    /// Where it says `state MASTER`, also if it is misspelt.
    pub(super) master: Option<Place>,
    /// It says exactly that.
    is_master: bool,
}

impl Rank {
    pub(super) fn take(lines: &mut Lines, remarks: &mut Remarks) -> Self {
        let state = lines.take("state", remarks);
        let master = state.as_ref().filter(|line| is_master(line, remarks));
        let master = master.map(|line| line.at().clone());
        let is_exact = |line: Line| line.statement.words.get(1).is_some_and(|it| it == "MASTER");
        let is_master = state.is_some_and(is_exact);
        let line = lines.take("priority", remarks);
        let usual = if line.is_none() && master.is_some() { OWNER } else { USUAL };
        let otherwise = "keepalived takes 100 in its place.";
        let number =
            line.as_ref().and_then(|it| numbers::whole(it, 1..=OWNER.into(), otherwise, remarks));
        Self {
            priority: number.and_then(|number| u8::try_from(number).ok()).unwrap_or(usual),
            priority_at: line.map(|line| line.statement.at),
            master,
            is_master,
        }
    }

    /// Reads whether the server takes the addresses back when it returns.
    pub(super) fn preempt(
        &self,
        lines: &mut Lines,
        is_strict: bool,
        remarks: &mut Remarks,
    ) -> Preempt {
        let again = lines.take("preempt", remarks);
        let never = lines.take("nopreempt", remarks).map(|line| line.statement.at);
        // The last one of both counts.
        let never = never.filter(|never| again.is_none_or(|again| again.at() < never));
        let delay = lines.take("preempt_delay", remarks).and_then(|line| delay(line, remarks));
        let is_ignored = self.priority == OWNER || self.is_master && !is_strict;
        if let Some(delay) = &delay
            && is_strict
            && !is_ignored
            && never.is_none()
        {
            let text = "In strict mode, keepalived ignores `preempt_delay` and takes the addresses \
                        back at once. Now the delay counts.";
            remarks.add(Kind::New, text, &delay.at);
        }
        Preempt { never, delay, is_ignored }
    }
}

/// Returns whether a state was meant to be `MASTER`. keepalived knows only two states.
fn is_master(line: &Line, remarks: &mut Remarks) -> bool {
    let Some(word) = line.value(remarks) else { return false };
    if word == "MASTER" || word == "BACKUP" {
        line.name_others(2, remarks);
        return word == "MASTER";
    }
    let is_master = nearest(word, ["master", "primary", "active", "backup", "slave"].into_iter())
        .is_some_and(|meant| ["master", "primary", "active"].contains(&meant));
    let text = format!(
        "keepalived takes {} for `state BACKUP`.{}",
        quote(&line.statement.text),
        if is_master { " It was read as `state MASTER`." } else { "" }
    );
    remarks.add(if is_master { Kind::Repaired } else { Kind::Note }, text, line.at());
    is_master
}

fn delay(line: Line, remarks: &mut Remarks) -> Option<Given<Duration>> {
    let value = numbers::time(&line, remarks)?.meant;
    if value > LONGEST_DELAY {
        let text = "keepalived ignores a `preempt_delay` of more than 1000 seconds. Now it counts.";
        remarks.add(Kind::New, text, line.at());
    }
    (!value.is_zero()).then_some(Given { value, at: line.statement.at })
}

const USUAL: u8 = 100;
/// The priority of a server that has the addresses as its own.
const OWNER: u8 = 255;
const LONGEST_DELAY: Duration = Duration::from_secs(1000);
