//! The program of `prefer = ["script:..."]`, which prints a number for this server. It runs on every
//! server all the time, so that the number is there before an election needs it. Only the program in
//! the file of this server runs, and never one that another member has named.

use std::rc::Rc;
use std::time::Duration;

use election::Span;
use tokio::sync::watch;

use super::messages::{FromWorker, ToWorker};
use super::program::{self, Interruption, WorkerProgram};
use super::run::{News, Work};
use crate::config::Config;
use crate::executor::runner::tree::Spared;
use crate::local_task::spawn_local;

/// Returns the work that runs the program.
#[allow(clippy::unnecessary_wraps, reason = "as for the other kinds of work")]
pub(super) fn work(news: &News, spared: &Spared) -> Option<Box<dyn Work>> {
    Some(Box::new(Score { news: news.clone(), spared: spared.clone(), asked: None, programs: 0 }))
}

struct Score {
    news: News,
    spared: Spared,
    /// The path of the present program. It is ended when the sender is dropped.
    asked: Option<(String, watch::Sender<()>)>,
    /// The number of programs so far.
    programs: u64,
}

impl Work for Score {
    fn set_config(&mut self, config: &Rc<Config>) {
        let path = config.score_program.as_ref();
        if self.asked.as_ref().map(|(asked, _)| asked) == path {
            return;
        }
        let before = self.asked.take();
        let Some(path) = path else {
            if before.is_some() {
                let why = "`prefer` has no program any more".to_owned();
                let _ = self.news.send(FromWorker::Score(Err(why)));
            }
            return;
        };
        self.programs += 1;
        let program = WorkerProgram {
            argv: vec![path.clone()],
            user: None,
            environment: Vec::new(),
            mark: (super::OF_SCORES, format!("{}-{}", std::process::id(), self.programs)),
            most_output: MOST_OUTPUT,
        };
        let (stop, stopped) = watch::channel(());
        let (news, spared) = (self.news.clone(), self.spared.clone());
        spawn_local(ask(program, EVERY, news, spared, stopped));
        self.asked = Some((path.clone(), stop));
    }

    fn handle(&mut self, _message: &ToWorker) {}
}

/// Runs the program again and again until the sender of `stopped` is dropped. Tells each new number, or
/// why it is missing.
async fn ask(
    program: WorkerProgram,
    every: Span,
    news: News,
    spared: Spared,
    mut stopped: watch::Receiver<()>,
) {
    let mut told = None;
    loop {
        let cut = async {
            tokio::select! {
                _ = stopped.changed() => Interruption::Stop,
                () = wait(LIMIT) => Interruption::Timeout(LIMIT),
            }
        };
        let run = program::run(&program, &spared, cut).await;
        if stopped.has_changed().is_err() {
            return;
        }
        let score = run.outcome.and_then(|()| parse(run.printed.as_deref()));
        if told.as_ref() != Some(&score) {
            told = Some(score.clone());
            let _ = news.send(FromWorker::Score(score));
        }
        tokio::select! {
            _ = stopped.changed() => return,
            () = wait(every) => {}
        }
    }
}

async fn wait(span: Span) {
    tokio::time::sleep(Duration::from_nanos(span.as_nanos())).await;
}

/// The time from the end of one run to the next.
const EVERY: Span = Span::from_secs(10);
const LIMIT: Span = Span::from_secs(10);
/// More than a number needs. A program that writes more is ended.
const MOST_OUTPUT: usize = 16 * 1024;
/// How finely the numbers differ: `score` counts thousandths.
const PARTS: &str = "000";

/// Reads the last line of the program's standard output as a number, in thousandths.
fn parse(line: Option<&str>) -> Result<i64, String> {
    let Some(line) = line else { return Err("printed no number".to_owned()) };
    let (whole, part) = line.split_once('.').unwrap_or((line, ""));
    let has_digit = line.contains(|char: char| char.is_ascii_digit());
    let parts: String = part.chars().chain(PARTS.chars()).take(PARTS.len()).collect();
    let number = format!("{whole}{parts}").parse().ok();
    number
        .filter(|_| has_digit && part.bytes().all(|byte| byte.is_ascii_digit()))
        .ok_or_else(|| format!("printed \"{line}\" instead of a number"))
}

#[cfg(test)]
mod tests {
    use tokio::sync::mpsc;

    use super::*;

    #[tokio::test]
    async fn a_number_is_told_when_it_changes_and_a_failure_once() {
        let runs = tempfile::NamedTempFile::new().expect("a file");
        let script = "echo >> \"$RUNS\"; run=$(wc -l < \"$RUNS\")
            if [ $run -gt 7 ]; then echo 9; elif [ $run -gt 3 ]; then exit 2; else echo 7; fi
            echo 'a warning' >&2";
        let program = WorkerProgram {
            argv: ["/bin/sh", "-c", script].map(str::to_owned).to_vec(),
            user: None,
            environment: vec![("RUNS".to_owned(), runs.path().display().to_string())],
            mark: ("BOSS_PREFER", format!("test-{}", std::process::id())),
            most_output: MOST_OUTPUT,
        };
        let (news, mut told) = mpsc::unbounded_channel();
        let (stop, stopped) = watch::channel(());
        let asking = ask(program, Span::from_millis(1), news, Spared::default(), stopped);
        let hearing = async {
            let mut scores = Vec::new();
            while scores.len() < 3 {
                let Some(FromWorker::Score(score)) = told.recv().await else { panic!("no score") };
                scores.push(score);
            }
            drop(stop);
            scores
        };
        let ((), scores) = tokio::join!(asking, hearing);
        assert_eq!((&scores[0], &scores[2]), (&Ok(7_000), &Ok(9_000)));
        assert!(scores[1].as_ref().is_err_and(|why| why.contains("exit status: 2")), "{scores:?}");
    }

    #[test]
    fn the_last_line_is_a_number_with_or_without_a_fraction() {
        let read = |line: &str| parse(Some(line));
        for (line, score) in [
            ("0", 0),
            ("17", 17_000),
            ("-3", -3_000),
            ("0.25", 250),
            ("-0.0019", -1),
            (".5", 500),
            ("12.", 12_000),
        ] {
            assert_eq!(read(line), Ok(score), "{line}");
        }
        for wrong in ["-", ".", "1e3", "0x1f", "1,5", "1.-5", "5 s", "NaN", "99999999999999999999"]
        {
            assert!(read(wrong).is_err(), "{wrong}");
        }
        assert!(parse(None).is_err());
    }
}
