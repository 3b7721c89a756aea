//! Creates, renames, deletes and lists mailboxes. A mailbox's name and special use are stored under different
//! keys than its counters, so that LIST never conflicts with a delivery.

use std::collections::HashSet;

use bytes::Bytes;
use sterna_storage_directory::Act;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::table::Counter;
use sterna_storage_kv::{RangeOptions, Read, Transaction};
use sterna_storage_types::{AccountId, Error, MailboxId, MailboxKey, ModSeq, Result, Timestamp, boxed};

use super::inferior_acls::end_shares_in_trash;
use super::metadata::copy_metadata;
use super::notifications::names_changed;
use super::placement::{place, place_created};
use super::subscriptions::read_subscriptions;
use crate::mailstore::locks::MailboxLockGuard;
use crate::mailstore::quota::add_usage;
use crate::mailstore::records::change_log::TRIMMED_THROUGH;
use crate::mailstore::records::deferred_task::DeferredTask;
use crate::mailstore::records::mailbox::{
    CountersRecord, MAIL_ACCOUNTS, MAILBOX_COUNTERS, MAILBOX_NAMES, MAILBOXES, MailAccountRecord,
    MailboxRecord, NameAllowance, SUBSCRIPTIONS, WHOLE_ACCOUNT, all_mailboxes, check_key_count, find,
    find_id, mailboxes_within, read_account, subtree,
};
use crate::mailstore::sharing::account_rights::AccountRights;
use crate::mailstore::sharing::acl::User;
use crate::mailstore::sharing::acl_edit::{own_acl, write_acl};
use crate::mailstore::sharing::inheritance::{keep_rights_in_deletion, keep_rights_in_rename};
use crate::mailstore::sharing::rights::Rights;
use crate::mailstore::{Counters, MailStore, MailboxName, SpecialUse};

/// Maximum mailboxes of an account. One transaction can rename all of them.
///
/// Past the limit: CREATE, RENAME: `NO [LIMIT]`. Parents that are created implicitly count too.
pub(crate) const MAILBOXES_PER_ACCOUNT: usize = 5_000;
/// Maximum mailboxes of an account, including deleted ones whose messages are still retained.
///
/// Past the limit: CREATE: `NO [LIMIT]`, until deleted mailboxes are purged. A legal hold keeps deleted
/// mailboxes that contain messages.
const MAILBOXES_RETAINED: usize = 20_000;
/// Mailbox ids and UIDVALIDITY values that an account skips after a data loss: more than the maximum number
/// of its mailboxes.
pub(crate) const SKIPPED_MAILBOXES: u32 = 1 << 13;
const _: () = assert!(SKIPPED_MAILBOXES as usize > MAILBOXES_PER_ACCOUNT);

/// A mailbox as LIST returns it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Mailbox {
    /// Stays the same when the mailbox is renamed (MAILBOXID, RFC 8474).
    pub id: MailboxId,
    /// Its full name.
    pub name: MailboxName,
    /// Its special use.
    pub special_use: Option<SpecialUse>,
    /// Its UIDVALIDITY.
    pub uid_validity: u32,
    /// Whether its name is subscribed.
    pub subscribed: bool,
    /// Position among its siblings that the owner has chosen; lower numbers come first.
    pub sort_order: u32,
}

/// A user's renaming of a mailbox.
pub(super) struct Rename<'a> {
    pub(super) user: AccountId,
    pub(super) moved: MailboxKey,
    pub(super) from: &'a MailboxName,
    pub(super) to: &'a MailboxName,
}

fn exists() -> Error {
    Error::Exists("mailbox".into())
}

/// Rejects names in the namespace that is reserved for the mailboxes of other accounts. If the account
/// created its own mailbox there, clients could not see that mailbox.
fn check_is_own(name: &MailboxName) -> Result<()> {
    match name.is_in_other_account() {
        true => Err(Error::Invalid("the name is reserved for mailboxes of other accounts".into())),
        false => Ok(()),
    }
}

fn check_move(from: &MailboxName, to: &MailboxName) -> Result<()> {
    if to.is_inferior_to(from) && !from.is_inbox() {
        return Err(Error::Invalid("a mailbox cannot move below itself".into()));
    }
    check_is_own(to)
}

fn not_found() -> Error {
    Error::NotFound("mailbox".into())
}

#[boxed]
impl MailStore {
    /// Returns all mailboxes, sorted by name. Fails with `NotFound` if there is no such account.
    pub async fn mailboxes(&self, account: AccountId) -> Result<Vec<Mailbox>> {
        let mut tx = self.inner.db.begin();
        tx.read_ahead(|| [Read::range(MAILBOXES.prefix().starting(account))]);
        let subscribed: HashSet<_> = read_subscriptions(&mut tx, account).await?.into_iter().collect();
        let records = all_mailboxes(&mut tx, account).await?;
        if records.is_empty() {
            read_account(&mut tx, account).await?;
        }
        let listed = |(id, record): (MailboxId, MailboxRecord)| {
            let subscribed = subscribed.contains(&record.name);
            record.listed(id, subscribed)
        };
        let mut mailboxes: Vec<_> = records.into_iter().map(listed).collect();
        mailboxes.sort_unstable_by(|one, other| one.name.cmp(&other.name));
        Ok(mailboxes)
    }

    /// Returns all mailboxes and all subscribed names, or `None` if they would take more than `octets` of
    /// memory. The mailboxes are in no particular order.
    pub async fn names_within(
        &self,
        account: AccountId,
        octets: usize,
    ) -> Result<Option<(Vec<Mailbox>, Vec<MailboxName>)>> {
        let mut tx = self.inner.db.begin();
        tx.read_ahead(|| [Read::range(SUBSCRIPTIONS.of(account).range())]);
        let mut allowance = NameAllowance(octets);
        let Some(records) = mailboxes_within(&mut tx, account, &mut allowance).await? else {
            return Ok(None);
        };
        if records.is_empty() {
            read_account(&mut tx, account).await?;
        }
        let mut subscribed = HashSet::new();
        let mut pairs = tx.range(SUBSCRIPTIONS.of(account).range(), RangeOptions::SNAPSHOT);
        while let Some((key, _)) = pairs.next().await? {
            let name = SUBSCRIPTIONS.parse(&key)?.1;
            let Some(()) = allowance.take(&name) else { return Ok(None) };
            subscribed.insert(name);
        }
        let listed = |(id, record): (MailboxId, MailboxRecord)| {
            let subscribed = subscribed.contains(&record.name);
            record.listed(id, subscribed)
        };
        let mailboxes = records.into_iter().map(listed).collect();
        Ok(Some((mailboxes, subscribed.into_iter().collect())))
    }

    /// Returns the mailbox with that name. Fails with `NotFound` if there is none.
    pub async fn mailbox(&self, account: AccountId, name: &MailboxName) -> Result<Mailbox> {
        let mut tx = self.inner.db.begin();
        tx.read_ahead(|| [SUBSCRIPTIONS.key(account, name)]);
        let (key, record) = find(&mut tx, account, name).await?.ok_or_else(not_found)?;
        let subscribed = tx.get_snapshot(&SUBSCRIPTIONS.key(account, &record.name)).await?.is_some();
        Ok(record.listed(key.mailbox, subscribed))
    }

    /// Returns the name of a mailbox, or `None` if it was deleted.
    pub async fn mailbox_name(&self, mailbox: MailboxKey) -> Result<Option<MailboxName>> {
        let record = MAILBOXES.at(mailbox).get_snapshot(&mut self.inner.db.begin()).await?;
        Ok(record.filter(|record| record.deleted.is_none()).map(|record| record.name))
    }

    /// Like [`Self::mailbox`], but returns only the id, which takes one read instead of three.
    pub async fn mailbox_id(&self, account: AccountId, name: &MailboxName) -> Result<MailboxId> {
        find_id(&mut self.inner.db.begin(), account, name).await?.ok_or_else(not_found)
    }

    /// Creates a mailbox and its missing superiors (RFC 9051 §6.3.4). May fail with `Exists`, `NotFound`
    /// (account) or `TooLarge` (too many mailboxes).
    pub async fn create_mailbox(
        &self,
        account: AccountId,
        name: &MailboxName,
        special_use: Option<SpecialUse>,
    ) -> Result<Mailbox> {
        let name = &name.composed();
        let create = async |tx: &mut Transaction| create_in(tx, account, name, special_use).await;
        self.run_exactly_once(create).await
    }

    /// Renames a mailbox and its inferiors, and creates missing superiors of the new name. Renaming INBOX
    /// moves its messages to a new mailbox with the new name and leaves INBOX empty (RFC 9051 §6.3.6).
    /// Subscriptions move with their mailboxes. May fail with `NotFound`, `Exists` or `Invalid` (the new name
    /// is below the old name, or exceeds a limit).
    pub async fn rename_mailbox(
        &self,
        account: AccountId,
        from: &MailboxName,
        to: &MailboxName,
    ) -> Result<()> {
        self.rename_mailbox_for(account, account, from, to).await
    }

    /// Like [`Self::rename_mailbox`], on behalf of a user that need not be the owner. Fails with `Denied`
    /// unless the user may delete the mailbox and all its inferiors, and may create mailboxes at the
    /// destination (RFC 4314 §4).
    pub async fn rename_mailbox_for(
        &self,
        user: AccountId,
        account: AccountId,
        from: &MailboxName,
        to: &MailboxName,
    ) -> Result<()> {
        check_move(from, to)?;
        let _hierarchy = self.lock_hierarchy(account).await;
        if from.is_inbox() {
            return match user == account {
                true => self.rename_inbox(account, &to.composed()).await,
                false => Err(Error::Denied("only its owner can rename INBOX".into())),
            };
        }
        let renamed = self.mailbox(account, from).await?;
        let to = &to.composed();
        let from = &renamed.name;
        let moved = MailboxKey { account, mailbox: renamed.id };
        let rename = async |tx: &mut Transaction| self.rename_in(tx, Rename { user, moved, from, to }).await;
        self.run_exactly_once(rename).await?;
        Act::MoveMailbox
            .note(account, 1, &|| vec![("mailbox", None, from.to_string()), ("to", None, to.to_string())]);
        Ok(())
    }

    /// Renames a mailbox other than INBOX, and its inferiors.
    pub(super) async fn rename_in(&self, tx: &mut Transaction, rename: Rename<'_>) -> Result<()> {
        let Rename { user, moved, from, to } = rename;
        check_move(from, to)?;
        let account = moved.account;
        let mut record = read_account(tx, account).await?;
        if find_id(tx, account, to).await?.is_some_and(|id| id != moved.mailbox || from == to) {
            return Err(exists());
        }
        let moving = subtree(tx, account, from).await?;
        if !moving.iter().any(|(_, mailbox)| mailbox.name == *from) {
            return Err(not_found());
        }
        if user != account {
            let user = self.user(tx, user, account).await?;
            Self::check_may_move(tx, user, account, &moving, to).await?;
        }
        keep_rights_in_rename(tx, record.domain, moved, from, to).await?;
        // Clear all old names first, because a new name may equal the old name of another mailbox.
        moving.iter().for_each(|(_, mailbox)| tx.clear(MAILBOX_NAMES.key(account, &mailbox.name)));
        create_superiors(tx, account, &mut record, to).await?;
        for (id, mut mailbox) in moving {
            let name = mailbox.name.renamed(from, to)?;
            if tx.get(&MAILBOX_NAMES.key(account, &name)).await?.is_some() {
                return Err(exists());
            }
            MAILBOX_NAMES.at(account, &name).set(tx, &id.0);
            // The mailbox keeps its UIDVALIDITY (RFC 9051 §6.3.6). This is safe because each value is
            // unique within the account: no earlier mailbox with the new name can have had the same
            // UIDVALIDITY.
            mailbox.name = name;
            place(tx, &mut mailbox).await?;
            MAILBOXES.at(MailboxKey { account, mailbox: id }).set(tx, &mailbox);
        }
        end_shares_in_trash(tx, record.domain, account, from, to).await?;
        move_subscriptions(tx, account, from, to).await?;
        names_changed(tx, account);
        check_count(tx, account).await?;
        MAIL_ACCOUNTS.at(account).set(tx, &record);
        Ok(())
    }

    async fn check_may_move(
        tx: &mut Transaction,
        user: User,
        account: AccountId,
        moving: &[(MailboxId, MailboxRecord)],
        to: &MailboxName,
    ) -> Result<()> {
        let all = all_mailboxes(tx, account).await?;
        let names = all.iter().map(|(id, record)| (*id, &record.name));
        let rights = AccountRights::read(tx, user, account, names).await?;
        let may_move =
            moving.iter().all(|(_, mailbox)| rights.on(&mailbox.name).contains(Rights::DELETE_MAILBOX));
        match may_move && rights.on(to).contains(Rights::CREATE) {
            true => Ok(()),
            false => {
                Err(Error::Denied("renaming needs rights on all the mailboxes and on the new parent".into()))
            }
        }
    }

    async fn rename_inbox(&self, account: AccountId, to: &MailboxName) -> Result<()> {
        let inbox = MailboxName::inbox();
        let old = MailboxKey { account, mailbox: self.mailbox(account, &inbox).await?.id };
        let _turn = self.inner.locks.lock(old).await;
        let rename = async |tx: &mut Transaction| {
            let (from, _) = replace_mailbox(tx, account, &inbox, to).await?;
            check_count(tx, account).await?;
            Ok(from)
        };
        let renamed = self.run_exactly_once(rename).await;
        // The view has the old UIDVALIDITY, so sessions must select the mailbox again.
        self.invalidate_view(old, &renamed);
        renamed.map(|_| ())
    }

    /// Deletes a mailbox, but not its inferiors. Its messages disappear at once, no longer count in the
    /// quota, and are retained for restore like expunged ones. May fail with `NotFound`, or with `Invalid`
    /// for INBOX.
    pub async fn delete_mailbox(&self, account: AccountId, name: &MailboxName) -> Result<()> {
        self.delete_mailbox_if(account, name, |_| true).await.map(|_| ())
    }

    /// Like [`Self::delete_mailbox`], but only if `may_delete` returns true for the mailbox's counters.
    /// Returns whether the mailbox was deleted.
    pub(in crate::mailstore) async fn delete_mailbox_if(
        &self,
        account: AccountId,
        name: &MailboxName,
        may_delete: impl Fn(&CountersRecord) -> bool + Send + Sync,
    ) -> Result<bool> {
        if name.is_inbox() {
            return Err(Error::Invalid("INBOX cannot be deleted".into()));
        }
        let _hierarchy = self.lock_hierarchy(account).await;
        let known = MailboxKey { account, mailbox: self.mailbox(account, name).await?.id };
        let _turn = self.inner.locks.lock(known).await;
        let delete = async |tx: &mut Transaction| {
            let domain = self.domain(tx, account).await?;
            let (mailbox, mut record) = find(tx, account, name).await?.ok_or_else(not_found)?;
            let key = MAILBOX_COUNTERS.key(mailbox);
            let counters = CountersRecord::decode(&tx.get(&key).await?.ok_or_else(not_found)?)?;
            if !may_delete(&counters) {
                return Ok((mailbox, false));
            }
            let counters = counters.counters;
            keep_rights_in_deletion(tx, domain, mailbox, &record.name).await?;
            record.deleted = Some(tx.now().await?);
            MAILBOXES.at(mailbox).set(tx, &record);
            tx.clear(MAILBOX_NAMES.key(account, &record.name));
            names_changed(tx, account);
            tx.clear(key);
            tx.clear(DeferredTask::BulkInsert { mailbox }.key());
            tx.set(DeferredTask::Drain { mailbox }.key(), Bytes::new());
            let octets = counters.size_octets as i64;
            let messages = i64::from(counters.messages);
            add_usage(tx, account, domain, -octets, -messages);
            Ok((mailbox, true))
        };
        let (deleted, is_deleted) = match self.run_exactly_once(delete).await {
            Ok((mailbox, is_deleted)) => (Ok(mailbox), is_deleted),
            Err(error) => (Err(error), false),
        };
        self.invalidate_view(known, &deleted);
        Act::DeleteMailbox
            .note(account, usize::from(is_deleted), &|| vec![("mailbox", None, name.to_string())]);
        deleted.map(|_| is_deleted)
    }

    /// Waits for this node's other renames and deletions in the account. Each holds all the account's names
    /// in memory, and only one of them could commit. Must be called before a mailbox is locked.
    pub(super) async fn lock_hierarchy(&self, account: AccountId) -> MailboxLockGuard {
        self.inner.locks.lock(MailboxKey { account, mailbox: WHOLE_ACCOUNT }).await
    }

    // Invalidates the view of the mailbox that a commit renamed or deleted. If the outcome of the commit is
    // unknown, invalidates the view of `known`, the mailbox that was looked up before the commit.
    fn invalidate_view(&self, known: MailboxKey, changed: &Result<MailboxKey>) {
        match changed {
            Ok(mailbox) => self.inner.views.invalidate(*mailbox),
            Err(Error::CommitUnknown) => self.inner.views.invalidate(known),
            Err(_) => {}
        }
    }
}

impl MailboxRecord {
    pub(in crate::mailstore) fn listed(self, id: MailboxId, subscribed: bool) -> Mailbox {
        let Self { name, special_use, uid_validity, sort_order, .. } = self;
        Mailbox { id, name, special_use, uid_validity, subscribed, sort_order }
    }
}

/// Creates a mailbox and its missing superiors, unless the name is taken or the account has too many.
pub(in crate::mailstore) async fn create_in(
    tx: &mut Transaction,
    account: AccountId,
    name: &MailboxName,
    special_use: Option<SpecialUse>,
) -> Result<Mailbox> {
    check_is_own(name)?;
    let mut record = read_account(tx, account).await?;
    if find_id(tx, account, name).await?.is_some() {
        return Err(exists());
    }
    create_superiors(tx, account, &mut record, name).await?;
    let mut mailbox = insert_mailbox(tx, account, &mut record, name.clone(), special_use);
    if special_use.is_some() {
        place_created(tx, MailboxKey { account, mailbox: mailbox.id }).await?;
    }
    // A name can be subscribed before the mailbox exists.
    mailbox.subscribed = tx.get_snapshot(&SUBSCRIPTIONS.key(account, name)).await?.is_some();
    check_count(tx, account).await?;
    MAIL_ACCOUNTS.at(account).set(tx, &record);
    Ok(mailbox)
}

/// Creates a mailbox. Its UIDVALIDITY is the Unix time, or the account's last UIDVALIDITY plus one if that is
/// larger.
pub(in crate::mailstore) fn insert_mailbox(
    tx: &mut Transaction,
    account: AccountId,
    record: &mut MailAccountRecord,
    name: MailboxName,
    special_use: Option<SpecialUse>,
) -> Mailbox {
    let key = MailboxKey { account, mailbox: MailboxId(record.next_mailbox) };
    let uid_validity = next_uid_validity(record);
    record.next_mailbox += 1;
    record.last_uid_validity = uid_validity;
    MAILBOX_NAMES.at(account, &name).set(tx, &key.mailbox.0);
    let placed = Some(Timestamp::now());
    let mailbox = MailboxRecord {
        name,
        special_use,
        uid_validity,
        deleted: None,
        sort_order: 0,
        placed,
        placed_by_store: None,
    };
    MAILBOXES.at(key).set(tx, &mailbox);
    names_changed(tx, account);
    let counters = CountersRecord { counters: Counters::new(uid_validity), reservation: None };
    MAILBOX_COUNTERS.at(key).set(tx, &counters);
    mailbox.listed(key.mailbox, false)
}

/// Renames the mailbox `name` to `to`, and creates an empty mailbox with the old name. Returns the renamed
/// and the new mailbox.
///
/// The renamed mailbox keeps its id and contents, and gets a new UIDVALIDITY. The empty mailbox has a new id,
/// but continues from the old UIDNEXT and MODSEQ, so that it can keep the old UIDVALIDITY. If the UID range
/// is nearly used up, it is the other way round: the renamed mailbox keeps the old UIDVALIDITY, and the empty
/// mailbox gets the new one and starts at UID 1.
pub(in crate::mailstore) async fn replace_mailbox(
    tx: &mut Transaction,
    account: AccountId,
    name: &MailboxName,
    to: &MailboxName,
) -> Result<(MailboxKey, MailboxKey)> {
    let mut record = read_account(tx, account).await?;
    let (from, mut renamed) = find(tx, account, name).await?.ok_or_else(not_found)?;
    if tx.get(&MAILBOX_NAMES.key(account, to)).await?.is_some() {
        return Err(exists());
    }
    create_superiors(tx, account, &mut record, to).await?;
    let acl = own_acl(tx, from).await?;
    keep_rights_in_rename(tx, record.domain, from, name, to).await?;
    let key = MAILBOX_COUNTERS.key(from);
    let mut moved = CountersRecord::decode(&tx.get(&key).await?.ok_or_else(not_found)?)?;
    let created = insert_mailbox(tx, account, &mut record, renamed.name.clone(), renamed.special_use.take());
    let new = MailboxKey { account, mailbox: created.id };
    if !moved.counters.needs_new_uids() {
        let mut fresh = Counters::new(moved.counters.uid_validity);
        fresh.uid_next = moved.counters.uid_next;
        fresh.highest_modseq = ModSeq(moved.counters.highest_modseq.0 + 1);
        MAILBOX_COUNTERS.at(new).set(tx, &CountersRecord { counters: fresh, reservation: None });
        // The change log of the new mailbox starts here.
        TRIMMED_THROUGH.at(new).set(tx, &Counter(fresh.highest_modseq.0));
        let Mailbox { name, special_use, uid_validity, .. } = created;
        let record_of_new = MailboxRecord { name, special_use, ..renamed.clone() };
        MAILBOXES.at(new).set(tx, &record_of_new);
        (moved.counters.uid_validity, renamed.uid_validity) = (uid_validity, uid_validity);
        tx.set(key, moved.encode());
    }
    if let Some(acl) = acl {
        // The new, empty mailbox gets the access control list that the renamed mailbox had before the rename.
        write_acl(tx, record.domain, new, Some(&acl)).await?;
    }
    // RFC 5464 §4.1: the annotations are copied, so that both mailboxes have them.
    copy_metadata(tx, from, new).await?;
    renamed.name = to.clone();
    place(tx, &mut renamed).await?;
    MAILBOXES.at(from).set(tx, &renamed);
    MAILBOX_NAMES.at(account, to).set(tx, &from.mailbox.0);
    MAIL_ACCOUNTS.at(account).set(tx, &record);
    Ok((from, new))
}

pub(in crate::mailstore) fn next_uid_validity(record: &MailAccountRecord) -> u32 {
    let now = u32::try_from(Timestamp::now().as_secs()).unwrap_or(0);
    now.max(record.last_uid_validity.saturating_add(1))
}

/// Skips mailbox ids and UIDVALIDITY values that may have been assigned before data was lost.
pub(in crate::mailstore) fn pass_over_mailboxes(record: &mut MailAccountRecord) {
    record.next_mailbox += u64::from(SKIPPED_MAILBOXES);
    record.last_uid_validity = next_uid_validity(record).saturating_add(SKIPPED_MAILBOXES);
}

async fn create_superiors(
    tx: &mut Transaction,
    account: AccountId,
    record: &mut MailAccountRecord,
    name: &MailboxName,
) -> Result<()> {
    for superior in name.superiors() {
        if find_id(tx, account, &superior).await?.is_none() {
            insert_mailbox(tx, account, record, superior, None);
        }
    }
    Ok(())
}

async fn move_subscriptions(
    tx: &mut Transaction,
    account: AccountId,
    from: &MailboxName,
    to: &MailboxName,
) -> Result<()> {
    for name in read_subscriptions(tx, account).await? {
        if name == *from || name.is_inferior_to(from) {
            tx.clear(SUBSCRIPTIONS.key(account, &name));
            SUBSCRIPTIONS.at(account, &name.renamed(from, to)?).set(tx, &());
        }
    }
    Ok(())
}

async fn check_count(tx: &mut Transaction, account: AccountId) -> Result<()> {
    check_key_count(tx, MAILBOX_NAMES.of(account).range(), MAILBOXES_PER_ACCOUNT, "mailboxes").await?;
    let retained = "mailboxes, including recently deleted ones";
    check_key_count(tx, MAILBOXES.prefix().starting(account), MAILBOXES_RETAINED, retained).await
}
