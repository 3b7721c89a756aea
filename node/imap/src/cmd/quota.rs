//! GETQUOTA and GETQUOTAROOT (RFC 9208). All mailboxes of an account share a quota root. The root's name is
//! `""` for the user's own account; for another account the name is the prefix of that account's mailbox
//! names.

use std::sync::Arc;

use sterna_node_mailbox::mailbox_name;
use sterna_storage_stores::directory::Account;
use sterna_storage_stores::mailstore::Rights;

use super::access::Permitted;
use super::context::CommandContext;
use super::mailbox_tree::read_shared;
use crate::codec::writer;
use crate::response::{CommandResult, StatusResponse};
use crate::session::mailbox_path::MailboxPath;

/// GETQUOTA.
pub(super) async fn get(call: &mut CommandContext<'_>, listed: Rights, root: &[u8]) -> CommandResult {
    let account =
        if root.is_empty() { Arc::clone(call.session.account()) } else { owner(call, listed, root).await? };
    write_quota(call, root, &account).await?;
    Ok(StatusResponse::ok("GETQUOTA completed"))
}

/// Returns the account that the quota root `root` belongs to. The user must have the rights `listed` on at least
/// one mailbox of that account.
async fn owner(call: &CommandContext<'_>, listed: Rights, root: &[u8]) -> CommandResult<Arc<Account>> {
    let unknown = || StatusResponse::no("NONEXISTENT", "No such quota root");
    let inbox = [root, b"INBOX"].concat();
    let path = call.path(&inbox).await.map_err(|_| unknown())?;
    let is_root = path.is_shared() && path.name.is_inbox() && root_of(call, &path).as_bytes() == root;
    let mut held = call.context.budget.empty_reservation();
    let shared = match is_root {
        true => read_shared(call, path.account, &mut held).await?,
        false => Vec::new(),
    };
    match shared.iter().any(|mailbox| mailbox.rights.contains(listed)) {
        true => Ok(call.account_by_id(path.account).await?),
        false => Err(unknown().into()),
    }
}

/// GETQUOTAROOT. If the name is in the user's own account, the mailbox need not exist.
pub(super) async fn get_root(call: &mut CommandContext<'_>, named: Permitted) -> CommandResult {
    let path = named.path;
    let account = call.account_by_id(path.account).await?;
    let names = call.session.enabled.names();
    call.out.buffer.extend_from_slice(b"* QUOTAROOT ");
    writer::mailbox(call.out.buffer, &path.to_string(), names);
    call.out.buffer.push(b' ');
    let root = root_of(call, &path);
    writer::astring(call.out.buffer, root.as_bytes());
    call.out.buffer.extend_from_slice(b"\r\n");
    write_quota(call, root.as_bytes(), &account).await?;
    Ok(StatusResponse::ok("GETQUOTAROOT completed"))
}

/// Returns the quota root of a mailbox, encoded like a mailbox name.
fn root_of(call: &CommandContext<'_>, path: &MailboxPath) -> String {
    mailbox_name::encode(path.prefix(), call.session.enabled.names())
}

/// Writes usage and limit in units of 1,024 octets. If the account has no limit, the list of resources is
/// empty.
async fn write_quota(call: &mut CommandContext<'_>, root: &[u8], account: &Account) -> CommandResult<()> {
    let limit = match account.quota_octets {
        Some(limit) => {
            let used = call.context.store.usage(account.id).await?.octets.div_ceil(1024);
            format!("STORAGE {used} {}", limit / 1024)
        }
        None => String::new(),
    };
    call.out.buffer.extend_from_slice(b"* QUOTA ");
    writer::astring(call.out.buffer, root);
    writer::text(call.out.buffer, format_args!(" ({limit})\r\n"));
    Ok(())
}
