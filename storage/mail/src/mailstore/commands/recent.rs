//! `\Recent` (RFC 3501 §2.3.2): each mailbox stores a mark, which is the first UID that has not yet been
//! reported as recent to any session. The mark advances only when new messages are reported to a session.

use sterna_storage_kv::Transaction;
use sterna_storage_kv::record::Record;
use sterna_storage_types::{AccountId, Error, MailboxId, MailboxKey, Result, boxed};

use crate::mailstore::records::mailbox::MailboxRecord;
use crate::mailstore::{MailStore, keys, varint};

#[boxed]
impl MailStore {
    /// Returns the first UID that was not reported as recent to any session.
    pub async fn first_recent(&self, account: AccountId, mailbox: MailboxId) -> Result<u32> {
        let key = keys::first_recent(MailboxKey { account, mailbox });
        decode(self.inner.db.begin().get_snapshot(&key).await?.as_deref())
    }

    /// Marks all messages below `uid_next` as reported. Returns the value that [`Self::first_recent`] had
    /// before the call. If several sessions call this, on the same node or on different nodes, each message
    /// is recent for only one of them. Fails with `NotFound` if the mailbox does not exist.
    pub async fn claim_recent(&self, account: AccountId, mailbox: MailboxId, uid_next: u32) -> Result<u32> {
        let known = self.first_recent(account, mailbox).await?;
        if known >= uid_next {
            return Ok(known);
        }
        let mailbox = MailboxKey { account, mailbox };
        let claim = async |tx: &mut Transaction| {
            tx.read_ahead(|| [keys::first_recent(mailbox)]);
            // This read adds a conflict range, so that no mark is written into a deleted mailbox.
            let record = tx.get(&keys::mailbox(mailbox)).await?;
            let record = record.map(|value| MailboxRecord::decode(&value)).transpose()?;
            if record.is_none_or(|record| record.deleted.is_some()) {
                return Err(Error::NotFound("mailbox".into()));
            }
            let key = keys::first_recent(mailbox);
            let first = decode(tx.get(&key).await?.as_deref())?;
            if first < uid_next {
                tx.set(key, uid_next.to_be_bytes().to_vec());
            }
            Ok(first)
        };
        self.run_exactly_once(claim).await
    }
}

/// Decodes the mark. If there is none, no message has been reported to any session.
fn decode(value: Option<&[u8]>) -> Result<u32> {
    let Some(value) = value else { return Ok(1) };
    value.try_into().map(u32::from_be_bytes).map_err(|_| varint::corrupt())
}
