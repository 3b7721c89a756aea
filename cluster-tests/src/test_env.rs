//! Reads settings of tests from environment variables, and prints output that cargo does not capture.

use std::io::Write as _;

/// Returns a number from an environment variable.
pub fn setting(name: &str) -> Option<u64> {
    std::env::var(name).ok().map(|value| value.parse().unwrap_or_else(|_| panic!("{name} is not a number")))
}

/// Prints text that is shown even if the test passes, by bypassing cargo's output capture.
pub fn print_uncaptured(text: &str) {
    // Standard error may be closed.
    let _ = writeln!(std::io::stderr(), "{text}");
}
