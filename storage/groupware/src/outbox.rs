//! The outbox: tasks that are committed with the change that causes them. A node claims the first task of a lane for a
//! while. Two nodes can still work on one task, but only the last claim can record progress or finish it.

use std::collections::{BTreeSet, HashSet};
use std::time::Duration;

use bytes::Bytes;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::shards::{ShardKey, ShardPager, ShardSet, TaskLists};
use sterna_storage_kv::{PageOptions, Pager, Transaction};
use sterna_storage_mail::mailstore::INVITATION_NOTES;
use sterna_storage_types::{AccountId, Error, MailboxId, OperationId, Result, Timestamp, Uid, boxed};

use crate::home::{Home, HomeEdit};
use crate::model::{Lane, check_size};
use crate::records::{LaneRecord, TaskRecord};
use crate::store::{Edit, GroupwareStore};
use crate::tables::{SCHEDULING_LANES, SCHEDULING_TASKS};

/// Maximum size of the scheduling messages of one change, which are the payload of a task. With an object of
/// the largest size it fits into one transaction.
///
/// Past the limit: the change is refused.
pub const TASK_OCTETS: usize = 5 << 20;
/// Maximum size of the progress of a task.
pub const PROGRESS_OCTETS: usize = 64 << 10;
/// Maximum changes of an account whose scheduling messages wait to be sent. They are the tasks of one lane.
/// They count in no quota.
///
/// Past the limit: further changes get a temporary error.
const LANE_TASKS: u64 = 10_000;
/// Maximum size of the scheduling messages of an account that wait to be sent.
///
/// Past the limit: further changes get a temporary error.
const LANE_OCTETS: u64 = 256 << 20;
/// Maximum changes of an account whose scheduling messages wait for a retry, without holding up later ones.
///
/// Past the limit: the next change that fails for a recipient holds up the later ones.
const DEFERRED_TASKS: u64 = 500;
/// How long a claim lasts after it was made, or after the last progress.
const CLAIM_LIFETIME: Duration = Duration::from_secs(20);
/// Tasks or notes of a deleted account that one transaction discards.
const DISCARDED_PAGE: PageOptions = PageOptions::pairs(50);

/// A claimed task.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Task {
    /// The account that has it.
    pub account: AccountId,
    /// Its lane.
    pub lane: Lane,
    /// What [`HomeEdit::add_task`] has returned.
    pub number: u64,
    /// Random, and the same in each attempt and after a merge. The ids of its steps can be derived from it.
    pub id: OperationId,
    /// The time since it was added.
    pub age: Duration,
    /// The number of its claims, with this one.
    pub attempts: u32,
    /// The delivered message that has caused it, if any. The payload is then the note of the delivery.
    pub message: Option<(MailboxId, Uid)>,
    /// What to do. It is empty if the task is damaged.
    pub payload: Bytes,
    /// What earlier attempts have recorded; empty at first.
    pub progress: Bytes,
    claim: u64,
}

/// A task with all that is stored about it.
pub(crate) struct StoredTask {
    pub(crate) id: OperationId,
    pub(crate) created: Timestamp,
    pub(crate) message: Option<(MailboxId, Uid)>,
    pub(crate) payload: Bytes,
    pub(crate) progress: Bytes,
}

impl Home<'_> {
    #[boxed]
    pub(crate) async fn stored_task(&mut self, lane: Lane, number: u64) -> Result<Option<StoredTask>> {
        let account = self.account.id;
        let Some(record) = SCHEDULING_TASKS.at(account, lane, number).get(self.tx).await? else {
            return Ok(None);
        };
        let TaskRecord { id, created, size_octets, message, sealed } = record;
        let progress = self.keys.unseal(&SCHEDULING_TASKS.key(account, lane, number), &sealed)?;
        let progress = Bytes::copy_from_slice(progress.expose());
        let payload = self.read_pieces(number, size_octets).await?;
        let payload = payload.ok_or(Error::Corrupt("a scheduling task has no payload".into()))?;
        Ok(Some(StoredTask { id, created, message, payload, progress }))
    }
}

#[boxed]
impl HomeEdit<'_> {
    /// Adds a task at the end of a lane, and returns its number. Fails with `Overloaded` if the lane is full, or with
    /// `TooLarge`.
    pub async fn add_task(&mut self, lane: Lane, payload: Bytes) -> Result<u64> {
        check_size("a scheduling message", payload.len(), TASK_OCTETS)?;
        let state = self.lane_state(lane).await?;
        if state.tasks >= LANE_TASKS || state.octets >= LANE_OCTETS {
            return Err(Error::Overloaded("too many scheduling messages of the account wait".into()));
        }
        let task = self.new_task(None, payload);
        self.append_task(lane, &task).await
    }

    /// Records the progress of a task, and prolongs its claim. Fails with `Changed` if the claim is lost.
    pub async fn save_progress(&mut self, task: &Task, progress: &[u8]) -> Result<()> {
        check_size("the progress of a task", progress.len(), PROGRESS_OCTETS)?;
        let (mut state, mut record) = self.claimed(task).await?;
        record.sealed = self.keys.seal(&SCHEDULING_TASKS.key(task.account, task.lane, task.number), progress);
        SCHEDULING_TASKS.at(task.account, task.lane, task.number).set(self.home.tx, &record);
        state.blocked_until = Some(self.now.plus(CLAIM_LIFETIME));
        SCHEDULING_LANES.at(task.account, task.lane).set(self.home.tx, &state);
        self.save_keys();
        Ok(())
    }

    /// Removes a task, so that the next one is due. Fails with `Changed` if the claim is lost.
    pub async fn finish_task(&mut self, task: &Task) -> Result<()> {
        let (state, record) = self.claimed(task).await?;
        self.remove_task(task.lane, state, task.number, &record);
        Ok(())
    }

    /// See [`GroupwareStore::defer`]. The task keeps its number, and so its pieces and its place in the order.
    async fn defer(&mut self, task: &Task, progress: &[u8], delay: Duration) -> Result<bool> {
        check_size("the progress of a task", progress.len(), PROGRESS_OCTETS)?;
        let mut deferred = self.lane_state(Lane::Retry).await?;
        if deferred.tasks >= DEFERRED_TASKS || deferred.octets >= LANE_OCTETS {
            return Ok(false);
        }
        let (state, mut record) = self.claimed(task).await?;
        self.unlist_task(task.lane, state, task.number, &record);
        let key = SCHEDULING_TASKS.key(task.account, Lane::Retry, task.number);
        record.sealed = self.keys.seal(&key, progress);
        self.home.tx.set(key, record.encode());
        if deferred.tasks == 0 {
            deferred.blocked_until = Some(self.now.plus(delay));
        }
        deferred.tasks += 1;
        deferred.octets += record.size_octets as u64;
        SCHEDULING_LANES.at(task.account, Lane::Retry).set(self.home.tx, &deferred);
        self.save_keys();
        Ok(true)
    }

    /// Returns the state of a lane. If its record is damaged, the tasks are counted again, without their sizes.
    async fn lane_state(&mut self, lane: Lane) -> Result<LaneRecord> {
        let account = self.account.id;
        match SCHEDULING_LANES.at(account, lane).get(self.home.tx).await {
            Err(Error::Corrupt(_)) => {}
            state => return Ok(state?.unwrap_or_default()),
        }
        let mut state = LaneRecord::default();
        let mut tasks = Pager::new(SCHEDULING_TASKS.of(account).and(lane).range(), PageOptions::pairs(1_000));
        while let Some(pairs) = tasks.next_in(self.home.tx).await? {
            state.tasks += pairs.len() as u64;
        }
        Ok(state)
    }

    pub(crate) fn new_task(&self, message: Option<(MailboxId, Uid)>, payload: Bytes) -> StoredTask {
        let id = OperationId::derived(&[&self.seed.to_be_bytes(), &self.new_id().to_be_bytes()]);
        StoredTask { id, created: self.now, message, payload, progress: Bytes::new() }
    }

    pub(crate) async fn append_task(&mut self, lane: Lane, task: &StoredTask) -> Result<u64> {
        let account = self.account.id;
        let mut state = self.lane_state(lane).await?;
        state.tasks += 1;
        state.octets += task.payload.len() as u64;
        SCHEDULING_LANES.at(account, lane).set(self.home.tx, &state);
        let number = self.next_sequence();
        let sealed = self.keys.seal(&SCHEDULING_TASKS.key(account, lane, number), &task.progress);
        let StoredTask { id, created, message, .. } = *task;
        let record = TaskRecord { id, created, size_octets: task.payload.len(), message, sealed };
        SCHEDULING_TASKS.at(account, lane, number).set(self.home.tx, &record);
        self.write_pieces(number, &task.payload);
        self.save();
        Ok(number)
    }

    async fn claimed(&mut self, task: &Task) -> Result<(LaneRecord, TaskRecord)> {
        if task.account != self.account.id {
            return Err(Error::Invalid("the task is of another account".into()));
        }
        let state = SCHEDULING_LANES.at(task.account, task.lane).get(self.home.tx).await?;
        let record = SCHEDULING_TASKS.at(task.account, task.lane, task.number).get(self.home.tx).await?;
        state.filter(|state| state.claim == task.claim).zip(record).ok_or(Error::Changed("the task".into()))
    }

    /// Removes a task. Returns the new state of its lane.
    fn remove_task(&mut self, lane: Lane, state: LaneRecord, number: u64, record: &TaskRecord) -> LaneRecord {
        self.clear_pieces(number, record.size_octets);
        self.unlist_task(lane, state, number, record)
    }

    /// Like [`Self::remove_task`], but keeps the payload.
    fn unlist_task(&mut self, lane: Lane, state: LaneRecord, number: u64, record: &TaskRecord) -> LaneRecord {
        let account = self.account.id;
        SCHEDULING_TASKS.at(account, lane, number).clear(self.home.tx);
        let octets = state.octets.saturating_sub(record.size_octets as u64);
        let state = LaneRecord {
            tasks: state.tasks.saturating_sub(1),
            octets,
            last: state.last,
            ..LaneRecord::default()
        };
        match state.tasks {
            0 => SCHEDULING_LANES.at(account, lane).clear(self.home.tx),
            _ => SCHEDULING_LANES.at(account, lane).set(self.home.tx, &state),
        }
        state
    }

    /// Turns the oldest note of a delivery into a task. Returns whether there was one.
    async fn adopt_note(&mut self) -> Result<bool> {
        let notes = INVITATION_NOTES.of(self.account.id).range();
        let page = self.home.tx.page(&notes, PageOptions::pairs(1).conflicting()).await?;
        let Some((key, note)) = page.pairs.into_iter().next() else { return Ok(false) };
        let (_, created, mailbox, uid) = INVITATION_NOTES.parse(&key)?;
        self.home.tx.clear(key);
        let task = StoredTask { created, ..self.new_task(Some((mailbox, uid)), note) };
        self.append_task(Lane::Incoming, &task).await.map(|_| true)
    }

    async fn claim(&mut self, lane: Lane) -> Result<Option<Task>> {
        let account = self.account.id;
        let row = SCHEDULING_LANES.at(account, lane);
        let has_task =
            row.exists(self.home.tx).await? || (lane == Lane::Incoming && self.adopt_note().await?);
        if !has_task {
            return Ok(None);
        }
        let mut state = self.lane_state(lane).await?;
        if state.blocked_until.is_some_and(|until| until > self.now) {
            return Ok(None);
        }
        let mut next = task_after(self.home.tx, account, lane, state.last).await?;
        if next.is_none() {
            next = task_after(self.home.tx, account, lane, 0).await?;
        }
        let number = next.unwrap_or(0);
        state.last = if lane == Lane::Retry { number } else { 0 };
        let stored = match self.stored_task(lane, number).await {
            Err(Error::Corrupt(_)) => Some(self.empty_task(lane, number)),
            stored => stored?,
        };
        let Some(StoredTask { id, created, message, payload, progress }) = stored else {
            row.clear(self.home.tx);
            return Ok(None);
        };
        state.blocked_until = Some(self.now.plus(CLAIM_LIFETIME));
        state.claim = self.seed;
        state.attempts = state.attempts.saturating_add(1);
        row.set(self.home.tx, &state);
        let LaneRecord { attempts, claim, .. } = state;
        let age = self.now.since(created);
        Ok(Some(Task { account, lane, number, id, age, attempts, message, payload, progress, claim }))
    }

    /// Replaces a damaged task by an empty one, which its worker can report and finish. Its size counts until the lane
    /// is empty.
    fn empty_task(&mut self, lane: Lane, number: u64) -> StoredTask {
        let account = self.account.id;
        let task = self.new_task(None, Bytes::new());
        let sealed = self.keys.seal(&SCHEDULING_TASKS.key(account, lane, number), &[]);
        let record = TaskRecord { id: task.id, created: task.created, size_octets: 0, message: None, sealed };
        SCHEDULING_TASKS.at(account, lane, number).set(self.home.tx, &record);
        self.clear_pieces(number, TASK_OCTETS);
        self.save_keys();
        task
    }

    /// Removes the first tasks of a lane.
    async fn discard(&mut self, lane: Lane) -> Result<()> {
        let account = self.account.id;
        let mut state = self.lane_state(lane).await?;
        let page = self.home.tx.page(&SCHEDULING_TASKS.of(account).and(lane).range(), DISCARDED_PAGE).await?;
        for ((.., number), record) in SCHEDULING_TASKS.entries(&page.pairs)? {
            state = self.remove_task(lane, state, number, &record);
        }
        Ok(())
    }
}

/// Returns the number of a lane's first task after the one with the number `last`.
async fn task_after(tx: &mut Transaction, account: AccountId, lane: Lane, last: u64) -> Result<Option<u64>> {
    let page =
        tx.page(&SCHEDULING_TASKS.of(account).and(lane).after(Some(last)), PageOptions::pairs(1)).await?;
    Ok(SCHEDULING_TASKS.keys(&page.pairs)?.first().map(|(.., number)| *number))
}

/// Claims a task. A deleted account sends and receives nothing more (invariant I13).
async fn claim_or_discard(
    edit: Edit<'_>,
    tx: &mut Transaction,
    account: AccountId,
    lane: Lane,
) -> Result<Option<Task>> {
    let is_purged = match edit.open_retained(tx, account).await {
        Ok(mut home) if !home.account.is_closed => return home.claim(lane).await,
        Ok(mut home) => home.discard(lane).await.map(|()| false)?,
        Err(Error::NotFound(_)) => true,
        Err(error) => return Err(error),
    };
    if is_purged {
        SCHEDULING_LANES.at(account, lane).clear(tx);
    }
    for (key, _) in tx.page(&INVITATION_NOTES.of(account).range(), DISCARDED_PAGE).await?.pairs {
        tx.clear(key);
    }
    Ok(None)
}

#[boxed]
impl GroupwareStore {
    /// Returns the lists that [`Self::due_lanes`] reads.
    pub fn lane_lists(&self) -> TaskLists {
        TaskLists::new(self.mail.database(), &[SCHEDULING_LANES.all(), INVITATION_NOTES.all()])
    }

    /// Returns the lanes in these shards that have a task to claim, and whether others are blocked for a while.
    pub async fn due_lanes(&self, shards: ShardSet) -> Result<(Vec<(AccountId, Lane)>, bool)> {
        let database = self.mail.database();
        let now = database.now().await?;
        let mut due = BTreeSet::new();
        let mut blocked = HashSet::new();
        let pager = |list| ShardPager::new(list, PageOptions::pairs(1_000), |_, _| ShardKey::Account(2));
        let mut lanes = pager(SCHEDULING_LANES.all());
        while let Some(pairs) = lanes.next(database, shards).await? {
            for (key, value) in pairs {
                let lane = SCHEDULING_LANES.parse(&key)?;
                // The next claim replaces a damaged record.
                let state = LaneRecord::decode(&value).unwrap_or_default();
                match state.blocked_until.is_some_and(|until| until > now) {
                    true => blocked.insert(lane),
                    false => due.insert(lane),
                };
            }
        }
        let mut notes = pager(INVITATION_NOTES.all());
        while let Some(pairs) = notes.next(database, shards).await? {
            let accounts: Vec<_> =
                INVITATION_NOTES.keys(&pairs)?.into_iter().map(|(account, ..)| account).collect();
            notes.rest.begin = notes.rest.begin.max(INVITATION_NOTES.after(accounts.last().copied()).begin);
            due.extend(accounts.into_iter().map(|account| (account, Lane::Incoming)));
        }
        Ok((due.into_iter().filter(|lane| !blocked.contains(lane)).collect(), !blocked.is_empty()))
    }

    /// Claims the first task of a lane. Returns `None` if there is none, or if it is claimed or waits for a retry.
    pub async fn claim(&self, account: AccountId, lane: Lane) -> Result<Option<Task>> {
        let edit = self.edit();
        edit.run(async |tx| claim_or_discard(edit, tx, account, lane).await).await
    }

    /// Returns whether a task is still to do.
    pub async fn has_task(&self, account: AccountId, lane: Lane, number: u64) -> Result<bool> {
        SCHEDULING_TASKS.at(account, lane, number).exists(&mut self.begin()).await
    }

    /// Like [`HomeEdit::save_progress`], in a commit of its own.
    pub async fn save_progress(&self, task: &Task, progress: &[u8]) -> Result<()> {
        let edit = self.edit();
        edit.run(async |tx| edit.open(tx, task.account).await?.save_progress(task, progress).await).await
    }

    /// Like [`HomeEdit::finish_task`], in a commit of its own.
    pub async fn finish_task(&self, task: &Task) -> Result<()> {
        let edit = self.edit();
        edit.run(async |tx| edit.open(tx, task.account).await?.finish_task(task).await).await
    }

    /// Records the progress of an outgoing task, and moves it to [`Lane::Retry`], so that the next one is due. Returns
    /// `false`, and does nothing, if it cannot move. Fails with `Changed` if the claim is lost.
    pub async fn defer(&self, task: &Task, progress: &[u8], delay: Duration) -> Result<bool> {
        if task.lane != Lane::Outgoing {
            return Ok(false);
        }
        let edit = self.edit();
        edit.run(async |tx| edit.open(tx, task.account).await?.defer(task, progress, delay).await).await
    }

    /// Calls `visit` with the progress of each deferred task that is older than this one.
    pub async fn deferred_before(&self, task: &Task, visit: &mut (dyn FnMut(&[u8]) + Send)) -> Result<()> {
        let mut tx = self.begin();
        if !SCHEDULING_LANES.at(task.account, Lane::Retry).exists(&mut tx).await? {
            return Ok(());
        }
        let home = self.open(&mut tx, task.account).await?;
        let earlier = SCHEDULING_TASKS.of(task.account).and(Lane::Retry).before(task.number);
        let mut pager = Pager::new(earlier, PageOptions::pairs(50));
        while let Some(pairs) = pager.next_in(home.tx).await? {
            for (key, value) in pairs {
                // The next claim of a damaged task discards it.
                let progress = TaskRecord::decode(&value).and_then(|one| home.keys.unseal(&key, &one.sealed));
                if let Ok(progress) = progress {
                    visit(progress.expose());
                }
            }
        }
        Ok(())
    }

    /// Ends a claim, unless it is lost already. The lane then waits for `delay`; that of deferred tasks only after its
    /// last one has had its turn.
    pub async fn retry_later(&self, task: &Task, delay: Duration) -> Result<()> {
        let release = async |tx: &mut Transaction| {
            let row = SCHEDULING_LANES.at(task.account, task.lane);
            if let Some(state) = row.get(tx).await?.filter(|state| state.claim == task.claim) {
                let until = tx.now().await?.plus(delay);
                let goes_on = task.lane == Lane::Retry
                    && task_after(tx, task.account, task.lane, task.number).await?.is_some();
                let blocked_until = (!delay.is_zero() && !goes_on).then_some(until);
                row.set(tx, &LaneRecord { blocked_until, claim: 0, ..state });
            }
            Ok(())
        };
        self.mail.database().run_idempotent(release).await
    }
}
