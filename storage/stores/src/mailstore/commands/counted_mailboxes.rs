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
        let listed: Vec<_> =
            mailboxes.iter().map(|mailbox| MailboxKey { account, mailbox: mailbox.id }).collect();
        let counted = mailboxes.into_iter().zip(self.statuses(&listed).await?);
        Ok(counted.filter_map(|(mailbox, counters)| Some((mailbox, counters?))).collect())
    }

    /// Reads the counters of several mailboxes at one version. A deleted mailbox has none.
    pub async fn statuses(&self, mailboxes: &[MailboxKey]) -> Result<Vec<Option<Counters>>> {
        let keys: Vec<_> = mailboxes.iter().copied().map(keys::counters).collect();
        let values = self.inner.db.begin().get_many(&keys, true).await?;
        let decode = |value: &[u8]| CountersRecord::decode(value).map(|record| record.counters);
        values.iter().map(|value| value.as_deref().map(decode).transpose()).collect()
    }
}
