//! Compares a backup with an account's current messages to find the messages that the account lacks.

use std::collections::HashMap;

use sterna_storage_types::{BodyId, Timestamp, Uid};

/// A message in the backup, or a message that the account has now.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct MessageCopy {
    /// Position of the message's mailbox in the backup's list of mailboxes. `None` if the backup does not
    /// have the mailbox.
    pub(super) folder: Option<usize>,
    /// Position of the mailbox in the list from which it came: the backup's mailboxes for a message in the
    /// backup, the account's current mailboxes for a current message.
    pub(super) place: usize,
    pub(super) uid: Uid,
    pub(super) body: BodyId,
    pub(super) date: Timestamp,
    pub(super) size_octets: u64,
    /// Whether this message may have been moved to its current mailbox. If so, it may match a message that
    /// the backup has in another mailbox. False for messages in the trash, since they count as deleted.
    pub(super) may_have_moved: bool,
}

/// Messages for which `match_bodies` found no counterpart with the same body.
#[derive(Debug, Default)]
pub(super) struct Unmatched {
    /// Unmatched messages of the backup.
    pub(super) backup: Vec<MessageCopy>,
    /// The other messages of the backup.
    pub(super) matched: Vec<MessageCopy>,
    /// Unmatched messages that the account has now. Some may come from an earlier restore, which gave them a
    /// new body.
    pub(super) present: CopiesByText,
}

/// Messages indexed by date and size. A restored message has the same date and size as its original in the
/// backup.
#[derive(Debug, Default)]
pub(super) struct CopiesByText(HashMap<(Timestamp, u64), Vec<MessageCopy>>);

/// Matches each message of the backup with a current message that has the same body, preferably in the same
/// mailbox. Each message is matched at most once, so that a deleted copy is noticed even if another copy
/// remains.
pub(super) fn match_bodies(backup: Vec<MessageCopy>, present: Vec<MessageCopy>) -> Unmatched {
    let mut here: HashMap<(BodyId, Option<usize>), Vec<MessageCopy>> = HashMap::new();
    for copy in present {
        here.entry((copy.body, copy.folder)).or_default().push(copy);
    }
    let mut take = |key| here.get_mut(&key).and_then(Vec::pop).is_some();
    let (matched, left): (Vec<_>, Vec<_>) =
        backup.into_iter().partition(|copy| take((copy.body, copy.folder)));
    let mut elsewhere: HashMap<BodyId, Vec<MessageCopy>> = HashMap::new();
    let mut unmatched = Unmatched { matched, ..Unmatched::default() };
    for copy in here.into_values().flatten() {
        match copy.may_have_moved {
            true => elsewhere.entry(copy.body).or_default().push(copy),
            false => unmatched.present.add(copy),
        }
    }
    let mut take = |body| elsewhere.get_mut(&body).and_then(Vec::pop).is_some();
    for copy in left {
        if take(copy.body) { unmatched.matched.push(copy) } else { unmatched.backup.push(copy) }
    }
    elsewhere.into_values().flatten().for_each(|copy| unmatched.present.add(copy));
    unmatched
}

impl CopiesByText {
    fn add(&mut self, copy: MessageCopy) {
        self.0.entry((copy.date, copy.size_octets)).or_default().push(copy);
    }

    /// Returns the indexed messages that may be the same message as `copy`.
    pub(super) fn candidates(&self, copy: &MessageCopy) -> Vec<MessageCopy> {
        let found = self.0.get(&(copy.date, copy.size_octets));
        let is_possible = |other: &&MessageCopy| other.folder == copy.folder || other.may_have_moved;
        found.into_iter().flatten().filter(is_possible).copied().collect()
    }

    /// Removes a message from the index, so that it cannot be matched again.
    pub(super) fn remove(&mut self, copy: &MessageCopy) {
        if let Some(copies) = self.0.get_mut(&(copy.date, copy.size_octets)) {
            copies.retain(|other| other != copy);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn copy(folder: usize, uid: u32, body: u8) -> MessageCopy {
        MessageCopy {
            folder: Some(folder),
            place: folder,
            uid: Uid::new(uid).expect("not zero"),
            body: BodyId([body; 16]),
            date: Timestamp::from_secs(i64::from(body)),
            size_octets: 100,
            may_have_moved: true,
        }
    }

    fn missing(backup: &[MessageCopy], present: &[MessageCopy]) -> Vec<u32> {
        let unmatched = match_bodies(backup.to_vec(), present.to_vec());
        unmatched.backup.iter().map(|copy| copy.uid.get()).collect()
    }

    #[test]
    fn moved_message_is_present_and_deleted_copy_missing() {
        let backup = [copy(0, 1, 1), copy(0, 2, 2), copy(1, 3, 2)];
        assert!(missing(&backup, &backup).is_empty());
        assert_eq!(
            missing(&backup, &[copy(5, 9, 1), copy(0, 2, 2)]),
            [3],
            "the copy in mailbox 1 was deleted"
        );
        assert_eq!(missing(&backup, &[copy(5, 9, 1), copy(1, 2, 2)]), [2]);
        let trashed = MessageCopy { may_have_moved: false, ..copy(5, 9, 1) };
        assert_eq!(missing(&backup[..1], &[trashed]), [1]);
    }

    #[test]
    fn restored_message_is_found_by_date_and_size() {
        let restored = MessageCopy { body: BodyId([9; 16]), ..copy(0, 7, 1) };
        let mut unmatched = match_bodies(vec![copy(0, 1, 1)], vec![restored]);
        assert_eq!(unmatched.present.candidates(&unmatched.backup[0]), [restored]);
        unmatched.present.remove(&restored);
        assert!(unmatched.present.candidates(&unmatched.backup[0]).is_empty());
    }
}
