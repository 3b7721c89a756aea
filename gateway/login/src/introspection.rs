//! Asks an identity provider whether a token is valid (RFC 7662), and remembers its answers for a short time.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use serde::Deserialize;
use serde_json::Value;
use sterna_storage_types::{Cache, Secret, Timestamp};
use tokio::sync::Semaphore;
use tokio::time::timeout;

use super::password_source::PasswordSource;
use super::provider_client::ProviderClient;
use crate::provider_client::IDENTITY_PROVIDER_TIMEOUT;

/// Maximum number of concurrent token introspection requests from a node to an identity provider.
const INTROSPECTION_REQUESTS: usize = 32;
/// How long an introspection response is cached: a revoked token can still log in for at most this time.
const INTROSPECTION_CACHE_TTL: Duration = Duration::from_secs(60);
/// Maximum cached introspection responses; a typical one is smaller than a kilobyte.
const INTROSPECTION_CACHE_ENTRIES: u64 = 10_000;

/// How long a discovered introspection endpoint is used before it is discovered again.
const ENDPOINT_LIFETIME: Duration = Duration::from_secs(60 * 60);
/// Allowed difference between the provider's clock and this server's clock, in seconds. Tokens that are
/// checked locally get the same tolerance.
const LEEWAY_SECONDS: f64 = 60.0;

/// The OAuth client that Sterna authenticates as when it asks the provider.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IntrospectionConfig {
    /// The OAuth client's id.
    pub client_id: String,
    /// The OAuth client's secret. It is read for each request.
    pub secret: PasswordSource,
    /// URL of the introspection endpoint. If `None`, the endpoint that the provider publishes is used.
    pub url: Option<String>,
}

/// What a provider says about a token (RFC 7662 §2.2).
#[derive(Deserialize)]
pub(super) struct TokenInfo {
    active: bool,
    iss: Option<String>,
    exp: Option<f64>,
    nbf: Option<f64>,
    #[serde(flatten)]
    claims: BTreeMap<String, Value>,
}

impl TokenInfo {
    /// Returns the claims other than `active`, `iss`, `exp` and `nbf` if this is a valid token from
    /// `issuer`. Otherwise returns the reason why the token is invalid.
    pub(super) fn claims(&self, issuer: &str) -> Result<&BTreeMap<String, Value>, &'static str> {
        let now = Timestamp::now().as_secs() as f64;
        if !self.active {
            Err("not active")
        } else if self.iss.as_ref().is_some_and(|named| named != issuer) {
            Err("the token has a different issuer")
        } else if self.exp.is_some_and(|end| end + LEEWAY_SECONDS < now) {
            Err("expired")
        } else if self.nbf.is_some_and(|start| start - LEEWAY_SECONDS > now) {
            Err("not valid yet")
        } else {
            Ok(&self.claims)
        }
    }
}

/// An introspection client, created from an [`IntrospectionConfig`].
pub(super) struct Introspection {
    config: IntrospectionConfig,
    endpoint: Cache<(), String>,
    /// Cached answers, by the hash of the token. The cache is needed because webmail and JMAP clients log in
    /// for each request.
    answers: Cache<[u8; 32], Arc<TokenInfo>>,
    /// Limits concurrent requests, because any client can send tokens.
    requests: Semaphore,
}

impl Introspection {
    pub(super) fn new(config: IntrospectionConfig) -> Self {
        let answers = Cache::builder().max_capacity(INTROSPECTION_CACHE_ENTRIES);
        Self {
            config,
            endpoint: Cache::builder().time_to_live(ENDPOINT_LIFETIME).build(),
            answers: answers.time_to_live(INTROSPECTION_CACHE_TTL).build(),
            requests: Semaphore::new(INTROSPECTION_REQUESTS),
        }
    }

    /// Returns the provider's answer, or the reason why it gave no answer. Concurrent logins with the same
    /// token share one request.
    pub(super) async fn ask(
        &self,
        client: &ProviderClient,
        issuer: &str,
        token: &Secret<String>,
    ) -> Result<Arc<TokenInfo>, String> {
        let request = Box::pin(async {
            let answer = timeout(IDENTITY_PROVIDER_TIMEOUT, self.request(client, issuer, token)).await;
            answer.unwrap_or_else(|_| Err("request timed out".to_owned())).map(Arc::new).inspect_err(
                |reason| {
                    // Meaning: the login gets a temporary error.
                    // Remedy: see `reason`; check the provider.
                    tracing::warn!(issuer, reason, "cannot check a token at the identity provider");
                },
            )
        });
        let key = *blake3::hash(token.expose().as_bytes()).as_bytes();
        self.answers.try_load(key, request).await.map_err(Arc::unwrap_or_clone)
    }

    async fn request(
        &self,
        client: &ProviderClient,
        issuer: &str,
        token: &Secret<String>,
    ) -> Result<TokenInfo, String> {
        let _permit = self.requests.acquire().await.map_err(|error| error.to_string())?;
        let IntrospectionConfig { client_id, secret, url } = &self.config;
        let discover = async {
            let endpoint = client.discover(issuer).await?.introspection_endpoint;
            endpoint.ok_or_else(|| "provider has no introspection_endpoint: set introspection_url".to_owned())
        };
        let url = match url {
            Some(url) => url.clone(),
            None => self.endpoint.try_load((), Box::pin(discover)).await.map_err(Arc::unwrap_or_clone)?,
        };
        let secret = secret.read().await.map_err(|error| format!("{secret}: {error}"))?;
        let form = [("token", token.expose().as_str()), ("token_type_hint", "access_token")];
        client.post(&url, client_id, secret.expose(), &form).await
    }
}
