//! Reads that a transaction has announced. They travel with its next read, and their answers wait here until
//! the transaction asks for them.

use std::collections::{HashMap, VecDeque};

use bytes::Bytes;

use crate::engine::{Answer, READ_BATCH, READ_BATCH_OCTETS, Read};
use crate::range::KeyRange;

/// The announced reads of a transaction.
#[derive(Default)]
pub(crate) struct ReadAhead {
    /// In the order of their announcement. A read without a slot is no longer wanted.
    unsent: VecDeque<Read>,
    /// `None` until the answer has arrived.
    slots: HashMap<Target, Option<Answer>>,
    /// Size of the answers in `slots`.
    octets: usize,
}

/// What a read asks for, apart from its limits.
#[derive(PartialEq, Eq, Hash)]
enum Target {
    Key(Bytes),
    Range { range: KeyRange, reverse: bool },
}

impl Target {
    fn of(read: &Read) -> Self {
        match read {
            Read::Key(key) => Self::Key(key.clone()),
            Read::Range(range, limit) => Self::Range { range: range.clone(), reverse: limit.reverse },
        }
    }
}

impl ReadAhead {
    pub(crate) fn announce(&mut self, read: Read) {
        self.slots.entry(Target::of(&read)).or_insert_with(|| {
            self.unsent.push_back(read);
            None
        });
    }

    /// Takes the answer to `read`. If it has not arrived, returns the batch to send, with `read` first.
    pub(crate) fn take(&mut self, read: Read) -> Result<Answer, Vec<Read>> {
        let is_full = self.octets >= READ_BATCH_OCTETS;
        match self.slots.remove(&Target::of(&read)) {
            Some(Some(answer)) => {
                self.octets -= answer.octets();
                return Ok(answer);
            }
            // The transaction has passed over the answers that still wait.
            Some(None) if is_full => {
                self.slots.retain(|_, answer| answer.is_none());
                self.octets = 0;
            }
            None if is_full => return Err(vec![read]),
            _ => {}
        }
        let mut batch = vec![read];
        while batch.len() < READ_BATCH
            && let Some(next) = self.unsent.pop_front()
        {
            if matches!(self.slots.get(&Target::of(&next)), Some(None)) {
                batch.push(next);
            }
        }
        Err(batch)
    }

    /// Keeps the answers to a batch, except the first one, which it returns. Reads without an answer are sent
    /// again with the next batch.
    pub(crate) fn answered(&mut self, batch: Vec<Read>, answers: Vec<Answer>) -> Option<Answer> {
        let mut answers = answers.into_iter();
        let first = answers.next();
        let mut reads = batch.into_iter().skip(1);
        for (answer, read) in answers.zip(reads.by_ref()) {
            if let Some(slot @ None) = self.slots.get_mut(&Target::of(&read)) {
                self.octets += answer.octets();
                *slot = Some(answer);
            }
        }
        reads.rev().for_each(|read| self.unsent.push_front(read));
        first
    }
}

#[cfg(test)]
mod tests {
    use sterna_storage_types::Error;

    use super::*;
    use crate::testing::distant::DistantEngine;
    use crate::{Database, RangeOptions};

    fn key(number: usize) -> Bytes {
        format!("k{number:04}").into()
    }

    async fn fill(database: &Database, keys: usize, octets: usize) {
        let mut tx = database.begin();
        (0..keys).for_each(|number| tx.set(key(number), vec![number as u8; octets]));
        tx.commit().await.expect("commits");
    }

    #[tokio::test]
    async fn announced_reads_travel_with_first_read() {
        let engine = DistantEngine::new();
        let database = Database::new(engine.clone());
        fill(&database, 100, 1).await;
        engine.take_round_trips();
        let mut tx = database.begin();
        tx.read_ahead(|| (0..100).map(key));
        tx.read_ahead(|| [Read::range(KeyRange::prefix(b"k"))]);
        tx.set(key(0), "own");
        for number in (1..100).rev() {
            assert_eq!(tx.get(&key(number)).await.expect("reads").as_deref(), Some(&[number as u8][..]));
        }
        let two = RangeOptions { limit: Some(2), ..RangeOptions::default() };
        let pairs = tx.range(KeyRange::prefix(b"k"), two).collect().await.expect("reads");
        assert_eq!(pairs, [(key(0), "own".into()), (key(1), vec![1].into())]);
        assert_eq!(engine.take_round_trips(), 2);
        fill(&database, 100, 2).await;
        assert!(matches!(tx.commit().await, Err(Error::Conflict)));
    }

    #[tokio::test]
    async fn unread_announcement_causes_no_conflict() {
        let database = Database::new(DistantEngine::new());
        let mut tx = database.begin();
        tx.read_ahead(|| [key(0)]);
        assert_eq!(tx.get(b"other").await.expect("reads"), None);
        fill(&database, 1, 1).await;
        tx.set("other", "value");
        tx.commit().await.expect("commits");
    }

    #[tokio::test]
    async fn large_answers_come_in_several_batches() {
        let engine = DistantEngine::new();
        let database = Database::new(engine.clone());
        fill(&database, 256, READ_BATCH_OCTETS / 64).await;
        engine.take_round_trips();
        let keys: Vec<_> = (0..256).map(key).collect();
        let values = database.begin().get_many(&keys, true).await.expect("reads");
        assert!(values.iter().flatten().map(|value| value[0]).eq(0..=255));
        assert_eq!(engine.take_round_trips(), 1 + 4);
    }
}
