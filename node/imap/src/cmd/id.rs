//! ID (RFC 2971): logs the client's name and version; returns the server's name without its version.

use super::context::CommandContext;
use crate::response::{CommandResult, StatusResponse};

pub(super) fn run(context: &mut CommandContext<'_>, fields: &[(String, Option<String>)]) -> CommandResult {
    let field = |name: &str| {
        let found = fields.iter().find(|(field, _)| field.eq_ignore_ascii_case(name));
        found.and_then(|(_, value)| value.as_deref()).unwrap_or("").to_owned()
    };
    tracing::debug!(name = field("name"), version = field("version"), "IMAP client identified itself");
    context.out.buffer.extend_from_slice(b"* ID (\"name\" \"Sterna\")\r\n");
    Ok(StatusResponse::ok("ID completed"))
}
