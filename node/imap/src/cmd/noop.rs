//! NOOP and CHECK (RFC 9051 §6.1.2, RFC 3501 §6.4.1): report changes of the open mailbox.

use super::context::CommandContext;
use crate::response::{CommandResult, StatusResponse};
use crate::session::selected::Expunges;

/// Sends every change that any node has acknowledged before this command.
pub(super) async fn run(context: &mut CommandContext<'_>, done: &'static str) -> CommandResult {
    context.refresh_and_send_wanted(Expunges::Send).await?;
    Ok(StatusResponse::ok(done))
}
