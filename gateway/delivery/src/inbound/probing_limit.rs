//! Prevents address harvesting by limiting how many unknown recipients a client may try, across all nodes.
//! Each valid recipient lowers the client's count by one, so that large senders with some outdated
//! addresses never reach the limit.

use std::net::IpAddr;

use sterna_gateway_net::source_key;
use sterna_storage_auxiliary::counters::{COUNTER_LIFE, SharedCounters};
use sterna_storage_kv::shards::Worker;
use sterna_storage_types::{Live, OperationId};

use super::shared_counts::SharedCounts;

/// Counts unknown recipients by client. Clones share the counts.
#[derive(Clone)]
pub struct ProbingLimit {
    /// Number of unknown recipients at which a client must wait; 0 means no limit.
    limit: Live<u32>,
    /// For each client, the number of unknown recipients minus the number of valid recipients.
    sources: SharedCounts<IpAddr>,
}

impl ProbingLimit {
    /// Creates a limit with all counts at zero.
    pub fn new(limit: impl Into<Live<u32>>) -> Self {
        // The label is part of stored keys: do not rename it.
        let id =
            |client: &IpAddr| OperationId::derived(&[b"unknown recipients", client.to_string().as_bytes()]);
        Self { limit: limit.into(), sources: SharedCounts::new(COUNTER_LIFE, id) }
    }

    /// Returns whether the client has tried too many unknown recipients.
    pub(super) fn is_reached(&self, client: IpAddr) -> bool {
        let limit = *self.limit.load();
        limit > 0 && self.sources.find(&source_key(client)).is_some_and(|count| count.value() >= limit.into())
    }

    /// Counts a recipient. Returns `true` if the client has just reached the limit.
    pub(super) fn record(&self, client: IpAddr, is_unknown: bool) -> bool {
        let limit = *self.limit.load();
        let key = source_key(client);
        let count = match is_unknown {
            _ if limit == 0 => return false,
            true => self.sources.entry(key),
            // A valid recipient never creates an entry, so most clients have none. It only lowers a count.
            false => match self.sources.find(&key) {
                Some(count) => count,
                None => return false,
            },
        };
        count.add(if is_unknown { 1 } else { -1 });
        is_unknown && count.value() == i64::from(limit)
    }

    /// Returns the worker that shares the counts with other nodes.
    pub fn worker(&self, counters: &SharedCounters) -> Worker {
        self.sources.clone().worker(counters.clone())
    }
}

#[cfg(test)]
mod tests {
    use sterna_storage_kv::{Database, MemoryEngine};

    use super::*;

    #[tokio::test]
    async fn probing_is_limited_over_all_nodes() {
        let counters = SharedCounters::new(Database::new(MemoryEngine::new()));
        let nodes = [ProbingLimit::new(10), ProbingLimit::new(10)];
        let [prober, sender]: [IpAddr; 2] =
            ["192.0.2.1", "192.0.2.2"].map(|text| text.parse().expect("valid"));
        for node in &nodes {
            for _ in 0..6 {
                assert!(!node.record(prober, true));
                // This sender has as many valid recipients as unknown ones.
                node.record(sender, true);
                node.record(sender, false);
            }
            assert!(!node.is_reached(prober));
            node.sources.share_once(&counters).await.expect("shared");
        }
        assert!(nodes[1].is_reached(prober) && !nodes[1].is_reached(sender));
        // Node 0 learns the total only when it next shares its own change to this count.
        nodes[0].record(prober, true);
        nodes[0].sources.share_once(&counters).await.expect("shared");
        assert!(nodes[0].is_reached(prober));
        let unlimited = ProbingLimit::new(0);
        assert!((0..100).all(|_| !unlimited.record(prober, true)) && !unlimited.is_reached(prober));
    }
}
