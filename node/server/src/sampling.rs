//! Samples the age of the queue and the used storage for the statistics. The owners of the shards of
//! [`sterna_storage_kv::shards::Duty::Expiry`] share the work.

use std::collections::HashMap;
use std::time::Duration;

use sterna_gateway_delivery::deliver::{Envelope, parties};
use sterna_gateway_delivery::tally::Party;
use sterna_node_cluster::stores::Stores;
use sterna_storage_auxiliary::statistics::{Resolution, StatisticsStore, Subject};
use sterna_storage_kv::record::Record as _;
use sterna_storage_kv::shards::{Shard, ShardSet, Shards};
use sterna_storage_types::{QueueId, Result, Timestamp};

/// Pause between two passes through the queue, and between two checks whether a sample of the storage is due.
const SAMPLE_INTERVAL: Duration = Duration::from_secs(60);
/// Pause between two parts of a long queue. It limits the work, whatever the length of the queue.
const PART_PAUSE: Duration = Duration::from_secs(5);
/// Domains whose samples are stored in one transaction.
const SAMPLED_DOMAINS: usize = 200;
/// Determines the shard that samples the queue, and the storage of the whole server.
const JOB: &str = "statistics";

/// Takes the samples, until the future is dropped.
pub(crate) async fn run(stores: Stores, shards: Shards) {
    let store = StatisticsStore::new(stores.mail_db.clone());
    let queue = Box::pin(keep_sampling_queue(&stores, &store, &shards));
    let storage = Box::pin(keep_sampling_storage(&stores, &store, &shards));
    futures::future::join(queue, storage).await;
}

/// Passes through the whole queue in parts, so that one domain's messages hide no other domain's.
async fn keep_sampling_queue(stores: &Stores, store: &StatisticsStore, shards: &Shards) {
    let mut after = None;
    loop {
        let owned = shards.owned();
        let next = match owned.contains(Shard::of_job(JOB)) {
            true => sample_queue(stores, store, after).await,
            false => Ok(None),
        };
        match next {
            Ok(next) => after = next,
            Err(error) => tracing::debug!(%error, "cannot sample the statistics, retrying"),
        }
        let pause = if after.is_some() { PART_PAUSE } else { SAMPLE_INTERVAL };
        let _ = tokio::time::timeout(pause, shards.changed_from(owned)).await;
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

/// Samples the storage once an hour, and when this node's shards change.
async fn keep_sampling_storage(stores: &Stores, store: &StatisticsStore, shards: &Shards) {
    let mut sampled = None;
    loop {
        let owned = shards.owned();
        let now = Timestamp::now();
        let due = Some((Resolution::Hour.start(now), owned));
        if sampled != due && !owned.is_empty() {
            match sample_storage(stores, store, owned, now).await {
                Ok(true) => sampled = due,
                Ok(false) => {}
                Err(error) => tracing::debug!(%error, "cannot sample the statistics, retrying"),
            }
        }
        let _ = tokio::time::timeout(SAMPLE_INTERVAL, shards.changed_from(owned)).await;
    }
}

/// Stores the storage of the domains in this node's shards, from the counters that quotas use. Returns
/// `false` if these domains or the total of the server are not known yet.
async fn sample_storage(
    stores: &Stores,
    store: &StatisticsStore,
    owned: ShardSet,
    at: Timestamp,
) -> Result<bool> {
    let Some(domains) = stores.directory.domains_of_shards(owned).await? else { return Ok(false) };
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
    }
    Ok(true)
}
