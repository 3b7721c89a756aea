//! DELETE (RFC 9051 §6.3.5).

use super::access::{Permitted, is_open};
use super::context::CommandContext;
use crate::response::{CommandResult, StatusResponse};

/// Deletes the mailbox with its messages. If the mailbox is open in this session, it is closed first.
pub(super) async fn run(context: &mut CommandContext<'_>, named: Permitted) -> CommandResult {
    let path = named.path;
    if path.name.is_inbox() {
        return Err(StatusResponse::no("CANNOT", "INBOX cannot be deleted").into());
    }
    context.imap.store.delete_mailbox(path.account, &path.name).await?;
    if is_open(context, path.account, &path.name) {
        context.session.selected = None;
        context.out.buffer.extend_from_slice(b"* OK [CLOSED] The open mailbox was deleted\r\n");
    }
    Ok(StatusResponse::ok("DELETE completed"))
}
