//! QUIT (RFC 1939 §4, §6). A QUIT in the TRANSACTION state moves the session to the UPDATE state, which is
//! the only state in which messages are removed.

use bytes::BytesMut;
use sterna_storage_types::{Error, UidSet};

use crate::codec::{ResponseCode, err, ok};
use crate::session::{Session, State, Step};

impl Session {
    /// Writes the reply to QUIT after [`Step::Update`]; the driver then closes the connection.
    pub fn updated(&self, result: &Result<(), Error>, output: &mut BytesMut) {
        updated(self, result, output);
    }
}

pub(super) fn quit(session: &mut Session, output: &mut BytesMut) -> Step {
    let State::Transaction(maildrop) = &session.state else {
        ok(output, format_args!("{} POP3 server signing off", session.host_name));
        return Step::Close;
    };
    let deleted = maildrop.deleted();
    let remaining = maildrop.remaining();
    session.state = State::Update { remaining };
    if deleted.iter().all(UidSet::is_empty) {
        updated(session, &Ok(()), output);
        return Step::Close;
    }
    Step::Update(deleted)
}

/// Writes the reply to QUIT after the attempt to remove the deleted messages.
fn updated(session: &Session, result: &Result<(), Error>, output: &mut BytesMut) {
    let State::Update { remaining } = session.state else { return };
    if let Err(error) = result {
        let code = if error.is_temporary() { ResponseCode::SysTemp } else { ResponseCode::SysPerm };
        return err(output, Some(code), "some deleted messages not removed");
    }
    let host_name = &session.host_name;
    match remaining {
        0 => ok(output, format_args!("{host_name} POP3 server signing off (maildrop empty)")),
        1 => ok(output, format_args!("{host_name} POP3 server signing off (1 message left)")),
        _ => ok(output, format_args!("{host_name} POP3 server signing off ({remaining} messages left)")),
    }
}
