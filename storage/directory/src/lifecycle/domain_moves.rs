//! Moves an account to another domain. Its bodies stay encrypted with the old domain's key, and a copy within
//! the new domain shares them. The old key is therefore needed for as long as that of the new domain.

use std::collections::HashSet;

use sterna_storage_kv::{RangeOptions, Transaction};
use sterna_storage_types::{DomainId, Error, Result, boxed};

use crate::model::Account;
use crate::records::CacheKey;
use crate::store::Directory;
use crate::tables::{DELETED_DOMAINS, DOMAIN_ACCOUNTS, DOMAINS, KEY_USERS, UNSETTLED_ACCOUNTS};

/// Makes the account a member of the domain `to`, and returns the affected cache keys. The caller writes the
/// account's record and address.
pub(crate) fn change_domain(
    tx: &mut Transaction,
    account: &mut Account,
    to: DomainId,
) -> Result<[CacheKey; 2]> {
    if account.on_old_server {
        return Err(Error::Invalid("an account on the old server cannot move to another domain".into()));
    }
    let from = std::mem::replace(&mut account.domain, to);
    DOMAIN_ACCOUNTS.at(from, account.id).clear(tx);
    DOMAIN_ACCOUNTS.at(to, account.id).set(tx, &());
    KEY_USERS.at(from, to).set(tx, &());
    UNSETTLED_ACCOUNTS.at(account.id).mark(tx);
    Ok([CacheKey::Members(from), CacheKey::Members(to)])
}

#[boxed]
impl Directory {
    /// Returns whether two domains may belong to different customers.
    pub fn separates(&self, one: DomainId, other: DomainId) -> bool {
        one != other && !self.shared.config.load().is_one_organization
    }

    /// Records that accounts of `user` may have bodies that are encrypted with the key of `domain`.
    pub async fn add_key_user(&self, domain: DomainId, user: DomainId) -> Result<()> {
        let add = self.shared.database.run_idempotent(async |tx| {
            KEY_USERS.at(domain, user).set(tx, &());
            Ok(())
        });
        add.await
    }

    /// Returns whether mail has moved from `domain`, directly or in several steps, to a domain that still needs
    /// its keys. `expired` are the deleted domains that no longer need keys for their own mail.
    pub async fn is_key_used_elsewhere(&self, domain: DomainId, expired: &HashSet<DomainId>) -> Result<bool> {
        let mut seen = HashSet::from([domain]);
        let mut work = vec![domain];
        while let Some(next) = work.pop() {
            let mut tx = self.shared.database.begin();
            let is_known = tx.get_snapshot(&DOMAINS.key(next)).await?.is_some()
                || tx.get_snapshot(&DELETED_DOMAINS.key(next)).await?.is_some();
            if is_known && !expired.contains(&next) {
                return Ok(true);
            }
            for (key, _) in tx.range(KEY_USERS.of(next).range(), RangeOptions::SNAPSHOT).collect().await? {
                let user = KEY_USERS.parse(&key)?.1;
                work.extend(seen.insert(user).then_some(user));
            }
        }
        Ok(false)
    }
}
