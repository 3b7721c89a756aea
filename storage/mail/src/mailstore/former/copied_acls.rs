//! Takes what the former primary region has withdrawn or denied from the lists that were copied here (invariant I13). A
//! mailbox gets a copy of the list that it inherits when it is shared, moved or replaced, or when its superior is deleted.
//! The comparison of the lists misses such a copy, because the former region has not changed it.
//!
//! Only a mailbox with a known name at the promotion has a known descent. Any other one loses all that it may have
//! inherited, and the report names it.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use parking_lot::Mutex;
use sterna_storage_kv::merge::compare::{Change, Merger, unless_permanent};
use sterna_storage_kv::table::facts::Facts;
use sterna_storage_kv::{Database, RangeOptions};
use sterna_storage_types::{AccountId, Error, MailboxId, MailboxKey, Result, boxed};

use super::folders::{FolderMerger, NAME, is_in_both};
use super::reduced_acls::{Method, ReducedAcls, present_acl};
use crate::mailstore::MailboxName;
use crate::mailstore::merge::{ACL_RANGE, RightsMerger, revision_facts};
use crate::mailstore::records::mailbox::{MAILBOXES, MailboxRecord, WHOLE_ACCOUNT};
use crate::mailstore::sharing::acl::Acl;
use crate::mailstore::sharing::acl_edit::effective_acl;
use crate::mailstore::sharing::last_acls::applied;
use crate::mailstore::sharing::tables::{ACL_REVISIONS, ACLS, RIGHTS, Right, rights_in};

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
    /// Returns the grants of `copy` that the former region has withdrawn, and the denials that it has added.
    fn ended(&self, copy: &Acl) -> Vec<Right> {
        let former = rights_in(self.former);
        let kept: HashSet<Right> = former.iter().copied().collect();
        let mut ended = rights_in(copy);
        ended.retain(|right| !right.1 && !kept.contains(right) && self.then.removes(RIGHTS, right));
        ended.extend(former.into_iter().filter(|right| right.1 && !self.then.removes(RIGHTS, right)));
        ended
    }
}

/// An account at the promotion, as the baseline had it when the merge began.
#[derive(Default)]
struct AtPromotion {
    /// [`WHOLE_ACCOUNT`] and the mailboxes that were not created here, each with the list that applies to it in the former
    /// region now.
    former: BTreeMap<MailboxId, Acl>,
    /// The names at the promotion. The baseline has only digests, so a name that neither region has kept is missing.
    names: HashMap<MailboxId, MailboxName>,
    /// Its lists, as in [`Source::then`].
    lists: BTreeMap<MailboxId, Change>,
    /// The mailboxes with a list, by their composed names.
    listed: HashMap<MailboxName, MailboxId>,
    /// The mailboxes of the promotion for which the former region has added, changed or removed a list, or that inherit
    /// there from a new mailbox.
    changed: BTreeSet<MailboxId>,
    /// The mailboxes that this merge has restricted.
    restricted: Mutex<BTreeSet<MailboxId>>,
}

impl AtPromotion {
    /// Returns the lists that may have applied to a mailbox of the former region: one if its name is known.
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

    /// Returns what must end in `copy`, the list of the mailbox `id`.
    fn ended(&self, id: MailboxId, copy: &Acl) -> (Vec<Right>, Method) {
        let sources = match self.former.contains_key(&id) {
            true => self.sources(id),
            false => self.changed.iter().flat_map(|id| self.sources(*id)).collect(),
        };
        let method = if self.names.contains_key(&id) { Method::Exact } else { Method::Guess };
        (sources.iter().flat_map(|source| source.ended(copy)).collect(), method)
    }

    /// Returns the mailboxes that may have a copy and are not restricted yet, and counts them as restricted. `with_list`
    /// are those that have a list here. Without a list in either region, a mailbox follows its superior.
    fn take_copies(&self, with_list: Vec<MailboxId>) -> Vec<MailboxId> {
        let mut restricted = self.restricted.lock();
        let all = with_list.into_iter().chain(self.changed.iter().copied());
        all.filter(|id| !self.lists.contains_key(id) && restricted.insert(*id)).collect()
    }
}

/// Merges [`ACL_RANGE`] like [`RightsMerger`], and restricts the copies. Users can copy a list until it is merged. So this
/// looks for new copies after each list, before the baseline forgets what has ended in it.
pub(crate) struct CopiedAcls<'a> {
    rights: &'a RightsMerger<'a>,
    reduced: ReducedAcls<'a>,
    /// The accounts in which the former region has changed the list of a mailbox.
    accounts: BTreeMap<AccountId, AtPromotion>,
}

impl<'a> CopiedAcls<'a> {
    pub(crate) fn new(rights: &'a RightsMerger<'a>, reduced: ReducedAcls<'a>) -> Self {
        Self { rights, reduced, accounts: BTreeMap::new() }
    }
}

impl CopiedAcls<'_> {
    /// Restricts the copies that exist now. Must precede the merge of the mailboxes and of the lists, which advances the
    /// baseline.
    #[boxed]
    pub(crate) async fn begin(&mut self) -> Result<()> {
        for (account, _) in self.rights.mail.retained_accounts().await? {
            match self.at_promotion(account).await {
                Ok(then) if then.changed.is_empty() => {}
                Ok(then) => {
                    self.accounts.insert(account, then);
                    unless_permanent(self.restrict_copies(account).await)?;
                }
                Err(error) => unless_permanent(Err(error))?,
            }
        }
        Ok(())
    }

    /// Returns whether the account's lists in `database` have the revision of the baseline.
    async fn is_unchanged(&self, database: &Database, account: AccountId) -> Result<bool> {
        let revision = ACL_REVISIONS.at(account).get_snapshot(&mut database.begin()).await?;
        let Some(revision) = revision else { return Ok(true) };
        self.reduced.baseline.has(&ACL_REVISIONS.key(account), &revision_facts(revision)).await
    }

    #[boxed]
    async fn restrict_copies(&self, account: AccountId) -> Result<()> {
        let Some(then) = self.accounts.get(&account) else { return Ok(()) };
        let mail = self.rights.mail;
        if self.is_unchanged(&mail.inner.db, account).await? {
            return Ok(());
        }
        // A copy can be copied again before it is restricted.
        loop {
            let copies = then.take_copies(mail.acl_mailboxes(account).await?);
            if copies.is_empty() {
                return Ok(());
            }
            for mailbox in copies {
                unless_permanent(self.restrict_copy(then, MailboxKey { account, mailbox }).await)?;
            }
        }
    }

    async fn restrict_copy(&self, then: &AtPromotion, list: MailboxKey) -> Result<()> {
        let Some(copy) = present_acl(&mut self.rights.mail.inner.db.begin(), list).await? else {
            return Ok(());
        };
        let (ended, method) = then.ended(list.mailbox, &copy);
        self.reduced.reduce(list, &ended, method).await
    }

    /// Returns whether the former region has changed a list. `then` is as in [`Source::then`].
    async fn has_changed(&self, then: &Change) -> Result<bool> {
        let value = self.rights.former.begin().get_snapshot(&then.key).await?;
        let Some(value) = value else { return Ok(then.is_deletion()) };
        let facts = (ACL_RANGE.read)(&then.key, &value)?.unwrap_or_default();
        Ok(!self.reduced.baseline.has(&then.key, &facts).await?)
    }

    #[boxed]
    async fn at_promotion(&self, account: AccountId) -> Result<AtPromotion> {
        let database = &self.rights.mail.inner.db;
        let former = self.rights.former;
        let baseline = self.reduced.baseline;
        let mut then = AtPromotion::default();
        if self.is_unchanged(former, account).await? && self.is_unchanged(database, account).await?
            || !is_in_both(database, former, account).await?
        {
            return Ok(then);
        }
        // If the baseline lacks the mailboxes, those of the former region stand for them.
        let has_folders = self.rights.baseline.is_some();
        let here = read_records(database, account).await?;
        let there = read_records(former, account).await?;
        let nothing = Facts::default();
        let whole = MailboxKey { account, mailbox: WHOLE_ACCOUNT };
        then.former.insert(WHOLE_ACCOUNT, applied(&mut former.begin(), whole).await?.acl);
        let list = Change::since(baseline, ACLS.key(account, WHOLE_ACCOUNT), &nothing).await?;
        then.changed.extend(self.has_changed(&list).await?.then_some(WHOLE_ACCOUNT));
        then.lists.insert(WHOLE_ACCOUNT, list);
        let mut created = BTreeSet::new();
        let mut sources = Vec::new();
        for &id in here.keys().chain(there.keys()).collect::<BTreeSet<_>>() {
            let key = MAILBOXES.key(MailboxKey { account, mailbox: id });
            let folder = Change::since(baseline, key, &nothing).await?;
            let list = Change::since(baseline, ACLS.key(account, id), &nothing).await?;
            let existed =
                folder.is_deletion() || list.is_deletion() || !has_folders && there.contains_key(&id);
            let names = [there.get(&id), here.get(&id)].map(|record| record.map(|record| &record.name));
            let Some(last) = names[0].or(names[1].filter(|_| existed)) else { continue };
            // A mailbox that the former region has deleted has the rights of its place.
            let effective = effective_acl(&mut former.begin(), account, last).await?;
            then.former.insert(id, effective.acl);
            if !existed {
                created.insert(id);
                continue;
            }
            sources.push((id, effective.source));
            let is_original = |name: &&MailboxName| !has_folders || folder.removes(NAME, name.as_str());
            let name = names.into_iter().flatten().find(is_original);
            then.names.extend(name.map(|name| (id, name.clone())));
            let has_changed = self.has_changed(&list).await?;
            then.changed.extend(has_changed.then_some(id));
            if list.is_deletion() {
                then.listed.extend(name.map(|name| (name.composed(), id)));
                then.lists.insert(id, list);
            }
        }
        then.changed
            .extend(sources.into_iter().filter(|(_, source)| created.contains(source)).map(|(id, _)| id));
        Ok(then)
    }
}

#[boxed]
impl Merger for CopiedAcls<'_> {
    async fn apply(&self, change: &Change) -> Result<()> {
        let (account, mailbox) = ACLS.parse(&change.key)?;
        let list = MailboxKey { account, mailbox };
        let mut outcome = self.rights.apply(change).await;
        if matches!(outcome, Err(Error::TooLarge(_))) {
            let ended = self.rights.ended_rights(list, change).await?;
            outcome = self.reduced.reduce(list, &ended, Method::Exact).await;
        }
        unless_permanent(outcome)?;
        self.restrict_copies(account).await
    }

    async fn describe(&self, change: &Change) -> Result<Option<String>> {
        self.rights.describe(change).await
    }

    /// A list that both regions have changed in the same way is not applied.
    async fn apply_last(&self) -> Result<()> {
        for &account in self.accounts.keys() {
            unless_permanent(self.restrict_copies(account).await)?;
        }
        Ok(())
    }
}

/// Merges the mailboxes like [`FolderMerger`]. Looks for new copies after each one, before the baseline forgets the name
/// that shows from which list it has inherited.
pub(crate) struct FoldersWithCopies<'a> {
    pub(crate) folders: FolderMerger<'a>,
    pub(crate) lists: &'a CopiedAcls<'a>,
}

#[boxed]
impl Merger for FoldersWithCopies<'_> {
    async fn apply(&self, change: &Change) -> Result<()> {
        let account = MAILBOXES.parse(&change.key)?.account;
        unless_permanent(self.folders.apply(change).await)?;
        self.lists.restrict_copies(account).await
    }

    async fn has_equivalent(&self, change: &Change) -> Result<bool> {
        self.folders.has_equivalent(change).await
    }

    async fn describe(&self, change: &Change) -> Result<Option<String>> {
        self.folders.describe(change).await
    }
}
