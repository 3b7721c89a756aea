//! The metric of the duration of commands, which all protocols share.

use std::time::Duration;

use metrics::{describe_histogram, histogram};

const COMMAND_SECONDS: &str = "sterna_command_duration_seconds";

/// Describes the metric to the recorder.
pub fn describe() {
    describe_histogram!(
        COMMAND_SECONDS,
        "Duration of commands of clients by protocol and command, including the sending of long responses"
    );
}

/// Records the duration of a command. Both labels are fixed names, never the client's text.
pub fn command_ended(protocol: &'static str, command: &'static str, duration: Duration) {
    histogram!(COMMAND_SECONDS, "protocol" => protocol, "command" => command).record(duration);
}
