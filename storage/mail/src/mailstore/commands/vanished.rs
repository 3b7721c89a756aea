//! Returns the UIDs of expunged messages.

use sterna_storage_kv::RangeOptions;
use sterna_storage_types::{AccountId, MailboxId, MailboxKey, ModSeq, Result, Uid, UidSet, boxed};

use crate::mailstore::MailStore;
use crate::mailstore::records::change_log;
use crate::mailstore::records::loss_epoch::reliable_since;
use crate::mailstore::views::load::{read_counters, read_low_water};

#[boxed]
impl MailStore {
    /// Returns the UIDs expunged after `since` (VANISHED, RFC 7162 §3.2.6), and whether the list is complete.
    /// The list is incomplete if the change log does not reach back to `since`, or if data was lost after
    /// `since`. In both cases, any UID missing from the mailbox may have been expunged after `since`.
    pub async fn vanished(
        &self,
        account: AccountId,
        mailbox: MailboxId,
        since: ModSeq,
    ) -> Result<(UidSet, bool)> {
        let mailbox = MailboxKey { account, mailbox };
        let mut tx = self.inner.db.begin();
        let counters = read_counters(&mut tx, mailbox).await?;
        let complete = reliable_since(since, counters.highest_modseq) == since
            && read_low_water(&mut tx, mailbox).await? <= since;
        let range = change_log::range(mailbox, since, counters.highest_modseq);
        let mut entries = tx.range(range, RangeOptions { snapshot: true, ..RangeOptions::default() });
        let mut vanished = UidSet::new();
        while let Some((_, value)) = entries.next().await? {
            for change in change_log::decode(&value)?.into_iter().filter(|change| change.flags.is_none()) {
                if let Some((first, last)) = Uid::new(change.first).zip(Uid::new(change.last)) {
                    vanished.insert_range(first..=last);
                }
            }
        }
        Ok((vanished, complete))
    }
}
