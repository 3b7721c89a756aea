//! Stores the expected owner of the bucket in the metadata. Also caches the result of comparing that owner
//! with the ownership marker that is stored in the bucket.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use sterna_storage_kv::{Database, RangeOptions, Transaction};
use sterna_storage_types::{BodyId, Error, Result, boxed};
use tokio::time::Instant;

use crate::records::tables::{BUCKET_MARKED, BUCKET_OWNER, SEGMENTS};

/// Random id of the bucket's owner, created with the metadata.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BucketOwnerId(pub [u8; 16]);

impl fmt::Display for BucketOwnerId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        BodyId(self.0).fmt(f)
    }
}

impl FromStr for BucketOwnerId {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self> {
        let invalid = || Error::Invalid("owner of a bucket: 32 hexadecimal digits expected".into());
        let is_hex = text.len() == 32 && text.bytes().all(|octet| octet.is_ascii_hexdigit());
        let id = is_hex.then(|| u128::from_str_radix(text, 16).ok()).flatten();
        id.map(|id| Self(id.to_be_bytes())).ok_or_else(invalid)
    }
}

/// The owner that a bucket should have according to the metadata.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ExpectedOwner {
    /// Id of the installation that owns the bucket.
    pub cluster: BucketOwnerId,
    /// Whether the ownership marker has been written to a bucket. If so, finding no marker means that the
    /// configured bucket is the wrong one.
    pub is_placed: bool,
    /// Whether the metadata contains any segment records.
    pub is_used: bool,
}

#[boxed]
impl ExpectedOwner {
    /// Reads the expected owner. Returns `None` if the metadata has no id yet.
    pub async fn known(tx: &mut Transaction) -> Result<Option<Self>> {
        let Some(value) = tx.get(&BUCKET_OWNER.key()).await? else { return Ok(None) };
        let id = value[..].try_into().map_err(|_| Error::Corrupt("id of the cluster".into()))?;
        Self::of(tx, BucketOwnerId(id)).await.map(Some)
    }

    async fn of(tx: &mut Transaction, cluster: BucketOwnerId) -> Result<Self> {
        let one = RangeOptions { limit: Some(1), ..RangeOptions::default() };
        let is_used = tx.range(SEGMENTS.all(), one).next().await?.is_some();
        Ok(Self { cluster, is_placed: BUCKET_MARKED.at().exists(tx).await?, is_used })
    }
}

/// Reads the expected owner. The first call creates the id.
///
/// `new` is the id for a store that has none yet. With `None`, a random id is generated.
pub(crate) async fn claim(db: &Database, new: Option<[u8; 16]>) -> Result<ExpectedOwner> {
    let run = db.run_idempotent(async |tx| {
        if let Some(claim) = ExpectedOwner::known(tx).await? {
            return Ok(claim);
        }
        let cluster = BucketOwnerId(new.unwrap_or_else(rand::random));
        tx.set(BUCKET_OWNER.key(), Bytes::copy_from_slice(&cluster.0));
        ExpectedOwner::of(tx, cluster).await
    });
    run.await
}

/// Records that a bucket has the marker.
pub(crate) async fn record_marked(db: &Database) -> Result<()> {
    let run = db.run_idempotent(async |tx| {
        if !BUCKET_MARKED.at().exists(tx).await? {
            BUCKET_MARKED.at().set(tx, &());
        }
        Ok(())
    });
    run.await
}

/// Records that the bodies are now in a bucket with the owner `cluster`. Does nothing if that owner is
/// already recorded.
#[boxed]
pub async fn set_owner(db: &Database, cluster: BucketOwnerId) -> Result<()> {
    let run = db.run_idempotent(async |tx| {
        if tx.get(&BUCKET_OWNER.key()).await?.is_none_or(|known| known != cluster.0[..]) {
            tx.set(BUCKET_OWNER.key(), Bytes::copy_from_slice(&cluster.0));
            BUCKET_MARKED.at().clear(tx);
        }
        Ok(())
    });
    run.await
}

/// How long a bucket stays rejected before its marker is read again. An operator may have fixed the cause by
/// then.
const REFUSED_FOR: Duration = Duration::from_secs(10);

/// Cached result of checking the marker.
pub(super) struct OwnershipCheck {
    pub(super) claim: Option<ExpectedOwner>,
    pub(super) state: Mutex<State>,
    pub(super) looking: tokio::sync::Mutex<()>,
    // When the marker was last read to check that the bucket still exists. That check is made when an object
    // to be deleted is missing.
    pub(super) seen: Mutex<Option<Instant>>,
}

#[derive(Clone)]
pub(super) enum State {
    Unknown,
    Ours,
    Refused(String, Instant),
    /// The bucket has our marker, but lacks a feature that the body store needs.
    Unfit(String),
}

impl OwnershipCheck {
    /// Creates a check. If no owner is expected, every bucket is accepted.
    pub(super) fn new(claim: Option<ExpectedOwner>) -> Self {
        let state = if claim.is_some() { State::Unknown } else { State::Ours };
        Self {
            claim,
            state: Mutex::new(state),
            looking: tokio::sync::Mutex::default(),
            seen: Mutex::default(),
        }
    }

    /// Returns the cached result, or `None` if the marker must be read.
    pub(super) fn known(&self) -> Option<Result<()>> {
        match &*self.state.lock() {
            State::Ours => Some(Ok(())),
            State::Unfit(reason) => Some(Err(Error::Unavailable(reason.clone().into()))),
            State::Refused(reason, since) if since.elapsed() < REFUSED_FOR => {
                Some(Err(Error::Unavailable(reason.clone().into())))
            }
            State::Unknown | State::Refused(..) => None,
        }
    }

    /// Records the result of testing the bucket's features. After a failure the bucket is rejected until a
    /// test succeeds.
    pub(super) fn tried(&self, outcome: Result<(), &str>) {
        *self.state.lock() = match outcome {
            Ok(()) => State::Ours,
            Err(reason) => State::Unfit(reason.to_owned()),
        };
    }
}
