//! `\Recent` (RFC 3501 §2.3.2): each mailbox stores a mark, which is the first UID that has not yet been
//! reported as recent to any session. The mark advances only when new messages are reported to a session.

use bytes::Bytes;
use sterna_storage_kv::{Transaction, tables};
use sterna_storage_types::{AccountId, Error, MailboxId, MailboxKey, Result, boxed};

use crate::mailstore::fates::OF_SESSIONS;
use crate::mailstore::records::mailbox::MAILBOXES;
use crate::mailstore::{MailStore, varint};

tables! {
    /// The mark of a mailbox, as a big-endian `u32`.
    pub(in crate::mailstore) FIRST_RECENT_UIDS: Bytes {
        key: [b"G", mailbox: MailboxKey, b"\x02"],
        database: Mail, stripe: Offset(8), owner: Account,
        ..OF_SESSIONS
    }
}

#[boxed]
impl MailStore {
    /// Returns the first UID that was not reported as recent to any session.
    pub async fn first_recent(&self, account: AccountId, mailbox: MailboxId) -> Result<u32> {
        let key = FIRST_RECENT_UIDS.key(MailboxKey { account, mailbox });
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
            tx.read_ahead(|| [FIRST_RECENT_UIDS.key(mailbox)]);
            // This read adds a conflict range, so that no mark is written into a deleted mailbox.
            let record = MAILBOXES.at(mailbox).get(tx).await?;
            if record.is_none_or(|record| record.deleted.is_some()) {
                return Err(Error::NotFound("mailbox".into()));
            }
            let key = FIRST_RECENT_UIDS.key(mailbox);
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
