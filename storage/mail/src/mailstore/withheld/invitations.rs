//! Leads from a message to the calendars that it has changed or may change, so that they follow its recall and its
//! release (`docs/develop/decisions.md#invitations`).

use std::time::Duration;

use bytes::Bytes;
use sterna_storage_kv::shards::{Shard, ShardKey, ShardSet};
use sterna_storage_kv::table::presets;
use sterna_storage_kv::{PageOptions, Pager, Transaction, tables};
use sterna_storage_types::{AccountId, DomainId, MailboxKey, QueueId, Result, Timestamp, Uid, boxed};

use crate::mailstore::MailStore;
use crate::mailstore::records::invitation::INVITATION_NOTES;

tables! {
    /// A meeting of an account that a message has changed, by a hash of its UID. Under `NOTE` instead of a hash, the
    /// value is the [`Arrival::invitation`](crate::mailstore::Arrival::invitation) of the account's copy.
    pub(in crate::mailstore) INVITED_ACCOUNTS: Bytes {
        key: [b"qi", id: QueueId, domain: DomainId, account: AccountId, meeting: u64],
        database: Mail, stripe: Kind, owner: Domain,
        merge: By("MailStore::merge_arrivals"), deletion: Expires("the message is too old for a recall"),
        ..presets::INTERNAL
    }
}

/// Stands for no meeting.
const NOTE: u64 = 0;
/// How long after a message was accepted its invitations are known. It covers the longest scheduled wait, the longest
/// quarantine, the window of a recall, and the time to undo that.
const INVITATION_RETENTION: Duration = Duration::from_secs(135 * 24 * 60 * 60);
/// Length of a block of expired records.
const EXPIRED_BLOCK_MILLIS: u32 = 2048;

/// A message that is delivered to an account.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Invited {
    /// The queue id by which a recall names it.
    pub id: QueueId,
    /// The account's domain at that time.
    pub domain: DomainId,
    /// The account.
    pub account: AccountId,
}

#[boxed]
impl Invited {
    /// Records that the message has changed a meeting. `meeting` is not 0.
    pub fn record(self, tx: &mut Transaction, meeting: u64) {
        self.set(tx, meeting, Bytes::new());
    }

    /// Keeps the note of the delivery for a release.
    pub(in crate::mailstore) fn keep_note(self, tx: &mut Transaction, note: Bytes) {
        self.set(tx, NOTE, note);
    }

    fn set(self, tx: &mut Transaction, meeting: u64, value: Bytes) {
        tx.set(INVITED_ACCOUNTS.key(self.id, self.domain, self.account, meeting), value);
    }

    /// Returns the note of the delivery, if the account's copy may change its calendar.
    pub async fn note(self, tx: &mut Transaction) -> Result<Option<Bytes>> {
        tx.get_snapshot(&INVITED_ACCOUNTS.key(self.id, self.domain, self.account, NOTE)).await
    }

    /// Lets a copy that is no longer withheld change the calendar, as its delivery would have.
    pub async fn resume(self, tx: &mut Transaction, mailbox: MailboxKey, uid: Uid) -> Result<()> {
        if let Some(note) = self.note(tx).await? {
            let now = tx.now().await?;
            INVITATION_NOTES.at(self.account, now, mailbox.mailbox, uid).set(tx, &note);
        }
        Ok(())
    }
}

#[boxed]
impl MailStore {
    /// Returns the meetings that a message has changed in a domain, each with its account.
    pub async fn changed_meetings(&self, id: QueueId, domain: DomainId) -> Result<Vec<(AccountId, u64)>> {
        let mut pager = Pager::new(INVITED_ACCOUNTS.of(id).and(domain).range(), PageOptions::pairs(1_000));
        let mut found = Vec::new();
        while let Some(pairs) = pager.next(&self.inner.db).await? {
            for (_, _, account, meeting) in INVITED_ACCOUNTS.keys(&pairs)? {
                found.extend((meeting != NOTE).then_some((account, meeting)));
            }
        }
        Ok(found)
    }

    pub(super) async fn delete_expired_invitations(&self, now: Timestamp, shards: ShardSet) -> Result<()> {
        let old = INVITED_ACCOUNTS.prefix().before(QueueId::new(now.minus(INVITATION_RETENTION)));
        self.inner.db.clear_own(old, shards, locate).await?;
        Ok(())
    }
}

fn locate(key: &[u8], _: &[u8]) -> ShardKey {
    ShardKey::queue_time(2, EXPIRED_BLOCK_MILLIS, Shard::of_id(key))
}
