//! The addresses that accounts have left in relay domains. A rename or a deletion here changes nothing on the old server,
//! so the mailbox at such an address counts as its former user's until it is released. A change is logged as one of the address.

use sterna_storage_kv::Transaction;
use sterna_storage_types::{AccountId, Address, DomainId, Result, Timestamp, boxed};

use super::domain::relay_domain;
use crate::change_log;
use crate::model::Account;
use crate::records::{CacheKey, LeftAddress};
use crate::store::Directory;
use crate::tables::{folded, left_address};

/// Maximum former holders that are stored for an address of a relay domain.
///
/// Past the limit: the oldest is forgotten. That affects only mail that was queued before it got the address, or by 1.1.
const LEFT_ADDRESS_HOLDERS: usize = 100;

/// Records that an account leaves an address, if its domain relays. A switched account has a mailbox there too.
pub(crate) async fn record(
    tx: &mut Transaction,
    domain: DomainId,
    address: &Address,
    account: AccountId,
) -> Result<()> {
    if relay_domain(tx, domain).await?.is_some() {
        let mut left = left_address(domain, address).get(tx).await?.unwrap_or_default();
        left.owner = left.owner.or(Some(account));
        if left.holders.len() >= LEFT_ADDRESS_HOLDERS {
            left.holders.remove(0);
        }
        left.holders.push((account, Timestamp::now()));
        left_address(domain, address).set(tx, &left);
    }
    Ok(())
}

/// Records that the old server no longer has the address for its former user; with `only`, if that is this account.
/// Returns whether that is new.
pub(crate) async fn release(
    tx: &mut Transaction,
    domain: DomainId,
    address: &Address,
    only: Option<AccountId>,
) -> Result<bool> {
    let Some(left) = left_address(domain, address).get(tx).await? else { return Ok(false) };
    let is_released = left.owner.is_some_and(|owner| only.is_none_or(|only| only == owner));
    if is_released {
        left_address(domain, address).set(tx, &LeftAddress { owner: None, ..left });
    }
    Ok(is_released)
}

/// Gives a restored account the old mailbox of the deleted account whose place it takes.
pub(crate) async fn inherit(tx: &mut Transaction, account: &Account, deleted: AccountId) -> Result<()> {
    if let Some(left) = left_address(account.domain, &account.address).get(tx).await?
        && left.owner == Some(deleted)
    {
        left_address(account.domain, &account.address)
            .set(tx, &LeftAddress { owner: Some(account.id), ..left });
    }
    Ok(())
}

#[boxed]
impl Directory {
    /// Returns whether the old server's mailbox at an address counts as that of another account than `holder`, for which
    /// its mail is meant. Without a holder, its mail is for the account that had it last.
    pub async fn is_left_by_another(
        &self,
        domain: DomainId,
        address: &Address,
        holder: Option<AccountId>,
    ) -> Result<bool> {
        let Some(left) = self.left_address(domain, address).await? else { return Ok(false) };
        let last = left.holders.last().map(|(account, _)| *account);
        Ok(left.owner.is_some() && left.owner != holder.or(last))
    }

    /// Records that the old server has an account's mailbox at its present address, and no longer at `former`.
    pub async fn confirm_old_mailbox(&self, account: &Account, former: &Address) -> Result<()> {
        self.change(async |tx| {
            let mut touched = Vec::new();
            for (address, only) in [(former, Some(account.id)), (&account.address, None)] {
                if release(tx, account.domain, address, only).await? {
                    touched.push(CacheKey::Address(account.domain, folded(address.local_part())));
                }
            }
            if touched.is_empty() { Ok(touched) } else { change_log::append(tx, touched).await }
        })
        .await
    }
}
