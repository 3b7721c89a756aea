//! Samples the age of the queue and the used storage for the statistics. The owners of the shards of
//! [`sterna_storage_kv::shards::Duty::Expiry`] share the work.

use std::collections::HashMap;
use std::time::Duration;

use sterna_gateway_delivery::deliver::{Envelope, parties};
use sterna_gateway_delivery::tally::Party;
use sterna_node_cluster::stores::Stores;
use sterna_storage_kv::record::Record as _;
use sterna_storage_kv::shards::{Shard, ShardSet, Shards};
use sterna_storage_stores::auxiliary::statistics::{Resolution, StatisticsStore, Subject};
use sterna_storage_types::{DomainName, Error, Result, Timestamp};

/// Interval at which the queue is sampled.
const SAMPLE_INTERVAL: Duration = Duration::from_secs(60);
/// Domains whose samples are stored in one transaction.
const SAMPLED_DOMAINS: usize = 200;
/// Determines the shard that samples the queue, and the storage of the whole server.
const JOB: &str = "statistics";

/// Samples the queue at intervals, and the storage once an hour. Starts again when this node's shards change.
pub(crate) async fn run(stores: Stores, shards: Shards) {
    let store = StatisticsStore::new(stores.mail_db.clone());
    let mut sampled = None;
    loop {
        let owned = shards.owned();
        let now = Timestamp::now();
        let due = Some((Resolution::Hour.start(now), owned));
        let sample = async {
            if owned.contains(Shard::of_job(JOB)) {
                sample_queue(&stores, &store, now).await?;
            }
            if sampled != due && !owned.is_empty() && sample_storage(&stores, &store, owned, now).await? {
                sampled = due;
            }
            Ok::<_, Error>(())
        };
        if let Err(error) = Box::pin(sample).await {
            tracing::debug!(%error, "cannot sample the statistics, retrying");
        }
        let _ = tokio::time::timeout(SAMPLE_INTERVAL, shards.changed_from(owned)).await;
    }
}

/// Stores the age of the oldest message, of the server and of each domain that has one in the sample.
async fn sample_queue(stores: &Stores, store: &StatisticsStore, at: Timestamp) -> Result<()> {
    let mut of_parties: HashMap<Party, Duration> = HashMap::new();
    for entry in stores.queue.oldest_waiting().await? {
        let age = stores.queue.now().since(entry.created);
        let parties = Envelope::decode(&entry.payload).map(|envelope| parties::waiting(&envelope));
        for party in parties.unwrap_or_default().into_iter().chain([Party::Server]) {
            let highest = of_parties.entry(party).or_default();
            *highest = age.max(*highest);
        }
    }
    let mut ages = Vec::new();
    for (party, age) in of_parties {
        ages.push((party.domain(&stores.directory).await?.map_or(Subject::Server, Subject::Domain), age));
    }
    for some in ages.chunks(SAMPLED_DOMAINS) {
        store.record_queue_ages(at, some).await?;
    }
    Ok(())
}

/// Stores the storage of the domains in this node's shards, from the counters that quotas use. Returns
/// `false` if the total of the server is not known yet.
async fn sample_storage(
    stores: &Stores,
    store: &StatisticsStore,
    owned: ShardSet,
    at: Timestamp,
) -> Result<bool> {
    let mut after: Option<DomainName> = None;
    loop {
        let page = stores.directory.domains(after.as_ref(), SAMPLED_DOMAINS).await?;
        let mut used = Vec::new();
        for domain in &page.items {
            if owned.contains(Shard(domain.id.0 as u8)) {
                used.push((Subject::Domain(domain.id), stores.mail.domain_usage(domain.id).await?));
            }
        }
        store.record_storage(at, &used).await?;
        let Some(next) = page.next else { break };
        after = Some(next.parse().map_err(|_| Error::Corrupt("the name of a domain".into()))?);
    }
    if owned.contains(Shard::of_job(JOB)) {
        let Some(counts) = stores.mail.account_index().counts(None).await? else { return Ok(false) };
        store.record_storage(at, &[(Subject::Server, counts.octets)]).await?;
    }
    Ok(true)
}
