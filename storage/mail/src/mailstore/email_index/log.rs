//! The log of an account's changed Emails. Each change has a position; a stored value holds several.

use serde::{Deserialize, Serialize};
use sterna_storage_kv::record::Record;
use sterna_storage_kv::{RangeOptions, Transaction};
use sterna_storage_types::{AccountId, MailboxId, Result};

use crate::mailstore::email_records::keys::{self, EmailKey, IndexId};
use crate::mailstore::email_records::records::Head;

/// Days for which changes are kept. RFC 8620 §5.2 asks for 30.
const EMAIL_LOG_DAYS: u32 = 31;
/// Maximum changes that are kept, of about 70 octets each.
const EMAIL_LOG_CHANGES: u64 = if cfg!(test) { 5_000 } else { 2_000_000 };
/// A stored value takes no further change once it names this many mailboxes.
const VALUE_MAILBOXES: usize = 256;
/// Maximum values that one transaction deletes. It writes far fewer.
const TRIMMED_VALUES: usize = 256;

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
    day: u32,
    pub(super) changes: Vec<EmailChange>,
}

impl Record for LogRecord {
    const VERSION: u8 = 1;
}

/// Appends changes to the log, and deletes those that are too old or too many.
pub(super) async fn append(
    tx: &mut Transaction,
    index_id: IndexId,
    head: &mut Head,
    changes: Vec<EmailChange>,
) -> Result<()> {
    let day = tx.now().await?.day();
    if head.first_position == head.position {
        head.first_day = day;
    } else if is_outdated(head, day) {
        trim(tx, index_id, head, day).await?;
    }
    let mut changes = changes.into_iter().peekable();
    while changes.peek().is_some() {
        let mut record = LogRecord { day, changes: Vec::new() };
        let mut mailboxes = 0;
        while let Some(change) = changes.next_if(|_| mailboxes < VALUE_MAILBOXES) {
            mailboxes += change.before.len() + change.after.len() + change.others.len();
            head.position += 1;
            if change.before.is_empty() != change.after.is_empty() {
                head.thread_position = head.position;
            }
            record.changes.push(change);
        }
        tx.set(keys::log(index_id, head.position), record.encode());
    }
    Ok(())
}

fn is_outdated(head: &Head, today: u32) -> bool {
    head.first_day + EMAIL_LOG_DAYS < today || head.position - head.first_position > EMAIL_LOG_CHANGES
}

async fn trim(tx: &mut Transaction, index_id: IndexId, head: &mut Head, today: u32) -> Result<()> {
    let mut outdated = Vec::new();
    let options = RangeOptions { limit: Some(TRIMMED_VALUES), ..RangeOptions::SNAPSHOT };
    let mut values = tx.range(keys::log_from(index_id, head.first_position), options);
    while let Some((key, value)) = values.next().await? {
        head.first_day = LogRecord::decode(&value)?.day;
        if !is_outdated(head, today) {
            break;
        }
        head.first_position = keys::number_at_end(&key)?;
        outdated.push(key);
    }
    drop(values);
    outdated.into_iter().for_each(|key| tx.clear(key));
    Ok(())
}
