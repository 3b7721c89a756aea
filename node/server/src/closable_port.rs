//! A port that is closed while its service is unavailable, so that clients connect to another server.

use std::io;

use sterna_gateway_net::{Connection, Drain, Listener};
use sterna_node_cluster::readiness::STORES_CHECK_INTERVAL;
use tokio::sync::watch;

/// Serves the port while `is_open` is true, until shutdown. While the port is closed, the operating system
/// refuses new connections, but existing sessions continue. `bind` is called to open the port again.
pub(super) async fn serve<H, F>(
    mut listener: Listener,
    bind: impl Fn() -> io::Result<Listener>,
    mut is_open: watch::Receiver<bool>,
    drain: Drain,
    handler: H,
) where
    H: Fn(Connection) -> F + Clone + Send + Sync + 'static,
    F: Future<Output = ()> + Send + 'static,
{
    loop {
        tokio::select! {
            () = listener.serve(drain.clone(), handler.clone()) => return,
            closed = is_open.wait_for(|is_open| !is_open) => if closed.is_err() { return },
        }
        // `select!` has dropped the future that held the socket, so the port is closed now.
        // Meaning: for 30 seconds no commit has succeeded; senders use the next MX.
        // Remedy: as for `storage unavailable, node not ready`.
        tracing::warn!("mail cannot be stored, port 25 closed");
        listener = tokio::select! {
            () = drain.started() => return,
            opened = reopen(&bind, &mut is_open) => opened,
        };
        // Meaning: the outage that began with `mail cannot be stored, port 25 closed` is over.
        tracing::info!("mail can be stored again, port 25 open");
    }
}

async fn reopen(bind: impl Fn() -> io::Result<Listener>, is_open: &mut watch::Receiver<bool>) -> Listener {
    loop {
        // An error means that the channel's sender was dropped, which happens only when the process is about
        // to end.
        let _ = is_open.wait_for(|is_open| *is_open).await;
        match bind() {
            Ok(listener) => return listener,
            // Meaning: senders use the next MX.
            // Remedy: see `error`.
            Err(error) => tracing::warn!(%error, "cannot open port 25 again, retrying"),
        }
        tokio::time::sleep(STORES_CHECK_INTERVAL).await;
    }
}

#[cfg(test)]
mod tests {
    use std::net::SocketAddr;

    use sterna_gateway_net::{ConnectionLimits, TlsMode};
    use tokio::io::AsyncReadExt;
    use tokio::net::TcpStream;

    use super::*;

    fn bind(address: SocketAddr) -> io::Result<Listener> {
        Listener::bind(address, TlsMode::Plain, ConnectionLimits::new(10, 10), b"")
    }

    #[tokio::test]
    async fn port_closes_and_opens_with_its_service() {
        let listener = bind("127.0.0.1:0".parse().expect("an address")).expect("a port");
        let address = listener.local_address().expect("bound");
        let is_open = watch::Sender::new(true);
        let drain = Drain::new();
        let handler = |connection| async move { drop::<Connection>(connection) };
        drain.spawn(serve(listener, move || bind(address), is_open.subscribe(), drain.clone(), handler));
        let is_served = async || match TcpStream::connect(address).await {
            Ok(mut socket) => socket.read(&mut [0]).await.is_ok_and(|octets| octets == 0),
            Err(_) => false,
        };
        assert!(is_served().await);
        for expected in [false, true, false] {
            is_open.send_replace(expected);
            let changed = async {
                while is_served().await != expected {
                    tokio::task::yield_now().await;
                }
            };
            tokio::time::timeout(STORES_CHECK_INTERVAL * 60, changed).await.expect("no timeout");
        }
        assert!(
            drain.shut_down(STORES_CHECK_INTERVAL * 60).await,
            "the task of a closed port must end at shutdown"
        );
    }
}
