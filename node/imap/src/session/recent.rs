//! `\Recent` for IMAP4rev1 clients (RFC 3501 §2.3.2). The store records which messages were reported as
//! recent. This node caches that information, so that the store is asked only when there are new messages.

use std::collections::HashMap;

use parking_lot::Mutex;
use sterna_storage_mail::mailstore::MailStore;
use sterna_storage_types::{MailboxKey, Result, boxed};

/// Maximum number of mailboxes for which the `\Recent` state is cached. Each entry takes about 30 octets.
const IMAP_RECENT_MARKS: usize = 100_000;

/// Caches a mark for each mailbox. The mark is a UID: all messages with lower UIDs were already reported to a
/// session as recent.
#[derive(Debug, Default)]
pub struct RecentMarks(Mutex<HashMap<MailboxKey, u32>>);

#[boxed]
impl RecentMarks {
    /// Returns the first UID that has not been reported as recent yet. The result is at most `uid_next`, the
    /// mailbox's UIDNEXT. If `claims` is set, all UIDs below `uid_next` are marked as reported.
    pub async fn first(
        &self,
        store: &MailStore,
        mailbox: MailboxKey,
        uid_next: u32,
        claims: bool,
    ) -> Result<u32> {
        if self.covers(mailbox, uid_next) {
            return Ok(uid_next);
        }
        let first = match claims {
            true => store.claim_recent(mailbox.account, mailbox.mailbox, uid_next).await?,
            false => store.first_recent(mailbox.account, mailbox.mailbox).await?,
        };
        // A mark never moves back, so a stale mark in this cache only costs another read from the store.
        self.remember(mailbox, if claims { first.max(uid_next) } else { first });
        Ok(first.min(uid_next))
    }

    /// Returns whether this node knows that all messages below `uid_next` were already reported as recent.
    pub fn covers(&self, mailbox: MailboxKey, uid_next: u32) -> bool {
        self.0.lock().get(&mailbox).is_some_and(|mark| *mark >= uid_next)
    }

    /// Stores a mark. A full cache is emptied first, which costs one more read for each mailbox.
    fn remember(&self, mailbox: MailboxKey, mark: u32) {
        let mut marks = self.0.lock();
        if marks.len() >= IMAP_RECENT_MARKS {
            marks.clear();
        }
        marks.insert(mailbox, mark);
    }
}

#[cfg(test)]
mod tests {
    use sterna_storage_types::{AccountId, MailboxId};

    use super::*;

    #[test]
    fn full_cache_is_emptied() {
        let marks = RecentMarks::default();
        for number in 0..IMAP_RECENT_MARKS as u64 + 2 {
            marks.remember(MailboxKey { account: AccountId(1), mailbox: MailboxId(number) }, 1);
        }
        assert_eq!(marks.0.lock().len(), 2);
    }
}
