//! Copies the `\Seen` flags that users have changed in another user's mailbox, where only the former primary region has
//! changed them. A flag follows its message into the mailbox that has it here.

use std::collections::{BTreeSet, HashMap};

use futures::{StreamExt as _, TryStreamExt as _, stream};
use sterna_storage_kv::merge::compare::unless_permanent;
use sterna_storage_kv::record::Record as _;
use sterna_storage_kv::{Database, PageOptions, Pager, Transaction};
use sterna_storage_types::{AccountId, BodyId, DomainId, Error, ImportId, MailboxKey, Result, Uid, boxed};

use super::older_copies::Copies;
use crate::mailstore::MailStore;
use crate::mailstore::records::at_loss::{self, MailboxAtLoss};
use crate::mailstore::records::import::{IMPORTS, ImportRecord};
use crate::mailstore::records::mailbox::all_mailboxes;
use crate::mailstore::records::message::{EXPUNGED_MESSAGES, ExpungedMessage, MESSAGES, StoredMessage};
use crate::mailstore::records::own_seen::{BLOCK_UIDS, OWN_SEEN_BLOCKS, OWN_SEEN_STATES, SeenBlock};
use crate::mailstore::snapshots::commit_delta::CommitDeltas;
use crate::mailstore::write::mailbox_edit::MailboxEdit;
use crate::mailstore::write::own_seen_edit::OwnSeenEdit;

/// Flags that are carried to other mailboxes in parallel. Each takes several round trips.
const PARALLEL_FLAGS: usize = 16;

/// The changes in one block of a user's flags, in the order of their UIDs.
struct SeenChanges {
    mailbox: MailboxKey,
    user: AccountId,
    /// The mailbox's last MODSEQ that both regions have had.
    since: u64,
    flags: Vec<(Uid, bool)>,
}

/// A mailbox of the former region.
#[derive(Clone, Copy)]
pub(super) struct SeenSource<'a> {
    pub(super) mail: &'a MailStore,
    pub(super) former: &'a Database,
    /// The number of the data loss that has separated the regions.
    pub(super) loss: u64,
    pub(super) mailbox: MailboxKey,
    /// Its state at the separation.
    pub(super) then: MailboxAtLoss,
}

/// A user's last change of a flag in a [`SeenSource`].
#[derive(Clone, Copy)]
struct FormerFlag {
    user: AccountId,
    uid: Uid,
    is_seen: bool,
    modseq: u64,
}

/// Merges the flags of all users on the older messages of a mailbox.
#[boxed]
pub(super) async fn merge_own_seen(source: SeenSource<'_>) -> Result<()> {
    let SeenSource { mail, former, mailbox, then, .. } = source;
    let mut pager = Pager::new(OWN_SEEN_STATES.of(mailbox).range(), PageOptions::pairs(256));
    while let Some(pairs) = pager.next(former).await? {
        for (key, value) in &pairs {
            let Ok((_, user, number)) = OWN_SEEN_BLOCKS.parse(key) else { continue };
            let block = SeenBlock::decode(value)?;
            let first = number.saturating_mul(BLOCK_UIDS);
            let mut flags = Vec::new();
            for uid in first..then.uid_next.min(first.saturating_add(BLOCK_UIDS)) {
                let (is_seen, modseq) = block.of(uid);
                let changed = Uid::new(uid).filter(|_| modseq > then.modseq);
                flags.extend(changed.map(|uid| FormerFlag { user, uid, is_seen, modseq }));
            }
            let keys: Vec<_> = flags.iter().map(|flag| MESSAGES.key(mailbox, flag.uid.get())).collect();
            let stored = mail.inner.db.begin().get_many(&keys, true).await?;
            let mut changes = SeenChanges { mailbox, user, since: then.modseq, flags: Vec::new() };
            let mut carried = Vec::new();
            for (flag, stored) in flags.into_iter().zip(stored) {
                match stored {
                    Some(_) => changes.flags.push((flag.uid, flag.is_seen)),
                    None => carried.push(carry_older(source, flag)),
                }
            }
            let left: Vec<Option<(Uid, bool)>> =
                stream::iter(carried).buffered(PARALLEL_FLAGS).try_collect().await?;
            changes.flags.extend(left.into_iter().flatten());
            changes.flags.sort_unstable();
            match changes.apply(mail).await {
                // The mailbox or its account is deleted here.
                Err(Error::NotFound(_)) => {}
                applied => applied?,
            }
        }
    }
    Ok(())
}

/// Merges the flag of an older message that has left its place here. Returns it if no mailbox shows the message.
#[boxed]
async fn carry_older(source: SeenSource<'_>, flag: FormerFlag) -> Result<Option<(Uid, bool)>> {
    let SeenSource { mail, former, mailbox, .. } = source;
    let keys = [MESSAGES.key(mailbox, flag.uid.get()), EXPUNGED_MESSAGES.key(mailbox, flag.uid.get())];
    let stored = former.begin().get_many(&keys, true).await?;
    let body = match (&stored[0], &stored[1]) {
        (Some(shown), _) => StoredMessage::decode(shown)?.body,
        (None, Some(expunged)) => ExpungedMessage::decode(expunged)?.message.body,
        (None, None) => return Ok(Some((flag.uid, flag.is_seen))),
    };
    let here = Copies::read(mail, &mail.inner.db, mailbox.account, body).await?;
    carry(source, flag, body, &here).await?;
    Ok(here.shown.is_empty().then_some((flag.uid, flag.is_seen)))
}

/// Gives a flag to those of the copies `here` that the former region does not show, unless the user has changed the
/// flag of any copy here. `old` is the message's body in that region.
#[boxed]
async fn carry(source: SeenSource<'_>, flag: FormerFlag, old: BodyId, here: &Copies) -> Result<()> {
    let SeenSource { mail, former, loss, mailbox: MailboxKey { account, .. }, .. } = source;
    if here.shown.is_empty() {
        return Ok(());
    }
    let mut copies: Vec<_> = here.shown.iter().map(|copy| (copy.place(), copy.message.modseq)).collect();
    copies.extend(here.gone.iter().map(|copy| (copy.place(), copy.modseq)));
    let ids: Vec<_> = copies.iter().map(|((id, _), _)| *id).collect();
    let mut tx = mail.inner.db.begin();
    let states = at_loss::mailboxes(&mut tx, loss, account, &ids).await?;
    let mut targets = Vec::new();
    for ((id, uid), modseq) in copies {
        let then = states.get(&id).copied().unwrap_or_default();
        // A move or a copy writes the flag that the message brings along, with the MODSEQ of the new copy.
        let since = if uid.get() < then.uid_next { then.modseq } else { modseq };
        let mailbox = MailboxKey { account, mailbox: id };
        if OwnSeenEdit::read(&mut tx, mailbox, flag.user, uid, uid).await?.of(uid).1 > since {
            return Ok(());
        }
        targets.extend(here.shows((id, uid)).then_some(CarriedTo { mailbox, uid, since }));
    }
    let there = Copies::read(mail, former, account, old).await?;
    targets.retain(|target| !there.shows((target.mailbox.mailbox, target.uid)));
    if flag.uid.get() >= source.then.uid_next {
        // The other copies of a new message have other UIDs here, and flags of their own.
        targets.retain(|target| there.shown.iter().all(|copy| copy.mailbox != target.mailbox.mailbox));
    }
    if targets.is_empty() {
        return Ok(());
    }
    match set_carried(mail, flag, carried_id(source.mailbox, flag), &targets).await {
        // A mailbox or the account was deleted meanwhile.
        Err(Error::NotFound(_)) => Ok(()),
        outcome => outcome,
    }
}

/// A copy here that gets a [`FormerFlag`] of another place.
struct CarriedTo {
    mailbox: MailboxKey,
    uid: Uid,
    /// A flag with a later MODSEQ is a change of the user.
    since: u64,
}

/// Returns the id of the mark that keeps a later merge from carrying a flag of `mailbox` again.
fn carried_id(mailbox: MailboxKey, flag: FormerFlag) -> ImportId {
    let mut hasher = blake3::Hasher::new_derive_key("sterna 1 read mark of a former primary region");
    hasher.update(&mailbox.mailbox.0.to_be_bytes()).update(&flag.uid.get().to_be_bytes());
    hasher.update(&flag.user.0.to_be_bytes()).update(&flag.modseq.to_be_bytes());
    ImportId(*hasher.finalize().as_bytes().first_chunk().expect("a hash has 32 octets"))
}

/// Sets the flags and the mark `id` in one commit. Does nothing if the mark exists. `targets` is not empty.
#[boxed]
async fn set_carried(mail: &MailStore, flag: FormerFlag, id: ImportId, targets: &[CarriedTo]) -> Result<()> {
    let account = targets[0].mailbox.account;
    let mailboxes: BTreeSet<_> = targets.iter().map(|target| target.mailbox.mailbox).collect();
    let (scope, _turns) = mail.lock_all(account, mailboxes).await;
    let set = async |tx: &mut Transaction| set_carried_in(mail, tx, flag, id, targets).await;
    mail.commit_exactly_once(&scope, set).await
}

#[boxed]
async fn set_carried_in(
    mail: &MailStore,
    tx: &mut Transaction,
    flag: FormerFlag,
    id: ImportId,
    targets: &[CarriedTo],
) -> Result<((), CommitDeltas)> {
    let account = targets[0].mailbox.account;
    let mut deltas = CommitDeltas::default();
    if IMPORTS.at(account, id).get(tx).await?.is_some() {
        return Ok(((), deltas));
    }
    IMPORTS.at(account, id).set(tx, &ImportRecord::new(id));
    let domain = mail.domain(tx, account).await?;
    let mailboxes: BTreeSet<_> = targets.iter().map(|target| target.mailbox).collect();
    for mailbox in mailboxes {
        let mut edit = MailboxEdit::begin(tx, mailbox).await?;
        // This read conflicts with the user's first open, which writes the same blocks.
        let has_opened = tx.get(&OWN_SEEN_STATES.key(mailbox, flag.user)).await?.is_some();
        let mut own = OwnSeenEdit::read(tx, mailbox, flag.user, Uid::MIN, Uid::MAX).await?;
        for target in targets {
            let (was_seen, modseq) = own.of(target.uid);
            // A first open gives a message without an entry the common flag.
            if target.mailbox == mailbox
                && modseq <= target.since
                && (was_seen != flag.is_seen || !has_opened)
            {
                own.set(target.uid, flag.is_seen);
                edit.own_flags_changed();
            }
        }
        if has_opened {
            own.save(tx, edit.modseq()).await?;
        } else {
            own.save_blocks(tx, edit.modseq());
        }
        deltas.extend(edit.finish(tx, domain));
    }
    Ok(((), deltas))
}

#[boxed]
impl MailStore {
    /// Merges the flags of all users on the messages that an account's mailboxes have got in the former region after the
    /// data loss `loss`. Must follow the merge of these messages, which have other UIDs here. `twins` has the body
    /// here for each of the former region's bodies that has arrived in both regions.
    pub async fn merge_new_own_seen(
        &self,
        former: &Database,
        loss: u64,
        account: AccountId,
        twins: &HashMap<BodyId, BodyId>,
    ) -> Result<()> {
        let Some(domain) = self.retained_domain(account).await? else { return Ok(()) };
        let all = all_mailboxes(&mut former.begin(), account).await?;
        let ids: Vec<_> = all.iter().map(|(id, _)| *id).collect();
        let states = at_loss::mailboxes(&mut self.inner.db.begin(), loss, account, &ids).await?;
        let bodies = NewBodies { domain, twins };
        for id in ids {
            let then = states.get(&id).copied().unwrap_or_default();
            let mailbox = MailboxKey { account, mailbox: id };
            match merge_new_messages(SeenSource { mail: self, former, loss, mailbox, then }, bodies).await {
                // The mailbox or its account is deleted here.
                Err(Error::NotFound(_)) => {}
                merged => unless_permanent(merged)?,
            }
        }
        Ok(())
    }
}

/// Leads from the bodies of the former region to those here.
#[derive(Clone, Copy)]
struct NewBodies<'a> {
    domain: DomainId,
    twins: &'a HashMap<BodyId, BodyId>,
}

#[boxed]
async fn merge_new_messages(source: SeenSource<'_>, bodies: NewBodies<'_>) -> Result<()> {
    let SeenSource { mail, former, mailbox, then, .. } = source;
    let mut pager = Pager::new(OWN_SEEN_STATES.of(mailbox).range(), PageOptions::pairs(256));
    while let Some(pairs) = pager.next(former).await? {
        for (key, value) in &pairs {
            let Ok((_, user, number)) = OWN_SEEN_BLOCKS.parse(key) else { continue };
            let block = SeenBlock::decode(value)?;
            let first = number.saturating_mul(BLOCK_UIDS);
            let mut changes = SeenChanges { mailbox, user, since: then.modseq, flags: Vec::new() };
            for uid in first.max(then.uid_next)..first.saturating_add(BLOCK_UIDS) {
                let (is_seen, modseq) = block.of(uid);
                if modseq <= then.modseq {
                    continue;
                }
                let stored = former.begin().get_snapshot(&MESSAGES.key(mailbox, uid)).await?;
                let Some(stored) = stored else { continue };
                let message = StoredMessage::decode(&stored)?;
                let old = message.body;
                // An older message that was moved or copied there has kept its body.
                let body = mail.merged_body(old, bodies.domain).await?.unwrap_or(old);
                let mut here = Copies::read(mail, &mail.inner.db, mailbox.account, body).await?;
                let is_elsewhere =
                    |here: &Copies| here.shown.iter().all(|copy| copy.mailbox != mailbox.mailbox);
                // Only one of the former region's copies has a twin. The others are added with a new body.
                if is_elsewhere(&here)
                    && let Some(&twin) = bodies.twins.get(&old)
                {
                    here = Copies::read(mail, &mail.inner.db, mailbox.account, twin).await?;
                }
                // A message that was moved there may have brought "unseen" along, which is no change of the user.
                if is_elsewhere(&here)
                    && (is_seen || modseq > message.modseq)
                    && let Some(uid) = Uid::new(uid)
                {
                    carry(source, FormerFlag { user, uid, is_seen, modseq }, old, &here).await?;
                }
                for copy in here.shown {
                    if copy.mailbox == mailbox.mailbox && copy.uid.get() >= then.uid_next {
                        changes.flags.push((copy.uid, is_seen));
                    }
                }
            }
            changes.flags.sort_unstable();
            changes.flags.dedup_by_key(|(uid, _)| *uid);
            changes.apply(mail).await?;
        }
    }
    Ok(())
}

impl SeenChanges {
    async fn apply(&self, mail: &MailStore) -> Result<()> {
        let (Some(&(first, _)), Some(&(last, _))) = (self.flags.first(), self.flags.last()) else {
            return Ok(());
        };
        let mailbox = self.mailbox;
        // The user's other flags begin as the common ones.
        mail.open_with_own_seen(mailbox, self.user).await?;
        let _turn = mail.inner.locks.lock(mailbox).await;
        let apply = async |tx: &mut Transaction| {
            let domain = mail.domain(tx, mailbox.account).await?;
            let mut edit = MailboxEdit::begin(tx, mailbox).await?;
            let mut own = OwnSeenEdit::read(tx, mailbox, self.user, first, last).await?;
            for &(uid, is_seen) in &self.flags {
                let (was_seen, modseq) = own.of(uid);
                if modseq <= self.since && was_seen != is_seen {
                    own.set(uid, is_seen);
                }
            }
            if own.save(tx, edit.modseq()).await? {
                edit.own_flags_changed();
            }
            let deltas: CommitDeltas = edit.finish(tx, domain).into_iter().collect();
            Ok(((), deltas))
        };
        mail.commit_exactly_once(&[mailbox], apply).await
    }
}
