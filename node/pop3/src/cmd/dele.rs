//! `DELE msg` (RFC 1939 §5): marks a message as deleted; the message is removed at QUIT.

use bytes::BytesMut;

use crate::codec::ok;
use crate::maildrop::{Maildrop, NoMessage};
use crate::session::Step;

pub(super) fn dele(maildrop: &mut Maildrop, message: u32, output: &mut BytesMut) -> Result<Step, NoMessage> {
    maildrop.delete(message)?;
    ok(output, format_args!("message {message} deleted"));
    Ok(Step::Continue)
}
