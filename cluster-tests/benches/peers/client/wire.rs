//! A buffered connection, in plaintext or with TLS.

use std::io::{Read, Write};
use std::net::{Ipv4Addr, SocketAddrV4, TcpStream};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use rustix::net::{AddressFamily, SocketType};
use rustls::{ClientConfig, ClientConnection, RootCertStore, StreamOwned};
use rustls_pki_types::pem::PemObject as _;
use rustls_pki_types::{CertificateDer, ServerName};

/// Size of the read buffer.
const BUFFER_OCTETS: usize = 64 * 1024;
/// Timeout of each read and write.
const TIMEOUT: Duration = Duration::from_secs(180);

/// Returns a TLS configuration that trusts only the CA certificate in this file.
pub(crate) fn trusting(authority: &Path) -> Result<Arc<ClientConfig>> {
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_file(authority)?)?;
    Ok(Arc::new(ClientConfig::builder().with_root_certificates(roots).with_no_client_auth()))
}

/// The socket, with its TLS session if there is one. Unlike a [`Wire`] it has no read buffer, so the client
/// can keep many connections open with little memory.
pub(crate) enum Stream {
    Plain(TcpStream),
    Tls(Box<StreamOwned<ClientConnection, TcpStream>>),
}

/// A connection with its read buffer.
pub(crate) struct Wire {
    stream: Stream,
    buffer: Vec<u8>,
    start: usize,
    end: usize,
}

impl Wire {
    /// Connects to a port on 127.0.0.1; with TLS if `tls` is given.
    pub(crate) fn connect(port: u16, tls: Option<&Arc<ClientConfig>>) -> Result<Self> {
        Self::over(TcpStream::connect((Ipv4Addr::LOCALHOST, port))?, tls)
    }

    /// Connects in plaintext to a port on 127.0.0.1, from the loopback address `source`.
    pub(crate) fn connect_from(source: Ipv4Addr, port: u16) -> Result<Self> {
        let socket = rustix::net::socket(AddressFamily::INET, SocketType::STREAM, None)?;
        rustix::net::bind(&socket, &SocketAddrV4::new(source, 0))?;
        rustix::net::connect(&socket, &SocketAddrV4::new(Ipv4Addr::LOCALHOST, port))?;
        Self::over(socket.into(), None)
    }

    fn over(mut socket: TcpStream, tls: Option<&Arc<ClientConfig>>) -> Result<Self> {
        socket.set_nodelay(true)?;
        socket.set_read_timeout(Some(TIMEOUT))?;
        socket.set_write_timeout(Some(TIMEOUT))?;
        let stream = match tls {
            None => Stream::Plain(socket),
            Some(config) => {
                let mut session = ClientConnection::new(config.clone(), ServerName::try_from("localhost")?)?;
                session.complete_io(&mut socket).context("TLS handshake")?;
                Stream::Tls(Box::new(StreamOwned::new(session, socket)))
            }
        };
        Ok(Self { stream, buffer: vec![0; BUFFER_OCTETS], start: 0, end: 0 })
    }

    /// Does the TLS handshake on a connection in plaintext.
    pub(crate) fn start_tls(self, tls: &Arc<ClientConfig>) -> Result<Self> {
        let Stream::Plain(socket) = self.stream else { bail!("TLS is already active") };
        Self::over(socket, Some(tls))
    }

    pub(crate) fn send(&mut self, octets: &[u8]) -> Result<()> {
        match &mut self.stream {
            Stream::Plain(stream) => stream.write_all(octets)?,
            Stream::Tls(stream) => stream.write_all(octets).and_then(|()| stream.flush())?,
        }
        Ok(())
    }

    /// Reads the next line into `line`, without its CR LF.
    pub(crate) fn line(&mut self, line: &mut Vec<u8>) -> Result<()> {
        line.clear();
        loop {
            let waiting = &self.buffer[self.start..self.end];
            if let Some(end) = waiting.iter().position(|octet| *octet == b'\n') {
                line.extend_from_slice(&waiting[..end]);
                self.start += end + 1;
                line.pop_if(|last| *last == b'\r');
                return Ok(());
            }
            line.extend_from_slice(waiting);
            self.fill()?;
        }
    }

    /// Reads and discards this number of octets.
    pub(crate) fn skip(&mut self, octets: usize) -> Result<()> {
        self.read(octets, |_| {})
    }

    /// Reads this number of octets, and passes them to `take` in pieces.
    pub(crate) fn read(&mut self, mut octets: usize, mut take: impl FnMut(&[u8])) -> Result<()> {
        while octets > 0 {
            if self.start == self.end {
                self.fill()?;
            }
            let step = octets.min(self.end - self.start);
            take(&self.buffer[self.start..self.start + step]);
            self.start += step;
            octets -= step;
        }
        Ok(())
    }

    /// Frees the buffer and keeps the connection open.
    pub(crate) fn into_stream(self) -> Stream {
        self.stream
    }

    fn fill(&mut self) -> Result<()> {
        let read = match &mut self.stream {
            Stream::Plain(stream) => stream.read(&mut self.buffer)?,
            Stream::Tls(stream) => stream.read(&mut self.buffer)?,
        };
        if read == 0 {
            bail!("the server closed the connection");
        }
        (self.start, self.end) = (0, read);
        Ok(())
    }
}
