//! ENABLE (RFC 5161, RFC 9051 §6.3.1).

use super::context::CommandContext;
use crate::response::{CommandResult, StatusResponse};

/// Enables the known extensions, ignores others, and reports those that are newly enabled.
pub(super) fn run(context: &mut CommandContext<'_>, names: &[String]) -> CommandResult {
    let mut enabled = Vec::new();
    for name in names {
        match name.as_str() {
            "IMAP4REV2" if !context.session.enabled.rev2 => {
                context.session.enabled.rev2 = true;
                enabled.push("IMAP4rev2");
            }
            "CONDSTORE" if !context.session.enabled.condstore => {
                context.enable_condstore();
                enabled.push("CONDSTORE");
            }
            "QRESYNC" if !context.session.enabled.qresync => {
                // Enabling QRESYNC enables CONDSTORE too (RFC 7162 §3.2.3).
                context.enable_condstore();
                context.session.enabled.qresync = true;
                enabled.push("QRESYNC");
            }
            "UIDONLY" if !context.session.enabled.uid_only => {
                context.session.enabled.uid_only = true;
                enabled.push("UIDONLY");
            }
            "UTF8=ACCEPT" if !context.session.enabled.utf8 => {
                context.session.enabled.utf8 = true;
                enabled.push("UTF8=ACCEPT");
            }
            _ => {}
        }
    }
    context.out.buffer.extend_from_slice(b"* ENABLED");
    for name in enabled {
        context.out.buffer.push(b' ');
        context.out.buffer.extend_from_slice(name.as_bytes());
    }
    context.out.buffer.extend_from_slice(b"\r\n");
    Ok(StatusResponse::ok("ENABLE completed"))
}
