//! Fetches a policy by HTTPS (RFC 8461 §3.3): only status 200, no redirects, limited size and time.

use std::error::Error;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use reqwest::dns::{Addrs, Name, Resolve, Resolving};
use reqwest::header::{CONTENT_TYPE, HOST};
use reqwest::{Client, StatusCode, redirect};
use rustls::ClientConfig;
use sterna_gateway_net::dns::Resolver;

/// Timeout for fetching an MTA-STS policy (RFC 8461 §3.3).
const STS_FETCH_TIMEOUT: Duration = Duration::from_secs(60);
/// Timeout for connecting to one address of an MTA-STS policy host, including the TLS handshake.
const STS_CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum number of addresses that are tried for an MTA-STS policy host.
const STS_ADDRESSES: usize = 4;
/// Maximum length of an MTA-STS policy, in octets (RFC 8461 §3.3).
pub(super) const STS_POLICY_OCTETS: usize = 64 * 1024;

/// Fetches the text of the policy from this host. The host must have a valid certificate.
pub(super) async fn fetch(
    resolver: &Resolver,
    tls: &ClientConfig,
    host: &str,
    port: u16,
) -> io::Result<String> {
    let fetching = async {
        let mut last = io::Error::new(io::ErrorKind::NotFound, "the host has no address");
        for address in addresses(resolver, host).await {
            match request(tls, host, (address, port).into()).await {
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

async fn request(tls: &ClientConfig, host: &str, address: SocketAddr) -> io::Result<String> {
    let client = Client::builder()
        .tls_backend_preconfigured(tls.clone())
        .dns_resolver(CheckedAddress(address))
        .no_proxy()
        .redirect(redirect::Policy::none())
        .http1_only()
        .connect_timeout(STS_CONNECT_TIMEOUT)
        .build()
        .map_err(failed)?;
    let url = format!("https://{host}:{}/.well-known/mta-sts.txt", address.port());
    let mut response = client.get(url).header(HOST, host).send().await.map_err(failed)?;
    if response.status() != StatusCode::OK {
        return Err(io::Error::other(format!("the server answers {}", response.status())));
    }
    let kind = response.headers().get(CONTENT_TYPE).and_then(|kind| kind.to_str().ok()).unwrap_or_default();
    if !kind.to_ascii_lowercase().starts_with("text/plain") {
        return Err(io::Error::other(format!("the policy has the type {kind:?}, not text/plain")));
    }
    let mut body = Vec::new();
    while let Some(part) = response.chunk().await.map_err(failed)? {
        if body.len() + part.len() > STS_POLICY_OCTETS {
            return Err(io::Error::other("the policy is too long"));
        }
        body.extend_from_slice(&part);
    }
    String::from_utf8(body).map_err(io::Error::other)
}

/// Resolves every name to one address that has passed the filter, so that the system's resolver is never
/// asked.
struct CheckedAddress(SocketAddr);

impl Resolve for CheckedAddress {
    fn resolve(&self, _: Name) -> Resolving {
        let addresses: Addrs = Box::new(std::iter::once(self.0));
        Box::pin(std::future::ready(Ok(addresses)))
    }
}

/// Returns the cause of an error, such as an expired certificate. The error itself says only that a request
/// failed.
fn failed(error: reqwest::Error) -> io::Error {
    let mut cause: &dyn Error = &error;
    while let Some(source) = cause.source() {
        cause = source;
    }
    io::Error::other(cause.to_string())
}
