//! SCIM resources in the merge of a former primary region. They follow the suspensions, deletions and ended
//! memberships that the merge applies, so that the provider reads back what it has sent.

use sterna_storage_kv::Database;
use sterna_storage_kv::merge::compare::Change;
use sterna_storage_kv::record::Record;
use sterna_storage_types::{AccountId, Result};

use crate::model::Account;
use crate::records::ScimResource;
use crate::store::Directory;
use crate::tables::facts::ATTRIBUTES;
use crate::tables::{ACCOUNTS, HELD_SUSPENSIONS, SCIM_MEMBERS, SCIM_RESOURCES};

/// Returns whether an account is suspended or deleted.
async fn is_locked_out(database: &Database, account: AccountId) -> Result<bool> {
    let Some(record) = ACCOUNTS.at(account).get_snapshot(&mut database.begin()).await? else {
        return Ok(true);
    };
    Ok(!Account::from(record).enabled)
}

/// Applies a change of a resource or a membership. The accounts must have been merged before.
pub(crate) async fn apply_scim(directory: &Directory, former_db: &Database, change: &Change) -> Result<()> {
    let Some(here) = &change.here else { return Ok(()) };
    if let Ok((domain, group, user)) = SCIM_MEMBERS.parse(&change.key) {
        return if change.is_deletion() {
            directory.scim(domain).remove_members(group, &[user]).await
        } else {
            Ok(())
        };
    }
    let (domain, kind, id) = SCIM_RESOURCES.parse(&change.key)?;
    let store = directory.scim(domain);
    if change.is_deletion() {
        return store.delete(kind, id).await;
    }
    let here = ScimResource::decode(here)?;
    let former = ScimResource::decode(change.value())?;
    let Some(account) = here.account.filter(|_| change.removes(ATTRIBUTES, &here.attributes)) else {
        return Ok(());
    };
    let account = AccountId(account);
    if former.account == here.account
        && is_locked_out(former_db, account).await?
        && is_locked_out(&directory.shared.database, account).await?
    {
        store.put(kind, ScimResource { revision: here.revision, ..former }).await?;
    }
    Ok(())
}

/// Returns what a report calls the record, if it is one of SCIM.
pub(crate) fn describe_scim(change: &Change) -> Result<Option<String>> {
    if SCIM_RESOURCES.has(&change.key) {
        let resource = ScimResource::decode(change.value())?;
        let name = resource.terms.first().map(|term| term.chars().take(200).collect::<String>());
        return Ok(Some(format!(
            "SCIM resource {} ({})",
            resource.id,
            name.unwrap_or_default().escape_debug()
        )));
    }
    Ok(match SCIM_MEMBERS.parse(&change.key) {
        Ok((_, group, user)) => Some(format!("member {user} of the SCIM group {group}")),
        Err(_) => HELD_SUSPENSIONS.has(&change.key).then(|| "held SCIM suspension".to_owned()),
    })
}
