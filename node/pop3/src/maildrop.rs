//! The maildrop of one session (RFC 1939 §4): INBOX, and perhaps Junk, as they were at login, with messages numbered from 1, and
//! their deletion marks. Contains no message data.

use sterna_storage_types::{Uid, UidSet};

/// A message in the maildrop.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Entry {
    /// UID in its mailbox.
    pub uid: Uid,
    // Whether that is Junk.
    is_junk: bool,
    /// Size in octets as sent by RETR, without byte-stuffing.
    pub size_octets: u64,
    // Whether DELE has marked the message. Marked messages are removed at QUIT.
    deleted: bool,
}

/// Why a message number is not valid. The texts are sent to the client.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum NoMessage {
    /// The number is 0 or past the last message.
    #[error("no such message, only {0} in maildrop")]
    Unknown(usize),
    /// The message is marked as deleted.
    #[error("message {0} already deleted")]
    Deleted(u32),
}

/// Messages of one session.
#[derive(Debug, Clone, Default)]
pub struct Maildrop {
    uid_validity: u32,
    junk_uid_validity: u32,
    entries: Vec<Entry>,
    // Number of messages that are not marked as deleted.
    remaining: usize,
    remaining_octets: u64,
}

impl Maildrop {
    /// Creates a maildrop from INBOX's UIDVALIDITY and its messages, in ascending order of UIDs.
    pub fn new(uid_validity: u32, messages: impl IntoIterator<Item = (Uid, u64)>) -> Self {
        let mut maildrop = Self { uid_validity, ..Self::default() };
        maildrop.prepend(messages, false);
        maildrop
    }

    /// Adds the messages of Junk. They come first, because some clients look for new mail only at the end.
    pub(crate) fn add_junk(&mut self, uid_validity: u32, messages: Vec<(Uid, u64)>) {
        self.junk_uid_validity = uid_validity;
        self.prepend(messages, true);
    }

    fn prepend(&mut self, messages: impl IntoIterator<Item = (Uid, u64)>, is_junk: bool) {
        let entry = |(uid, size_octets)| Entry { uid, is_junk, size_octets, deleted: false };
        self.entries.splice(..0, messages.into_iter().map(entry));
        self.reset();
    }

    /// Returns the number of messages that are not marked as deleted.
    pub fn remaining(&self) -> usize {
        self.remaining
    }

    /// Returns the total size of the messages that are not marked as deleted, in octets.
    pub fn remaining_octets(&self) -> u64 {
        self.remaining_octets
    }

    /// Formats the number and total size of the remaining messages for a reply.
    pub fn summary(&self) -> impl std::fmt::Display + use<> {
        let messages = self.remaining;
        let octets = self.remaining_octets;
        let plural = if messages == 1 { "" } else { "s" };
        std::fmt::from_fn(move |f| write!(f, "{messages} message{plural} ({octets} octets)"))
    }

    /// Returns the message with this number.
    pub fn message(&self, number: u32) -> Result<&Entry, NoMessage> {
        let position = self.position(number)?;
        Ok(&self.entries[position])
    }

    /// Returns whether the message with this number is in Junk, and its UID, also if it is marked as deleted.
    pub(crate) fn place_of(&self, number: usize) -> Option<(bool, Uid)> {
        self.entries.get(number.checked_sub(1)?).map(|entry| (entry.is_junk, entry.uid))
    }

    /// Finds the first message that is not marked as deleted, starting at `number`. Returns the message's
    /// number and entry.
    pub fn first_from(&self, number: u32) -> Option<(u32, &Entry)> {
        let start = number.max(1) as usize - 1;
        let found = self.entries.get(start..)?.iter().position(|entry| !entry.deleted)?;
        let position = start + found;
        Some((u32::try_from(position + 1).ok()?, &self.entries[position]))
    }

    /// Formats the unique-id for UIDL (RFC 1939 §7) from UIDVALIDITY and UID. This pair is never reused.
    pub fn unique_id(&self, entry: &Entry) -> impl std::fmt::Display + use<> {
        let uid_validity = if entry.is_junk { self.junk_uid_validity } else { self.uid_validity };
        let uid = entry.uid;
        std::fmt::from_fn(move |f| write!(f, "{uid_validity}.{uid}"))
    }

    /// Marks a message as deleted.
    pub fn delete(&mut self, number: u32) -> Result<(), NoMessage> {
        let position = self.position(number)?;
        let entry = &mut self.entries[position];
        entry.deleted = true;
        self.remaining -= 1;
        self.remaining_octets -= entry.size_octets;
        Ok(())
    }

    /// Removes all deletion marks.
    pub fn reset(&mut self) {
        self.entries.iter_mut().for_each(|entry| entry.deleted = false);
        self.remaining = self.entries.len();
        self.remaining_octets = self.entries.iter().map(|entry| entry.size_octets).sum();
    }

    /// Returns the UIDs of the messages marked as deleted: those in INBOX, and those in Junk.
    pub fn deleted(&self) -> [UidSet; 2] {
        [false, true].map(|is_junk| {
            let marked = self.entries.iter().filter(|entry| entry.deleted && entry.is_junk == is_junk);
            marked.map(|entry| entry.uid).collect()
        })
    }

    fn position(&self, number: u32) -> Result<usize, NoMessage> {
        let position = (number as usize).checked_sub(1);
        match position.and_then(|position| Some((position, self.entries.get(position)?))) {
            None => Err(NoMessage::Unknown(self.entries.len())),
            Some((_, entry)) if entry.deleted => Err(NoMessage::Deleted(number)),
            Some((position, _)) => Ok(position),
        }
    }
}
