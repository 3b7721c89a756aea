//! Adds steps in batches, and reads the steps of a message.

use std::borrow::Cow;
use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::{Database, RangeOptions, VALUE_OCTETS};
use sterna_storage_types::{Error, QueueId, Result, Timestamp, boxed};

use super::log::{AUDIT, Log, TRACE, period_of};
use super::step::{Step, StoredSteps, Term, TracedSteps};
use super::tables::Period;
use crate::subscribers::has_subscribers;

/// Maximum search terms of a message in one batch: sender, Message-ID, and the first recipients. A queue entry of
/// a group has 500 members, each of which may be in another domain.
const TRACE_TERMS: usize = 1100;
/// Maximum trace records that are read for one message. A message that is retried for five days has about 40
/// records.
pub(super) const TRACE_RECORDS_PER_MESSAGE: usize = 1000;

/// The trace of all messages. Cheap to clone.
#[derive(Clone)]
pub struct TraceStore {
    pub(super) database: Database,
    pub(super) log: &'static Log,
    /// The last result of [`Self::next_id`].
    last_id: Arc<Mutex<Option<QueueId>>>,
}

/// One write of a batch.
struct Write {
    key: Bytes,
    value: Bytes,
}

#[boxed]
impl TraceStore {
    /// Creates a store for the message trace in this database.
    pub fn new(database: Database) -> Self {
        Self { database, log: &TRACE, last_id: Arc::default() }
    }

    /// Creates a store for the audit log in this database. The audit log stores each change as one step, and
    /// gives each change a separate id.
    pub fn audit(database: Database) -> Self {
        Self { database, log: &AUDIT, last_id: Arc::default() }
    }

    /// Returns an id with the current time. Within one millisecond, the ids of this store and its clones sort
    /// in the order of the calls. Those of [`QueueId::new`] sort randomly.
    pub fn next_id(&self) -> QueueId {
        let mut last_id = self.last_id.lock();
        let now = Timestamp::now();
        let id = last_id.filter(|id| id.time() == now).map_or_else(|| QueueId::new(now), QueueId::successor);
        *last_id = Some(id);
        id
    }

    /// See [`Database::batch_limit`].
    pub fn batch_limit(&self, usual: usize) -> usize {
        self.database.batch_limit(usual)
    }

    /// Adds steps in one transaction. The caller limits the batch to `TRACE_BATCH_OCTETS`. If the
    /// steps of one message in the batch exceed `VALUE_OCTETS`, they are dropped.
    pub async fn add(&self, batch: &[TracedSteps]) -> Result<()> {
        let mut entries: Vec<&TracedSteps> = batch.iter().collect();
        entries.sort_by_key(|traced| traced.id);
        let mut periods: BTreeMap<Period, Vec<Write>> = BTreeMap::new();
        for message in entries.chunk_by(|one, other| one.id == other.id) {
            self.encode(message, periods.entry(period_of(message[0].id)).or_default());
        }
        for writes in periods.values_mut() {
            // A message often has a term twice, because its sender is also its author.
            writes.sort_unstable_by(|one, other| one.key.cmp(&other.key));
            writes.dedup_by(|one, other| one.key == other.key);
        }
        // A repeated commit writes the same keys. Only the period's size counter may then be too high, which
        // does no harm.
        let add = self.database.run_idempotent(async |tx| {
            let now = tx.now().await?;
            if has_subscribers(tx).await? {
                let fed = periods.values().flatten().filter_map(|write| self.log.in_feed(&write.key));
                fed.for_each(|row| row.set(tx, &()));
            }
            for (period, writes) in &periods {
                let octets: usize = writes.iter().map(|write| write.key.len() + write.value.len()).sum();
                self.log.grow(tx, *period, now, octets);
                writes.iter().for_each(|write| tx.set(write.key.clone(), write.value.clone()));
            }
            Ok(())
        });
        add.await
    }

    /// Adds the writes for a batch's entries of one message.
    fn encode(&self, message: &[&TracedSteps], writes: &mut Vec<Write>) {
        let id = message[0].id;
        let steps: Vec<_> = message.iter().flat_map(|traced| &traced.steps).map(Cow::Borrowed).collect();
        let at = steps.first().map_or_else(|| id.time(), |first| first.at);
        let has_steps = !steps.is_empty();
        let value = StoredSteps { steps }.encode();
        if has_steps && value.len() <= VALUE_OCTETS {
            writes.push(Write { key: self.log.steps_of(id).and(at).and(rand::random::<u32>()).key(), value });
        }
        let mut known = HashSet::new();
        let terms = message.iter().flat_map(|traced| &traced.terms).filter(|term| known.insert(*term));
        let (mut parties, mut others): (Vec<_>, Vec<_>) =
            terms.partition(|term| matches!(term, Term::Party(_)));
        others.truncate(TRACE_TERMS);
        let recipients = others.iter().filter_map(|term| match term {
            Term::Recipient(text) => Some(text),
            _ => None,
        });
        let recipients: HashSet<&String> = recipients.collect();
        parties.retain(|term| !matches!(term, Term::Party(text) if recipients.contains(text)));
        for term in others.into_iter().chain(parties) {
            writes.push(Write { key: self.log.term(term.hash(), id), value: Bytes::new() });
        }
    }

    /// Returns the steps of a message, in order. Fails with `NotFound` if there are none.
    pub async fn steps(&self, id: QueueId) -> Result<Vec<Step>> {
        let options = RangeOptions {
            snapshot: true,
            limit: Some(TRACE_RECORDS_PER_MESSAGE),
            ..RangeOptions::default()
        };
        let pairs = self.database.begin().range(self.log.steps_of(id).range(), options).collect().await?;
        let mut steps = Vec::new();
        for (_, value) in &pairs {
            steps.extend(StoredSteps::decode(value)?.steps.into_iter().map(Cow::into_owned));
        }
        if steps.is_empty() {
            return Err(Error::NotFound(format!("trace of message {id}").into()));
        }
        // `accepted` is recorded after the steps that are part of accepting, and can have the same millisecond.
        steps.sort_by_key(|step: &Step| (step.at, step.name != "accepted"));
        Ok(steps)
    }

    /// Returns the time on the store clock, which decides when old steps are deleted.
    pub async fn now(&self) -> Result<Timestamp> {
        self.database.now().await
    }
}
