//! What is stored about searches. A result has only ids, so it keeps nothing of a message that is purged.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use sterna_storage_kv::record::Record;
use sterna_storage_kv::table::{Counter, Fates, presets};
use sterna_storage_kv::{fates, key_part, tables};
use sterna_storage_types::{AccountId, DomainId, MailboxKey, QueueId, Timestamp, Uid};

const REPEATABLE: &str = "a search can be repeated";
const OF_SEARCH: Fates =
    fates! { backup: Dropped(REPEATABLE), merge: Dropped(REPEATABLE), ..presets::INTERNAL };
const OF_SEARCHED_ACCOUNT: Fates =
    fates! { restore: Dropped(REPEATABLE), deletion: Expires("the search expires"), ..OF_SEARCH };

tables! {
    /// A search. Its id begins with its start by the store clock, so expired keys form one range in each table.
    pub(in crate::mailstore) SEARCHES: StoredSearch {
        key: [b"xj", id: QueueId],
        database: Mail, stripe: Kind, owner: Installation,
        ..OF_SEARCH
    }
    /// Where a search goes on in each account that is not done.
    pub(in crate::mailstore) SEARCH_TASKS: SearchPosition {
        key: [b"xt", id: QueueId, account: AccountId],
        database: Mail, stripe: Kind, owner: Account,
        ..OF_SEARCHED_ACCOUNT
    }
    /// A message that a search lists.
    pub(in crate::mailstore) SEARCH_RESULTS: FoundCopy {
        key: [b"xr", id: QueueId, list: ResultList, mailbox: MailboxKey, uid: Uid],
        database: Mail, stripe: Kind, owner: Account,
        ..OF_SEARCHED_ACCOUNT
    }
    /// The progress of a search.
    pub(in crate::mailstore) SEARCH_COUNTERS: Counter {
        key: [b"xc", id: QueueId, counted: Counted],
        database: Mail, stripe: Kind, owner: Installation,
        ..OF_SEARCH
    }
    /// A number that changes with each new search. The workers watch it.
    pub(in crate::mailstore) SEARCHES_REVISION: Counter {
        key: [b"xw"],
        database: Mail, stripe: Kind, owner: Installation,
        ..OF_SEARCH
    }
}

/// A search, and the rights with which it has begun.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredSearch {
    /// The account that has started it, and its domain; `None` for the admin token.
    pub owner: Option<(AccountId, DomainId)>,
    /// What the audit log calls the owner.
    pub author: String,
    /// The domains that the owner has administered; `None` for all.
    pub scope: Option<BTreeSet<DomainId>>,
    /// Whether the owner had the right to read mail.
    pub reads_mail: bool,
    /// When it has begun, by the wall clock.
    pub started: Timestamp,
    /// Number of accounts to search.
    pub accounts: u64,
    /// The conditions, in a form that the caller chooses.
    pub request: String,
    /// Set in the search of a recall, which leaves out the copies that were in their mailboxes before this time.
    #[serde(default)]
    pub saved_since: Option<Timestamp>,
}

impl Record for StoredSearch {
    const VERSION: u8 = 1;
}

/// The first message of an account that a search has not examined.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SearchPosition {
    pub(super) mailbox: u64,
    pub(super) uid: u32,
    /// Whether the messages that were expunged before the search are done.
    pub(super) is_second_pass: bool,
}

impl Record for SearchPosition {
    const VERSION: u8 = 1;
}

/// A list of a search's results. The numbers are stored in keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ResultList {
    /// The messages that match.
    Hits = 0,
    /// The messages that may match in a part that was not searched.
    Unsearched = 1,
}

key_part!(ResultList { Hits, Unsearched });

/// What a counter of a search counts. The numbers are stored in keys.
#[derive(Debug, Clone, Copy)]
pub(in crate::mailstore) enum Counted {
    Accounts = 0,
    Messages = 1,
    Hits = 2,
    Unsearched = 3,
}

key_part!(Counted { Accounts, Messages, Hits, Unsearched });

/// Where a copy of a message is kept.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum CopyState {
    /// In its mailbox.
    Present,
    /// Among the deleted messages.
    Deleted,
    /// Among the recalled messages.
    Recalled,
    /// In quarantine.
    Quarantined,
}

/// Why a message was not searched completely.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Gap {
    /// Its record or its body is damaged or missing.
    Damaged,
    /// It is encrypted.
    Encrypted,
    /// An attachment cannot be read, or exceeds a limit.
    Attachment,
}

/// What a search has noted about a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct FoundCopy {
    /// Where it was at that time.
    pub state: CopyState,
    /// `None` for a hit.
    pub gap: Option<Gap>,
    /// The id under which this server has received it, if it has.
    pub id: Option<QueueId>,
}

impl Record for FoundCopy {
    const VERSION: u8 = 1;
}
