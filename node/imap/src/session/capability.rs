//! Capabilities (RFC 9051 §6.1.1). A capability is announced only if it can be used in the current state.

use std::fmt::Write as _;

use sterna_gateway_login::sasl::Mechanisms;

/// Connection state that determines the capabilities.
#[derive(Debug, Clone, Copy)]
pub struct CapabilityInput {
    /// Whether the client is logged in.
    pub logged_in: bool,
    /// Whether the login works in JMAP too.
    pub has_jmap_access: bool,
    /// Whether passwords may be sent: with TLS, or from a trusted network.
    pub may_log_in: bool,
    /// SASL mechanisms to offer.
    pub mechanisms: Mechanisms,
    /// Whether STARTTLS is available.
    pub may_start_tls: bool,
    /// Whether the connection is compressed already.
    pub is_compressed: bool,
    /// Value of `APPENDLIMIT`.
    pub append_limit_octets: u64,
}

// LITERAL- is omitted: LITERAL+ includes it, and the two must not be announced together (RFC 7888 §5).
// IMAP4rev2 implies LITERAL- anyway.
// BINARY is announced because IMAP4rev2 includes only the FETCH part of RFC 3516, not the APPEND part.
// IDLE needs a login, but is always announced, because some clients check for it only before they log in.
const ALWAYS: &str = "IMAP4rev2 IMAP4rev1 LITERAL+ SASL-IR ENABLE ID IDLE";
const LOGGED_IN: &str = "NAMESPACE UIDPLUS UNSELECT MOVE CHILDREN SPECIAL-USE CREATE-SPECIAL-USE \
     LIST-EXTENDED LIST-STATUS ESEARCH SEARCHRES BINARY CONDSTORE QRESYNC STATUS=SIZE SORT SORT=DISPLAY ESORT \
     THREAD=ORDEREDSUBJECT THREAD=REFERENCES THREAD=REFS PARTIAL UTF8=ACCEPT UIDONLY UIDBATCHES \
     WITHIN MULTIAPPEND CATENATE ACL RIGHTS=texk LIST-MYRIGHTS QUOTA QUOTA=RES-STORAGE METADATA LIST-METADATA \
     OBJECTID SAVEDATE PREVIEW REPLACE UNAUTHENTICATE INPROGRESS NOTIFY MULTISEARCH";

/// Returns the words after `CAPABILITY`.
pub fn capability_list(announced: CapabilityInput) -> String {
    let mut list = String::from(ALWAYS);
    if announced.logged_in {
        write!(list, " {LOGGED_IN} APPENDLIMIT={}", announced.append_limit_octets)
            .expect("writing to memory cannot fail");
        if announced.has_jmap_access {
            list.push_str(" JMAPACCESS");
        }
        if !announced.is_compressed {
            list.push_str(" COMPRESS=DEFLATE");
        }
        return list;
    }
    if announced.may_start_tls {
        list.push_str(" STARTTLS");
    }
    // RFC 9051 §11.1: no mechanism that sends a password in the clear is announced before TLS.
    if announced.may_log_in {
        let names = announced.mechanisms.list().map(|mechanism| mechanism.as_str());
        names.for_each(|name| list.extend([" AUTH=", name]));
    } else {
        list.push_str(" LOGINDISABLED");
    }
    list
}
