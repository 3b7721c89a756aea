//! REPLACE (RFC 8508): stores a message and removes another one in the same commit.

use sterna_storage_kv::Transaction;
use sterna_storage_types::{AccountId, Error, MailboxId, MailboxKey, Result, Timestamp, Uid};

use crate::mailstore::quota::QuotaHeadroom;
use crate::mailstore::records::keys;
use crate::mailstore::records::message::StoredMessage;
use crate::mailstore::snapshots::commit_delta::CommitDeltas;
use crate::mailstore::write::expunged::{ExpungeInfo, schedule_purge};
use crate::mailstore::write::mailbox_edit::MailboxEdit;
use crate::mailstore::{AppendUid, MailStore, NewMessage, Quota};

impl MailStore {
    /// Stores `message` in the mailbox `to` and removes the message `uid` of the mailbox `from`. Only the
    /// difference in size between the two messages counts towards the quota. Fails with `NotFound` if either
    /// mailbox or the old message does not exist.
    pub async fn replace(
        &self,
        account: AccountId,
        (from, uid): (MailboxId, Uid),
        (to, message): (MailboxId, NewMessage),
        limits: Quota,
    ) -> Result<AppendUid> {
        message.check()?;
        let [from, to] = [from, to].map(|mailbox| MailboxKey { account, mailbox });
        let _turns = self.inner.locks.lock_pair(from, to).await;
        let message = &message;
        let replace =
            async |tx: &mut Transaction| self.replace_in(tx, (from, uid), (to, message), limits).await;
        self.commit_exactly_once(&[from, to], replace).await
    }

    async fn replace_in(
        &self,
        tx: &mut Transaction,
        (from, uid): (MailboxKey, Uid),
        (to, message): (MailboxKey, &NewMessage),
        limits: Quota,
    ) -> Result<(AppendUid, CommitDeltas)> {
        let domain = self.domain(tx, from.account).await?;
        let mut source = MailboxEdit::begin(tx, from).await?;
        let mut target = if from == to { None } else { Some(MailboxEdit::begin(tx, to).await?) };
        let old = tx.get(&keys::message(from, uid.get())).await?;
        let old = StoredMessage::decode(&old.ok_or(Error::NotFound("message".into()))?)?;
        let growth = message.size_octets().saturating_sub(old.size_octets);
        QuotaHeadroom::read(tx, from.account, domain, limits).await?.reserve(growth)?;
        let into = target.as_mut().unwrap_or(&mut source);
        let new = self.insert_message(tx, into, message, Timestamp::now()).await?;
        let uid_validity = into.counters.uid_validity;
        let gone = ExpungeInfo { at: tx.now().await?, moved: false };
        source.expunge(tx, &self.inner.bodies, (uid, old), gone);
        schedule_purge(tx, from, gone.at);
        let mut deltas: CommitDeltas = source.finish(tx, domain).into_iter().collect();
        deltas.extend(target.and_then(|target| target.finish(tx, domain)));
        Ok((AppendUid { uid_validity, uids: vec![new] }, deltas))
    }
}
