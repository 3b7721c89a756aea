//! Metrics of the storage layer. They are recorded through the `metrics` crate, which drops them if the
//! process has no recorder. Each label has a fixed set of values.

use std::time::Duration;

use metrics::{Counter, counter, describe_counter, describe_histogram, histogram};

use crate::{Error, Result};

const COMMIT_SECONDS: &str = "sterna_commit_duration_seconds";
const CACHE_REQUESTS: &str = "sterna_cache_requests_total";
const INDEX_PARTS_DAMAGED: &str = "sterna_search_index_damaged_total";

/// Upper bounds of the buckets for durations, in seconds.
pub const DURATION_BUCKETS: [f64; 8] = [0.001, 0.005, 0.02, 0.1, 0.5, 2.0, 10.0, 60.0];

/// Describes the metrics to the recorder. Also registers the metrics that may stay at zero, because a metric
/// is otherwise not exported until its first update.
pub fn describe() {
    describe_histogram!(COMMIT_SECONDS, "Duration of commits of this process to the metadata, by result");
    describe_counter!(
        CACHE_REQUESTS,
        "Lookups in the caches of message bodies, of the search index and of the directory"
    );
    describe_counter!(INDEX_PARTS_DAMAGED, "Parts of the search index that were damaged or missing");
    drop(counter!(INDEX_PARTS_DAMAGED));
    for result in ["ok", "conflict", "error"] {
        drop(histogram!(COMMIT_SECONDS, "result" => result));
    }
}

/// Records a commit.
pub(crate) fn commit_ended<T>(outcome: &Result<T>, duration: Duration) {
    let result = match outcome {
        Ok(_) => "ok",
        Err(Error::Conflict | Error::TooOld) => "conflict",
        Err(_) => "error",
    };
    histogram!(COMMIT_SECONDS, "result" => result).record(duration);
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
