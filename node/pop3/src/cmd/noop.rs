//! NOOP (RFC 1939 §5).

use bytes::BytesMut;

use crate::codec::ok;
use crate::session::Step;

pub(super) fn noop(output: &mut BytesMut) -> Step {
    ok(output, "nothing done");
    Step::Continue
}
