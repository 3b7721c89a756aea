//! Fetches a policy by HTTPS (RFC 8461 §3.3): only status 200, no redirects, limited size and time.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http_body_util::{BodyExt as _, Empty, Limited};
use hyper::header::{CONTENT_TYPE, HOST};
use hyper::{Request, StatusCode};
use hyper_util::rt::TokioIo;
use rustls::ClientConfig;
use rustls_pki_types::ServerName;
use sterna_gateway_net::dns::Resolver;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_util::task::AbortOnDropHandle;

/// Timeout for fetching an MTA-STS policy (RFC 8461 §3.3).
const STS_FETCH_TIMEOUT: Duration = Duration::from_secs(60);
/// Timeout for connecting to one address of an MTA-STS policy host.
const STS_CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum number of addresses that are tried for an MTA-STS policy host.
const STS_ADDRESSES: usize = 4;
/// Maximum length of an MTA-STS policy, in octets (RFC 8461 §3.3).
pub(super) const STS_POLICY_OCTETS: usize = 64 * 1024;

/// Fetches the text of the policy from this host. The host must have a valid certificate.
pub(super) async fn fetch(
    resolver: &Resolver,
    tls: Arc<ClientConfig>,
    (host, port): (&str, u16),
) -> io::Result<String> {
    let fetching = async {
        let mut last = io::Error::new(io::ErrorKind::NotFound, "the host has no address");
        for address in addresses(resolver, host).await {
            match request(tls.clone(), host, (address, port).into()).await {
                Ok(text) => return Ok(text),
                Err(error) => last = error,
            }
        }
        Err(last)
    };
    tokio::time::timeout(STS_FETCH_TIMEOUT, fetching).await?
}

/// Returns the first usable IP addresses of a host. It applies the same address filter as mail delivery, so
/// that another domain cannot make this server send requests to internal addresses.
async fn addresses(resolver: &Resolver, host: &str) -> Vec<IpAddr> {
    let (v4, v6) = tokio::join!(resolver.host_addresses(host, false), resolver.host_addresses(host, true));
    let all = v4.unwrap_or_default().into_iter().chain(v6.unwrap_or_default());
    all.filter(|address| resolver.is_usable(*address)).take(STS_ADDRESSES).collect()
}

async fn request(tls: Arc<ClientConfig>, host: &str, address: SocketAddr) -> io::Result<String> {
    let socket = tokio::time::timeout(STS_CONNECT_TIMEOUT, TcpStream::connect(address)).await??;
    let name = ServerName::try_from(host.to_owned()).map_err(io::Error::other)?;
    let stream = Box::pin(TlsConnector::from(tls).connect(name, socket)).await?;
    let connected = hyper::client::conn::http1::handshake(TokioIo::new(stream)).await;
    let (mut sender, connection) = connected.map_err(io::Error::other)?;
    // Polls the connection until the answer is complete, or this function is cancelled.
    let _driver = AbortOnDropHandle::new(tokio::spawn(connection));
    let request = Request::get("/.well-known/mta-sts.txt").header(HOST, host).body(Empty::<Bytes>::new());
    let response = sender.send_request(request.map_err(io::Error::other)?).await.map_err(io::Error::other)?;
    if response.status() != StatusCode::OK {
        return Err(io::Error::other(format!("the server answers {}", response.status())));
    }
    let kind = response.headers().get(CONTENT_TYPE).and_then(|kind| kind.to_str().ok()).unwrap_or_default();
    if !kind.to_ascii_lowercase().starts_with("text/plain") {
        return Err(io::Error::other(format!("the policy has the type {kind:?}, not text/plain")));
    }
    let body = Limited::new(response.into_body(), STS_POLICY_OCTETS).collect().await;
    String::from_utf8(body.map_err(io::Error::other)?.to_bytes().to_vec()).map_err(io::Error::other)
}
