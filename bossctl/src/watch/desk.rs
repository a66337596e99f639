//! The keys that change the cluster. The leader first says what a change would do, and the user
//! confirms it. Threads wait for the answers, which can take seconds.

use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread;
use std::time::Duration;

use control::client::{Client, ClientError, PATIENCE};
use control::interface::Done;
use control::model::Status;
use control::preview::{Preview, PreviewOrder};

use super::now_s;
use super::order::Order;
use super::situation::Situation;
use crate::render;
use crate::screen::interrupt::Interrupt;
use crate::screen::text::time;
use crate::screen::view::Sheet;

pub(super) struct Desk {
    socket: PathBuf,
    question: Option<Question>,
    /// The number of questions so far. A late answer may belong to an earlier one.
    asked: u64,
    /// The number of confirmed changes without a result.
    requested: usize,
    said: String,
    answers: Receiver<Answer>,
    answer: Sender<Answer>,
}

/// A change that is not confirmed yet.
struct Question {
    order: Order,
    /// When the leader was asked.
    situation: Situation,
    /// The cluster has changed after an earlier answer.
    again: bool,
    /// The answer of the leader.
    preview: Option<Preview>,
}

enum Answer {
    Preview { asked: u64, preview: Result<Preview, ClientError> },
    Done(Result<Done, ClientError>),
}

impl Desk {
    pub(super) fn new(socket: &Path) -> Self {
        let (answer, answers) = channel();
        let (question, said) = (None, String::new());
        Self { socket: socket.to_owned(), question, asked: 0, requested: 0, said, answers, answer }
    }

    /// Returns the result of the latest key.
    pub(super) fn said(&self) -> &str {
        &self.said
    }

    /// Asks for a confirmation, with the answer of the leader.
    pub(super) fn ask(&mut self, order: Order, status: &Status) {
        self.asked += 1;
        if let Some(preview) = order.preview() {
            self.foresee(preview);
        }
        let situation = Situation::of(status);
        self.question = Some(Question { order, situation, again: false, preview: None });
    }

    fn foresee(&self, order: PreviewOrder) {
        let (socket, answer, asked) = (self.socket.clone(), self.answer.clone(), self.asked);
        thread::spawn(move || {
            let preview = preview(&socket, &order);
            // The receiver is gone if the user has quit.
            drop(answer.send(Answer::Preview { asked, preview }));
        });
    }

    /// Makes the change, if the leader would accept it. If the cluster has changed since the leader
    /// was asked, asks again instead.
    pub(super) fn confirm(&mut self, status: &Status) {
        let Some(question) = self.question.take_if(|question| question.can_be_confirmed()) else {
            return;
        };
        if question.situation == Situation::of(status) {
            self.request(question.order);
            return;
        }
        self.ask(question.order, status);
        if let Some(question) = &mut self.question {
            question.again = true;
        }
    }

    fn request(&mut self, order: Order) {
        self.say(&format!("requested: {}", order.command()));
        self.requested += 1;
        let (socket, answer) = (self.socket.clone(), self.answer.clone());
        thread::spawn(move || {
            let done = Client::connect(&socket, PATIENCE);
            let done = done.and_then(|mut client| order.carry_out(&mut client));
            drop(answer.send(Answer::Done(done)));
        });
    }

    /// Closes the question. Nothing is changed.
    pub(super) fn close(&mut self) {
        self.question = None;
    }

    /// Takes the answers that have arrived.
    pub(super) fn listen(&mut self) {
        while let Ok(answer) = self.answers.try_recv() {
            self.take(answer);
        }
    }

    /// Waits for the results of confirmed changes, so that the user learns them after quitting.
    /// Returns the last one, if there was something to wait for.
    pub(super) fn finish(mut self, interrupt: &Interrupt) -> Option<String> {
        let waits = self.requested > 0;
        while self.requested > 0 && !interrupt.was_caught() {
            if let Ok(answer) = self.answers.recv_timeout(LOOK_EVERY) {
                self.take(answer);
            }
        }
        waits.then_some(self.said)
    }

    fn take(&mut self, answer: Answer) {
        match answer {
            Answer::Done(done) => {
                self.requested -= 1;
                self.say(&done.map_or_else(|error| error.to_string(), told));
            }
            // The user has closed the question or asked another one.
            Answer::Preview { asked, .. } if asked != self.asked || self.question.is_none() => {}
            Answer::Preview { preview: Err(error), .. } => {
                self.question = None;
                self.say(&error.to_string());
            }
            Answer::Preview { preview: Ok(preview), .. } => {
                if !preview.accepted {
                    self.say(&preview.text);
                }
                if let Some(question) = &mut self.question {
                    question.preview = Some(preview);
                }
            }
        }
    }

    fn say(&mut self, text: &str) {
        let now_s = now_s();
        self.said = format!("{} {text}", time(now_s, now_s));
    }

    /// Returns the question with the answer of the leader, if there is one.
    pub(super) fn sheet(&self) -> Option<Sheet> {
        self.question.as_ref().map(Question::sheet)
    }
}

impl Question {
    fn can_be_confirmed(&self) -> bool {
        match &self.preview {
            Some(preview) => preview.accepted,
            None => self.order.preview().is_none(),
        }
    }

    fn sheet(&self) -> Sheet {
        let command = self.order.command();
        let heading = match &self.preview {
            _ if self.can_be_confirmed() => format!("y does it, n does not: {command}"),
            Some(_) => format!("refused, n goes back: {command}"),
            None => format!("asking the leader, n goes back: {command}"),
        };
        let mut lines = Vec::new();
        if self.again {
            lines.push(
                "The cluster has changed in the meantime, so the leader is asked again.".into(),
            );
        }
        match (&self.order, &self.preview) {
            (_, Some(preview)) => {
                lines.extend(render::preview(preview).lines().map(str::to_owned));
            }
            (Order::Undrain { node }, None) => {
                lines.push(format!("{node} would be in service again, and could become boss"));
            }
            (_, None) => {}
        }
        Sheet { heading, lines, ..Sheet::default() }
    }
}

fn preview(socket: &Path, order: &PreviewOrder) -> Result<Preview, ClientError> {
    let document = Client::connect(socket, PATIENCE)?.preview(order)?;
    serde_json::from_value(document)
        .map_err(|error| ClientError::NotUnderstood { why: error.to_string() })
}

/// Says what was done, and how to undo it.
fn told(done: Done) -> String {
    match done.undo {
        Some(undo) => format!("{}; undo: {}", done.text, render::for_same_daemon(&undo)),
        None => done.text,
    }
}

/// How often to look for a signal while waiting for a result.
const LOOK_EVERY: Duration = Duration::from_millis(100);

#[cfg(test)]
mod tests;
