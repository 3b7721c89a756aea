//! SCIM resources in the merge of a former primary region. They follow the suspensions, deletions and ended
//! memberships that the merge applies, so that the provider reads back what it has sent.

use sterna_storage_kv::key::subspace;
use sterna_storage_kv::merge::compare::Change;
use sterna_storage_kv::merge::facts::Facts;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::{Database, KeyReader};
use sterna_storage_types::{AccountId, DomainId, Result};

use super::layout::{COUNT, ENDPOINT, HELD, MEMBER, MEMBERSHIP, ORDER, RESOURCE, TERM, last_id};
use super::model::{ScimId, ScimKind, ScimResource};
use crate::keys;
use crate::model::Account;
use crate::records::AccountRecord;
use crate::store::Directory;

const ATTRIBUTES: &str = "attributes";

/// Returns the domain and the table of a key, and a reader for its rest.
fn split(key: &[u8]) -> Result<(DomainId, u8, KeyReader<'_>)> {
    let mut reader = KeyReader::new(key, subspace::DIRECTORY)?;
    reader.u8()?;
    Ok((DomainId(reader.u64()?), reader.u8()?, reader))
}

pub(crate) fn scim_facts(key: &[u8], value: &[u8]) -> Result<Option<Facts>> {
    Ok(match split(key)?.1 {
        RESOURCE => Some(Facts::existing().with(ATTRIBUTES, ScimResource::decode(value)?.attributes)),
        MEMBER | HELD => Some(Facts::existing()),
        ENDPOINT | ORDER | COUNT | TERM | MEMBERSHIP => None,
        _ => Some(Facts::whole(value)),
    })
}

/// Returns whether an account is suspended or deleted.
async fn is_locked_out(database: &Database, account: AccountId) -> Result<bool> {
    let Some(value) = database.begin().get_snapshot(&keys::account(account)).await? else { return Ok(true) };
    Ok(!Account::from(AccountRecord::decode(&value)?).enabled)
}

/// Applies a change. The accounts must have been merged before.
pub(crate) async fn apply_scim(directory: &Directory, former_db: &Database, change: &Change) -> Result<()> {
    let Some(here) = &change.here else { return Ok(()) };
    let (domain, table, mut rest) = split(&change.key)?;
    let store = directory.scim(domain);
    if table != MEMBER && table != RESOURCE {
        return Ok(());
    }
    let kind = if rest.u8()? == ScimKind::User as u8 { ScimKind::User } else { ScimKind::Group };
    let id = ScimId(rest.fixed()?);
    if change.is_deletion() {
        return match table {
            MEMBER => store.remove_members(id, &[last_id(&change.key)?]).await,
            _ => store.delete(kind, id).await,
        };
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

/// Returns the domain of a record, and what a report calls the record.
pub(crate) fn describe_scim(change: &Change) -> Result<(DomainId, String)> {
    let (domain, table, mut rest) = split(&change.key)?;
    let text = match table {
        RESOURCE => {
            let resource = ScimResource::decode(change.value())?;
            let name = resource.terms.first().map(|term| term.chars().take(200).collect::<String>());
            format!("SCIM resource {} ({})", resource.id, name.unwrap_or_default().escape_debug())
        }
        MEMBER => {
            rest.u8()?;
            format!("member {} of the SCIM group {}", last_id(&change.key)?, ScimId(rest.fixed()?))
        }
        HELD => "held SCIM suspension".to_owned(),
        _ => "SCIM record".to_owned(),
    };
    Ok((domain, text))
}
