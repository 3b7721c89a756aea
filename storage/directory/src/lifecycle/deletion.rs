//! Deletes accounts. A closed account can be restored for some time. An account that is deleted for good is
//! listed until the mail store has begun to remove its mail.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::{Pager, RangeOptions, Transaction};
use sterna_storage_types::{AccountId, Address, DomainId, DomainName, Error, Result, Timestamp, boxed};

use super::{closed, last_access};
use crate::accounts::account::{held_error, insert_account};
use crate::accounts::{old_server, revocation};
use crate::domains::domain::domain_in;
use crate::domains::left_addresses;
use crate::groups::group_references::Spellings;
use crate::linked::Linked;
use crate::model::{Account, DeletedAccount, Page};
use crate::records::{AccountRecord, AddressRecord, CacheKey, DeletedAccountRecord, Fate, PurgedAccount};
use crate::store::{DIRECTORY_PAGE, Directory};
use crate::tables::{
    ACCOUNTS, ACTIVE_ACCOUNT_SCRIPTS, DELETED_ACCOUNTS, DOMAIN_ACCOUNTS, FORMER_ADDRESSES, FORMER_PLACES,
    HELD_ACCOUNTS, LAST_ACCESSES, LOGIN_LINKS, PASSWORD_LINKS, PERSONAL_ALIASES_BY_OWNER, PURGED_ACCOUNTS,
    RESTORABLE_ACCOUNTS, RESTORABLE_ACCOUNTS_BY_TIME, SECOND_FACTORS, UNFINISHED_RESTORES,
    UNSETTLED_ACCOUNTS, address_of, folded, restorable_account, restorable_at, scripts_of,
};
use crate::{change_log, links, referrers};

/// How long a deleted account can be restored: as long as a deleted message.
///
/// Past the limit: the account and its mail are removed permanently.
pub const ACCOUNT_RETENTION: Duration = Duration::from_secs(14 * 24 * 60 * 60);

/// A deleted account that can still be restored.
#[derive(Debug, Clone)]
pub struct RestorableAccount {
    /// Its id, which it keeps when it is restored.
    pub id: AccountId,
    /// Its former address, which may now belong to another account.
    pub address: Address,
    /// The person's name.
    pub name: String,
    /// When it is deleted for good, by the wall clock.
    pub expires: Timestamp,
    /// Whether it would come back suspended: it was so, or its user has left its source.
    pub is_suspended: bool,
    /// Whether it is a shared mailbox.
    pub is_shared: bool,
    /// The domain of its address.
    pub domain: DomainId,
    /// When it is deleted for good, by the store clock.
    due: Timestamp,
}

impl RestorableAccount {
    /// Decodes a stored account. `now` is the time of the store clock.
    async fn read(tx: &mut Transaction, key: &[u8], value: &[u8], now: Timestamp) -> Result<Self> {
        let Account { id, address, name, domain, enabled, shared, .. } = AccountRecord::decode(value)?.into();
        let is_suspended = !enabled || (!shared && links::inactive_link(tx, id).await?.is_some());
        let due = RESTORABLE_ACCOUNTS.parse(key)?.2;
        let expires = Timestamp::now().plus(due.since(now));
        Ok(Self { id, address, name, expires, is_suspended, is_shared: shared, domain, due })
    }

    fn key(&self) -> Bytes {
        restorable_account(self.domain, &self.address, self.due, self.id).key()
    }

    fn cursor(&self) -> String {
        format!("{}.{}.{}", self.due.as_millis(), self.id.0, self.address)
    }
}

/// Returns the key that a [`RestorableAccount::cursor`] stands for.
fn key_of_cursor(domain: DomainId, cursor: &str) -> Option<Bytes> {
    let mut parts = cursor.splitn(3, '.');
    let due = Timestamp::from_millis(parts.next()?.parse().ok()?);
    let id = AccountId(parts.next()?.parse().ok()?);
    Some(restorable_account(domain, &parts.next()?.parse().ok()?, due, id).key())
}

#[boxed]
impl Directory {
    /// Deletes an account for good: it no longer accepts mail or logins, and its address is free. Until its
    /// mail is removed, [`Directory::deleted_accounts`] lists the account. Fails with `Invalid` if the account
    /// is under a legal hold (see [`Directory::mark_held`]).
    pub async fn delete_account(&self, id: AccountId) -> Result<()> {
        self.change(async |tx| {
            let (account, touched) = self.remove_account(tx, id).await?;
            last_access::record_deletion(tx, &account, Fate::Purged).await?;
            erase(tx, account).await?;
            change_log::append(tx, touched).await
        })
        .await
    }

    /// Like [`Directory::delete_account`], and removes the account from groups, and puts the placeholder in the places
    /// that have led to it. They may be in other domains, which outlast its own.
    pub async fn delete_account_with_domain(&self, account: &Account) -> Result<()> {
        self.bypass_former_addresses(account).await?;
        let mut places =
            self.places_in_groups(&Spellings::new(self, account.domain, &account.address)).await?;
        places.retain(|place| place.domain != account.domain);
        self.replace_places(&places, None).await?;
        self.delete_account(account.id).await?;
        self.vacate_targets(account).await.map(drop)
    }

    /// Precedes a deletion, which forgets the account's former addresses.
    async fn bypass_former_addresses(&self, account: &Account) -> Result<()> {
        for former in self.former_addresses(account).await? {
            let domain = self.domain(former.domain()).await?;
            if domain.is_some_and(|domain| !self.separates(domain.id, account.domain)) {
                self.bypass_former_address(&former).await?;
            }
        }
        Ok(())
    }

    /// Like [`Directory::delete_account`], but keeps the account's mail, settings, password, second factor and
    /// scripts for [`ACCOUNT_RETENTION`].
    pub async fn close_account(&self, id: AccountId) -> Result<()> {
        if let Some(account) = self.account(id).await? {
            self.bypass_former_addresses(&account).await?;
        }
        self.change(async |tx| {
            let (account, touched) = self.remove_account(tx, id).await?;
            let due = tx.now().await?.plus(ACCOUNT_RETENTION);
            last_access::record_deletion(tx, &account, Fate::Closed(due)).await?;
            let key = restorable_account(account.domain, &account.address, due, id).key();
            closed::write(tx, &key, &account).await?;
            tx.set(RESTORABLE_ACCOUNTS_BY_TIME.key(due, id), key);
            UNSETTLED_ACCOUNTS.at(id).mark(tx);
            change_log::append(tx, touched).await
        })
        .await
    }

    /// Removes an account with its role, sessions, app passwords and tokens. Returns the account and the
    /// affected cache keys.
    async fn remove_account(&self, tx: &mut Transaction, id: AccountId) -> Result<(Account, Vec<CacheKey>)> {
        let missing = || Error::NotFound(format!("account {id}").into());
        let mut account: Account = ACCOUNTS.at(id).get(tx).await?.ok_or_else(missing)?.into();
        self.precondition.check("the account", &account)?;
        if HELD_ACCOUNTS.at(id).exists(tx).await? {
            return Err(held_error(&account.address));
        }
        let domain = account.domain;
        ACCOUNTS.at(id).clear(tx);
        referrers::reindex(tx, &ACCOUNTS.key(id), &account.targets(), &[]);
        // Its mailbox on the old server remains, and still gets its mail.
        match account.on_old_server {
            true => address_of(domain, &account.address).set(tx, &AddressRecord::Relayed),
            false => address_of(domain, &account.address).clear(tx),
        }
        left_addresses::record(tx, domain, &account.address, id).await?;
        DOMAIN_ACCOUNTS.at(domain, id).clear(tx);
        revocation::end_with_deletion(tx, &mut account);
        tx.clear_range(FORMER_ADDRESSES.of(id).range());
        let address = CacheKey::Address(domain, folded(account.address.local_part()));
        Ok((account, vec![address, CacheKey::Account(id), CacheKey::Members(domain)]))
    }

    /// Lists the restorable accounts of a domain, sorted by local part and then by time.
    pub async fn restorable_accounts(
        &self,
        domain: &DomainName,
        after: Option<&str>,
        limit: usize,
    ) -> Result<Page<RestorableAccount>> {
        let domain = domain_in(&mut self.shared.database.begin(), domain).await?;
        let invalid = || Error::Invalid("after: not a cursor of this list".into());
        let after = after.map(|cursor| key_of_cursor(domain, cursor).ok_or_else(invalid)).transpose()?;
        let now = self.shared.database.now().await?;
        self.page(
            RESTORABLE_ACCOUNTS.of(domain).range().after(after.as_deref()),
            limit,
            async move |tx, key, value| {
                let account = RestorableAccount::read(tx, key, value, now).await?;
                Ok(Some((account.cursor(), account)))
            },
        )
        .await
    }

    /// Returns a restorable account that had this address: the one with `id`, or else the one that was deleted
    /// last. Fails with `NotFound` if there is none.
    pub async fn restorable_account(
        &self,
        address: &Address,
        id: Option<AccountId>,
    ) -> Result<RestorableAccount> {
        let missing = || Error::NotFound(format!("deleted account {address}").into());
        let domain = self.domain(address.domain()).await?.ok_or_else(missing)?.id;
        let mut tx = self.shared.database.begin();
        let now = tx.now().await?;
        let options = RangeOptions { reverse: true, ..RangeOptions::SNAPSHOT };
        let (key, value) = {
            let mut records = tx.range(restorable_at(domain, address), options);
            loop {
                let (key, value) = records.next().await?.ok_or_else(missing)?;
                let found = Account::from(AccountRecord::decode(&value)?).id;
                if id.is_none_or(|id| id == found) {
                    break (key, value);
                }
            }
        };
        RestorableAccount::read(&mut tx, &key, &value, now).await
    }

    /// Restores a closed account; suspended, if its user has left its source. Fails with `Exists` if its address is in use again.
    pub async fn reopen_account(&self, closed: &RestorableAccount) -> Result<Arc<Account>> {
        self.reopen(closed, false).await
    }

    /// Like [`Self::reopen_account`], but the account comes back suspended, without forwarding and without an
    /// active script. So its former user can neither log in nor get its new mail.
    pub async fn reopen_suspended(&self, closed: &RestorableAccount) -> Result<Arc<Account>> {
        self.reopen(closed, true).await
    }

    async fn reopen(&self, closed: &RestorableAccount, is_suspended: bool) -> Result<Arc<Account>> {
        let missing = || Error::NotFound(format!("deleted account {}", closed.address).into());
        if !self.is_assigned(&closed.address).await? {
            self.withdraw_leftover_rights(&[(closed.domain, &closed.address)]).await?;
        }
        self.change(async |tx| {
            let mut account = take_restorable(tx, closed.key()).await?.ok_or_else(missing)?;
            account.address_since = Some(Timestamp::now());
            if is_suspended {
                account.suspend();
                account.forward.clear();
                ACTIVE_ACCOUNT_SCRIPTS.at(account.id).clear(tx);
            }
            links::suspend_if_inactive(tx, &mut account).await?;
            old_server::follow_domain(tx, &mut account).await?;
            let [address, record] = insert_account(tx, &account).await?;
            UNSETTLED_ACCOUNTS.at(account.id).mark(tx);
            change_log::append(tx, vec![address, record, CacheKey::Members(account.domain)]).await
        })
        .await?;
        let account = self.account(closed.id).await?.ok_or_else(missing)?;
        self.regain_targets(&account).await?;
        Ok(account)
    }

    /// Deletes a closed account for good. Fails with `NotFound` if it was restored or purged meanwhile.
    pub async fn purge_account(&self, closed: &RestorableAccount) -> Result<()> {
        self.purge(closed.key()).await
    }

    /// Deletes for good the closed accounts that have expired at `now`, by the store clock.
    pub async fn purge_expired_accounts(&self, now: Timestamp) -> Result<()> {
        let mut pager = Pager::new(RESTORABLE_ACCOUNTS_BY_TIME.prefix().through(now), DIRECTORY_PAGE);
        while let Some(entries) = pager.next(&self.shared.database).await? {
            for (_, key) in entries {
                match self.purge(key).await {
                    Ok(()) | Err(Error::NotFound(_)) => {}
                    Err(error) => return Err(error),
                }
            }
        }
        Ok(())
    }

    async fn purge(&self, key: Bytes) -> Result<()> {
        self.change(async |tx| {
            let account = take_restorable(tx, key.clone()).await?;
            let account = account.ok_or_else(|| Error::NotFound("deleted account".into()))?;
            let touched = vec![CacheKey::Account(account.id), CacheKey::Members(account.domain)];
            last_access::record_purge(tx, &account).await?;
            erase(tx, account).await?;
            change_log::append(tx, touched).await
        })
        .await
    }

    /// Lists the deleted accounts whose mail has yet to be removed, lowest id first, starting after `after`.
    pub async fn deleted_accounts(
        &self,
        after: Option<AccountId>,
        limit: usize,
    ) -> Result<Vec<DeletedAccount>> {
        self.records::<DeletedAccountRecord, _>(DELETED_ACCOUNTS.after(after), limit).await
    }

    /// Lists the accounts that were deleted for good, lowest id first, starting after `after`. It lacks those that a
    /// release before 2.0 has purged.
    pub async fn purged_accounts(
        &self,
        after: Option<AccountId>,
        limit: usize,
    ) -> Result<Vec<PurgedAccount>> {
        self.records::<PurgedAccount, _>(PURGED_ACCOUNTS.after(after), limit).await
    }

    /// Removes a deleted account's record and personal aliases. Call this once all of the account's mail has
    /// been removed.
    pub async fn forget_deleted_account(&self, id: AccountId) -> Result<()> {
        self.delete_all_indexed(PERSONAL_ALIASES_BY_OWNER.of(id).range()).await?;
        self.shared.database.clear_range_in_batches(FORMER_PLACES.of(id).range()).await?;
        self.shared
            .database
            .run(async |tx| {
                DELETED_ACCOUNTS.at(id).clear(tx);
                UNFINISHED_RESTORES.at(id).clear(tx);
                // An older release leaves these keys behind when it deletes an account.
                HELD_ACCOUNTS.at(id).clear(tx);
                PASSWORD_LINKS.at(id).clear(tx);
                LOGIN_LINKS.at(id).clear(tx);
                tx.clear_range(FORMER_ADDRESSES.of(id).range());
                Ok(())
            })
            .await
    }
}

/// Removes the record of a restorable account with its index entry, and returns the account.
async fn take_restorable(tx: &mut Transaction, key: Bytes) -> Result<Option<Account>> {
    let Some(value) = tx.get(&key).await? else { return Ok(None) };
    let account = Account::from(AccountRecord::decode(&value)?);
    RESTORABLE_ACCOUNTS_BY_TIME.at(RESTORABLE_ACCOUNTS.parse(&key)?.2, account.id).clear(tx);
    referrers::write(tx, key, None).await?;
    Ok(Some(account))
}

/// Deletes what a closed account still has in the directory, and lists the account for the removal of its mail.
async fn erase(tx: &mut Transaction, account: Account) -> Result<()> {
    let (first, created) = LAST_ACCESSES.parse(&last_access::key_of(tx, &account).await?)?;
    let original = (first, Timestamp::from_millis(created.cast_signed()));
    let Account { id, domain, address, .. } = account;
    crate::scim::erase_user_of(tx, id).await?;
    referrers::clear_range(tx, scripts_of(id.into()).range()).await?;
    ACTIVE_ACCOUNT_SCRIPTS.at(id).clear(tx);
    SECOND_FACTORS.at(id).clear(tx);
    links::unlink(tx, Linked::Account(id)).await?;
    let purged = tx.now().await?;
    let purge = PurgedAccount { id, domain, address, original, purged, date: Timestamp::now() };
    PURGED_ACCOUNTS.at(id).set(tx, &purge);
    let deleted = DeletedAccount { id, domain, address: purge.address, deleted: purged };
    DELETED_ACCOUNTS.at(id).set(tx, &DeletedAccountRecord::from(&deleted));
    Ok(())
}
