//! STAT (RFC 1939 §5): the drop listing, exactly `+OK nn mm`.

use bytes::BytesMut;

use crate::codec::ok;
use crate::maildrop::Maildrop;
use crate::session::Step;

pub(super) fn stat(maildrop: &Maildrop, output: &mut BytesMut) -> Step {
    ok(output, format_args!("{} {}", maildrop.remaining(), maildrop.remaining_octets()));
    Step::Continue
}
