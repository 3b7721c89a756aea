//! REPLACE (RFC 8508): stores a message and removes another one in the same commit.

use sterna_storage_kv::Transaction;
use sterna_storage_types::{AccountId, Error, MailboxId, MailboxKey, Result, Timestamp, Uid, boxed};

use super::acts::note_removal;
use crate::mailstore::quota::QuotaHeadroom;
use crate::mailstore::records::flag_ranges::FlagRanges;
use crate::mailstore::records::message::MESSAGES;
use crate::mailstore::snapshots::commit_delta::CommitDeltas;
use crate::mailstore::write::expunged::{ExpungeInfo, schedule_purge};
use crate::mailstore::write::mailbox_edit::MailboxEdit;
use crate::mailstore::{AppendUid, MailStore, NewMessage, Quota};

/// A message that is replaced, and the message that takes its place.
pub struct Replacement {
    /// Mailbox of the old message.
    pub from: MailboxId,
    /// UID of the old message.
    pub uid: Uid,
    /// Mailbox of the new message.
    pub to: MailboxId,
    /// The new message.
    pub message: NewMessage,
}

impl Replacement {
    fn mailboxes(&self, account: AccountId) -> [MailboxKey; 2] {
        [self.from, self.to].map(|mailbox| MailboxKey { account, mailbox })
    }
}

#[boxed]
impl MailStore {
    /// Stores the new message and removes the old one. Only the difference in size between the two messages
    /// counts towards the quota. Fails with `NotFound` if either mailbox or the old message does not exist.
    pub async fn replace(
        &self,
        account: AccountId,
        replacement: Replacement,
        limits: Quota,
    ) -> Result<AppendUid> {
        replacement.message.check()?;
        let [from, to] = replacement.mailboxes(account);
        let _turns = self.inner.locks.lock_pair(from, to).await;
        let replacement = &replacement;
        let replace = async |tx: &mut Transaction| self.replace_in(tx, account, replacement, limits).await;
        let appended = self.commit_exactly_once(&[from, to], replace).await?;
        note_removal(from, &[replacement.uid], None);
        Ok(appended)
    }

    async fn replace_in(
        &self,
        tx: &mut Transaction,
        account: AccountId,
        replacement: &Replacement,
        limits: Quota,
    ) -> Result<(AppendUid, CommitDeltas)> {
        let [from, to] = replacement.mailboxes(account);
        let Replacement { uid, ref message, .. } = *replacement;
        let domain = self.domain(tx, from.account).await?;
        let mut source = MailboxEdit::begin(tx, from).await?;
        let mut target = if from == to { None } else { Some(MailboxEdit::begin(tx, to).await?) };
        let old = tx.get(&MESSAGES.key(from, uid.get())).await?;
        let old = old.ok_or(Error::NotFound("message".into()))?;
        let old = FlagRanges::read(tx, from, false).await?.message(uid, &old)?;
        let growth = message.size_octets().saturating_sub(old.size_octets);
        QuotaHeadroom::read(tx, from.account, domain, limits).await?.reserve(growth)?;
        let into = target.as_mut().unwrap_or(&mut source);
        let new = self.insert_message(tx, into, message, Timestamp::now()).await?;
        let uid_validity = into.counters.uid_validity;
        let gone = ExpungeInfo { at: tx.now().await?, moved: false };
        source.expunge(tx, &self.inner.bodies, uid, gone.record(old));
        schedule_purge(tx, from, gone.at);
        let mut deltas: CommitDeltas = source.finish(tx, domain).into_iter().collect();
        deltas.extend(target.and_then(|target| target.finish(tx, domain)));
        Ok((AppendUid { uid_validity, uids: vec![new] }, deltas))
    }
}
