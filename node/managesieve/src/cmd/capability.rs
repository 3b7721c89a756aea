//! `CAPABILITY` (RFC 5804 §2.4): one capability per line, then `OK`. The server also sends this list
//! unsolicited after the connection opens and after STARTTLS.

use bytes::BytesMut;
use sterna_gateway_sieve::{SIEVE_REDIRECTS, Script};

use crate::codec::{capability, ok};
use crate::session::Session;

pub(crate) fn capabilities(session: &Session, output: &mut BytesMut) {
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
