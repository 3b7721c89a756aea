//! The client that posts push messages.

use std::sync::Arc;
use std::time::Duration;

use reqwest::StatusCode;
use reqwest::header::{AUTHORIZATION, CONTENT_ENCODING, CONTENT_TYPE};
use sterna_gateway_net::guarded_http::{GuardedClient, PostError};
use sterna_storage_kv::shards::FairSlots;
use sterna_storage_types::{DomainId, Live, boxed};

use super::encryption::{Keys, encrypt};
use super::vapid::VapidKey;
use super::watch_limit::{PUSH_WATCHES, WatchLimit};

/// How long a push service keeps a message for a device that is offline.
const PUSH_TTL: Duration = Duration::from_secs(24 * 60 * 60);
/// Maximum concurrent requests from one node to push services.
const PUSH_CONCURRENT_REQUESTS: usize = 256;
/// Those for the accounts of one domain, whose services may never answer.
const PUSH_DOMAIN_REQUESTS: usize = 128;

/// Posts push messages. Cheap to clone.
#[derive(Clone)]
pub struct PushClient {
    client: Live<GuardedClient>,
    requests: Arc<FairSlots>,
    key: Arc<VapidKey>,
    /// The watches of all subscriptions that this node serves.
    pub(crate) watches: WatchLimit,
}

/// A message for a push service.
pub struct PushMessage {
    /// The JSON text.
    pub(crate) text: String,
    /// The message replaces a waiting one with the same topic (RFC 8030 §5.4).
    pub(crate) topic: Option<String>,
    /// Whether a device that saves power is woken for it (RFC 8030 §5.3).
    pub(crate) is_urgent: bool,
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

#[boxed]
impl PushClient {
    /// Creates a client that signs its requests with `key`.
    pub fn new(client: Live<GuardedClient>, key: VapidKey) -> Self {
        Self {
            watches: WatchLimit::new(PUSH_WATCHES),
            client,
            requests: Arc::new(FairSlots::new(PUSH_CONCURRENT_REQUESTS, PUSH_DOMAIN_REQUESTS)),
            key: Arc::new(key),
        }
    }

    /// Returns the key with which push services verify the requests (`applicationServerKey`).
    pub(crate) fn public_key(&self) -> &str {
        self.key.public()
    }

    /// Checks whether messages may be sent to a URL, without connecting to it. The error gives the reason for
    /// a refusal.
    pub async fn check(&self, url: &str) -> Result<(), String> {
        self.client.load().check(url).await
    }

    /// Posts a message for an account of `domain`. It is encrypted if the subscription has keys.
    pub async fn send(
        &self,
        domain: DomainId,
        url: &str,
        keys: Option<&Keys>,
        message: PushMessage,
    ) -> Result<(), PushError> {
        let PushMessage { text, topic, is_urgent } = message;
        let _slot = self.requests.take(Some(domain)).await;
        let client = self.client.load();
        let post = client.post(url, |url, request| {
            let signed = self.key.authorization(url).ok_or_else(|| PostError::new("cannot sign"))?;
            let request = request.header(CONTENT_TYPE, "application/json");
            let mut request = request.header("TTL", PUSH_TTL.as_secs()).header(AUTHORIZATION, signed);
            if let Some(topic) = topic {
                request = request.header("Topic", topic);
            }
            if is_urgent {
                request = request.header("Urgency", "high");
            }
            let Some(keys) = keys else { return Ok(request.body(text)) };
            let body = encrypt(keys, text.as_bytes()).ok_or_else(|| PostError::new("invalid key"))?;
            Ok(request.header(CONTENT_ENCODING, "aes128gcm").body(body))
        });
        post.await.map_err(|PostError { reason, status, retry_after }| match status {
            Some(StatusCode::NOT_FOUND | StatusCode::GONE) => PushError::Gone,
            _ => PushError::Failed { reason, retry_after },
        })
    }
}
