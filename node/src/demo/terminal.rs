//! Prints the demo's output. It goes to standard output; nothing is logged.

use std::fmt::Display;
use std::io::{self, IsTerminal as _, Write as _};
use std::time::Duration;

use sterna_node_mailbox::printable;

/// Standard output. Text is highlighted if the output is a terminal.
#[derive(Debug, Clone, Copy)]
pub(super) struct Screen {
    is_terminal: bool,
}

impl Screen {
    pub(super) fn new() -> Self {
        Self { is_terminal: io::stdout().is_terminal() }
    }

    /// Prints the title of a step.
    pub(super) fn title(self, text: impl Display) -> io::Result<()> {
        self.write(format_args!("\n{}", self.styled("1", text)))
    }

    /// Prints a line.
    pub(super) fn line(self, text: impl Display) -> io::Result<()> {
        self.write(printable::lines(&text.to_string()))
    }

    fn write(self, text: impl Display) -> io::Result<()> {
        let mut output = io::stdout().lock();
        writeln!(output, "{text}")?;
        output.flush()
    }

    /// Prints a line that the client sends.
    pub(super) fn client_says(self, text: &str) -> io::Result<()> {
        self.write(format_args!("  C: {}", self.styled("36", text)))
    }

    /// Prints a line that the server sends.
    pub(super) fn server_says(self, text: &str) -> io::Result<()> {
        self.write(format_args!("  S: {}", self.styled("32", text)))
    }

    fn styled(self, code: &str, text: impl Display) -> String {
        let text = printable::lines(&text.to_string()).into_owned();
        if self.is_terminal { format!("\x1b[{code}m{text}\x1b[0m") } else { text }
    }
}

/// Formats a duration in seconds with one decimal, or in milliseconds below one second.
pub(super) fn duration(time: Duration) -> String {
    match time.as_millis() {
        millis @ 0..1000 => format!("{millis} ms"),
        millis => format!("{}.{} s", millis / 1000, millis % 1000 / 100),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_print_in_short_form() {
        assert_eq!(duration(Duration::from_millis(80)), "80 ms");
        assert_eq!(duration(Duration::from_millis(1290)), "1.2 s");
    }
}
