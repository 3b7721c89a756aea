//! ENABLE (RFC 5161, RFC 9051 §6.3.1).

use super::context::CommandContext;
use crate::response::{CommandResult, StatusResponse};

/// Enables the known extensions, ignores others, and reports those that are newly enabled.
pub(super) fn run(call: &mut CommandContext<'_>, names: &[String]) -> CommandResult {
    let mut enabled = Vec::new();
    for name in names {
        match name.as_str() {
            "IMAP4REV2" if !call.session.enabled.rev2 => {
                call.session.enabled.rev2 = true;
                enabled.push("IMAP4rev2");
            }
            "CONDSTORE" if !call.session.enabled.condstore => {
                call.enable_condstore();
                enabled.push("CONDSTORE");
            }
            "QRESYNC" if !call.session.enabled.qresync => {
                // Enabling QRESYNC enables CONDSTORE too (RFC 7162 §3.2.3).
                call.enable_condstore();
                call.session.enabled.qresync = true;
                enabled.push("QRESYNC");
            }
            "UIDONLY" if !call.session.enabled.uid_only => {
                call.session.enabled.uid_only = true;
                enabled.push("UIDONLY");
            }
            "UTF8=ACCEPT" if !call.session.enabled.utf8 => {
                call.session.enabled.utf8 = true;
                enabled.push("UTF8=ACCEPT");
            }
            _ => {}
        }
    }
    call.out.buffer.extend_from_slice(b"* ENABLED");
    for name in enabled {
        call.out.buffer.push(b' ');
        call.out.buffer.extend_from_slice(name.as_bytes());
    }
    call.out.buffer.extend_from_slice(b"\r\n");
    Ok(StatusResponse::ok("ENABLE completed"))
}
