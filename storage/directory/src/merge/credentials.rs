//! Applies what the former primary region has done to second factors, recovery addresses, roles, tokens and sessions.

use sterna_storage_kv::merge::compare::Change;
use sterna_storage_kv::record::Record;
use sterna_storage_types::{AccountId, Result};

use crate::accounts::revocation::change_and_end_sessions;
use crate::lifecycle::closed;
use crate::model::{Account, AdminRole};
use crate::records::{ApiToken, RecoveryRecord, SecondFactorRecord, StoredRole, decode_parts};
use crate::store::Directory;
use crate::tables::facts::{
    ADDRESS, DOMAINS, LIMITED_ROLES, MAIL_ACCESS, RECOVERY_CODE, SECRET, SERVER, parts_of,
};
use crate::tables::{ACCOUNTS, BROWSER_SESSIONS, SECOND_FACTORS};

pub(super) fn confirmed(value: Option<&[u8]>) -> Result<Option<SecondFactorRecord>> {
    Ok(value.map(SecondFactorRecord::decode).transpose()?.filter(|factor| factor.is_confirmed))
}

/// Adds, replaces or removes the second factor, unless it was changed here too. Used codes stay used.
pub(super) async fn apply_second_factor(directory: &Directory, id: AccountId, change: &Change) -> Result<()> {
    let former = confirmed(change.former.as_deref())?;
    let key = SECOND_FACTORS.key(id);
    let database = &directory.shared.database;
    let is_open = database.begin().get_snapshot(&ACCOUNTS.key(id)).await?.is_some();
    let closed_key = if is_open { None } else { closed::key_of(database, id).await? };
    directory
        .change(async |tx| {
            let value = tx.get(&key).await?;
            let is_replaced = match (confirmed(value.as_deref())?, &former) {
                (Some(mut here), Some(former)) if here.created == former.created => {
                    here.recovery_codes.retain(|code| !change.removes(RECOVERY_CODE, code));
                    here.last_step = here.last_step.max(former.last_step);
                    tx.set(key.clone(), here.encode());
                    false
                }
                (Some(here), _) => change.removes(SECRET, here.created),
                (None, former) => former.is_some() && change.is_creation(),
            };
            if !is_replaced {
                return Ok(Vec::new());
            }
            match &former {
                Some(former) => tx.set(key.clone(), former.encode()),
                None => tx.clear(key.clone()),
            }
            let second_factor = former.as_ref().is_some_and(|factor| !factor.is_for_role);
            if let Some(closed_key) = &closed_key {
                let account = Account { second_factor, ..closed::read(tx, closed_key).await? };
                closed::write(tx, closed_key, &account).await?;
                return Ok(Vec::new());
            }
            change_and_end_sessions(tx, id, None, |account| account.second_factor = second_factor).await
        })
        .await
}

/// Deletes a recovery address that the former region has removed or replaced.
pub(super) async fn apply_recovery_address(directory: &Directory, change: &Change) -> Result<()> {
    let delete = directory.shared.database.run_idempotent(async |tx| {
        let Some(value) = tx.get(&change.key).await? else { return Ok(()) };
        if change.removes(ADDRESS, RecoveryRecord::decode(&value)?.address.to_string()) {
            tx.clear(change.key.clone());
        }
        Ok(())
    });
    delete.await
}

/// Removes from each part of a role what the former region has removed from it.
pub(super) async fn apply_role(directory: &Directory, id: AccountId, change: &Change) -> Result<()> {
    let parts = decode_parts(change.here.as_deref())?;
    for (provider, before) in parts_of(&parts) {
        let mut role = AdminRole {
            server: before.server && !change.removes(SERVER, provider),
            mail_access: before.mail_access && !change.removes(MAIL_ACCESS, provider),
            domains: before.domains.clone(),
        };
        role.domains.retain(|domain| !change.removes(DOMAINS, (provider, domain.0)));
        match provider {
            _ if role == *before => {}
            Some(provider) => directory.set_provider_role(id, provider, &role).await?,
            None => directory.set_admin_role(id, &role).await?,
        }
    }
    let mut limited = parts.limited.clone();
    limited.roles.retain(|role| !change.removes(LIMITED_ROLES, role));
    limited.server &= !change.removes(SERVER, LIMITED_ROLES);
    limited.domains.retain(|domain| !change.removes(DOMAINS, (LIMITED_ROLES, domain.0)));
    if limited != parts.limited {
        directory.set_limited_roles(id, &limited).await?;
    }
    Ok(())
}

/// Lowers the limit of a token to what it also has in the former region.
pub(super) async fn apply_token_limit(directory: &Directory, change: &Change) -> Result<()> {
    let Some(former) = ApiToken::decode(change.value())?.limit else { return Ok(()) };
    let former = AdminRole::from(&former);
    let lower = directory.shared.database.run_idempotent(async |tx| {
        let Some(value) = tx.get(&change.key).await? else { return Ok(()) };
        let mut token = ApiToken::decode(&value)?;
        let here = token.limit.as_ref().map_or_else(|| former.clone(), AdminRole::from);
        token.limit = Some(StoredRole::from(&here.intersection(&former)));
        tx.set(change.key.clone(), token.encode());
        Ok(())
    });
    lower.await
}

/// Deletes a browser session that the former region has ended, or a link that it has used or replaced.
pub(super) async fn apply_session(directory: &Directory, change: &Change) -> Result<()> {
    let has_ended = change.is_deletion() && BROWSER_SESSIONS.has(&change.key);
    let delete = directory.shared.database.run_idempotent(async |tx| {
        let value = tx.get(&change.key).await?;
        if value.is_some_and(|value| has_ended || change.removes(SECRET, &value[..])) {
            tx.clear(change.key.clone());
        }
        Ok(())
    });
    delete.await
}
