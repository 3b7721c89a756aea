//! Creates a deleted account again from a backup, with the restrictions and the link that it had last.

use std::sync::Arc;

use bytes::Bytes;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::table::Value;
use sterna_storage_kv::{RangeOptions, Transaction};
use sterna_storage_types::{AccountId, DomainId, Result, Timestamp, boxed};

use super::last_access;
use crate::access::second_factor::SecondFactor;
use crate::accounts::account::{NewAccount, insert_account, missing};
use crate::accounts::old_server;
use crate::domains::left_addresses;
use crate::model::Account;
use crate::records::{AccountRecord, CacheKey, Fate, LastAccess};
use crate::store::Directory;
use crate::tables::{
    LAST_ACCESSES, RESTORABLE_ACCOUNTS_BY_TIME, RESTORED_AS, RESTORED_FROM, UNFINISHED_RESTORES,
    restorable_at,
};
use crate::{change_log, links, scim};

/// An account of a backup, without what it has lost since.
struct Predecessor {
    account: Account,
    factor: Option<SecondFactor>,
    /// The key of its [`LastAccess`].
    key: Bytes,
    /// `None` if an earlier release has purged the account, or if it is from another installation.
    last: Option<LastAccess>,
    /// The key of the closed account, if it can still be undeleted.
    closed: Option<Bytes>,
}

#[boxed]
impl Directory {
    /// Like [`Directory::create_account`], with the password, settings and second factor of the deleted
    /// account `old` from a backup, except for what it has lost since. One transaction writes them all, so an
    /// interruption cannot leave the new account without a restriction. The restore counts as unfinished until
    /// [`Self::finish_restore`] is called.
    pub async fn recreate_account<F>(
        &self,
        old: &Account,
        factor: Option<&SecondFactor>,
        init_mailboxes: impl Fn(AccountId, DomainId) -> F + Send,
    ) -> Result<Arc<Account>>
    where
        F: Future<Output = Result<()>> + Send,
    {
        let predecessor = Box::pin(self.predecessor(old, factor)).await?;
        let old = &predecessor.account;
        let new = NewAccount {
            name: old.name.clone(),
            password_hash: old.password_hash.clone(),
            password_origin: old.password_origin,
            quota_octets: old.quota_octets,
            forward: old.forward.clone(),
            shared: old.shared,
            ..NewAccount::at(old.address.clone())
        };
        let mut account = self.prepare_account(new, init_mailboxes).await?;
        account.copy_settings(old);
        account.password_forms.clone_from(&old.password_forms);
        account.given_password_ended = old.given_password_ended;
        // The first account of its line may not have had this address.
        account.address_since = old.address_since.map(|_| account.created);
        account.has_left = old.has_left;
        account.is_forward_chosen = old.is_forward_chosen;
        account.second_factor = old.second_factor;
        account.identity.clone_from(&old.identity);
        let deleted_id = predecessor.last.as_ref().map_or_else(Bytes::new, |last| last.account.0.to_value());
        self.change(async |tx| {
            let mut account = account.clone();
            Box::pin(predecessor.pass_on(tx, &mut account)).await?;
            old_server::follow_domain(tx, &mut account).await?;
            let [address, record] = insert_account(tx, &account).await?;
            if let Some(factor) = &predecessor.factor {
                self.shared.put_factor(tx, &account, factor)?;
            }
            UNFINISHED_RESTORES.at(account.id).set(tx, &deleted_id);
            change_log::append(tx, vec![address, record, CacheKey::Members(account.domain)]).await
        })
        .await?;
        self.account(account.id).await?.ok_or_else(|| missing(&account.address))
    }

    /// Returns the deleted account whose place an account takes, while its restore is unfinished. After several
    /// restores, that is not the one in the backup. Returns `None` if this installation does not know it.
    pub async fn predecessor_of(&self, id: AccountId) -> Result<Option<AccountId>> {
        let value = UNFINISHED_RESTORES.at(id).get_snapshot(&mut self.shared.database.begin()).await?;
        Ok(value.and_then(|value| u64::from_value(&value).ok()).map(AccountId))
    }

    /// Returns the id that an account has after all its restores from backups. That account may be deleted too.
    pub async fn restored_id(&self, mut id: AccountId) -> Result<AccountId> {
        while self.account(id).await?.is_none()
            && let Some(next) = RESTORED_AS.at(id).get_snapshot(&mut self.shared.database.begin()).await?
        {
            id = AccountId(next);
        }
        Ok(id)
    }

    /// Returns what an account of a backup could do when it was last deleted, if that is known.
    pub async fn last_access(&self, old: &Account) -> Result<Option<LastAccess>> {
        let mut tx = self.shared.database.begin();
        let key = last_access::key_of(&mut tx, old).await?;
        last_access::read(&mut tx, &key).await
    }

    /// Returns the id and the creation time of the first account that this one stems from by restores, or else its own.
    /// The id alone can be that of another installation.
    pub async fn original_of(&self, account: &Account) -> Result<(AccountId, Timestamp)> {
        let key = last_access::key_of(&mut self.shared.database.begin(), account).await?;
        let (id, created) = LAST_ACCESSES.parse(&key)?;
        Ok((id, Timestamp::from_millis(created.cast_signed())))
    }

    /// Returns the last account that stems from a result of [`Self::original_of`], and whether it is purged. Returns
    /// `None` if none of them was ever deleted here.
    pub async fn last_of(&self, original: (AccountId, Timestamp)) -> Result<Option<(AccountId, bool)>> {
        let key = LAST_ACCESSES.key(original.0, original.1.as_millis().cast_unsigned());
        let last = last_access::read(&mut self.shared.database.begin(), &key).await?;
        Ok(last.map(|last| (last.account, matches!(last.fate, Fate::Purged))))
    }

    /// Returns the account that has taken the place of an account of a backup by a restore, if it still exists.
    pub async fn successor(&self, old: &Account) -> Result<Option<Arc<Account>>> {
        match self.last_access(old).await? {
            Some(last) => self.account(last.account).await,
            None => Ok(None),
        }
    }

    /// Restricts an account of a backup. If it can still be undeleted, it gets its latest credentials. If nothing
    /// is known about its time after the backup, it is suspended.
    async fn predecessor(&self, old: &Account, factor: Option<&SecondFactor>) -> Result<Predecessor> {
        let mut tx = self.shared.database.begin();
        let key = last_access::key_of(&mut tx, old).await?;
        let stored = last_access::read(&mut tx, &key).await?;
        let closed = closed_account(&mut tx, old, stored.as_ref()).await?;
        let mut account = old.clone();
        let mut factor = factor.cloned();
        let last = match &closed {
            Some((_, closed)) => {
                let mut last = LastAccess::of(&mut tx, closed, Fate::Purged).await?;
                last.aliases = stored.and_then(|stored| stored.aliases);
                last.groups = last_access::last_places(&mut tx, closed.id).await?;
                last.restrict_settings(&mut account);
                account.password_hash = closed.password_hash.clone().filter(|_| !account.shared);
                account.password_forms.clone_from(&closed.password_forms);
                account.password_origin = closed.password_origin;
                account.given_password_ended = closed.given_password_ended;
                account.identity.clone_from(&closed.identity);
                account.second_factor = closed.second_factor;
                account.on_old_server = closed.on_old_server;
                factor = self.second_factor(closed.id).await?.filter(|factor| factor.is_confirmed);
                Some(last)
            }
            None => {
                // With another fate, a node of an earlier release has removed the account.
                let last = stored.filter(|stored| stored.fate == Fate::Purged);
                match &last {
                    Some(last) => last.restrict(self, &mut account, &mut factor),
                    None => account.suspend(),
                }
                // The deletion of an account that was still there has left a recipient of the relay domain.
                account.on_old_server = old.on_old_server && self.is_assigned(&old.address).await?;
                last
            }
        };
        // If in doubt, the user has called a password a given one. The earliest possible time is assumed, because a
        // later one would keep a merge from repeating a real change.
        if last.as_ref().is_none_or(|last| last.may_hide_given_password(self, old)) {
            let earliest = old.given_password_ended.map_or(1, |ended| ended.as_millis() + 1);
            account.given_password_ended =
                account.given_password_ended.max(Some(Timestamp::from_millis(earliest)));
        }
        Ok(Predecessor { account, factor, key, last, closed: closed.map(|(key, _)| key) })
    }
}

impl Predecessor {
    /// Makes `account` the successor, in the transaction that creates it. It takes over the link to a source, so
    /// that the source can still suspend it.
    async fn pass_on(&self, tx: &mut Transaction, account: &mut Account) -> Result<()> {
        let mut last = match self.last.clone() {
            Some(last) => last,
            None => LastAccess::of(tx, account, Fate::Restored).await?,
        };
        if let Some(closed) = &self.closed
            && links::move_link(tx, last.account, account.id).await?
        {
            scim::move_user(tx, last.account, account.id).await?;
            links::suspend_if_inactive(tx, account).await?;
            suspend_closed(tx, closed).await?;
        }
        if last.account != account.id {
            RESTORED_AS.at(last.account).set(tx, &account.id.0);
            left_addresses::inherit(tx, account, last.account).await?;
        }
        last.account = account.id;
        last.fate = Fate::Restored;
        tx.set(self.key.clone(), last.encode());
        tx.set(RESTORED_FROM.key(account.id, account.created.as_millis().cast_unsigned()), self.key.clone());
        Ok(())
    }
}

/// Suspends a closed account that has lost its link. After an undelete, no source could suspend it.
async fn suspend_closed(tx: &mut Transaction, key: &Bytes) -> Result<()> {
    let Some(value) = tx.get(key).await? else { return Ok(()) };
    let mut account = Account::from(AccountRecord::decode(&value)?);
    account.suspend();
    tx.set(key.clone(), AccountRecord::from(&account).encode());
    Ok(())
}

/// Returns the closed account that `last` names, with its key. Earlier releases write no such record, so the
/// address of `old` is searched too.
async fn closed_account(
    tx: &mut Transaction,
    old: &Account,
    last: Option<&LastAccess>,
) -> Result<Option<(Bytes, Account)>> {
    let decode = |value: &Bytes| AccountRecord::decode(value).map(Account::from);
    let id = last.map_or(old.id, |last| last.account);
    if let Some(Fate::Closed(due)) = last.map(|last| last.fate)
        && let Some(key) = tx.get(&RESTORABLE_ACCOUNTS_BY_TIME.key(due, id)).await?
        && let Some(value) = tx.get(&key).await?
    {
        return Ok(Some((key, decode(&value)?)));
    }
    let mut closed = tx.range(restorable_at(old.domain, &old.address), RangeOptions::SNAPSHOT);
    while let Some((key, value)) = closed.next().await? {
        let account = decode(&value)?;
        if account.id == id && (last.is_some() || account.created == old.created) {
            return Ok(Some((key, account)));
        }
    }
    Ok(None)
}
