//! Erases the orphans of a data loss: the objects that the lost commits have written (invariant I16). They can be the
//! last copy of lost mail, so they stay for as long as the deadlines allow.
//!
//! The objects are listed after each loss, and again before the erasure. Each new orphan starts the time anew. A
//! notice in the object store announces the erasure, and any other installation that runs there objects to it, which
//! also starts the time anew.

use std::collections::BTreeSet;
use std::time::Duration;

use bytes::Bytes;
use futures::TryStreamExt;
use object_store::path::Path;
use sterna_storage_kv::damage_record::Place;
use sterna_storage_kv::{Pager, RangeOptions, Transaction};
use sterna_storage_types::{AccountId, BodyId, DomainId, Error, Result, Timestamp, boxed};

use super::unreferenced::index;
use crate::gc_state::last_search;
use crate::named_objects::{is_known, owners_of};
use crate::pages::PAGE;
use crate::records::body::{BodyLocation, Owner, SegmentId};
use crate::records::object_name::ObjectName;
use crate::records::segment_format::{BODY_OWNERS_LISTED, Builder, SegmentEntry};
use crate::records::sweep_state::OrphanSearch;
use crate::records::tables::{BODIES, ORPHAN_SEARCH, ORPHANS};
use crate::recover::footer;
use crate::store::BodyStore;

/// How long orphans stay. That keeps the deadline of a purge that was made a week before the loss.
pub(super) const ORPHAN_LIFETIME: Duration = Duration::from_secs(50 * 24 * 60 * 60);
/// Least time between the warning to administrators and the erasure of orphans.
const NOTICE_PERIOD: Duration = Duration::from_secs(21 * 24 * 60 * 60);
/// Time after which the orphans that were still needed are examined again.
const RETRY_INTERVAL: Duration = Duration::from_secs(7 * 24 * 60 * 60);

/// Name of the object that announces the erasure.
const NOTICE: &str = "orphans";
/// What another installation replaces the notice with.
const OBJECTION: &[u8] = b"sterna objection\n";

/// What legal holds cover.
#[derive(Debug, Default)]
pub struct HeldMail {
    /// The held accounts, also those that a data loss has removed.
    pub accounts: BTreeSet<AccountId>,
    /// The domains of their customers.
    pub domains: BTreeSet<DomainId>,
}

impl HeldMail {
    /// Returns whether a body with these owners in its footer may belong to a held account. A footer does not name
    /// the accounts of a body that was new or queued when it was written, so its domain decides then.
    fn covers(&self, domain: DomainId, owners: &[Owner]) -> bool {
        let is_held = |owner: &Owner| owner.mailbox().is_some_and(|key| self.accounts.contains(&key.account));
        let is_complete = (1..BODY_OWNERS_LISTED).contains(&owners.len())
            && owners.iter().all(|owner| owner.mailbox().is_some());
        owners.iter().any(is_held) || (!is_complete && self.domains.contains(&domain))
    }
}

/// What is still needed of an orphan.
#[derive(Debug, PartialEq, Eq)]
enum Needed {
    Nothing,
    /// These held bodies, but not the others.
    Part(Vec<SegmentEntry>),
    All,
}

/// What data losses have left in the object store.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Orphans {
    /// There are none.
    Absent,
    /// The search after the last loss has not ended.
    Unknown,
    /// They are erased after this time, unless they are needed then.
    ErasedIn(Duration),
    /// Some have outlasted their time, because of a legal hold or damage.
    Kept,
}

#[boxed]
impl BodyStore {
    /// Returns the state of the orphans.
    pub async fn orphans(&self) -> Result<Orphans> {
        let (losses, search) = last_search(&self.inner.db).await?;
        let now = self.inner.db.clock().await?.now();
        Ok(match search.due {
            _ if search.losses != losses => Orphans::Unknown,
            None => Orphans::Absent,
            Some(_) if search.is_kept => Orphans::Kept,
            Some(due) => Orphans::ErasedIn(due.since(now)),
        })
    }

    /// Brings the list of orphans up to date, and returns whether [`Self::erase_orphans`] is due. `is_announced` says
    /// that no administrator is left to be warned of it. Only the primary region may call this.
    pub async fn search_orphans(&self, is_announced: bool) -> Result<bool> {
        let (losses, last) = last_search(&self.inner.db).await?;
        let found = match self.inner.objects.get_named(&Path::from(NOTICE)).await {
            Err(Error::NotFound(_)) => None,
            found => Some(found?),
        };
        let is_foreign = found.is_some() && found != last.notice.map(notice_with);
        if last.losses == losses && last.due.is_none() {
            if is_foreign && found.as_deref() != Some(OBJECTION) {
                self.inner.objects.put_named(&Path::from(NOTICE), Bytes::from_static(OBJECTION)).await?;
            }
            return Ok(false);
        }
        // An unmounted folder would seem to have none.
        self.inner.objects.ensure_marked().await?;
        let now = self.inner.db.now().await?;
        if is_foreign && last.losses == losses {
            // Meaning: a copy or the original of this installation runs with the same `[bodies]`. They can delete
            // each other's mail, and no orphan is erased.
            // Remedy: stop one of them for good.
            tracing::warn!("another installation uses the bucket");
            self.inner.db.run_idempotent(async |tx| self.restart_time(tx).await).await?;
        }
        // After a loss, the original may know the same number.
        if is_foreign || found.is_none() || last.losses != losses {
            self.put_notice().await?;
        }
        if !is_announced {
            self.keep_orphans_until(now.plus(NOTICE_PERIOD)).await?;
        }
        if last.losses == losses && last.due > Some(now) {
            return self.forget_deleted_orphans().await.map(|()| false);
        }
        self.list_orphans().await?;
        let save = async |tx: &mut Transaction| {
            let search = OrphanSearch { losses, ..ORPHAN_SEARCH.at().get(tx).await?.unwrap_or_default() };
            ORPHAN_SEARCH.at().set(tx, &search);
            Ok(search.due.is_some_and(|due| due <= now))
        };
        self.inner.db.run_idempotent(save).await
    }

    /// Hands the listed orphans to garbage collection, except what is needed of them.
    pub async fn erase_orphans(&self, held: &HeldMail) -> Result<()> {
        let now = self.inner.db.now().await?;
        let mut pager = Pager::new(ORPHANS.all(), PAGE);
        while let Some(page) = pager.next(&self.inner.db).await? {
            for name in ORPHANS.keys(&page)? {
                match self.reduce_orphan(name, held, now).await {
                    Ok(()) | Err(Error::Corrupt(_)) => {}
                    Err(error) => return Err(error),
                }
            }
        }
        self.end_empty_list().await?;
        let retry = Some(now.plus(RETRY_INTERVAL));
        let save = async |tx: &mut Transaction| {
            let search = ORPHAN_SEARCH.at().get(tx).await?.unwrap_or_default();
            if search.due.is_some_and(|due| due <= now) {
                ORPHAN_SEARCH.at().set(tx, &OrphanSearch { due: retry, is_kept: true, ..search });
            }
            Ok(())
        };
        self.inner.db.run_idempotent(save).await
    }
}

impl BodyStore {
    async fn put_notice(&self) -> Result<()> {
        let number: u64 = rand::random();
        self.inner.objects.put_named(&Path::from(NOTICE), notice_with(number)).await?;
        let save = async |tx: &mut Transaction| {
            let search = ORPHAN_SEARCH.at().get(tx).await?.unwrap_or_default();
            ORPHAN_SEARCH.at().set(tx, &OrphanSearch { notice: Some(number), ..search });
            Ok(())
        };
        self.inner.db.run_idempotent(save).await
    }

    /// Gives all orphans their whole time.
    async fn restart_time(&self, tx: &mut Transaction) -> Result<()> {
        // A backup that is newer than the restored one needs them for the deletion delay.
        let lifetime = ORPHAN_LIFETIME.max(self.inner.config.deletion_delay);
        let search = ORPHAN_SEARCH.at().get(tx).await?.unwrap_or_default();
        let due = Some(tx.now().await?.plus(lifetime));
        ORPHAN_SEARCH.at().set(tx, &OrphanSearch { due, is_kept: false, ..search });
        Ok(())
    }

    async fn keep_orphans_until(&self, earliest: Timestamp) -> Result<()> {
        let postpone = async |tx: &mut Transaction| {
            let search = ORPHAN_SEARCH.at().get(tx).await?.unwrap_or_default();
            if !search.is_kept && search.due.is_some_and(|due| due < earliest) {
                ORPHAN_SEARCH.at().set(tx, &OrphanSearch { due: Some(earliest), ..search });
            }
            Ok(())
        };
        self.inner.db.run_idempotent(postpone).await
    }

    async fn list_orphans(&self) -> Result<()> {
        for folder in [ObjectName::FOLDERS[0], ObjectName::FOLDERS[1]] {
            let mut listed = self.inner.objects.list_in_fixed_memory(folder);
            while let Some((path, _)) = listed.try_next().await? {
                let Some(name) = ObjectName::from_path(&path) else { continue };
                if self.is_orphan(name).await? {
                    self.add_orphan(name).await?;
                }
            }
        }
        Ok(())
    }

    async fn is_orphan(&self, name: ObjectName) -> Result<bool> {
        let is_named = is_known(&mut self.inner.db.begin(), name).await?;
        // Garbage collection may have deleted the object since it was listed.
        Ok(!is_named && self.inner.objects.size(name).await?.is_some())
    }

    /// Lists an orphan. If it is new, all orphans get their whole time.
    async fn add_orphan(&self, name: ObjectName) -> Result<()> {
        let add = async |tx: &mut Transaction| {
            if !ORPHANS.at(name).exists(tx).await? {
                self.restart_time(tx).await?;
                ORPHANS.at(name).set(tx, &());
            }
            Ok(())
        };
        self.inner.db.run_idempotent(add).await
    }

    /// Erases what is not needed of an orphan. Its held bodies move to a new orphan first.
    async fn reduce_orphan(&self, name: ObjectName, held: &HeldMail, now: Timestamp) -> Result<()> {
        match self.needed_of(name, held).await? {
            Needed::All => return Ok(()),
            Needed::Part(entries) => Box::pin(self.copy_to_new_orphan(name, entries)).await?,
            Needed::Nothing => {}
        }
        self.erase_orphan(name, now).await
    }

    async fn copy_to_new_orphan(&self, from: ObjectName, entries: Vec<SegmentEntry>) -> Result<()> {
        let mut builder = Builder::new();
        for SegmentEntry { id, offset, header, owners } in entries {
            let sealed = self.inner.objects.get(from, offset..offset + header.sealed_octets()).await?;
            builder.push(id, header, owners, &[sealed])?;
        }
        let name = ObjectName::Segment(SegmentId(rand::random()));
        // It is listed before it exists, so that no search takes it for a new orphan.
        let list = async |tx: &mut Transaction| {
            ORPHANS.at(name).set(tx, &());
            Ok(())
        };
        self.inner.db.run_idempotent(list).await?;
        self.inner.objects.put(name, builder.finish().0).await
    }

    /// Hands an orphan to garbage collection, unless another node has started the time anew.
    async fn erase_orphan(&self, name: ObjectName, now: Timestamp) -> Result<()> {
        // It has already waited for the deletion delay.
        let since = now.minus(self.inner.config.deletion_delay);
        let erase = async |tx: &mut Transaction| {
            let search = ORPHAN_SEARCH.at().get(tx).await?.unwrap_or_default();
            if search.due.is_some_and(|due| due <= now) {
                ORPHANS.at(name).clear(tx);
                if !is_known(tx, name).await? {
                    index(tx, name, since);
                }
            }
            Ok(())
        };
        self.inner.db.run_idempotent(erase).await
    }

    /// Ends the countdown if no orphan is listed.
    async fn end_empty_list(&self) -> Result<()> {
        let end = async |tx: &mut Transaction| {
            let one = RangeOptions { limit: Some(1), ..RangeOptions::default() };
            if tx.range(ORPHANS.all(), one).next().await?.is_none() {
                let search = ORPHAN_SEARCH.at().get(tx).await?.unwrap_or_default();
                ORPHAN_SEARCH.at().set(tx, &OrphanSearch { due: None, ..search });
            }
            Ok(())
        };
        self.inner.db.run_idempotent(end).await
    }

    /// Drops the orphans that an administrator has deleted, up to the first that exists.
    async fn forget_deleted_orphans(&self) -> Result<()> {
        let mut pager = Pager::new(ORPHANS.all(), PAGE);
        while let Some(page) = pager.next(&self.inner.db).await? {
            for name in ORPHANS.keys(&page)? {
                if self.is_orphan(name).await? {
                    return Ok(());
                }
                let forget = async |tx: &mut Transaction| {
                    ORPHANS.at(name).clear(tx);
                    Ok(())
                };
                self.inner.db.run_idempotent(forget).await?;
            }
        }
        self.end_empty_list().await
    }

    /// Finds the lost bodies of an orphan that may be held. One with the only sound copy of an existing message is
    /// needed as a whole.
    async fn needed_of(&self, name: ObjectName, held: &HeldMail) -> Result<Needed> {
        let Some(size) = self.inner.objects.size(name).await? else { return Ok(Needed::Nothing) };
        let entries = footer(&self.inner.objects, name, size).await?;
        let total = entries.len();
        let mut kept = Vec::new();
        let mut checked = BTreeSet::new();
        for entry in entries {
            let record = BODIES.at(entry.id).get_snapshot(&mut self.inner.db.begin()).await?;
            let object = match record.map(|record| record.place) {
                None if self.is_referenced(entry.id).await? => return Ok(Needed::All),
                None if held.covers(entry.header.domain, &entry.owners) => {
                    kept.push(entry);
                    continue;
                }
                None | Some(BodyLocation::Inline(_) | BodyLocation::Pieces) => continue,
                Some(BodyLocation::Segment(segment, _)) => ObjectName::Segment(segment),
                Some(BodyLocation::Object) => ObjectName::Body(entry.id),
            };
            if object == name || (checked.insert(object) && !self.is_sound(object).await?) {
                return Ok(Needed::All);
            }
        }
        Ok(match kept.len() {
            0 => Needed::Nothing,
            count if count == total => Needed::All,
            _ => Needed::Part(kept),
        })
    }

    async fn is_referenced(&self, id: BodyId) -> Result<bool> {
        let owners = owners_of(&mut self.inner.db.begin(), id, Some(1)).await?;
        Ok(!owners.is_empty())
    }

    /// Returns whether an object exists, and has no known damage.
    async fn is_sound(&self, name: ObjectName) -> Result<bool> {
        let damage = self.damage_record().extent(Place::Bodies, name.path().as_ref()).await?;
        Ok(damage.is_none() && self.inner.objects.size(name).await?.is_some())
    }
}

fn notice_with(number: u64) -> Bytes {
    format!("sterna erasure {number}\n").into()
}

#[cfg(test)]
mod tests {
    use std::fs;

    use sterna_storage_kv::{Database, MemoryEngine, data_loss};

    use super::*;
    use crate::gc_state::may_have_orphans;
    use crate::records::tables::BUCKET_OWNER;
    use crate::testing::{Fixture, config, noise, owner};

    /// Returns a store, and one in the same bucket that has lost the record of its only segment.
    async fn original_and_restored() -> (Fixture, BodyStore) {
        let original = Fixture::new().await;
        original.put(&noise(1, 3000), owner(1)).await;
        original.bodies.pack_once().await.expect("packs");
        let db = Database::new(MemoryEngine::new());
        let marker = original.db.begin().get_snapshot(&BUCKET_OWNER.key()).await.expect("reads");
        let copy = db.run(async |tx| {
            if let Some(marker) = &marker {
                tx.set(BUCKET_OWNER.key(), marker.clone());
            }
            Ok(())
        });
        copy.await.expect("commits");
        data_loss::record_data_loss(&db).await.expect("commits");
        let restored = Fixture::open(&db, &original.objects, config()).await;
        (original, restored)
    }

    async fn is_due_after(bodies: &BodyStore, days: u64) -> bool {
        bodies.inner.db.advance_clock(Duration::from_hours(24 * days)).await.expect("commits");
        bodies.search_orphans(true).await.expect("searches")
    }

    #[tokio::test]
    async fn orphans_of_promotion_keep_deadline() {
        let (_original, promoted) = original_and_restored().await;
        promoted.keep_lost_uploads().await.expect("commits");
        assert!(!is_due_after(&promoted, 1).await);
        assert!(is_due_after(&promoted, 51).await);
        assert!(may_have_orphans(&promoted.inner.db).await.expect("reads"));
        promoted.erase_orphans(&HeldMail::default()).await.expect("erases");
        assert!(!may_have_orphans(&promoted.inner.db).await.expect("reads"));
    }

    #[tokio::test]
    async fn orphans_stay_while_idle_installation_runs() {
        let (original, restored) = original_and_restored().await;
        assert!(!is_due_after(&restored, 1).await);
        for _ in 0..2 {
            assert!(!is_due_after(&original.bodies, 1).await);
            assert!(!is_due_after(&restored, 51).await);
        }
        assert!(is_due_after(&restored, 51).await, "the original has stopped");
    }

    #[test]
    fn hold_covers_unnamed_owners_only_of_its_customer() {
        let [own, other] = [DomainId(1), DomainId(2)];
        let held = HeldMail { accounts: [AccountId(9)].into(), domains: [own].into() };
        assert!(held.covers(own, &[]));
        assert!(!held.covers(other, &[]));
        assert!(!held.covers(own, &[owner(1)]));
        assert!(HeldMail { accounts: [AccountId(1)].into(), ..held }.covers(other, &[owner(1)]));
    }

    #[tokio::test]
    async fn only_sound_copy_of_message_is_needed() {
        let fixture = Fixture::new().await;
        let id = fixture.put(&noise(1, 3000), owner(1)).await;
        fixture.bodies.pack_once().await.expect("packs");
        let original = fixture.files().remove(0);
        let copy = original.with_file_name("0".repeat(32));
        fs::copy(&original, &copy).expect("copied");
        let orphan = ObjectName::Segment(SegmentId([0; 16]));
        let held = HeldMail::default();
        let is_needed = async || fixture.bodies.needed_of(orphan, &held).await.expect("reads") == Needed::All;
        assert!(!is_needed().await);

        fs::remove_file(&original).expect("removed");
        assert!(is_needed().await, "the original is missing");

        fs::copy(&copy, &original).expect("copied");
        let path = format!("segments/{}", original.file_name().expect("a name").display());
        let damage = fixture.bodies.damage_record();
        damage.report_bodies(Place::Bodies, &path, "it is cut off", &[id]).await.expect("commits");
        assert!(is_needed().await, "the original is damaged");

        let lose = fixture.db.run(async |tx| {
            BODIES.at(id).clear(tx);
            Ok(())
        });
        lose.await.expect("commits");
        assert!(is_needed().await, "the message has lost the record of its body");
    }
}
