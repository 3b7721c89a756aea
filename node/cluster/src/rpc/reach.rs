//! Opens a TCP connection to a host name. The host's addresses are tried with a short delay between them, and
//! the first connection wins (RFC 8305 §5). An address that drops packets does not block the others.

use std::collections::VecDeque;
use std::net::SocketAddr;
use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use sterna_storage_raft::cluster::NodeAddress;
use tokio::net::TcpStream;

/// Timeout for connecting to another node, handshake included.
pub(crate) const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum addresses tried for one host name.
const ADDRESSES_TRIED: usize = 8;
/// Delay before the next address is tried in parallel (RFC 8305 §8).
const CONNECTION_ATTEMPT_DELAY: Duration = Duration::from_millis(250);

/// Connects to `address`. The caller sets the timeout.
pub(crate) async fn connect_any(address: &NodeAddress) -> Result<TcpStream, String> {
    let found = tokio::net::lookup_host(address.as_str()).await;
    let found = found.map_err(|error| format!("resolving its host name: {error}"))?;
    race(found.take(ADDRESSES_TRIED).collect()).await
}

async fn race(mut addresses: VecDeque<SocketAddr>) -> Result<TcpStream, String> {
    let mut attempts = FuturesUnordered::new();
    let mut trouble = "its host name has no address".to_owned();
    loop {
        match addresses.pop_front() {
            Some(address) => attempts.push(TcpStream::connect(address)),
            None if attempts.is_empty() => return Err(trouble),
            None => {}
        }
        let pause = if addresses.is_empty() { CONNECT_TIMEOUT } else { CONNECTION_ATTEMPT_DELAY };
        match tokio::time::timeout(pause, attempts.next()).await {
            Ok(Some(Ok(socket))) => return Ok(socket),
            Ok(Some(Err(error))) => trouble = error.to_string(),
            // Try the next address.
            Ok(None) | Err(_) => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio::net::{TcpListener, TcpSocket};

    use super::*;

    /// Creates a listener with a full backlog. As long as the returned connections are open, the listener
    /// neither accepts nor refuses new connections.
    async fn deaf() -> (SocketAddr, TcpListener, Vec<TcpStream>) {
        let socket = TcpSocket::new_v4().expect("a socket");
        socket.bind("127.0.0.1:0".parse().expect("an address")).expect("a port");
        let listener = socket.listen(1).expect("listens");
        let address = listener.local_addr().expect("bound");
        let mut held = Vec::new();
        while let Ok(connected) =
            tokio::time::timeout(Duration::from_millis(200), TcpStream::connect(address)).await
        {
            held.push(connected.expect("connects"));
        }
        (address, listener, held)
    }

    #[tokio::test]
    async fn connect_skips_unresponsive_address() {
        let (deaf, _listener, _held) = deaf().await;
        let open = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let open = open.local_addr().map(|address| (address, open)).expect("bound");
        let closed = TcpListener::bind("127.0.0.1:0").await.expect("a port").local_addr().expect("bound");
        let reached = tokio::time::timeout(CONNECT_TIMEOUT, race([deaf, closed, open.0].into())).await;
        let reached = reached.expect("no timeout").expect("reached");
        assert_eq!(reached.peer_addr().expect("connected"), open.0);
        let refused = race([closed].into()).await.expect_err("the port is closed");
        assert!(refused.contains("refused"), "{refused}");
        assert!(race(VecDeque::new()).await.is_err());
    }
}
