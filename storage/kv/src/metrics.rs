//! The metric of the duration of commits.

use std::time::Duration;

use metrics::{describe_histogram, histogram};
use sterna_storage_types::{Error, Result};

const COMMIT_SECONDS: &str = "sterna_commit_duration_seconds";

/// Upper bounds of the buckets for durations, in seconds.
pub const DURATION_BUCKETS: [f64; 8] = [0.001, 0.005, 0.02, 0.1, 0.5, 2.0, 10.0, 60.0];

/// Describes the metric to the recorder, and registers it.
pub fn describe() {
    describe_histogram!(COMMIT_SECONDS, "Duration of commits of this process to the metadata, by result");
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
