//! Records where a recipient's mail filter script files a message. These types are stored with queued mail,
//! so they must never change. Add new data as new fields of the envelope instead.

use serde::{Deserialize, Serialize};
use sterna_gateway_sieve::HeaderEdit;
use sterna_storage_types::{AccountId, Flags, Keyword, MailboxId, SystemFlag, SystemFlags};

/// The copies that a script files for one account. They replace the default copy in INBOX. If there are no
/// copies, the message is discarded.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Filing {
    /// The account.
    pub account: AccountId,
    /// The copies to store, in the order in which the script filed them.
    pub copies: Vec<FiledCopy>,
    /// The script's changes to the header.
    pub edits: Vec<HeaderChange>,
}

/// One copy of the message that a script has filed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FiledCopy {
    /// The mailbox; `None` for the default mailbox (INBOX or Junk).
    pub mailbox: Option<MailboxId>,
    /// Flags as the script wrote them.
    pub flags: Vec<String>,
    /// Number of leading entries of [`Filing::edits`] that apply to this copy.
    pub edits: u32,
}

/// A change of the header (RFC 5293).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum HeaderChange {
    /// Adds a field (name, value) at the top.
    AddFirst(String, String),
    /// Adds a field (name, value) at the end.
    AddLast(String, String),
    /// Deletes the field at this position.
    Delete(u32),
}

impl Filing {
    /// Returns an upper bound of the octets that the filing takes in a queue entry.
    pub fn octets(&self) -> usize {
        let flags = self.copies.iter().flat_map(|copy| &copy.flags).map(|flag| flag.len() + 3);
        let edits = self.edits.iter().map(|edit| match edit {
            HeaderChange::AddFirst(name, value) | HeaderChange::AddLast(name, value) => {
                name.len() + value.len() + 8
            }
            HeaderChange::Delete(_) => 8,
        });
        16 * (1 + self.copies.len()) + flags.sum::<usize>() + edits.sum::<usize>()
    }
}

impl FiledCopy {
    /// Returns the flags that can be stored; leaves out invalid ones.
    pub fn stored_flags(&self) -> Flags {
        let known = [
            ("\\Seen", SystemFlag::Seen),
            ("\\Answered", SystemFlag::Answered),
            ("\\Flagged", SystemFlag::Flagged),
            ("\\Deleted", SystemFlag::Deleted),
            ("\\Draft", SystemFlag::Draft),
        ];
        let mut flags = Flags { system: SystemFlags::EMPTY, ..Flags::default() };
        for flag in &self.flags {
            match known.iter().find(|(name, _)| name.eq_ignore_ascii_case(flag)) {
                Some((_, system)) => flags.system = flags.system.with(*system),
                None => flags.keywords.extend(flag.parse::<Keyword>()),
            }
        }
        flags
    }
}

impl From<&HeaderChange> for HeaderEdit {
    fn from(change: &HeaderChange) -> Self {
        let add = |last, name: &String, value: &String| Self::Add {
            last,
            name: name.clone(),
            value: value.clone(),
        };
        match change {
            HeaderChange::AddFirst(name, value) => add(false, name, value),
            HeaderChange::AddLast(name, value) => add(true, name, value),
            HeaderChange::Delete(position) => Self::Delete(*position as usize),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn script_flags_become_imap_flags() {
        let flags = ["\\seen", "$label1", "\\Recent", "a b"].map(String::from).to_vec();
        let stored = FiledCopy { mailbox: None, flags, edits: 0 }.stored_flags();
        assert!(stored.contains(SystemFlag::Seen));
        assert_eq!(stored.keywords.iter().map(Keyword::as_str).collect::<Vec<_>>(), ["$label1"]);
    }
}
