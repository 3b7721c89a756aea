//! Goes through the changes of a former primary region in their order. The commit that applies one also records its
//! number, so a merge can be repeated, also with the data of another former node.

use std::collections::HashMap;

use sterna_storage_kv::{PageOptions, Pager, Transaction};
use sterna_storage_mail::mailstore::Quota;
use sterna_storage_types::{AccountId, Error, Result, Timestamp, boxed};

use super::apply::{Separation, Verdict, substitute_name};
use super::gap::{self, Place};
use super::rules::MergeRules;
use crate::home::{Home, HomeEdit};
use crate::model::ObjectId;
use crate::records::MergeRecord;
use crate::store::GroupwareStore;
use crate::tables::OBJECT_VERSIONS;
use crate::write::Target;

/// The numbers of changes in the merge of an account's collections.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct MergedHome {
    /// In force now.
    pub applied: u64,
    /// In conflict with a change of this installation, so that one has lost. The objects among these are in the history.
    pub superseded: u64,
    /// Left out, because the first of them is damaged in the former region.
    pub failed: u64,
}

/// How far the log of a former region is known here.
struct Position {
    /// The id of the former region's era.
    era: u64,
    /// The last change that both regions have.
    base: u64,
    /// The last change that is merged.
    merged: u64,
    /// The former region's last change.
    last: u64,
}

impl Home<'_> {
    fn merge_record(&self, era: u64) -> MergeRecord {
        let found = self.record.merged.iter().find(|record| record.era == era);
        found.copied().unwrap_or(MergeRecord { era, ..MergeRecord::default() })
    }
}

impl HomeEdit<'_> {
    fn note_merge(&mut self, era: u64, change: impl FnOnce(&mut MergeRecord)) {
        let mut record = self.merge_record(era);
        change(&mut record);
        self.home.record.merged.retain(|other| other.era != era);
        self.home.record.merged.push(record);
        self.save();
    }
}

#[boxed]
impl GroupwareStore {
    /// Applies the changes of the account `old` in a former primary region to `account`, which may be closed. Quotas are
    /// ignored. Only what the former region had yet to send, and the tasks of `rules`, are sent.
    /// Damage is counted and is no error, so that it
    /// keeps neither other accounts nor mail from being merged.
    pub async fn merge(
        &self,
        former: &Self,
        old: AccountId,
        account: AccountId,
        rules: &dyn MergeRules,
    ) -> Result<MergedHome> {
        match self.merge_changes(former, old, account, rules).await {
            Err(Error::Corrupt(_)) => Ok(MergedHome { failed: 1, ..MergedHome::default() }),
            merged => merged,
        }
    }

    /// Ends [`Self::merge`] for an account: a room declines the later of two bookings. Call it when all accounts are
    /// merged, so that the organizers have their meetings. Returns the superseded changes of all passes so far.
    pub async fn finish_merge(
        &self,
        former: &Self,
        old: AccountId,
        account: AccountId,
        rules: &dyn MergeRules,
    ) -> Result<u64> {
        let Position { era, base, .. } = match self.position(former, old, account).await {
            // The merge has counted that.
            Err(Error::Corrupt(_)) => return Ok(0),
            position => position?,
        };
        let record = self.open(&mut self.begin(), account).await?.merge_record(era);
        if record.checked >= record.sequence || !rules.is_room(account).await? {
            return Ok(record.superseded);
        }
        self.decline_overlaps(account, era, base, rules).await?;
        let edit = self.edit();
        let note = async |tx: &mut Transaction| {
            let mut home = edit.open_retained(tx, account).await?;
            home.note_merge(era, |now| now.checked = now.checked.max(record.sequence));
            Ok(home.merge_record(era).superseded)
        };
        edit.run(note).await
    }

    /// Returns the names of the unshared collections that [`Self::merge`] has created, because those with the names of the
    /// former region have further readers here.
    pub async fn merge_substitutes(
        &self,
        former: &Self,
        old: AccountId,
        account: AccountId,
    ) -> Result<Vec<String>> {
        let mut tx = former.begin();
        let there = former.open(&mut tx, old).await?;
        let mut tx = self.begin();
        let here = self.open(&mut tx, account).await?;
        let mut names = Vec::new();
        for (id, record) in &there.collections {
            let name = substitute_name(*id);
            if here.collection_id(record.kind, &name).is_some()
                && there.collection_id(record.kind, &name).is_none()
            {
                names.push(name);
            }
        }
        Ok(names)
    }

    /// Checks the bookings that either region has changed, the latest first.
    async fn decline_overlaps(
        &self,
        room: AccountId,
        era: u64,
        base: u64,
        rules: &dyn MergeRules,
    ) -> Result<()> {
        let mut bookings = Vec::new();
        for place in gap::list(self, room, base).await?.into_values() {
            let Place::Object(id) = place else { continue };
            let booking = self
                .open(&mut self.begin(), room)
                .await?
                .object(id)
                .await?
                .filter(|object| object.attributes.schedule_tag.is_some());
            bookings.extend(booking.map(|booking| (booking.edited.at, id)));
        }
        bookings.sort_unstable();
        for (_, id) in bookings.into_iter().rev() {
            let Some(old) = self.open(&mut self.begin(), room).await?.object(id).await? else { continue };
            let Some(new) = rules.decline_overlap(room, &old).await? else { continue };
            let edit = self.edit();
            let decline = async |tx: &mut Transaction| {
                let mut home = edit.open_retained(tx, room).await?;
                // Another node has declined it, or a new request was answered.
                if home.object(id).await?.as_ref() != Some(&old) {
                    return Ok(());
                }
                let target =
                    Target { old: Some(&old), id, collection: old.collection, attributes: &new.attributes };
                home.write(target, Some(&new.octets), Quota::default()).await?;
                home.append_rewritten(new.task.clone()).await?;
                home.note_merge(era, |record| record.superseded += u64::from(new.supersedes));
                Ok(())
            };
            edit.run(decline).await?;
        }
        Ok(())
    }

    async fn merge_changes(
        &self,
        former: &Self,
        old: AccountId,
        account: AccountId,
        rules: &dyn MergeRules,
    ) -> Result<MergedHome> {
        let Position { era, base, merged, last } = self.position(former, old, account).await?;
        let mut totals = MergedHome::default();
        if last <= merged {
            return Ok(totals);
        }
        let separation = Separation { base, deleted: self.deleted_since(account, base).await?, rules };
        let places = gap::list(former, old, merged).await?;
        let mut left = places.len() as u64;
        for (sequence, place) in places {
            let change = match former.open(&mut former.begin(), old).await?.change_at(place).await {
                // The position stays, so that the data of another node can bring the rest.
                Err(Error::Corrupt(_)) => return Ok(MergedHome { failed: left, ..totals }),
                change => change?,
            };
            left -= 1;
            let edit = self.edit();
            let apply = async |tx: &mut Transaction| {
                let mut home = edit.open_retained(tx, account).await?;
                if home.merge_record(era).sequence >= sequence {
                    return Ok(Verdict::Internal);
                }
                let verdict = home.apply(&separation, &change).await?;
                home.note_merge(era, |record| {
                    record.sequence = sequence;
                    record.superseded += u64::from(verdict == Verdict::Superseded);
                });
                Ok(verdict)
            };
            let verdict = edit.run(apply).await?;
            totals.applied += u64::from(verdict == Verdict::Applied);
            totals.superseded += u64::from(verdict == Verdict::Superseded);
        }
        Ok(totals)
    }

    async fn position(&self, former: &Self, old: AccountId, account: AccountId) -> Result<Position> {
        let mut tx = former.begin();
        let source = former.open(&mut tx, old).await?;
        let era = source.era();
        let last = source.record.sequence;
        let mut tx = self.begin();
        let home = self.open(&mut tx, account).await?;
        let next = home.record.eras.iter().find(|own| own.losses > era.losses);
        let next = next.ok_or(Error::Invalid("no promotion is recorded".into()))?;
        let base = if account == old { next.base } else { 0 };
        Ok(Position { era: era.id, base, merged: base.max(home.merge_record(era.id).sequence), last })
    }

    async fn deleted_since(&self, account: AccountId, base: u64) -> Result<HashMap<ObjectId, Timestamp>> {
        let mut deleted = HashMap::new();
        let mut pager = Pager::new(OBJECT_VERSIONS.of(account).after(Some(base)), PageOptions::pairs(1_000));
        while let Some(pairs) = pager.next(self.mail.database()).await? {
            let versions = OBJECT_VERSIONS.values(&pairs)?.into_iter().filter(|version| version.is_deleted);
            deleted.extend(versions.map(|version| (version.object, version.ended)));
        }
        Ok(deleted)
    }
}
