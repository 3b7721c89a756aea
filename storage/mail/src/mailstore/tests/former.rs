//! Puts mailboxes into rare states, for the tests of a merge.

use sterna_storage_kv::Transaction;
use sterna_storage_types::MailboxKey;

use crate::mailstore::MailStore;
use crate::mailstore::records::deferred_task::DeferredTask;
use crate::mailstore::records::mailbox::{MAILBOX_COUNTERS, MAILBOXES};

impl MailStore {
    /// Uses up the UIDs of a mailbox, and lets a new one replace it.
    pub(crate) async fn use_up_uids(&self, mailbox: MailboxKey) {
        let set = async |tx: &mut Transaction| {
            let mut record = MAILBOX_COUNTERS.at(mailbox).get(tx).await?.expect("exists");
            record.counters.uid_next = u32::MAX - 1;
            MAILBOX_COUNTERS.at(mailbox).set(tx, &record);
            Ok(())
        };
        self.inner.db.run(set).await.expect("written");
        Box::pin(self.renumber(DeferredTask::Renumber { mailbox }, mailbox)).await.expect("renumbers");
    }

    /// Writes the record of a mailbox as Sterna 1.0 does.
    pub(crate) async fn forget_store_time(&self, mailbox: MailboxKey) {
        let set = async |tx: &mut Transaction| {
            let mut record = MAILBOXES.at(mailbox).get(tx).await?.expect("exists");
            record.placed_by_store = None;
            MAILBOXES.at(mailbox).set(tx, &record);
            Ok(())
        };
        self.inner.db.run(set).await.expect("written");
    }
}
