//! The stored webhooks. The trace writes its feed only while there is one, so both stores import this module.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use sterna_storage_directory::{Revised, Tenure, revision_of};
use sterna_storage_kv::record::Record;
use sterna_storage_kv::table::Sealed;
use sterna_storage_kv::table::facts::Facts;
use sterna_storage_kv::{KeyRange, RangeOptions, Transaction, key_part, tables};
use sterna_storage_types::{AccountId, DomainId, Result, Timestamp, boxed};

key_part!(WebhookId([u8; 16]), Domain);

tables! {
    /// A webhook of a domain, or of the whole server. It sends nothing once its owner has lost the right.
    pub(crate) STORED_WEBHOOKS: Webhook {
        key: [b"Oh", id: WebhookId],
        database: Mail, stripe: Kind, owner: Domain,
        backup: Copied, migration: Copied, restore: Unaffected, merge: Applied(facts),
        deletion: By("WebhookStore::delete_domain"), undelete: Kept, rename: Kept,
        export: Dropped("it is of no use without its secret"), rotation: Resealed(reseal_secret),
    }
}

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
    pub(crate) sealed_secret: Vec<u8>,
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

/// Returns the keys of the webhooks of one domain, or of those of the whole server.
pub(crate) fn webhooks_of(domain: Option<DomainId>) -> KeyRange {
    STORED_WEBHOOKS
        .schema()
        .owned_range(domain.map_or(0, |domain| domain.0))
        .expect("an id begins with its domain")
}

/// Returns whether any webhook exists.
pub(crate) async fn has_subscribers(tx: &mut Transaction) -> Result<bool> {
    let first = RangeOptions { limit: Some(1), ..RangeOptions::SNAPSHOT };
    Ok(!tx.range(STORED_WEBHOOKS.all(), first).collect().await?.is_empty())
}

/// Returns the associated data for the encryption of a webhook's secret.
pub(crate) fn secret_context(id: WebhookId) -> Vec<u8> {
    [&b"webhook"[..], &id.0].concat()
}

fn facts(_: &[u8], value: &[u8]) -> Result<Option<Facts>> {
    let webhook = Webhook::decode(value)?;
    let facts = Facts::existing()
        .with("URL", &webhook.url)
        .with("description", &webhook.description)
        .with("paused", webhook.is_paused)
        .with("owner", webhook.owner)
        .with_each("events", &webhook.events);
    Ok(Some(facts))
}

#[boxed]
async fn reseal_secret(sealed: Sealed<'_>) -> Result<Option<Bytes>> {
    let mut webhook = Webhook::decode(sealed.value)?;
    let is_changed = sealed.cluster_key.reseal(&secret_context(webhook.id), &mut webhook.sealed_secret);
    Ok(is_changed.then(|| webhook.encode()))
}
