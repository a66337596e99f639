//! The channel between two processes: length-prefixed postcard frames over a socket pair, in order.
//! Senders never wait for the receiver.

mod halves;

use std::io;

use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::io::{AsyncRead, AsyncReadExt, BufReader};
use tokio::sync::{mpsc, oneshot};

use crate::state::extensions::to_bytes;
use halves::{ReadHalf, WriteHalf};

/// The largest frame. The start-up message carries two files of at most 1 MiB each and three PEM
/// files.
const MAX_FRAME: usize = 4 * 1024 * 1024;
/// The most messages that can wait for a process that does not read. Orders and replies are rare.
/// Periodic messages ([`Sender::send_if_idle`]) leave [`RESERVED`] of the queue free for them.
const QUEUE_LENGTH: usize = 4096;
/// After a freeze of an hour, a process must still get every order that was sent meanwhile.
const RESERVED: usize = 2048;
/// The periodic messages are shorter, so one call reads each of them with its length.
const READ_BUFFER: usize = 512;

/// The sending side. Only [`Sender::written`] and [`Sender::deliver`] wait.
#[derive(Debug)]
pub struct Sender<T> {
    queue: mpsc::Sender<Queued<T>>,
}

#[derive(Debug)]
enum Queued<T> {
    Message(T),
    /// Notifies the sender when everything before it is written.
    Flush(oneshot::Sender<()>),
}

#[derive(Debug)]
pub struct Receiver<T> {
    stream: BufReader<ReadHalf>,
    of: std::marker::PhantomData<T>,
}

/// Creates both sides of one end of a channel. Needs a running runtime, because a task writes the
/// queue.
pub fn channel<Out, In>(
    stream: std::os::unix::net::UnixStream,
) -> io::Result<(Sender<Out>, Receiver<In>)>
where
    Out: Serialize + Send + 'static,
{
    let (read, write) = halves::split(stream)?;
    let (queue, waiting) = mpsc::channel(QUEUE_LENGTH);
    tokio::spawn(write_all(write, waiting));
    let stream = BufReader::with_capacity(READ_BUFFER, read);
    Ok((Sender { queue }, Receiver { stream, of: std::marker::PhantomData }))
}

async fn write_all<T: Serialize>(stream: WriteHalf, mut waiting: mpsc::Receiver<Queued<T>>) {
    while let Some(next) = waiting.recv().await {
        let frame = match next {
            Queued::Message(message) => to_frame(&message),
            Queued::Flush(mark) => {
                let _ = mark.send(());
                continue;
            }
        };
        // An error means that the other process has ended, which the receiving side reports.
        if stream.write_all(&frame).await.is_err() {
            return;
        }
    }
}

/// Encodes a message and puts its length before it, as four bytes in little-endian order.
pub fn to_frame<T: Serialize>(message: &T) -> Vec<u8> {
    let body = to_bytes(message);
    let length = u32::try_from(body.len()).expect("far below MAX_FRAME");
    let mut frame = length.to_le_bytes().to_vec();
    frame.extend_from_slice(&body);
    frame
}

/// Reads the next message of `stream`. Returns `None` at its end or after invalid data.
pub async fn read<T: DeserializeOwned>(stream: &mut (impl AsyncRead + Unpin)) -> Option<T> {
    let length = usize::try_from(stream.read_u32_le().await.ok()?).ok()?;
    if length > MAX_FRAME {
        return None;
    }
    let mut body = vec![0_u8; length];
    stream.read_exact(&mut body).await.ok()?;
    postcard::from_bytes(&body).ok()
}

// Not derived, because that would require `T: Clone`.
impl<T> Clone for Sender<T> {
    fn clone(&self) -> Self {
        Self { queue: self.queue.clone() }
    }
}

impl<T> Sender<T> {
    /// Queues a message. Returns `false` if it was dropped because the other process does not read
    /// or has ended.
    pub fn send(&self, message: T) -> bool {
        self.queue.try_send(Queued::Message(message)).is_ok()
    }

    /// Waits until the other process can read all earlier messages, even if this process ends.
    /// Returns `false` if the other process has ended.
    pub async fn written(&self) -> bool {
        let (mark, marked) = oneshot::channel();
        self.queue.send(Queued::Flush(mark)).await.is_ok() && marked.await.is_ok()
    }

    /// Sends a message, even if the queue is full now, and waits like [`Sender::written`].
    pub async fn deliver(&self, message: T) -> bool {
        self.queue.send(Queued::Message(message)).await.is_ok() && self.written().await
    }

    /// Delivers a message, and holds back `result` until the other process can read the message, or has
    /// ended.
    pub fn deliver_before<R: Send + 'static>(
        &self,
        message: T,
        result: oneshot::Receiver<R>,
    ) -> oneshot::Receiver<R>
    where
        T: Send + 'static,
    {
        let (to, (sender, held_back)) = (self.clone(), oneshot::channel());
        tokio::spawn(async move {
            to.deliver(message).await;
            if let Ok(result) = result.await {
                let _ = sender.send(result);
            }
        });
        held_back
    }

    /// Queues a periodic message, unless the queue is half full. The rest is reserved for messages
    /// that are sent once. A dropped extension can at worst end the permit. Returns whether the
    /// message is queued.
    pub fn send_if_idle(&self, message: T) -> bool {
        self.queue.capacity() > RESERVED && self.send(message)
    }
}

impl<T: DeserializeOwned> Receiver<T> {
    /// Waits for the first message. Returns `None` at the end of the channel or after invalid data.
    /// Not safe to cancel.
    pub async fn first(&mut self) -> Option<T> {
        read(&mut self.stream).await
    }

    /// Turns the receiver into a queue that ends with the channel.
    pub fn into_queue(self) -> mpsc::Receiver<T>
    where
        T: Send + 'static,
    {
        self.into_queue_past(Some)
    }

    /// Like [`Receiver::into_queue`], with a filter: `taken` returns `None` for messages that it
    /// has handled itself.
    pub fn into_queue_past(
        mut self,
        taken: impl Fn(T) -> Option<T> + Send + 'static,
    ) -> mpsc::Receiver<T>
    where
        T: Send + 'static,
    {
        let (queue, messages) = mpsc::channel(QUEUE_LENGTH);
        tokio::spawn(async move {
            // `read` is not safe to cancel, so it has a separate task.
            while let Some(message) = read(&mut self.stream).await {
                if let Some(message) = taken(message)
                    && queue.send(message).await.is_err()
                {
                    return;
                }
            }
        });
        messages
    }
}

#[cfg(test)]
mod tests {
    use std::io::Read;

    use super::*;

    #[test]
    fn messages_can_be_read_after_the_sender_has_ended() {
        let (ours, mut theirs) = std::os::unix::net::UnixStream::pair().expect("a pair");
        let words: Vec<String> = (0..100).map(|number| number.to_string()).collect();
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        runtime.expect("a runtime").block_on(async {
            let (to, _from) = channel::<String, String>(ours).expect("a channel");
            assert!(words.iter().all(|word| to.send(word.clone())));
            assert!(to.written().await);
        });
        let mut read = Vec::new();
        theirs.read_to_end(&mut read).expect("it has ended");
        assert_eq!(read, words.iter().flat_map(to_frame).collect::<Vec<_>>());
    }

    #[tokio::test]
    async fn a_result_is_held_back_until_the_message_can_be_read() {
        let (ours, theirs) = std::os::unix::net::UnixStream::pair().expect("a pair");
        let (to, _from) = channel::<String, String>(ours).expect("a channel");
        let (_to, mut theirs) = channel::<String, String>(theirs).expect("a channel");
        // The socket has no room for so much.
        assert!(to.send("x".repeat(MAX_FRAME - 8)));
        let (done, result) = oneshot::channel();
        done.send(7).expect("it is awaited");
        let mut held_back = to.deliver_before("last".to_owned(), result);
        // All tasks of this thread run as far as they can.
        for _ in 0..100 {
            tokio::task::yield_now().await;
        }
        assert_eq!(held_back.try_recv(), Err(oneshot::error::TryRecvError::Empty));
        theirs.first().await.expect("the long message");
        assert_eq!(held_back.await, Ok(7));
        assert_eq!(theirs.first().await.as_deref(), Some("last"));
    }

    #[tokio::test]
    async fn writing_to_a_closed_channel_fails() {
        let (ours, theirs) = std::os::unix::net::UnixStream::pair().expect("a pair");
        let (to, _from) = channel::<String, String>(ours).expect("a channel");
        // A child of another test may have a copy of the descriptor until it runs its program.
        theirs.shutdown(std::net::Shutdown::Both).expect("it is connected");
        assert!(to.send("lost".to_owned()));
        assert!(!to.written().await);
    }
}
