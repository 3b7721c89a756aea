//! What a merge asks its caller, because the store knows no format.

use bytes::Bytes;
use sterna_storage_types::{AccountId, Result, Timestamp, boxed};

use crate::model::{Attributes, Object};

/// One region's version of a meeting.
#[derive(Debug, Clone, Copy)]
pub struct Side<'a> {
    /// Its octets.
    pub octets: &'a [u8],
    /// When it last got a new schedule tag or place, if that was after the regions were separated.
    pub edited: Option<Timestamp>,
}

/// What to store in place of a meeting.
#[derive(Debug)]
pub struct Rewritten {
    /// The store chooses the name.
    pub attributes: Attributes,
    /// The new octets.
    pub octets: Bytes,
    /// A task for the account's outbox.
    pub task: Option<Bytes>,
    /// Whether a change of either region is undone.
    pub supersedes: bool,
}

/// Decides about meetings, which are the objects with a schedule tag.
#[boxed]
pub trait MergeRules: Send + Sync {
    /// Makes one meeting of the versions of both regions. `here` is the object in this installation. With `None`, one
    /// version wins as a whole.
    async fn combine(
        &self,
        account: AccountId,
        here: &Object,
        sides: [Side<'_>; 2],
    ) -> Result<Option<Rewritten>>;

    /// Returns whether the account's meetings must not overlap.
    async fn is_room(&self, account: AccountId) -> Result<bool>;

    /// Returns a room's meeting as declined, if it overlaps another.
    async fn decline_overlap(&self, room: AccountId, meeting: &Object) -> Result<Option<Rewritten>>;
}

/// Rules for tests: one version of each object wins as a whole.
#[derive(Debug, Clone, Copy)]
pub struct NoMeetings;

#[boxed]
impl MergeRules for NoMeetings {
    async fn combine(&self, _: AccountId, _: &Object, _: [Side<'_>; 2]) -> Result<Option<Rewritten>> {
        Ok(None)
    }

    async fn is_room(&self, _: AccountId) -> Result<bool> {
        Ok(false)
    }

    async fn decline_overlap(&self, _: AccountId, _: &Object) -> Result<Option<Rewritten>> {
        Ok(None)
    }
}
