//! Storage usage and quota of accounts and domains. Every transaction keeps the usage exact.

use serde::{Deserialize, Serialize};
use sterna_storage_directory::{Account, Directory};
use sterna_storage_kv::table::{Counter, presets};
use sterna_storage_kv::{KeyRange, RangeOptions, Read, Transaction, tables};
use sterna_storage_types::{AccountId, DomainId, Error, Result, boxed};

use super::fates::beside;

tables! {
    /// The octets of the messages, calendars and address books of an account, without what is deleted.
    pub(in crate::mailstore) USED_OCTETS: Counter {
        key: [b"A", account: AccountId, b"\x01"],
        database: Mail, stripe: Part("account"), owner: Account,
        ..beside("MESSAGES")
    }
    /// The number of those messages.
    pub(in crate::mailstore) USED_MESSAGES: Counter {
        key: [b"A", account: AccountId, b"\x02"],
        database: Mail, stripe: Part("account"), owner: Account,
        ..beside("MESSAGES")
    }
    /// The octets of the open accounts of a domain, in shards. One shard may be negative.
    pub(in crate::mailstore) DOMAIN_USAGES: Counter {
        key: [b"v", domain: DomainId, shard: u8],
        database: Mail, stripe: Part("shard"), owner: Domain,
        undelete: By("move_domain_usage"), rename: By("move_domain_usage"),
        ..beside("USED_OCTETS")
    }
    /// The accounts whose storage or logins have changed, until the index of accounts has seen that.
    pub(crate) ACTIVITY_MARKS: () {
        key: [b"zd", account: AccountId],
        database: Mail, stripe: Part("account"), owner: Account,
        ..presets::TASK
    }
}

/// Number of shards of a domain's usage counter. The counter is sharded because many accounts update it at
/// once.
const USAGE_SHARDS: u8 = 16;

/// Storage that an account uses.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Usage {
    /// Octets of all messages, calendars and address books, excluding what is deleted.
    pub octets: u64,
    /// Number of messages.
    pub messages: u64,
}

impl Usage {
    /// Returns a range that contains the counters of all accounts, among other records.
    pub fn counter_range() -> KeyRange {
        USED_MESSAGES.all()
    }

    /// Returns the number of an account's messages if the pair is its counter, and otherwise 0.
    pub fn messages_in(key: &[u8], value: &[u8]) -> u64 {
        if USED_MESSAGES.has(key) { number(value).max(0) as u64 } else { 0 }
    }

    pub(super) async fn read(tx: &mut Transaction, account: AccountId) -> Result<Self> {
        tx.read_ahead(|| [USED_MESSAGES.key(account)]);
        let octets = read_number(tx, &USED_OCTETS.key(account)).await?;
        let messages = read_number(tx, &USED_MESSAGES.key(account)).await?;
        Ok(Self { octets, messages })
    }
}

/// The quota that a call must respect; `None` is unlimited. Concurrent calls can together exceed a limit. The
/// excess is at most the size of the messages that they add.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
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
        tx.read_ahead(|| limits.domain_octets.map(|_| Read::range(DOMAIN_USAGES.of(domain).range())));
        let mut room = Self { account_octets: None, domain_octets: None };
        if let Some(limit) = limits.account_octets {
            let used = read_number(tx, &USED_OCTETS.key(account)).await?;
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
    let shards = tx.range(DOMAIN_USAGES.of(domain).range(), options).collect().await?;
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
        tx.add(USED_OCTETS.key(account), octets);
        ACTIVITY_MARKS.at(account).set(tx, &());
        add_domain_usage(tx, account, domain, octets);
    }
    if messages != 0 {
        tx.add(USED_MESSAGES.key(account), messages);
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
    let octets = tx.get(&USED_OCTETS.key(account)).await?.map_or(0, |value| number(&value));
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
    let shard = (account.0 % u64::from(USAGE_SHARDS)) as u8;
    tx.add(DOMAIN_USAGES.key(domain, shard), octets);
}
