//! Finds out whether an object that a standby finds in its bucket needs no check, by asking the other standbys.
//! A question is [`OBJECT_CALL`] and the key of the object's record. An answer is one octet; any other answer,
//! such as the empty one of an older release, counts as none.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use sterna_storage_bodies::objects::ExpectedOwner;
use sterna_storage_bodies::{ObjectName, standbys_known_for};
use sterna_storage_kv::Database;
use sterna_storage_kv::damage_record::DamageRecord;
use sterna_storage_raft::{Channel, NodeId, Transport};
use sterna_storage_types::Result;

use crate::backup::state::{FORMER_IDS, STANDBY_OBJECTS};

/// First octet of a standby's question about an object, on `Channel::Changes`.
pub const OBJECT_CALL: u8 = b'O';
/// Timeout of that question. The standbys are in one region, and a missing answer only costs a check.
const OBJECT_CALL_TIMEOUT: Duration = Duration::from_millis(500);

/// Placeholder hash in the record of an unfinished copy. It is recorded before the object is written. If copying
/// is interrupted, a later run deletes the partial copy or copies the object again.
pub(super) const BEGUN: [u8; 32] = [0; 32];

/// What a standby's records say about an object. The numbers are sent between nodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum CopyState {
    /// The standby has not written it.
    Untouched = 0,
    /// The standby may have written it without reading it back.
    Begun = 1,
    /// The standby counts it as copied.
    Copied = 2,
}

impl CopyState {
    pub(super) async fn read(records: &Database, name: ObjectName) -> Result<Self> {
        let record = STANDBY_OBJECTS.at(name).get_snapshot(&mut records.begin()).await?;
        Ok(match record {
            None => Self::Untouched,
            Some(record) if record.hash == BEGUN => Self::Begun,
            Some(_) => Self::Copied,
        })
    }
}

/// The other standbys that copy to this node's bucket.
pub(super) struct OtherStandbys {
    /// Number of this node.
    pub(super) node: u64,
    /// Owner id of the bucket.
    pub(super) bucket: [u8; 16],
    pub(super) transport: Arc<dyn Transport>,
}

impl OtherStandbys {
    /// Returns whether one of them counts the object as copied, or it is a sound original: the bucket is that of a former
    /// primary region, and none of them has written the object. The caller must have seen the object in the bucket
    /// before, so that a standby that has written it has a record.
    pub(super) async fn vouch_for(&self, replica: &Database, name: ObjectName) -> Result<bool> {
        let mut answers = FuturesUnordered::new();
        for node in standbys_known_for(replica, self.bucket).await? {
            if node != self.node {
                answers.push(self.ask(node, name));
            }
        }
        let mut is_untouched = true;
        while let Some(answer) = answers.next().await {
            if answer == Some(CopyState::Copied) {
                return Ok(true);
            }
            is_untouched &= answer == Some(CopyState::Untouched);
        }
        Ok(is_untouched && self.was_left_sound(replica, name).await?)
    }

    /// Returns whether the bucket is that of a former primary region, which knew of no damage to the object.
    async fn was_left_sound(&self, replica: &Database, name: ObjectName) -> Result<bool> {
        let mut tx = replica.begin();
        let path = name.path();
        // A replica that still expects the bodies in this bucket lacks the findings of the latest switch.
        Ok(tx.get_snapshot(&FORMER_IDS.key(self.bucket)).await?.is_some()
            && ExpectedOwner::known(&mut tx).await?.is_none_or(|owner| owner.cluster.0 != self.bucket)
            && !DamageRecord::was_left_damaged(&mut tx, self.bucket, path.as_ref()).await?)
    }

    async fn ask(&self, node: u64, name: ObjectName) -> Option<CopyState> {
        let mut question = vec![OBJECT_CALL];
        question.extend_from_slice(&STANDBY_OBJECTS.key(name));
        let timeouts = OBJECT_CALL_TIMEOUT.into();
        let answer =
            self.transport.call(NodeId(node), Channel::Changes, question.into(), timeouts).await.ok()?;
        let states = [CopyState::Untouched, CopyState::Begun, CopyState::Copied];
        states.into_iter().find(|state| answer[..] == [*state as u8])
    }
}

/// Answers another standby's question from this node's records. Returns `None` if either cannot be read.
pub(super) async fn answer_question(records: &Database, question: &[u8]) -> Option<Bytes> {
    let name = STANDBY_OBJECTS.parse(question.get(1..)?).ok()?;
    let state = CopyState::read(records, name).await.ok()?;
    Some(Bytes::from(vec![state as u8]))
}
