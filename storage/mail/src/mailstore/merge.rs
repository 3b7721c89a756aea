//! Legal holds, shares and push subscriptions in the merge of a former primary region.

use sterna_storage_directory::DirectoryMerger;
use sterna_storage_kv::merge::ComparedRange;
use sterna_storage_kv::merge::compare::{Change, Merger};
use sterna_storage_kv::moving::DatabaseRole;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::table::facts::Facts;
use sterna_storage_kv::{Database, Transaction};
use sterna_storage_types::{AccountId, MailboxKey, Result, boxed};

use super::commands::push::{PUSH_SUBSCRIPTIONS, PushSubscriptions, SUBSCRIPTION};
use super::records::hold::{LEGAL_HOLDS, LegalHold};
use super::records::mailbox::{MAILBOXES, WHOLE_ACCOUNT, read_account};
use super::sharing::acl::{Acl, AclChange, AclRecord, RightsChange};
use super::sharing::acl_edit::{effective_acl, own_acl, write_acl};
use super::sharing::collection_id::CollectionId;
use super::sharing::rights::Rights;
use super::sharing::tables::{ACLS, RIGHTS, rights_in};
use super::{MailStore, MailboxName, TABLES};

pub(crate) const ACCOUNT_RANGE: ComparedRange =
    ComparedRange { role: DatabaseRole::Mail, prefix: LEGAL_HOLDS.schema().prefix, read: facts };
pub(crate) const ACL_RANGE: ComparedRange =
    ComparedRange { role: DatabaseRole::Mail, prefix: ACLS.schema().prefix, read: facts };

/// The records that a merge compares.
enum Kind {
    Hold(AccountId),
    Push(AccountId),
    Acl(MailboxKey),
}

fn kind_of(key: &[u8]) -> Option<Kind> {
    let hold = LEGAL_HOLDS.parse(key).map(Kind::Hold);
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
}

impl RightsMerger<'_> {
    async fn begin_hold(&self, account: AccountId, change: &Change) -> Result<()> {
        let directory = self.directory.directory;
        // A deleted account cannot be held. The report names the hold instead.
        if change.is_creation() && directory.account(account).await?.is_some() {
            directory.mark_held(account, true).await?;
            if change.here.is_none() {
                self.mail.begin_hold(account, &LegalHold::decode(change.value())?.reason).await?;
            }
        }
        Ok(())
    }

    /// Removes the rights that the former region has withdrawn, and adds those that it has denied.
    async fn restrict_acl(&self, mailbox: MailboxKey, change: &Change) -> Result<()> {
        let former = change.former.as_deref().map(decode_acl).transpose()?.unwrap_or_default();
        let former = rights_in(&former);
        // A mailbox's first list of its own begins as a copy of the one that it has inherited.
        let copied = match change.is_creation() {
            true => rights_in(&inherited(&mut self.former.begin(), mailbox).await?),
            false => Vec::new(),
        };
        let restrict = self.mail.inner.db.run_idempotent(async |tx| {
            let before = match own_acl(tx, mailbox).await? {
                Some(own) => own,
                None => inherited(tx, mailbox).await?,
            };
            let mut acl = before.clone();
            for right in rights_in(&before) {
                let (grantee, is_negative, bit) = right;
                let is_withdrawn =
                    change.removes(RIGHTS, right) || (copied.contains(&right) && !former.contains(&right));
                if is_withdrawn && !is_negative {
                    let rights = RightsChange::Remove(Rights::from_bits(bit));
                    acl.change(AclChange { grantee, is_negative, rights })?;
                }
            }
            let exists = match CollectionId::of_mailbox(mailbox.mailbox) {
                Some(_) => !before.entries().is_empty(),
                None => mailbox.mailbox == WHOLE_ACCOUNT || name_of(tx, mailbox).await?.is_some(),
            };
            if !exists {
                return Ok(());
            }
            for &(grantee, is_negative, bit) in &former {
                if is_negative && change.adds(RIGHTS, (grantee, is_negative, bit)) {
                    acl.change(AclChange {
                        grantee,
                        is_negative,
                        rights: RightsChange::Add(Rights::from_bits(bit)),
                    })?;
                }
            }
            if acl == before {
                return Ok(());
            }
            let domain = read_account(tx, mailbox.account).await?.domain;
            write_acl(tx, domain, mailbox, Some(&acl)).await
        });
        restrict.await
    }
}

#[boxed]
impl Merger for RightsMerger<'_> {
    async fn apply(&self, change: &Change) -> Result<()> {
        match kind_of(&change.key) {
            Some(Kind::Hold(account)) => self.begin_hold(account, change).await,
            Some(Kind::Push(account)) if change.here.is_some() => {
                let remove = |subscriptions: &mut PushSubscriptions| {
                    subscriptions.list.retain(|one| !change.removes(SUBSCRIPTION, one.id));
                };
                self.mail.change_push_subscriptions(account, remove).await
            }
            Some(Kind::Acl(mailbox)) => self.restrict_acl(mailbox, change).await,
            Some(Kind::Push(_)) | None => Ok(()),
        }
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
