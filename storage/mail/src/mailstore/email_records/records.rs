//! Stored records of the index. Structs within a record must never change.

use serde::{Deserialize, Serialize};
use sterna_storage_kv::record::Record;
use sterna_storage_types::{AccountId, Flags, MailboxId, SystemFlag, Uid};

use super::keys::EmailKey;
use crate::mailstore::{Counters, MessageMetadata};

/// Maximum copies of a message in an account that JMAP sees. They are listed in the record of the Email.
///
/// Past the limit: a further copy appears only once another one is removed.
const LISTED_COPIES: usize = if cfg!(test) { 4 } else { 1_000 };
/// Maximum octets of keywords in the record of an Email. The keywords of one message always fit.
const LISTED_KEYWORD_OCTETS: usize = 60_000;
/// Maximum ranges of UIDs in a cursor, which must fit into one value.
const PENDING_RANGES: usize = if cfg!(test) { 3 } else { 4_096 };

/// State of an account's index. Each transaction that changes the index reads and writes it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::mailstore) struct Head {
    /// Whether the index has been complete once. The log begins at that time.
    pub(in crate::mailstore) is_built: bool,
    /// Hash of the mailboxes' MODSEQs at the beginning of the log.
    pub(in crate::mailstore) built_from: u64,
    /// False while a new Email may have a Thread id that an earlier release has reported.
    pub(in crate::mailstore) joins_threads: bool,
    /// Position of the next change in the log.
    pub(in crate::mailstore) position: u64,
    /// Position of the oldest change in the log, and its day by the store clock.
    pub(in crate::mailstore) first_position: u64,
    pub(in crate::mailstore) first_day: u32,
    /// Position after the last change that has added an Email to a Thread or removed one.
    pub(in crate::mailstore) thread_position: u64,
    /// Number of Emails that were ever added.
    pub(in crate::mailstore) arrivals: u64,
    pub(in crate::mailstore) emails: u64,
    pub(in crate::mailstore) threads: u64,
    /// The mailbox in which unread Threads are counted apart.
    pub(in crate::mailstore) trash: Option<MailboxId>,
}

impl Record for Head {
    const VERSION: u8 = 1;
}

/// The numbers of Emails and Threads in a mailbox (RFC 8621 §2).
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct EmailCounts {
    /// Emails.
    pub emails: u32,
    /// Emails with neither `\Seen` nor `\Draft`.
    pub unread_emails: u32,
    /// Threads with an Email in the mailbox.
    pub threads: u32,
    /// Those of these Threads that have an unread Email in any mailbox. The trash is counted apart.
    pub unread_threads: u32,
}

/// How far the index has followed a mailbox.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::mailstore) struct Cursor {
    pub(in crate::mailstore) uid_validity: u32,
    /// The changes up to this MODSEQ are applied, or their UIDs are in `pending` or at or above `uid_next`.
    pub(in crate::mailstore) modseq: u64,
    /// The messages below this UID were added.
    pub(in crate::mailstore) uid_next: u32,
    /// First and last UID of messages that may have changed. The ranges ascend and do not overlap.
    pub(in crate::mailstore) pending: Vec<(u32, u32)>,
    /// Whether the pending messages have changed even if their flags have not, because the mailbox has a new
    /// UIDVALIDITY.
    pub(in crate::mailstore) is_renamed: bool,
    pub(in crate::mailstore) counts: EmailCounts,
    /// Number of Emails that were added to the account in this mailbox.
    pub(in crate::mailstore) arrivals: u64,
    /// The end of the log when the index first saw the mailbox.
    pub(in crate::mailstore) first_position: u64,
    /// The log has no change of an Email of this mailbox at or after this position.
    pub(in crate::mailstore) position: u64,
}

impl Record for Cursor {
    const VERSION: u8 = 1;
}

impl Cursor {
    /// Returns whether the index has all changes of a mailbox with these counters.
    pub(in crate::mailstore) fn is_at_end(&self, counters: &Counters) -> bool {
        self.uid_validity == counters.uid_validity
            && self.modseq == counters.highest_modseq.0
            && self.uid_next >= counters.uid_next
            && self.pending.is_empty()
    }

    /// Adds ranges to `pending`. If there are too many, those with the smallest gaps between them are joined.
    pub(in crate::mailstore) fn add_pending(&mut self, ranges: impl IntoIterator<Item = (u32, u32)>) {
        let last_added = self.uid_next.saturating_sub(1);
        let added = ranges.into_iter().map(|(first, last)| (first, last.min(last_added)));
        self.pending.extend(added.filter(|(first, last)| first <= last));
        self.pending.sort_unstable();
        for bits in 0..=u32::BITS {
            self.pending.dedup_by(|next, range| {
                let joins = u64::from(next.0) <= u64::from(range.1) + (1 << bits);
                range.1 = if joins { range.1.max(next.1) } else { range.1 };
                joins
            });
            if self.pending.len() <= PENDING_RANGES {
                break;
            }
        }
    }

    /// Removes the UIDs up to `last` from `pending`.
    pub(in crate::mailstore) fn finish_pending(&mut self, last: u32) {
        self.pending.retain(|range| range.1 > last);
        if let Some(range) = self.pending.first_mut() {
            range.0 = range.0.max(last + 1);
        }
        self.is_renamed &= !self.pending.is_empty();
    }
}

/// What the index needs to know of a message. This package does not parse messages.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EmailFacts {
    /// The id of the Email, which all copies share.
    pub id: [u8; 24],
    /// Messages with a common thread hash belong to one Thread. The first thread hash that is known decides.
    /// The last thread hash becomes the id of a new Thread. For other users than the owner, it alone is the
    /// Thread. There is at least one.
    pub thread_hashes: Vec<u64>,
    /// The id of the Thread in the releases that stored no Threads.
    pub former_thread: u64,
    /// Time in the Date field, in seconds.
    pub sent_s: i64,
    /// Whether the message has an attachment.
    pub has_attachment: bool,
}

/// Returns the facts of a message from its record, its local header and its summary. Returns `None` if the
/// summary lacks some, and is then called again with the beginning of the body.
pub type DescribeEmail = fn(&MessageMetadata, &[u8], &[u8], Option<&[u8]>) -> Option<EmailFacts>;

/// The copies of an Email that have the same flags.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::mailstore) struct CopyGroup {
    pub(in crate::mailstore) flags: Flags,
    pub(in crate::mailstore) places: Vec<(MailboxId, Uid)>,
}

/// An Email. It exists while it has a copy, with or without `\Deleted`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::mailstore) struct EmailRecord {
    pub(in crate::mailstore) id: [u8; 24],
    pub(in crate::mailstore) thread: u64,
    pub(in crate::mailstore) sent_s: i64,
    pub(in crate::mailstore) size_octets: u64,
    pub(in crate::mailstore) has_attachment: bool,
    pub(in crate::mailstore) groups: Vec<CopyGroup>,
    /// Number of copies that are stored under keys of their own.
    pub(in crate::mailstore) further_copies: u64,
    /// The thread hashes that this Email has stored.
    pub(in crate::mailstore) thread_hashes: Vec<u64>,
}

impl Record for EmailRecord {
    const VERSION: u8 = 1;
}

impl EmailRecord {
    /// Returns the groups of copies without `\Deleted`.
    pub(in crate::mailstore) fn shown(&self) -> impl Iterator<Item = &CopyGroup> {
        self.groups.iter().filter(|group| !group.flags.contains(SystemFlag::Deleted))
    }

    /// Adds a copy. Returns false if the record is full.
    pub(in crate::mailstore) fn add_copy(&mut self, place: (MailboxId, Uid), flags: &Flags) -> bool {
        if self.groups.iter().map(|group| group.places.len()).sum::<usize>() >= LISTED_COPIES {
            return false;
        }
        if let Some(group) = self.groups.iter_mut().find(|group| group.flags == *flags) {
            group.places.push(place);
            return true;
        }
        let all = self.groups.iter().map(|group| &group.flags).chain([flags]);
        let octets: usize = all.flat_map(|flags| &flags.keywords).map(|one| one.as_str().len() + 2).sum();
        let fits = self.groups.is_empty() || octets <= LISTED_KEYWORD_OCTETS;
        if fits {
            self.groups.push(CopyGroup { flags: flags.clone(), places: vec![place] });
        }
        fits
    }

    /// Removes a copy. Returns false if the record does not list it.
    pub(in crate::mailstore) fn remove_copy(&mut self, place: (MailboxId, Uid)) -> bool {
        let Some(at) = self.groups.iter().position(|group| group.places.contains(&place)) else {
            return false;
        };
        self.groups[at].places.retain(|other| *other != place);
        self.groups.retain(|group| !group.places.is_empty());
        true
    }

    /// Returns the flags of a copy that the record lists.
    pub(in crate::mailstore) fn flags_of(&self, place: (MailboxId, Uid)) -> Option<&Flags> {
        self.groups.iter().find(|group| group.places.contains(&place)).map(|group| &group.flags)
    }
}

/// A copy that does not fit into the record of its Email.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::mailstore) struct FurtherCopy {
    pub(in crate::mailstore) flags: Flags,
}

impl Record for FurtherCopy {
    const VERSION: u8 = 1;
}

/// The Emails of a Thread in one mailbox.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::mailstore) struct ThreadCount {
    pub(in crate::mailstore) mailbox: MailboxId,
    pub(in crate::mailstore) emails: u32,
    pub(in crate::mailstore) unread_emails: u32,
}

/// A Thread. It exists while one of its Emails does.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::mailstore) struct ThreadRecord {
    /// The mailboxes with Emails of the Thread, in ascending order.
    pub(in crate::mailstore) counts: Vec<ThreadCount>,
    /// The mailbox that was the trash when the Thread was last counted.
    pub(in crate::mailstore) trash: Option<MailboxId>,
    pub(in crate::mailstore) members: Vec<EmailKey>,
    /// Number of members that are stored under keys of their own.
    pub(in crate::mailstore) further_members: u64,
    /// Thread hashes that removed Emails have stored, oldest first.
    pub(in crate::mailstore) thread_hashes: Vec<u64>,
    /// How many of those the last review has seen. The next one erases them.
    #[serde(default)]
    pub(in crate::mailstore) reviewed_hashes: u32,
}

impl Record for ThreadRecord {
    const VERSION: u8 = 1;
}

/// Messages in which a user has changed its own `\Seen` flag. The change log of the mailbox does not name them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::mailstore) struct SeenChange {
    pub(in crate::mailstore) mailbox: MailboxId,
    pub(in crate::mailstore) user: AccountId,
    pub(in crate::mailstore) uids: Vec<u32>,
}

impl Record for SeenChange {
    const VERSION: u8 = 1;
}

/// A change of an Email: of its mailboxes, or of the flags in one of them. Copies with `\Deleted` do not count.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EmailChange {
    /// The id of the Email.
    pub id: [u8; 24],
    /// Its key in the index.
    pub key: EmailKey,
    /// Its Thread.
    pub thread: u64,
    /// Its mailboxes before the change, in ascending order.
    pub before: Vec<MailboxId>,
    /// Its mailboxes after the change, in ascending order.
    pub after: Vec<MailboxId>,
    /// The mailboxes with other Emails of the Thread. Empty if `before` and `after` are equal.
    pub others: Vec<MailboxId>,
    /// Whether one of its mailboxes has got a new UIDVALIDITY.
    pub is_renamed: bool,
    /// Set if only the `\Seen` flag of this user has changed.
    pub only_for: Option<AccountId>,
}

/// Changes with consecutive positions.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::mailstore) struct LogRecord {
    /// Days since 1970, by the store clock.
    pub(in crate::mailstore) day: u32,
    pub(in crate::mailstore) changes: Vec<EmailChange>,
}

impl Record for LogRecord {
    const VERSION: u8 = 1;
}

/// Returns whether an Email with these flags counts as unread (RFC 8621 §2).
pub(in crate::mailstore) fn is_unread(flags: &Flags) -> bool {
    !flags.contains(SystemFlag::Seen) && !flags.contains(SystemFlag::Draft)
}

/// Returns the flags that any of the copies has.
pub(in crate::mailstore) fn union<'f>(copies: impl IntoIterator<Item = &'f Flags>) -> Flags {
    let mut all = Flags::default();
    for flags in copies {
        all.system = all.system.union(flags.system);
        all.keywords.extend(flags.keywords.iter().cloned());
    }
    all
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn pending_ranges_cover_each_added_uid(ranges in prop::collection::vec((1u32..300, 0u32..9), 0..12)) {
            let mut cursor = Cursor { uid_next: 250, ..Cursor::default() };
            cursor.add_pending(ranges.iter().map(|(first, more)| (*first, first + more)));
            prop_assert!(cursor.pending.len() <= PENDING_RANGES);
            prop_assert!(cursor.pending.is_sorted_by(|one, next| one.1 < next.0));
            for uid in ranges.iter().flat_map(|(first, more)| *first..=first + more) {
                let is_pending = cursor.pending.iter().any(|(first, last)| (*first..=*last).contains(&uid));
                prop_assert_eq!(is_pending, uid < 250);
            }
        }
    }
}
