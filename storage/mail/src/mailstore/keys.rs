//! Builds and reads the mail store's keys. Ids and numbers are big-endian, so that the messages, summaries
//! and changes of a mailbox are ranges in ascending order.

use bytes::Bytes;
use sterna_storage_kv::key::subspace;
use sterna_storage_kv::{KeyRange, KeyReader, KeyWriter};
use sterna_storage_types::{AccountId, DomainId, ImportId, MailboxId, MailboxKey, ModSeq, Result, Uid};

use crate::mailstore::MailboxName;

/// Placeholder mailbox id, used in the key of the account-wide access control list.
pub(in crate::mailstore) const WHOLE_ACCOUNT: MailboxId = MailboxId(0);

/// Number of shards of a domain's usage counter. The counter is sharded because many accounts update it at
/// once.
pub(in crate::mailstore) const USAGE_SHARDS: u8 = 16;

fn of_account(space: u8, account: AccountId) -> KeyWriter {
    KeyWriter::new(space).u64(account.0)
}

fn of_mailbox(space: u8, mailbox: MailboxKey) -> KeyWriter {
    of_account(space, mailbox.account).u64(mailbox.mailbox.0)
}

pub(in crate::mailstore) fn account(account: AccountId) -> Bytes {
    of_account(subspace::ACCOUNT, account).u8(0).finish()
}

/// Returns whether this is an [`account`] key, and not another key of the same subspace.
pub(in crate::mailstore) fn is_account(key: &[u8]) -> bool {
    key.first() == Some(&subspace::ACCOUNT) && key.last() == Some(&0)
}

pub(in crate::mailstore) fn usage_octets(account: AccountId) -> Bytes {
    of_account(subspace::ACCOUNT, account).u8(1).finish()
}

pub(in crate::mailstore) fn usage_messages(account: AccountId) -> Bytes {
    of_account(subspace::ACCOUNT, account).u8(2).finish()
}

/// Holds a number that changes with the names, subscriptions and annotations of the account's mailboxes.
pub(in crate::mailstore) fn names_revision(account: AccountId) -> Bytes {
    of_account(subspace::ACCOUNT, account).u8(3).finish()
}

pub(in crate::mailstore) fn hold(account: AccountId) -> Bytes {
    of_account(subspace::ACCOUNT, account).u8(4).finish()
}

/// Holds a day (`u32`) and the number of octets that the account has uploaded on that day (`u64`). Both
/// numbers are little-endian.
pub(in crate::mailstore) fn uploaded(account: AccountId) -> Bytes {
    of_account(subspace::ACCOUNT, account).u8(5).finish()
}

pub(in crate::mailstore) fn logins(account: AccountId) -> Bytes {
    of_account(subspace::ACCOUNT, account).u8(6).finish()
}

pub(in crate::mailstore) fn push_subscriptions(account: AccountId) -> Bytes {
    of_account(subspace::ACCOUNT, account).u8(7).finish()
}

/// Holds the `Incarnation` that identifies the process that has locked the account's POP3 maildrop.
pub(in crate::mailstore) fn maildrop_lock(account: AccountId) -> Bytes {
    of_account(subspace::ACCOUNT, account).u8(8).finish()
}

/// Holds the time of the last login in a browser, in milliseconds, little-endian.
pub(in crate::mailstore) fn browser_login(account: AccountId) -> Bytes {
    of_account(subspace::ACCOUNT, account).u8(12).finish()
}

sterna_storage_kv::tables! {
    /// The accounts whose storage or logins have changed, until the index of accounts has seen that.
    pub(crate) ACTIVITY_MARKS: () {
        key: [b"zd", account: AccountId],
        database: Mail, stripe: Part("account"), owner: Account,
        ..sterna_storage_kv::table::presets::TASK
    }
}

pub(in crate::mailstore) fn activity_mark(account: AccountId) -> Bytes {
    ACTIVITY_MARKS.key(account)
}

pub(in crate::mailstore) fn domain_usage(domain: DomainId, shard: u8) -> Bytes {
    KeyWriter::new(subspace::DOMAIN_USAGE).u64(domain.0).u8(shard).finish()
}

pub(in crate::mailstore) fn domain_usages(domain: DomainId) -> KeyRange {
    KeyRange::prefix(&KeyWriter::new(subspace::DOMAIN_USAGE).u64(domain.0).finish())
}

pub(in crate::mailstore) fn mailbox(mailbox: MailboxKey) -> Bytes {
    of_mailbox(subspace::MAILBOX, mailbox).finish()
}

pub(in crate::mailstore) fn mailboxes(account: AccountId) -> KeyRange {
    KeyRange::prefix(&of_account(subspace::MAILBOX, account).finish())
}

pub(in crate::mailstore) fn mailbox_of(key: &[u8]) -> Result<MailboxId> {
    let mut key = KeyReader::new(key, subspace::MAILBOX)?;
    key.u64()?;
    key.u64().map(MailboxId)
}

pub(in crate::mailstore) fn name(account: AccountId, name: &MailboxName) -> Bytes {
    of_account(subspace::MAILBOX_NAME, account).u8(0).text(name.as_str()).finish()
}

pub(in crate::mailstore) fn names(account: AccountId) -> KeyRange {
    KeyRange::prefix(&of_account(subspace::MAILBOX_NAME, account).u8(0).finish())
}

pub(in crate::mailstore) fn subscription(account: AccountId, name: &MailboxName) -> Bytes {
    of_account(subspace::MAILBOX_NAME, account).u8(1).text(name.as_str()).finish()
}

pub(in crate::mailstore) fn subscriptions(account: AccountId) -> KeyRange {
    KeyRange::prefix(&of_account(subspace::MAILBOX_NAME, account).u8(1).finish())
}

pub(in crate::mailstore) fn subscription_name(key: &[u8]) -> Result<MailboxName> {
    let mut key = KeyReader::new(key, subspace::MAILBOX_NAME)?;
    key.u64()?;
    key.u8()?;
    key.text()?.parse().map_err(|_| super::varint::corrupt())
}

pub(in crate::mailstore) fn counters(mailbox: MailboxKey) -> Bytes {
    of_mailbox(subspace::COUNTERS, mailbox).u8(0).finish()
}

/// Returns the mailbox of a [`counters`] key, or `None` for the other keys of the subspace.
pub(in crate::mailstore) fn counters_of(key: &[u8]) -> Option<MailboxKey> {
    let mut reader = KeyReader::new(key, subspace::COUNTERS).ok()?;
    let account = AccountId(reader.u64().ok()?);
    let mailbox = MailboxId(reader.u64().ok()?);
    (reader.rest() == [0]).then_some(MailboxKey { account, mailbox })
}

/// Holds the MODSEQ up to which the change log was trimmed.
pub(in crate::mailstore) fn trimmed_through(mailbox: MailboxKey) -> Bytes {
    of_mailbox(subspace::COUNTERS, mailbox).u8(1).finish()
}

/// Holds the first UID that was not reported as recent to any IMAP session.
pub(in crate::mailstore) fn first_recent(mailbox: MailboxKey) -> Bytes {
    of_mailbox(subspace::COUNTERS, mailbox).u8(2).finish()
}

/// Returns the key prefix of the `\Seen` flags that other users have in the mailbox ([`super::own_seen`]).
pub(in crate::mailstore) fn own_seen(mailbox: MailboxKey) -> KeyWriter {
    of_mailbox(subspace::COUNTERS, mailbox).u8(3)
}

/// Returns the key prefix of the mailbox's annotations ([`super::metadata`]). The annotations of the account
/// use [`WHOLE_ACCOUNT`] as the mailbox id.
pub(in crate::mailstore) fn metadata(mailbox: MailboxKey) -> KeyWriter {
    of_mailbox(subspace::COUNTERS, mailbox).u8(4)
}

pub(in crate::mailstore) fn flag_ranges(mailbox: MailboxKey) -> Bytes {
    of_mailbox(subspace::KEYWORD, mailbox).u8(0).finish()
}

pub(in crate::mailstore) fn keywords(mailbox: MailboxKey) -> Bytes {
    of_mailbox(subspace::KEYWORD, mailbox).finish()
}

pub(in crate::mailstore) fn message(mailbox: MailboxKey, uid: u32) -> Bytes {
    of_mailbox(subspace::MESSAGE, mailbox).u32(uid).finish()
}

pub(in crate::mailstore) fn summary(mailbox: MailboxKey, uid: u32) -> Bytes {
    of_mailbox(subspace::SUMMARY, mailbox).u32(uid).finish()
}

pub(in crate::mailstore) fn expunged(mailbox: MailboxKey, uid: u32) -> Bytes {
    of_mailbox(subspace::EXPUNGED, mailbox).u32(uid).finish()
}

pub(in crate::mailstore) fn imported(account: AccountId, id: ImportId) -> Bytes {
    of_account(subspace::IMPORTED, account).fixed(&id.0).finish()
}

/// Returns the keys of one subspace and mailbox with the UIDs `first` to `last`, both included.
pub(in crate::mailstore) fn uids(space: u8, mailbox: MailboxKey, first: u32, last: u32) -> KeyRange {
    let begin = of_mailbox(space, mailbox).u32(first).finish();
    // The end of a range is exclusive. Append a zero octet to the key of `last`, so that the range includes
    // that key.
    KeyRange::new(begin, of_mailbox(space, mailbox).u32(last).u8(0).finish())
}

/// Reads the UID from a key of [`uids`].
pub(in crate::mailstore) fn uid_of(key: &[u8]) -> Result<Uid> {
    let octets = key.last_chunk::<4>().map_or(0, |octets| u32::from_be_bytes(*octets));
    Uid::new(octets).ok_or_else(super::varint::corrupt)
}

/// Reads the mailbox id from a key of [`uids`].
pub(in crate::mailstore) fn read_mailbox_id(key: &[u8], space: u8) -> Result<MailboxId> {
    let mut key = KeyReader::new(key, space)?;
    key.u64()?;
    key.u64().map(MailboxId)
}

/// Returns all keys of a mailbox in a subspace. The keys of the subspace must start with account and mailbox.
pub(in crate::mailstore) fn all_of_mailbox(space: u8, mailbox: MailboxKey) -> KeyRange {
    KeyRange::prefix(&of_mailbox(space, mailbox).finish())
}

/// Returns all keys of an account in a subspace. The keys of the subspace must start with the account.
pub(in crate::mailstore) fn all_of_account(space: u8, account: AccountId) -> KeyRange {
    KeyRange::prefix(&of_account(space, account).finish())
}

/// Holds the header of the checkpoint.
pub(in crate::mailstore) fn checkpoint_head(mailbox: MailboxKey) -> Bytes {
    of_mailbox(subspace::CHECKPOINT, mailbox).u8(0).finish()
}

/// Holds a random value that identifies the current writer while a checkpoint is rewritten in several
/// transactions.
pub(in crate::mailstore) fn checkpoint_writer(mailbox: MailboxKey) -> Bytes {
    of_mailbox(subspace::CHECKPOINT, mailbox).u8(2).finish()
}

pub(in crate::mailstore) fn checkpoint_part(mailbox: MailboxKey, part: u32) -> Bytes {
    of_mailbox(subspace::CHECKPOINT, mailbox).u8(1).u32(part).finish()
}

pub(in crate::mailstore) fn checkpoint_parts(mailbox: MailboxKey) -> KeyRange {
    KeyRange::prefix(&of_mailbox(subspace::CHECKPOINT, mailbox).u8(1).finish())
}

/// Reads the block number from a key of [`checkpoint_parts`].
pub(in crate::mailstore) fn checkpoint_part_of(key: &[u8]) -> Result<u32> {
    key.last_chunk::<4>().map(|octets| u32::from_be_bytes(*octets)).ok_or_else(super::varint::corrupt)
}

pub(in crate::mailstore) fn change(mailbox: MailboxKey, modseq: ModSeq, part: u16) -> Bytes {
    let [high, low] = part.to_be_bytes();
    of_mailbox(subspace::CHANGE, mailbox).u64(modseq.0).u8(high).u8(low).finish()
}

/// Returns the keys of the changes after `since` up to and including `until`.
pub(in crate::mailstore) fn changes(mailbox: MailboxKey, since: ModSeq, until: ModSeq) -> KeyRange {
    let at = |modseq: u64| of_mailbox(subspace::CHANGE, mailbox).u64(modseq).finish();
    KeyRange::new(at(since.0.saturating_add(1)), at(until.0.saturating_add(1)))
}

pub(in crate::mailstore) fn modseq_of(key: &[u8]) -> Result<ModSeq> {
    let mut key = KeyReader::new(key, subspace::CHANGE)?;
    key.u64()?;
    key.u64()?;
    key.u64().map(ModSeq)
}

/// Holds the access control list of a mailbox. With [`WHOLE_ACCOUNT`], holds the account-wide list.
pub(in crate::mailstore) fn acl(mailbox: MailboxKey) -> Bytes {
    of_account(subspace::ACL, mailbox.account).u8(0).u64(mailbox.mailbox.0).finish()
}

pub(in crate::mailstore) fn acls(account: AccountId) -> KeyRange {
    KeyRange::prefix(&of_account(subspace::ACL, account).u8(0).finish())
}

/// Reads the mailbox id from a key of [`acls`].
pub(in crate::mailstore) fn acl_mailbox(key: &[u8]) -> Result<MailboxId> {
    let mut key = KeyReader::new(key, subspace::ACL)?;
    key.u64()?;
    key.u8()?;
    key.u64().map(MailboxId)
}

/// Holds a number that changes whenever an access control list of the account changes.
pub(in crate::mailstore) fn acl_revision(account: AccountId) -> Bytes {
    of_account(subspace::ACL, account).u8(1).finish()
}

/// Holds the number of the user's newest share notification (`u64`, little-endian).
pub(in crate::mailstore) fn last_share_notification(user: AccountId) -> Bytes {
    of_account(subspace::ACL, user).u8(2).finish()
}

pub(in crate::mailstore) fn share_notification(user: AccountId, number: u64) -> Bytes {
    of_account(subspace::ACL, user).u8(3).u64(number).finish()
}

pub(in crate::mailstore) fn share_notifications(user: AccountId) -> KeyRange {
    KeyRange::prefix(&of_account(subspace::ACL, user).u8(3).finish())
}

/// Reads the number from a key of [`share_notifications`].
pub(in crate::mailstore) fn share_notification_number(key: &[u8]) -> Result<u64> {
    key.last_chunk().map(|octets| u64::from_be_bytes(*octets)).ok_or_else(super::varint::corrupt)
}

/// This key exists if the access control list names the account.
pub(in crate::mailstore) fn account_grant(grantee: AccountId, mailbox: MailboxKey) -> Bytes {
    let key = KeyWriter::new(subspace::GRANT).u8(0).u64(grantee.0);
    key.u64(mailbox.account.0).u64(mailbox.mailbox.0).finish()
}

pub(in crate::mailstore) fn account_grants(grantee: AccountId) -> KeyRange {
    KeyRange::prefix(&KeyWriter::new(subspace::GRANT).u8(0).u64(grantee.0).finish())
}

/// This key exists if the access control list names everyone in the domain.
pub(in crate::mailstore) fn domain_grant(domain: DomainId, mailbox: MailboxKey) -> Bytes {
    let key = KeyWriter::new(subspace::GRANT).u8(1).u64(domain.0);
    key.u64(mailbox.account.0).u64(mailbox.mailbox.0).finish()
}

pub(in crate::mailstore) fn domain_grants(domain: DomainId) -> KeyRange {
    KeyRange::prefix(&KeyWriter::new(subspace::GRANT).u8(1).u64(domain.0).finish())
}

/// This key exists if the access control list names this group of the domain.
pub(in crate::mailstore) fn group_grant(domain: DomainId, group: u64, mailbox: MailboxKey) -> Bytes {
    let key = KeyWriter::new(subspace::GRANT).u8(3).u64(domain.0);
    key.u64(mailbox.account.0).u64(mailbox.mailbox.0).u64(group).finish()
}

/// Returns the [`group_grant`] keys of a domain, or only those for the mailboxes of `owner`.
pub(in crate::mailstore) fn group_grants(domain: DomainId, owner: Option<AccountId>) -> KeyRange {
    let key = KeyWriter::new(subspace::GRANT).u8(3).u64(domain.0);
    KeyRange::prefix(&match owner {
        Some(owner) => key.u64(owner.0).finish(),
        None => key.finish(),
    })
}

/// Reads the group from a key of [`group_grants`].
pub(in crate::mailstore) fn granted_group(key: &[u8]) -> Result<u64> {
    key.last_chunk().map(|octets| u64::from_be_bytes(*octets)).ok_or_else(super::varint::corrupt)
}

/// Holds a number that changes whenever a [`domain_grant`] or a [`group_grant`] is added.
pub(in crate::mailstore) fn grants_revision(domain: DomainId) -> Bytes {
    KeyWriter::new(subspace::GRANT).u8(4).u64(domain.0).finish()
}

/// The keys of [`domain_grants`] for the lists of one owner.
pub(in crate::mailstore) fn domain_grants_of(domain: DomainId, owner: AccountId) -> KeyRange {
    KeyRange::prefix(&KeyWriter::new(subspace::GRANT).u8(1).u64(domain.0).u64(owner.0).finish())
}

/// This key exists if the user has unsubscribed from the mailbox of another account.
pub(in crate::mailstore) fn unsubscribed(user: AccountId, mailbox: MailboxKey) -> Bytes {
    let key = KeyWriter::new(subspace::GRANT).u8(2).u64(user.0);
    key.u64(mailbox.account.0).u64(mailbox.mailbox.0).finish()
}

pub(in crate::mailstore) fn all_unsubscribed(user: AccountId) -> KeyRange {
    KeyRange::prefix(&KeyWriter::new(subspace::GRANT).u8(2).u64(user.0).finish())
}

/// Reads the mailbox from a key of [`account_grants`], [`domain_grants`], [`group_grants`] or
/// [`all_unsubscribed`].
pub(in crate::mailstore) fn granted_mailbox(key: &[u8]) -> Result<MailboxKey> {
    let mut key = KeyReader::new(key, subspace::GRANT)?;
    key.u8()?;
    key.u64()?;
    let account = AccountId(key.u64()?);
    Ok(MailboxKey { account, mailbox: MailboxId(key.u64()?) })
}
