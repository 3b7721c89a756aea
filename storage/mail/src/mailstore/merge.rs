//! Legal holds, shares and push subscriptions in the merge of a former primary region.

use bytes::Bytes;
use sterna_storage_directory::DirectoryMerger;
use sterna_storage_kv::merge::ComparedRange;
use sterna_storage_kv::merge::baseline::Baseline;
use sterna_storage_kv::merge::compare::{Change, Merger};
use sterna_storage_kv::moving::DatabaseRole;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::table::facts::Facts;
use sterna_storage_kv::table::{Counter, Value as _};
use sterna_storage_kv::{Database, Transaction};
use sterna_storage_types::{AccountId, DomainId, MailboxKey, Result, boxed};

use super::commands::push::{PUSH_SUBSCRIPTIONS, PushSubscriptions, SUBSCRIPTION};
use super::records::hold::{LEGAL_HOLDS, LegalHold, LegalHolds, NAMED_HOLDS};
use super::records::mailbox::{MAIL_ACCOUNTS, MAILBOXES, WHOLE_ACCOUNT, read_account};
use super::sharing::acl::{Acl, AclChange, AclRecord, Grantee, RightsChange};
use super::sharing::acl_edit::{effective_acl, own_acl, write_acl};
use super::sharing::collection_id::CollectionId;
use super::sharing::last_acls::{applied, note_merged_acl};
use super::sharing::rights::Rights;
use super::sharing::tables::{ACL_REVISIONS, ACLS, RIGHTS, Right, rights_in};
use super::{MailStore, MailboxName, TABLES};

pub(crate) const ACCOUNT_RANGE: ComparedRange =
    ComparedRange { role: DatabaseRole::Mail, prefix: LEGAL_HOLDS.schema().prefix, read: facts };
pub(crate) const ACL_RANGE: ComparedRange =
    ComparedRange { role: DatabaseRole::Mail, prefix: ACLS.schema().prefix, read: facts };
/// Shows whether the lists of an account have changed here. Their content does not: a right may have been granted and
/// ended again. Only the baseline has this range.
pub(crate) const ACL_REVISION_RANGE: ComparedRange = ComparedRange {
    read: |key, value| match ACL_REVISIONS.has(key) {
        true => Ok(Some(revision_facts(Counter::from_value(&Bytes::copy_from_slice(value))?))),
        false => Ok(None),
    },
    ..ACL_RANGE
};

pub(super) fn revision_facts(Counter(revision): Counter) -> Facts {
    Facts::default().with_each("revision", (revision > 0).then_some(revision))
}

/// The records that a merge compares.
enum Kind {
    Hold(AccountId),
    Push(AccountId),
    Acl(MailboxKey),
}

fn kind_of(key: &[u8]) -> Option<Kind> {
    let hold = LEGAL_HOLDS.parse(key).or_else(|_| NAMED_HOLDS.parse(key)).map(Kind::Hold);
    hold.or_else(|_| PUSH_SUBSCRIPTIONS.parse(key).map(Kind::Push))
        .or_else(|_| ACLS.parse(key).map(|(account, mailbox)| Kind::Acl(MailboxKey { account, mailbox })))
        .ok()
}

fn decode_acl(value: &[u8]) -> Result<Acl> {
    AclRecord::decode(value).map(Acl::from)
}

fn facts(key: &[u8], value: &[u8]) -> Result<Option<Facts>> {
    TABLES.facts(key, value)
}

/// Returns `None` for the whole account, and for a deleted mailbox.
async fn name_of(tx: &mut Transaction, mailbox: MailboxKey) -> Result<Option<MailboxName>> {
    let record = MAILBOXES.at(mailbox).get(tx).await?;
    Ok(record.filter(|record| record.deleted.is_none()).map(|record| record.name))
}

/// Returns the list that a mailbox has without one of its own.
async fn inherited(tx: &mut Transaction, mailbox: MailboxKey) -> Result<Acl> {
    let account = mailbox.account;
    let Some(name) = name_of(tx, mailbox).await? else { return Ok(Acl::default()) };
    match name.parent() {
        Some(parent) => Ok(effective_acl(tx, account, &parent).await?.acl),
        None => Ok(own_acl(tx, MailboxKey { account, mailbox: WHOLE_ACCOUNT }).await?.unwrap_or_default()),
    }
}

/// The part of the mail store in a merge.
pub(crate) struct RightsMerger<'a> {
    pub(crate) mail: &'a MailStore,
    pub(crate) directory: &'a DirectoryMerger<'a>,
    /// The former region's database of the mail store.
    pub(crate) former: &'a Database,
    /// A baseline with [`ACL_REVISION_RANGE`]. Without one, no right is granted.
    pub(crate) baseline: Option<&'a Baseline>,
}

/// What the former region has done with a list.
struct FormerAcl<'a> {
    mailbox: MailboxKey,
    change: &'a Change,
    /// `None` if it has deleted the list.
    acl: Option<Acl>,
    /// The rights that a new list has begun with.
    copied: Vec<Right>,
}

impl<'a> FormerAcl<'a> {
    async fn read(former: &Database, mailbox: MailboxKey, change: &'a Change) -> Result<Self> {
        // A mailbox's first list of its own begins as a copy of the one that it has inherited.
        let copied = match change.is_creation() {
            true => rights_in(&inherited(&mut former.begin(), mailbox).await?),
            false => Vec::new(),
        };
        let acl = change.former.as_deref().map(decode_acl).transpose()?;
        Ok(Self { mailbox, change, acl, copied })
    }

    /// Returns the grants of `before` that the former region has withdrawn, followed by the denials that it has added.
    /// `is_inherited` means that the mailbox has no list here, and that nothing was granted here.
    fn ended(&self, before: &Acl, is_inherited: bool) -> Vec<Right> {
        let former = self.acl.as_ref().map(rights_in).unwrap_or_default();
        let is_withdrawn = |right: &Right| {
            self.change.removes(RIGHTS, right)
                || (is_inherited || self.copied.contains(right)) && !former.contains(right)
        };
        let mut ended = rights_in(before);
        ended.retain(|right| !right.1 && is_withdrawn(right));
        ended.extend(former.iter().copied().filter(|right| right.1 && self.change.adds(RIGHTS, right)));
        ended
    }
}

/// Removes a grant, or adds a denial. Fails with `TooLarge` if the list has no room for that.
pub(super) fn end_right(acl: &mut Acl, right: Right) -> Result<()> {
    let (grantee, is_negative, bit) = right;
    let rights = Rights::from_bits(bit);
    let rights = if is_negative { RightsChange::Add(rights) } else { RightsChange::Remove(rights) };
    acl.change(AclChange { grantee, is_negative, rights })
}

/// Returns the grantees that have a right by `after` which they lack by `before`.
pub(super) fn gainers(before: &Acl, after: &Acl) -> Vec<Grantee> {
    let [before, after] = [before, after].map(rights_in);
    let granted = after.iter().filter(|right| !right.1 && !before.contains(right));
    let no_longer_denied = before.iter().filter(|right| right.1 && !after.contains(right));
    let mut grantees: Vec<_> = granted.chain(no_longer_denied).map(|right| right.0).collect();
    grantees.dedup();
    grantees
}

impl RightsMerger<'_> {
    async fn merge_holds(&self, account: AccountId) -> Result<()> {
        let directory = self.directory.directory;
        let former = LegalHolds::read(&mut self.former.begin(), account).await?;
        // A deleted account cannot be held. The report names the hold instead.
        if former.list.is_empty() || directory.account(account).await?.is_none() {
            return Ok(());
        }
        self.mail.merge_holds(account, &former).await?;
        self.mail.update_hold_mark(directory, account).await
    }

    /// Returns the grants of a list that the former region has withdrawn, and the denials that it has added.
    #[boxed]
    pub(super) async fn ended_rights(&self, list: MailboxKey, change: &Change) -> Result<Vec<Right>> {
        let before = applied(&mut self.mail.inner.db.begin(), list).await?.acl;
        Ok(FormerAcl::read(self.former, list, change).await?.ended(&before, false))
    }

    /// Copies the former region's list if no list of the account has changed here. Otherwise applies only what takes
    /// rights away.
    async fn merge_acl(&self, mailbox: MailboxKey, change: &Change) -> Result<()> {
        let database = &self.mail.inner.db;
        let former = FormerAcl::read(self.former, mailbox, change).await?;
        let key = ACL_REVISIONS.key(mailbox.account);
        let revision = ACL_REVISIONS.at(mailbox.account).get_snapshot(&mut database.begin()).await?;
        let revision = revision.unwrap_or_default();
        let mut unchanged = None;
        if let Some(baseline) = self.baseline
            && baseline.has(&key, &revision_facts(revision)).await?
        {
            unchanged = Some(revision);
        }
        let write = async |tx: &mut Transaction| self.write_merged(tx, &former, unchanged).await;
        let is_only_change = database.run_idempotent(write).await?;
        match self.baseline.filter(|_| is_only_change) {
            Some(baseline) => baseline.replace(&key, &revision_facts(Counter(revision.0 + 1))).await,
            None => Ok(()),
        }
    }

    /// `unchanged` is the revision at which the account's lists have no change of this installation. Returns whether it
    /// has written the list at that revision.
    async fn write_merged(
        &self,
        tx: &mut Transaction,
        former: &FormerAcl<'_>,
        unchanged: Option<Counter>,
    ) -> Result<bool> {
        let mailbox = former.mailbox;
        let own = own_acl(tx, mailbox).await?;
        let before = match own.clone() {
            Some(own) => own,
            None => inherited(tx, mailbox).await?,
        };
        let exists = match CollectionId::of_mailbox(mailbox.mailbox) {
            Some(_) => !before.entries().is_empty(),
            None if mailbox.mailbox == WHOLE_ACCOUNT => MAIL_ACCOUNTS.at(mailbox.account).exists(tx).await?,
            None => name_of(tx, mailbox).await?.is_some(),
        };
        if !exists {
            return Ok(false);
        }
        // This read conflicts with the end of a given password.
        let domain = read_account(tx, mailbox.account).await?.domain;
        let revision = ACL_REVISIONS.at(mailbox.account).get(tx).await?.unwrap_or_default();
        let is_unchanged = unchanged == Some(revision);
        let acl = if let Some(acl) = &former.acl
            && is_unchanged
            && former.change.is_left_alone()
            && own.as_ref() != Some(acl)
            && self.may_grant(mailbox.account, domain, gainers(&before, acl)).await?
        {
            acl.clone()
        } else {
            let mut acl = before.clone();
            for right in former.ended(&before, own.is_none() && is_unchanged) {
                end_right(&mut acl, right)?;
            }
            if acl == before {
                return Ok(false);
            }
            acl
        };
        write_acl(tx, domain, mailbox, Some(&acl)).await?;
        Ok(is_unchanged)
    }

    /// Returns whether the owner and the grantees are in `domain`, and have the same access in both regions.
    async fn may_grant(
        &self,
        owner: AccountId,
        domain: DomainId,
        mut grantees: Vec<Grantee>,
    ) -> Result<bool> {
        grantees.push(Grantee::Account(owner));
        for grantee in grantees {
            let is_undisturbed = match grantee {
                Grantee::Account(id) => self.directory.undisturbed_domain(id).await? == Some(domain),
                Grantee::Group(id) => self.directory.directory.group_by_id(domain, id).await?.is_some(),
                Grantee::Domain => true,
            };
            if !is_undisturbed {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

#[boxed]
impl Merger for RightsMerger<'_> {
    async fn apply(&self, change: &Change) -> Result<()> {
        match kind_of(&change.key) {
            Some(Kind::Hold(account)) => self.merge_holds(account).await,
            Some(Kind::Push(account)) if change.here.is_some() => {
                let remove = |subscriptions: &mut PushSubscriptions| {
                    subscriptions.list.retain(|one| !change.removes(SUBSCRIPTION, one.id));
                };
                self.mail.change_push_subscriptions(account, remove).await
            }
            Some(Kind::Acl(mailbox)) => {
                let note = async |tx: &mut Transaction| note_merged_acl(tx, mailbox.account).await;
                self.mail.inner.db.run_idempotent(note).await?;
                self.merge_acl(mailbox, change).await
            }
            Some(Kind::Push(_)) | None => Ok(()),
        }
    }

    async fn has_equivalent(&self, change: &Change) -> Result<bool> {
        let Some(Kind::Hold(account)) = kind_of(&change.key) else { return Ok(false) };
        let former = LegalHolds::read(&mut self.former.begin(), account).await?;
        let here = self.mail.holds(account).await?;
        let is_merged = |hold: &LegalHold| {
            here.find(hold).is_some_and(|known| hold.release.is_none() || known.release.is_some())
        };
        Ok(!former.list.is_empty() && former.list.iter().all(is_merged))
    }

    async fn describe(&self, change: &Change) -> Result<Option<String>> {
        Ok(match kind_of(&change.key) {
            Some(Kind::Hold(account)) => {
                Some(format!("legal hold of {}", self.directory.owner(account).await?))
            }
            Some(Kind::Acl(mailbox)) => {
                let owner = self.directory.owner(mailbox.account).await?;
                if CollectionId::of_mailbox(mailbox.mailbox).is_some() {
                    return Ok(Some(format!("shares of a calendar or address book of {owner}")));
                }
                let name = match name_of(&mut self.former.begin(), mailbox).await? {
                    None => name_of(&mut self.mail.inner.db.begin(), mailbox).await?,
                    name => name,
                };
                Some(name.map_or_else(
                    || format!("shares of {owner}"),
                    |name| format!("shares of {name} of {owner}"),
                ))
            }
            Some(Kind::Push(_)) | None => None,
        })
    }
}
