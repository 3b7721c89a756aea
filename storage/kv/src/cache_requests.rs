//! Counts the hits and misses of caches.

use metrics::{Counter, counter, describe_counter};

const CACHE_REQUESTS: &str = "sterna_cache_requests_total";

/// Describes the metric to the recorder.
pub fn describe() {
    describe_counter!(
        CACHE_REQUESTS,
        "Lookups in the caches of message bodies, of the search index and of the directory"
    );
}

/// Hits and misses of a cache.
#[derive(Clone)]
pub struct CacheRequests {
    hits: Counter,
    misses: Counter,
}

impl CacheRequests {
    /// Creates the counters of the cache with this name. The recorder must already be installed.
    pub fn new(cache: &'static str) -> Self {
        let requests = |result| counter!(CACHE_REQUESTS, "cache" => cache, "result" => result);
        Self { hits: requests("hit"), misses: requests("miss") }
    }

    /// Counts a lookup and returns its result.
    pub fn count<T>(&self, found: Option<T>) -> Option<T> {
        if found.is_some() { &self.hits } else { &self.misses }.increment(1);
        found
    }
}
