//! RENAME (RFC 9051 §6.3.6).

use super::access::Permitted;
use super::context::CommandContext;
use crate::response::{CommandResult, StatusResponse};
use crate::session::selected::Expunges;

/// Renames the mailbox and all mailboxes below it. If INBOX is renamed, its messages move to the new name and
/// INBOX continues to exist.
pub(super) async fn run(context: &mut CommandContext<'_>, from: Permitted, to: Permitted) -> CommandResult {
    let from = from.path;
    let to = to.path;
    if from.account != to.account {
        return Err(StatusResponse::no("CANNOT", "A mailbox cannot move to another account").into());
    }
    if to.name.is_inbox() {
        return Err(StatusResponse::no("ALREADYEXISTS", "INBOX exists already").into());
    }
    // `rename_mailbox_for` also checks the rights on the mailboxes below this one.
    let account = from.account;
    context.imap.store.rename_mailbox_for(context.user(), account, &from.name, &to.name).await?;
    if let Some(selected) = &mut context.session.selected
        && selected.path.account == account
        && !from.name.is_inbox()
        && (selected.path.name == from.name || selected.path.name.is_inferior_to(&from.name))
        && let Ok(renamed) = selected.path.name.renamed(&from.name, &to.name)
    {
        selected.path.name = renamed;
    }
    if from.name.is_inbox() {
        context.try_refresh_and_send(Expunges::Send).await?;
    }
    Ok(StatusResponse::ok("RENAME completed"))
}
