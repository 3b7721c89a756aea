//! The tables of the index. Both indexes of an account have all those whose keys begin with an [`IndexId`].

use bytes::Bytes;
use sterna_storage_kv::table::{Row, presets};
use sterna_storage_kv::tables;
use sterna_storage_types::{AccountId, MailboxId, ModSeq, Uid};

use super::keys::{EmailKey, EmailList, IndexId};
use super::records::{Cursor, EmailRecord, FurtherCopy, Head, LogRecord, SeenChange, ThreadRecord};
use crate::mailstore::fates::COMPUTED;

tables! {
    /// The state of an index.
    pub(in crate::mailstore) INDEX_HEADS: Head {
        key: [b"j", index: IndexId, b"\0"],
        database: Mail, stripe: Offset(8), owner: Account,
        ..COMPUTED
    }
    /// The mailboxes that it follows.
    pub(in crate::mailstore) INDEX_CURSORS: Cursor {
        key: [b"j", index: IndexId, b"\x01", mailbox: MailboxId],
        database: Mail, stripe: Offset(8), owner: Account,
        ..COMPUTED
    }
    /// An Email.
    pub(in crate::mailstore) EMAILS: EmailRecord {
        key: [b"j", index: IndexId, b"\x02", email: EmailKey],
        database: Mail, stripe: Offset(8), owner: Account,
        ..COMPUTED
    }
    /// The Emails by the hash of their id.
    pub(in crate::mailstore) EMAIL_IDS: EmailKey {
        key: [b"j", index: IndexId, b"\x03", hash: u64],
        database: Mail, stripe: Offset(8), owner: Account,
        ..COMPUTED
    }
    /// The Email of each message.
    pub(in crate::mailstore) EMAIL_COPIES: EmailKey {
        key: [b"j", index: IndexId, b"\x04", mailbox: MailboxId, uid: u32],
        database: Mail, stripe: Offset(8), owner: Account,
        ..COMPUTED
    }
    /// A copy that does not fit into the Email's record.
    pub(in crate::mailstore) FURTHER_COPIES: FurtherCopy {
        key: [b"j", index: IndexId, b"\x05", email: EmailKey, mailbox: MailboxId, uid: Uid],
        database: Mail, stripe: Offset(8), owner: Account,
        ..COMPUTED
    }
    /// The Emails in a mailbox; see [`listed`].
    pub(in crate::mailstore) MAILBOX_EMAILS: u64 {
        key: [b"j", index: IndexId, b"\x06", mailbox: MailboxId, email: EmailKey],
        database: Mail, stripe: Offset(8), owner: Account,
        ..COMPUTED
    }
    /// The Emails with a flag.
    pub(in crate::mailstore) FLAG_EMAILS: u64 {
        key: [b"j", index: IndexId, b"\x07", flag: u64, email: EmailKey],
        database: Mail, stripe: Offset(8), owner: Account,
        ..COMPUTED
    }
    /// The Emails without `\Seen`.
    pub(in crate::mailstore) UNSEEN_EMAILS: u64 {
        key: [b"j", index: IndexId, b"\x08", email: EmailKey],
        database: Mail, stripe: Offset(8), owner: Account,
        ..COMPUTED
    }
    /// A Thread.
    pub(in crate::mailstore) THREADS: ThreadRecord {
        key: [b"j", index: IndexId, b"\x09", thread: u64],
        database: Mail, stripe: Offset(8), owner: Account,
        ..COMPUTED
    }
    /// A member that does not fit into the Thread's record.
    pub(in crate::mailstore) FURTHER_MEMBERS: () {
        key: [b"j", index: IndexId, b"\x0a", thread: u64, email: EmailKey],
        database: Mail, stripe: Offset(8), owner: Account,
        ..COMPUTED
    }
    /// The Thread of each thread hash.
    pub(in crate::mailstore) THREAD_HASHES: u64 {
        key: [b"j", index: IndexId, b"\x0b", hash: u64],
        database: Mail, stripe: Offset(8), owner: Account,
        ..COMPUTED
    }
    /// Changes, by the position after the last one.
    pub(in crate::mailstore) EMAIL_LOG: LogRecord {
        key: [b"j", index: IndexId, b"\x0c", end: u64],
        database: Mail, stripe: Offset(8), owner: Account,
        ..COMPUTED
    }
    /// Changes of users' own `\Seen` flags. Their keys always name the owner's index.
    pub(in crate::mailstore) OWN_SEEN_CHANGES: SeenChange {
        key: [b"j", index: IndexId, b"\x0d", mailbox: MailboxId, modseq: ModSeq, user: AccountId, first_uid: u32],
        database: Mail, stripe: Offset(8), owner: Account,
        ..COMPUTED
    }
    /// The key at which the scheduling of the accounts of earlier releases continues.
    pub(in crate::mailstore) EMAIL_INDEX_PROGRESS: Bytes {
        key: [b"j\0\0\0\0\0\0\0\0\0"],
        reserved: "no account has the id 0",
        database: Mail, stripe: Offset(8), owner: Installation,
        ..presets::INTERNAL
    }
    /// The accounts that are due for indexing.
    pub(in crate::mailstore) DUE_EMAIL_INDEXES: () {
        key: [b"j\0\0\0\0\0\0\0\0\x01", account: AccountId],
        reserved: "no account has the id 0",
        database: Mail, stripe: Offset(8), owner: Account,
        deletion: Cleared,
        ..presets::TASK
    }
}

/// Returns the place of an Email in a list. The value is its Thread.
pub(in crate::mailstore) fn listed(index: IndexId, list: EmailList, key: EmailKey) -> Row<u64> {
    match list {
        EmailList::Mailbox(mailbox) => MAILBOX_EMAILS.at(index, mailbox, key),
        EmailList::Flag(flag) => FLAG_EMAILS.at(index, flag, key),
        EmailList::Unseen => UNSEEN_EMAILS.at(index, key),
    }
}
