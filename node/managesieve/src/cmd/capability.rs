//! `CAPABILITY` (RFC 5804 §2.4): one capability per line, then `OK`. The server also sends this list
//! unsolicited after the connection opens and after STARTTLS.

use bytes::BytesMut;
use sterna_gateway_sieve::{SIEVE_REDIRECTS, Script};

use crate::codec::{capability, ok};
use crate::session::{ConnectionInfo, Session, State};

impl Session {
    /// Starts a session and writes the greeting, which is the list of capabilities (RFC 5804 §1.7).
    pub fn new(info: ConnectionInfo, output: &mut BytesMut) -> Self {
        let session = Self { info, state: State::NotAuthenticated, errors: 0, failed_logins: 0 };
        capabilities(&session, output);
        session
    }

    /// Continues after the TLS handshake. Sends the capabilities again, unsolicited (RFC 5804 §2.2).
    pub fn tls_started(&mut self, output: &mut BytesMut) {
        self.info.is_secure = true;
        self.state = State::NotAuthenticated;
        capabilities(self, output);
    }
}

pub(super) fn capabilities(session: &Session, output: &mut BytesMut) {
    let mechanisms = match session.info.may_log_in() {
        true => {
            let names = session.info.mechanisms.list().map(|mechanism| mechanism.as_str());
            names.collect::<Vec<_>>().join(" ")
        }
        false => String::new(),
    };
    capability("IMPLEMENTATION", Some("Sterna"), output);
    capability("SIEVE", Some(&Script::capabilities().join(" ")), output);
    capability("SASL", Some(&mechanisms), output);
    if session.may_start_tls() {
        capability("STARTTLS", None, output);
    }
    capability("NOTIFY", Some("mailto"), output);
    // Address lists are named by URNs (RFC 6134 §2.8).
    capability("EXTLISTS", Some("urn"), output);
    capability("MAXREDIRECTS", Some(&SIEVE_REDIRECTS.to_string()), output);
    capability("UNAUTHENTICATE", None, output);
    capability("VERSION", Some("1.0"), output);
    ok("ready", output);
}
