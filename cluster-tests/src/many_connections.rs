//! Many connections from many loopback addresses, as from an attacker with many machines.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpSocket, TcpStream};
use tokio::runtime::Runtime;
use tokio::sync::Semaphore;
use tokio::task::JoinSet;

use crate::host::TIMEOUT;
use crate::process;

/// Maximum number of connections that are being set up at the same time.
const TOGETHER: usize = 64;

/// Returns one of the many loopback addresses; 127.0.0.1 is left to well-behaved clients.
pub fn source(number: usize) -> Ipv4Addr {
    let number = u32::try_from(number).expect("loopback has 2^24 addresses");
    Ipv4Addr::from(u32::from(Ipv4Addr::new(127, 1, 0, 1)) + number)
}

/// Open connections. They close when this is dropped.
#[derive(Debug)]
pub struct ManyConnections {
    runtime: Runtime,
    streams: Vec<TcpStream>,
    greetings: Vec<String>,
}

impl Default for ManyConnections {
    fn default() -> Self {
        process::raise_descriptors();
        let mut builder = tokio::runtime::Builder::new_multi_thread();
        let runtime = builder.worker_threads(1).enable_all().build().expect("a runtime");
        Self { runtime, streams: Vec::new(), greetings: Vec::new() }
    }
}

/// Connections that are made together.
#[derive(Debug)]
pub struct Batch {
    /// Number of connections.
    pub count: usize,
    /// Numbers of the addresses (see [`source`]) from which they come in turn.
    pub sources: Range<usize>,
}

impl ManyConnections {
    /// Makes a batch of connections to `port` of 127.0.0.1. If `is_greeted` is set,
    /// each connection waits for a greeting. Each connection then sends the items of `words` in order, and
    /// waits for a reply between two items.
    pub fn join(&mut self, port: u16, batch: Batch, is_greeted: bool, words: &[&'static [u8]]) {
        let Batch { count, sources } = batch;
        let words: Arc<[_]> = words.into();
        let turn = Arc::new(Semaphore::new(TOGETHER));
        let made = self.runtime.block_on(async {
            let mut connecting = JoinSet::new();
            for number in 0..count {
                let from = source(sources.start + number % sources.len());
                let words = Arc::clone(&words);
                let turn = Arc::clone(&turn);
                connecting.spawn(async move {
                    let _turn = turn.acquire_owned().await;
                    converse(from, port, is_greeted, &words).await.unwrap_or_else(|error| {
                        panic!("connection {number} of {count}, from {from} to {port}: {error}")
                    })
                });
            }
            connecting.join_all().await
        });
        let (streams, greetings): (Vec<_>, Vec<_>) = made.into_iter().unzip();
        self.streams.extend(streams);
        self.greetings.extend(greetings);
    }

    /// Returns the number of greetings that begin with `start`.
    pub fn greeted_with(&self, start: &str) -> usize {
        self.greetings.iter().filter(|greeting| greeting.starts_with(start)).count()
    }

    /// Returns the number of connections.
    pub fn len(&self) -> usize {
        self.streams.len()
    }

    /// Whether there are no connections.
    pub fn is_empty(&self) -> bool {
        self.streams.is_empty()
    }

    /// Sends these octets on each connection that can take them without blocking. Returns the number of such
    /// connections.
    pub fn say(&self, octets: &[u8]) -> usize {
        let _entered = self.runtime.enter();
        self.streams.iter().filter(|stream| stream.try_write(octets).is_ok()).count()
    }

    /// Waits until each connection has received this line.
    #[track_caller]
    pub fn wait_for_line(&mut self, line: &'static str) {
        let streams = std::mem::take(&mut self.streams);
        self.streams = self.runtime.block_on(async {
            let told: JoinSet<_> = streams.into_iter().map(|stream| read_until_line(stream, line)).collect();
            told.join_all().await
        });
    }

    /// Waits until the server has closed every connection, while each connection keeps sending `octets` every
    /// second.
    #[track_caller]
    pub fn wait_until_closed(&mut self, octets: &'static [u8], within: Duration) {
        let streams = std::mem::take(&mut self.streams);
        let left = self.runtime.block_on(async {
            let mut watched: JoinSet<()> =
                streams.into_iter().map(|stream| until_closed(stream, octets)).collect();
            let all = async { while watched.join_next().await.is_some() {} };
            // A timeout is ignored here, because the check below reports the connections that are still open.
            let _ = tokio::time::timeout(within, all).await;
            watched.len()
        });
        assert_eq!(left, 0, "connections still open after {within:?}");
    }
}

async fn connect(from: Ipv4Addr, port: u16) -> io::Result<TcpStream> {
    let socket = TcpSocket::new_v4()?;
    socket.set_reuseaddr(true)?;
    // A small buffer, so that the server's writes soon block if the client does not read.
    socket.set_recv_buffer_size(64 * 1024)?;
    socket.bind(SocketAddr::from((from, 0)))?;
    socket.connect(SocketAddr::from((Ipv4Addr::LOCALHOST, port))).await
}

async fn converse(
    from: Ipv4Addr,
    port: u16,
    is_greeted: bool,
    words: &[&'static [u8]],
) -> io::Result<(TcpStream, String)> {
    let mut stream = connect(from, port).await?;
    let greeting = if is_greeted { answer(&mut stream).await? } else { String::new() };
    for (number, said) in words.iter().enumerate() {
        if number > 0 {
            answer(&mut stream).await?;
        }
        // A rejected connection may be closed already.
        let _ = stream.write_all(said).await;
    }
    Ok((stream, greeting))
}

/// Reads what the server sends next, to the end of a line.
async fn answer(stream: &mut TcpStream) -> io::Result<String> {
    let mut said = Vec::new();
    let reading = async {
        while !said.ends_with(b"\r\n") {
            if stream.read_buf(&mut said).await? == 0 {
                return Err(io::Error::from(io::ErrorKind::UnexpectedEof));
            }
        }
        Ok(())
    };
    tokio::time::timeout(TIMEOUT, reading).await.map_err(|_| io::ErrorKind::TimedOut)??;
    Ok(String::from_utf8_lossy(&said).into_owned())
}

async fn until_closed(mut stream: TcpStream, octets: &'static [u8]) {
    let mut scratch = [0; 4096];
    loop {
        match tokio::time::timeout(Duration::from_secs(1), stream.read(&mut scratch)).await {
            Ok(Ok(1..)) => {}
            Ok(Ok(0) | Err(_)) => return,
            // The server may have closed the connection, which the next read shows.
            Err(_) => drop(stream.try_write(octets)),
        }
    }
}

async fn read_until_line(mut stream: TcpStream, line: &str) -> TcpStream {
    let mut said = Vec::new();
    let reading = async {
        while !String::from_utf8_lossy(&said).lines().any(|told| told == line) {
            let read = stream.read_buf(&mut said).await.expect("a readable socket");
            assert!(read > 0, "closed instead of {line:?}");
        }
    };
    tokio::time::timeout(TIMEOUT, reading).await.unwrap_or_else(|_| panic!("{line:?} was not received"));
    stream
}
