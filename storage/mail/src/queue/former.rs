//! Takes over the entries of a former primary region with their holds and schedules, and applies what that region
//! has done with the entries that both regions have.

use std::time::Duration;

use bytes::Bytes;
use sterna_storage_kv::{Database, Transaction};
use sterna_storage_types::{AccountId, Error, OperationId, QueueId, Result, boxed};

use super::entry::{self, Entry, EntryHeader};
use super::known_ids::{KNOWN_QUEUE_IDS, KnownId};
use super::store::{QUEUE_LISTED_BATCH, Queue};
use crate::submissions::former::FormerSubmission;
use crate::submissions::{Scheduled, UndoStatus, scheduled, write};

/// An entry as the former primary region has it.
#[derive(Debug, Clone)]
pub struct FormerEntry {
    /// The entry. Its body is in the former region's store.
    pub entry: Entry,
    head: EntryHeader,
    counted: Option<Scheduled>,
    submission: Option<FormerSubmission>,
}

/// Returns the next ids of entries after `after`, oldest first, including those of unreadable entries. An empty
/// result means that there are no more.
#[boxed]
pub async fn entry_ids(database: &Database, after: Option<QueueId>) -> Result<Vec<QueueId>> {
    let mut ids = Vec::new();
    let mut tx = database.begin();
    let heads = entry::read_heads(&mut tx, after, QUEUE_LISTED_BATCH, |id, _| ids.push(id)).await?;
    ids.extend(heads.into_iter().map(|(id, _)| id));
    ids.sort_unstable();
    Ok(ids)
}

#[boxed]
impl FormerEntry {
    /// Reads an entry without opening a [`Queue`]. Returns `None` if there is none.
    pub async fn read(former: &Database, id: QueueId) -> Result<Option<Self>> {
        let mut tx = former.begin();
        let head = match entry::head(&mut tx, id).await {
            Err(Error::NotFound(_)) => return Ok(None),
            head => head?,
        };
        let entry = head.with(id, entry::payload(&mut tx, id).await?);
        let counted = match head.submitter {
            Some(account) => scheduled::read(&mut tx, account, id).await?,
            None => None,
        };
        let submission = FormerSubmission::read(former, head.submitter, id).await?;
        Ok(Some(Self { entry, head, counted, submission }))
    }

    /// Returns the account that can follow or cancel the entry.
    pub fn submitter(&self) -> Option<AccountId> {
        self.head.submitter
    }

    /// Detaches the entry from that account, so that nothing is stored for an account that does not exist.
    pub fn forget_submitter(&mut self) {
        self.head.submitter = None;
        self.submission = None;
    }
}

#[boxed]
impl Queue {
    /// Like [`Self::put`], for `entry`, which is the copy of `former` with a body of this installation. It keeps
    /// the schedule, the submission and the expiry of held junk. No limit applies. `shift` is how far the store
    /// clock is ahead of the former region's.
    pub async fn put_former(
        &self,
        tx: &mut Transaction,
        former: &FormerEntry,
        entry: &Entry,
        shift: Duration,
    ) -> Result<()> {
        self.put(tx, entry)?;
        let plain = EntryHeader::of(entry);
        let head = EntryHeader {
            junk_since: former.head.junk_since.map(|since| since.plus(shift)),
            submitter: former.head.submitter,
            is_scheduled: former.head.is_scheduled,
            limit: former.head.limit,
            wait: former.head.wait.clone().map(|wait| entry::DestinationWait { until: entry.due, ..wait }),
            ..plain.clone()
        };
        head.replace(tx, entry.id, Some(&plain));
        if let Some((account, counted)) = head.submitter.zip(former.counted) {
            scheduled::set(tx, account, entry.id, counted);
        }
        if let Some(submission) = &former.submission {
            submission.add(tx).await?;
        }
        KNOWN_QUEUE_IDS.at(entry.id).set(tx, &KnownId { loss: 0, was_held: entry.held });
        Ok(())
    }

    /// Puts a scheduled entry on hold, because the former primary region may have sent it. Does nothing for any
    /// other entry.
    pub async fn hold_overdue(&self, id: QueueId) -> Result<()> {
        let hold = |head: &mut EntryHeader| {
            if head.is_scheduled && !head.held {
                head.held = true;
                head.is_overdue = true;
            }
            Ok(())
        };
        match self.change(id, hold).await {
            Err(Error::NotFound(_)) => Ok(()),
            held => held,
        }
    }

    /// Applies the former region's hold to the entry, once, and takes over its progress. `merge` gets the
    /// entry's payload, and returns the new one if it changes; a worker then loses its claim. With `is_recent`,
    /// a hold by [`Self::hold_overdue`] ends. Does nothing if there is no such entry.
    pub async fn follow_former(
        &self,
        former: &FormerEntry,
        is_recent: bool,
        merge: &(dyn Fn(&Bytes) -> Result<Option<Bytes>> + Send + Sync),
    ) -> Result<()> {
        let id = former.entry.id;
        let follow = async |tx: &mut Transaction| {
            let before = match entry::head(tx, id).await {
                Err(Error::NotFound(_)) => return Ok(()),
                head => head?,
            };
            let mut head = before.clone();
            let stored = entry::payload(tx, id).await?;
            let payload = merge(&stored)?;
            if let Some(payload) = &payload {
                entry::set_payload(tx, id, payload, false)?;
                head.claim = None;
                head.due = head.due.min(self.now());
                if head.is_scheduled && !former.head.is_scheduled {
                    self.end_schedule(tx, former, &mut head).await?;
                }
            }
            let known = KNOWN_QUEUE_IDS.at(id).get(tx).await?.unwrap_or_default();
            if former.head.held && !known.was_held {
                if !head.held || head.is_overdue {
                    head.junk_since = former.head.junk_since.map(|_| self.now());
                }
                head.held = true;
                head.is_overdue = false;
                KNOWN_QUEUE_IDS.at(id).set(tx, &KnownId { was_held: true, ..known });
            } else if head.is_overdue && is_recent {
                head.held = false;
                head.is_overdue = false;
            }
            if payload.is_some() || head != before {
                head.replace(tx, id, Some(&before));
            }
            Ok(())
        };
        self.inner.db.run_idempotent(follow).await
    }

    async fn end_schedule(
        &self,
        tx: &mut Transaction,
        former: &FormerEntry,
        head: &mut EntryHeader,
    ) -> Result<()> {
        head.is_scheduled = false;
        head.created = self.now();
        let Some(account) = head.submitter else { return Ok(()) };
        scheduled::remove(tx, account, former.entry.id);
        if let Some(submission) = &former.submission {
            submission.update(tx).await?;
        }
        write::end_pending(tx, account, former.entry.id, UndoStatus::Final).await
    }

    /// Deletes an entry that the former primary region has delivered or cancelled, and shows that outcome in its
    /// submission. Does nothing if there is no such entry.
    pub async fn remove_finished(&self, former: &Database, id: QueueId) -> Result<()> {
        let remove = async |tx: &mut Transaction| {
            let head = match entry::head(tx, id).await {
                Err(Error::NotFound(_)) => return Ok(()),
                head => head?,
            };
            match FormerSubmission::read(former, head.submitter, id).await? {
                Some(submission) => {
                    self.clear(tx, id, &head);
                    submission.update(tx).await
                }
                None => self.cancel_in(tx, id, &head).await,
            }
        };
        self.inner.db.run_once(OperationId::random(), remove).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::queue::tests::Fixture;

    #[tokio::test]
    async fn merge_ends_only_the_hold_of_overdue_mail() {
        let fixture = Fixture::new().await;
        let queue = fixture.queue(false).await;
        for (is_recent, is_held_by_hand, expected) in
            [(true, false, false), (false, false, true), (true, true, true)]
        {
            let id = fixture.put(&queue, 0, 0, Bytes::new()).await.id;
            fixture
                .db
                .run(async |tx| queue.schedule(tx, id, AccountId(7), None).await)
                .await
                .expect("scheduled");
            let former = FormerEntry::read(&fixture.db, id).await.expect("reads").expect("queued");
            queue.hold_overdue(id).await.expect("commits");
            assert!(queue.entry(id).await.expect("queued").entry.held);
            if is_held_by_hand {
                queue.hold(id).await.expect("held");
            }
            queue.follow_former(&former, is_recent, &|_| Ok(None)).await.expect("commits");
            assert_eq!(queue.entry(id).await.expect("queued").entry.held, expected);
        }
    }
}
