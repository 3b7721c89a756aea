//! Takes what the former primary region has withdrawn or denied from the lists that were copied here (invariant I13). A
//! mailbox gets a copy of the list that it inherits when it is shared or moved, or when its superior is deleted. The
//! comparison of the lists misses such a copy, because the former region has not changed it.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use sterna_storage_kv::merge::baseline::Baseline;
use sterna_storage_kv::merge::compare::{Change, unless_permanent};
use sterna_storage_kv::table::facts::Facts;
use sterna_storage_kv::{Database, RangeOptions, Transaction};
use sterna_storage_types::{AccountId, MailboxId, MailboxKey, Result, boxed};

use super::folders::{NAME, is_in_both};
use crate::mailstore::merge::revision_facts;
use crate::mailstore::records::mailbox::{MAILBOXES, MailboxRecord, WHOLE_ACCOUNT, read_account};
use crate::mailstore::sharing::acl::{Acl, AclChange, RightsChange};
use crate::mailstore::sharing::acl_edit::{effective_acl, own_acl, write_acl};
use crate::mailstore::sharing::last_acls::{applied, note_merged_acl};
use crate::mailstore::sharing::rights::Rights;
use crate::mailstore::sharing::tables::{ACL_REVISIONS, ACLS, RIGHTS, rights_in};
use crate::mailstore::{MailStore, MailboxName};

/// The mailboxes of an account in one region, deleted ones too.
type Records = BTreeMap<MailboxId, MailboxRecord>;

async fn read_records(database: &Database, account: AccountId) -> Result<Records> {
    let listed = MAILBOXES.prefix().starting(account);
    let pairs = database.begin().range(listed, RangeOptions::SNAPSHOT).collect().await?;
    Ok(MAILBOXES.entries(&pairs)?.into_iter().map(|(key, record)| (key.mailbox, record)).collect())
}

/// A list of the baseline from which a copy may stem, and the list that has taken its place in the former region.
struct Source<'a> {
    /// It "removes" each right that the list had.
    then: &'a Change,
    former: &'a Acl,
}

impl Source<'_> {
    /// Unless the descent `is_certain`, a list that has none of the source's grants is no copy of it.
    fn restrict(&self, acl: &mut Acl, is_certain: bool) -> Result<()> {
        let mut inherited = rights_in(acl);
        inherited.retain(|right| !right.1 && self.then.removes(RIGHTS, right));
        if inherited.is_empty() && !is_certain {
            return Ok(());
        }
        let former = rights_in(self.former);
        for &(grantee, is_negative, bit) in inherited.iter().filter(|right| !former.contains(right)) {
            let rights = RightsChange::Remove(Rights::from_bits(bit));
            acl.change(AclChange { grantee, is_negative, rights })?;
        }
        for right @ (grantee, is_negative, bit) in former {
            if is_negative && !self.then.removes(RIGHTS, right) {
                let rights = RightsChange::Add(Rights::from_bits(bit));
                acl.change(AclChange { grantee, is_negative, rights })?;
            }
        }
        Ok(())
    }
}

/// An account at the promotion.
#[derive(Default)]
struct AtPromotion {
    /// Its mailboxes and [`WHOLE_ACCOUNT`], each with the list that applies to it in the former region now.
    former: BTreeMap<MailboxId, Acl>,
    /// Their names. The baseline has only digests, so a name that neither region has kept is missing.
    names: HashMap<MailboxId, MailboxName>,
    /// Its lists, as in [`Source::then`].
    lists: BTreeMap<MailboxId, Change>,
    /// The mailboxes with a list, by their composed names.
    listed: HashMap<MailboxName, MailboxId>,
}

impl AtPromotion {
    /// Returns the lists that may have applied to a mailbox: one at most if its name is known.
    fn sources(&self, id: MailboxId) -> Vec<Source<'_>> {
        let Some(former) = self.former.get(&id) else { return Vec::new() };
        let lists: Vec<&Change> = match (self.lists.get(&id), self.names.get(&id)) {
            (Some(own), _) => vec![own],
            (None, Some(name)) => {
                let mut superiors = std::iter::successors(name.parent(), MailboxName::parent);
                let nearest = superiors.find_map(|superior| self.listed.get(&superior.composed()));
                self.lists.get(nearest.unwrap_or(&WHOLE_ACCOUNT)).into_iter().collect()
            }
            (None, None) => self.lists.values().collect(),
        };
        lists.into_iter().map(|then| Source { then, former }).collect()
    }

    /// Returns the mailbox of the promotion from which the mailbox `id` here got its rights. Returns `None` if it was
    /// created here and may have had other superiors: nothing records them.
    fn ancestor(&self, here: &Records, id: MailboxId) -> Option<MailboxId> {
        if self.former.contains_key(&id) {
            return Some(id);
        }
        let name = &here.get(&id)?.name;
        let mut line: Vec<_> = here
            .iter()
            .filter(|(other, record)| **other == id || name.is_inferior_to(&record.name))
            .collect();
        line.retain(|(_, record)| record.deleted.is_none());
        let is_complete = line.len() == name.levels().count();
        let is_unmoved = line.iter().all(|(other, record)| match self.former.contains_key(other) {
            true => self.names.get(other) == Some(&record.name),
            // A new INBOX has a copy of the list of the renamed one.
            false => record.placed.is_some() && record.placed_by_store.is_none() && !record.name.is_inbox(),
        });
        // A superior that is younger than the mailbox has replaced another one.
        let is_youngest = line.iter().all(|(other, _)| **other <= id);
        line.retain(|(other, _)| self.former.contains_key(other));
        let nearest = line.iter().max_by_key(|(_, record)| record.name.as_str().len());
        (is_complete && is_unmoved && is_youngest).then(|| nearest.map_or(WHOLE_ACCOUNT, |(id, _)| **id))
    }
}

/// Restricts the copied lists of all accounts.
pub(crate) struct CopiedAcls<'a> {
    pub(crate) mail: &'a MailStore,
    pub(crate) former: &'a Database,
    pub(crate) baseline: &'a Baseline,
    /// Whether the baseline has the mailboxes. Otherwise those of the former region stand for them.
    pub(crate) has_folders: bool,
}

impl CopiedAcls<'_> {
    /// Must precede the merge of the mailboxes and of the lists, which advances the baseline. Safe to repeat.
    #[boxed]
    pub(crate) async fn restrict_copies(&self) -> Result<()> {
        for (account, _) in self.mail.retained_accounts().await? {
            unless_permanent(self.restrict_account(account).await)?;
        }
        Ok(())
    }

    async fn restrict_account(&self, account: AccountId) -> Result<()> {
        let database = &self.mail.inner.db;
        let Some(revision) = ACL_REVISIONS.at(account).get_snapshot(&mut database.begin()).await? else {
            return Ok(());
        };
        if self.baseline.has(&ACL_REVISIONS.key(account), &revision_facts(revision)).await?
            || !is_in_both(database, self.former, account).await?
        {
            return Ok(());
        }
        let here = read_records(database, account).await?;
        let then = self.at_promotion(account, &here).await?;
        for (&id, record) in here.iter().filter(|(id, _)| !then.lists.contains_key(id)) {
            let mailbox = MailboxKey { account, mailbox: id };
            // Without a list in either region, it follows its superior.
            if record.deleted.is_some()
                || own_acl(&mut database.begin(), mailbox).await?.is_none()
                    && own_acl(&mut self.former.begin(), mailbox).await?.is_none()
            {
                continue;
            }
            let ancestor = then.ancestor(&here, id);
            let sources = match ancestor {
                Some(ancestor) => then.sources(ancestor),
                None => then.former.keys().flat_map(|id| then.sources(*id)).collect(),
            };
            let is_certain = ancestor.is_some() && sources.len() == 1;
            let restrict = async |tx: &mut Transaction| restrict_in(tx, mailbox, &sources, is_certain).await;
            unless_permanent(database.run_idempotent(restrict).await)?;
        }
        Ok(())
    }

    #[boxed]
    async fn at_promotion(&self, account: AccountId, here: &Records) -> Result<AtPromotion> {
        let there = read_records(self.former, account).await?;
        let nothing = Facts::default();
        let mut then = AtPromotion::default();
        let whole = MailboxKey { account, mailbox: WHOLE_ACCOUNT };
        then.former.insert(WHOLE_ACCOUNT, applied(&mut self.former.begin(), whole).await?.acl);
        let list = Change::since(self.baseline, ACLS.key(account, WHOLE_ACCOUNT), &nothing).await?;
        then.lists.insert(WHOLE_ACCOUNT, list);
        for &id in here.keys().chain(there.keys()).collect::<BTreeSet<_>>() {
            let key = MAILBOXES.key(MailboxKey { account, mailbox: id });
            let folder = Change::since(self.baseline, key, &nothing).await?;
            let list = Change::since(self.baseline, ACLS.key(account, id), &nothing).await?;
            if !(folder.is_deletion() || list.is_deletion() || !self.has_folders && there.contains_key(&id)) {
                continue;
            }
            let names = [there.get(&id), here.get(&id)].map(|record| record.map(|record| &record.name));
            let Some(last) = names[0].or(names[1]) else { continue };
            // A mailbox that the former region has deleted has the rights of its place.
            then.former.insert(id, effective_acl(&mut self.former.begin(), account, last).await?.acl);
            let is_original = |name: &&MailboxName| !self.has_folders || folder.removes(NAME, name.as_str());
            let name = names.into_iter().flatten().find(is_original);
            then.names.extend(name.map(|name| (id, name.clone())));
            if list.is_deletion() {
                then.listed.extend(name.map(|name| (name.composed(), id)));
                then.lists.insert(id, list);
            }
        }
        Ok(then)
    }
}

#[boxed]
async fn restrict_in(
    tx: &mut Transaction,
    mailbox: MailboxKey,
    sources: &[Source<'_>],
    is_certain: bool,
) -> Result<()> {
    let before = applied(tx, mailbox).await?.acl;
    let mut acl = before.clone();
    for source in sources {
        source.restrict(&mut acl, is_certain)?;
    }
    let exists = MAILBOXES.at(mailbox).get(tx).await?.is_some_and(|record| record.deleted.is_none());
    if acl == before || !exists {
        return Ok(());
    }
    let domain = read_account(tx, mailbox.account).await?.domain;
    note_merged_acl(tx, mailbox.account).await?;
    write_acl(tx, domain, mailbox, Some(&acl)).await
}
