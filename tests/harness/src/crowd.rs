//! Many processes that do nothing and have nothing to do with boss, like the idle workers of a database.
//! They delay the clean-up of every bossd on this machine, so no other test may run beside more than 150.

use std::io::{self, PipeWriter};
use std::process::{Child, Command, Stdio};

/// The processes end with this value, or with this process.
#[derive(Debug)]
pub struct Crowd {
    /// They all wait for the end of this pipe.
    input: Option<PipeWriter>,
    processes: Vec<Child>,
}

impl Crowd {
    /// Starts this number of processes.
    pub fn start(count: usize) -> Self {
        let (theirs, ours) = io::pipe().expect("a pipe");
        let start = |_| {
            let input = theirs.try_clone().expect("a second handle");
            Command::new("cat").stdin(input).stdout(Stdio::null()).spawn().expect("cat runs")
        };
        Self { input: Some(ours), processes: (0..count).map(start).collect() }
    }
}

impl Drop for Crowd {
    fn drop(&mut self) {
        self.input = None;
        for process in &mut self.processes {
            // An error means that it was reaped before.
            let _ = process.wait();
        }
    }
}
