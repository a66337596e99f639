//! Opens TCP connections that work on narrow and on lossy paths.

use std::io;
use std::net::SocketAddr;
use std::pin::pin;
use std::time::Duration;

use socket2::SockRef;
use tokio::net::{TcpSocket, TcpStream};
use tokio::select;
use tokio::time::timeout;

/// With its header, such a segment is as large as a packet of QUIC between the members. Many tunnels drop
/// larger ones without a message, and TCP does not recover from that.
const SEGMENT: u32 = 1_188;
/// The kernel repeats a lost first packet only after a second, which is most of a lease. A handshake that
/// stalls takes even longer.
const UNANSWERED: Duration = Duration::from_millis(250);

/// Opens a connection that has small packets in both directions, and sends each write at once.
pub async fn connect(address: SocketAddr) -> io::Result<TcpStream> {
    let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
    // Most paths work without these, so a kernel that lacks one is no reason to fail.
    let _ = SockRef::from(&socket).set_tcp_mss(SEGMENT);
    let _ = socket.set_nodelay(true);
    socket.connect(address).await
}

/// Makes an attempt to connect, and a second one beside it if it has no answer.
pub(crate) async fn first_of_two<T, F: Future<Output = io::Result<T>>>(
    mut attempt: impl FnMut() -> F,
) -> io::Result<T> {
    let mut first = pin!(attempt());
    if let Ok(result) = timeout(UNANSWERED, &mut first).await {
        return result;
    }
    // A limit on connections can refuse the second one, while the first one is only slow.
    select! {
        result = first => result,
        Ok(second) = attempt() => Ok(second),
    }
}

#[cfg(test)]
mod tests {
    use tokio::sync::Notify;

    use super::*;

    #[tokio::test]
    async fn a_second_attempt_counts_only_if_it_succeeds() {
        for (is_refused, winner) in [(false, 2), (true, 1)] {
            let (mut count, refused) = (0, &Notify::new());
            let attempt = || {
                count += 1;
                let number = count;
                async move {
                    if number == 1 {
                        refused.notified().await;
                    } else if is_refused {
                        refused.notify_one();
                        return Err(io::ErrorKind::ConnectionRefused.into());
                    }
                    Ok(number)
                }
            };
            let result = timeout(Duration::from_secs(30), first_of_two(attempt)).await;
            assert_eq!(result.expect("in time").ok(), Some(winner));
        }
    }
}
