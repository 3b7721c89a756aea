//! Samples the age of the queue and the used storage for the statistics. The owners of the shards of
//! [`Duty::Expiry`] share the work. The sample of all accounts also decides how the background work is divided.

use std::collections::HashMap;
use std::time::Duration;

use sterna_gateway_delivery::deliver::{Envelope, parties};
use sterna_gateway_delivery::tally::Party;
use sterna_node_cluster::stores::Stores;
use sterna_storage_auxiliary::statistics::{Resolution, StatisticsStore, Subject};
use sterna_storage_kv::record::Record as _;
use sterna_storage_kv::shards::{Duty, FailureLog, Outcome, Shard, ShardSet, Shards, WorkSharing, Worker};
use sterna_storage_types::{DomainId, QueueId, Result, Timestamp};

/// Pause between two passes through the queue, and between two checks whether a sample of the storage is due.
const SAMPLE_INTERVAL: Duration = Duration::from_secs(60);
/// Pause between two parts of a long queue. It limits the work, whatever the length of the queue.
const PART_PAUSE: Duration = Duration::from_secs(5);
/// Pause after a pass through a long queue, for each of its parts.
const PASS_PAUSE_PER_PART: Duration = Duration::from_secs(30);
/// Longest pause between two passes through the queue.
const PASS_MAX_PAUSE: Duration = Duration::from_secs(15 * 60);
/// Domains whose samples are stored in one transaction.
const SAMPLED_DOMAINS: usize = 200;
/// Determines the shard that samples the queue, and the storage of the whole server.
const JOB: &str = "statistics";

/// Returns the workers that sample the queue and the storage.
pub(crate) fn workers(stores: &Stores, sharing: &WorkSharing) -> [Worker; 2] {
    let store = StatisticsStore::new(stores.mail_db.clone());
    let sampler = Sampler {
        stores: stores.clone(),
        sharing: sharing.clone(),
        store,
        after: None,
        parts: 0,
        sampled: None,
    };
    [
        Worker::calling("queue_samples", SAMPLE_INTERVAL, sampler.clone(), |sampler, shards| {
            Box::pin(sampler.queue_round(shards))
        }),
        Worker::calling("storage_samples", SAMPLE_INTERVAL, sampler, |sampler, shards| {
            Box::pin(sampler.storage_round(shards))
        }),
    ]
    .map(|worker| {
        worker
            .on_duty(Duty::Expiry)
            .in_background()
            .on_failure(FailureLog::Debug("cannot sample the statistics, retrying"))
    })
}

#[derive(Clone)]
struct Sampler {
    stores: Stores,
    sharing: WorkSharing,
    store: StatisticsStore,
    /// The last entry of the queue that the present pass has read.
    after: Option<QueueId>,
    /// Number of parts that the present pass has read.
    parts: u32,
    /// The hour and the shards of the last complete sample of the storage.
    sampled: Option<(Timestamp, ShardSet)>,
}

impl Sampler {
    /// Passes through the whole queue in parts, so that one domain's messages hide no other domain's.
    async fn queue_round(&mut self, shards: &Shards) -> Result<Outcome> {
        self.after = match shards.owned().contains(Shard::of_job(JOB)) {
            true => sample_queue(&self.stores, &self.store, self.after).await?,
            false => None,
        };
        self.parts += 1;
        if self.after.is_some() {
            return Ok(Outcome::CAUGHT_UP.next_in(PART_PAUSE));
        }
        let pause = PASS_PAUSE_PER_PART * std::mem::take(&mut self.parts);
        Ok(Outcome::CAUGHT_UP.next_in(pause.clamp(SAMPLE_INTERVAL, PASS_MAX_PAUSE)))
    }

    /// Samples the storage once an hour, and when this node's shards change.
    async fn storage_round(&mut self, shards: &Shards) -> Result<Outcome> {
        let owned = shards.owned();
        let now = Timestamp::now();
        let due = Some((Resolution::Hour.start(now), owned));
        if self.sampled != due && !owned.is_empty() {
            let domains = self.stores.directory.domains_of_shards(owned).await?;
            if sample_storage(self, &domains, owned, now).await? {
                self.sampled = due;
            }
        }
        Ok(Outcome::CAUGHT_UP)
    }
}

/// Stores the age of the oldest message in one part of the queue, for the server and for each domain. Returns
/// `after` for the next part.
async fn sample_queue(
    stores: &Stores,
    store: &StatisticsStore,
    after: Option<QueueId>,
) -> Result<Option<QueueId>> {
    let (entries, next) = stores.queue.waiting(after).await?;
    let mut of_parties: HashMap<Party, Duration> = HashMap::new();
    for entry in entries {
        let age = stores.queue.now().since(entry.created);
        let waiting = Envelope::decode(&entry.payload).map(|envelope| parties::waiting(&envelope));
        for party in waiting.unwrap_or_default().into_iter().chain([Party::Server]) {
            let highest = of_parties.entry(party).or_default();
            *highest = age.max(*highest);
        }
        tokio::task::consume_budget().await;
    }
    let mut of_subjects: HashMap<Subject, Duration> = HashMap::new();
    for (party, age) in of_parties {
        let subject = party.domain(&stores.directory).await?.map_or(Subject::Server, Subject::Domain);
        let highest = of_subjects.entry(subject).or_default();
        *highest = age.max(*highest);
    }
    let ages: Vec<_> = of_subjects.into_iter().collect();
    for some in ages.chunks(SAMPLED_DOMAINS) {
        store.record_queue_ages(Timestamp::now(), some).await?;
    }
    Ok(next)
}

/// Stores the storage of the domains in this node's shards, from the counters that quotas use. Returns
/// `false` if the total of the server is not known yet.
async fn sample_storage(
    sampler: &Sampler,
    domains: &[DomainId],
    owned: ShardSet,
    at: Timestamp,
) -> Result<bool> {
    let Sampler { stores, store, sharing, .. } = sampler;
    for some in domains.chunks(SAMPLED_DOMAINS) {
        let mut used = Vec::new();
        for domain in some {
            used.push((Subject::Domain(*domain), stores.mail.domain_usage(*domain).await?));
        }
        store.record_storage(at, &used).await?;
    }
    tracing::debug!(domains = domains.len(), "storage of domains sampled");
    if owned.contains(Shard::of_job(JOB)) {
        let Some(counts) = stores.mail.account_index().counts(None).await? else { return Ok(false) };
        store.record_storage(at, &[(Subject::Server, counts.octets)]).await?;
        sharing.fit_blocks(counts.all).await?;
    }
    Ok(true)
}
