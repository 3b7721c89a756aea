//! Opens shared mailboxes with per-user `\Seen` flags.

use sterna_storage_kv::Transaction;
use sterna_storage_kv::record::Record;
use sterna_storage_types::{AccountId, Error, MailboxKey, Result, SystemFlag};

use crate::mailstore::records::mailbox::CountersRecord;
use crate::mailstore::records::own_seen::{self, BLOCK_UIDS, OwnSeenState, SeenBlock};
use crate::mailstore::snapshots::snapshot::Snapshot;
use crate::mailstore::{MailStore, UserView, keys};

/// Maximum number of attempts to copy the `\Seen` flags of a mailbox that keeps changing.
const ATTEMPTS: usize = 5;

impl MailStore {
    /// Opens a mailbox with per-user `\Seen` flags. On the user's first open, these flags are copied from the
    /// common `\Seen` flags that are stored with the messages, so that old mail does not appear as new.
    pub async fn open_with_own_seen(&self, mailbox: MailboxKey, user: AccountId) -> Result<UserView> {
        let view = self.open(mailbox.account, mailbox.mailbox).await?;
        for attempt in 1..=ATTEMPTS {
            let common = view.refresh().await?;
            if self.begin_own_seen(mailbox, user, &common, attempt < ATTEMPTS).await? {
                break;
            }
        }
        Ok(UserView::with_own_seen(view, user))
    }

    /// Returns the number of messages that the user has not seen, or `None` if the user has no `\Seen` flags
    /// of its own in the mailbox.
    pub async fn unseen_by(&self, mailbox: MailboxKey, user: AccountId) -> Result<Option<u32>> {
        if self.inner.db.begin().get_snapshot(&own_seen::state(mailbox, user)).await?.is_none() {
            return Ok(None);
        }
        let view = self.open(mailbox.account, mailbox.mailbox).await?;
        Ok(Some(UserView::with_own_seen(view, user).refresh().await?.unseen()))
    }

    /// Initializes the user's own `\Seen` flags from the common flags. Does nothing if they exist already.
    /// Returns `false` if `must_be_newest` is set and the mailbox has changed since the snapshot `common`.
    async fn begin_own_seen(
        &self,
        mailbox: MailboxKey,
        user: AccountId,
        common: &Snapshot,
        must_be_newest: bool,
    ) -> Result<bool> {
        let begin = self.inner.db.run_idempotent(async |tx: &mut Transaction| {
            let key = own_seen::state(mailbox, user);
            if tx.get(&key).await?.is_some() {
                return Ok(true);
            }
            // This read adds a conflict range, so that nothing is written into a deleted mailbox.
            let counters =
                tx.get(&keys::counters(mailbox)).await?.ok_or(Error::NotFound("mailbox".into()))?;
            let newest = CountersRecord::decode(&counters)?.counters.highest_modseq;
            if must_be_newest && newest != common.highest_modseq {
                return Ok(false);
            }
            let seen = common.messages().filter(|message| message.flags.contains(SystemFlag::Seen));
            let seen: Vec<_> = seen.map(|message| message.uid.get()).collect();
            for block in seen.chunk_by(|one, other| one / BLOCK_UIDS == other / BLOCK_UIDS) {
                let mut record = SeenBlock::default();
                record.set(block.iter().map(|uid| (*uid, true, 0)));
                tx.set(own_seen::block(mailbox, user, block[0] / BLOCK_UIDS), record.encode());
            }
            tx.set(key, OwnSeenState::default().encode());
            Ok(true)
        });
        begin.await
    }
}
