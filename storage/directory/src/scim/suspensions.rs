//! Counts the suspensions that a provider asks for. After too many, all further ones are held back until an
//! administrator approves them.

use std::time::Duration;

use sterna_storage_kv::table::Value;
use sterna_storage_kv::{RangeOptions, Transaction};
use sterna_storage_types::{AccountId, DomainId, Error, OperationId, Result, Timestamp, boxed};

use super::store::{ScimStore, check_writable, endpoint_in};
use crate::records::{Endpoint, ScimUser};
use crate::store::Directory;
use crate::tables::{HELD_SUSPENSIONS, SCIM_ENDPOINTS, SCIM_USERS_OF_ACCOUNTS};

/// The period in which suspensions are counted.
const SCIM_SUSPENSION_PERIOD: Duration = Duration::from_secs(60 * 60);
/// How long after its last refused request an approved suspension may be repeated. Entra ID retries daily.
const SCIM_APPROVAL_LIFETIME: Duration = Duration::from_secs(7 * 24 * 60 * 60);
/// Most held suspensions that are read for a preview.
const PREVIEWED: usize = 1_000;

/// How a provider has said that a user has left. The numbers are stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Departure {
    /// It has set `active` to false.
    Deactivated = 0,
    /// It has deleted the user.
    Deleted = 1,
    /// It has sent a new, inactive user with the address of an existing account.
    CreatedInactive = 2,
}

/// A suspension that a provider asks for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Suspension {
    /// The account to suspend.
    pub account: AccountId,
    /// The request.
    pub departure: Departure,
    /// Whether the token lacks `mail_access`. Such tokens never hold up the suspensions of the others.
    pub is_limited: bool,
}

/// The suspensions that wait for approval.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HeldSuspensions {
    /// The number that approves all of them.
    pub serial: u64,
    /// How many wait.
    pub count: u64,
    /// Some of their accounts.
    pub accounts: Vec<AccountId>,
}

/// A suspension that was held back.
#[derive(Clone, Copy)]
struct Held {
    serial: u64,
    /// When it was last requested, by the store clock.
    at: Timestamp,
    suspension: Suspension,
}

#[boxed]
impl ScimStore {
    /// Returns whether an account may be suspended now. If not, the suspension joins [`Self::held_suspensions`].
    /// `approved` is the serial number that an administrator has approved last. `allows` decides on the number
    /// of suspensions in the period.
    pub async fn admit_suspension(
        &self,
        suspension: Suspension,
        approved: u64,
        allows: impl Fn(u64) -> bool + Send + Sync,
    ) -> Result<bool> {
        let domain = self.domain;
        let Suspension { account, is_limited, .. } = suspension;
        let admit = self.database.run_once(OperationId::random(), async |tx| {
            check_writable(tx, domain).await?;
            let now = tx.now().await?;
            let mut endpoint = endpoint_in(tx, domain).await?;
            endpoint.approve(approved, now);
            if endpoint.period_start.is_none_or(|start| now.since(start) >= SCIM_SUSPENSION_PERIOD) {
                endpoint.begin_period(now);
            }
            let held = held_in(tx, domain, account).await?;
            let is_approved = held.is_some_and(|held| {
                held.serial <= endpoint.approved && now.since(held.at) < SCIM_APPROVAL_LIFETIME
            });
            let is_admitted = is_approved || endpoint.count(is_limited, &allows);
            if is_admitted {
                tx.clear(HELD_SUSPENSIONS.key(domain, account));
            } else {
                endpoint.holds_only_limited =
                    is_limited && (endpoint.held == endpoint.approved || endpoint.holds_only_limited);
                let held = match held.filter(|held| held.serial > endpoint.approved) {
                    Some(held) if is_limited && !held.suspension.is_limited => held,
                    Some(held) => Held { at: now, suspension, ..held },
                    None => {
                        endpoint.held += 1;
                        Held { serial: endpoint.held, at: now, suspension }
                    }
                };
                tx.set(HELD_SUSPENSIONS.key(domain, account), held.encode());
            }
            SCIM_ENDPOINTS.at(domain).set(tx, &endpoint);
            Ok(is_admitted)
        });
        admit.await
    }

    /// Returns the suspensions that wait for approval.
    pub async fn held_suspensions(&self) -> Result<HeldSuspensions> {
        let mut tx = self.database.begin();
        let endpoint = endpoint_in(&mut tx, self.domain).await?;
        let page = held_page(&mut tx, self.domain).await?;
        let waiting = page.iter().filter(|held| held.serial > endpoint.approved);
        let accounts: Vec<AccountId> = waiting.map(|held| held.suspension.account).collect();
        let count = match page.len() < PREVIEWED {
            true => accounts.len() as u64,
            false => endpoint.held - endpoint.approved,
        };
        Ok(HeldSuspensions { serial: endpoint.held, count, accounts })
    }

    /// Returns the next suspension that waits for the approval of `serial`, in the order of the accounts' ids.
    pub async fn next_held(&self, serial: u64, after: Option<AccountId>) -> Result<Option<Suspension>> {
        let mut from = after.map_or(0, |account| account.0 + 1);
        loop {
            let mut tx = self.database.begin();
            let approved = endpoint_in(&mut tx, self.domain).await?.approved;
            let options = RangeOptions { limit: Some(1), ..RangeOptions::SNAPSHOT };
            let rest = HELD_SUSPENSIONS.of(self.domain).since(AccountId(from));
            let Some((key, value)) = tx.range(rest, options).collect().await?.pop() else { return Ok(None) };
            let held = Held::decode(&key, &value)?;
            if (approved + 1..=serial).contains(&held.serial) {
                return Ok(Some(held.suspension));
            }
            from = held.suspension.account.0 + 1;
        }
    }

    /// Deletes a held suspension that has been carried out or discarded.
    pub async fn forget_suspension(&self, account: AccountId) -> Result<()> {
        let key = HELD_SUSPENSIONS.key(self.domain, account);
        let forget = self.database.run_idempotent(async |tx| {
            tx.clear(key.clone());
            Ok(())
        });
        forget.await
    }

    /// Deletes the held suspension of a user that is active again, and returns whether there was one. A token
    /// that `is_limited` withdraws only the suspensions of such tokens.
    pub async fn withdraw_suspension(&self, account: AccountId, is_limited: bool) -> Result<bool> {
        let domain = self.domain;
        let may_withdraw = |held: Held| held.suspension.is_limited || !is_limited;
        if !held_in(&mut self.database.begin(), domain, account).await?.is_some_and(may_withdraw) {
            return Ok(false);
        }
        let withdraw = self.database.run_once(OperationId::random(), async |tx| {
            check_writable(tx, domain).await?;
            let mut endpoint = endpoint_in(tx, domain).await?;
            if !held_in(tx, domain, account).await?.is_some_and(may_withdraw) {
                return Ok(false);
            }
            let page = held_page(tx, domain).await?;
            let waits = |held: &Held| held.serial > endpoint.approved && held.suspension.account != account;
            if page.len() < PREVIEWED && !page.iter().any(waits) {
                endpoint.approved = endpoint.held;
                SCIM_ENDPOINTS.at(domain).set(tx, &endpoint);
            }
            tx.clear(HELD_SUSPENSIONS.key(domain, account));
            Ok(true)
        });
        withdraw.await
    }

    /// Ends the wait of the suspensions up to a serial number. Those that are still held may be repeated.
    pub async fn approve_suspensions(&self, serial: u64) -> Result<()> {
        let domain = self.domain;
        let approve = self.database.run_idempotent(async |tx| {
            check_writable(tx, domain).await?;
            let mut endpoint = endpoint_in(tx, domain).await?;
            endpoint.approve(serial, tx.now().await?);
            SCIM_ENDPOINTS.at(domain).set(tx, &endpoint);
            Ok(())
        });
        approve.await
    }
}

#[boxed]
impl Directory {
    /// Returns whether a provider has lately asked for the suspension of an account, and has been held back.
    pub async fn is_suspension_held(&self, account: AccountId) -> Result<bool> {
        let reads = self.uncached_source();
        let Some(user) = reads.value(&SCIM_USERS_OF_ACCOUNTS.key(account)).await? else { return Ok(false) };
        let key = HELD_SUSPENSIONS.key(ScimUser::from_value(&user)?.domain, account);
        let Some(held) = reads.value(&key).await? else { return Ok(false) };
        Ok(self.shared.database.now().await?.since(Held::decode(&key, &held)?.at) < SCIM_APPROVAL_LIFETIME)
    }
}

impl Endpoint {
    fn approve(&mut self, serial: u64, now: Timestamp) {
        if (self.approved + 1..=self.held).contains(&serial) {
            self.approved = serial;
            self.begin_period(now);
        }
    }

    fn begin_period(&mut self, now: Timestamp) {
        self.period_start = Some(now);
        self.suspended = 0;
        self.suspended_by_limited = 0;
    }

    /// Counts a suspension, unless it must wait. Returns whether it was counted.
    fn count(&mut self, is_limited: bool, allows: impl Fn(u64) -> bool) -> bool {
        let is_open = self.held == self.approved || (self.holds_only_limited && !is_limited);
        let earlier = self.suspended + if is_limited { self.suspended_by_limited } else { 0 };
        let is_counted = is_open && allows(earlier + 1);
        let counter = if is_limited { &mut self.suspended_by_limited } else { &mut self.suspended };
        *counter += u64::from(is_counted);
        is_counted
    }
}

impl Held {
    fn encode(self) -> Vec<u8> {
        let request = [self.suspension.departure as u8, u8::from(self.suspension.is_limited)];
        [&self.serial.to_be_bytes()[..], &self.at.as_millis().to_be_bytes()[..], &request[..]].concat()
    }

    /// Reads a stored suspension. Earlier releases have not written the last two octets.
    fn decode(key: &[u8], value: &[u8]) -> Result<Self> {
        let departure = match value.get(16) {
            Some(1) => Departure::Deleted,
            Some(2) => Departure::CreatedInactive,
            _ => Departure::Deactivated,
        };
        let (_, account) = HELD_SUSPENSIONS.parse(key)?;
        let number = |offset: usize| {
            let octets = value.get(offset..).and_then(<[u8]>::first_chunk);
            octets
                .copied()
                .map(u64::from_be_bytes)
                .ok_or_else(|| Error::Corrupt("malformed SCIM index".into()))
        };
        Ok(Self {
            serial: number(0)?,
            at: Timestamp::from_millis(number(8)? as i64),
            suspension: Suspension { account, departure, is_limited: value.get(17) == Some(&1) },
        })
    }
}

async fn held_in(tx: &mut Transaction, domain: DomainId, account: AccountId) -> Result<Option<Held>> {
    let key = HELD_SUSPENSIONS.key(domain, account);
    tx.get(&key).await?.map(|value| Held::decode(&key, &value)).transpose()
}

async fn held_page(tx: &mut Transaction, domain: DomainId) -> Result<Vec<Held>> {
    let options = RangeOptions { limit: Some(PREVIEWED), ..RangeOptions::SNAPSHOT };
    let pairs = tx.range(HELD_SUSPENSIONS.of(domain).range(), options).collect().await?;
    pairs.iter().map(|(key, value)| Held::decode(key, value)).collect()
}
