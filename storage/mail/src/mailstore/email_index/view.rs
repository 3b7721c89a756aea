//! The part of an account's Emails that a user sees.

use std::collections::BTreeMap;
use std::sync::Arc;

use sterna_storage_types::{AccountId, Flags, MailboxId, Uid};

use crate::mailstore::email_records::keys::EmailKey;
use crate::mailstore::email_records::records::{EmailChange, is_unread, union};

/// Whose Emails are read, and which of them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EmailView {
    /// The owner of the Emails.
    pub account: AccountId,
    /// `None` for the owner itself.
    pub shared: Option<SharedView>,
}

/// What a user may read of another account.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SharedView {
    /// The user.
    pub user: AccountId,
    /// The readable mailboxes, each with whether the user has `\Seen` flags of its own there.
    pub mailboxes: BTreeMap<MailboxId, bool>,
}

impl EmailView {
    /// Returns the view of the account's owner.
    pub fn whole(account: AccountId) -> Self {
        Self { account, shared: None }
    }

    /// Returns a view that is only good for reading the Threads that messages have for this user.
    pub fn for_threads(account: AccountId, user: AccountId) -> Self {
        Self { account, shared: (user != account).then(|| SharedView { user, mailboxes: BTreeMap::new() }) }
    }

    /// Returns whether the user sees the Emails of a mailbox.
    pub fn shows(&self, mailbox: MailboxId) -> bool {
        self.shared.as_ref().is_none_or(|shared| shared.mailboxes.contains_key(&mailbox))
    }

    /// Returns the user if it has `\Seen` flags of its own in the mailbox.
    pub(super) fn own_seen(&self, mailbox: MailboxId) -> Option<AccountId> {
        let shared = self.shared.as_ref()?;
        shared.mailboxes.get(&mailbox).is_some_and(|has_own| *has_own).then_some(shared.user)
    }

    /// Removes the mailboxes that the user does not see from a change. Returns `None` if the change does not
    /// concern the user.
    pub fn restrict(&self, mut change: EmailChange) -> Option<EmailChange> {
        if change.only_for.is_some() && change.only_for != self.shared.as_ref().map(|shared| shared.user) {
            return None;
        }
        for mailboxes in [&mut change.before, &mut change.after, &mut change.others] {
            mailboxes.retain(|mailbox| self.shows(*mailbox));
        }
        (!change.before.is_empty() || !change.after.is_empty()).then_some(change)
    }
}

/// A message in a mailbox.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MessageCopy {
    /// The mailbox.
    pub mailbox: MailboxId,
    /// The UID in that mailbox.
    pub uid: Uid,
    /// The flags that the user sees.
    pub flags: Arc<Flags>,
}

impl MessageCopy {
    /// Returns the flags that any of these copies has.
    pub fn all_flags(copies: &[Self]) -> Flags {
        union(copies.iter().map(|copy| &*copy.flags))
    }
}

/// An Email as a user sees it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IndexedEmail {
    /// Its key in the index.
    pub key: EmailKey,
    /// Its id.
    pub id: [u8; 24],
    /// The id of its Thread.
    pub thread: u64,
    /// Time in the Date field, in seconds.
    pub sent_s: i64,
    /// Size in octets.
    pub size_octets: u64,
    /// Whether it has an attachment.
    pub has_attachment: bool,
    /// The readable copies without `\Deleted`, in ascending order; at least one.
    pub copies: Vec<MessageCopy>,
}

impl IndexedEmail {
    /// Returns the flags that any of the copies has.
    pub fn flags(&self) -> Flags {
        MessageCopy::all_flags(&self.copies)
    }

    /// Returns whether the Email has neither `\Seen` nor `\Draft`.
    pub fn is_unread(&self) -> bool {
        self.copies.iter().all(|copy| is_unread(&copy.flags))
    }
}
