//! CAPA (RFC 2449 §5). The list is the same before and after login, with two exceptions: STLS is listed only
//! while it can be used (RFC 2595 §4), and login methods are listed only if the connection uses TLS or comes
//! from a trusted network.

use bytes::BytesMut;

use crate::codec::{ok, terminate};
use crate::session::{Session, Step};

pub(super) fn capa(session: &Session, output: &mut BytesMut) -> Step {
    ok(output, "capability list follows");
    output
        .extend_from_slice(b"TOP\r\nUIDL\r\nRESP-CODES\r\nAUTH-RESP-CODE\r\nPIPELINING\r\nEXPIRE NEVER\r\n");
    if session.info.may_log_in() {
        output.extend_from_slice(b"USER\r\nSASL");
        for mechanism in session.info.mechanisms.list() {
            output.extend_from_slice(b" ");
            output.extend_from_slice(mechanism.as_str().as_bytes());
        }
        output.extend_from_slice(b"\r\n");
    }
    if session.may_start_tls() {
        output.extend_from_slice(b"STLS\r\n");
    }
    output.extend_from_slice(b"IMPLEMENTATION Sterna\r\n");
    terminate(output);
    Step::Continue
}
