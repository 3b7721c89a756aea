//! A TCP proxy that passes on a limited number of octets from the server, and then closes the connection or
//! stalls.

use std::io::{Read as _, Write as _};
use std::net::{Ipv4Addr, Shutdown, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;

/// What happens at the limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AtLimit {
    /// The connection is closed.
    Close,
    /// The connection stays open, but no more data arrives.
    Stall,
}

/// A proxy on loopback, which runs until the process ends.
#[derive(Debug)]
pub struct LimitedProxy {
    /// The port at which the proxy listens.
    pub port: u16,
    limited: Arc<AtomicUsize>,
}

impl LimitedProxy {
    /// Starts a proxy to this port. Each connection passes on at most `octets` octets from the server.
    pub fn start(to: u16, octets: usize, at_limit: AtLimit) -> Self {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("a free port on loopback");
        let port = listener.local_addr().expect("bound").port();
        let limited = Arc::<AtomicUsize>::default();
        let counter = limited.clone();
        thread::spawn(move || {
            for client in listener.incoming().flatten() {
                let counter = counter.clone();
                thread::spawn(move || {
                    let Ok(server) = TcpStream::connect((Ipv4Addr::LOCALHOST, to)) else { return };
                    pass(&client, &server, octets);
                    counter.fetch_add(1, Ordering::SeqCst);
                    if at_limit == AtLimit::Close {
                        // The sockets may be closed already.
                        let _ = (client.shutdown(Shutdown::Both), server.shutdown(Shutdown::Both));
                    }
                });
            }
        });
        Self { port, limited }
    }

    /// Returns how many connections have ended or reached the limit.
    pub fn limited(&self) -> usize {
        self.limited.load(Ordering::SeqCst)
    }
}

/// Forwards data between client and server until the server has sent this many octets, or either side closes.
fn pass(mut client: &TcpStream, mut server: &TcpStream, octets: usize) {
    let mut from_client = client.try_clone().expect("a socket");
    let mut to_server = server.try_clone().expect("a socket");
    thread::spawn(move || {
        let _ = std::io::copy(&mut from_client, &mut to_server);
        let _ = to_server.shutdown(Shutdown::Write);
    });
    let mut left = octets;
    let mut buffer = [0; 4096];
    while left > 0 {
        let most = left.min(buffer.len());
        match server.read(&mut buffer[..most]) {
            Ok(read) if read > 0 && client.write_all(&buffer[..read]).is_ok() => left -= read,
            _ => break,
        }
    }
}
