//! Progress display for long commands: a progress bar on a terminal, or else a line of text at intervals.

use std::io::{self, IsTerminal, Write};
use std::time::{Duration, Instant};

use sterna_node_mailbox::printable;

/// Interval of progress lines of a migration when the output is not a terminal.
const MIGRATION_PROGRESS_INTERVAL: Duration = Duration::from_secs(5);

/// Width of the bar in characters.
const CELLS: u64 = 24;
/// Redraw interval on a terminal.
const DRAWN_EVERY: Duration = Duration::from_millis(100);

/// Progress display on standard error.
pub(super) struct Bar {
    is_terminal: bool,
    every: Duration,
    drawn: Option<Instant>,
    last: String,
}

impl Bar {
    pub(super) fn new() -> Self {
        let is_terminal = io::stderr().is_terminal();
        let every = if is_terminal { DRAWN_EVERY } else { MIGRATION_PROGRESS_INTERVAL };
        Self { is_terminal, every, drawn: None, last: String::new() }
    }

    /// Draws the line if the redraw interval has passed. `part` is the completed amount and the total, if
    /// known.
    pub(super) fn draw(&mut self, what: &str, part: Option<(u64, u64)>, words: &str) -> io::Result<()> {
        self.last = printable::line(&line(what, part, words)).into_owned();
        if self.drawn.is_some_and(|drawn| drawn.elapsed() < self.every) {
            return Ok(());
        }
        self.drawn = Some(Instant::now());
        self.write()
    }

    fn write(&mut self) -> io::Result<()> {
        let mut out = io::stderr();
        let line = std::mem::take(&mut self.last);
        match self.is_terminal {
            // Overwrites the previous line and clears the rest of it.
            true => write!(out, "\r{line}\x1b[K"),
            false => writeln!(out, "{line}"),
        }
    }

    /// Draws the last state if it was not drawn yet, and ends the line.
    pub(super) fn finish(&mut self) -> io::Result<()> {
        if !self.last.is_empty() {
            self.write()?;
        }
        let is_open = self.drawn.take().is_some() && self.is_terminal;
        if is_open { writeln!(io::stderr()) } else { Ok(()) }
    }
}

fn line(what: &str, part: Option<(u64, u64)>, words: &str) -> String {
    let Some((done, all)) = part else { return format!("{what}: {words}") };
    let of = |whole: u64| {
        (u128::from(done.min(all)) * u128::from(whole)).checked_div(all.into()).unwrap_or(whole.into())
    };
    let full = of(CELLS) as usize;
    let bar = format!("{}{}", "#".repeat(full), "-".repeat(CELLS as usize - full));
    format!("{what}: [{bar}] {:3} %  {words}", of(100))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn progress_bar_shows_completed_share() {
        assert_eq!(line("a", None, "7 of them"), "a: 7 of them");
        assert_eq!(line("a", Some((0, 10)), "x"), format!("a: [{}]   0 %  x", "-".repeat(24)));
        assert_eq!(
            line("a", Some((5, 10)), "x"),
            format!("a: [{}{}]  50 %  x", "#".repeat(12), "-".repeat(12))
        );
        for whole in [(10, 10), (11, 10), (0, 0), (u64::MAX, u64::MAX)] {
            assert_eq!(line("a", Some(whole), "x"), format!("a: [{}] 100 %  x", "#".repeat(24)));
        }
    }
}
