//! Prints the program's reports. Each report is flushed to the kernel before the program continues.

use std::io::Write;

/// Prints one or more lines.
pub(crate) fn say(line: &str) {
    let mut out = std::io::stdout().lock();
    // The test may have stopped reading.
    let _ = writeln!(out, "{line}").and_then(|()| out.flush());
}
