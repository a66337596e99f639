//! Writes the executor's files in the run directory, on one thread and in order. The permit's loop
//! hands over work and learns of its end by an event, so a disk that does not answer never blocks
//! it.

use std::io;

use tokio::sync::oneshot;

use crate::job_thread::JobThread;

/// A handle to the thread.
#[derive(Debug, Clone)]
pub(crate) struct Records {
    thread: JobThread,
}

impl Records {
    /// Starts the thread. It ends when the last handle is dropped and everything is written.
    pub(crate) fn start() -> io::Result<Self> {
        Ok(Self { thread: JobThread::start("records")? })
    }

    /// Runs `job` after all earlier ones.
    pub(crate) fn write(&self, job: impl FnOnce() + Send + 'static) {
        self.thread.run(job);
    }

    /// The same, but returns the result of `job`.
    pub(crate) fn ask<T: Send + 'static>(
        &self,
        job: impl FnOnce() -> T + Send + 'static,
    ) -> oneshot::Receiver<T> {
        let (answer, answered) = oneshot::channel();
        self.write(move || drop(answer.send(job())));
        answered
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use super::*;

    #[test]
    fn records_are_written_in_order() {
        let records = Records::start().expect("a thread");
        let (say, said) = mpsc::channel();
        for number in 0..100 {
            let say = say.clone();
            records.write(move || say.send(number).expect("the test listens"));
        }
        assert_eq!(records.ask(|| 7).blocking_recv(), Ok(7));
        assert_eq!(said.try_iter().collect::<Vec<_>>(), (0..100).collect::<Vec<_>>());
    }
}
