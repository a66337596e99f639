//! What checks wait for: a descriptor, and work on a thread that may hang.

use std::io;
use std::os::fd::OwnedFd;
use std::task::{Context, Poll};

use election::Span;
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;
use tokio::task::{JoinHandle, spawn_blocking};

use super::super::pause;

/// A descriptor that becomes readable when something happens.
#[derive(Debug)]
pub(super) struct Readable(AsyncFd<OwnedFd>);

impl Readable {
    /// Needs a running runtime.
    #[expect(
        deprecated,
        reason = "its successor is unsafe for the sake of types whose descriptor can change; an \
                  OwnedFd has one for its whole life"
    )]
    pub(super) fn new(descriptor: OwnedFd) -> io::Result<Self> {
        AsyncFd::with_interest(descriptor, Interest::READABLE).map(Self)
    }

    /// Returns whether it is readable, or has an error. Otherwise the task is woken later.
    pub(super) fn poll_is_ready(&self, context: &mut Context<'_>) -> bool {
        matches!(self.0.poll_read_ready(context), Poll::Ready(_))
    }

    /// Waits until `read` does not fail with `WouldBlock`. Can be cancelled without a loss.
    pub(super) async fn read<T>(&self, mut read: impl FnMut() -> io::Result<T>) -> io::Result<T> {
        self.0.async_io(Interest::READABLE, |_| read()).await
    }
}

/// Runs work that may hang on a thread, one after the other: each that hangs keeps its thread.
#[derive(Debug)]
pub(super) struct OnThread<T> {
    /// Work that was given up, and may still hang.
    late: Option<JoinHandle<T>>,
}

impl<T: Send + 'static> OnThread<T> {
    pub(super) fn new() -> Self {
        Self { late: None }
    }

    /// Returns the result of `work`, or `None` if it does not end within [`PATIENCE`]. Work after work that
    /// hangs does not start before that has ended.
    pub(super) async fn run(&mut self, work: impl FnOnce() -> T + Send + 'static) -> Option<T> {
        if let Some(late) = self.late.take() {
            self.result_of(late).await?;
        }
        self.result_of(spawn_blocking(work)).await
    }

    async fn result_of(&mut self, mut work: JoinHandle<T>) -> Option<T> {
        tokio::select! {
            biased;
            result = &mut work => result.ok(),
            () = pause(PATIENCE) => {
                self.late = Some(work);
                None
            }
        }
    }
}

/// On a busy host, a thread may not run for some hundred milliseconds.
const PATIENCE: Span = Span::from_secs(2);
