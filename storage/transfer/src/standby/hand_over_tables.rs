//! The tables with which the primary region tracks mail that a backup node keeps for the standbys. `held` is the id of
//! a body in the backup node's holding store, and `original` its id in the primary region.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use sterna_storage_kv::record::Record;
use sterna_storage_kv::table::{Value, presets};
use sterna_storage_kv::tables;
use sterna_storage_types::{BodyId, Error, Result};

tables! {
    /// The standbys that answer requests.
    pub(crate) CONFIRMING_STANDBYS: () {
        key: [b"os", node: u64],
        database: Mail, stripe: Subspace, owner: Installation,
        ..presets::INTERNAL
    }
    /// A message that a standby has yet to confirm.
    pub(crate) CONFIRMATION_REQUESTS: Request {
        key: [b"or", node: u64, held: BodyId],
        database: Mail, stripe: Subspace, owner: Installation,
        ..presets::INTERNAL
    }
    /// The hand-over from which a body stems.
    pub(crate) BODY_ORIGINS: Origin {
        key: [b"ow", body: BodyId],
        database: Mail, stripe: Subspace, owner: Installation,
        ..presets::INTERNAL
    }
    /// How to make a body from the one that was handed over, for each standby that has not confirmed it.
    pub(crate) DERIVATIONS: Derivation {
        key: [b"od", original: BodyId, node: u64, body: BodyId],
        database: Mail, stripe: Subspace, owner: Installation,
        ..presets::INTERNAL
    }
    /// Like `DERIVATIONS`, for records that have parts. Release 1.0 must not find them: it would fail to write such a
    /// body, and never reach the other bodies of the message.
    pub(crate) LONG_DERIVATIONS: Derivation {
        key: [b"ol", original: BodyId, node: u64, body: BodyId],
        database: Mail, stripe: Subspace, owner: Installation,
        ..presets::INTERNAL
    }
    /// The rest of a changed header that does not fit into its record in `LONG_DERIVATIONS`.
    pub(crate) DERIVATION_PARTS: Bytes {
        key: [b"oe", original: BodyId, node: u64, body: BodyId, number: u64],
        database: Mail, stripe: Subspace, owner: Installation,
        ..presets::INTERNAL
    }
}

/// A request to confirm a message.
#[derive(Clone, Copy)]
pub(crate) struct Request {
    /// The body's id in the primary region.
    pub(super) body: BodyId,
    /// Whether the standby's replica has the body.
    pub(super) is_staged: bool,
}

impl Value for Request {
    fn to_value(&self) -> Bytes {
        self.body.0.into_iter().chain([u8::from(self.is_staged)]).collect()
    }

    fn from_value(value: &Bytes) -> Result<Self> {
        match value.split_first_chunk() {
            Some((body, [is_staged, ..])) => Ok(Self { body: BodyId(*body), is_staged: *is_staged == 1 }),
            _ => Err(Error::Corrupt("request to confirm a hand-over".into())),
        }
    }
}

/// The hand-over from which a body stems.
#[derive(Serialize, Deserialize)]
pub(crate) struct Origin {
    pub(super) held: BodyId,
    pub(super) original: BodyId,
    /// The body ends with at most this many octets of the original.
    pub(super) tail_octets: u64,
    /// The standbys that were asked to confirm the message.
    pub(super) nodes: Vec<u64>,
}

impl Record for Origin {
    const VERSION: u8 = 1;
}

/// How a body is made from the message that was handed over.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Derivation {
    /// The body ends with this many octets of the message.
    pub tail_octets: u64,
    /// The octets before them.
    pub front: Vec<u8>,
    /// Number of values in `DERIVATION_PARTS` that continue `front`. Always 0 in `DERIVATIONS`.
    #[serde(default)]
    pub parts: u64,
}

impl Record for Derivation {
    const VERSION: u8 = 1;
}
