//! SETACL, DELETEACL, GETACL, LISTRIGHTS and MYRIGHTS (RFC 4314 §3). An identifier is an address or `anyone`,
//! which means all accounts of the owner's domain. An entry with `-` before the identifier denies the listed
//! rights. The owner always has all rights.

use std::fmt;

use sterna_storage_stores::mailstore::{AclEntry, Grantee, Rights, RightsChange};
use sterna_storage_types::{AccountId, Address};

use super::access::{FoundMailbox, Permitted};
use super::context::CommandContext;
use crate::codec::writer;
use crate::response::{CommandResult, StatusResponse};

const ANYONE: &str = "anyone";

/// SETACL.
pub(super) async fn set(
    call: &mut CommandContext<'_>,
    named: Permitted,
    identifier: &str,
    rights: &str,
) -> CommandResult {
    let change = rights_change(rights)?;
    let found = call.find(named).await?;
    change_entry(call, &found, identifier, change).await?;
    Ok(StatusResponse::ok("SETACL completed"))
}

/// DELETEACL.
pub(super) async fn delete(
    call: &mut CommandContext<'_>,
    named: Permitted,
    identifier: &str,
) -> CommandResult {
    let found = call.find(named).await?;
    change_entry(call, &found, identifier, RightsChange::Replace(Rights::NONE)).await?;
    Ok(StatusResponse::ok("DELETEACL completed"))
}

async fn change_entry(
    call: &mut CommandContext<'_>,
    found: &FoundMailbox,
    identifier: &str,
    change: RightsChange,
) -> CommandResult<()> {
    let (grantee, is_negative) = grantee(call, found, identifier).await?;
    let grantee = match grantee {
        Named::Known(grantee) => grantee,
        Named::Unknown => return Err(no_such_account().into()),
        Named::Foreign(_) if change == RightsChange::Replace(Rights::NONE) => return Ok(()),
        Named::Foreign(account) if call.context.store.shares_across_domains() => {
            Grantee::Account(account.ok_or_else(no_such_account)?)
        }
        Named::Foreign(_) => {
            let why = "Mailboxes can be shared only within their owner's domain";
            return Err(StatusResponse::no("NOPERM", why).into());
        }
    };
    let account = found.path.account;
    if grantee == Grantee::Account(account) {
        let keeps_all = match change {
            RightsChange::Add(_) => !is_negative,
            RightsChange::Remove(rights) => is_negative || rights.is_empty(),
            RightsChange::Replace(rights) => !is_negative && rights == Rights::ALL,
        };
        return match keeps_all {
            true => Ok(()),
            false => Err(StatusResponse::no("CANNOT", "The owner always has all rights").into()),
        };
    }
    call.context.store.change_acl(account, &found.path.name, (grantee, is_negative), change).await?;
    // The change may affect the user's own rights on the open mailbox.
    call.update_rights().await
}

fn rights_change(text: &str) -> Result<RightsChange, StatusResponse> {
    let parse = |text: &str| {
        text.parse::<Rights>().map_err(|_| StatusResponse::bad("Rights are some of the letters lrswipkxtea"))
    };
    Ok(match text.split_at_checked(1) {
        Some(("+", more)) => RightsChange::Add(parse(more)?),
        Some(("-", less)) => RightsChange::Remove(parse(less)?),
        _ => RightsChange::Replace(parse(text)?),
    })
}

/// What an identifier names.
enum Named {
    /// All accounts of the owner's domain, one of them, or an account that the mailbox's list names already.
    Known(Grantee),
    /// An address in the owner's domain that has no account.
    Unknown,
    /// Any other address. Only a change that shares the mailbox with it may reveal whether it has an account.
    Foreign(Option<AccountId>),
}

fn no_such_account() -> StatusResponse {
    StatusResponse::no("NONEXISTENT", "There is no such account")
}

/// Returns the users that an identifier names, and whether the identifier is negative (denies rights).
async fn grantee(
    call: &CommandContext<'_>,
    found: &FoundMailbox,
    identifier: &str,
) -> CommandResult<(Named, bool)> {
    let (name, is_negative) = match identifier.strip_prefix('-') {
        Some(name) => (name, true),
        None => (identifier, false),
    };
    if name.eq_ignore_ascii_case(ANYONE) {
        return Ok((Named::Known(Grantee::Domain), is_negative));
    }
    // As with logins, the domain may be left out.
    let address: Result<Address, _> = match name.contains('@') {
        true => name.parse(),
        false => Address::new(name, call.session.account().address.domain().clone()),
    };
    let address = address.map_err(|_| StatusResponse::bad("An identifier is an address or anyone"))?;
    let owner = call.account_by_id(found.path.account).await?;
    let acl = call.context.store.acl(owner.id, Some(&found.path.name)).await?;
    let named = match call.context.directory.account_by_address(&address).await? {
        Some(user) if user.domain == owner.domain || acl.names(user.id) => {
            Named::Known(Grantee::Account(user.id))
        }
        None if address.domain() == owner.address.domain() => Named::Unknown,
        user => Named::Foreign(user.map(|user| user.id)),
    };
    Ok((named, is_negative))
}

/// GETACL.
pub(super) async fn get(call: &mut CommandContext<'_>, named: Permitted) -> CommandResult {
    let found = call.find(named).await?;
    let acl = call.context.store.acl(found.path.account, Some(&found.path.name)).await?;
    let mut entries = vec![(call.account_by_id(found.path.account).await?.address.to_string(), Rights::ALL)];
    for AclEntry { grantee, is_negative, rights } in acl.entries() {
        if let Some(name) = identifier(call, *grantee).await? {
            entries.push((format!("{}{name}", if *is_negative { "-" } else { "" }), *rights));
        }
    }
    write_name(call, "ACL", &found.path.to_string());
    for (name, rights) in entries {
        call.out.buffer.push(b' ');
        writer::astring(call.out.buffer, name.as_bytes());
        writer::text(call.out.buffer, format_args!(" {}", WithObsolete(rights)));
    }
    call.out.buffer.extend_from_slice(b"\r\n");
    Ok(StatusResponse::ok("GETACL completed"))
}

/// Returns the identifier of a grantee, or `None` if its account was deleted.
async fn identifier(call: &CommandContext<'_>, grantee: Grantee) -> CommandResult<Option<String>> {
    Ok(match grantee {
        Grantee::Domain => Some(ANYONE.to_owned()),
        Grantee::Account(id) => {
            call.context.directory.account(id).await?.map(|account| account.address.to_string())
        }
    })
}

/// LISTRIGHTS.
pub(super) async fn list_rights(
    call: &mut CommandContext<'_>,
    named: Permitted,
    identifier: &str,
) -> CommandResult {
    let found = call.find(named).await?;
    let rights: &[u8] = match grantee(call, &found, identifier).await? {
        (Named::Unknown, _) => return Err(no_such_account().into()),
        (Named::Known(Grantee::Account(user)), false) if user == found.path.account => b" lrswipkxteacd\r\n",
        (Named::Foreign(_), _) if !call.context.store.shares_across_domains() => b" \"\"\r\n",
        (Named::Known(_) | Named::Foreign(_), _) => b" \"\" l r s w i p k x t e a c d\r\n",
    };
    write_name(call, "LISTRIGHTS", &found.path.to_string());
    call.out.buffer.push(b' ');
    writer::astring(call.out.buffer, identifier.as_bytes());
    call.out.buffer.extend_from_slice(rights);
    Ok(StatusResponse::ok("LISTRIGHTS completed"))
}

/// MYRIGHTS.
pub(super) async fn my_rights(call: &mut CommandContext<'_>, named: Permitted) -> CommandResult {
    let found = call.find(named).await?;
    write_my_rights(call, &found.path.to_string(), found.rights);
    Ok(StatusResponse::ok("MYRIGHTS completed"))
}

/// Writes the `MYRIGHTS` response of a mailbox.
pub(super) fn write_my_rights(call: &mut CommandContext<'_>, name: &str, rights: Rights) {
    write_name(call, "MYRIGHTS", name);
    writer::text(call.out.buffer, format_args!(" {}\r\n", WithObsolete(rights)));
}

fn write_name(call: &mut CommandContext<'_>, response: &str, name: &str) {
    let encoding = call.session.enabled.names();
    writer::text(call.out.buffer, format_args!("* {response} "));
    writer::mailbox(call.out.buffer, name, encoding);
}

/// Writes rights including the obsolete rights `c` and `d`, which older clients look for (RFC 4314 §2.1.1).
struct WithObsolete(Rights);

impl fmt::Display for WithObsolete {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self(rights) = self;
        if rights.is_empty() {
            return f.write_str("\"\"");
        }
        let creates = rights.has_any(Rights::CREATE.union(Rights::DELETE_MAILBOX));
        let deletes = rights.has_any(Rights::DELETE_MESSAGES.union(Rights::EXPUNGE));
        write!(f, "{rights}{}{}", if creates { "c" } else { "" }, if deletes { "d" } else { "" })
    }
}
