//! GETJMAPACCESS (RFC 9698 §4): the URL at which JMAP serves the same mail, with the same ids and the same
//! login.
//!
//! ```text
//! command-auth    =/ "GETJMAPACCESS"
//! resp-jmapaccess =  "JMAPACCESS" SP quoted
//! ```

use super::context::CommandContext;
use crate::codec::writer;
use crate::response::{CommandResult, StatusResponse};

pub(super) fn run(context: &mut CommandContext<'_>) -> CommandResult {
    let config = context.imap.config.load();
    let url = config.jmap_url.as_ref().filter(|_| context.session.has_jmap_access);
    let url = url.ok_or_else(|| StatusResponse::bad("JMAP is not available with this login"))?;
    context.out.buffer.extend_from_slice(b"* JMAPACCESS ");
    writer::string(context.out.buffer, url.as_bytes());
    context.out.buffer.extend_from_slice(b"\r\n");
    Ok(StatusResponse::ok("GETJMAPACCESS completed"))
}
