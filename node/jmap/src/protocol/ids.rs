//! Identifiers of JMAP objects. Every identifier begins with a letter, because some clients fail on any other
//! first character.
//!
//! | object | form | equal to |
//! | --- | --- | --- |
//! | account | `A7` | |
//! | Mailbox | `F7-1700000000` | MAILBOXID of IMAP |
//! | Email | `M` and 48 digits | EMAILID of IMAP |
//! | Thread | `T` and 16 digits | THREADID of IMAP |
//! | AddressBook, Calendar | `C` and 16 digits | |
//! | ContactCard, CalendarEvent | `O` and up to 16 digits | |

use std::collections::HashMap;
use std::fmt;
use std::str::FromStr;

use data_encoding::HEXLOWER;
use sterna_node_groupware::ObjectId;
use sterna_node_mailbox::object_id;
use sterna_storage_mail::mailstore::MessageMetadata;
use sterna_storage_types::AccountId;

/// Returns the identifier of an account.
pub fn account(id: AccountId) -> String {
    format!("A{}", id.0)
}

/// Returns the identifier of a card or an event.
pub(crate) fn object(id: ObjectId) -> String {
    format!("O{:x}", id.0)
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
pub(crate) struct EmailId(pub(crate) [u8; 24]);

impl EmailId {
    pub(crate) fn new(record: &MessageMetadata, local_header: &[u8]) -> Self {
        Self(object_id::email_octets(record, local_header))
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

/// Identifier of a Thread. The Thread of an Email never changes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(crate) struct ThreadId(pub(crate) u64);

impl fmt::Display for ThreadId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&object_id::thread(self.0))
    }
}

impl FromStr for ThreadId {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, ()> {
        object_id::parse_thread(text).map(Self).ok_or(())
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
}
