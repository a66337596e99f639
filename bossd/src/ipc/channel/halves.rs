//! The two directions of a channel's socket. The runtime watches it for room only while it is full.
//! With tokio's own stream, the sender wakes up once more whenever the receiver has read a message.

use std::io::{self, ErrorKind, Read};
use std::net::Shutdown;
use std::os::fd::AsFd;
use std::os::unix::net::UnixStream;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use nix::libc::MSG_NOSIGNAL;
use socket2::SockRef;
use tokio::io::unix::AsyncFd;
use tokio::io::{AsyncRead, Interest, ReadBuf};

/// The runtime watches it only for data.
#[derive(Debug)]
pub(super) struct ReadHalf(AsyncFd<UnixStream>);

/// When it is dropped, the other process reads the end of the channel.
#[derive(Debug)]
pub(super) struct WriteHalf(UnixStream);

/// Needs a running runtime.
#[expect(
    deprecated,
    reason = "its successor is unsafe for the sake of types whose descriptor can change; a \
              UnixStream owns one descriptor for its whole life"
)]
pub(super) fn split(stream: UnixStream) -> io::Result<(ReadHalf, WriteHalf)> {
    stream.set_nonblocking(true)?;
    let read = AsyncFd::with_interest(stream.try_clone()?, Interest::READABLE)?;
    Ok((ReadHalf(read), WriteHalf(stream)))
}

impl AsyncRead for ReadHalf {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        loop {
            let mut ready = ready!(self.0.poll_read_ready(context))?;
            let room = buffer.initialize_unfilled();
            let Ok(count) = ready.try_io(|socket| socket.get_ref().read(room)) else { continue };
            let count = count?;
            // With room for more, the socket had no more. Another call would only say so. Tokio does not
            // forget the end of the channel by this.
            if (1..room.len()).contains(&count) {
                ready.clear_ready();
            }
            buffer.advance(count);
            return Poll::Ready(Ok(()));
        }
    }
}

impl WriteHalf {
    pub(super) async fn write_all(&self, mut bytes: &[u8]) -> io::Result<()> {
        while !bytes.is_empty() {
            match SockRef::from(&self.0).send_with_flags(bytes, MSG_NOSIGNAL) {
                Ok(count) => bytes = &bytes[count..],
                Err(error) if error.kind() == ErrorKind::WouldBlock => self.has_room().await,
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// Waits until the socket has room again, or the other process has ended.
    #[expect(
        deprecated,
        reason = "its successor is unsafe for the sake of types whose descriptor can change; a \
                  BorrowedFd has one for its whole life"
    )]
    async fn has_room(&self) {
        match AsyncFd::with_interest(self.0.as_fd(), Interest::WRITABLE) {
            Ok(watched) => drop(watched.writable().await),
            // The system is short of memory. An error here would end the channel.
            Err(_) => tokio::time::sleep(BRIEFLY).await,
        }
    }
}

impl Drop for WriteHalf {
    fn drop(&mut self) {
        // The other half keeps the socket open. An error means that the other process has ended.
        let _ = self.0.shutdown(Shutdown::Write);
    }
}

const BRIEFLY: Duration = Duration::from_millis(1);

#[cfg(test)]
mod tests {
    use election::Span;
    use tokio::io::AsyncReadExt;

    use super::*;
    use crate::clock;
    use crate::testing::{alone, waits};

    /// More than the buffer of a socket takes.
    fn long_message() -> Vec<u8> {
        (0..=250).cycle().take(4 * 1024 * 1024).collect()
    }

    #[test]
    fn a_sender_is_not_woken_when_its_messages_are_read() {
        alone(|| {
            let (ours, mut theirs) = UnixStream::pair().expect("a pair");
            let waits = waits(async {
                let (_read, write) = split(ours).expect("a descriptor");
                for _ in 0..5 {
                    write.write_all(b"!").await.expect("it is open");
                    theirs.read_exact(&mut [0]).expect("it was written");
                    clock::pause(Span::from_millis(10)).await.expect("a timer");
                }
            });
            assert!(waits <= 5, "{waits} for five pauses");
        });
    }

    #[tokio::test]
    async fn a_message_that_does_not_fit_arrives_whole_before_the_end() {
        let (ours, theirs) = UnixStream::pair().expect("a pair");
        let (_still_open, write) = split(ours).expect("a descriptor");
        let (mut read, _write) = split(theirs).expect("a descriptor");
        let mut received = Vec::new();
        let send = async move { write.write_all(&long_message()).await };
        tokio::try_join!(send, read.read_to_end(&mut received)).expect("both are open");
        assert!(received == long_message());
    }

    #[tokio::test]
    async fn a_read_is_repeated_only_if_it_has_filled_the_buffer() {
        let (ours, mut theirs) = UnixStream::pair().expect("a pair");
        let (mut read, _write) = split(ours).expect("a descriptor");
        for _ in 0..2 {
            io::Write::write_all(&mut theirs, b"12345").expect("it is open");
            for (count, may_have_more) in [(4, true), (1, false)] {
                assert_eq!(read.read(&mut [0; 4]).await.expect("it was written"), count);
                let next =
                    read.0.poll_read_ready(&mut Context::from_waker(std::task::Waker::noop()));
                assert_eq!(next.is_ready(), may_have_more);
            }
        }
    }

    /// One event tells of both, and no other one follows.
    #[tokio::test]
    async fn the_end_is_read_after_a_short_message_that_has_arrived_with_it() {
        let (ours, theirs) = UnixStream::pair().expect("a pair");
        let (_still_open, write) = split(ours).expect("a descriptor");
        let (mut read, _write) = split(theirs).expect("a descriptor");
        write.write_all(b"last").await.expect("it is open");
        drop(write);
        let mut received = Vec::with_capacity(512);
        let all = tokio::time::timeout(Duration::from_secs(20), read.read_to_end(&mut received));
        all.await.expect("the end is not lost").expect("it can be read");
        assert_eq!(received, b"last");
    }

    #[tokio::test]
    async fn a_sender_that_waits_for_room_notices_the_end_of_the_receiver() {
        let (ours, theirs) = UnixStream::pair().expect("a pair");
        let (_read, write) = split(ours).expect("a descriptor");
        let message = long_message();
        let (written, ()) = tokio::join!(biased; write.write_all(&message), async { drop(theirs) });
        assert!(written.is_err());
    }
}
