//! The metrics of transactions: the duration of commits, the keys that background work reads, and the operations
//! of FoundationDB.

use std::time::Duration;

use metrics::{counter, describe_counter, describe_histogram, histogram};
use sterna_storage_types::{Error, Result};

use crate::priority::is_background;

const BACKGROUND_KEYS: &str = "sterna_background_keys_read_total";
const OPERATIONS: &str = "sterna_foundationdb_operations_total";
const COMMIT_SECONDS: &str = "sterna_commit_duration_seconds";

/// Upper bounds of the buckets for durations, in seconds.
pub const DURATION_BUCKETS: [f64; 8] = [0.001, 0.005, 0.02, 0.1, 0.5, 2.0, 10.0, 60.0];

/// Describes the metrics to the recorder, and registers them.
pub fn describe() {
    describe_counter!(
        BACKGROUND_KEYS,
        "Keys of the metadata that this node has read at low priority, for background work"
    );
    counter!(BACKGROUND_KEYS).increment(0);
    describe_counter!(
        OPERATIONS,
        "Operations of FoundationDB, by protocol, command and kind: version, read, commit, mutation or conflict"
    );
    describe_histogram!(COMMIT_SECONDS, "Duration of commits of this process to the metadata, by result");
    for result in ["ok", "conflict", "error"] {
        drop(histogram!(COMMIT_SECONDS, "result" => result));
    }
}

/// The keys that a transaction has read; an empty range counts as one. They are recorded at its end.
#[derive(Default)]
pub(crate) struct KeysRead(pub(crate) usize);

impl Drop for KeysRead {
    fn drop(&mut self) {
        if self.0 > 0 && is_background() {
            counter!(BACKGROUND_KEYS).increment(self.0 as u64);
        }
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

/// Counts operations of FoundationDB for the running command.
#[cfg(feature = "foundationdb")]
pub(crate) fn count_operations(kind: &'static str, count: usize) {
    let (protocol, command) = sterna_storage_types::spans::current_command();
    counter!(OPERATIONS, "protocol" => protocol, "command" => command, "kind" => kind)
        .increment(count as u64);
}
