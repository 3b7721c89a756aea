//! Reports the progress of long commands (RFC 9585), so that clients do not time out. If the client has
//! disconnected, sending the report fails, which ends the command.

use std::time::{Duration, Instant};

use super::context::CommandContext;
use crate::codec::writer;
use crate::response::CommandResult;

/// Interval at which a long command reports its progress. RFC 9585 §4 recommends 10 to 15 seconds.
const IMAP_PROGRESS_INTERVAL: Duration = Duration::from_secs(10);

/// Progress of one command.
pub(super) struct Progress {
    /// Total number of messages to process.
    goal: u64,
    done: u64,
    reported: Instant,
}

impl Progress {
    pub(super) fn new(goal: u64) -> Self {
        Self { goal, done: 0, reported: Instant::now() }
    }

    /// Counts one processed message, and sends a progress report if one is due.
    pub(super) async fn advance(&mut self, call: &mut CommandContext<'_>) -> CommandResult<()> {
        self.advance_by(call, 1).await
    }

    /// Like `advance`, for one or more messages.
    pub(super) async fn advance_by(
        &mut self,
        call: &mut CommandContext<'_>,
        messages: u64,
    ) -> CommandResult<()> {
        self.done += messages - 1;
        if self.count(Instant::now()) {
            write(call.out.buffer, call.tag, (self.done, self.goal));
            call.out.flush().await?;
        }
        Ok(())
    }

    fn count(&mut self, now: Instant) -> bool {
        self.done += 1;
        let is_due = self.done < self.goal && now.duration_since(self.reported) >= IMAP_PROGRESS_INTERVAL;
        if is_due {
            self.reported = now;
        }
        is_due
    }
}

fn write(out: &mut Vec<u8>, tag: &str, (done, goal): (u64, u64)) {
    // RFC 9585 §4: a tag with `]` would end the response code.
    let tag = if tag.contains(']') { "NIL".to_owned() } else { format!("\"{tag}\"") };
    let percent = done * 100 / goal;
    writer::text(
        out,
        format_args!("* OK [INPROGRESS ({tag} {done} {goal})] {percent}% of the messages are done\r\n"),
    );
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn progress_is_reported_at_intervals() {
        let mut progress = Progress::new(4);
        let start = progress.reported;
        let later = start + IMAP_PROGRESS_INTERVAL;
        assert!(!progress.count(start) && progress.count(later) && !progress.count(later));
        assert!(!progress.count(later + IMAP_PROGRESS_INTERVAL), "the last message needs no report");
        let mut out = Vec::new();
        write(&mut out, "A001", (454, 1000));
        write(&mut out, "a]", (1, 3));
        let text = "* OK [INPROGRESS (\"A001\" 454 1000)] 45% of the messages are done\r\n\
                    * OK [INPROGRESS (NIL 1 3)] 33% of the messages are done\r\n";
        assert_eq!(String::from_utf8_lossy(&out), text);
    }
}
