//! Metrics of the stores. They are recorded through the `metrics` crate, which drops them if the
//! process has no recorder. Each label has a fixed set of values.

use metrics::{counter, describe_counter};

const INDEX_PARTS_DAMAGED: &str = "sterna_search_index_damaged_total";

/// Describes the metrics to the recorder. Also registers the metrics that may stay at zero, because a metric
/// is otherwise not exported until its first update.
pub fn describe() {
    sterna_storage_kv::cache_requests::describe();
    describe_counter!(INDEX_PARTS_DAMAGED, "Parts of the search index that were damaged or missing");
    drop(counter!(INDEX_PARTS_DAMAGED));
}

/// Records that a part of the search index could not be read, and will be rewritten.
pub(crate) fn index_part_damaged() {
    counter!(INDEX_PARTS_DAMAGED).increment(1);
}
