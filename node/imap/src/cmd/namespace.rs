//! NAMESPACE (RFC 9051 §6.3.10): the user's own mailboxes have no prefix. Mailboxes of other users have the
//! prefix `Other Users/`, and shared mailboxes have the prefix `Shared/`.

use super::context::CommandContext;
use crate::codec::writer;
use crate::response::{CommandResult, StatusResponse};
use crate::session::mailbox_path::{OTHER_USERS, SHARED};

pub(super) fn run(context: &mut CommandContext<'_>) -> CommandResult {
    writer::text(
        context.out.buffer,
        format_args!("* NAMESPACE ((\"\" \"/\")) ((\"{OTHER_USERS}/\" \"/\")) ((\"{SHARED}/\" \"/\"))\r\n"),
    );
    Ok(StatusResponse::ok("NAMESPACE completed"))
}
