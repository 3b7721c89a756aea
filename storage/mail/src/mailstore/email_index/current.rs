//! Decides whether a remembered index is still current, so that a reader compares an index with all mailboxes only
//! after the account has changed.

use sterna_storage_kv::{Read, Transaction, data_loss};
use sterna_storage_types::{AccountId, Error, Result, boxed};

use super::survey::{Survey, first_seen_changes, read_seen_changes};
use crate::account_objects::ACCOUNT_REVISIONS;
use crate::mailstore::MailStore;
use crate::mailstore::email_records::keys::IndexId;
use crate::mailstore::email_records::remembered::{Current, Stamp};
use crate::mailstore::email_records::tables::INDEX_HEADS;
use crate::mailstore::records::mailbox::{MAIL_ACCOUNTS, read_account};

#[boxed]
impl MailStore {
    /// Makes the first reads with which a node opens the owner's index, if it has last done so at this revision.
    pub(in crate::mailstore) async fn read_index_for_caller(
        &self,
        account: AccountId,
        revision: Option<u64>,
    ) -> Result<()> {
        let index_id = IndexId::owners(account);
        let mut tx = self.inner.db.begin();
        let stamp = Stamp::read(&mut tx, index_id).await?;
        if revision == Some(stamp.revision) {
            INDEX_HEADS.at(index_id).get_snapshot(&mut tx).await?;
            read_seen_changes(&mut tx, index_id).await?;
        } else {
            Survey::read(&mut tx, index_id).await?;
        }
        Ok(())
    }
}

impl Stamp {
    /// Reads the stamp. Fails with `NotFound` if the account is deleted or closed.
    pub(super) async fn read(tx: &mut Transaction, index_id: IndexId) -> Result<Self> {
        let account = index_id.account;
        tx.read_ahead(|| {
            [
                Read::Key(MAIL_ACCOUNTS.key(account)),
                Read::Key(ACCOUNT_REVISIONS.key(account)),
                Read::Key(INDEX_HEADS.key(index_id)),
                first_seen_changes(account),
            ]
        });
        let losses = data_loss::count(tx).await?;
        let record = read_account(tx, account).await?;
        record.open_domain().ok_or(Error::NotFound("account".into()))?;
        // Without a conflict, or each delivery would make a step of the index fail.
        let revision = ACCOUNT_REVISIONS.at(account).get_snapshot(tx).await?.unwrap_or_default().0;
        Ok(Self { revision, losses, last_uid_validity: record.last_uid_validity })
    }
}

impl Current {
    /// Returns whether this is the index's state in a transaction with that stamp, and lacks no change there.
    pub(super) async fn holds(&self, tx: &mut Transaction, index_id: IndexId, stamp: Stamp) -> Result<bool> {
        if stamp != self.stamp {
            return Ok(false);
        }
        let head = INDEX_HEADS.at(index_id).get_snapshot(tx).await?;
        Ok(head.as_ref() == Some(&self.state.head) && read_seen_changes(tx, index_id).await?.is_empty())
    }
}
