//! Reads settings of tests from environment variables, and prints output that cargo does not capture.

use std::io::Write as _;

/// Returns a number from an environment variable.
pub fn setting(name: &str) -> Option<u64> {
    std::env::var(name).ok().map(|value| value.parse().unwrap_or_else(|_| panic!("{name} is not a number")))
}

/// Returns whether `STERNA_THOROUGH=1` asks for the further seeds, rounds and sizes that CI leaves out.
pub fn is_thorough() -> bool {
    std::env::var_os("STERNA_THOROUGH").is_some_and(|value| value == "1")
}

/// Returns the amount for this run: see [`is_thorough`].
pub fn brief_or_thorough<T>(brief: T, thorough: T) -> T {
    if is_thorough() { thorough } else { brief }
}

/// Prints text that is shown even if the test passes, by bypassing cargo's output capture.
pub fn print_uncaptured(text: &str) {
    // Standard error may be closed.
    let _ = writeln!(std::io::stderr(), "{text}");
}
