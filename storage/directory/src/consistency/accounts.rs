//! Gives each account one state, its record and its address, and tells the mail store about them.

use std::collections::BTreeMap;

use bytes::Bytes;
use sterna_storage_kv::consistency::{Fault, Inspection, Lost, Subject};
use sterna_storage_kv::record::Record;
use sterna_storage_types::{AccountId, Address, DomainId, DomainName, Result, boxed};

use super::domains;
use crate::model::Account;
use crate::records::{AccountRecord, AddressRecord, Fate};
use crate::tables::{
    ACCOUNTS, ADDRESSES, ADMIN_ROLES, API_TOKEN_HASHES, APP_PASSWORD_HASHES, BROWSER_SESSIONS,
    DELETED_ACCOUNTS, HELD_ACCOUNTS, KEY_USERS, LAST_ACCESSES, LOGIN_LINKS, PASSWORD_LINKS,
    RECOVERY_ADDRESSES, RESTORABLE_ACCOUNTS, SECOND_FACTORS, address_of,
};

/// What the directory knows about the id of an account.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Presence {
    /// The account exists in this domain.
    Open(DomainId),
    /// It is deleted from this domain, and can be undeleted.
    Closed(DomainId),
    /// It is deleted for good, and the mail store is yet to learn that.
    Deleted,
    /// It is deleted for good.
    Purged,
    /// Nothing.
    Unknown,
}

/// The accounts of a directory whose domains and accounts are inspected.
pub struct Roster {
    /// The accounts that can be undeleted, each with its key. No table finds them by id.
    closed: BTreeMap<AccountId, (DomainId, Bytes)>,
    /// The highest id that is known to be assigned.
    pub(super) highest_id: u64,
}

#[boxed]
impl Roster {
    /// Inspects the domains and the accounts. [`inspect_dependents`](super::inspect_dependents) must follow.
    pub async fn inspect(config: &mut Inspection<'_>) -> Result<Self> {
        let mut roster = Self { closed: BTreeMap::new(), highest_id: domains::inspect(config).await? };
        roster.inspect_closed(config).await?;
        let mut accounts = ACCOUNTS.rows();
        while let Some((key, id, record)) = accounts.next(config).await? {
            match config.has(&DELETED_ACCOUNTS.key(id)).await? {
                true => config.remove(key, None),
                false => place(config, record.into()).await?,
            }
        }
        let mut addresses = ADDRESSES.rows();
        while let Some((key, (domain, local_part), record)) = addresses.next(config).await? {
            let AddressRecord::Account(id) = record else { continue };
            let id = AccountId(id);
            if roster.presence(config, id).await? == Presence::Unknown {
                let name = domains::ensure(config, domain, None).await?;
                roster.adopt(config, id, domain, format!("{local_part}@{name}").parse().ok()).await?;
            }
            if !has_address(config, id, &key).await? {
                config.lose(key);
            }
        }
        config.flush().await?;
        Ok(roster)
    }

    async fn inspect_closed(&mut self, config: &mut Inspection<'_>) -> Result<()> {
        let mut restorable = RESTORABLE_ACCOUNTS.rows();
        while let Some((key, (domain, _, due, id), _)) = restorable.next(config).await? {
            if config.has(&DELETED_ACCOUNTS.key(id)).await? {
                config.remove(key, None);
            } else if let Some(record) = config.get(ACCOUNTS.at(id)).await? {
                // Either record may be the stale one. A suspended account keeps its mail, and grants nothing.
                config.remove(key, None);
                store_suspended(config, record.into(), Fault::Wrong);
            } else if let Some(other) = self.closed.insert(id, (domain, key.clone())) {
                let is_latest = RESTORABLE_ACCOUNTS.parse(&other.1)?.2 <= due;
                config.remove(if is_latest { other.1.clone() } else { key }, None);
                if !is_latest {
                    self.closed.insert(id, other);
                }
            }
        }
        Ok(())
    }

    /// Returns what is known about an id.
    pub async fn presence(&self, config: &mut Inspection<'_>, id: AccountId) -> Result<Presence> {
        if let Some(record) = config.get(ACCOUNTS.at(id)).await? {
            return Ok(Presence::Open(Account::from(record).domain));
        }
        if let Some((domain, _)) = self.closed.get(&id) {
            return Ok(Presence::Closed(*domain));
        }
        if config.has(&DELETED_ACCOUNTS.key(id)).await? {
            return Ok(Presence::Deleted);
        }
        let last = LAST_ACCESSES.rows_in(LAST_ACCESSES.of(id).range()).next(config).await?;
        let is_purged = last.is_some_and(|(_, _, last)| last.account == id && last.fate == Fate::Purged);
        Ok(if is_purged { Presence::Purged } else { Presence::Unknown })
    }

    /// Returns the first open or closed account after `after`.
    pub async fn next(&self, config: &mut Inspection<'_>, after: Option<u64>) -> Result<Option<u64>> {
        let open = config.next_id(&[ACCOUNTS.all().begin], after).await?;
        let least = AccountId(after.map_or(0, |after| after.saturating_add(1)));
        let closed = self.closed.range(least..).next().map(|(id, _)| id.0).filter(|id| Some(*id) > after);
        Ok(open.into_iter().chain(closed).min())
    }

    /// Records that an id of an account, domain or group is assigned.
    pub fn note_id(&mut self, id: u64) {
        self.highest_id = self.highest_id.max(id);
    }

    /// Gives an unknown account a record again: suspended, and without credentials or a role.
    pub async fn adopt(
        &mut self,
        config: &mut Inspection<'_>,
        id: AccountId,
        domain: DomainId,
        address: Option<Address>,
    ) -> Result<()> {
        self.note_id(id.0.max(domain.0));
        let name = domains::ensure(config, domain, address.as_ref().map(Address::domain)).await?;
        let address = address.unwrap_or_else(|| fallback_address(id, &name));
        let mut account = Account::new(id, domain, address, config.now().await?);
        // What has ended its sessions or its role may be lost with the record.
        let credentials = [
            ADMIN_ROLES.schema(),
            BROWSER_SESSIONS.schema(),
            APP_PASSWORD_HASHES.schema(),
            API_TOKEN_HASHES.schema(),
            PASSWORD_LINKS.schema(),
            LOGIN_LINKS.schema(),
            RECOVERY_ADDRESSES.schema(),
            SECOND_FACTORS.schema(),
        ];
        for range in credentials.map(|table| table.owned_range(id.0)).into_iter().flatten() {
            config.clear_range(range).await?;
        }
        account.suspend();
        store_suspended(config, account.clone(), Fault::Missing);
        place(config, account).await
    }

    /// Returns whether an account is marked as being under a legal hold.
    pub async fn is_held(config: &mut Inspection<'_>, id: AccountId) -> Result<bool> {
        config.has(&HELD_ACCOUNTS.key(id)).await
    }

    /// Requires the mark of a legal hold.
    pub async fn require_hold(config: &mut Inspection<'_>, id: AccountId) -> Result<()> {
        config.require(HELD_ACCOUNTS.at(id).pair(&())).await
    }

    /// Keeps the keys of `domain` for as long as those of `user`, without a finding: a chain of moves does that too.
    pub fn keep_keys(config: &mut Inspection<'_>, domain: DomainId, user: DomainId) {
        config.set(KEY_USERS.at(domain, user), &());
    }
}

/// Gives an account its address in its domain. If something else has it, this one is suspended under another.
async fn place(config: &mut Inspection<'_>, account: Account) -> Result<()> {
    let Account { id, domain, .. } = account;
    let name = domains::ensure(config, domain, Some(account.address.domain())).await?;
    let mut key = address_of(domain, &account.address).key();
    let is_taken = match config.get(address_of(domain, &account.address)).await? {
        Some(AddressRecord::Account(other)) => {
            other != id.0 && has_address(config, AccountId(other), &key).await?
        }
        // Unless the address is known to be stale, the account may be, and must not get the mail of others.
        Some(AddressRecord::Alias(..) | AddressRecord::Group(_)) if !config.has_gap_at(&key) => true,
        Some(AddressRecord::Alias(..) | AddressRecord::Group(_)) => {
            config.lose(key.clone());
            false
        }
        Some(AddressRecord::Relayed) | None => false,
    };
    if is_taken || *account.address.domain() != name {
        let moved = format!("{}@{name}", account.address.local_part()).parse().ok().filter(|_| !is_taken);
        let address = moved.unwrap_or_else(|| fallback_address(id, &name));
        key = address_of(domain, &address).key();
        store_suspended(config, Account { address, ..account }, Fault::Wrong);
    }
    config.require((key, AddressRecord::Account(id.0).encode())).await
}

/// Returns whether an account's record has the address with this key.
pub(super) async fn has_address(config: &mut Inspection<'_>, id: AccountId, key: &[u8]) -> Result<bool> {
    let account = config.get(ACCOUNTS.at(id)).await?.map(Account::from);
    Ok(account.is_some_and(|account| address_of(account.domain, &account.address).key() == key))
}

fn fallback_address(id: AccountId, name: &DomainName) -> Address {
    let within = |name: &str| format!("recovered-{id}@{name}").parse();
    within(name.as_str()).or_else(|_| within("recovered.invalid")).expect("a valid address")
}

/// The record may be that of a former holder, whose password must not work once the account is enabled.
fn store_suspended(config: &mut Inspection<'_>, mut account: Account, fault: Fault) {
    account.suspend();
    account.password_hash = None;
    account.temporary_password = None;
    account.drop_old_scram_keys();
    let loss = Lost::Account.of(Subject::Account(account.id));
    config.replace(ACCOUNTS.at(account.id), &AccountRecord::from(&account), fault, loss);
}
