//! COPY and MOVE to accounts of another domain. Bodies are re-encrypted, because each domain has its own key.

use futures::StreamExt as _;
use sterna_storage_bodies::StagedBody;
use sterna_storage_kv::Transaction;
use sterna_storage_types::{BodyId, DomainId, Error, MailboxKey, Result, Timestamp, Uid};

use super::acts::note_removal;
use super::copy_move::{BATCH_OCTETS, CopyTarget, CopyUid, TRANSFER_STEP_MESSAGES};
use crate::mailstore::quota::QuotaHeadroom;
use crate::mailstore::records::flag_ranges::FlagRanges;
use crate::mailstore::records::message::{MESSAGES, decode_summary};
use crate::mailstore::search_index::origins::CopiedMessage;
use crate::mailstore::snapshots::commit_delta::CommitDeltas;
use crate::mailstore::write::expunged::{ExpungeInfo, schedule_purge};
use crate::mailstore::write::mailbox_edit::MailboxEdit;
use crate::mailstore::write::message_batch::MessageBatch;
use crate::mailstore::write::message_cursor::MessageCursor;
use crate::mailstore::{MailStore, NewMessage};

/// Memory for the bodies of one COPY to an account of another domain, in octets. Such a COPY encrypts the
/// bodies again. Bodies longer than `bodies.staging_octets` do not count towards this limit.
///
/// Past the limit: `NO [LIMIT]`. MOVE has no such limit.
const RESEALED_COPY_OCTETS: usize = 32 << 20;

/// A message with its body re-encrypted for the target's domain.
struct Resealed {
    uid: Uid,
    old_body: BodyId,
    message: NewMessage,
}

/// Source and target of a move.
#[derive(Clone, Copy)]
struct MoveRoute {
    from: MailboxKey,
    to: CopyTarget,
    /// UIDVALIDITY of the target when the move began.
    uid_validity: u32,
}

impl MailStore {
    /// Copies all messages at once. Their bodies stay in memory until the commit. Fails with `TooLarge` if
    /// the bodies need too much memory.
    pub(super) async fn copy_resealed(&self, cursor: MessageCursor<'_>, to: CopyTarget) -> Result<CopyUid> {
        let mut resealed = Vec::new();
        let mut held = 0;
        let mut cursor = Some(cursor);
        while let Some(next) = cursor {
            let (batch, rest) = self.reseal_batch(next, to).await?;
            held += batch.iter().map(|one| one.message.held_octets()).sum::<usize>();
            if held > RESEALED_COPY_OCTETS {
                return Err(Error::TooLarge("too much data for one copy to another domain".into()));
            }
            resealed.extend(batch);
            cursor = rest;
        }
        let source = resealed.iter().map(|one| one.uid).collect();
        let messages = resealed.into_iter().map(|one| one.message).collect();
        let copied = self.append(to.mailbox.account, to.mailbox.mailbox, messages, to.limits).await?;
        let uid_validity = copied.uid_validity;
        let target = copied.uids;
        Ok(CopyUid { uid_validity, source, target, target_deleted: false })
    }

    /// Moves the messages in batches and adds them to `moved`, which must already contain the target's
    /// UIDVALIDITY.
    pub(super) async fn move_resealed(
        &self,
        mut cursor: Option<MessageCursor<'_>>,
        to: CopyTarget,
        mut moved: CopyUid,
    ) -> Result<CopyUid> {
        while let Some(next) = cursor {
            let from = next.mailbox;
            let (batch, rest) = self.reseal_batch(next, to).await?;
            let _turns = self.inner.locks.lock_pair(from, to.mailbox).await;
            let batch = &batch;
            let route = MoveRoute { from, to, uid_validity: moved.uid_validity };
            let step = async |tx: &mut Transaction| self.move_resealed_batch(tx, route, batch).await;
            let part: CopyUid = match self.commit_exactly_once(&[from, to.mailbox], step).await {
                // Report the messages that were already moved.
                Err(Error::NotFound(_)) if !moved.source.is_empty() => {
                    moved.target_deleted = true;
                    break;
                }
                part => part?,
            };
            note_removal(from, &part.source, Some(to.mailbox));
            moved.source.extend(part.source);
            moved.target.extend(part.target);
            cursor = rest;
        }
        Ok(moved)
    }

    async fn move_resealed_batch(
        &self,
        tx: &mut Transaction,
        route: MoveRoute,
        batch: &[Resealed],
    ) -> Result<(CopyUid, CommitDeltas)> {
        let MoveRoute { from, to, uid_validity } = route;
        let domains = (self.domain(tx, from.account).await?, self.domain(tx, to.mailbox.account).await?);
        let mut source = MailboxEdit::begin(tx, from).await?;
        let mut target = MailboxEdit::begin(tx, to.mailbox).await?;
        if target.counters.uid_validity != uid_validity {
            // INBOX was renamed meanwhile, so this is no longer the target that the client named.
            return Err(Error::NotFound("mailbox".into()));
        }
        let octets = batch.iter().map(|one| one.message.size_octets()).sum();
        QuotaHeadroom::read(tx, to.mailbox.account, domains.1, to.limits).await?.reserve(octets)?;
        let mut moved = CopyUid::default();
        let now = Timestamp::now();
        let gone = ExpungeInfo { at: tx.now().await?, moved: false };
        tx.read_ahead(|| batch.iter().map(|one| MESSAGES.key(from, one.uid.get())));
        let ranges = FlagRanges::read(tx, from, false).await?;
        for one in batch {
            let Some(old) = tx.get(&MESSAGES.key(from, one.uid.get())).await? else { continue };
            let old = ranges.message(one.uid, &old)?;
            if old.body != one.old_body {
                continue;
            }
            moved.target.push(self.insert_message(tx, &mut target, &one.message, now).await?);
            moved.source.push(one.uid);
            source.expunge(tx, &self.inner.bodies, one.uid, gone.record(old));
        }
        if !moved.source.is_empty() {
            schedule_purge(tx, from, gone.at);
        }
        let deltas = [source.finish(tx, domains.0), target.finish(tx, domains.1)];
        Ok((moved, deltas.into_iter().flatten().collect()))
    }

    /// Reads a few messages and re-encrypts their bodies for the target's domain. Returns the position after
    /// the last message read.
    async fn reseal_batch<'a>(
        &self,
        cursor: MessageCursor<'a>,
        to: CopyTarget,
    ) -> Result<(Vec<Resealed>, Option<MessageCursor<'a>>)> {
        let mut tx = self.inner.db.begin();
        let domain = self.domain(&mut tx, to.mailbox.account).await?;
        let (batch, mut rest) =
            MessageBatch::read(&mut tx, cursor, TRANSFER_STEP_MESSAGES, BATCH_OCTETS).await?;
        let mut resealed = Vec::new();
        let mut documents = Vec::new();
        let mut written = 0;
        for ((uid, stored), summary) in batch.messages.iter().zip(&batch.summaries) {
            if written >= self.inner.db.batch_limit(BATCH_OCTETS) {
                rest = resealed.last().map(|last: &Resealed| cursor.resume_after(last.uid));
                break;
            }
            let (local_header, summary) = decode_summary(summary)?;
            let body = self.reseal(stored.body, domain).await?;
            if (self.inner.config.has_documents)(&summary) {
                documents.push(CopiedMessage { uid: *uid, body: stored.body, new_body: body.id });
            }
            let message = NewMessage {
                body: body.into(),
                local_header,
                summary,
                flags: to.flags.restrict(&batch.flags(&stored.flags)),
                internal_date: stored.internal_date,
            };
            written += message.held_octets();
            resealed.push(Resealed { uid: *uid, old_body: stored.body, message });
        }
        if !documents.is_empty() {
            let record = async |tx: &mut Transaction| {
                self.record_origins(tx, cursor.mailbox, to.mailbox, &documents).await
            };
            self.inner.db.run_idempotent(record).await?;
        }
        let bodies: Vec<_> = resealed.iter().map(|one| (one.old_body, one.message.body.id())).collect();
        self.record_resealed(&bodies, domain).await?;
        Ok((resealed, rest))
    }

    pub(super) async fn reseal(&self, body: BodyId, domain: DomainId) -> Result<StagedBody> {
        let reader = self.inner.bodies.open_body(body).await?;
        let mut writer = self.inner.bodies.writer(domain);
        let mut octets = reader.read(0..reader.len());
        while let Some(chunk) = octets.next().await {
            writer.write(&chunk?).await?;
        }
        writer.finish().await
    }
}
