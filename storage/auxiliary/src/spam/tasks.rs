//! The learning that is still to do. Each task is a key of its own, so accounts never write the same key.

use bytes::Bytes;
use sterna_storage_kv::key::subspace;
use sterna_storage_kv::range::key_after;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::shards::Shard;
use sterna_storage_kv::{KeyRange, KeyReader, RangeOptions, Transaction};
use sterna_storage_types::{AccountId, DomainId, Result, boxed};

use super::keys;
use super::records::{Learner, MovedMessage, MovesRecord};
use super::sealing::decode;
use super::store::SpamStore;

/// Maximum moved messages of one account that wait to be learned. The earlier ones are left out.
pub const PENDING_MOVES: usize = 500;
/// Tasks that are read at once.
const TASKS_PAGE: usize = 500;

/// What a task asks for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum TaskKind {
    /// Turn the account's moved messages into examples.
    Moves = 0,
    /// Train the account's model.
    Account = 1,
    /// Train the domain's models, because the account's examples have changed.
    Domain = 2,
}

/// A stored task.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Task {
    /// What to do.
    pub kind: TaskKind,
    /// The account that has caused it.
    pub learner: Learner,
    /// Changes whenever the task is written again.
    token: Bytes,
}

impl Task {
    /// Returns the shard that does the task.
    pub fn shard(&self) -> Shard {
        match self.kind {
            TaskKind::Moves | TaskKind::Account => Shard::of_account(self.learner.account),
            TaskKind::Domain => Shard::of_id(&self.learner.domain.0.to_be_bytes()),
        }
    }

    fn key(&self) -> Bytes {
        key(self.kind, self.learner)
    }

    fn read(kind: TaskKind, key: &[u8], token: Bytes) -> Result<Self> {
        let mut key = KeyReader::new(key, subspace::SPAM)?;
        key.fixed::<2>()?;
        Ok(Self {
            kind,
            learner: Learner { domain: DomainId(key.u64()?), account: AccountId(key.u64()?) },
            token,
        })
    }
}

/// `n t kind domain account`
fn key(kind: TaskKind, learner: Learner) -> Bytes {
    keys::tasks().u8(kind as u8).u64(learner.domain.0).u64(learner.account.0).finish()
}

pub(super) fn schedule(tx: &mut Transaction, kind: TaskKind, learner: Learner) {
    tx.set(key(kind, learner), rand::random::<[u8; 8]>().to_vec());
}

async fn read_moves(tx: &mut Transaction, account: AccountId) -> Result<MovesRecord> {
    let value = tx.get(&keys::moves(account)).await?;
    Ok(value.map(|value| decode(&value)).transpose()?.flatten().unwrap_or_default())
}

#[boxed]
impl SpamStore {
    /// Returns the next page of tasks, by kind and then by domain. It is empty at the end.
    pub async fn tasks(&self, after: Option<&Task>) -> Result<Vec<Task>> {
        const KINDS: [TaskKind; 3] = [TaskKind::Moves, TaskKind::Account, TaskKind::Domain];
        let begin = after.map_or_else(|| keys::tasks().finish(), |task| key_after(&task.key()));
        let range = KeyRange::new(begin, keys::tasks().u8(KINDS.len() as u8).finish());
        let options = RangeOptions { limit: Some(TASKS_PAGE), ..RangeOptions::SNAPSHOT };
        let pairs = self.mail.begin().range(range, options).collect().await?;
        let read = |(key, token): (Bytes, Bytes)| {
            Task::read(*KINDS.get(usize::from(*key.get(2)?))?, &key, token).ok()
        };
        Ok(pairs.into_iter().filter_map(read).collect())
    }

    /// Deletes these tasks, except those that were written again after they were read.
    pub async fn finish(&self, tasks: &[Task]) -> Result<()> {
        let keys: Vec<_> = tasks.iter().map(Task::key).collect();
        let finish = async |tx: &mut Transaction| {
            for (task, token) in tasks.iter().zip(tx.get_many(&keys, false).await?) {
                if token.as_ref() == Some(&task.token) {
                    tx.clear(task.key());
                }
            }
            Ok(())
        };
        self.mail.run_idempotent(finish).await
    }

    /// Adds messages to those that the account has to learn.
    pub async fn add_moves(&self, learner: Learner, moved: &[MovedMessage]) -> Result<()> {
        let add = async |tx: &mut Transaction| {
            let mut record = read_moves(tx, learner.account).await?;
            record.messages.retain(|known| !moved.contains(known));
            record.messages.extend(moved);
            record.messages.drain(..record.messages.len().saturating_sub(PENDING_MOVES));
            tx.set(keys::moves(learner.account), record.encode());
            schedule(tx, TaskKind::Moves, learner);
            Ok(())
        };
        self.mail.run_idempotent(add).await
    }

    /// Returns the messages that the account has to learn, in the order of the moves.
    pub async fn moves(&self, account: AccountId) -> Result<Vec<MovedMessage>> {
        Ok(read_moves(&mut self.mail.begin(), account).await?.messages)
    }

    /// Removes messages that the account has learned.
    pub async fn remove_moves(&self, account: AccountId, learned: &[MovedMessage]) -> Result<()> {
        let remove = async |tx: &mut Transaction| {
            let mut record = read_moves(tx, account).await?;
            record.messages.retain(|known| !learned.contains(known));
            match record.messages.is_empty() {
                true => tx.clear(keys::moves(account)),
                false => tx.set(keys::moves(account), record.encode()),
            }
            Ok(())
        };
        self.mail.run_idempotent(remove).await
    }
}
