//! Creates the mailboxes of a new account, and deletes all mail of an account.

use bytes::Bytes;
use sterna_storage_kv::{RangeOptions, Transaction};
use sterna_storage_types::{AccountId, DomainId, Error, OperationId, Result, boxed};

use super::mailboxes::insert_mailbox;
use super::push::set_indexed;
use crate::mailstore::email_records::schedule;
use crate::mailstore::quota::{USED_OCTETS, move_domain_usage};
use crate::mailstore::records::deferred_task::DeferredTask;
use crate::mailstore::records::hold::LegalHolds;
use crate::mailstore::records::mailbox::{
    MAIL_ACCOUNTS, MAILBOX_COUNTERS, MAILBOX_NAMES, MAILBOXES, MailAccountRecord, SUBSCRIPTIONS, read_account,
};
use crate::mailstore::{MailStore, MailboxName, SpecialUse};

#[boxed]
impl MailStore {
    /// Creates INBOX and the standard mailboxes of a new account, all subscribed, in the caller's
    /// transaction. The account id must never have been used before.
    pub fn init_account_in(&self, tx: &mut Transaction, account: AccountId, domain: DomainId) {
        let mut record = MailAccountRecord {
            domain,
            next_mailbox: 1,
            last_uid_validity: 0,
            deleted: false,
            is_closed: false,
        };
        let standard = SpecialUse::STANDARD.into_iter().map(|(name, special)| (name, Some(special)));
        for (name, special_use) in [("INBOX", None)].into_iter().chain(standard) {
            let name: MailboxName = name.parse().expect("a standard name is valid");
            SUBSCRIPTIONS.at(account, &name).set(tx, &());
            insert_mailbox(tx, account, &mut record, name, special_use);
        }
        MAIL_ACCOUNTS.at(account).set(tx, &record);
        schedule::create(tx, account);
    }

    /// Like [`MailStore::init_account_in`], in a transaction of its own. Fails with `Exists` if the id was
    /// used before.
    pub async fn init_account(&self, account: AccountId, domain: DomainId) -> Result<()> {
        self.add_accounts(&[(account, domain)]).await
    }

    /// Like [`MailStore::init_account`], but for several accounts: either all are created or none is. Each
    /// account adds about 2 KB to the transaction, so a few hundred accounts fit.
    pub async fn add_accounts(&self, accounts: &[(AccountId, DomainId)]) -> Result<()> {
        let add = async |tx: &mut Transaction| {
            for (account, domain) in accounts {
                if tx.get(&MAIL_ACCOUNTS.key(*account)).await?.is_some() {
                    return Err(Error::Exists("account".into()));
                }
                self.init_account_in(tx, *account, *domain);
            }
            Ok(())
        };
        self.inner.db.run_once(OperationId::random(), add).await
    }

    /// Makes all mail of the account inaccessible at once. A deferred task then deletes the mail. Fails with
    /// `NotFound` if the account does not exist.
    pub async fn delete_account(&self, account: AccountId) -> Result<()> {
        let delete = async |tx: &mut Transaction| {
            let mut record = read_account(tx, account).await?;
            record.deleted = true;
            let mailboxes =
                tx.range(MAILBOXES.prefix().starting(account), RangeOptions::default()).collect().await?;
            MAIL_ACCOUNTS.at(account).set(tx, &record);
            move_domain_usage(tx, account, record.open_domain(), None).await?;
            tx.clear(USED_OCTETS.key(account));
            let mailboxes = MAILBOXES.keys(&mailboxes)?;
            // The subspace can have more keys than one transaction may clear. The task clears the others.
            for &mailbox in &mailboxes {
                tx.clear(MAILBOX_COUNTERS.key(mailbox));
            }
            tx.clear_range(MAILBOX_NAMES.prefix().sharing(account));
            set_indexed(tx, account, false).await?;
            // A damaged record of released holds must not block the purge.
            let holds = match LegalHolds::read(tx, account).await {
                Err(Error::Corrupt(_)) => LegalHolds::default(),
                holds => holds?,
            };
            holds.mark_unlisted(tx, account);
            tx.set(DeferredTask::Erase { account }.key(), Bytes::new());
            Ok(mailboxes)
        };
        let mailboxes = self.run_exactly_once(delete).await?;
        mailboxes.into_iter().for_each(|mailbox| self.inner.views.invalidate(mailbox));
        Ok(())
    }
}
