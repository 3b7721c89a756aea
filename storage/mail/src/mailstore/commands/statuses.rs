//! Reads the counters of several mailboxes.

use sterna_storage_kv::record::Record;
use sterna_storage_types::{MailboxKey, Result, boxed};

use crate::mailstore::records::mailbox::{CountersRecord, MAILBOX_COUNTERS};
use crate::mailstore::{Counters, MailStore};

#[boxed]
impl MailStore {
    /// Reads the counters of several mailboxes at one version. A deleted mailbox has none.
    pub async fn statuses(&self, mailboxes: &[MailboxKey]) -> Result<Vec<Option<Counters>>> {
        let keys: Vec<_> = mailboxes.iter().map(|mailbox| MAILBOX_COUNTERS.key(*mailbox)).collect();
        let values = self.inner.db.begin().get_many(&keys, true).await?;
        let decode = |value: &[u8]| CountersRecord::decode(value).map(|record| record.counters);
        values.iter().map(|value| value.as_deref().map(decode).transpose()).collect()
    }
}
