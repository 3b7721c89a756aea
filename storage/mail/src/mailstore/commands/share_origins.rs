//! Keeps a share from outlasting what has allowed it (invariant I13).

use sterna_storage_directory::Directory;
use sterna_storage_kv::{RangeOptions, Transaction};
use sterna_storage_types::{AccountId, MailboxKey, Result, boxed};

use crate::mailstore::MailStore;
use crate::mailstore::records::mailbox::MAIL_ACCOUNTS;
use crate::mailstore::sharing::acl::{Domains, Grantee};
use crate::mailstore::sharing::acl_edit::{own_acl, write_acl};
use crate::mailstore::sharing::tables::ACCOUNT_GRANTS;

#[boxed]
impl MailStore {
    /// If an account is about to move, records the present domains in the shares that it has given and received. They
    /// then pause with the move. While shares may cross domains, they go with the account instead.
    pub(super) async fn prepare_shares_for_move(
        &self,
        directory: &Directory,
        account: AccountId,
    ) -> Result<()> {
        let record = MAIL_ACCOUNTS.at(account).get_snapshot(&mut self.inner.db.begin()).await?;
        let target = directory.current_domain_of(account).await?;
        if record.zip(target).is_none_or(|(record, target)| record.domain == target) {
            return Ok(());
        }
        let mut lists = lists_with_entry_of(&mut self.inner.db.begin(), account).await?;
        let own = self.list_ids(account).await?;
        lists.extend(own.into_iter().map(|mailbox| MailboxKey { account, mailbox }));
        for list in lists {
            let step = async |tx: &mut Transaction| self.record_domains(tx, list, account).await;
            self.inner.db.run_idempotent(step).await?;
        }
        Ok(())
    }

    async fn record_domains(&self, tx: &mut Transaction, list: MailboxKey, moving: AccountId) -> Result<()> {
        let Some(before) = own_acl(tx, list).await? else { return Ok(()) };
        let Some(owner) = MAIL_ACCOUNTS.at(list.account).get(tx).await? else { return Ok(()) };
        let mut users = Vec::new();
        for entry in before.entries() {
            if let Grantee::Account(user) = entry.grantee
                && (list.account == moving || user == moving)
            {
                tx.read_ahead(|| [MAIL_ACCOUNTS.key(user)]);
                users.push(user);
            }
        }
        let mut acl = before.clone();
        for user in users {
            let record = MAIL_ACCOUNTS.at(user).get(tx).await?;
            let present = record.map(|record| Domains { owner: owner.domain, user: record.domain });
            acl.change_origin(Grantee::Account(user), |origin| {
                origin.domains = origin.domains.or(present).filter(|_| !self.shares_across_domains());
            });
        }
        if acl == before { Ok(()) } else { write_acl(tx, owner.domain, list, Some(&acl)).await }
    }
}

/// Returns the lists that name an account, sorted by their owner.
pub(super) async fn lists_with_entry_of(tx: &mut Transaction, user: AccountId) -> Result<Vec<MailboxKey>> {
    let pairs = tx.range(ACCOUNT_GRANTS.of(user).range(), RangeOptions::SNAPSHOT).collect().await?;
    Ok(ACCOUNT_GRANTS.keys(&pairs)?.into_iter().map(|(_, list)| list).collect())
}
