//! Compares the future meetings of an account with the directory (`docs/develop/decisions.md#meeting-members`). It
//! adds a task for
//! each meeting with a group that has changed, and frees the rooms of organizers that are gone for good.

use std::collections::{BTreeMap, BTreeSet};

use sterna_gateway_calendar::itip::{self, Addresses, organizer_of};
use sterna_gateway_net::budget::{committing, compute};
use sterna_storage_directory::{Account, Domain};
use sterna_storage_groupware::{Attributes, CollectionKind, Lane, Object, ObjectId, Span};
use sterna_storage_kv::Transaction;
use sterna_storage_kv::record::Record;
use sterna_storage_mail::mailstore::Quota;
use sterna_storage_types::{AccountId, Error as StorageError, Timestamp, boxed};
use tracing::warn;

use super::audience::{Absence, Audience, Census};
use super::ownership::{Original, Ownership};
use super::task::Task;
use crate::error::{Error, Result, optional};
use crate::index::next_schedule_tag;
use crate::service::Groupware;

/// Meetings that one transaction examines.
const EXAMINED_MEETINGS: usize = 50;
/// The age at which the record of a meeting's groups is written again, long before it expires: 100 days.
const RENEWAL_MS: i64 = 100 * 86_400_000;

/// The census of each set of groups that one organizer has invited, without its accounts.
type Memberships = BTreeMap<BTreeSet<String>, Census>;

#[boxed]
impl Groupware {
    /// Examines an account. Returns whether that has to be repeated soon.
    pub(super) async fn keep_up(&self, account: &Account, domain: &Domain) -> bool {
        match self.keep_account(account, domain.enabled && account.enabled).await {
            Ok(()) => false,
            Err(error) if error.is_not_found() => false,
            Err(Error::Storage(error))
                if error.is_temporary() || matches!(error, StorageError::Changed(_)) =>
            {
                true
            }
            Err(error) => {
                // Meaning: meetings of `account` do not follow their groups, or the room stays booked for a
                // purged organizer.
                // Remedy: nothing, unless it repeats.
                warn!(account = %account.id, %error, "cannot compare meetings with the directory");
                false
            }
        }
    }

    async fn keep_account(&self, account: &Account, may_send: bool) -> Result<()> {
        // The old server keeps the meetings of its users, and an import follows it.
        if account.on_old_server || !(account.room || may_send) || !self.store.is_used(account.id).await? {
            return Ok(());
        }
        let mut memberships = Memberships::new();
        let mut result = Ok(());
        for ids in self.future_objects(account).await?.chunks(EXAMINED_MEETINGS) {
            let mut tx = self.store.begin();
            let mut home = self.store.open(&mut tx, account.id).await?;
            let mut bookings = Vec::new();
            let mut meetings = Vec::new();
            for object in home.objects(ids).await? {
                let Attributes { uid, schedule_tag: Some(_), is_cancelled: false, .. } = &object.attributes
                else {
                    continue;
                };
                if account.room {
                    let organizer =
                        home.memory(uid).await?.and_then(|memory| Ownership::of(&memory).account());
                    bookings.extend(organizer.map(|organizer| (object, organizer)));
                } else {
                    let known = Audience::read(&mut home, uid).await?;
                    meetings.extend(known.map(|known| (object, known)));
                }
            }
            for (booking, organizer) in bookings {
                result = result.and(self.free_room(account.id, &booking, organizer).await);
            }
            for (meeting, known) in meetings {
                result = result.and(self.compare_groups(account, &meeting, known, &mut memberships).await);
            }
        }
        result
    }

    /// Returns the objects that are not over, if the account is a room or has invited groups.
    async fn future_objects(&self, account: &Account) -> Result<Vec<ObjectId>> {
        let mut tx = self.store.begin();
        let mut home = self.store.open(&mut tx, account.id).await?;
        let future = Span { start: Timestamp::now().as_secs(), end: i64::MAX };
        let mut ids = Vec::new();
        if account.room || Audience::is_kept(&mut home).await? {
            for calendar in home.collection_ids(CollectionKind::Calendar) {
                ids.extend(home.overlapping(calendar, future).await?);
            }
        }
        Ok(ids)
    }

    /// Deletes a booking if its organizer is gone for good.
    async fn free_room(&self, room: AccountId, booking: &Object, organizer: Original) -> Result<()> {
        if !self.is_gone(organizer).await? {
            return Ok(());
        }
        let edit = self.store.edit();
        let delete = async |tx: &mut Transaction| {
            let mut home = edit.open(tx, room).await?;
            if home.object(booking.id).await?.as_ref() != Some(booking) {
                return Err(StorageError::Changed("the booking".into()));
            }
            home.delete(booking.id).await.map(drop)
        };
        Ok(committing(edit.run(delete)).await?)
    }

    /// Returns whether an account is purged, or deleted together with its domain, and no restore has replaced it.
    async fn is_gone(&self, original: Original) -> Result<bool> {
        let Some((account, is_purged)) = self.directory.last_of(original).await? else { return Ok(false) };
        if self.directory.current_domain_of(account).await?.is_some() {
            return Ok(false);
        }
        if is_purged {
            return Ok(true);
        }
        let mut tx = self.store.begin();
        let home = optional(self.store.open(&mut tx, account).await.map_err(Error::from))?;
        let Some(domain) = home.map(|home| home.account().domain) else { return Ok(true) };
        Ok(self.directory.domain_by_id(domain).await?.is_none())
    }

    /// Adds a task if the groups of a meeting have other members than its last task has found.
    async fn compare_groups(
        &self,
        owner: &Account,
        object: &Object,
        known: Audience,
        seen: &mut Memberships,
    ) -> Result<()> {
        let groups: BTreeSet<String> = known.groups.keys().cloned().collect();
        if !seen.contains_key(&groups) {
            self.directory.catch_up().await?;
            let mut census = Census::take(&self.directory, owner, groups.clone()).await?;
            census.is_partial |= census.groups != groups;
            census.accounts.clear();
            seen.insert(groups.clone(), census);
        }
        let census = &seen[&groups];
        let mut former = &known.members - &census.members;
        let mut absence = if census.is_partial { Absence::Unproved } else { Absence::Left };
        if !former.is_empty() {
            absence = census.absence(&self.directory, &known).await?;
        }
        if absence != Absence::Left {
            former.clear();
        }
        let is_regrouped = absence != Absence::Unproved && census.nested != known.nested;
        let is_old = Timestamp::now().as_millis().saturating_sub(known.stamp) > RENEWAL_MS;
        if former.is_empty() && census.members.is_subset(&known.members) && !is_regrouped && !is_old {
            return Ok(());
        }
        self.restate(owner, object, &former).await
    }

    /// Adds a task with the whole meeting and no mail, and removes former members from the organizer's copy.
    async fn restate(&self, owner: &Account, object: &Object, former: &BTreeSet<AccountId>) -> Result<()> {
        let (copy, memory) = self.read_copy(owner.id, Some(object), 0).await?;
        let own = Addresses::new(self.calendar_addresses(owner).await?);
        let Some((copy, organizer)) = copy.and_then(|copy| organizer_of(&copy).map(|one| (copy, one))) else {
            return Ok(());
        };
        if !self.with_spelling(own, owner, &organizer).await?.contains(&organizer) {
            return Ok(());
        }
        let listed = Census::take(&self.directory, owner, itip::listed_members(&copy)).await?.accounts;
        let listed = listed.into_iter().filter(|(id, _)| former.contains(id));
        let unlisted: BTreeSet<String> = listed.flat_map(|(_, (_, addresses))| addresses).collect();
        let now_ms = Timestamp::now().as_millis();
        let plan = || {
            let (copy, dispatch) = itip::restate(&copy, &unlisted, now_ms)?;
            Some((copy.to_string(), Task::new(dispatch, owner).encode()))
        };
        let Some((text, task)) = compute(plan).await else { return Ok(()) };
        let mut attributes = object.attributes.clone();
        // A client that still lists a former member would invite it again.
        if !unlisted.is_empty() {
            attributes.schedule_tag = Some(next_schedule_tag(attributes.schedule_tag.as_deref(), now_ms));
        }
        let edit = self.store.edit();
        let commit = async |tx: &mut Transaction| {
            let mut home = edit.open(tx, owner.id).await?;
            if home.object(object.id).await?.as_ref() != Some(object) {
                return Err(StorageError::Changed("the meeting".into()));
            }
            home.put(object.collection, &attributes, text.as_bytes(), Quota::default()).await?;
            home.add_task(Lane::Outgoing, task.clone()).await.map(drop)
        };
        committing(edit.run(commit)).await?;
        drop((copy, text, task, memory));
        self.send_scheduled(owner.id).await;
        Ok(())
    }
}
