//! Copies the `\Seen` flags that users have changed in another user's mailbox, where only the former primary region has
//! changed them.

use std::collections::HashMap;

use sterna_storage_kv::merge::compare::unless_permanent;
use sterna_storage_kv::record::Record as _;
use sterna_storage_kv::{Database, PageOptions, Pager, Transaction};
use sterna_storage_types::{AccountId, BodyId, DomainId, Error, MailboxKey, Result, Uid, boxed};

use super::older_copies::Copies;
use crate::mailstore::MailStore;
use crate::mailstore::records::at_loss::{self, MailboxAtLoss};
use crate::mailstore::records::mailbox::all_mailboxes;
use crate::mailstore::records::message::{MESSAGES, StoredMessage};
use crate::mailstore::records::own_seen::{BLOCK_UIDS, OWN_SEEN_BLOCKS, OWN_SEEN_STATES, SeenBlock};
use crate::mailstore::snapshots::commit_delta::CommitDeltas;
use crate::mailstore::write::mailbox_edit::MailboxEdit;
use crate::mailstore::write::own_seen_edit::OwnSeenEdit;

/// The changes in one block of a user's flags, in the order of their UIDs.
struct SeenChanges {
    mailbox: MailboxKey,
    user: AccountId,
    /// The mailbox's last MODSEQ that both regions have had.
    since: u64,
    flags: Vec<(Uid, bool)>,
}

/// Merges the flags of all users of a mailbox, which was in the state `then` at the separation.
#[boxed]
pub(super) async fn merge_own_seen(
    mail: &MailStore,
    former: &Database,
    mailbox: MailboxKey,
    then: MailboxAtLoss,
) -> Result<()> {
    let mut pager = Pager::new(OWN_SEEN_STATES.of(mailbox).range(), PageOptions::pairs(256));
    while let Some(pairs) = pager.next(former).await? {
        for (key, value) in &pairs {
            let Ok((_, user, number)) = OWN_SEEN_BLOCKS.parse(key) else { continue };
            let block = SeenBlock::decode(value)?;
            let first = number.saturating_mul(BLOCK_UIDS);
            let mut changes = SeenChanges { mailbox, user, since: then.modseq, flags: Vec::new() };
            for uid in first..then.uid_next.min(first.saturating_add(BLOCK_UIDS)) {
                let (is_seen, modseq) = block.of(uid);
                changes
                    .flags
                    .extend(Uid::new(uid).filter(|_| modseq > then.modseq).map(|uid| (uid, is_seen)));
            }
            match changes.apply(mail).await {
                // The mailbox or its account is deleted here.
                Err(Error::NotFound(_)) => return Ok(()),
                applied => applied?,
            }
        }
    }
    Ok(())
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
        let all = all_mailboxes(&mut self.inner.db.begin(), account).await?;
        let ids: Vec<_> = all.iter().map(|(id, _)| *id).collect();
        let states = at_loss::mailboxes(&mut self.inner.db.begin(), loss, account, &ids).await?;
        let bodies = NewBodies { domain, twins };
        for id in ids {
            let then = states.get(&id).copied().unwrap_or_default();
            let mailbox = MailboxKey { account, mailbox: id };
            match merge_new_messages(self, former, mailbox, bodies, then).await {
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
async fn merge_new_messages(
    mail: &MailStore,
    former: &Database,
    mailbox: MailboxKey,
    bodies: NewBodies<'_>,
    then: MailboxAtLoss,
) -> Result<()> {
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
                let old = StoredMessage::decode(&stored)?.body;
                // An older message that was moved or copied there has kept its body.
                let body = mail.merged_body(old, bodies.domain).await?.unwrap_or(old);
                let mut shown = Copies::read(mail, &mail.inner.db, mailbox.account, body).await?.shown;
                // Only one of the former region's copies has a twin. The others are added with a new body.
                if shown.iter().all(|copy| copy.mailbox != mailbox.mailbox)
                    && let Some(&twin) = bodies.twins.get(&old)
                {
                    shown = Copies::read(mail, &mail.inner.db, mailbox.account, twin).await?.shown;
                }
                for copy in shown {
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
