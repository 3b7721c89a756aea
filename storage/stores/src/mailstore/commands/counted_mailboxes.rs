//! Lists all mailboxes of an account together with their counters.

use sterna_storage_kv::record::Record;
use sterna_storage_types::{AccountId, MailboxKey, Result};

use super::mailboxes::Mailbox;
use crate::mailstore::records::mailbox::CountersRecord;
use crate::mailstore::{Counters, MailStore, keys};

impl MailStore {
    /// Returns all mailboxes with their counters, sorted by name. All counters are read at the same version.
    /// Fails with `NotFound` if there is no such account.
    pub async fn counted_mailboxes(&self, account: AccountId) -> Result<Vec<(Mailbox, Counters)>> {
        let mailboxes = self.mailboxes(account).await?;
        let mut tx = self.inner.db.begin();
        let mut counted = Vec::with_capacity(mailboxes.len());
        for mailbox in mailboxes {
            let key = keys::counters(MailboxKey { account, mailbox: mailbox.id });
            // A mailbox that was deleted since the listing has no counters.
            if let Some(value) = tx.get_snapshot(&key).await? {
                counted.push((mailbox, CountersRecord::decode(&value)?.counters));
            }
        }
        Ok(counted)
    }
}
