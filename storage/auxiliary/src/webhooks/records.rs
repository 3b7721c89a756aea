//! What is stored about a webhook.

use serde::{Deserialize, Serialize};
use sterna_storage_directory::{Revised, Tenure, revision_of};
#[cfg(any(test, fuzzing, feature = "testing"))]
use sterna_storage_kv::fuzzing::{Check, record};
use sterna_storage_kv::record::Record;
use sterna_storage_types::{AccountId, DomainId, Timestamp};

/// Fuzz checks of the stored forms. The order is part of the fuzz corpus, so only append.
#[cfg(any(test, fuzzing, feature = "testing"))]
pub const CHECKS: &[Check] = &[record::<Webhook>, record::<DeliveryState>, record::<EventRecord>];

/// Id of a webhook: the id of its domain, or zero for the whole server, then eight random octets.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct WebhookId(pub [u8; 16]);

impl WebhookId {
    /// Returns a new id.
    pub fn random(domain: Option<DomainId>) -> Self {
        let scope = u128::from(domain.map_or(0, |domain| domain.0));
        Self(((scope << 64) | u128::from(rand::random::<u64>())).to_be_bytes())
    }

    /// Returns the domain whose events the webhook gets; `None` for the whole server.
    pub fn domain(self) -> Option<DomainId> {
        Some(DomainId((u128::from_be_bytes(self.0) >> 64) as u64)).filter(|domain| domain.0 != 0)
    }
}

/// A URL that receives events.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Webhook {
    /// Its id.
    pub id: WebhookId,
    /// The URL.
    pub url: String,
    /// A note of its administrator.
    pub description: String,
    /// The types of events that it gets, or the parts of types before the dot.
    pub events: Vec<String>,
    /// Whether its events wait instead of being sent.
    pub is_paused: bool,
    /// When it was created, by the wall clock.
    pub created: Timestamp,
    /// The key of the signatures, encrypted with the cluster key.
    pub(super) sealed_secret: Vec<u8>,
    /// The administrator whose role allows its events to be sent; `None` for the admin token.
    #[serde(default)]
    pub owner: Option<AccountId>,
    /// How the owner came to own it; `None` without an owner, or if an earlier release has stored it.
    #[serde(default)]
    pub ownership: Option<Ownership>,
}

/// The rights with which an account has taken a webhook. The webhook ends with them. This struct is stored inside a
/// record, so its fields must not change.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ownership {
    /// The account's tenure.
    pub tenure: Tenure,
    /// Id of the account's right to the webhook's events; see `RoleParts::grant`.
    pub grant: u64,
    /// Id of the identity provider whose role the request had.
    pub provider: Option<String>,
    /// Id of the API token that has made the request.
    pub token: Option<[u8; 16]>,
}

impl Webhook {
    /// Returns a webhook without a secret, which the store adds when it creates the webhook.
    pub fn new(domain: Option<DomainId>, url: String, description: String, events: Vec<String>) -> Self {
        let id = WebhookId::random(domain);
        Self {
            id,
            url,
            description,
            events,
            is_paused: false,
            created: Timestamp::now(),
            sealed_secret: Vec::new(),
            owner: None,
            ownership: None,
        }
    }

    /// Returns whether the webhook gets events of a type such as `trace.delivered`.
    pub fn wants(&self, kind: &str) -> bool {
        let family = kind.split('.').next();
        self.events.iter().any(|wanted| wanted == kind || Some(wanted.as_str()) == family)
    }
}

impl Revised for Webhook {
    /// The revision leaves out the secret, because a rotation of the cluster key encrypts it again.
    fn revision(&self) -> String {
        revision_of(&Record::encode(&Self { sealed_secret: Vec::new(), ..self.clone() }))
    }
}

impl Record for Webhook {
    const VERSION: u8 = 1;
}

/// The results of the latest requests to a webhook. Times are by the wall clock.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeliveryState {
    /// Failed attempts since the last success.
    pub failures: u32,
    /// When the receiver last accepted an event.
    pub last_success: Option<Timestamp>,
    /// When and why a request last failed.
    pub last_error: Option<(Timestamp, String)>,
}

impl Record for DeliveryState {
    const VERSION: u8 = 1;
}

/// An event that waits for a webhook.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct EventRecord {
    pub(super) id: [u8; 16],
    /// When it joined the backlog, by the store clock.
    pub(super) created: Timestamp,
    pub(super) body: String,
}

impl Record for EventRecord {
    const VERSION: u8 = 1;
}
