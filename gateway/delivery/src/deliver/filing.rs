//! Records where a recipient's mail filter script files a message. These types are stored with queued mail,
//! so they must never change. Add new data as new fields of the envelope instead.

use serde::{Deserialize, Serialize};
use sterna_gateway_sieve::HeaderEdit;
use sterna_storage_types::{AccountId, DomainId, Flags, Keyword, MailboxId, SystemFlag, SystemFlags};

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

/// The changes that scripts have made to the header before a `redirect` (RFC 5293 §7).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RedirectEdits {
    /// Positions in the envelope of the recipients that get the changed header.
    pub recipients: Vec<u32>,
    /// The domain whose added header the scripts have seen. The positions of deleted fields depend on it.
    pub domain: DomainId,
    /// The changes.
    pub edits: Vec<HeaderChange>,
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
        16 * (1 + self.copies.len()) + flags.sum::<usize>() + edit_octets(&self.edits)
    }
}

impl RedirectEdits {
    /// Returns an upper bound of the octets that the changes take in a queue entry.
    pub fn octets(&self) -> usize {
        16 + 3 * self.recipients.len() + edit_octets(&self.edits)
    }

    /// Returns the changes in the form that scripts use.
    pub fn header_edits(&self) -> Vec<HeaderEdit> {
        self.edits.iter().map(Into::into).collect()
    }

    /// Returns the filing for a local recipient without a script.
    pub(super) fn filing(&self, account: AccountId) -> Filing {
        Filing { account, copies: vec![FiledCopy::usual(self.edits.len())], edits: self.edits.clone() }
    }
}

fn edit_octets(edits: &[HeaderChange]) -> usize {
    let octets = edits.iter().map(|edit| match edit {
        HeaderChange::AddFirst(name, value) | HeaderChange::AddLast(name, value) => {
            name.len() + value.len() + 8
        }
        HeaderChange::Delete(_) => 8,
    });
    octets.sum()
}

impl FiledCopy {
    /// Returns the copy of sent mail for this mailbox.
    pub(crate) fn sent(mailbox: MailboxId) -> Self {
        Self { mailbox: Some(mailbox), flags: vec!["\\Seen".to_owned()], edits: 0 }
    }

    /// Returns a copy for the default mailbox, without flags, after this many changes of the header.
    pub(crate) fn usual(edits: usize) -> Self {
        Self { mailbox: None, flags: Vec::new(), edits: u32::try_from(edits).unwrap_or(u32::MAX) }
    }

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
