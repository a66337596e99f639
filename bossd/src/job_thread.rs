//! A thread that runs jobs one after the other, beside a loop that must not wait.

use std::io;
use std::sync::mpsc;
use std::thread;

type Job = Box<dyn FnOnce() + Send>;

/// A handle to the thread.
#[derive(Debug, Clone)]
pub(crate) struct JobThread {
    jobs: mpsc::Sender<Job>,
}

impl JobThread {
    /// Starts the thread. It ends when the last handle is dropped and all jobs have run.
    pub(crate) fn start(name: &str) -> io::Result<Self> {
        let (jobs, waiting) = mpsc::channel::<Job>();
        let thread = thread::Builder::new().name(name.to_owned());
        thread.spawn(move || waiting.into_iter().for_each(|job| job()))?;
        Ok(Self { jobs })
    }

    /// Runs `job` after all earlier ones.
    pub(crate) fn run(&self, job: impl FnOnce() + Send + 'static) {
        // The thread runs as long as there is a handle.
        let _ = self.jobs.send(Box::new(job));
    }
}
