//! The program behind the address of a store (`run:`), which is called for each request. Only the
//! program in the file of this server runs, and never one that another member has named.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;

use ::store::{MOST_BYTES, Place};
use election::Span;
use tokio::sync::watch;

use super::exchange::Exchange;
use super::messages::{FromWorker, ToWorker};
use super::pause;
use super::program::{self, Interruption, WorkerProgram};
use super::run::{News, Work};
use crate::account::Account;
use crate::config::{self, Config};
use crate::executor::runner::tree::Spared;
use crate::ipc::store::{ProgramCall, ProgramOutput, ProgramVerb};
use crate::local_task::spawn_local;
use crate::program_store::Caller;

/// The beginning of such an address.
pub(super) const PROGRAM: &str = "run:";
/// An answer that takes longer does not help the election.
const LIMIT: Span = Span::from_secs(5);
/// The check of a store has 32 writers, and the election has some requests under way.
const MOST: usize = 64;
/// For the line with the tag.
const LONGEST_TAG: usize = 4096;

/// Returns the work that calls the program.
#[allow(clippy::unnecessary_wraps, reason = "as for the other kinds of work")]
pub(super) fn work(news: &News, spared: &Spared) -> Option<Box<dyn Work>> {
    let program = StoreProgram { spared: spared.clone(), ..StoreProgram::default() };
    Some(Box::new(StoreWork { news: news.clone(), program }))
}

struct StoreWork {
    news: News,
    program: StoreProgram,
}

/// Runs the program, in the worker or in `bossd --check-store`. Clones share the calls in progress.
#[derive(Clone, Default)]
pub(crate) struct StoreProgram {
    spared: Spared,
    present: Option<Rc<Configured>>,
    running: Rc<RefCell<BTreeSet<usize>>>,
    /// Each call in progress has a receiver.
    is_stopped: watch::Sender<bool>,
}

/// What the file of this server says.
struct Configured {
    address: String,
    user: Option<Account>,
    environment: Vec<(String, String)>,
}

impl Configured {
    fn new(config: &Config, address: &str) -> Rc<Self> {
        let environment = [
            ("BOSS_CLUSTER", config.cluster.name.clone()),
            ("BOSS_NODE", config.node.name.to_string()),
        ];
        Rc::new(Self {
            address: address.to_owned(),
            user: config.store.as_ref().and_then(|store| store.user.clone()),
            environment: environment.map(|(name, value)| (name.to_owned(), value)).to_vec(),
        })
    }
}

/// The number of a call, which no other one has while it runs.
struct CallNumber {
    number: usize,
    running: Rc<RefCell<BTreeSet<usize>>>,
}

impl Drop for CallNumber {
    fn drop(&mut self) {
        self.running.borrow_mut().remove(&self.number);
    }
}

impl Work for StoreWork {
    fn set_config(&mut self, config: &Rc<Config>) {
        let address = config::store_of(config);
        self.program.present = address.map(|address| Configured::new(config, address));
    }

    fn handle(&mut self, message: &ToWorker) {
        let ToWorker::Store { ask, call } = message else { return };
        let (ask, call) = (*ask, call.clone());
        let (news, program) = (self.news.clone(), self.program.clone());
        spawn_local(async move {
            let answer = program.call(call).await;
            let _ = news.send(FromWorker::StoreAnswered { ask, answer });
        });
    }
}

impl Caller for StoreProgram {
    async fn call(&self, call: ProgramCall) -> Result<ProgramOutput, String> {
        let slot = self.slot()?;
        let program = self.program(&call, slot.number)?;
        let input = match call.verb {
            ProgramVerb::Read => Vec::new(),
            ProgramVerb::Swap { text, .. } => text,
        };
        // It is kept until the processes have ended.
        let mut is_stopped = self.is_stopped.subscribe();
        if *is_stopped.borrow() {
            return Err(program::text(Interruption::Stop));
        }
        run(&program, &self.spared, input, async { drop(is_stopped.changed().await) }).await
    }
}

impl StoreProgram {
    /// Returns the program of an address that the operator wants to have checked.
    pub(crate) fn at(address: &str, config: &Config) -> Self {
        Self { present: Some(Configured::new(config, address)), ..Self::default() }
    }

    /// Ends all calls in progress with their processes, and refuses further ones.
    pub(crate) async fn stop(&self) {
        self.is_stopped.send_replace(true);
        self.is_stopped.closed().await;
        program::until_none_starts().await;
    }

    fn slot(&self) -> Result<CallNumber, String> {
        let mut running = self.running.borrow_mut();
        let number = (0..MOST).find(|number| !running.contains(number));
        let number = number.ok_or_else(|| format!("{MOST} programs of the store run already"))?;
        running.insert(number);
        Ok(CallNumber { number, running: Rc::clone(&self.running) })
    }

    fn program(&self, call: &ProgramCall, slot: usize) -> Result<WorkerProgram, String> {
        let present = self.present.as_ref().filter(|present| present.address == call.address);
        let present = present.ok_or_else(|| {
            format!(
                "{}: this program does not run here, because cluster.toml of this server has no member \
                 with this address",
                call.address.escape_debug()
            )
        })?;
        Ok(WorkerProgram {
            argv: argv(call)?,
            user: present.user.clone(),
            environment: present.environment.clone(),
            mark: (super::OF_STORE, format!("{}-{slot}", std::process::id())),
            most_output: MOST_BYTES + LONGEST_TAG,
        })
    }
}

/// The program and its arguments, as in the address, and then the verb. A record that is to be created
/// has an empty tag.
fn argv(call: &ProgramCall) -> Result<Vec<String>, String> {
    let place = Place::parse(&call.address)?;
    let place = call.beside.as_ref().map_or_else(|| place.clone(), |suffix| place.beside(suffix));
    let program = place.program().ok_or("this address names no program")?;
    let verb = match &call.verb {
        ProgramVerb::Read => vec!["read".to_owned()],
        ProgramVerb::Swap { expected, .. } => {
            vec!["swap".to_owned(), expected.clone().unwrap_or_default()]
        }
    };
    Ok([program, verb.as_slice()].concat())
}

async fn run(
    program: &WorkerProgram,
    spared: &Spared,
    input: Vec<u8>,
    stop: impl Future<Output = ()>,
) -> Result<ProgramOutput, String> {
    let exchange = Exchange { input, ..Exchange::default() };
    let cut = async {
        tokio::select! {
            () = pause(LIMIT) => Interruption::Timeout(LIMIT),
            () = stop => Interruption::Stop,
        }
    };
    let run = program::run_exchange(program, spared, cut, &exchange).await;
    let (status, output) = (exchange.status.get(), exchange.output.take());
    match run.outcome {
        _ if exchange.is_left_open.get() => {
            Err("has left a process with its output: redirect that to /dev/null".to_owned())
        }
        Ok(()) => Ok(Some(output)),
        // A shell ends with status 1 for many reasons, but not without a word.
        Err(_) if status == Some(1) && output.is_empty() && run.said.is_empty() => Ok(None),
        Err(why) if status == Some(1) => Err(format!(
            "{}; status 1 is an answer only without any output",
            with_words(why, &run.said)
        )),
        Err(why) => Err(with_words(why, &run.said)),
    }
}

/// Programs such as psql follow an error with its place or a hint, so all last lines count.
fn with_words(why: String, said: &[String]) -> String {
    if said.is_empty() { why } else { format!("{why}: {}", said.join(" ")) }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn call(verb: ProgramVerb, beside: Option<&str>) -> ProgramCall {
        let address = "run:/usr/bin/store web".to_owned();
        ProgramCall { address, beside: beside.map(str::to_owned), verb }
    }

    fn swap(expected: Option<&str>) -> ProgramVerb {
        ProgramVerb::Swap { expected: expected.map(str::to_owned), text: b"text".to_vec() }
    }

    #[test]
    fn the_verb_follows_the_arguments_in_the_address() {
        for (call, arguments) in [
            (call(ProgramVerb::Read, None), &["web", "read"] as &[&str]),
            (call(swap(Some("7")), None), &["web", "swap", "7"]),
            (call(swap(None), Some(".check-a")), &["web.check-a", "swap", ""]),
        ] {
            let argv = argv(&call).expect("a program");
            assert_eq!((argv[0].as_str(), argv.len()), ("/usr/bin/store", arguments.len() + 1));
            assert_eq!(argv[1..], *arguments);
        }
    }

    #[tokio::test]
    async fn only_status_1_without_a_word_means_that_the_object_was_changed() {
        let answer = async |number: usize, script: &str| {
            let program = WorkerProgram {
                argv: ["/bin/sh", "-c", script].map(str::to_owned).to_vec(),
                user: None,
                environment: Vec::new(),
                mark: ("BOSS_STORE", format!("test-{}-{number}", std::process::id())),
                most_output: 64,
            };
            run(&program, &Spared::default(), b"the text".to_vec(), std::future::pending()).await
        };
        let output = answer(0, "echo 7; cat").await;
        assert_eq!(output, Ok(Some(b"7\nthe text".to_vec())));
        assert_eq!(answer(1, "exit 1").await, Ok(None));
        // A filter ends a moment after its program, as with `2> >(logger)`.
        let filter = "{ while [ -e /proc/$$ ]; do :; done; sleep 0.02; echo text; } & echo 7";
        assert_eq!(answer(2, filter).await, Ok(Some(b"7\ntext\n".to_vec())));
        for (number, (script, why)) in (3..).zip([
            ("printf 'wait\\nno table\\nLINE 1\\n  ^\\n' >&2; exit 3", "3: no table LINE 1 ^"),
            ("echo 7; exit 1", "exit status: 1; status 1 is an answer only without any output"),
            ("echo no connection >&2; exit 1", "exit status: 1: no connection"),
            ("exit 2", "exit status: 2"),
            ("kill -9 $$", "signal: 9"),
            ("exec head -c 100 /dev/zero", "wrote more than"),
        ]) {
            let answer = answer(number, script).await.expect_err(script);
            assert!(answer.contains(why), "{script}: {answer}");
        }
    }

    #[test]
    fn a_program_that_this_server_has_not_configured_does_not_run() {
        let mut store = StoreProgram::default();
        let configured = |address: &str| {
            let (address, environment) = (address.to_owned(), Vec::new());
            Some(Rc::new(Configured { address, user: None, environment }))
        };
        for (address, runs) in [("run:/usr/bin/other web", false), ("run:/usr/bin/store web", true)]
        {
            store.present = configured(address);
            assert_eq!(store.program(&call(ProgramVerb::Read, None), 0).is_ok(), runs, "{address}");
        }
        let slots: Vec<_> = (0..MOST).map(|_| store.slot().expect("there is room")).collect();
        assert!(store.slot().is_err());
        drop(slots);
        assert_eq!(store.slot().expect("they have ended").number, 0);
    }
}
