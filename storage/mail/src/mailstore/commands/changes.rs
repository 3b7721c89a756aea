//! Lists what has changed in a mailbox, in the order of the commits. Used for clients that synchronize
//! incrementally.

use sterna_storage_types::{AccountId, MailboxId, MailboxKey, ModSeq, Result, boxed};

use crate::mailstore::MailStore;
use crate::mailstore::records::loss_epoch::reliable_since;
use crate::mailstore::views::load::{CHANGE_LOG_COMMITS, read_changes, read_counters};

/// What one commit changed in a range of UIDs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ChangedRange {
    /// MODSEQ of the commit.
    pub modseq: ModSeq,
    /// First UID of the range.
    pub first: u32,
    /// Last UID of the range.
    pub last: u32,
    /// Whether the messages were expunged. Otherwise they are new or their flags changed.
    pub is_expunged: bool,
}

#[boxed]
impl MailStore {
    /// Returns what has changed after `since`, sorted by MODSEQ and then by UID. Returns `None` if the change
    /// log does not reach back that far, or if data was lost after `since`. Fails with `NotFound` if the
    /// mailbox does not exist.
    pub async fn changes(
        &self,
        account: AccountId,
        mailbox: MailboxId,
        since: ModSeq,
    ) -> Result<Option<Vec<ChangedRange>>> {
        let mailbox = MailboxKey { account, mailbox };
        let mut tx = self.inner.db.begin();
        let newest = read_counters(&mut tx, mailbox).await?.highest_modseq;
        if reliable_since(since, newest) != since {
            return Ok(None);
        }
        let changes = read_changes(&mut tx, mailbox, since, newest, CHANGE_LOG_COMMITS).await?;
        let changed = |(modseq, change): (u64, _)| {
            let crate::mailstore::records::change_log::RangeChange { first, last, flags } = change;
            ChangedRange { modseq: ModSeq(modseq), first, last, is_expunged: flags.is_none() }
        };
        Ok(changes.map(|changes| changes.into_iter().map(changed).collect()))
    }
}
