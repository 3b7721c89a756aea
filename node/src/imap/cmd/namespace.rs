//! NAMESPACE (RFC 9051 §6.3.10): the user's own mailboxes have no prefix. Mailboxes of other users have the
//! prefix `Other Users/`, and shared mailboxes have the prefix `Shared/`.

use super::context::CommandContext;
use crate::imap::codec::writer;
use crate::imap::response::{CommandResult, StatusResponse};
use crate::imap::session::mailbox_path::{OTHER_USERS, SHARED};

pub(super) fn run(call: &mut CommandContext<'_>) -> CommandResult {
    writer::text(
        call.out.buffer,
        format_args!("* NAMESPACE ((\"\" \"/\")) ((\"{OTHER_USERS}/\" \"/\")) ((\"{SHARED}/\" \"/\"))\r\n"),
    );
    Ok(StatusResponse::ok("NAMESPACE completed"))
}
