//! Ends rights in a list so that none stays in force, and reports those that may have ended without need. The baseline
//! keeps notes of these, because each repetition of a merge must have the same report.

use std::collections::BTreeSet;

use sterna_storage_directory::DirectoryMerger;
use sterna_storage_kv::Transaction;
use sterna_storage_kv::merge::Unmerged;
use sterna_storage_kv::merge::baseline::Baseline;
use sterna_storage_types::{AccountId, DomainId, Error, MailboxId, MailboxKey, Result, boxed};

use crate::mailstore::MailStore;
use crate::mailstore::merge::{end_right, gainers};
use crate::mailstore::records::mailbox::{WHOLE_ACCOUNT, read_account};
use crate::mailstore::sharing::acl::{Acl, Grantee};
use crate::mailstore::sharing::acl_edit::{own_acl, write_acl};
use crate::mailstore::sharing::collection_id::CollectionId;
use crate::mailstore::sharing::last_acls::{applied, note_merged_acl};
use crate::mailstore::sharing::rights::Rights;
use crate::mailstore::sharing::tables::{ACL_REVISIONS, ACLS, Right};

/// Accounts for which one transaction reads the notes. Few accounts have one.
const NOTES_BATCH: usize = 256;

/// How rights are ended. The report names the result of all but the first.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Method {
    /// Removes the grants and adds the denials.
    Exact,
    /// The same, for a list that may have other origins. It gets only the denials that can have an effect.
    Guess,
    /// In place of a denial, removes each grant that it could override. The list gets no further entry.
    WithoutDenials,
    /// Empties the list. Even a copy of an inherited list can exceed a grantee's limit.
    Empty,
}

/// Returns the grantees by which `acl` may give the right `bit` to a user that `denied` stands for.
fn overridden(acl: &Acl, denied: Grantee, bit: u16) -> Vec<Grantee> {
    let grants = acl
        .entries()
        .iter()
        .filter(|entry| !entry.is_negative && entry.rights.contains(Rights::from_bits(bit)));
    let may_overlap = |grantee: &Grantee| match (*grantee, denied) {
        (Grantee::Account(one), Grantee::Account(other)) => one == other,
        _ => true,
    };
    grants.map(|entry| entry.grantee).filter(may_overlap).collect()
}

impl Method {
    fn apply(self, before: &Acl, ended: &[Right]) -> Result<Acl> {
        let mut acl = before.clone();
        // Withdrawals come first: they can make room for a denial, or make it needless.
        for &right in ended.iter().filter(|right| !right.1) {
            end_right(&mut acl, right)?;
        }
        for &right in ended.iter().filter(|right| right.1) {
            let (denied, _, bit) = right;
            let grantees = overridden(&acl, denied, bit);
            match self {
                Self::Guess if grantees.is_empty() => {}
                Self::Exact | Self::Guess => end_right(&mut acl, right)?,
                Self::WithoutDenials | Self::Empty => {
                    for grantee in grantees {
                        end_right(&mut acl, (grantee, false, bit))?;
                    }
                }
            }
        }
        Ok(if self == Self::Empty { Acl::default() } else { acl })
    }
}

/// The kinds of grantees in the keys of notes. These numbers are stored.
const ACCOUNTS: u8 = 0;
const DOMAIN: u8 = 1;
const GROUPS: u8 = 2;

/// Returns the key of the note with the ids of a list's grantees of one kind. The note at an account's
/// [`ACL_REVISIONS`] has the ids of these lists.
fn note_key(list: MailboxKey, kind: u8) -> Vec<u8> {
    let mut key = ACLS.key(list.account, list.mailbox).to_vec();
    key.push(kind);
    key
}

/// Returns the list that applies; `None` for a deleted mailbox, and for an account or a collection without one.
#[boxed]
pub(super) async fn present_acl(tx: &mut Transaction, list: MailboxKey) -> Result<Option<Acl>> {
    let found = applied(tx, list).await?;
    if found.source == list.mailbox { own_acl(tx, list).await } else { Ok(Some(found.acl)) }
}

/// Returns `false` if the list is no longer `before`.
#[boxed]
async fn replace(tx: &mut Transaction, list: MailboxKey, before: &Acl, after: &Acl) -> Result<bool> {
    if present_acl(tx, list).await?.as_ref() != Some(before) {
        return Ok(false);
    }
    let domain = read_account(tx, list.account).await?.domain;
    note_merged_acl(tx, list.account).await?;
    write_acl(tx, domain, list, Some(after)).await?;
    Ok(true)
}

/// Reduces the lists of this installation.
pub(crate) struct ReducedAcls<'a> {
    pub(crate) mail: &'a MailStore,
    pub(crate) directory: &'a DirectoryMerger<'a>,
    pub(crate) baseline: &'a Baseline,
}

impl ReducedAcls<'_> {
    /// Ends the grants in `ended`, and puts its denials into force. If the result of `method` exceeds a limit, ends
    /// further rights. Safe to repeat.
    #[boxed]
    pub(super) async fn reduce(&self, list: MailboxKey, ended: &[Right], method: Method) -> Result<()> {
        for method in [method, Method::WithoutDenials] {
            match self.reduce_by(list, ended, method).await {
                Err(Error::TooLarge(_)) => {}
                outcome => return outcome,
            }
        }
        self.reduce_by(list, ended, Method::Empty).await
    }

    async fn reduce_by(&self, list: MailboxKey, ended: &[Right], method: Method) -> Result<()> {
        let database = &self.mail.inner.db;
        loop {
            let Some(before) = present_acl(&mut database.begin(), list).await? else { return Ok(()) };
            let after = method.apply(&before, ended)?;
            if after == before {
                return Ok(());
            }
            // The notes are in another database. They come first, so that an interruption loses none.
            if method != Method::Exact {
                self.note(list, gainers(&after, &before)).await?;
            }
            let write = async |tx: &mut Transaction| replace(tx, list, &before, &after).await;
            if database.run_idempotent(write).await? {
                return Ok(());
            }
        }
    }

    async fn note(&self, list: MailboxKey, grantees: Vec<Grantee>) -> Result<()> {
        let mut by_kind: [BTreeSet<u64>; 3] = Default::default();
        for grantee in grantees {
            let (kind, id) = match grantee {
                Grantee::Account(id) => (ACCOUNTS, id.0),
                Grantee::Domain => (DOMAIN, 0),
                Grantee::Group(id) => (GROUPS, id),
            };
            by_kind[usize::from(kind)].insert(id);
        }
        for kind in [ACCOUNTS, DOMAIN, GROUPS] {
            self.baseline.extend_note(&note_key(list, kind), &by_kind[usize::from(kind)]).await?;
        }
        self.baseline.extend_note(&ACL_REVISIONS.key(list.account), &BTreeSet::from([list.mailbox.0])).await
    }

    /// Returns a line for each grantee from which this merge or an earlier one may have taken too much.
    #[boxed]
    pub(crate) async fn lines(&self) -> Result<Vec<Unmerged>> {
        let mut lines = Vec::new();
        let accounts = self.mail.retained_accounts().await?;
        for batch in accounts.chunks(NOTES_BATCH) {
            let keys: Vec<_> = batch.iter().map(|(account, _)| ACL_REVISIONS.key(*account)).collect();
            let notes = self.baseline.notes(&keys).await?;
            for (&(account, domain), ids) in batch.iter().zip(notes) {
                for id in ids {
                    let list = MailboxKey { account, mailbox: MailboxId(id) };
                    let Some(object) = self.describe(list).await? else { continue };
                    for grantee in self.grantees(list, domain).await? {
                        lines.push(Unmerged::change(
                            &object,
                            format!("reduced for {grantee} as a precaution"),
                        ));
                    }
                }
            }
        }
        Ok(lines)
    }

    /// Returns `None` for a deleted mailbox.
    async fn describe(&self, list: MailboxKey) -> Result<Option<String>> {
        let owner = self.directory.owner(list.account).await?;
        Ok(if list.mailbox == WHOLE_ACCOUNT {
            Some(format!("shares of {owner}"))
        } else if CollectionId::of_mailbox(list.mailbox).is_some() {
            Some(format!("shares of a calendar or address book of {owner}"))
        } else {
            self.mail.mailbox_name(list).await?.map(|name| format!("shares of {name} of {owner}"))
        })
    }

    /// Names the noted grantees of a list. Its owner is in `domain`.
    async fn grantees(&self, list: MailboxKey, domain: DomainId) -> Result<Vec<String>> {
        let mut names = Vec::new();
        for id in self.baseline.note(&note_key(list, ACCOUNTS)).await? {
            names.push(self.directory.owner(AccountId(id)).await?);
        }
        if !self.baseline.note(&note_key(list, DOMAIN)).await?.is_empty() {
            names.push("anyone".to_owned());
        }
        for id in self.baseline.note(&note_key(list, GROUPS)).await? {
            let group = self.directory.directory.group_by_id(domain, id).await?;
            names.extend(group.map(|group| group.address.to_string()));
        }
        Ok(names)
    }
}
