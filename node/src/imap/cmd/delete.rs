//! DELETE (RFC 9051 §6.3.5).

use sterna_storage::mailstore::Rights;

use super::access::is_open;
use super::context::CommandContext;
use crate::imap::response::{CommandResult, StatusResponse};

/// Deletes the mailbox with its messages. If the mailbox is open in this session, it is closed first.
pub(super) async fn run(call: &mut CommandContext<'_>, raw: &[u8]) -> CommandResult {
    let path = call.existing_path(raw).await?;
    call.check_rights(&path, Rights::DELETE_MAILBOX).await?;
    if path.name.is_inbox() {
        return Err(StatusResponse::no("CANNOT", "INBOX cannot be deleted").into());
    }
    call.context.store.delete_mailbox(path.account, &path.name).await?;
    if is_open(call, path.account, &path.name) {
        call.session.selected = None;
        call.out.buffer.extend_from_slice(b"* OK [CLOSED] The open mailbox was deleted\r\n");
    }
    Ok(StatusResponse::ok("DELETE completed"))
}
