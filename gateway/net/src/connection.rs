//! An accepted connection in plaintext or TLS. Read buffers are allocated only when data arrives, so that
//! idle connections use little memory.

use std::future::poll_fn;
use std::io;
use std::mem::MaybeUninit;
use std::net::SocketAddr;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::BytesMut;
use futures::FutureExt;
use sterna_storage_types::{AccountId, boxed};
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt, Interest, ReadBuf};
use tokio::net::TcpStream;
use tokio_rustls::server::TlsStream;

use super::deflate::{Deflate, final_block};
use super::http_client::Client;
use super::record_socket::RecordSocket;
use super::{AddressMonitor, ConnectionPermit, Eviction, ServerTls};

/// Timeout for a TLS handshake with a client. It is long enough for a slow phone, which needs several
/// seconds.
///
/// Past the limit: the connection is closed.
pub const TLS_HANDSHAKE: Duration = Duration::from_secs(30);
/// Maximum octets per read, which is the size of one TLS record. The buffer is on the stack, and exists only
/// during the read.
const READ_CHUNK_OCTETS: usize = 16 * 1024;
/// Timeout for sending the last octets of a connection and closing it.
pub const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);
/// How long work goes on for a client that has stopped sending. A script that pipes its commands still reads the
/// answer, and looks the same as a client that has gone.
const CLOSED_GRACE: Duration = Duration::from_secs(30);
/// Interval at which longer work looks for the end of its client's input.
const CLOSED_CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// Byte stream of one connection.
#[derive(Debug)]
pub struct Stream(Inner);

#[derive(Debug)]
enum Inner {
    Plain(TcpStream),
    Tls(Box<TlsStream<RecordSocket>>),
    /// During a TLS handshake, and after one that failed.
    Closed,
}

/// TLS version and cipher suite for the Received field.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NegotiatedTls {
    /// Version, as in `TLS1.3`.
    pub version: &'static str,
    /// Cipher suite, as in `TLS13_AES_256_GCM_SHA384`.
    pub cipher: &'static str,
}

/// An accepted connection. Its connection permit is released when it is dropped.
#[derive(Debug)]
pub struct Connection {
    /// Byte stream in plaintext or TLS.
    pub stream: Stream,
    /// Address of the client.
    pub peer: SocketAddr,
    /// Local address.
    pub local: SocketAddr,
    /// The monitor that counts the client's address when the client first sends data.
    monitor: Option<AddressMonitor>,
    /// Set once the client has started compression.
    deflate: Option<Box<Deflate>>,
    permit: Option<ConnectionPermit>,
    /// The reply that the client gets if the connection is evicted.
    busy_reply: &'static [u8],
}

#[boxed]
impl Connection {
    /// Wraps a connected socket. `permit` is `None` where connections are not limited (tests).
    pub fn new(socket: TcpStream, peer: SocketAddr, permit: Option<ConnectionPermit>) -> io::Result<Self> {
        let local = socket.local_addr()?;
        let stream = Stream(Inner::Plain(socket));
        Ok(Self {
            stream,
            peer: canonical(peer),
            local: canonical(local),
            monitor: None,
            deflate: None,
            permit,
            busy_reply: b"",
        })
    }

    /// Sets the reply that the client gets if the connection is evicted. The reply includes its line ending.
    pub(super) fn with_busy_reply(self, busy_reply: &'static [u8]) -> Self {
        Self { busy_reply, ..self }
    }

    /// Returns the state that decides whether the connection is evicted in favour of a new one.
    pub fn eviction(&self) -> Option<&Eviction> {
        self.permit.as_ref().map(ConnectionPermit::eviction)
    }

    /// Returns what the handlers of HTTP requests know about this connection.
    pub fn http_client(&self) -> Client {
        let eviction = self.eviction().cloned().unwrap_or_default();
        Client {
            peer: self.peer,
            eviction,
            counter: self.permit.as_ref().and_then(ConnectionPermit::counter),
        }
    }

    /// Sets whether the connection is in use, which protects it from eviction. Only idle connections are
    /// evicted.
    pub fn set_protected(&self, is_protected: bool) {
        self.eviction().into_iter().for_each(|eviction| eviction.set_protected(is_protected));
    }

    /// Counts the connection towards the limit of the account that has logged in, instead of the limit of its
    /// source. Returns false if the account has too many connections; the login must then be refused.
    #[must_use]
    pub fn count_for_account(&self, account: AccountId) -> bool {
        self.permit.as_ref().is_none_or(|permit| permit.count_for_account(account))
    }

    /// Counts the connection towards the limit of its source again. Call this when the client is no longer
    /// logged in.
    pub fn count_for_source(&self) {
        self.permit.iter().for_each(ConnectionPermit::count_for_source);
    }

    /// Reports the client's address to `monitor` when the client sends something.
    pub(super) fn monitored_by(self, monitor: Option<AddressMonitor>) -> Self {
        Self { monitor, ..self }
    }

    /// Waits for data and appends it to `input`. Returns the number of octets; 0 at the end of the stream.
    /// While this method waits, it holds no read buffer, and it frees the memory of `input` if that is empty.
    /// The method is cancel safe. Fails with `ConnectionAborted` if the connection is evicted.
    pub async fn read(&mut self, input: &mut BytesMut) -> io::Result<usize> {
        let Self { stream, deflate, permit, .. } = self;
        let reading = async {
            match deflate {
                None => poll_fn(|context| stream.poll_read_lazily(context, input)).await,
                Some(active) => {
                    let octets = read_compressed(stream, active, input).await?;
                    deflate.take_if(|deflate| deflate.is_ending);
                    Ok(octets)
                }
            }
        };
        let evicted = async {
            match permit {
                Some(permit) => permit.eviction().evicted().await,
                None => std::future::pending().await,
            }
        };
        let octets = tokio::select! {
            biased;
            octets = reading => octets?,
            () = evicted => {
                // Errors are ignored, because the client may not be reading. The write future is boxed so
                // that it does not enlarge the future of `read`, which every idle connection holds.
                let _ = Box::pin(self.write(self.busy_reply, CLOSE_TIMEOUT)).await;
                return Err(io::ErrorKind::ConnectionAborted.into());
            }
        };
        if octets > 0
            && let Some(monitor) = self.monitor.take()
        {
            monitor.count(self.peer.ip());
        }
        Ok(octets)
    }

    /// Writes all of `output` and flushes. Fails with `TimedOut` if the peer reads nothing for `timeout`.
    pub async fn write(&mut self, output: &[u8], timeout: Duration) -> io::Result<()> {
        let Some(deflate) = self.deflate.as_mut().filter(|deflate| !deflate.is_ending) else {
            return self.stream.write_all_of(output, timeout).await;
        };
        let writing = async {
            let mut rest = output;
            let mut is_complete = output.is_empty();
            while let Some(compressed) = deflate.deflate(&mut rest, &mut is_complete)? {
                self.stream.write_all_of(&compressed, timeout).await?;
            }
            Ok(())
        };
        writing.await
    }

    /// Compresses everything from now on in both directions (RFC 4978). `input` contains the compressed
    /// octets that the client has already sent after its COMPRESS command.
    pub fn start_compression(&mut self, input: &mut BytesMut) {
        self.deflate = Some(Box::new(Deflate::new(std::mem::take(input))));
    }

    /// Sends a line as the last compressed output, and ends compression in both directions (RFC 8437 §4.1).
    /// All of the client's compressed text must have been read.
    pub async fn end_compression(&mut self, line: &[u8], timeout: Duration) -> io::Result<()> {
        let Some(deflate) = &mut self.deflate else { return self.write(line, timeout).await };
        deflate.is_ending = true;
        self.stream.write_all_of(&final_block(line)?, timeout).await
    }

    /// Whether the connection is compressed.
    pub fn is_compressed(&self) -> bool {
        self.deflate.as_ref().is_some_and(|deflate| !deflate.is_ending)
    }

    /// Upgrades to TLS as the server (STARTTLS). Discards `input`: plaintext received before the handshake
    /// could come from an attacker (RFC 3207 §4.2, CVE-2011-0411). On failure the connection is closed.
    pub async fn start_tls(&mut self, tls: &ServerTls, input: &mut BytesMut) -> io::Result<()> {
        *input = BytesMut::new();
        self.handshake(tls).await
    }

    /// Does a TLS handshake as the server. Fails with `TimedOut` if the connection is evicted.
    pub(super) async fn handshake(&mut self, tls: &ServerTls) -> io::Result<()> {
        let eviction = self.eviction().cloned().unwrap_or_default();
        tokio::select! {
            secured = self.stream.start_tls(tls) => secured,
            () = eviction.evicted() => Err(io::ErrorKind::TimedOut.into()),
        }
    }
}

impl Connection {
    /// Awaits `work`, which may be long. After `CLOSED_GRACE`, drops it and returns `None` if the client has stopped
    /// sending. Reads nothing.
    pub async fn unless_closed<T>(&mut self, work: impl Future<Output = T>) -> Option<T> {
        let closed = async move {
            tokio::time::sleep(CLOSED_GRACE).await;
            // Unread input keeps a socket ready, so its end cannot be awaited.
            while !self.stream.is_read_closed() {
                tokio::time::sleep(CLOSED_CHECK_INTERVAL).await;
            }
        };
        let closed = Box::pin(closed);
        tokio::select! {
            biased;
            outcome = work => Some(outcome),
            () = closed => None,
        }
    }
}

/// Reads and decompresses; returns the number of decompressed octets. Frees the compressor before it waits
/// for input.
async fn read_compressed(
    stream: &mut Stream,
    deflate: &mut Deflate,
    input: &mut BytesMut,
) -> io::Result<usize> {
    loop {
        if deflate.is_ending && deflate.skip_end()? {
            input.extend_from_slice(&deflate.received);
            return Ok(deflate.received.len());
        }
        let octets = if deflate.is_ending { 0 } else { deflate.inflate(input)? };
        if octets > 0 {
            return Ok(octets);
        }
        deflate.rest();
        if input.is_empty() {
            *input = BytesMut::new();
        }
        if poll_fn(|context| stream.poll_read_lazily(context, &mut deflate.received)).await? == 0 {
            return Ok(0);
        }
    }
}

/// Converts an IPv4-mapped IPv6 address, as dual-stack sockets report it, to plain IPv4.
pub(super) fn canonical(address: SocketAddr) -> SocketAddr {
    SocketAddr::new(address.ip().to_canonical(), address.port())
}

/// Runs `io`. Fails with `TimedOut` if it takes longer than `timeout`.
pub async fn with_timeout<T>(timeout: Duration, io: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    tokio::time::timeout(timeout, io).await.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()))
}

impl Stream {
    /// Returns whether the stream uses TLS.
    pub fn is_tls(&self) -> bool {
        matches!(self.0, Inner::Tls(_))
    }

    /// Returns whether the peer has stopped sending, even if some of its input is unread.
    fn is_read_closed(&self) -> bool {
        let socket = match &self.0 {
            Inner::Plain(socket) => socket,
            Inner::Tls(stream) => stream.get_ref().0.socket(),
            Inner::Closed => return true,
        };
        matches!(socket.ready(Interest::READABLE).now_or_never(), Some(Ok(ready)) if ready.is_read_closed())
    }

    /// Returns the negotiated TLS parameters for the Received field; `None` in plaintext.
    pub fn tls_facts(&self) -> Option<NegotiatedTls> {
        let Inner::Tls(stream) = &self.0 else { return None };
        let (_, session) = stream.get_ref();
        let version = match session.protocol_version()? {
            rustls::ProtocolVersion::TLSv1_3 => "TLS1.3",
            _ => "TLS1.2",
        };
        let cipher = session.negotiated_cipher_suite()?.suite().as_str()?;
        Some(NegotiatedTls { version, cipher })
    }

    /// Returns the value of the channel binding `tls-exporter` (RFC 9266 §2). Returns `None` for TLS versions
    /// older than 1.3. In those versions the binding needs the extended master secret extension, which not
    /// all clients support.
    pub fn tls_exporter(&self) -> Option<[u8; 32]> {
        let Inner::Tls(stream) = &self.0 else { return None };
        let (_, session) = stream.get_ref();
        let is_1_3 = session.protocol_version() == Some(rustls::ProtocolVersion::TLSv1_3);
        is_1_3.then(|| session.export_keying_material([0; 32], b"EXPORTER-Channel-Binding", None).ok())?
    }

    /// Performs a TLS handshake as the server, with a timeout. On failure the stream is closed.
    pub(super) async fn start_tls(&mut self, tls: &ServerTls) -> io::Result<()> {
        let socket = match std::mem::replace(&mut self.0, Inner::Closed) {
            Inner::Plain(socket) => socket,
            Inner::Tls(_) => return Err(io::Error::other("connection already uses TLS")),
            Inner::Closed => return Err(io::ErrorKind::NotConnected.into()),
        };
        let stream = Box::pin(with_timeout(TLS_HANDSHAKE, tls.accept(socket))).await?;
        self.0 = Inner::Tls(Box::new(stream));
        Ok(())
    }

    /// Writes all octets and flushes. Fails with `TimedOut` if the peer reads nothing for `timeout`.
    async fn write_all_of(&mut self, output: &[u8], timeout: Duration) -> io::Result<()> {
        let writing = async {
            let mut rest = output;
            while !rest.is_empty() {
                let written = with_timeout(timeout, self.write(rest)).await?;
                if written == 0 {
                    return Err(io::ErrorKind::WriteZero.into());
                }
                rest = &rest[written..];
            }
            with_timeout(timeout, self.flush()).await
        };
        writing.await
    }

    fn poll_read_lazily(
        &mut self,
        context: &mut Context<'_>,
        input: &mut BytesMut,
    ) -> Poll<io::Result<usize>> {
        let mut scratch = [const { MaybeUninit::uninit() }; READ_CHUNK_OCTETS];
        let mut buffer = ReadBuf::uninit(&mut scratch);
        match Pin::new(self).poll_read(context, &mut buffer) {
            Poll::Ready(Ok(())) => {
                input.extend_from_slice(buffer.filled());
                Poll::Ready(Ok(buffer.filled().len()))
            }
            Poll::Ready(Err(error)) => Poll::Ready(Err(error)),
            Poll::Pending => {
                if input.is_empty() && input.capacity() > 0 {
                    *input = BytesMut::new();
                }
                Poll::Pending
            }
        }
    }
}

impl AsyncRead for Stream {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        match &mut self.get_mut().0 {
            Inner::Plain(socket) => Pin::new(socket).poll_read(context, buffer),
            Inner::Tls(stream) => Pin::new(stream).poll_read(context, buffer),
            Inner::Closed => Poll::Ready(Err(io::ErrorKind::NotConnected.into())),
        }
    }
}

impl AsyncWrite for Stream {
    fn poll_write(self: Pin<&mut Self>, context: &mut Context<'_>, data: &[u8]) -> Poll<io::Result<usize>> {
        match &mut self.get_mut().0 {
            Inner::Plain(socket) => Pin::new(socket).poll_write(context, data),
            Inner::Tls(stream) => Pin::new(stream).poll_write(context, data),
            Inner::Closed => Poll::Ready(Err(io::ErrorKind::NotConnected.into())),
        }
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        match &mut self.get_mut().0 {
            Inner::Plain(socket) => Pin::new(socket).poll_flush(context),
            Inner::Tls(stream) => Pin::new(stream).poll_flush(context),
            Inner::Closed => Poll::Ready(Err(io::ErrorKind::NotConnected.into())),
        }
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        match &mut self.get_mut().0 {
            Inner::Plain(socket) => Pin::new(socket).poll_shutdown(context),
            Inner::Tls(stream) => Pin::new(stream).poll_shutdown(context),
            Inner::Closed => Poll::Ready(Ok(())),
        }
    }
}
