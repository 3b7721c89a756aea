//! Metrics of the stores. They are recorded through the `metrics` crate, which drops them if the
//! process has no recorder. Each label has a fixed set of values.

use metrics::{Counter, counter, describe_counter};

const CACHE_REQUESTS: &str = "sterna_cache_requests_total";
const INDEX_PARTS_DAMAGED: &str = "sterna_search_index_damaged_total";

/// Describes the metrics to the recorder. Also registers the metrics that may stay at zero, because a metric
/// is otherwise not exported until its first update.
pub fn describe() {
    describe_counter!(
        CACHE_REQUESTS,
        "Lookups in the caches of message bodies, of the search index and of the directory"
    );
    describe_counter!(INDEX_PARTS_DAMAGED, "Parts of the search index that were damaged or missing");
    drop(counter!(INDEX_PARTS_DAMAGED));
}

/// Records that a part of the search index could not be read, and will be rewritten.
pub(crate) fn index_part_damaged() {
    counter!(INDEX_PARTS_DAMAGED).increment(1);
}

/// Hits and misses of a cache.
#[derive(Clone)]
pub(crate) struct CacheRequests {
    hits: Counter,
    misses: Counter,
}

impl CacheRequests {
    /// Creates the counters of the cache with this name. The recorder must already be installed.
    pub(crate) fn new(cache: &'static str) -> Self {
        let requests = |result| counter!(CACHE_REQUESTS, "cache" => cache, "result" => result);
        Self { hits: requests("hit"), misses: requests("miss") }
    }

    /// Counts a lookup and returns its result.
    pub(crate) fn count<T>(&self, found: Option<T>) -> Option<T> {
        if found.is_some() { &self.hits } else { &self.misses }.increment(1);
        found
    }
}
