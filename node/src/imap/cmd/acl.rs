//! SETACL, DELETEACL, GETACL, LISTRIGHTS and MYRIGHTS (RFC 4314 §3). An identifier is an address or `anyone`,
//! which means all accounts of the owner's domain. An entry with `-` before the identifier denies the listed
//! rights. The owner always has all rights.

use std::fmt;

use sterna_storage::mailstore::{AclEntry, Grantee, Rights, RightsChange};
use sterna_storage::types::Address;

use super::access::{FoundMailbox, nonexistent};
use super::context::CommandContext;
use crate::imap::codec::writer;
use crate::imap::response::{CommandResult, StatusResponse};

const ANYONE: &str = "anyone";

/// MYRIGHTS needs any of these rights (RFC 4314 §4).
const FOR_MY_RIGHTS: Rights = Rights::LOOKUP
    .union(Rights::READ)
    .union(Rights::INSERT)
    .union(Rights::CREATE)
    .union(Rights::DELETE_MAILBOX)
    .union(Rights::ADMINISTER);

/// SETACL.
pub(super) async fn set(
    call: &mut CommandContext<'_>,
    raw: &[u8],
    identifier: &str,
    rights: &str,
) -> CommandResult {
    let change = rights_change(rights)?;
    let found = call.find(raw, Rights::ADMINISTER).await?;
    change_entry(call, &found, identifier, change).await?;
    Ok(StatusResponse::ok("SETACL completed"))
}

/// DELETEACL.
pub(super) async fn delete(call: &mut CommandContext<'_>, raw: &[u8], identifier: &str) -> CommandResult {
    let found = call.find(raw, Rights::ADMINISTER).await?;
    change_entry(call, &found, identifier, RightsChange::Replace(Rights::NONE)).await?;
    Ok(StatusResponse::ok("DELETEACL completed"))
}

async fn change_entry(
    call: &mut CommandContext<'_>,
    found: &FoundMailbox,
    identifier: &str,
    change: RightsChange,
) -> CommandResult<()> {
    let (grantee, is_negative) = grantee(call, identifier).await?;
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

/// Returns the users that an identifier names, and whether the identifier is negative (denies rights).
async fn grantee(call: &CommandContext<'_>, identifier: &str) -> CommandResult<(Grantee, bool)> {
    let (name, is_negative) = match identifier.strip_prefix('-') {
        Some(name) => (name, true),
        None => (identifier, false),
    };
    if name.eq_ignore_ascii_case(ANYONE) {
        return Ok((Grantee::Domain, is_negative));
    }
    // As with logins, the domain may be left out.
    let address: Result<Address, _> = match name.contains('@') {
        true => name.parse(),
        false => Address::new(name, call.session.account().address.domain().clone()),
    };
    let address = address.map_err(|_| StatusResponse::bad("An identifier is an address or anyone"))?;
    match call.context.directory.account_by_address(&address).await? {
        Some(account) => Ok((Grantee::Account(account.id), is_negative)),
        None => Err(StatusResponse::no("NONEXISTENT", "There is no such account").into()),
    }
}

/// GETACL.
pub(super) async fn get(call: &mut CommandContext<'_>, raw: &[u8]) -> CommandResult {
    let found = call.find(raw, Rights::ADMINISTER).await?;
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
    raw: &[u8],
    identifier: &str,
) -> CommandResult {
    let found = call.find(raw, Rights::ADMINISTER).await?;
    let (grantee, is_negative) = grantee(call, identifier).await?;
    write_name(call, "LISTRIGHTS", &found.path.to_string());
    call.out.buffer.push(b' ');
    writer::astring(call.out.buffer, identifier.as_bytes());
    call.out.buffer.extend_from_slice(
        match grantee == Grantee::Account(found.path.account) && !is_negative {
            true => b" lrswipkxteacd\r\n".as_slice(),
            false => b" \"\" l r s w i p k x t e a c d\r\n",
        },
    );
    Ok(StatusResponse::ok("LISTRIGHTS completed"))
}

/// MYRIGHTS.
pub(super) async fn my_rights(call: &mut CommandContext<'_>, raw: &[u8]) -> CommandResult {
    let found = call.find(raw, Rights::NONE).await?;
    if !found.rights.has_any(FOR_MY_RIGHTS) {
        return Err(nonexistent().into());
    }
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
