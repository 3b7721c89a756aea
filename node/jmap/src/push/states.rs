//! The states that all kinds of push report, and the `StateChange` object (RFC 8620 §7.1).

use serde_json::{Map, Value, json};
use sterna_storage_stores::mailstore::MailStore;
use sterna_storage_types::{AccountId, Result};

use crate::protocol::ids;
use crate::store::emails::Mail;
use crate::store::folders::Viewer;

/// The types that change with the mail. Add new types only at the end, because subscriptions store
/// [`States::hashes`] in this order.
pub(crate) const TYPES: [&str; 4] = ["Email", "Thread", "Mailbox", "EmailDelivery"];

/// States of all types that change with the mail.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct States([String; 4]);

impl States {
    pub(crate) async fn read(store: &MailStore, account: AccountId) -> Result<Self> {
        let mail = Mail::open(store, Viewer::owner(account)).await?;
        Ok(Self([
            mail.email_state(),
            mail.thread_state(),
            mail.mailbox_state().encode(),
            mail.delivery_state(),
        ]))
    }

    /// Returns each of [`TYPES`] with its state.
    fn by_type(&self) -> [(&'static str, String); 4] {
        std::array::from_fn(|at| (TYPES[at], self.0[at].clone()))
    }

    /// Returns a hash of each type's state.
    pub(crate) fn hashes(&self) -> Vec<u64> {
        let hash = |(_, state): (_, String)| {
            u64::from_be_bytes(
                *blake3::hash(state.as_bytes()).as_bytes().first_chunk().expect("the hash has 32 octets"),
            )
        };
        self.by_type().map(hash).into()
    }

    /// Returns a `StateChange` for the changed types among `types`, or `None` if none has changed. A type has
    /// changed if its current hash differs from its hash in `known`.
    pub(crate) fn since(&self, known: &[u64], account: AccountId, types: Option<&[String]>) -> Option<Value> {
        let hashes = self.hashes();
        let mut changed = Map::new();
        for (at, (name, state)) in self.by_type().into_iter().enumerate() {
            if known.get(at) != hashes.get(at)
                && types.is_none_or(|types| types.iter().any(|one| one == name))
            {
                changed.insert(name.to_owned(), state.into());
            }
        }
        (!changed.is_empty())
            .then(|| json!({"@type": "StateChange", "changed": {ids::account(account): changed}}))
    }

    /// Returns an id for `Last-Event-ID`.
    pub(crate) fn id(&self) -> String {
        self.0.join(".")
    }

    pub(crate) fn from_id(id: &str) -> Option<Self> {
        let mut states = id.split('.').map(str::to_owned);
        Some(Self([
            states.next()?,
            states.next()?,
            states.next().unwrap_or_default(),
            states.next().unwrap_or_default(),
        ]))
    }
}
