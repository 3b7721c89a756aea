//! Opens shared mailboxes with per-user `\Seen` flags.

use sterna_storage_kv::record::Record;
use sterna_storage_kv::{RangeOptions, Transaction};
use sterna_storage_types::{AccountId, Error, MailboxKey, ModSeq, Result, SystemFlag, Uid, boxed};

use crate::mailstore::records::mailbox::{CountersRecord, MAILBOX_COUNTERS};
use crate::mailstore::records::own_seen::{OWN_SEEN_STATES, OwnSeenState};
use crate::mailstore::sharing::tables::ACL_REVISIONS;
use crate::mailstore::snapshots::commit_delta::CommitDeltas;
use crate::mailstore::snapshots::snapshot::Snapshot;
use crate::mailstore::write::mailbox_edit::MailboxEdit;
use crate::mailstore::write::own_seen_edit::OwnSeenEdit;
use crate::mailstore::{MailStore, Rights, UserView};

/// Maximum number of attempts to copy the `\Seen` flags of a mailbox that keeps changing.
const ATTEMPTS: usize = 5;

#[boxed]
impl MailStore {
    /// Opens a mailbox with per-user `\Seen` flags. On the user's first open, these flags are copied from the
    /// common `\Seen` flags that are stored with the messages, so that old mail does not appear as new.
    pub async fn open_with_own_seen(&self, mailbox: MailboxKey, user: AccountId) -> Result<UserView> {
        let view = self.open(mailbox.account, mailbox.mailbox).await?;
        for attempt in 1..=ATTEMPTS {
            let common = view.refresh().await?;
            if self.begin_own_seen(mailbox, user, &common, attempt < ATTEMPTS).await? {
                break;
            }
        }
        Ok(UserView::with_own_seen(view, user))
    }

    /// Opens a mailbox of another user. The view has per-user `\Seen` flags if `rights` contains `s`.
    pub async fn open_shared(
        &self,
        mailbox: MailboxKey,
        user: AccountId,
        rights: Rights,
    ) -> Result<UserView> {
        if rights.contains(Rights::SEEN) {
            self.open_with_own_seen(mailbox, user).await?;
        }
        let has_own = self.follow_seen_right(mailbox, user, rights).await?.is_some();
        let view = self.open(mailbox.account, mailbox.mailbox).await?;
        Ok(if has_own { UserView::with_own_seen(view, user) } else { UserView::common(view) })
    }

    /// Switches the user between its own and the common `\Seen` flags if it has gained or lost the right `s`.
    /// Returns the MODSEQ of the last change to its flags, or `None` if it has none of its own.
    pub async fn follow_seen_right(
        &self,
        mailbox: MailboxKey,
        user: AccountId,
        rights: Rights,
    ) -> Result<Option<ModSeq>> {
        let has_right = rights.contains(Rights::SEEN);
        // The user's state precedes its blocks.
        let own = OWN_SEEN_STATES.of(mailbox).sharing(user);
        let options = RangeOptions { limit: Some(1), ..RangeOptions::SNAPSHOT };
        let first = self.inner.db.begin().range(own, options).next().await?;
        match first {
            Some((key, value)) if key == OWN_SEEN_STATES.key(mailbox, user) => {
                let state = OwnSeenState::decode(&value)?;
                match state.is_suspended == has_right {
                    true => Box::pin(self.switch_seen(mailbox, user)).await.map(Some),
                    false => Ok(Some(ModSeq(state.modseq))),
                }
            }
            // Messages have brought flags of the user into a mailbox that it has not opened yet.
            Some(_) if has_right => {
                Box::pin(self.open_with_own_seen(mailbox, user)).await?;
                Box::pin(self.switch_seen(mailbox, user)).await.map(Some)
            }
            _ => Ok(None),
        }
    }

    async fn switch_seen(&self, mailbox: MailboxKey, user: AccountId) -> Result<ModSeq> {
        let view = self.open(mailbox.account, mailbox.mailbox).await?;
        let _turn = self.inner.locks.lock(mailbox).await;
        let switch = async |tx: &mut Transaction| {
            // Rights and flags are read outside the transaction. These two reads make it conflict if either
            // changes afterwards.
            tx.get(&ACL_REVISIONS.key(mailbox.account)).await?;
            let mut edit = MailboxEdit::begin(tx, mailbox).await?;
            let is_suspended = !self.rights_on(user, mailbox).await?.contains(Rights::SEEN);
            let key = OWN_SEEN_STATES.key(mailbox, user);
            let mut state =
                OwnSeenState::decode(&tx.get(&key).await?.ok_or(Error::NotFound("mailbox".into()))?)?;
            if state.is_suspended == is_suspended {
                return Ok((ModSeq(state.modseq), CommitDeltas::default()));
            }
            let common = view.refresh().await?;
            let mut own = OwnSeenEdit::read(tx, mailbox, user, Uid::MIN, Uid::MAX).await?;
            // RFC 7162 §3.1: each message that now looks different gets a new MODSEQ.
            for message in common.messages() {
                let (seen, _) = own.of(message.uid);
                if seen != message.flags.contains(SystemFlag::Seen) {
                    own.set(message.uid, seen);
                }
            }
            let modseq = edit.modseq();
            own.save_blocks(tx, modseq);
            state.is_suspended = is_suspended;
            state.add(modseq.0, 0, u32::MAX);
            tx.set(key, state.encode());
            edit.own_flags_changed();
            let domain = self.domain(tx, mailbox.account).await?;
            Ok((modseq, edit.finish(tx, domain).into_iter().collect()))
        };
        self.commit_exactly_once(&[mailbox], switch).await
    }

    /// Returns the number of messages that the user has not seen, or `None` if the user has no `\Seen` flags
    /// of its own in the mailbox.
    pub async fn unseen_by(&self, mailbox: MailboxKey, user: AccountId) -> Result<Option<u32>> {
        if self.inner.db.begin().get_snapshot(&OWN_SEEN_STATES.key(mailbox, user)).await?.is_none() {
            return Ok(None);
        }
        let view = self.open(mailbox.account, mailbox.mailbox).await?;
        Ok(Some(UserView::with_own_seen(view, user).refresh().await?.unseen()))
    }

    /// Initializes the user's own `\Seen` flags from the common flags. Does nothing if they exist already.
    /// Returns `false` if `must_be_newest` is set and the mailbox has changed since the snapshot `common`.
    async fn begin_own_seen(
        &self,
        mailbox: MailboxKey,
        user: AccountId,
        common: &Snapshot,
        must_be_newest: bool,
    ) -> Result<bool> {
        let begin = self.inner.db.run_idempotent(async |tx: &mut Transaction| {
            let key = OWN_SEEN_STATES.key(mailbox, user);
            if tx.get(&key).await?.is_some() {
                return Ok(true);
            }
            // This read adds a conflict range, so that nothing is written into a deleted mailbox.
            let counters =
                tx.get(&MAILBOX_COUNTERS.key(mailbox)).await?.ok_or(Error::NotFound("mailbox".into()))?;
            let newest = CountersRecord::decode(&counters)?.counters.highest_modseq;
            if must_be_newest && newest != common.highest_modseq {
                return Ok(false);
            }
            let mut own = OwnSeenEdit::read(tx, mailbox, user, Uid::MIN, Uid::MAX).await?;
            let mut state = OwnSeenState::default();
            for message in common.messages() {
                let is_seen = message.flags.contains(SystemFlag::Seen);
                match own.of(message.uid) {
                    (_, 0) if is_seen => own.set(message.uid, true),
                    // The message has brought another flag with it. The user may have seen the common flag
                    // meanwhile, so only `switch_seen` makes that flag visible.
                    (seen, _) => state.is_suspended |= seen != is_seen,
                }
            }
            own.save_blocks(tx, ModSeq(0));
            tx.set(key, state.encode());
            Ok(true)
        });
        begin.await
    }
}
