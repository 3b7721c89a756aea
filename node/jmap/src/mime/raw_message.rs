//! Checks and repairs a file that a client uses as a message.

use sterna_gateway_message::{header, raw_files};
use sterna_node_mailbox::line_ends;

use crate::protocol::error::MethodResult;
use crate::protocol::request_budget::{Held, RequestBudget};

/// Fields that mark a file as a message even if its first line is not a field, as in an mbox file.
const USUAL_FIELDS: [&str; 6] = ["From", "To", "Date", "Subject", "Message-ID", "Content-Type"];

/// Returns whether a file begins with a header section.
pub(crate) fn is_message(file: &[u8]) -> bool {
    let is_usual = |octet: &u8| octet.is_ascii_alphanumeric() || b"-_.".contains(octet);
    header::fields(file).any(|field| {
        field.offset == 0 && field.name.iter().all(is_usual) || USUAL_FIELDS.iter().any(|name| field.is(name))
    })
}

/// Returns a copy without NUL octets and with CR LF in place of bare LF, as APPEND stores it, with its
/// charge. Returns `None` if the message needs no repair.
pub(crate) async fn repaired(
    budget: &RequestBudget,
    message: &[u8],
) -> MethodResult<Option<(Vec<u8>, Held)>> {
    if !line_ends::needs_repair(message) {
        return Ok(None);
    }
    // Base64 makes a file a third longer, and the encoded message is copied once more.
    let copies = if raw_files::has_any(message) { 3 } else { 1 };
    let mut held = budget.hold(copies * message.len() + line_ends::bare_line_feeds(message)).await?;
    let repaired = line_ends::repaired(message);
    held.shrink_to(repaired.capacity());
    Ok(Some((repaired, held)))
}
