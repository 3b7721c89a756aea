//! STLS (RFC 2595 §4). It is allowed only in the AUTHORIZATION state, and only once.

use bytes::BytesMut;

use crate::codec::ok;
use crate::session::{Session, Step};

pub(super) fn stls(session: &mut Session, output: &mut BytesMut) -> Step {
    if session.info.is_secure {
        return session.error("TLS is active already", output);
    }
    if !session.info.offers_tls {
        return session.error("TLS is not available", output);
    }
    ok(output, "begin TLS negotiation");
    Step::StartTls
}
