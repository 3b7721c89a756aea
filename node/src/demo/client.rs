//! A line-based client over TLS that prints its dialogue. It shares no parser with the server.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context as _, bail};
use rustls_pki_types::pem::PemObject as _;
use rustls_pki_types::{CertificateDer, ServerName};
use sterna_gateway_net::client_tls::opportunistic as opportunistic_tls;
use sterna_gateway_net::crypto_provider;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufStream};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use super::terminal::Screen;

/// A TLS port of a server.
#[derive(Debug)]
pub(super) struct Endpoint {
    /// Host and port.
    pub(super) address: String,
    /// File with the only trusted CA certificate. If `None`, any certificate is accepted.
    pub(super) authority: Option<PathBuf>,
}

/// A connection to the server.
pub(super) struct Client {
    stream: BufStream<TlsStream<TcpStream>>,
    screen: Option<Screen>,
}

impl Client {
    /// Connects to a server. If `screen` is `None`, the dialogue is not printed.
    pub(super) async fn connect(server: &Endpoint, screen: Option<Screen>) -> anyhow::Result<Self> {
        let config = match &server.authority {
            Some(authority) => trusting(authority)?,
            None => opportunistic_tls()?,
        };
        let address = &server.address;
        let socket =
            TcpStream::connect(address).await.with_context(|| format!("cannot connect to {address}"))?;
        socket.set_nodelay(true)?;
        let connector = TlsConnector::from(config);
        let stream = connector.connect(ServerName::try_from("localhost")?, socket).await?;
        Ok(Self { stream: BufStream::new(stream), screen })
    }

    pub(super) async fn send_line(&mut self, line: &str) -> anyhow::Result<()> {
        self.say_as(line, line).await
    }

    /// Sends `line`, but prints `shown` in its place, to hide passwords.
    pub(super) async fn say_as(&mut self, line: &str, shown: &str) -> anyhow::Result<()> {
        if let Some(screen) = self.screen {
            screen.client_says(shown)?;
        }
        self.stream.write_all(format!("{line}\r\n").as_bytes()).await?;
        Ok(self.stream.flush().await?)
    }

    pub(super) async fn read_line(&mut self) -> anyhow::Result<String> {
        let mut line = String::new();
        if self.stream.read_line(&mut line).await? == 0 {
            bail!("the server closed the connection");
        }
        let line = line.trim_end_matches(['\r', '\n']).to_owned();
        if let Some(screen) = self.screen {
            screen.server_says(&line)?;
        }
        Ok(line)
    }

    /// Reads `count` octets and prints them line by line.
    pub(super) async fn hear_octets(&mut self, count: usize) -> anyhow::Result<String> {
        let mut octets = vec![0; count];
        self.stream.read_exact(&mut octets).await?;
        let text = String::from_utf8_lossy(&octets).into_owned();
        if let Some(screen) = self.screen {
            text.lines().try_for_each(|line| screen.server_says(line))?;
        }
        Ok(text)
    }
}

/// Returns a configuration that trusts only the CA certificate in this file.
fn trusting(authority: &Path) -> anyhow::Result<Arc<rustls::ClientConfig>> {
    let mut roots = rustls::RootCertStore::empty();
    roots.add(CertificateDer::from_pem_slice(&fs::read(authority)?)?)?;
    let config = rustls::ClientConfig::builder_with_provider(crypto_provider())
        .with_safe_default_protocol_versions()?
        .with_root_certificates(roots)
        .with_no_client_auth();
    Ok(Arc::new(config))
}
