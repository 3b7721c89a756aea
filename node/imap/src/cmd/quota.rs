//! GETQUOTA and GETQUOTAROOT (RFC 9208). All mailboxes of an account share a quota root. The root's name is
//! `""` for the user's own account; for another account the name is the prefix of that account's mailbox
//! names.

use std::sync::Arc;

use sterna_node_mailbox::mailbox_name;
use sterna_storage_directory::Account;
use sterna_storage_mail::mailstore::Rights;

use super::access::Permitted;
use super::context::CommandContext;
use super::mailbox_tree::read_shared;
use crate::codec::writer;
use crate::response::{CommandResult, StatusResponse};
use crate::session::mailbox_path::MailboxPath;

/// GETQUOTA.
pub(super) async fn get(context: &mut CommandContext<'_>, listed: Rights, root: &[u8]) -> CommandResult {
    let account = if root.is_empty() {
        Arc::clone(context.session.account())
    } else {
        owner(context, listed, root).await?
    };
    write_quota(context, root, &account).await?;
    Ok(StatusResponse::ok("GETQUOTA completed"))
}

/// Returns the account that the quota root `root` belongs to. The user must have the rights `listed` on at
/// least one mailbox of that account.
async fn owner(context: &CommandContext<'_>, listed: Rights, root: &[u8]) -> CommandResult<Arc<Account>> {
    let unknown = || StatusResponse::no("NONEXISTENT", "No such quota root");
    let inbox = [root, b"INBOX"].concat();
    let path = context.path(&inbox).await.map_err(|_| unknown())?;
    let is_root = path.is_shared() && path.name.is_inbox() && root_of(context, &path).as_bytes() == root;
    let mut held = context.imap.budget.empty_reservation();
    let shared = match is_root {
        true => read_shared(context, path.account, &mut held).await?,
        false => Vec::new(),
    };
    match shared.iter().any(|mailbox| mailbox.rights.contains(listed)) {
        true => Ok(context.account_by_id(path.account).await?),
        false => Err(unknown().into()),
    }
}

/// GETQUOTAROOT. If the name is in the user's own account, the mailbox need not exist.
pub(super) async fn get_root(context: &mut CommandContext<'_>, named: Permitted) -> CommandResult {
    let path = named.path;
    let account = context.account_by_id(path.account).await?;
    let names = context.session.enabled.names();
    context.out.buffer.extend_from_slice(b"* QUOTAROOT ");
    writer::mailbox(context.out.buffer, &path.to_string(), names);
    context.out.buffer.push(b' ');
    let root = root_of(context, &path);
    writer::astring(context.out.buffer, root.as_bytes());
    context.out.buffer.extend_from_slice(b"\r\n");
    write_quota(context, root.as_bytes(), &account).await?;
    Ok(StatusResponse::ok("GETQUOTAROOT completed"))
}

/// Returns the quota root of a mailbox, encoded like a mailbox name.
fn root_of(context: &CommandContext<'_>, path: &MailboxPath) -> String {
    mailbox_name::encode(path.prefix(), context.session.enabled.names())
}

/// Writes usage and limit in units of 1,024 octets. If the account has no limit, the list of resources is
/// empty.
async fn write_quota(context: &mut CommandContext<'_>, root: &[u8], account: &Account) -> CommandResult<()> {
    let limit = match account.quota_octets {
        Some(limit) => {
            let used = context.imap.store.usage(account.id).await?.octets.div_ceil(1024);
            format!("STORAGE {used} {}", limit / 1024)
        }
        None => String::new(),
    };
    context.out.buffer.extend_from_slice(b"* QUOTA ");
    writer::astring(context.out.buffer, root);
    writer::text(context.out.buffer, format_args!(" ({limit})\r\n"));
    Ok(())
}
