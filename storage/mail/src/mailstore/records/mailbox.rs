//! Stored records of accounts and mailboxes, encoded with `postcard`.

use serde::{Deserialize, Serialize};
use sterna_storage_kv::record::Record;
use sterna_storage_kv::table::{Counter, presets};
use sterna_storage_kv::{KeyRange, RangeOptions, Transaction, tables};
use sterna_storage_types::{AccountId, DomainId, Error, MailboxId, MailboxKey, Result, Timestamp};

use crate::mailstore::fates::beside;
use crate::mailstore::{Counters, MailboxName, SpecialUse};

tables! {
    /// An account. Its subspace has further tables of accounts.
    pub(in crate::mailstore) MAIL_ACCOUNTS: MailAccountRecord {
        key: [b"A", account: AccountId, b"\0"],
        database: Mail, stripe: Part("account"), owner: Account,
        restore: By("MailStore::init_account"), merge: By("MailStore::settle_accounts"), deletion: Cleared,
        undelete: By("MailStore::settle_account"), rename: By("MailStore::settle_account"),
        ..presets::INTERNAL
    }
    /// A number that changes with the names, subscriptions and annotations of an account's mailboxes.
    pub(in crate::mailstore) NAMES_REVISIONS: Counter {
        key: [b"A", account: AccountId, b"\x03"],
        database: Mail, stripe: Part("account"), owner: Account,
        ..beside("MAILBOXES")
    }
    /// A mailbox.
    pub(in crate::mailstore) MAILBOXES: MailboxRecord {
        key: [b"F", mailbox: MailboxKey],
        database: Mail, stripe: Offset(8), owner: Account,
        restore: By("ensure_mailbox"), merge: By("FolderMerger::apply"), deletion: Cleared, export: Mail,
        ..presets::INTERNAL
    }
    /// The id of each mailbox that is not deleted.
    pub(in crate::mailstore) MAILBOX_NAMES: u64 {
        key: [b"f", account: AccountId, b"\0", name: MailboxName],
        database: Mail, stripe: Part("account"), owner: Account,
        ..beside("MAILBOXES")
    }
    /// A subscribed name.
    pub(in crate::mailstore) SUBSCRIPTIONS: () {
        key: [b"f", account: AccountId, b"\x01", name: MailboxName],
        database: Mail, stripe: Part("account"), owner: Account,
        restore: By("SettingsRestore::restore_folders"), merge: By("SettingsMerger::copy_setting"), deletion: Cleared,
        export: Mail,
        ..presets::INTERNAL
    }
    /// The counters of each mailbox that is not deleted. Its subspace has further tables of mailboxes.
    pub(in crate::mailstore) MAILBOX_COUNTERS: CountersRecord {
        key: [b"G", mailbox: MailboxKey, b"\0"],
        database: Mail, stripe: Offset(8), owner: Account,
        ..beside("MESSAGES")
    }
}

/// Stands for the account in tables of mailboxes. No mailbox has this id.
pub(in crate::mailstore) const WHOLE_ACCOUNT: MailboxId = MailboxId(0);

/// Domain and id counters of an account.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::mailstore) struct MailAccountRecord {
    pub(in crate::mailstore) domain: DomainId,
    pub(in crate::mailstore) next_mailbox: u64,
    // Upper bound of all UIDVALIDITY values ever assigned in the account. It ensures that a reused mailbox
    // name gets a greater UIDVALIDITY.
    pub(in crate::mailstore) last_uid_validity: u32,
    pub(in crate::mailstore) deleted: bool,
    // Set while the account is deleted but can be restored. Its messages then cannot change, and do not count
    // in the usage of its domain.
    #[serde(default)]
    pub(in crate::mailstore) is_closed: bool,
}

impl MailAccountRecord {
    /// Returns the account's domain, unless the account is closed.
    pub(in crate::mailstore) fn open_domain(&self) -> Option<DomainId> {
        (!self.is_closed).then_some(self.domain)
    }
}

impl Record for MailAccountRecord {
    const VERSION: u8 = 1;
}

/// Reads the record of an account. Fails with `NotFound` if there is none, or if the account was deleted.
pub(in crate::mailstore) async fn read_account(
    tx: &mut Transaction,
    account: AccountId,
) -> Result<MailAccountRecord> {
    let record = MAIL_ACCOUNTS.at(account).get(tx).await?.ok_or(Error::NotFound("account".into()))?;
    if record.deleted { Err(Error::NotFound("account".into())) } else { Ok(record) }
}

/// Name, special use and UIDVALIDITY of a mailbox.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::mailstore) struct MailboxRecord {
    pub(in crate::mailstore) name: MailboxName,
    pub(in crate::mailstore) special_use: Option<SpecialUse>,
    pub(in crate::mailstore) uid_validity: u32,
    // Set when the mailbox is deleted. The record stays until its expunged messages are purged.
    pub(in crate::mailstore) deleted: Option<Timestamp>,
    #[serde(default)]
    pub(in crate::mailstore) sort_order: u32,
    // When it last got a name or a special use, by the wall clock. `None` if an earlier release wrote the record.
    #[serde(default)]
    pub(in crate::mailstore) placed: Option<Timestamp>,
    // The same moment by the store clock. `None` also for most mailboxes that are as they were created.
    #[serde(default)]
    pub(in crate::mailstore) placed_by_store: Option<Timestamp>,
}

impl Record for MailboxRecord {
    const VERSION: u8 = 1;
}

/// UIDs and one MODSEQ reserved for a bulk insert in progress.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::mailstore) struct UidReservation {
    // Until the bulk insert is published, first_uid >= uid_next and modseq > highest_modseq.
    pub(in crate::mailstore) first_uid: u32,
    pub(in crate::mailstore) count: u32,
    pub(in crate::mailstore) modseq: u64,
    // The process that runs the bulk insert; 0 once it is being rolled back.
    pub(in crate::mailstore) owner: u64,
    pub(in crate::mailstore) since: Timestamp,
}

impl Record for UidReservation {
    const VERSION: u8 = 1;
}

/// Counters of a mailbox, and its bulk insert in progress.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(in crate::mailstore) struct CountersRecord {
    pub(in crate::mailstore) counters: Counters,
    pub(in crate::mailstore) reservation: Option<UidReservation>,
}

impl Record for CountersRecord {
    const VERSION: u8 = 1;
}

/// Returns the mailbox with that name, whether the name is stored in composed or decomposed Unicode form.
pub(in crate::mailstore) async fn find(
    tx: &mut Transaction,
    account: AccountId,
    name: &MailboxName,
) -> Result<Option<(MailboxKey, MailboxRecord)>> {
    let Some(mailbox) = find_id(tx, account, name).await? else { return Ok(None) };
    let key = MailboxKey { account, mailbox };
    let record = MAILBOXES.at(key).get(tx).await?.ok_or_else(crate::mailstore::varint::corrupt)?;
    Ok(Some((key, record)))
}

/// Returns the id of the mailbox with that name, whether the name is stored in composed or decomposed form.
pub(in crate::mailstore) async fn find_id(
    tx: &mut Transaction,
    account: AccountId,
    name: &MailboxName,
) -> Result<Option<MailboxId>> {
    let mut id = MAILBOX_NAMES.at(account, name).get(tx).await?;
    if id.is_none() && !name.as_str().is_ascii() {
        for other in [name.composed(), name.decomposed()] {
            if id.is_none() && other != *name {
                id = MAILBOX_NAMES.at(account, &other).get(tx).await?;
            }
        }
    }
    Ok(id.map(MailboxId))
}

/// Returns all mailboxes of the account, except deleted ones. If a mailbox is created or renamed before this
/// transaction commits, the commit fails with a conflict.
pub(in crate::mailstore) async fn all_mailboxes(
    tx: &mut Transaction,
    account: AccountId,
) -> Result<Vec<(MailboxId, MailboxRecord)>> {
    Ok(mailboxes_within(tx, account, &mut NameAllowance(usize::MAX)).await?.unwrap_or_default())
}

/// The memory that further names may take, in octets.
pub(in crate::mailstore) struct NameAllowance(pub(in crate::mailstore) usize);

impl NameAllowance {
    /// Subtracts the memory of a name, with its place in a list and one copy. Returns `None` if too little is
    /// left.
    pub(in crate::mailstore) fn take(&mut self, name: &MailboxName) -> Option<()> {
        self.0 = self.0.checked_sub(2 * (name.as_str().len() + 64))?;
        Some(())
    }
}

/// Like [`all_mailboxes`], but returns `None` as soon as the names exceed the allowance.
pub(in crate::mailstore) async fn mailboxes_within(
    tx: &mut Transaction,
    account: AccountId,
    allowance: &mut NameAllowance,
) -> Result<Option<Vec<(MailboxId, MailboxRecord)>>> {
    let mut found = Vec::new();
    // Skips deleted mailboxes while reading, because there may be far more deleted mailboxes than existing
    // ones.
    let mut records = tx.range(MAILBOXES.prefix().starting(account), RangeOptions::default());
    while let Some((key, value)) = records.next().await? {
        let record = MailboxRecord::decode(&value)?;
        if record.deleted.is_none() {
            let Some(()) = allowance.take(&record.name) else { return Ok(None) };
            found.push((MAILBOXES.parse(&key)?.mailbox, record));
        }
    }
    Ok(Some(found))
}

/// Returns the mailbox with that name and all its inferiors.
pub(in crate::mailstore) async fn subtree(
    tx: &mut Transaction,
    account: AccountId,
    name: &MailboxName,
) -> Result<Vec<(MailboxId, MailboxRecord)>> {
    let mut found = all_mailboxes(tx, account).await?;
    found.retain(|(_, record)| record.name == *name || record.name.is_inferior_to(name));
    Ok(found)
}

/// Fails with `TooLarge` if the range has more than `most` keys. `what` names them in the error.
pub(in crate::mailstore) async fn check_key_count(
    tx: &mut Transaction,
    range: KeyRange,
    most: usize,
    what: &str,
) -> Result<()> {
    let options = RangeOptions { limit: Some(most + 1), ..RangeOptions::SNAPSHOT };
    let mut pairs = tx.range(range, options);
    let mut count = 0;
    while pairs.next().await?.is_some() {
        count += 1;
    }
    if count > most {
        return Err(Error::TooLarge(format!("more than {most} {what}").into()));
    }
    Ok(())
}
