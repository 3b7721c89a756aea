//! Identifiers of JMAP objects. Every identifier begins with a letter, because some clients fail on any other
//! first character.
//!
//! | object | form | equal to |
//! | --- | --- | --- |
//! | account | `A7` | |
//! | Mailbox | `F7-1700000000` | MAILBOXID of IMAP |
//! | Email | `M` and 48 digits | EMAILID of IMAP |
//! | Thread | `T` and 16 digits | |

use std::collections::HashMap;
use std::fmt;
use std::str::FromStr;

use data_encoding::HEXLOWER;
use sterna_gateway_message::{Summary, references};
use sterna_node_mailbox::object_id;
use sterna_storage_stores::mailstore::MessageMetadata;
use sterna_storage_types::{AccountId, BodyId};

/// Returns the identifier of an account.
pub(crate) fn account(id: AccountId) -> String {
    format!("A{}", id.0)
}

/// Resolves an id. An ordinary id is returned unchanged; `#` followed by a creation id resolves to the id of
/// the created object.
pub(crate) fn resolve<'i>(created: &'i HashMap<String, String>, id: &'i str) -> Option<&'i str> {
    match id.strip_prefix('#') {
        Some(name) => created.get(name).map(String::as_str),
        None => Some(id),
    }
}

/// Identifier of an Email. All copies of a message have the same identifier.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(crate) struct EmailId([u8; 24]);

impl EmailId {
    pub(crate) fn new(record: &MessageMetadata, local_header: &[u8]) -> Self {
        Self(object_id::email_octets(record, local_header))
    }

    /// Returns the body that all copies share.
    pub(crate) fn body(self) -> BodyId {
        BodyId(*self.0.first_chunk().expect("the id has at least 16 octets"))
    }

    /// Returns the digits of the identifier, without the leading type letter.
    pub(crate) fn digits(self) -> String {
        self.to_string().split_off(1)
    }

    /// Parses the output of [`Self::digits`].
    pub(crate) fn from_digits(digits: &str) -> Option<Self> {
        if digits.len() != 48 {
            return None;
        }
        HEXLOWER.decode(digits.as_bytes()).ok()?.try_into().ok().map(Self)
    }
}

impl fmt::Display for EmailId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "M{}", HEXLOWER.encode_display(&self.0))
    }
}

impl FromStr for EmailId {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, ()> {
        text.strip_prefix('M').and_then(Self::from_digits).ok_or(())
    }
}

/// Identifier of a Thread: a hash of the Message-ID of the Thread's first message. Every reply names that
/// Message-ID in References. Any node can therefore compute the identifier from a single message. The
/// identifier never changes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(crate) struct ThreadId(u64);

impl ThreadId {
    /// Computes the Thread of an Email. `references` holds the identifiers in the message's References field.
    /// The caller needs to pass it only if `summary` lacks these identifiers.
    pub(crate) fn new(email: EmailId, summary: &Summary<'_>, references: Option<&str>) -> Self {
        let answered = references.or(summary.references.as_deref()).unwrap_or_default();
        let first = answered.split(' ').find(|id| !id.is_empty()).map(str::to_owned);
        let own = || summary.envelope.message_id.as_deref().and_then(|id| references::message_ids(id).next());
        let hash = match first.or_else(own) {
            Some(id) => blake3::hash(id.as_bytes()),
            None => blake3::hash(&email.0),
        };
        Self(u64::from_be_bytes(*hash.as_bytes().first_chunk().expect("the hash has 32 octets")))
    }
}

impl fmt::Display for ThreadId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "T{:016x}", self.0)
    }
}

impl FromStr for ThreadId {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, ()> {
        let digits = text.strip_prefix('T').filter(|digits| digits.len() == 16).ok_or(())?;
        match digits.bytes().all(|digit| matches!(digit, b'0'..=b'9' | b'a'..=b'f')) {
            true => u64::from_str_radix(digits, 16).map(Self).map_err(|_| ()),
            false => Err(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn identifiers_round_trip() {
        let id = EmailId(std::array::from_fn(|at| at as u8 * 7));
        assert_eq!(id.to_string().parse(), Ok(id));
        assert_eq!(EmailId::from_digits(&id.digits()), Some(id));
        assert_eq!(ThreadId(7).to_string().parse(), Ok(ThreadId(7)));
        for wrong in
            ["", "M", "00", "M+0", &id.to_string().to_uppercase(), "Mé", &format!("M{}", "é".repeat(24))]
        {
            assert!(wrong.parse::<EmailId>().is_err() && wrong.parse::<ThreadId>().is_err(), "{wrong}");
        }
    }

    #[test]
    fn replies_belong_to_thread_of_first_message() {
        let thread =
            |message: &str| ThreadId::new(EmailId([0; 24]), &Summary::from_message(message.as_bytes()), None);
        let first = thread("Message-ID: <a@x>\r\n\r\n");
        assert_eq!(thread("Message-ID: <b@x>\r\nIn-Reply-To: <a@x>\r\n\r\n"), first);
        assert_eq!(thread("Message-ID: <c@x>\r\nReferences: <a@x> <b@x>\r\n\r\n"), first);
        assert_ne!(thread("Message-ID: <d@x>\r\n\r\n"), first);
    }
}
