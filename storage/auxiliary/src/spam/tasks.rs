//! The learning that is still to do.

use bytes::Bytes;
use sterna_storage_kv::mark::Mark;
use sterna_storage_kv::shards::{Shard, ShardKey, ShardSet, TaskLists};
use sterna_storage_kv::{PageOptions, Transaction};
use sterna_storage_types::{AccountId, Result, Timestamp, boxed};

use super::records::{Evidence, Learner, MovedMessage, MovesRecord, TaskKind};
use super::sealing::decode;
use super::store::SpamStore;
use super::tables::{SPAM_MOVES, SPAM_TASKS};

/// Maximum moved, marked or uploaded messages of one account that wait for the spam filter to learn them.
///
/// Past the limit: the earlier ones are not learned, uploads first.
pub const PENDING_MOVES: usize = 500;
/// Tasks that are read at once.
const TASKS_PAGE: usize = 500;

/// A stored task.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Task {
    /// What to do.
    pub kind: TaskKind,
    /// The account that has caused it.
    pub learner: Learner,
    /// For an import, the time from which saved mail is not learned yet.
    pub since: Option<Timestamp>,
    /// Changes whenever the task is written again.
    mark: Mark,
}

/// All tasks of a domain's models have the domain's shard. The others have their account's.
fn locate(key: &[u8], _: &[u8]) -> ShardKey {
    match key.get(2..11) {
        Some([kind, domain @ ..]) if *kind == TaskKind::Domain as u8 => {
            ShardKey::Number { offset: 3, block_bits: 0, otherwise: Shard::of_id(domain) }
        }
        _ => ShardKey::Account(11),
    }
}

pub(super) fn schedule(tx: &mut Transaction, kind: TaskKind, learner: Learner) {
    SPAM_TASKS.at(kind, learner.domain, learner.account).mark(tx);
}

/// Returns the time in front of the random octets of an import's token. Other tokens have only those.
fn import_time(token: &[u8]) -> Option<Timestamp> {
    let (time, random) = token.split_first_chunk::<8>()?;
    (!random.is_empty()).then(|| Timestamp::from_millis(i64::from_be_bytes(*time)))
}

async fn read_moves(tx: &mut Transaction, account: AccountId) -> Result<Vec<MovedMessage>> {
    let value = tx.get(&SPAM_MOVES.key(account)).await?;
    let record: Option<MovesRecord> = value.map(|value| decode(&value)).transpose()?.flatten();
    Ok(record.unwrap_or_default().into_messages())
}

/// Drops the earliest messages above the limit, uncertain ones first. So an import displaces no report.
fn limit(messages: &mut Vec<MovedMessage>) {
    let mut excess = messages.len().saturating_sub(PENDING_MOVES);
    messages.retain(|message| {
        let is_dropped = excess > 0 && message.evidence != Evidence::Certain;
        excess -= usize::from(is_dropped);
        !is_dropped
    });
    messages.drain(..excess);
}

#[boxed]
impl SpamStore {
    /// Returns the list that [`Self::tasks`] reads.
    pub fn task_lists(&self) -> TaskLists {
        TaskLists::new(&self.mail, &[SPAM_TASKS.all()])
    }

    /// Returns the next tasks of these shards, by kind and then by domain. Also returns the value of `from` for the
    /// next page, unless this is the last.
    pub async fn tasks(&self, shards: ShardSet, from: Option<Bytes>) -> Result<(Vec<Task>, Option<Bytes>)> {
        // The range leaves out the kinds of later releases.
        let range = SPAM_TASKS.prefix().through(TaskKind::Imports).resumed_at(from);
        let page = self.mail.begin().own_page(&range, PageOptions::pairs(TASKS_PAGE), shards, locate).await?;
        let times: Vec<_> = page.pairs.iter().map(|(_, token)| import_time(token)).collect();
        let mut tasks = Vec::with_capacity(times.len());
        for (((kind, domain, account), mark), since) in SPAM_TASKS.marks(page.pairs)?.into_iter().zip(times) {
            tasks.push(Task { kind, learner: Learner { account, domain }, since, mark });
        }
        Ok((tasks, page.rest.into_begin()))
    }

    /// Adds the task to learn the mail that is saved in an account from `since` on. A waiting task keeps its earlier
    /// time.
    pub async fn add_import(&self, learner: Learner, since: Timestamp) -> Result<()> {
        let key = SPAM_TASKS.key(TaskKind::Imports, learner.domain, learner.account);
        let add = async |tx: &mut Transaction| {
            let earlier = tx.get(&key).await?.and_then(|token| import_time(&token));
            let since = earlier.map_or(since, |earlier| earlier.min(since));
            tx.set(key.clone(), [since.as_millis().to_be_bytes(), rand::random::<[u8; 8]>()].concat());
            Ok(())
        };
        self.mail.run_idempotent(add).await
    }

    /// Like [`Self::add_import`], but writes nothing if a waiting task covers that mail, as it does for most steps of an
    /// import.
    pub async fn ensure_import(&self, learner: Learner, since: Timestamp) -> Result<()> {
        let key = SPAM_TASKS.key(TaskKind::Imports, learner.domain, learner.account);
        let token = self.mail.begin().get_snapshot(&key).await?;
        if token.and_then(|token| import_time(&token)).is_some_and(|earlier| earlier <= since) {
            return Ok(());
        }
        self.add_import(learner, since).await
    }

    /// Adds a task.
    pub async fn add_task(&self, kind: TaskKind, learner: Learner) -> Result<()> {
        let add = async |tx: &mut Transaction| {
            schedule(tx, kind, learner);
            Ok(())
        };
        self.mail.run_idempotent(add).await
    }

    /// Deletes these tasks, except those that were written again after they were read.
    pub async fn finish(&self, tasks: &[Task]) -> Result<()> {
        let marks: Vec<Mark> = tasks.iter().map(|task| task.mark.clone()).collect();
        self.mail.unmark(&marks).await
    }

    /// Adds messages to those that the account has to learn.
    pub async fn add_moves(&self, learner: Learner, moved: &[MovedMessage]) -> Result<()> {
        let add = async |tx: &mut Transaction| {
            let mut messages = read_moves(tx, learner.account).await?;
            messages.retain(|known| !moved.contains(known));
            messages.extend(moved);
            limit(&mut messages);
            SPAM_MOVES.at(learner.account).set(tx, &MovesRecord::new(messages));
            schedule(tx, TaskKind::Moves, learner);
            Ok(())
        };
        self.mail.run_idempotent(add).await
    }

    /// Returns the messages that the account has to learn, in the order of the moves.
    pub async fn moves(&self, account: AccountId) -> Result<Vec<MovedMessage>> {
        read_moves(&mut self.mail.begin(), account).await
    }

    /// Removes messages that the account has learned.
    pub async fn remove_moves(&self, account: AccountId, learned: &[MovedMessage]) -> Result<()> {
        let remove = async |tx: &mut Transaction| {
            let mut messages = read_moves(tx, account).await?;
            messages.retain(|known| !learned.contains(known));
            match messages.is_empty() {
                true => SPAM_MOVES.at(account).clear(tx),
                false => SPAM_MOVES.at(account).set(tx, &MovesRecord::new(messages)),
            }
            Ok(())
        };
        self.mail.run_idempotent(remove).await
    }
}
