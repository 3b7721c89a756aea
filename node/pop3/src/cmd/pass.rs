//! `PASS string` (RFC 1939 §7), and the replies to all kinds of login.

use bytes::BytesMut;
use sterna_gateway_login::sasl::{Credentials, Proof};
use sterna_storage_types::Secret;

use crate::codec::{ResponseCode, err, ok};
use crate::maildrop::Maildrop;
use crate::session::{LoginRefusal, Session, State, Step};

impl Session {
    /// Ends [`Step::LogIn`] successfully: the maildrop is locked and open.
    pub fn login_succeeded(&mut self, maildrop: Maildrop, output: &mut BytesMut) {
        opened(&maildrop, output);
        self.state = State::Transaction(maildrop);
    }
}

pub(super) fn pass(session: &mut Session, password: &str, output: &mut BytesMut) -> Step {
    let State::Authorization { user } = &mut session.state else {
        return session.error("command not possible now", output);
    };
    // Each PASS needs a successful USER before it.
    match user.take() {
        None => session.error("USER comes first", output),
        Some(login) => {
            session.state = State::LoggingIn { is_token: false };
            let password = Secret::new(password.to_owned());
            Step::LogIn(Credentials { authorization_id: None, login, proof: Proof::Password(password) })
        }
    }
}

/// Writes the reply to a successful login.
fn opened(maildrop: &Maildrop, output: &mut BytesMut) {
    ok(output, format_args!("maildrop has {}", maildrop.summary()));
}

/// Writes the reply to a failed login.
pub(super) fn refusal(refusal: LoginRefusal, output: &mut BytesMut) {
    let (code, text) = match refusal {
        LoginRefusal::Invalid => (ResponseCode::Auth, "invalid login or password"),
        LoginRefusal::AppPasswordNeeded => (ResponseCode::Auth, "use an app password, from the console"),
        LoginRefusal::Throttled => (ResponseCode::SysTemp, "too many failed logins, try again later"),
        LoginRefusal::InUse => (ResponseCode::InUse, "maildrop is in use by another session"),
        LoginRefusal::Unavailable => (ResponseCode::SysTemp, "maildrop is not available, try again later"),
    };
    err(output, Some(code), text);
}
