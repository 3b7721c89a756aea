//! RSET (RFC 1939 §5): removes all deletion marks.

use bytes::BytesMut;

use crate::codec::ok;
use crate::maildrop::Maildrop;
use crate::session::Step;

pub(super) fn rset(maildrop: &mut Maildrop, output: &mut BytesMut) -> Step {
    maildrop.reset();
    ok(output, format_args!("maildrop has {}", maildrop.summary()));
    Step::Continue
}
