//! Counts the suspensions that a provider asks for. After too many, all further ones are held back until an
//! administrator approves them.

use std::time::Duration;

use sterna_storage_kv::RangeOptions;
use sterna_storage_kv::record::Record;
use sterna_storage_types::{AccountId, DomainId, OperationId, Result, Timestamp};

use super::layout::{Layout, number};
use super::store::{ScimStore, check_writable, endpoint_in};
use crate::directory::keys;
use crate::directory::store::Directory;

/// The period in which suspensions are counted.
const SCIM_SUSPENSION_PERIOD: Duration = Duration::from_secs(60 * 60);
/// How long after its last refused request an approved suspension may be repeated. Entra ID retries daily.
const SCIM_APPROVAL_LIFETIME: Duration = Duration::from_secs(7 * 24 * 60 * 60);
/// Most held suspensions that are read for a preview.
const PREVIEWED: usize = 1_000;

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

impl ScimStore {
    /// Returns whether an account may be suspended now. If not, the suspension joins [`Self::held_suspensions`].
    /// `approved` is the serial number that an administrator has approved last. `allows` decides on the number
    /// of suspensions in the period.
    pub async fn admit_suspension(
        &self,
        account: AccountId,
        approved: u64,
        allows: impl Fn(u64) -> bool + Send + Sync,
    ) -> Result<bool> {
        let layout = self.layout;
        let admit = self.database.run_once(OperationId::random(), async |tx| {
            check_writable(tx, layout).await?;
            let now = tx.now().await?;
            let mut endpoint = endpoint_in(tx, layout).await?;
            let is_over =
                endpoint.period_start.is_none_or(|start| now.since(start) >= SCIM_SUSPENSION_PERIOD);
            if is_over || (endpoint.approved + 1..=endpoint.held).contains(&approved) {
                endpoint.approved = endpoint.approved.max(approved.min(endpoint.held));
                endpoint.period_start = Some(now);
                endpoint.suspended = 0;
            }
            let held = tx.get(&layout.held(account)).await?;
            let held = held.map(|value| decode_held(&value)).transpose()?;
            let is_admitted = match held {
                Some((serial, at))
                    if serial <= endpoint.approved && now.since(at) < SCIM_APPROVAL_LIFETIME =>
                {
                    true
                }
                Some((serial, _)) if serial > endpoint.approved => {
                    tx.set(layout.held(account), encode_held(serial, now));
                    false
                }
                _ if endpoint.held == endpoint.approved && allows(endpoint.suspended + 1) => {
                    endpoint.suspended += 1;
                    true
                }
                _ => {
                    endpoint.held += 1;
                    tx.set(layout.held(account), encode_held(endpoint.held, now));
                    false
                }
            };
            if is_admitted {
                tx.clear(layout.held(account));
            }
            tx.set(layout.endpoint(), endpoint.encode());
            Ok(is_admitted)
        });
        admit.await
    }

    /// Returns the suspensions that wait for approval.
    pub async fn held_suspensions(&self) -> Result<HeldSuspensions> {
        let mut tx = self.database.begin();
        let endpoint = endpoint_in(&mut tx, self.layout).await?;
        let options = RangeOptions { limit: Some(PREVIEWED), ..RangeOptions::SNAPSHOT };
        let mut accounts = Vec::new();
        for (key, value) in tx.range(self.layout.all_held(), options).collect().await? {
            if decode_held(&value)?.0 > endpoint.approved {
                accounts.push(AccountId(number(&key, key.len().saturating_sub(8))?));
            }
        }
        Ok(HeldSuspensions { serial: endpoint.held, count: endpoint.held - endpoint.approved, accounts })
    }
}

impl Directory {
    /// Returns whether a provider has lately asked for the suspension of an account, and has been held back.
    pub async fn is_suspension_held(&self, account: AccountId) -> Result<bool> {
        let reads = self.uncached_source();
        let Some(user) = reads.value(&keys::scim_user_of(account)).await? else { return Ok(false) };
        let key = Layout(DomainId(number(&user, 0)?)).held(account);
        let Some(held) = reads.value(&key).await? else { return Ok(false) };
        Ok(self.shared.database.now().await?.since(decode_held(&held)?.1) < SCIM_APPROVAL_LIFETIME)
    }
}

fn encode_held(serial: u64, at: Timestamp) -> Vec<u8> {
    [serial.to_be_bytes(), at.as_millis().to_be_bytes()].concat()
}

fn decode_held(value: &[u8]) -> Result<(u64, Timestamp)> {
    Ok((number(value, 0)?, Timestamp::from_millis(number(value, 8)? as i64)))
}
