//! Creates, changes, deletes and lists accounts.

use std::sync::Arc;
use std::time::Duration;

use sterna_storage_kv::record::Record;
use sterna_storage_kv::{KeyRange, RangeOptions, Transaction};
use sterna_storage_types::{
    AccountId, Address, DomainId, DomainName, Error, Result, Secret, Timestamp, boxed,
};

use super::old_server::{self, Placement};
use super::{given_password, pause, revocation};
use crate::change_log;
use crate::domains::domain::{check_not_deleted, domain_in};
use crate::model::{Account, DetailsChange, Domain, Page, PasswordOrigin, PauseScope, ScramKeys};
use crate::records::{AccountRecord, AddressRecord, CacheKey};
use crate::referrers;
use crate::store::{DIRECTORY_IDS_TAKEN, DIRECTORY_PAGE_ITEMS, Directory, PageItems, encode_bounded};
use crate::tables::{
    ACCOUNTS, ADDRESSES, BROWSER_SESSIONS, DOMAIN_ACCOUNTS, DOMAINS, HELD_ACCOUNTS, UNFINISHED_RESTORES,
    UNTOLD_ACCOUNTS, address_of, folded,
};

/// Maximum targets of one alias, and maximum forward addresses of one account. Longer lists need mailing list
/// software.
///
/// Past the limit: the admin API rejects the alias or the forwarding: `413`.
pub(crate) const ALIAS_TARGETS: usize = 500;

/// Properties of a new account.
#[derive(Debug, Clone)]
pub struct NewAccount {
    /// Its address. The domain must exist in the directory.
    pub address: Address,
    /// See [`Account::name`].
    pub name: String,
    /// See [`Account::password_hash`].
    pub password_hash: Option<Secret<String>>,
    /// See [`Account::password_origin`].
    pub password_origin: PasswordOrigin,
    /// See [`Account::quota_octets`]. `None` takes the default of the domain, and 0 is no limit.
    pub quota_octets: Option<u64>,
    /// See [`Account::forward`].
    pub forward: Vec<Address>,
    /// See [`Account::shared`].
    pub shared: bool,
    /// See [`Account::scram`].
    pub scram: Vec<ScramKeys>,
    /// See [`Account::enabled`].
    pub enabled: bool,
    /// What differs from the defaults in its entry of the company's address book.
    pub details: DetailsChange,
    /// Decides [`Account::on_old_server`].
    pub placement: Placement,
}

impl NewAccount {
    /// Returns a new account with this address and defaults for all other properties.
    pub fn at(address: Address) -> Self {
        let name = String::new();
        let password_hash = None;
        let quota_octets = None;
        let forward = Vec::new();
        Self {
            address,
            name,
            password_hash,
            password_origin: PasswordOrigin::Unknown,
            quota_octets,
            forward,
            shared: false,
            scram: Vec::new(),
            enabled: true,
            details: DetailsChange::default(),
            placement: Placement::ByDomain,
        }
    }

    pub(super) fn defaults(&self) -> FromDomain {
        FromDomain { placement: self.placement, takes_quota: self.quota_octets.is_none() }
    }

    pub(crate) fn made(self, id: AccountId, domain: DomainId) -> Account {
        let Self {
            address,
            name,
            password_hash,
            password_origin,
            quota_octets,
            forward,
            shared,
            scram,
            enabled,
            details,
            placement: _,
        } = self;
        let mut new = Account::new(id, domain, address, Timestamp::now());
        details.apply(&mut new);
        let quota_octets = quota_octets.filter(|octets| *octets > 0);
        Account { name, password_hash, password_origin, quota_octets, enabled, forward, shared, scram, ..new }
    }
}

/// What a new account takes from its domain.
#[derive(Clone, Copy)]
pub(super) struct FromDomain {
    placement: Placement,
    takes_quota: bool,
}

impl FromDomain {
    pub(super) async fn apply(
        self,
        tx: &mut Transaction,
        domain: Option<&Domain>,
        account: &mut Account,
    ) -> Result<()> {
        if self.takes_quota {
            account.quota_octets = domain.and_then(|domain| domain.default_quota_octets);
        }
        self.placement.apply(tx, domain.filter(|domain| domain.relay.is_some()), account).await
    }
}

#[boxed]
impl Directory {
    /// Creates an account. Fails with `Exists` if the address is already an account, alias or group.
    ///
    /// Before the account is written, `init_mailboxes` creates the account's data in the other stores, so
    /// that no account is ever visible without its mailboxes. If `init_mailboxes` returns `Exists`, the
    /// account id was used before, and another id is tried. That can happen after the stores were restored to
    /// different points in time. If the node crashes after `init_mailboxes` but before the account is
    /// written, the mailboxes remain, and no account refers to them. Their account id is not reused.
    pub async fn create_account<F>(
        &self,
        new: NewAccount,
        init_mailboxes: impl Fn(AccountId, DomainId) -> F + Send,
    ) -> Result<Arc<Account>>
    where
        F: Future<Output = Result<()>> + Send,
    {
        let defaults = new.defaults();
        let account = self.prepare_account(new, init_mailboxes).await?;
        self.change(async |tx| {
            let mut account = account.clone();
            let domain = DOMAINS.at(account.domain).get(tx).await?.map(Domain::from);
            defaults.apply(tx, domain.as_ref(), &mut account).await?;
            let [address, record] = insert_account(tx, &account).await?;
            change_log::append(tx, vec![address, record, CacheKey::Members(account.domain)]).await
        })
        .await?;
        self.account(account.id).await?.ok_or_else(|| missing(&account.address))
    }

    /// Returns whether a restore has created the account, but has yet to add its scripts and aliases.
    pub async fn is_restore_unfinished(&self, id: AccountId) -> Result<bool> {
        Ok(self.shared.database.begin().get_snapshot(&UNFINISHED_RESTORES.key(id)).await?.is_some())
    }

    /// Records that the account's scripts and aliases are restored.
    pub async fn finish_restore(&self, id: AccountId) -> Result<()> {
        let finish = self.shared.database.run_idempotent(async |tx| {
            UNFINISHED_RESTORES.at(id).clear(tx);
            Ok(())
        });
        finish.await
    }

    /// Checks a new account, assigns its id and creates its mailboxes. Does not write the account.
    pub(crate) async fn prepare_account<F>(
        &self,
        new: NewAccount,
        init_mailboxes: impl Fn(AccountId, DomainId) -> F + Send,
    ) -> Result<Account>
    where
        F: Future<Output = Result<()>> + Send,
    {
        let domain =
            self.shared.database.run(async |tx| domain_of_free_address(tx, &new.address).await).await?;
        let mut account = new.made(AccountId(self.new_id().await?), domain);
        check(&account)?;
        self.withdraw_leftover_rights(&[(domain, &account.address)]).await?;
        let mut tried = 1;
        while let Err(error) = init_mailboxes(account.id, domain).await {
            if !matches!(error, Error::Exists(_)) || tried == DIRECTORY_IDS_TAKEN {
                return Err(error);
            }
            account.id = AccountId(self.new_id().await?);
            tried += 1;
        }
        Ok(account)
    }

    /// Changes an account by calling `update` on it. Changes to the id, domain, address, mail group, creation
    /// time and session epoch are ignored. A change that takes away a way to log in ends all sessions.
    pub async fn update_account(
        &self,
        id: AccountId,
        update: impl Fn(&mut Account) -> Result<()> + Send + Sync,
    ) -> Result<Arc<Account>> {
        self.update_account_erased(id, &update, false).await
    }

    /// Like [`Self::update_account`], for the change of a password that, as its user says, somebody else knows. Ends
    /// all credentials, and pauses all that no administrator has set.
    pub async fn replace_given_password(
        &self,
        id: AccountId,
        update: impl Fn(&mut Account) -> Result<()> + Send + Sync,
    ) -> Result<Arc<Account>> {
        self.update_account_erased(id, &update, true).await
    }

    #[boxed]
    async fn update_account_erased(
        &self,
        id: AccountId,
        update: &(dyn Fn(&mut Account) -> Result<()> + Send + Sync),
        was_given: bool,
    ) -> Result<Arc<Account>> {
        self.change(async |tx| {
            self.write_account_update(tx, id, update, was_given).await?;
            change_log::append(tx, vec![CacheKey::Account(id)]).await
        })
        .await?;
        self.account(id).await?.ok_or_else(|| missing_id(id))
    }

    /// Returns the result of [`Self::update_account`], or its error, and stores nothing.
    pub async fn preview_account(
        &self,
        id: AccountId,
        update: &(dyn Fn(&mut Account) -> Result<()> + Send + Sync),
    ) -> Result<Arc<Account>> {
        Ok(Arc::new(self.write_account_update(&mut self.shared.database.begin(), id, update, false).await?))
    }

    #[boxed]
    async fn write_account_update(
        &self,
        tx: &mut Transaction,
        id: AccountId,
        update: &(dyn Fn(&mut Account) -> Result<()> + Send + Sync),
        was_given: bool,
    ) -> Result<Account> {
        let before: Account = ACCOUNTS.at(id).get(tx).await?.ok_or_else(|| missing_id(id))?.into();
        self.precondition.check("the account", &before)?;
        let mut account = before.clone();
        update(&mut account)?;
        let ends_sessions = revocation::ends_sessions(&before, &account);
        let has_new_password = self.follow_password(&before, &mut account);
        if account.forward != before.forward {
            account.review.forward.retain(|target| !account.forward.contains(target));
            UNTOLD_ACCOUNTS.at(id).mark(tx);
        }
        if account.enabled {
            account.set_left(false);
        }
        account.id = before.id;
        account.domain = before.domain;
        account.address.clone_from(&before.address);
        account.mail_group = before.mail_group;
        account.created = before.created;
        account.address_since = before.address_since;
        account.session_epoch = before.session_epoch;
        account.revocations = before.revocations + u32::from(ends_sessions || has_new_password);
        if was_given {
            account.password_origin = PasswordOrigin::AfterHelpdesk;
            pause::revoke_and_pause(tx, &mut account, PauseScope::Unapproved).await?;
        } else if has_new_password {
            given_password::end_with_password(tx, before.password_origin, &mut account).await?;
        }
        if ends_sessions {
            account.session_epoch += 1;
            tx.clear_range(BROWSER_SESSIONS.of(id).range());
        }
        account.drop_old_scram_keys();
        check(&account)?;
        old_server::check_change(tx, before.on_old_server, &account).await?;
        referrers::reindex(tx, &ACCOUNTS.key(id), &before.targets(), &account.targets());
        tx.set(ACCOUNTS.key(id), encode_bounded(&AccountRecord::from(&account))?);
        Ok(account)
    }

    /// Ends the account's locks after wrong passwords. Fails with `Invalid` within `pause` after its last unlock.
    pub async fn unlock_account(&self, id: AccountId, pause: Duration) -> Result<()> {
        let now = self.shared.database.now().await?;
        let unlock = |account: &mut Account| {
            // A retry after an unknown result may find its own time.
            if account.unlocked.is_some_and(|last| last != now && now.since(last) < pause) {
                return Err(Error::Invalid(
                    "this account was unlocked recently: wait until its lock ends".into(),
                ));
            }
            account.unlocked = Some(now);
            Ok(())
        };
        self.update_account(id, unlock).await.map(drop)
    }

    /// Marks an account as under a legal hold, or removes the mark. The mark is needed because directory
    /// transactions cannot read the hold itself, which is in the mail store. Fails with `NotFound` if there
    /// is no such account.
    pub async fn mark_held(&self, id: AccountId, is_held: bool) -> Result<()> {
        let mark = self.shared.database.run_idempotent(async |tx| {
            check_exists(tx, id).await?;
            match is_held {
                true => HELD_ACCOUNTS.at(id).set(tx, &()),
                false => HELD_ACCOUNTS.at(id).clear(tx),
            }
            Ok(())
        });
        mark.await
    }

    /// Lists the accounts of a domain, sorted by local part, starting after the case-folded local part
    /// `after`.
    pub async fn accounts(
        &self,
        domain: &DomainName,
        after: Option<&str>,
        limit: usize,
    ) -> Result<Page<Arc<Account>>> {
        let id = domain_in(&mut self.shared.database.begin(), domain).await?;
        let items = PageItems {
            count_addresses: |account: &Arc<Account>| account.forward.len(),
            record_key: |value| match AddressRecord::decode(value) {
                Ok(AddressRecord::Account(id)) => Some(ACCOUNTS.key(AccountId(id))),
                _ => None,
            },
        };
        self.page_with_addresses(ADDRESSES.of(id).after(after), limit, items, async |tx, entry, value| {
            let AddressRecord::Account(id) = AddressRecord::decode(value)? else { return Ok(None) };
            let value = tx.get_snapshot(&ACCOUNTS.key(AccountId(id))).await?;
            let Some(value) = value else { return Ok(None) };
            let account = Arc::new(AccountRecord::decode(&value)?.into());
            Ok(Some((ADDRESSES.parse(entry)?.1, account)))
        })
        .await
    }

    /// Lists the accounts of all domains, lowest id first, starting after `after`.
    pub async fn accounts_by_id(&self, after: Option<AccountId>, limit: usize) -> Result<Vec<Account>> {
        self.records::<AccountRecord, _>(ACCOUNTS.after(after), limit).await
    }

    /// Lists the ids of the accounts of some domains, lowest first, starting after `after`.
    pub async fn account_ids_of(
        &self,
        domains: &[DomainId],
        after: Option<AccountId>,
        limit: usize,
    ) -> Result<Vec<AccountId>> {
        let mut ids = Vec::new();
        for domain in domains {
            let options = RangeOptions { limit: Some(limit), ..RangeOptions::SNAPSHOT };
            let mut tx = self.shared.database.begin();
            for (key, _) in tx.range(DOMAIN_ACCOUNTS.of(*domain).after(after), options).collect().await? {
                ids.push(DOMAIN_ACCOUNTS.parse(&key)?.1);
            }
            ids.sort_unstable_by_key(|id| id.0);
            ids.truncate(limit);
        }
        Ok(ids)
    }

    /// Returns the first records of a range.
    pub(crate) async fn records<R: Record + Into<T>, T>(
        &self,
        range: KeyRange,
        limit: usize,
    ) -> Result<Vec<T>> {
        let limit = Some(limit.clamp(1, DIRECTORY_PAGE_ITEMS));
        let mut tx = self.shared.database.begin();
        let options = RangeOptions { limit, snapshot: true, ..RangeOptions::default() };
        let entries = tx.range(range, options).collect().await?;
        entries.iter().map(|(_, value)| R::decode(value).map(Into::into)).collect()
    }
}

/// Writes a new account; on an error, writes nothing. Returns the affected cache keys. The caller must add
/// the key for the domain's list of accounts (`CacheKey::Members`). Fails with `NotFound` if the domain was
/// deleted, or replaced by a new domain with the same name.
pub(crate) async fn insert_account(tx: &mut Transaction, account: &Account) -> Result<[CacheKey; 2]> {
    let id = account.id;
    let domain = account.domain;
    if domain_in(tx, account.address.domain()).await? != domain {
        let text = format!("domain {} (deleted or replaced meanwhile)", account.address.domain());
        return Err(Error::NotFound(text.into()));
    }
    let value = encode_bounded(&AccountRecord::from(account))?;
    let touched = claim_address(tx, domain, &account.address, &AddressRecord::Account(id.0)).await?;
    tx.set(ACCOUNTS.key(id), value);
    referrers::reindex(tx, &ACCOUNTS.key(id), &[], &account.targets());
    DOMAIN_ACCOUNTS.at(domain, id).set(tx, &());
    Ok([touched, CacheKey::Account(id)])
}

/// Assigns an address of the domain to an account, alias or group, and returns the affected cache key. Fails
/// with `Exists` if an account, alias or group already has the address. If the address is a relay recipient
/// (its mailbox is on another server), `record` replaces the relay recipient's record.
pub(crate) async fn claim_address(
    tx: &mut Transaction,
    domain: DomainId,
    address: &Address,
    record: &AddressRecord,
) -> Result<CacheKey> {
    check_not_deleted(tx, domain, address.domain()).await?;
    let at = address_of(domain, address).key();
    if is_taken(tx.get(&at).await?)? {
        return Err(taken(address));
    }
    tx.set(at, encode_bounded(record)?);
    Ok(CacheKey::Address(domain, folded(address.local_part())))
}

/// Returns the domain of an unused address. Fails with `Exists` if the address is an account, alias or group.
async fn domain_of_free_address(tx: &mut Transaction, address: &Address) -> Result<DomainId> {
    let domain = domain_in(tx, address.domain()).await?;
    match is_taken(tx.get(&address_of(domain, address).key()).await?)? {
        true => Err(taken(address)),
        false => Ok(domain),
    }
}

/// Returns whether an address with this record is in use by an account, alias or group.
fn is_taken(record: Option<bytes::Bytes>) -> Result<bool> {
    let record = record.map(|value| AddressRecord::decode(&value)).transpose()?;
    Ok(matches!(record, Some(AddressRecord::Account(_) | AddressRecord::Alias(..) | AddressRecord::Group(_))))
}

/// Checks that the account still exists, before something is stored for it.
pub(crate) async fn check_exists(tx: &mut Transaction, account: AccountId) -> Result<()> {
    match tx.get(&ACCOUNTS.key(account)).await? {
        Some(_) => Ok(()),
        None => Err(missing_id(account)),
    }
}

/// Returns the error for an attempt to delete an account that is under a legal hold.
pub fn held_error(address: &Address) -> Error {
    let text = format!(
        "{address} is under a legal hold: an administrator of the server or the role legal must release it first"
    );
    Error::Invalid(text.into())
}

fn taken(address: &Address) -> Error {
    Error::Exists(format!("address {address}").into())
}

pub(crate) fn check(account: &Account) -> Result<()> {
    account.check_settings()?;
    if account.shared && account.password_hash.is_some() {
        return Err(Error::Invalid("a shared mailbox has no password: members use their own logins".into()));
    }
    if account.room && !account.shared {
        return Err(Error::Invalid("only a shared mailbox can be a room".into()));
    }
    check_targets(&account.address, &account.forward)
}

/// Checks an alias's targets or an account's forward addresses. Fails with `TooLarge` if there are too many,
/// and with `Invalid` if they include `from`.
pub fn check_targets(from: &Address, targets: &[Address]) -> Result<()> {
    if targets.len() > ALIAS_TARGETS {
        let is = targets.len();
        let most = ALIAS_TARGETS;
        return Err(Error::TooLarge(format!("{is} targets, at most {most}").into()));
    }
    match targets.iter().any(|target| target.lookup_key() == from.lookup_key()) {
        true => Err(Error::Invalid(format!("{from} forwards to itself").into())),
        false => Ok(()),
    }
}

fn missing_id(id: AccountId) -> Error {
    Error::NotFound(format!("account {id}").into())
}

pub(crate) fn missing(address: &Address) -> Error {
    Error::NotFound(format!("account {address}").into())
}
