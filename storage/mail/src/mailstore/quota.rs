//! Storage usage and quota of accounts and domains. Every transaction keeps the usage exact.

use sterna_storage_directory::{Account, Directory};
use sterna_storage_kv::{RangeOptions, Read, Transaction};
use sterna_storage_types::{AccountId, DomainId, Error, Result, boxed};

use super::keys;

/// Storage that an account uses.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Usage {
    /// Octets of all messages, excluding expunged messages.
    pub octets: u64,
    /// Number of messages.
    pub messages: u64,
}

impl Usage {
    pub(super) async fn read(tx: &mut Transaction, account: AccountId) -> Result<Self> {
        tx.read_ahead(|| [keys::usage_messages(account)]);
        let octets = read_number(tx, &keys::usage_octets(account)).await?;
        let messages = read_number(tx, &keys::usage_messages(account)).await?;
        Ok(Self { octets, messages })
    }
}

/// The quota that a call must respect; `None` is unlimited. Concurrent calls can together exceed a limit. The
/// excess is at most the size of the messages that they add.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Quota {
    /// Maximum octets of the account.
    pub account_octets: Option<u64>,
    /// Maximum octets of all accounts of the domain together.
    pub domain_octets: Option<u64>,
}

#[boxed]
impl Quota {
    /// Returns the limits for a copy into the Trash of the same account, which is how programs without MOVE
    /// delete. They are twice as high, so that all mail can be deleted at once. Such a copy shares its body.
    pub fn for_copy_to_trash(self) -> Self {
        let twice = |octets: u64| octets.saturating_mul(2);
        Self { account_octets: self.account_octets.map(twice), domain_octets: self.domain_octets.map(twice) }
    }

    /// Returns the limits of an account and its domain.
    pub async fn of(directory: &Directory, account: &Account) -> Result<Self> {
        let domain = directory.domain_by_id(account.domain).await?;
        Ok(Self {
            account_octets: account.quota_octets,
            domain_octets: domain.and_then(|domain| domain.quota_octets),
        })
    }
}

/// The remaining quota: the caller's limits minus the usage at the transaction's version.
pub(super) struct QuotaHeadroom {
    account_octets: Option<u64>,
    domain_octets: Option<u64>,
}

impl QuotaHeadroom {
    pub(super) async fn read(
        tx: &mut Transaction,
        account: AccountId,
        domain: DomainId,
        limits: Quota,
    ) -> Result<Self> {
        tx.read_ahead(|| limits.domain_octets.map(|_| Read::range(keys::domain_usages(domain))));
        let mut room = Self { account_octets: None, domain_octets: None };
        if let Some(limit) = limits.account_octets {
            let used = read_number(tx, &keys::usage_octets(account)).await?;
            room.account_octets = Some(limit.saturating_sub(used));
        }
        if let Some(limit) = limits.domain_octets {
            room.domain_octets = Some(limit.saturating_sub(domain_octets(tx, domain).await?));
        }
        Ok(room)
    }

    /// Deducts the octets of messages that were already accepted, without checking the remaining quota.
    pub(super) fn deduct(&mut self, octets: u64) {
        for room in [&mut self.account_octets, &mut self.domain_octets] {
            *room = room.map(|room| room.saturating_sub(octets));
        }
    }

    /// Deducts octets. If the remaining quota is too small, fails with `OverQuota` and deducts nothing.
    pub(super) fn reserve(&mut self, octets: u64) -> Result<()> {
        let left = |room: Option<u64>, whose: &'static str| match room {
            Some(room) if room < octets => Err(Error::OverQuota(whose.into())),
            room => Ok(room.map(|room| room - octets)),
        };
        let account = left(self.account_octets, "account")?;
        self.domain_octets = left(self.domain_octets, "domain")?;
        self.account_octets = account;
        Ok(())
    }
}

/// Reads how many octets all accounts of the domain use.
pub(super) async fn domain_octets(tx: &mut Transaction, domain: DomainId) -> Result<u64> {
    let options = RangeOptions { snapshot: true, ..RangeOptions::default() };
    let shards = tx.range(keys::domain_usages(domain), options).collect().await?;
    // The usage counter is split into shards. One shard may be negative, so only the sum is clamped at zero.
    let sum = shards.iter().map(|(_, value)| number(value)).fold(0i64, i64::wrapping_add);
    Ok(sum.max(0) as u64)
}

async fn read_number(tx: &mut Transaction, key: &[u8]) -> Result<u64> {
    Ok(tx.get_snapshot(key).await?.map_or(0, |value| number(&value)).max(0) as u64)
}

fn number(value: &[u8]) -> i64 {
    value.first_chunk::<8>().map_or(0, |octets| i64::from_le_bytes(*octets))
}

/// Adds to the usage of the account and its domain.
pub(in crate::mailstore) fn add_usage(
    tx: &mut Transaction,
    account: AccountId,
    domain: DomainId,
    octets: i64,
    messages: i64,
) {
    if octets != 0 {
        tx.add(keys::usage_octets(account), octets);
        tx.set(keys::activity_mark(account), bytes::Bytes::new());
        add_domain_usage(tx, account, domain, octets);
    }
    if messages != 0 {
        tx.add(keys::usage_messages(account), messages);
    }
}

/// Takes the account's octets out of the usage of one domain, and adds them to that of another.
pub(in crate::mailstore) async fn move_domain_usage(
    tx: &mut Transaction,
    account: AccountId,
    from: Option<DomainId>,
    to: Option<DomainId>,
) -> Result<()> {
    // This read adds a conflict range. Otherwise the octets of a concurrent delivery could remain in the
    // usage of `from`.
    let octets = tx.get(&keys::usage_octets(account)).await?.map_or(0, |value| number(&value));
    for (domain, octets) in [(from, -octets), (to, octets)] {
        if let Some(domain) = domain.filter(|_| octets != 0) {
            add_domain_usage(tx, account, domain, octets);
        }
    }
    Ok(())
}

/// Adds to the usage of the domain alone.
pub(in crate::mailstore) fn add_domain_usage(
    tx: &mut Transaction,
    account: AccountId,
    domain: DomainId,
    octets: i64,
) {
    let shard = (account.0 % u64::from(keys::USAGE_SHARDS)) as u8;
    tx.add(keys::domain_usage(domain, shard), octets);
}
