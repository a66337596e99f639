//! `/events`: sends the status at each change, as long as the client listens.

use std::time::Duration;

use election::Span;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::time::{Instant, sleep};

use super::connection::{Client, EarlyEnd};
use super::site::Site;
use crate::clock;

/// The number of clients that can listen at once.
pub const STREAMS: usize = 16;
/// How often a change is looked for while a client listens.
const LOOK: Span = Span::from_millis(250);
/// The shortest time between two events.
const PAUSE: Duration = Duration::from_secs(1);
/// The longest time without a byte. A client that is gone is noticed only when it is sent something.
const QUIET: Duration = Duration::from_secs(15);

/// Sends the status now, and again when it has changed. A slow client gets the latest one, not all.
pub async fn tell<S>(client: &mut Client<S>, site: &Site) -> Result<(), EarlyEnd>
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    // After this many milliseconds, a browser connects again.
    client.send(b"retry: 2000\n\n").await?;
    let mut told = site.shown();
    send_status(client, &told.json()).await?;
    let mut sent = Instant::now();
    while stays_until_next_look(client).await {
        let shown = site.shown();
        if sent.elapsed() >= PAUSE && shown.differs(&told) {
            send_status(client, &shown.json()).await?;
            (told, sent) = (shown, Instant::now());
        } else if sent.elapsed() >= QUIET {
            client.send(b":\n\n").await?;
            sent = Instant::now();
        }
    }
    Ok(())
}

/// JSON has no line breaks, so it is one line of data.
async fn send_status<S>(client: &mut Client<S>, json: &[u8]) -> Result<(), EarlyEnd>
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    client.send(b"event: status\ndata: ").await?;
    client.send(json).await?;
    client.send(b"\n\n").await
}

/// Returns whether the client still listens at the time of the next look. All clients look at the
/// same time, so that one status serves all.
async fn stays_until_next_look<S>(client: &mut Client<S>) -> bool
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    let next = Duration::from_nanos(LOOK.as_nanos() - clock::now().boot % LOOK.as_nanos());
    tokio::select! {
        () = sleep(next) => true,
        () = client.breaks_silence() => false,
    }
}
