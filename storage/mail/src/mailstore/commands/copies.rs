//! Finds the messages of an account that have the same body.

use sterna_storage_types::{AccountId, BodyId, MailboxId, Result, Uid, boxed};

use crate::mailstore::MailStore;

/// Maximum copies that are listed for one message. A copy is a message in the same account with the same
/// body.
const COPIES_LISTED: usize = 1_000;

#[boxed]
impl MailStore {
    /// Returns the mailbox and UID of up to `COPIES_LISTED` messages that have this body. Some of these
    /// messages may be in a deleted mailbox or not visible yet, so the caller must look each one up in its
    /// mailbox's snapshot.
    pub async fn copies(&self, account: AccountId, body: BodyId) -> Result<Vec<(MailboxId, Uid)>> {
        let mut tx = self.inner.db.begin();
        let found = self.inner.bodies.messages_with(&mut tx, body, account, COPIES_LISTED).await?;
        Ok(found.into_iter().map(|(mailbox, uid)| (mailbox.mailbox, uid)).collect())
    }
}
