//! Changes the role of an account, together with what depends on the role.

use sterna_storage_kv::record::Record;
use sterna_storage_kv::{RangeOptions, Transaction};
use sterna_storage_types::{AccountId, DomainId, Error, Result, boxed};

use super::recovery;
use crate::accounts::account::check_exists;
use crate::change_log;
use crate::model::{AdminRole, LimitedGrant, RoleParts};
use crate::records::{AdminRoleRecord, ApiToken, CacheKey, StoredRole, decode_parts};
use crate::revision::Revised as _;
use crate::store::{Directory, encode_bounded};
use crate::tables::{ADMIN_ROLES, API_TOKEN_HASHES, CHANGED_ACCOUNTS, PASSWORD_LINKS};

/// Maximum domains that one account administers. An account that must administer more can be made an
/// administrator of the whole server.
///
/// Past the limit: the admin API rejects a role for more domains: `413`.
const ROLE_DOMAINS: usize = 1000;

#[boxed]
impl Directory {
    /// Replaces the manual part of an account's role, and removes its limited roles. The new role applies from the next
    /// request on, on every node. Can fail with `NotFound` or `TooLarge`.
    pub async fn set_admin_role(&self, account: AccountId, role: &AdminRole) -> Result<()> {
        self.set_role_part(account, None, role, &LimitedGrant::default()).await
    }

    /// Like [`Self::set_admin_role`], but leaves the account limited roles in place of the manual part.
    pub async fn set_limited_roles(&self, account: AccountId, limited: &LimitedGrant) -> Result<()> {
        self.set_role_part(account, None, &AdminRole::default(), limited).await
    }

    /// Like [`Self::set_admin_role`], for the part that comes from the identity provider with this id. Notes
    /// the time even if the part stays the same.
    pub async fn set_provider_role(
        &self,
        account: AccountId,
        provider: &str,
        role: &AdminRole,
    ) -> Result<()> {
        self.set_role_part(account, Some(provider), role, &LimitedGrant::default()).await
    }

    async fn set_role_part(
        &self,
        account: AccountId,
        provider: Option<&str>,
        role: &AdminRole,
        limited: &LimitedGrant,
    ) -> Result<()> {
        let domains = if limited.is_any() { &limited.domains } else { &role.domains };
        if domains.len() > ROLE_DOMAINS {
            let text = format!("{} domains, at most {}", domains.len(), ROLE_DOMAINS);
            return Err(Error::TooLarge(text.into()));
        }
        let write = self.shared.database.run_idempotent(async |tx| {
            check_exists(tx, account).await?;
            let mut parts = decode_parts(tx.get(&ADMIN_ROLES.key(account)).await?.as_deref())?;
            let former = parts.clone();
            let before = parts.replace(provider, role.clone());
            if let Some(id) = provider {
                let now = self.shared.database.now().await?;
                parts.confirmed_in_store.insert(id.to_owned(), now);
            } else {
                parts.limited = limited.clone();
            }
            parts.renew_term(&former);
            lower_limits(tx, account, &former, &parts).await?;
            // A retry after an unknown result may find the new role.
            if former.revision() != parts.revision() {
                self.precondition.check("the role", &former)?;
            }
            // Whoever has created the link may lack the new rights.
            if !before.covers(role) || !former.limited.covers(limited) {
                PASSWORD_LINKS.at(account).clear(tx);
                recovery::end_link(tx, account).await?;
            }
            write_parts(tx, account, &parts)?;
            // The mail of role addresses follows the role.
            if former.combined() != parts.combined() {
                change_log::append(tx, vec![CacheKey::Account(account)]).await?;
            }
            Ok(())
        });
        write.await?;
        self.shared.cache.forget(&[CacheKey::Roles]);
        Ok(())
    }
}

fn write_parts(tx: &mut Transaction, account: AccountId, parts: &RoleParts) -> Result<()> {
    match parts.is_any() {
        true => tx.set(ADMIN_ROLES.key(account), encode_bounded(&AdminRoleRecord::new(account, parts))?),
        false => ADMIN_ROLES.at(account).clear(tx),
    }
    CHANGED_ACCOUNTS.at(account).mark(tx);
    Ok(())
}

/// Takes all other domains from an account's role. A role for the whole server belongs to no customer, and stays.
pub(crate) async fn limit_to_domain(
    tx: &mut Transaction,
    account: AccountId,
    domain: DomainId,
) -> Result<()> {
    let before = decode_parts(tx.get(&ADMIN_ROLES.key(account)).await?.as_deref())?;
    let mut parts = before.clone();
    parts.limit_to_domain(domain);
    if parts == before {
        return Ok(());
    }
    parts.renew_term(&before);
    lower_limits(tx, account, &before, &parts).await?;
    write_parts(tx, account, &parts)
}

/// Limits each token of the account to what it may do both before and after a change of the role. So a token gains no
/// right, and does not get back one that it has lost.
async fn lower_limits(
    tx: &mut Transaction,
    account: AccountId,
    before: &RoleParts,
    after: &RoleParts,
) -> Result<()> {
    for (key, value) in
        tx.range(API_TOKEN_HASHES.of(account).range(), RangeOptions::default()).collect().await?
    {
        let token = ApiToken::decode(&value)?;
        let provider = token.provider.as_deref();
        let kept = token.restrict(before.through(provider).intersection(&after.through(provider)));
        let limit = Some(StoredRole::from(&kept));
        if limit != token.limit {
            tx.set(key, encode_bounded(&ApiToken { limit, ..token })?);
        }
    }
    Ok(())
}
