//! The HTTPS client that posts push messages. It follows no redirects and does not read response bodies.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use reqwest::dns::{Addrs, Name, Resolve, Resolving};
use reqwest::header::{AUTHORIZATION, CONTENT_ENCODING, CONTENT_TYPE, RETRY_AFTER};
use reqwest::{StatusCode, redirect};
use rustls::ClientConfig;
use sterna_gateway_net::dns::Resolver;
use sterna_gateway_net::ip_network::Network;
use tokio::sync::Semaphore;

use super::destination::{Destinations, NO_ADDRESS};
use super::encryption::{Keys, encrypt};
use super::vapid::VapidKey;

/// How long a push service keeps a message for a device that is offline.
const PUSH_TTL: Duration = Duration::from_secs(24 * 60 * 60);
/// Timeout of a request to a push service.
const PUSH_TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum concurrent requests from one node to push services.
const PUSH_CONCURRENT_REQUESTS: usize = 128;
/// Maximum idle connections that are kept open to one push service.
const PUSH_IDLE_CONNECTIONS: usize = 4;

/// Posts push messages. Cheap to clone.
#[derive(Clone)]
pub struct PushClient {
    client: reqwest::Client,
    resolver: GuardedResolver,
    requests: Arc<Semaphore>,
    key: Arc<VapidKey>,
}

/// Why a push service has not accepted a message.
#[derive(Debug)]
pub enum PushError {
    /// The push service no longer has the subscription (RFC 8030 §7.3).
    Gone,
    /// The request failed, but a retry may succeed.
    Failed {
        /// Text for the log, without the URL.
        reason: String,
        /// How long the service asks the client to wait before the next request.
        retry_after: Option<Duration>,
    },
}

impl PushError {
    fn failed(reason: impl ToString) -> Self {
        Self::Failed { reason: reason.to_string(), retry_after: None }
    }
}

/// Resolves names to allowed addresses only. The client connects to exactly those addresses, so DNS rebinding
/// cannot change the address between the check and the connection.
#[derive(Clone)]
struct GuardedResolver {
    dns: Resolver,
    destinations: Arc<Destinations>,
}

impl GuardedResolver {
    async fn addresses(&self, name: &str) -> Result<Vec<IpAddr>, &'static str> {
        let mut addresses = self.dns.host(name).await.map(|host| host.addresses).unwrap_or_default();
        addresses.retain(|address| self.destinations.allows(*address));
        if addresses.is_empty() { Err(NO_ADDRESS) } else { Ok(addresses) }
    }
}

impl Resolve for GuardedResolver {
    fn resolve(&self, name: Name) -> Resolving {
        let resolver = self.clone();
        Box::pin(async move {
            let addresses = resolver.addresses(name.as_str()).await?;
            // The HTTP client replaces port 0 by the port of the URL.
            Ok(Box::new(addresses.into_iter().map(|address| SocketAddr::new(address, 0))) as Addrs)
        })
    }
}

impl PushClient {
    /// Creates a client that may connect to public addresses and to addresses in `private_networks`.
    pub fn new(
        dns: Resolver,
        tls: &ClientConfig,
        private_networks: Vec<Network>,
        key: VapidKey,
    ) -> reqwest::Result<Self> {
        let resolver = GuardedResolver { dns, destinations: Arc::new(Destinations::new(private_networks)) };
        let client = reqwest::Client::builder()
            .dns_resolver(resolver.clone())
            .redirect(redirect::Policy::none())
            .pool_max_idle_per_host(PUSH_IDLE_CONNECTIONS)
            .pool_idle_timeout(PUSH_TIMEOUT)
            .timeout(PUSH_TIMEOUT)
            .tls_backend_preconfigured(tls.clone())
            .https_only(true)
            .no_proxy()
            .build()?;
        let requests = Arc::new(Semaphore::new(PUSH_CONCURRENT_REQUESTS));
        Ok(Self { client, resolver, requests, key: Arc::new(key) })
    }

    /// Returns the key with which push services verify the requests (`applicationServerKey`).
    pub(crate) fn public_key(&self) -> &str {
        self.key.public()
    }

    /// Checks whether messages may be sent to a URL, without connecting to it. The error gives the reason for
    /// a refusal.
    pub async fn check(&self, url: &str) -> Result<(), &'static str> {
        let url = self.resolver.destinations.parse(url)?;
        let Some(name) = url.domain() else { return Ok(()) };
        let found = tokio::time::timeout(PUSH_TIMEOUT, self.resolver.addresses(name)).await;
        found.map_err(|_| NO_ADDRESS)?.map(drop)
    }

    /// Posts a JSON text. It is encrypted if the subscription has keys.
    pub async fn send(&self, url: &str, keys: Option<&Keys>, message: String) -> Result<(), PushError> {
        // The URL is checked again, because the allowed networks may have changed since it was stored.
        let url = self.resolver.destinations.parse(url).map_err(PushError::failed)?;
        let _permit = self.requests.acquire().await;
        let signed = self.key.authorization(&url).ok_or_else(|| PushError::failed("cannot sign"))?;
        let request = self.client.post(url).header(CONTENT_TYPE, "application/json");
        let request = request.header("TTL", PUSH_TTL.as_secs()).header(AUTHORIZATION, signed);
        let request = match keys {
            Some(keys) => {
                let body =
                    encrypt(keys, message.as_bytes()).ok_or_else(|| PushError::failed("invalid key"))?;
                request.header(CONTENT_ENCODING, "aes128gcm").body(body)
            }
            None => request.body(message),
        };
        let failed = |error: reqwest::Error| {
            PushError::failed(format!("{:#}", anyhow::Error::from(error.without_url())))
        };
        let response = request.send().await.map_err(failed)?;
        match response.status() {
            status if status.is_success() => Ok(()),
            StatusCode::NOT_FOUND | StatusCode::GONE => Err(PushError::Gone),
            status => {
                let seconds =
                    response.headers().get(RETRY_AFTER).and_then(|value| value.to_str().ok()?.parse().ok());
                Err(PushError::Failed {
                    reason: format!("status {status}"),
                    retry_after: seconds.map(Duration::from_secs),
                })
            }
        }
    }
}
