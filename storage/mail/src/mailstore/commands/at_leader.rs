//! Common commands in one call to the leader (`docs/develop/decisions.md#round-trips`). The leader runs the same
//! functions as any other node would.
//!
//! A change is one transaction. If it fails, changes nothing or needs a second transaction, the leader declines it,
//! and the caller runs it in the general way. So each result is that of a commit, or rests on a confirmed version.

use std::sync::{Arc, Weak};

use bytes::Bytes;
use futures::TryStreamExt as _;
use serde::{Deserialize, Serialize};
use sterna_storage_bodies::{BodyStore, PortableBody};
use sterna_storage_kv::engine::{CallHandler, CallReply};
use sterna_storage_kv::{KeyRange, Transaction, idempotency, leader_call};
use sterna_storage_types::{
    AccountId, Error, FlagMask, Flags, MailboxId, MailboxKey, ModSeq, OperationId, Result, Timestamp, Uid,
    UidSet, boxed,
};

use super::acts::note_removal;
use super::append::AppendUid;
use super::copy_move::{CopyTarget, CopyUid};
use super::expunge::{ExpungeFilter, marked};
use super::recent::{FIRST_RECENT_UIDS, raise_marks};
use super::store_flags::StoreFlags;
use crate::mailstore::email_records::keys::IndexId;
use crate::mailstore::flag_changes::{FlagChange, StoreFlagsResult};
use crate::mailstore::records::mailbox::{MAILBOX_COUNTERS, find_id};
use crate::mailstore::snapshots::commit_delta::CommitDeltas;
use crate::mailstore::store::Inner;
use crate::mailstore::views::load::{VIEW_CATCH_UP_COMMITS, read_changes, read_counters, read_keywords};
use crate::mailstore::write::message_cursor::MessageCursor;
use crate::mailstore::{BodySource, MailStore, MailboxName, MessageMetadata, NewMessage, Quota};

/// Maximum UIDs of a change that the leader makes for another node.
const CALL_MESSAGES: u64 = 128;
/// Maximum size of a message that the leader appends for another node, in octets.
pub const CALL_MESSAGE_OCTETS: u64 = 256 * 1024;

/// What a command is about to read.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum Reading {
    /// The changes of an open mailbox.
    Changes(MailboxKey),
    /// Those, and some of its messages.
    Messages(MailboxKey, WantedMessages),
    /// The mailbox with this name, in order to open it.
    Mailbox(AccountId, MailboxName),
    /// The names of an account's mailboxes. If the flag is set, also their counters.
    Mailboxes(AccountId, bool),
    /// The owner's index of Emails, in order to open it. Has the account's revision at which the node last did so.
    Emails(AccountId, Option<u64>),
}

/// Messages of which a command reads the records.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct WantedMessages {
    /// In ascending order.
    pub uids: Vec<Uid>,
    /// Whether it reads the range from the first to the last, instead of the key of each.
    pub is_range: bool,
    /// Whether it also reads their summaries or local headers.
    pub with_summaries: bool,
    /// Whether it also reads their bodies.
    pub with_bodies: bool,
}

/// An APPEND of one message to a mailbox with a name.
#[derive(Debug, Clone, Copy)]
pub struct NamedAppend<'a> {
    /// The account that owns the mailbox.
    pub account: AccountId,
    /// The mailbox's name.
    pub name: &'a MailboxName,
    /// The account's quota.
    pub limits: Quota,
    /// The mailbox that the session has open.
    pub open: Option<MailboxKey>,
    /// Whether the session takes `\Recent` from the messages of that mailbox.
    pub claims_recent: bool,
}

#[derive(Serialize, Deserialize)]
struct Request {
    task: Task,
    /// Whether the caller has no replica, and so wants the reads that it is about to make.
    wants_reads: bool,
    /// A mailbox that the caller has open, and the HIGHESTMODSEQ of its view.
    view: Option<(MailboxKey, u64)>,
}

#[derive(Serialize, Deserialize)]
enum Task {
    Read(Reading),
    Change(OperationId, Box<Change>),
}

#[derive(Serialize, Deserialize)]
struct Change {
    account: AccountId,
    /// The mailbox that changes; for COPY and MOVE, the target.
    mailbox: Place,
    action: Action,
}

#[derive(Serialize, Deserialize)]
enum Place {
    Id(MailboxId),
    Name(MailboxName),
}

#[derive(Serialize, Deserialize)]
enum Action {
    Store { uids: UidSet, change: FlagChange, unchanged_since: Option<u64>, own_seen: Option<AccountId> },
    Expunge { uids: UidSet, chosen_at: Option<u64> },
    Copy { from: MailboxKey, uids: UidSet, limits: Quota },
    Move { from: MailboxKey, uids: UidSet },
    Append { message: SentMessage, limits: Quota, claims_in: Option<MailboxKey> },
}

/// A [`NewMessage`] on its way to the leader.
#[derive(Serialize, Deserialize)]
struct SentMessage {
    body: PortableBody,
    local_header: Vec<u8>,
    summary: Vec<u8>,
    flags: Flags,
    internal_date: Timestamp,
}

/// The result of a change. It is stored under the operation's id, for a caller that gets no reply.
#[derive(Serialize, Deserialize)]
struct Changed {
    mailbox: MailboxId,
    uid_validity: u32,
    /// The messages that were changed, expunged or added in the mailbox.
    uids: UidSet,
    /// The originals of COPY and MOVE, or the messages that a conditional STORE has left alone.
    others: UidSet,
    /// The MODSEQ of a STORE.
    modseq: u64,
    /// The mark for `\Recent` that an APPEND has raised.
    former_mark: Option<u32>,
}

impl SentMessage {
    fn of(message: &NewMessage) -> Option<Self> {
        let BodySource::Staged(body) = &message.body else { return None };
        if message.size_octets() > CALL_MESSAGE_OCTETS || message.check().is_err() {
            return None;
        }
        Some(Self {
            body: body.portable()?,
            local_header: message.local_header.to_vec(),
            summary: message.summary.to_vec(),
            flags: message.flags.clone(),
            internal_date: message.internal_date,
        })
    }

    fn received(&self, bodies: &BodyStore) -> NewMessage {
        NewMessage {
            body: self.body.staged_in(bodies).into(),
            local_header: Bytes::copy_from_slice(&self.local_header),
            summary: Bytes::copy_from_slice(&self.summary),
            flags: self.flags.clone(),
            internal_date: self.internal_date,
        }
    }
}

#[boxed]
impl MailStore {
    /// Returns whether a leader makes common changes for this node.
    pub fn calls_leader(&self) -> bool {
        self.inner.db.takes_calls()
    }

    /// Returns whether [`Self::prepare`] saves the running command any calls.
    pub fn gains_by_preparing(&self) -> bool {
        self.inner.db.gains_by_reads_of_call()
    }

    /// Gets the running command's read version together with the answers to its next reads. It has no effect on their
    /// results. Fails only where the first of them would.
    pub async fn prepare(&self, reading: Reading) -> Result<()> {
        let open = match &reading {
            Reading::Changes(mailbox) | Reading::Messages(mailbox, _) => Some(*mailbox),
            Reading::Mailbox(account, name) => {
                let known = self.inner.opened.get(&(*account, name.clone()));
                known.map(|mailbox| MailboxKey { account: *account, mailbox })
            }
            Reading::Mailboxes(..) | Reading::Emails(..) => None,
        };
        let request = self.request(Task::Read(reading.clone()), open);
        let reply = self.inner.db.call_leader(leader_call::encode(&request)?, false).await?;
        if let (Some(_), Reading::Mailbox(account, name)) = (reply, reading)
            && let Ok(mailbox) = self.mailbox_id(account, &name).await
            && open.map(|open| open.mailbox) != Some(mailbox)
        {
            self.inner.opened.insert((account, name), mailbox);
        }
        Ok(())
    }

    /// Calls [`Self::prepare`] for a command that opens the owner's index, if that saves round trips.
    pub async fn prepare_email_index(&self, account: AccountId) -> Result<()> {
        if !self.gains_by_preparing() {
            return Ok(());
        }
        let revision =
            self.inner.current_indexes.get(IndexId::owners(account)).map(|known| known.stamp.revision);
        self.prepare(Reading::Emails(account, revision)).await
    }

    /// Has the leader copy or move messages within their account. Returns the target and the result, or `None` if
    /// nothing was done: then use [`Self::copy_to`] or [`Self::move_to`]. Without `copy_limits`, it moves.
    pub async fn transfer_at_leader(
        &self,
        from: MailboxKey,
        to: &MailboxName,
        uids: &UidSet,
        copy_limits: Option<Quota>,
    ) -> Result<Option<(MailboxKey, CopyUid)>> {
        if !self.calls_leader_for(uids) {
            return Ok(None);
        }
        let action = match copy_limits {
            Some(limits) => Action::Copy { from, uids: uids.clone(), limits },
            None => Action::Move { from, uids: uids.clone() },
        };
        let change = Change { account: from.account, mailbox: Place::Name(to.clone()), action };
        let Some(changed) = self.change_at_leader(change, Some(from)).await? else { return Ok(None) };
        let to = MailboxKey { account: from.account, mailbox: changed.mailbox };
        let copied = CopyUid {
            uid_validity: changed.uid_validity,
            source: changed.others.iter().collect(),
            target: changed.uids.iter().collect(),
            target_deleted: false,
        };
        if copy_limits.is_none() {
            note_removal(from, &copied.source, Some(to));
        }
        Ok(Some((to, copied)))
    }

    /// Has the leader append a message. Returns the mailbox, the result and the messages that are now recent for
    /// the session, or `None` if nothing was done: then use [`Self::append`].
    pub async fn append_at_leader(
        &self,
        to: NamedAppend<'_>,
        message: &NewMessage,
    ) -> Result<Option<(MailboxKey, AppendUid, UidSet)>> {
        let NamedAppend { account, name, limits, open, claims_recent } = to;
        let Some(message) = SentMessage::of(message) else { return Ok(None) };
        let action = Action::Append { message, limits, claims_in: open.filter(|_| claims_recent) };
        let change = Change { account, mailbox: Place::Name(name.clone()), action };
        let Some(changed) = self.change_at_leader(change, open).await? else { return Ok(None) };
        let mailbox = MailboxKey { account, mailbox: changed.mailbox };
        let uids: Vec<Uid> = changed.uids.iter().collect();
        let mut recent = UidSet::new();
        if let (Some(former), Some(last)) = (changed.former_mark, uids.last()) {
            let marks = &self.inner.recent;
            let first = Uid::new(marks.learn(mailbox, former));
            marks.learn(mailbox, last.get().saturating_add(1));
            if let Some(first) = first.filter(|first| first <= last) {
                recent.insert_range(first..=*last);
            }
        }
        Ok(Some((mailbox, AppendUid { uid_validity: changed.uid_validity, uids }, recent)))
    }

    #[boxed]
    pub(super) async fn store_at_leader(
        &self,
        key: MailboxKey,
        store: StoreFlags<'_>,
    ) -> Result<Option<StoreFlagsResult>> {
        let action = Action::Store {
            uids: store.uids.clone(),
            change: store.change.clone(),
            unchanged_since: store.unchanged_since.map(|since| since.0),
            own_seen: store.own_seen,
        };
        let change = Change { account: key.account, mailbox: Place::Id(key.mailbox), action };
        let Some(stored) = self.change_at_leader(change, Some(key)).await? else { return Ok(None) };
        let changed = stored.uids.iter().map(|uid| (uid, ModSeq(stored.modseq))).collect();
        Ok(Some(StoreFlagsResult { changed, modified: stored.others }))
    }

    /// The view chooses the messages. If it is out of date, the leader declines.
    #[boxed]
    pub(super) async fn expunge_at_leader(&self, key: MailboxKey, wanted: &UidSet) -> Result<Option<UidSet>> {
        let (uids, chosen_at) = match self.inner.views.find(key).map(|view| view.snapshot()) {
            Some(known) if known.deleted() == 0 => return Ok(None),
            Some(known) => (marked(&known, wanted), Some(known.highest_modseq.0)),
            None => (wanted.clone(), None),
        };
        if !self.calls_leader_for(&uids) {
            return Ok(None);
        }
        let action = Action::Expunge { uids, chosen_at };
        let change = Change { account: key.account, mailbox: Place::Id(key.mailbox), action };
        let Some(expunged) = self.change_at_leader(change, Some(key)).await? else { return Ok(None) };
        note_removal(key, &expunged.uids.iter().collect::<Vec<_>>(), None);
        Ok(Some(expunged.uids))
    }

    pub(super) fn calls_leader_for(&self, uids: &UidSet) -> bool {
        self.calls_leader() && (1..=CALL_MESSAGES).contains(&uids.len())
    }

    fn request(&self, task: Task, open: Option<MailboxKey>) -> Request {
        let view = open.and_then(|key| Some((key, self.inner.views.find(key)?.snapshot().highest_modseq.0)));
        Request { task, wants_reads: self.inner.db.is_remote(), view }
    }

    /// Updates the view of `open` before it returns a result. Other views follow as after a commit of another node.
    async fn change_at_leader(&self, change: Change, open: Option<MailboxKey>) -> Result<Option<Changed>> {
        let db = &self.inner.db;
        let operation = OperationId::random();
        let request = leader_call::encode(&self.request(Task::Change(operation, Box::new(change)), open))?;
        let view = open.and_then(|key| self.inner.views.find(key));
        if let Some(view) = &view {
            view.note_call();
        }
        let changed = match db.call_leader(request, true).await {
            Ok(None) => None,
            Ok(Some(result)) => match leader_call::decode::<Option<Changed>>(&result) {
                Ok(changed) => changed,
                Err(_) => db.settle::<Changed>(operation).await?,
            },
            Err(Error::CommitUnknown) => db.settle::<Changed>(operation).await?,
            Err(error) => return Err(error),
        };
        if changed.is_some()
            && let Some(view) = view
            && let Err(error) = db.optimistic(view.catch_up()).await
        {
            tracing::debug!(%error, ?view, "view update failed");
        }
        Ok(changed)
    }

    /// Makes this store answer the calls of other nodes, whenever its node is a voter.
    pub fn serve_calls(&self) {
        self.inner.db.serve_calls(Arc::new(Handler(Arc::downgrade(&self.inner))));
    }
}

/// The reference is weak, because the engine keeps the handler.
struct Handler(Weak<Inner>);

#[boxed]
impl CallHandler for Handler {
    async fn answer(&self, request: Bytes) -> Result<CallReply> {
        let store = MailStore { inner: self.0.upgrade().ok_or(Error::Closed)? };
        let request: Request = leader_call::decode(&request)?;
        let db = &store.inner.db;
        let changed = match &request.task {
            Task::Change(operation, change) => db.optimistic(store.commit_change(*operation, change)).await?,
            Task::Read(_) => None,
        };
        let is_committed = changed.is_some();
        let reads = db.record_reads(Box::pin(async {
            if request.wants_reads
                && let Err(error) = store.read_for_caller(&request, is_committed).await
            {
                tracing::trace!(%error, "the caller makes the remaining reads");
            }
        }));
        // A commit has confirmed that this node leads.
        let recorded =
            if is_committed { db.optimistic(reads).await.ok() } else { Some(db.command(reads).await?) };
        Ok(CallReply { result: leader_call::encode(&changed).map_err(|_| Error::CommitUnknown)?, recorded })
    }
}

fn declined() -> Error {
    Error::Invalid("the change needs the general way".into())
}

impl MailStore {
    /// Returns `None` if nothing was committed.
    #[boxed]
    async fn commit_change(&self, operation: OperationId, change: &Change) -> Result<Option<Changed>> {
        let db = &self.inner.db;
        let mut first = db.begin();
        first.read_version().await?;
        let Ok(mailbox) = change.find(&mut first).await else { return Ok(None) };
        if let Action::Store { uids, change, unchanged_since, own_seen } = &change.action {
            let unchanged_since = unchanged_since.map(ModSeq);
            let store = StoreFlags { uids, change, unchanged_since, own_seen: *own_seen };
            if let Some(stored) = self.store_with_others(mailbox, store, Some(operation)).await? {
                return Ok(Some(Changed::of_store(mailbox.mailbox, &stored)));
            }
        }
        let source = if let Action::Move { from, .. } = change.action { from } else { mailbox };
        let _turns = self.inner.locks.lock_pair(source, mailbox).await;
        let once = async |tx: &mut Transaction| -> Result<(Option<Changed>, CommitDeltas)> {
            // The caller stores a result of its own if it stops waiting.
            let is_settled = idempotency::load_result::<Option<Changed>>(tx, operation).await?.is_some();
            if is_settled || change.find(tx).await? != mailbox {
                return Err(declined());
            }
            let (changed, deltas) = self.apply_action(tx, mailbox, &change.action).await?;
            if changed.uids.is_empty() {
                return Err(declined());
            }
            let changed = Some(changed);
            let until = tx.now().await?.plus(idempotency::COMMIT_RETENTION);
            idempotency::store_result(tx, operation, until, &changed)?;
            Ok((changed, deltas))
        };
        match self.update_views_after(&[source, mailbox], db.run(once)).await {
            Err(Error::CommitUnknown) => Err(Error::CommitUnknown),
            outcome => Ok(outcome.unwrap_or(None)),
        }
    }

    /// Keeps the result of a STORE for a caller that gets no reply. Fails if that caller has stopped waiting.
    #[boxed]
    pub(super) async fn record_store(
        tx: &mut Transaction,
        operation: OperationId,
        mailbox: MailboxKey,
        stored: &StoreFlagsResult,
    ) -> Result<()> {
        if idempotency::load_result::<Option<Changed>>(tx, operation).await?.is_some() {
            return Err(declined());
        }
        let until = tx.now().await?.plus(idempotency::COMMIT_RETENTION);
        idempotency::store_result(tx, operation, until, &Some(Changed::of_store(mailbox.mailbox, stored)))
    }

    #[boxed]
    async fn apply_action(
        &self,
        tx: &mut Transaction,
        mailbox: MailboxKey,
        action: &Action,
    ) -> Result<(Changed, CommitDeltas)> {
        let counters = read_counters(tx, mailbox).await?;
        let uid_validity = counters.uid_validity;
        let mut changed = Changed::nothing(mailbox.mailbox, uid_validity);
        let (deltas, is_complete) = match action {
            Action::Store { uids, change, unchanged_since, own_seen } => {
                let unchanged_since = unchanged_since.map(ModSeq);
                let store = StoreFlags { uids, change, unchanged_since, own_seen: *own_seen };
                let cursor = MessageCursor::new(mailbox, uids, u32::MAX);
                let ((stored, rest), deltas) = self.store_step(tx, cursor, store).await?;
                changed = Changed::of_store(mailbox.mailbox, &stored);
                (deltas, rest.is_none())
            }
            Action::Expunge { uids, chosen_at } => {
                let cursor = MessageCursor::new(mailbox, uids, counters.uid_next - 1);
                let expunged = self.expunge_batch(tx, cursor, ExpungeFilter::Marked, chosen_at.map(ModSeq));
                let (Some((gone, rest)), deltas) = expunged.await? else { return Err(declined()) };
                changed.uids = gone.into_iter().collect();
                (deltas, rest.is_none())
            }
            Action::Copy { from, uids, limits } => {
                // The read version is not confirmed, so the commit must check that the source is current.
                tx.add_read_conflict(KeyRange::key(&MAILBOX_COUNTERS.key(*from)));
                let cursor = MessageCursor::new(*from, uids, read_counters(tx, *from).await?.uid_next - 1);
                let to = CopyTarget { mailbox, flags: FlagMask::ALL, limits: *limits };
                let (copied, deltas) = self.copy_in(tx, to, cursor).await?;
                changed.add_copies(copied);
                (deltas, true)
            }
            Action::Move { from, uids } => {
                let cursor = MessageCursor::new(*from, uids, read_counters(tx, *from).await?.uid_next - 1);
                let to = CopyTarget { mailbox, flags: FlagMask::ALL, limits: Quota::default() };
                let ((copied, rest), deltas) = self.move_batch(tx, to, cursor, uid_validity).await?;
                changed.add_copies(copied);
                (deltas, rest.is_none())
            }
            Action::Append { message, limits, claims_in } => {
                let messages = [message.received(&self.inner.bodies)];
                let (appended, deltas) =
                    self.append_in(tx, mailbox, (&messages[..], &[][..]), *limits).await?;
                if let Some(last) = appended.uids.last().filter(|_| *claims_in == Some(mailbox)) {
                    let marks = [(mailbox, last.get().saturating_add(1))];
                    changed.former_mark = raise_marks(tx, &marks).await?[0];
                }
                changed.uids = appended.uids.into_iter().collect();
                (deltas, true)
            }
        };
        if is_complete { Ok((changed, deltas)) } else { Err(declined()) }
    }

    /// Makes the reads that the caller is about to make. The first one that exceeds the reply's limit fails.
    #[boxed]
    async fn read_for_caller(&self, request: &Request, is_committed: bool) -> Result<()> {
        let mut tx = self.inner.db.begin();
        if let Some((mailbox, known)) = request.view
            && let Ok(counters) = read_counters(&mut tx, mailbox).await
            && (1..counters.highest_modseq.0).contains(&known)
        {
            read_keywords(&mut tx, mailbox).await?;
            read_changes(&mut tx, mailbox, ModSeq(known), counters.highest_modseq, VIEW_CATCH_UP_COMMITS)
                .await?;
            tx.get_snapshot(&FIRST_RECENT_UIDS.key(mailbox)).await?;
        }
        match &request.task {
            Task::Read(Reading::Changes(_)) => {}
            Task::Read(Reading::Messages(key, wanted)) => self.read_wanted_messages(*key, wanted).await?,
            Task::Read(Reading::Mailbox(account, name)) => {
                let mailbox =
                    MailboxKey { account: *account, mailbox: self.mailbox_id(*account, name).await? };
                read_counters(&mut tx, mailbox).await?;
                tx.get_snapshot(&FIRST_RECENT_UIDS.key(mailbox)).await?;
            }
            Task::Read(Reading::Mailboxes(account, with_counters)) => {
                let (mailboxes, _) = self.names_within(*account, usize::MAX).await?.unwrap_or_default();
                self.accounts_shared_with(*account).await?;
                if *with_counters {
                    let keys: Vec<_> = mailboxes
                        .iter()
                        .map(|one| MailboxKey { account: *account, mailbox: one.id })
                        .collect();
                    self.statuses(&keys).await?;
                }
            }
            Task::Read(Reading::Emails(account, revision)) => {
                self.mailboxes_stamp(*account).await?;
                self.accounts_granting_rights(*account).await?;
                self.read_index_for_caller(*account, *revision).await?;
            }
            // The transaction is dropped. Most declined changes are those that change nothing.
            Task::Change(_, change) if !is_committed && matches!(change.action, Action::Store { .. }) => {
                let mailbox = change.find(&mut tx).await?;
                self.apply_action(&mut tx, mailbox, &change.action).await?;
            }
            Task::Change(..) => {}
        }
        Ok(())
    }

    #[boxed]
    async fn read_wanted_messages(&self, key: MailboxKey, wanted: &WantedMessages) -> Result<()> {
        let WantedMessages { uids, is_range, with_summaries, with_bodies } = wanted;
        let (Some(&first), Some(&last)) = (uids.first(), uids.last()) else { return Ok(()) };
        let mut records: Vec<MessageMetadata> = Vec::new();
        if *is_range {
            let all: Vec<_> = self.records(key.account, key.mailbox, first..=last).try_collect().await?;
            records.extend(all.into_iter().filter(|(uid, _)| uids.contains(uid)).map(|(_, record)| record));
            if *with_summaries {
                let summaries = self.summaries_with_expunged(key.account, key.mailbox, first..=last);
                summaries.try_collect::<Vec<_>>().await?;
            }
        } else {
            let all = self.records_with_expunged(key, uids).await?;
            records.extend(all.into_iter().flatten());
            if *with_summaries {
                self.each_summary_with_expunged(key, uids, |_, _| true).await?;
            }
        }
        if *with_bodies {
            let mut tx = self.inner.db.begin();
            for record in records {
                BodyStore::read_place(&mut tx, record.body).await?;
            }
        }
        Ok(())
    }
}

impl Change {
    async fn find(&self, tx: &mut Transaction) -> Result<MailboxKey> {
        let mailbox = match &self.mailbox {
            Place::Id(mailbox) => *mailbox,
            Place::Name(name) => find_id(tx, self.account, name).await?.ok_or_else(declined)?,
        };
        Ok(MailboxKey { account: self.account, mailbox })
    }
}

impl Changed {
    fn nothing(mailbox: MailboxId, uid_validity: u32) -> Self {
        Self {
            mailbox,
            uid_validity,
            uids: UidSet::new(),
            others: UidSet::new(),
            modseq: 0,
            former_mark: None,
        }
    }

    /// The reply to a STORE needs no UIDVALIDITY.
    fn of_store(mailbox: MailboxId, stored: &StoreFlagsResult) -> Self {
        Self {
            uids: stored.changed.iter().map(|(uid, _)| *uid).collect(),
            others: stored.modified.clone(),
            modseq: stored.changed.first().map_or(0, |(_, modseq)| modseq.0),
            ..Self::nothing(mailbox, 0)
        }
    }

    /// Both lists ascend, so the sets keep their pairs.
    fn add_copies(&mut self, copied: CopyUid) {
        self.uids = copied.target.into_iter().collect();
        self.others = copied.source.into_iter().collect();
    }
}
