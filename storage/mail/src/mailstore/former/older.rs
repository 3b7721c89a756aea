//! Finds the older messages of an account that the former primary region has moved, copied, deleted or flagged, and
//! merges them. A message is older if both regions had it. Needs no body, and so no bucket.

use std::collections::{HashMap, HashSet};

use bytes::Bytes;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use sterna_storage_directory::DirectoryMerger;
use sterna_storage_kv::merge::baseline::Baseline;
use sterna_storage_kv::{Database, KeyRange, PageOptions, Pager, RangeOptions};
use sterna_storage_types::{
    AccountId, BodyId, ImportId, MailboxId, MailboxKey, ModSeq, Result, Uid, UidSet, boxed,
};

use super::decide::{Mailboxes, Mark, Outcome};
use super::folders::{discarded, is_in_both, outlasts_deletion, restricted};
use super::identities::IdentityMerge;
use super::older_copies::Copies;
use super::own_seen::{SeenSource, merge_own_seen};
use crate::mailstore::commands::merged_copies::MarkedChanges;
use crate::mailstore::records::at_loss::{self, MailboxAtLoss};
use crate::mailstore::records::import::IMPORTS;
use crate::mailstore::records::mailbox::{MAILBOXES, MailboxRecord, all_mailboxes};
use crate::mailstore::records::message::{EXPUNGED_MESSAGES, ExpungedMessage, MESSAGES, StoredMessage};
use crate::mailstore::sharing::acl_edit::effective_acl;
use crate::mailstore::views::load::{CHANGE_LOG_COMMITS, read_changes, read_counters};
use crate::mailstore::{MailStore, SpecialUse};

/// Messages that one commit changes.
const CHANGED_MESSAGES: usize = 100;
/// Messages that are read in parallel. Each takes several round trips.
const PARALLEL_MESSAGES: usize = 16;

/// The changes of one account that a merge has not applied as they were made.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct LeftOfAccount {
    /// Older messages that were moved, copied or deleted there, and changed here too. They stay where they are.
    pub(crate) conflicts: u64,
    /// Older messages that have the flags of both regions.
    pub(crate) united: u64,
    /// Older messages in other mailboxes, which no merge has handled.
    pub(crate) displaced: u64,
    /// Older messages with other flags, which no merge has handled.
    pub(crate) flagged: u64,
    /// Identities that differ, if the former region has changed any.
    pub(crate) identities: u64,
}

impl LeftOfAccount {
    fn count(&mut self, outcome: Outcome) {
        self.conflicts += u64::from(outcome == Outcome::Conflict);
        self.united += u64::from(outcome == Outcome::United);
    }

    fn count_unapplied(&mut self, compared: &Compared) {
        let differs = |changes: &MarkedChanges| {
            changes.changes.present.iter().any(|(copy, flags)| flags.as_ref() != Some(&copy.flags))
        };
        match (compared.known, &compared.changes) {
            // The state of another node was merged, which may be a later one.
            (Some(mark), _) => self.count(mark.outcome),
            (None, Some(_)) if compared.is_displaced => self.displaced += 1,
            (None, Some(changes)) => self.flagged += u64::from(differs(changes)),
            (None, None) => {}
        }
    }
}

/// A message in both regions.
struct Compared {
    /// The mark of an earlier merge.
    known: Option<Mark>,
    changes: Option<MarkedChanges>,
    is_displaced: bool,
}

/// Merges the older messages and the identities of accounts.
pub(crate) struct OlderMail<'a> {
    pub(crate) mail: &'a MailStore,
    pub(crate) directory: &'a DirectoryMerger<'a>,
    /// Must have all commits that this installation had at the separation.
    pub(crate) former: &'a Database,
    /// A baseline that has the mailboxes.
    pub(crate) baseline: Option<&'a Baseline>,
    /// The number of the data loss that has separated the regions.
    pub(crate) loss: u64,
    /// Whether changes are applied, and not only counted.
    pub(crate) applies: bool,
}

impl OlderMail<'_> {
    /// Merges an account, if both regions have it. Its mailboxes must be merged first. Reads only the messages that the
    /// former region's change logs name, unless these are trimmed.
    #[boxed]
    pub(crate) async fn merge_older(&self, account: AccountId) -> Result<LeftOfAccount> {
        let mut left = LeftOfAccount::default();
        if !is_in_both(&self.mail.inner.db, self.former, account).await? {
            return Ok(left);
        }
        let listed = MAILBOXES.prefix().starting(account);
        let pairs = self.former.begin().range(listed, RangeOptions::SNAPSHOT).collect().await?;
        let there = MAILBOXES.entries(&pairs)?;
        let mailboxes = self.mailboxes(account, &there).await?;
        // A promotion before data format 12 has recorded no MODSEQs.
        let applies = self.applies && mailboxes.at_loss.values().all(|then| then.modseq > 0);
        let mut bodies = Vec::new();
        for (mailbox, record) in &there {
            let then = mailboxes.at_loss.get(&mailbox.mailbox).copied().unwrap_or_default();
            let Some(uids) = self.changed_uids(*mailbox, record, then).await? else { continue };
            if applies && record.deleted.is_none() {
                // The flags then follow the messages that are moved.
                let Self { mail, former, loss, .. } = *self;
                merge_own_seen(SeenSource { mail, former, loss, mailbox: *mailbox, then }).await?;
            }
            self.add_bodies(*mailbox, &uids, then, &mut bodies).await?;
        }
        let mut seen = HashSet::new();
        bodies.retain(|body| seen.insert(*body));
        for batch in bodies.chunks(CHANGED_MESSAGES) {
            if applies && let Some(outcomes) = self.merge_batch(account, &mailboxes, batch).await? {
                outcomes.into_iter().for_each(|outcome| left.count(outcome));
                continue;
            }
            if applies {
                // Only the messages that have made the commit fail stay without a mark.
                for single in batch.chunks(1) {
                    self.merge_batch(account, &mailboxes, single).await?;
                }
            }
            for compared in self.compare_all(account, &mailboxes, batch).await? {
                left.count_unapplied(&compared);
            }
        }
        let Self { mail, directory, former, loss, .. } = *self;
        left.identities =
            IdentityMerge { mail, directory, former, loss, account }.merge_identities(applies).await?;
        Ok(left)
    }

    async fn mailboxes(
        &self,
        account: AccountId,
        there: &[(MailboxKey, MailboxRecord)],
    ) -> Result<Mailboxes> {
        let database = &self.mail.inner.db;
        let here = all_mailboxes(&mut database.begin(), account).await?;
        let existing: Vec<_> = there
            .iter()
            .filter(|(_, record)| record.deleted.is_none())
            .map(|(key, record)| (key.mailbox, record.clone()))
            .collect();
        let discarded = discarded(&here, &existing);
        let here: HashMap<_, _> = here.into_iter().collect();
        let by_name: HashMap<_, _> = here.iter().map(|(id, record)| (record.name.as_str(), *id)).collect();
        let ids: HashSet<MailboxId> =
            there.iter().map(|(key, _)| key.mailbox).chain(here.keys().copied()).collect();
        let ids = Vec::from_iter(ids);
        let at_loss = at_loss::mailboxes(&mut database.begin(), self.loss, account, &ids).await?;
        let mut targets = HashMap::new();
        let mut kept = HashMap::new();
        for (key, record) in there {
            let id = key.mailbox;
            if let Some((deleted, then)) = record.deleted.zip(at_loss.get(&id).copied())
                && here.contains_key(&id)
                && outlasts_deletion(database, self.baseline, *key, then).await?
            {
                kept.insert(id, deleted);
            }
            if record.special_use == Some(SpecialUse::Snoozed)
                && record.deleted.is_none()
                && let Some(own) =
                    self.mail.snooze_target(account, self.former, account, &record.name).await?
            {
                targets.insert(id, own);
            } else if here.get(&id).is_some_and(|own| own.uid_validity == record.uid_validity)
                && !discarded.contains(&id)
            {
                targets.insert(id, id);
            } else if let Some(&namesake) = by_name.get(record.name.as_str()) {
                let own = effective_acl(&mut database.begin(), account, &record.name).await?;
                let allowed = effective_acl(&mut self.former.begin(), account, &record.name).await?;
                if matches!(restricted(&own.acl, &allowed.acl), Ok(None)) {
                    targets.insert(id, namesake);
                }
            }
        }
        Ok(Mailboxes { at_loss, targets, kept })
    }

    /// Returns the older UIDs that may have changed in the former region, or `None` if the mailbox has not changed.
    async fn changed_uids(
        &self,
        mailbox: MailboxKey,
        record: &MailboxRecord,
        then: MailboxAtLoss,
    ) -> Result<Option<UidSet>> {
        let mut older = UidSet::new();
        if let Some(last) = Uid::new(then.uid_next.saturating_sub(1)) {
            older.insert_range(Uid::MIN..=last);
        }
        if record.deleted.is_some() {
            return Ok((!older.is_empty()).then_some(older));
        }
        let mut tx = self.former.begin();
        let since = ModSeq(then.modseq);
        let until = read_counters(&mut tx, mailbox).await?.highest_modseq;
        if until <= since {
            return Ok(None);
        }
        let Some(changes) = read_changes(&mut tx, mailbox, since, until, CHANGE_LOG_COMMITS).await? else {
            return Ok(Some(older));
        };
        let mut uids = UidSet::new();
        for (_, change) in changes {
            if let Some((first, last)) = Uid::new(change.first).zip(Uid::new(change.last)) {
                uids.insert_range(first..=last);
            }
        }
        Ok(Some(uids.intersection(&older)))
    }

    /// Adds the bodies of the messages with these older UIDs, and of those that the mailbox has got in the former region.
    async fn add_bodies(
        &self,
        mailbox: MailboxKey,
        uids: &UidSet,
        then: MailboxAtLoss,
        bodies: &mut Vec<BodyId>,
    ) -> Result<()> {
        let ranges: Vec<_> = uids.ranges().map(|range| (range.start().get(), range.end().get())).collect();
        for (first, last) in ranges {
            let shown = MESSAGES.of(mailbox).between(first, last);
            // The former region may have purged a deleted message.
            add_bodies_in(&self.mail.inner.db, shown.clone(), bodies).await?;
            add_bodies_in(self.former, shown, bodies).await?;
            add_bodies_in(self.former, EXPUNGED_MESSAGES.of(mailbox).between(first, last), bodies).await?;
        }
        add_bodies_in(self.former, MESSAGES.of(mailbox).since(then.uid_next), bodies).await
    }

    #[boxed]
    async fn compare(&self, account: AccountId, mailboxes: &Mailboxes, body: BodyId) -> Result<Compared> {
        let database = &self.mail.inner.db;
        let id = mark_id(self.loss, body);
        // If another node merges the message between these reads, the mark is outdated, and the commit fails.
        let before = IMPORTS.at(account, id).get_snapshot(&mut database.begin()).await?;
        let before = before.map(|record| record.content);
        let known = before.map(Mark::decode);
        let here = Copies::read(self.mail, database, account, body).await?;
        if here.shown.is_empty() && here.gone.is_empty() {
            return Ok(Compared { known, changes: None, is_displaced: false });
        }
        let mut there = Copies::read(self.mail, self.former, account, body).await?;
        there.look_for_unlisted(self.former, account, &here).await?;
        let decision = mailboxes.decide(&here, &there, known);
        let is_displaced = decision.as_ref().is_some_and(|decision| decision.is_displaced);
        let changes =
            decision.map(|it| MarkedChanges { changes: it.changes, id, before, after: it.mark.encode() });
        Ok(Compared { known, changes, is_displaced })
    }

    #[boxed]
    async fn compare_all(
        &self,
        account: AccountId,
        mailboxes: &Mailboxes,
        bodies: &[BodyId],
    ) -> Result<Vec<Compared>> {
        let reads: Vec<_> = bodies.iter().map(|body| self.compare(account, mailboxes, *body)).collect();
        stream::iter(reads).buffered(PARALLEL_MESSAGES).try_collect().await
    }

    /// Merges messages in one commit, and returns the outcomes of this and of earlier merges. Returns `None`, and changes
    /// nothing, if one of them has changed meanwhile or exceeds a limit.
    async fn merge_batch(
        &self,
        account: AccountId,
        mailboxes: &Mailboxes,
        bodies: &[BodyId],
    ) -> Result<Option<Vec<Outcome>>> {
        let compared = self.compare_all(account, mailboxes, bodies).await?;
        let mut outcomes = Vec::new();
        let mut batch = Vec::new();
        for Compared { known, changes, .. } in compared {
            let mark = changes.as_ref().map(|changes| Mark::decode(changes.after)).or(known);
            outcomes.extend(mark.map(|mark| mark.outcome));
            batch.extend(changes);
        }
        if batch.is_empty() {
            return Ok(Some(outcomes));
        }
        match Box::pin(self.mail.change_merged_copies(account, &batch)).await {
            Ok(()) => Ok(Some(outcomes)),
            Err(error) if error.is_temporary() => Err(error),
            Err(_) => Ok(None),
        }
    }
}

/// Adds the bodies in a range of [`MESSAGES`] or [`EXPUNGED_MESSAGES`].
async fn add_bodies_in(database: &Database, range: KeyRange, bodies: &mut Vec<BodyId>) -> Result<()> {
    let mut pager = Pager::new(range, PageOptions::pairs(4096));
    while let Some(pairs) = pager.next(database).await? {
        for (key, value) in &pairs {
            bodies.push(body_in(key, value)?);
        }
    }
    Ok(())
}

fn body_in(key: &Bytes, value: &Bytes) -> Result<BodyId> {
    match MESSAGES.has(key) {
        true => Ok(StoredMessage::decode(value)?.body),
        false => Ok(ExpungedMessage::decode(value)?.message.body),
    }
}

/// Returns the id of a message's [`Mark`]. It is the same for all nodes of the former region.
fn mark_id(loss: u64, body: BodyId) -> ImportId {
    let mut hasher = blake3::Hasher::new_derive_key("sterna 1 older message of a former primary region");
    hasher.update(&loss.to_be_bytes()).update(&body.0);
    ImportId(*hasher.finalize().as_bytes().first_chunk().expect("a hash has 32 octets"))
}
