//! Puts mailboxes into rare states, for the tests of a merge.

use bytes::Bytes;
use sterna_storage_kv::Transaction;
use sterna_storage_types::{AccountId, MailboxId, MailboxKey};

use crate::mailstore::MailStore;
use crate::mailstore::records::deferred_task::DeferredTask;
use crate::mailstore::records::mailbox::{MAILBOX_COUNTERS, MAILBOXES};
use crate::mailstore::sharing::acl_edit::GRANTS_PER_USER;
use crate::mailstore::sharing::tables::ACCOUNT_GRANTS;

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

    /// Writes the index entries of as many lists of `owner` as may name one user.
    pub(crate) async fn use_up_grants(&self, user: AccountId, owner: AccountId) {
        let fill = async |tx: &mut Transaction| {
            for mailbox in (1_000..).take(GRANTS_PER_USER).map(MailboxId) {
                tx.set(ACCOUNT_GRANTS.key(user, MailboxKey { account: owner, mailbox }), Bytes::new());
            }
            Ok(())
        };
        self.inner.db.run(fill).await.expect("writes");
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
