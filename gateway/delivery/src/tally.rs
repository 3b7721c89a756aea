//! Counts mail for the statistics. A node counts in memory, and adds its sums to the store every few seconds,
//! so that no message waits for a commit.

use std::collections::{HashMap, VecDeque};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::Mutex;
use sterna_gateway_smtp::codec::{MailDomain, SmtpAddress};
use sterna_storage_auxiliary::statistics::{Measure, Observation, Resolution, StatisticsStore, Subject};
use sterna_storage_directory::Directory;
use sterna_storage_kv::shards::{FailureLog, Outcome, Shards, Work, Worker};
use sterna_storage_types::{AccountId, DomainId, DomainName, OperationId, Result, Timestamp, boxed};
use tokio::time::Instant;

/// Interval at which counts are stored. A crash loses the counts of the last interval.
const WRITE_INTERVAL: Duration = Duration::from_secs(5);
/// Timeout for storing the last counts at shutdown.
const LAST_WRITE_TIMEOUT: Duration = Duration::from_secs(5);
/// Sums in memory above which a further party counts only for the server.
const PENDING_SUMS: usize = 100_000;
/// Maximum counts for domain names, which any client can make up, that wait to be stored in the statistics.
///
/// Past the limit: refusals for further domain names count only in the statistics of the server, until the
/// counts are stored.
const PENDING_NAMED_SUMS: usize = 5_000;
/// Sums in one transaction.
const BATCH_SUMS: usize = 500;
/// How long a batch is retried. The store detects a repeated batch for twice as long.
const BATCH_LIFE: Duration = Duration::from_secs(12 * 60 * 60);

/// Identifies the domain for which something counts. Everything also counts for the server.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Party {
    /// No domain.
    Server,
    /// This domain.
    Domain(DomainId),
    /// The domain of this account.
    Account(AccountId),
    /// The domain that receives the mail for this name, if there is one.
    Name(DomainName),
    /// The same, or the other party if the name is that of another system.
    NameOr(DomainName, Box<Party>),
}

#[boxed]
impl Party {
    /// Returns the party that receives the mail for an address.
    pub fn of_address(address: &SmtpAddress) -> Self {
        match address.domain() {
            MailDomain::Name(name) => Self::Name(name.clone()),
            MailDomain::Literal(_) => Self::Server,
        }
    }

    /// Looks up the domain. Returns `None` if there is none.
    pub async fn domain(&self, directory: &Directory) -> Result<Option<DomainId>> {
        let mut party = self;
        loop {
            let (name, otherwise) = match party {
                Self::Server => return Ok(None),
                Self::Domain(domain) => return Ok(Some(*domain)),
                Self::Account(id) => return Ok(directory.account(*id).await?.map(|account| account.domain)),
                Self::Name(name) => (name, None),
                Self::NameOr(name, otherwise) => (name, Some(otherwise)),
            };
            match (directory.receiving_domain(name).await?, otherwise) {
                (None, Some(otherwise)) => party = otherwise,
                (domain, _) => return Ok(domain.map(|domain| domain.id)),
            }
        }
    }
}

/// Sums by party, start of the hour, and measure.
type Sums = HashMap<(Party, Timestamp, Measure), u64>;

/// Counts mail. Clones share the counts.
#[derive(Clone, Default)]
pub struct Tally(Arc<Inner>);

#[derive(Default)]
struct Inner {
    stores: OnceLock<(StatisticsStore, Directory)>,
    pending: Mutex<Sums>,
}

/// Counts on their way to the store. They are kept outside of futures, which a shutdown drops.
#[derive(Default)]
struct Unstored {
    /// Sums whose domains are being looked up.
    taken: Sums,
    batches: VecDeque<Batch>,
    /// Whether no later attempt follows. A sum whose domain cannot be looked up then counts only for the server.
    is_last: bool,
}

/// The counts of one transaction. Each retry has the same id.
struct Batch {
    operation: OperationId,
    made: Instant,
    counts: Vec<Observation>,
}

struct Writer {
    tally: Tally,
    unstored: Unstored,
}

#[boxed]
impl Work for Writer {
    async fn round(&mut self, _: &Shards) -> Result<Outcome> {
        self.tally.store(&mut self.unstored).await?;
        Ok(Outcome::CAUGHT_UP)
    }

    async fn last_round(&mut self) -> Result<()> {
        self.unstored.is_last = true;
        self.tally.store(&mut self.unstored).await
    }
}

impl Tally {
    /// Sets the stores. Until then counts wait in memory. Only the first call has an effect.
    pub fn connect(&self, store: StatisticsStore, directory: Directory) {
        self.0.stores.get_or_init(|| (store, directory));
    }

    /// Adds to a count of the present hour. Never waits.
    pub(crate) fn count(&self, party: Party, measure: Measure, count: usize) {
        let limit = if matches!(party, Party::Name(_)) { PENDING_NAMED_SUMS } else { PENDING_SUMS };
        let mut key = (party, Resolution::Hour.start(Timestamp::now()), measure);
        let mut pending = self.0.pending.lock();
        if pending.len() >= limit && !pending.contains_key(&key) {
            key.0 = Party::Server;
        }
        *pending.entry(key).or_default() += count as u64;
    }

    /// Counts a delivery attempt that has failed for one recipient.
    pub(crate) fn count_failure(&self, party: Party, is_temporary: bool) {
        self.count(party, if is_temporary { Measure::Deferred } else { Measure::Failed }, 1);
    }

    /// Returns the worker that stores the counts, and the remaining ones at shutdown.
    pub fn worker(&self) -> Worker {
        let writer = Writer { tally: self.clone(), unstored: Unstored::default() };
        Worker::new("statistics", WRITE_INTERVAL, Box::new(writer))
            .waiting_first()
            .on_failure(FailureLog::Debug("cannot store the statistics, retrying"))
            .with_shutdown_timeout(LAST_WRITE_TIMEOUT)
            // Meaning: the [statistics](docs/admin/trace.md#statistics) lack this node's last counts.
            // Remedy: see the lines on storage.
            .warning_of_loss("cannot store the statistics before the shutdown, counts lost")
    }

    /// Stores what an earlier call has left, and then the new counts.
    async fn store(&self, unstored: &mut Unstored) -> Result<()> {
        let Some((store, directory)) = self.0.stores.get() else { return Ok(()) };
        unstored.store(store, directory).await?;
        unstored.taken = std::mem::take(&mut *self.0.pending.lock());
        unstored.store(store, directory).await
    }
}

impl Unstored {
    async fn store(&mut self, store: &StatisticsStore, directory: &Directory) -> Result<()> {
        let counts = by_subject(&self.taken, directory, self.is_last).await?;
        self.taken.clear();
        self.batches.extend(counts.chunks(BATCH_SUMS).map(|counts| Batch {
            operation: OperationId::random(),
            made: Instant::now(),
            counts: counts.to_vec(),
        }));
        while let Some(batch) = self.batches.front() {
            if batch.made.elapsed() < BATCH_LIFE {
                store.add(batch.operation, &batch.counts).await?;
            }
            self.batches.pop_front();
        }
        Ok(())
    }
}

/// Adds up the sums for each domain and for the server.
async fn by_subject(sums: &Sums, directory: &Directory, is_last: bool) -> Result<Vec<Observation>> {
    let mut totals: HashMap<(Subject, Timestamp, Measure), u64> = HashMap::new();
    for ((party, at, measure), count) in sums {
        let domain = match party.domain(directory).await {
            Err(error) if error.is_temporary() && !is_last => return Err(error),
            found => found.ok().flatten().map(Subject::Domain),
        };
        for subject in domain.into_iter().chain([Subject::Server]) {
            *totals.entry((subject, *at, *measure)).or_default() += count;
        }
    }
    let counts = totals.into_iter();
    Ok(counts.map(|((subject, at, measure), value)| Observation { subject, at, measure, value }).collect())
}

#[cfg(test)]
mod tests {
    use sterna_storage_kv::testing::faulty::{CommitFault, FaultyEngine};
    use sterna_storage_kv::{Database, MemoryEngine};

    use super::*;

    #[tokio::test]
    async fn commit_with_unknown_result_counts_once() {
        let engine = FaultyEngine::new(1);
        let database = Database::new(engine.clone()).with_commit_unknown_timeout(Duration::from_millis(10));
        let store = StatisticsStore::new(database);
        let tally = Tally::default();
        let directory = Directory::open(Database::new(MemoryEngine::new())).await.expect("opens");
        tally.connect(store.clone(), directory);
        let mut unstored = Unstored::default();
        tally.count(Party::Server, Measure::Sent, 1);
        tally.store(&mut unstored).await.expect("stored");
        for done in [true, false] {
            tally.count(Party::Server, Measure::Sent, 10);
            engine.script_commits([CommitFault::Unknown { done }], u32::MAX);
            tally.store(&mut unstored).await.expect_err("the store is unavailable");
            tally.count(Party::Server, Measure::Sent, 100);
            engine.script_commits([], 0);
            tally.store(&mut unstored).await.expect("stored");
        }
        let rows = store.series(&[Subject::Server], Resolution::Hour, Timestamp::now()).await.expect("reads");
        assert_eq!(rows.iter().filter_map(|row| row.value(Measure::Sent)).sum::<u64>(), 221);
    }

    #[test]
    fn made_up_names_take_limited_memory() {
        let tally = Tally::default();
        for number in 0..2 * PENDING_NAMED_SUMS {
            let name = format!("d{number}.test").parse().expect("a name");
            tally.count(Party::Name(name), Measure::Refused, 1);
        }
        tally.count(Party::Domain(DomainId(1)), Measure::Received, 1);
        let pending = tally.0.pending.lock();
        assert!(pending.len() < PENDING_NAMED_SUMS + 4, "{}", pending.len());
        assert_eq!(pending.values().sum::<u64>(), 2 * PENDING_NAMED_SUMS as u64 + 1);
        assert!(pending.keys().any(|(party, ..)| *party == Party::Domain(DomainId(1))));
    }
}
