//! Asks systemd about units with systemctl. This needs no bus connection, and a systemd that does
//! not answer blocks only the process that asks. [`Followers`] interprets the answers.

use std::collections::BTreeMap;
use std::io::{self, PipeReader, Read};
use std::process::{Child, Command, Output, Stdio};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, mpsc};
use std::time::{Duration, Instant};

use super::early_order;
use super::units::{ASKED, Followers, UnitProperties, has_ended};
use crate::executor::runner::tree::Spared;

/// Calls systemctl.
#[derive(Debug, Clone)]
pub(crate) struct Systemctl {
    program: String,
    /// The socket of the systemd that the program talks to, for an [`early_order`].
    socket: Option<&'static str>,
    /// Protects the processes from the executor, which kills and reaps children that it does not
    /// know.
    spared: Spared,
    /// No call is awaited for longer. Its result is unknown then.
    until: Option<Instant>,
    /// Stop orders that are no longer awaited, and that systemd has not answered yet.
    left: Arc<AtomicUsize>,
}

/// Counts a call until systemd has answered it.
#[derive(Debug)]
struct Counted(Arc<AtomicUsize>);

/// The properties of one unit, by name.
pub(crate) type Properties = BTreeMap<String, String>;

impl Systemctl {
    pub(crate) fn new(spared: Spared) -> Self {
        Self { socket: early_order::socket(), ..Self::at("systemctl", spared) }
    }

    /// Uses another program with the same interface.
    pub(crate) fn at(program: &str, spared: Spared) -> Self {
        Self {
            program: program.to_owned(),
            socket: None,
            spared,
            until: None,
            left: Arc::default(),
        }
    }

    /// Returns the same, with a time limit for all answers.
    pub(crate) fn until(&self, until: Instant) -> Self {
        Self { until: Some(until), ..self.clone() }
    }

    /// Gives an order. Returns its error message if it fails.
    pub(crate) fn order(&self, words: &[&str]) -> Result<(), String> {
        answered(&words.join(" "), &self.run(words)?).map(drop)
    }

    /// Orders systemd to stop units. If that takes too long, the systemctl process continues to
    /// wait for systemd, even after this process has ended.
    pub(crate) fn stop(&self, words: &[&str]) -> Result<(), String> {
        self.stop_with(words, Stdio::null())
    }

    /// Returns whether [`stop_first`](Self::stop_first) can do more than `stop`.
    pub(super) fn has_socket(&self) -> bool {
        self.socket.is_some()
    }

    /// Orders a busy systemd to stop units before it starts anything. The units are not awaited.
    pub(super) fn stop_first(&self, units: &[&str]) -> Result<(), String> {
        let early = self.socket.and_then(|socket| early_order::send(socket, units).ok());
        // The call prints nothing, and keeps the connection open for as long as systemd is busy.
        let output = early.map_or_else(Stdio::null, Stdio::from);
        self.stop_with(&[&["--no-block"], units].concat(), output)
    }

    fn stop_with(&self, words: &[&str], output: Stdio) -> Result<(), String> {
        let words = [&["stop"], words].concat();
        let mut call = self.call(&words);
        call.stdout(output);
        answered(&words.join(" "), &self.wait(call, "systemctl stop", Some(&self.left))?).map(drop)
    }

    /// Returns how many stop orders still wait for systemd.
    pub(super) fn stops_left(&self) -> usize {
        self.left.load(Ordering::Relaxed)
    }

    /// Returns the numbers of the queued jobs that stop a unit, or none if systemd does not tell them.
    pub(super) fn stop_jobs(&self) -> Vec<String> {
        let list = self.run(&["list-jobs", "--no-legend", "--full"]);
        let list = list.and_then(|output| answered("list-jobs", &output)).unwrap_or_default();
        let stop = |line: &str| match line.split_whitespace().collect::<Vec<_>>()[..] {
            [number, _unit, "stop", ..] => Some(number.to_owned()),
            _ => None,
        };
        list.lines().filter_map(stop).collect()
    }

    /// Queries the target and all units that follow it, including the `further` properties. This
    /// needs only one call if it finds no new units.
    pub(crate) fn ask(
        &self,
        followers: &mut Followers,
        further: &[&str],
    ) -> Result<UnitProperties, String> {
        let mut asking = Asking::of(followers, further);
        while let Some(words) = asking.words() {
            let words: Vec<_> = words.iter().map(String::as_str).collect();
            asking.hear(&answered("show", &self.run(&words)?)?)?;
        }
        Ok(asking.properties)
    }

    /// As [`ask`](Self::ask), for the first question of a demote. It also finds the services that
    /// only their `ExecStop=` ends: a hook may have started one that is not recorded as such.
    pub(crate) fn ask_first(&self, followers: &mut Followers) -> Result<UnitProperties, String> {
        let properties = self.ask(followers, &["RemainAfterExit", "Type"])?;
        let mut active = properties.clone();
        active.retain(|_, about| about.get("ActiveState").is_none_or(|state| !has_ended(state)));
        self.find_lasting(followers, &active);
        Ok(properties)
    }

    /// Finds the services that are active without a process and have an `ExecStop=`: what they have
    /// set up does not end without systemd. `about` are the properties of the units.
    pub(super) fn find_lasting(&self, followers: &mut Followers, about: &UnitProperties) {
        let mut services = followers.units();
        services.retain(|unit| {
            let remains = about.get(unit).and_then(|about| about.get("RemainAfterExit"));
            remains.is_some_and(|remains| remains == "yes")
        });
        if services.is_empty() {
            return;
        }
        let found = self.show(&services, &["Id", "ExecStop", "ExecStopPost"]).unwrap_or_default();
        let is_command =
            |(name, value): (&String, &String)| name.starts_with("ExecStop") && !value.is_empty();
        // Without an answer, each of them counts.
        services.retain(|unit| found.get(unit).is_none_or(|about| about.iter().any(is_command)));
        followers.add_lasting(services);
    }

    /// Queries these units.
    pub(super) fn show(&self, units: &[String], wanted: &[&str]) -> Result<UnitProperties, String> {
        let wanted = format!("--property={}", wanted.join(","));
        let words = ["show", &wanted, "--"].into_iter().chain(units.iter().map(String::as_str));
        let words: Vec<_> = words.collect();
        answer(units, &answered("show", &self.run(&words)?)?)
    }

    /// Returns the last journal line of a unit's processes since this second of the wall clock, or
    /// an empty string.
    pub(super) fn last_line(&self, unit: &str, since_s: u64) -> String {
        let Some(program) = self.program.strip_suffix("systemctl") else { return String::new() };
        let program = format!("{program}journalctl");
        let (since, of_unit) = (format!("--since=@{since_s}"), format!("_SYSTEMD_UNIT={unit}"));
        let words = ["--no-pager", "--quiet", "--output=cat", "--lines=1", &since, &of_unit];
        let soon = Instant::now() + FOR_THE_JOURNAL;
        let until = self.until.map_or(soon, |until| until.min(soon));
        let asked = Self { until: Some(until), ..self.clone() };
        // The journal may read the last line of a process a moment after its end.
        for _ in 0..MOST_READINGS {
            let Ok(output) = asked.wait(call(&program, &words), "journalctl", None) else {
                break;
            };
            let line = String::from_utf8_lossy(&output.stdout).trim().to_owned();
            if !line.is_empty() {
                return line.chars().take(MOST_OF_A_LINE).collect();
            }
            std::thread::sleep(BETWEEN_READINGS);
        }
        String::new()
    }

    fn run(&self, words: &[&str]) -> Result<Output, String> {
        self.wait(self.call(words), &format!("systemctl {}", words.first().unwrap_or(&"")), None)
    }

    fn call(&self, words: &[&str]) -> Command {
        // The clean-up may have been started from a terminal.
        call(&self.program, &[&["--no-ask-password", "--no-pager"], words].concat())
    }

    /// `count` includes the call from the start of its process until systemd has answered.
    fn wait(
        &self,
        mut call: Command,
        what: &str,
        count: Option<&Arc<AtomicUsize>>,
    ) -> Result<Output, String> {
        let error = |error| format!("{what}: {error}");
        // An order may outlive this process. It gets both ends of the pipe for its errors, so that a
        // warning about one unit does not end it with SIGPIPE before it has stopped the others.
        let mut errors = None;
        if count.is_some() {
            let (reader, writer) = io::pipe().map_err(error)?;
            call.stdin(reader.try_clone().map_err(error)?).stderr(writer);
            errors = Some(reader);
        }
        let starting = self.spared.starting();
        let child = call.spawn().map_err(error)?;
        let spared = self.spared.spare(child.id());
        drop((starting, call));
        let counted = count.map(Counted::new);
        let Some(until) = self.until else { return output_of(child, errors).map_err(error) };
        let (done, waits) = mpsc::channel();
        // If this takes too long, the thread and the child are left behind.
        let waiter = std::thread::Builder::new().spawn(move || {
            let answer = output_of(child, errors);
            drop((spared, counted));
            let _ = done.send(answer);
        });
        waiter.map_err(error)?;
        let time = until.saturating_duration_since(Instant::now());
        waits.recv_timeout(time).map_err(|_| format!("{what}: not done in time"))?.map_err(error)
    }
}

impl Counted {
    fn new(count: &Arc<AtomicUsize>) -> Self {
        count.fetch_add(1, Ordering::Relaxed);
        Self(count.clone())
    }
}

impl Drop for Counted {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

/// Prepares a call whose output can be read.
fn call(program: &str, words: &[&str]) -> Command {
    let mut call = Command::new(program);
    call.args(words).stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    call
}

/// Waits for the end of a call. `errors` is its standard error, if that is a pipe of our own.
fn output_of(child: Child, errors: Option<PipeReader>) -> io::Result<Output> {
    let Some(mut errors) = errors else { return child.wait_with_output() };
    let mut stderr = Vec::new();
    // The exit status still tells the result.
    let _ = errors.read_to_end(&mut stderr);
    Ok(Output { stderr, ..child.wait_with_output()? })
}

/// Returns the output of a successful call, or its error message.
fn answered(words: &str, output: &Output) -> Result<String, String> {
    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
    }
    let message = String::from_utf8_lossy(&output.stderr);
    Err(format!("systemctl {words}: {}: {}", output.status, message.trim()))
}

/// Queries a target and all units that follow it, call by call until no new unit appears. The
/// caller runs systemctl.
#[derive(Debug)]
struct Asking<'f> {
    followers: &'f mut Followers,
    /// The names of the properties, separated by commas.
    wanted: String,
    /// The units of the present call.
    units: Vec<String>,
    /// All answers so far.
    properties: UnitProperties,
}

impl<'f> Asking<'f> {
    /// Starts from the beginning. Queries the `further` properties besides those that tell which
    /// units follow.
    fn of(followers: &'f mut Followers, further: &[&str]) -> Self {
        followers.ask_again();
        let wanted = [&ASKED, further].concat().join(",");
        Self { followers, wanted, units: Vec::new(), properties: UnitProperties::new() }
    }

    /// Returns the arguments of the next call, if one is needed.
    fn words(&mut self) -> Option<Vec<String>> {
        self.units = self.followers.unasked();
        let words = ["show".to_owned(), format!("--property={}", self.wanted), "--".to_owned()];
        (!self.units.is_empty()).then(|| [&words, &*self.units].concat())
    }

    /// Takes the output of a call.
    fn hear(&mut self, text: &str) -> Result<(), String> {
        for (unit, properties) in answer(&self.units, text)? {
            self.followers.learn(&unit, &properties);
            self.properties.insert(unit, properties);
        }
        Ok(())
    }
}

/// Parses the output: one block for each unit, in the order of the arguments. The order matters,
/// because for a unit that has become an alias the output has the other name.
fn answer(units: &[String], text: &str) -> Result<UnitProperties, String> {
    let found = parse(text);
    if found.len() != units.len() {
        return Err(format!("systemctl reported {} of {} units", found.len(), units.len()));
    }
    Ok(units.iter().cloned().zip(found).collect())
}

/// Parses blocks of `NAME=VALUE`, one for each unit, with an empty line between them.
pub(super) fn parse(text: &str) -> Vec<Properties> {
    let block = |block: &str| -> Properties {
        let lines = block.lines().filter_map(|line| line.split_once('='));
        lines.map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
    };
    text.split("\n\n").map(block).filter(|block| !block.is_empty()).collect()
}

/// The journal may hang with its disk, and the line is only a help.
const FOR_THE_JOURNAL: Duration = Duration::from_millis(300);
const MOST_READINGS: u32 = 3;
const BETWEEN_READINGS: Duration = Duration::from_millis(20);
/// The longest journal line in a message, in characters.
const MOST_OF_A_LINE: usize = 300;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_unit_has_its_block_under_the_name_that_was_asked_for() {
        let units = ["a.service", "b.service"].map(str::to_owned);
        let text = "Id=a.service\nWantedBy=x.target y.target\n\nId=other.service\nWantedBy=\n";
        let found = answer(&units, text).expect("both are told of");
        assert_eq!(found["a.service"]["WantedBy"], "x.target y.target");
        assert_eq!(found["b.service"]["Id"], "other.service");
        assert!(answer(&units, "Id=a.service\n").is_err());
        assert!(parse("").is_empty());
    }

    #[test]
    fn systemd_is_asked_until_no_unit_is_new_and_later_about_all_at_once() {
        let mut followers = Followers::of("boss.target", &[]);
        for rounds in [2, 1] {
            let mut asking = Asking::of(&mut followers, &["MainPID"]);
            let mut asked = Vec::new();
            while let Some(words) = asking.words() {
                assert!(words[1].starts_with("--property=Id,") && words[1].ends_with(",MainPID"));
                assert!(asking.hear("").is_err(), "an empty answer is not valid");
                let text = vec!["ConsistsOf=a.service\n"; words.len() - 3].join("\n");
                asking.hear(&text).expect("a block for each");
                asked.push(words[3..].to_vec());
            }
            assert_eq!(asking.properties.len(), 2);
            assert_eq!(asked.len(), rounds);
            assert_eq!(asked.concat(), ["boss.target", "a.service"]);
        }
    }
}
