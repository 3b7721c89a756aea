//! The accounts that a meeting reaches through groups (`docs/develop/decisions.md#meeting-members`). The record is
//! a note of the organizer's account, which no client can read.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use sterna_storage_directory::{Account, Directory};
use sterna_storage_groupware::{ETag, Home, HomeEdit, Memory};
use sterna_storage_kv::record::Record;
use sterna_storage_types::{AccountId, QueueId, Result, boxed};

use super::roster::{GroupKey, Roster};

/// Groups of one meeting that it follows.
///
/// Past the limit: the calendars of new and former members do not follow the meeting's groups.
const FOLLOWED_GROUPS: usize = 30;
/// Groups within the groups of one meeting that it remembers.
///
/// Past the limit: former members keep the meeting.
const NESTED_GROUPS: usize = 500;

/// What the last task of a meeting has found.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Audience {
    /// The stamp of that task's messages.
    pub(super) stamp: i64,
    /// The attendees that lead to groups, each with the mail of its last invitation; none if that was not accepted.
    pub(super) groups: BTreeMap<String, Vec<QueueId>>,
    pub(super) members: BTreeSet<AccountId>,
    /// The nested groups, so that the deletion of one is not taken for the departure of its members.
    #[serde(default)]
    pub(super) nested: BTreeSet<GroupKey>,
}

impl Record for Audience {
    const VERSION: u8 = 1;
}

/// The name of a note which says that the account has such records.
const MARK: &str = "\0audiences";

fn note_name(uid: &str) -> String {
    format!("\0audience {}", ETag::of(uid.as_bytes()))
}

#[boxed]
impl Audience {
    /// Returns whether an account may have any record.
    pub(super) async fn is_kept(home: &mut Home<'_>) -> Result<bool> {
        Ok(home.memory(MARK).await?.is_some())
    }

    /// Returns the record of a meeting, if that has groups.
    pub(super) async fn read(home: &mut Home<'_>, uid: &str) -> Result<Option<Audience>> {
        let note = home.memory(&note_name(uid)).await?;
        Ok(note.and_then(|note| Self::decode(&note.details).ok()).filter(|found| !found.groups.is_empty()))
    }

    /// Adds nested groups, as far as there is room.
    pub(super) fn add_nested(&mut self, groups: &BTreeSet<GroupKey>) {
        for group in groups {
            if self.nested.len() < NESTED_GROUPS {
                self.nested.insert(*group);
            }
        }
    }

    /// Stores the record, unless a later task has.
    pub(super) async fn save(&self, home: &mut HomeEdit<'_>, uid: &str) -> Result<()> {
        if Self::read(home, uid).await?.is_some_and(|known| known.stamp > self.stamp) {
            return Ok(());
        }
        home.remember(MARK, &Memory::default()).await?;
        home.remember(&note_name(uid), &Memory { details: self.encode().to_vec(), ..Memory::default() }).await
    }
}

/// Where some attendees lead at present.
#[derive(Default)]
pub(super) struct Census {
    /// Each colleague, with the attendees that lead to it.
    pub(super) accounts: BTreeMap<AccountId, (Arc<Account>, Vec<String>)>,
    /// The attendees that lead to groups, also to those that refuse the organizer.
    pub(super) groups: BTreeSet<String>,
    /// The colleagues in these groups.
    pub(super) members: BTreeSet<AccountId>,
    /// All groups on the way.
    visited: BTreeSet<GroupKey>,
    /// The nested ones among them.
    pub(super) nested: BTreeSet<GroupKey>,
    /// Whether members may be missing, so that an absence proves nothing.
    pub(super) is_partial: bool,
}

/// Why a census lacks former members.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Absence {
    /// They have left their groups.
    Left,
    /// A nested group is deleted. Its members keep the meeting, but no longer follow it.
    GroupDeleted,
    /// It is not known yet.
    Unproved,
}

#[boxed]
impl Census {
    pub(super) async fn take(
        directory: &Directory,
        organizer: &Account,
        attendees: BTreeSet<String>,
    ) -> Result<Census> {
        let mut roster = Roster::new(directory, organizer);
        let mut census = Self::default();
        for address in attendees {
            let mut reach = roster.attendee(&address).await?;
            reach.accounts.remove(&organizer.id);
            let is_refused = reach.is_barred;
            census.is_partial |= is_refused;
            if (reach.has_group || is_refused) && census.groups.len() == FOLLOWED_GROUPS {
                census.is_partial = true;
            } else if reach.has_group || is_refused {
                census.groups.insert(address.clone());
                census.members.extend(reach.accounts.keys());
            }
            census.visited.extend(reach.groups.keys());
            census
                .nested
                .extend(reach.groups.into_iter().filter(|(_, is_nested)| *is_nested).map(|(key, _)| key));
            for (id, account) in reach.accounts {
                census.accounts.entry(id).or_insert((account, Vec::new())).1.push(address.clone());
            }
        }
        if roster.is_exhausted() {
            census.is_partial = true;
            census.members.clear();
        }
        census.is_partial |= census.nested.len() > NESTED_GROUPS;
        Ok(census)
    }

    /// Returns why members of an earlier audience are missing. A deletion empties its group first, and may have run
    /// during the census.
    pub(super) async fn absence(&self, directory: &Directory, known: &Audience) -> Result<Absence> {
        if self.is_partial {
            return Ok(Absence::Unproved);
        }
        for &(domain, id) in &self.visited {
            if !directory.is_group_intact(domain, id).await? {
                return Ok(Absence::Unproved);
            }
        }
        for &(domain, id) in known.nested.difference(&self.visited) {
            if directory.group_by_id(domain, id).await?.is_none() {
                return Ok(Absence::GroupDeleted);
            }
        }
        Ok(Absence::Left)
    }
}
