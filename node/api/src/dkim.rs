//! The DKIM keys of a domain, with their states.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sterna_storage_directory::InactiveState;
use sterna_storage_types::Timestamp;

/// State of a DKIM key.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum DkimState {
    /// The key waits until DNS shows it.
    Pending,
    /// The key signs.
    #[default]
    Active,
    /// The key no longer signs. Its record stays for mail that is on its way.
    Retired,
}

impl DkimState {
    /// Returns the state of a stored key.
    pub fn of(stored: Option<&InactiveState>) -> Self {
        match stored {
            None => Self::Active,
            Some(InactiveState::Pending { .. }) => Self::Pending,
            Some(InactiveState::Retired { .. }) => Self::Retired,
        }
    }

    /// Returns the state's name, as in JSON.
    pub fn name(self) -> &'static str {
        match self {
            Self::Pending => "pending",
            Self::Active => "active",
            Self::Retired => "retired",
        }
    }
}

/// The DKIM keys of a domain, and what they wait for.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct DkimKeysView {
    /// The keys, the active ones first.
    pub keys: Vec<DkimKeyView>,
    /// Whether the server publishes and deletes the records of keys itself (`dns.zone`).
    pub automatic: bool,
    /// When the schedule next replaces the active keys, in milliseconds since 1970.
    pub next_rotation: Option<Timestamp>,
    /// Names of up to 20 records of pending keys that DNS did not show at the last look.
    pub missing: Vec<String>,
    /// Why the last look at DNS had no result.
    pub lookup_error: Option<String>,
    /// Why the last update of a zone failed.
    pub update_error: Option<String>,
}

/// A DKIM key with its record.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct DkimKeyView {
    /// The label below `_domainkey`.
    pub selector: String,
    /// `rsa-sha256` or `ed25519-sha256`.
    pub algorithm: String,
    /// When it was created, in milliseconds since 1970.
    pub created: Timestamp,
    /// Its state.
    pub state: DkimState,
    /// When a pending key that DNS shows becomes active, or a retired key is deleted.
    pub until: Option<Timestamp>,
    /// Selectors of the keys that its activation retires.
    pub replaces: Vec<String>,
    /// Name of its TXT record. Each domain alias needs the same record below its own name.
    pub record_name: String,
    /// Text of that record.
    pub record_value: String,
}
