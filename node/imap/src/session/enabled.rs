//! Extensions that a client enables for its connection.

use sterna_node_mailbox::mailbox_name::NameEncoding;

/// Extensions that the client has enabled for the rest of the connection.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Enabled {
    /// `ENABLE IMAP4rev2`: UTF-8 names and ESEARCH.
    pub rev2: bool,
    /// Set by any command that enables CONDSTORE (RFC 7162 §3.1). From then on, each FETCH response contains
    /// MODSEQ.
    pub condstore: bool,
    /// `ENABLE QRESYNC` (RFC 7162 §3.2.3): VANISHED responses instead of EXPUNGE.
    pub qresync: bool,
    /// `ENABLE UIDONLY` (RFC 9586): no sequence numbers in either direction.
    pub uid_only: bool,
    /// `ENABLE UTF8=ACCEPT` (RFC 6855): UTF-8 names.
    pub utf8: bool,
}

impl Enabled {
    /// Returns the encoding of mailbox names.
    pub fn names(self) -> NameEncoding {
        if self.rev2 || self.utf8 { NameEncoding::Utf8 } else { NameEncoding::ModifiedUtf7 }
    }
}
