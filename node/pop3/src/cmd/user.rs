//! `USER name` (RFC 1939 §7). The reply does not reveal whether the account exists.

use bytes::BytesMut;

use crate::codec::ok;
use crate::session::{Session, State, Step};

pub(super) fn user(session: &mut Session, name: &str, output: &mut BytesMut) -> Step {
    if !session.info.may_log_in() {
        return session.refuse_clear_text(output);
    }
    session.state = State::Authorization { user: Some(name.to_owned()) };
    ok(output, "send the password");
    Step::Continue
}
