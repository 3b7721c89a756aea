//! Reports the progress of long commands (RFC 9585).

use std::io;

use futures::future::BoxFuture;
use sterna_node_mailbox::progress::ProgressSink;

use super::context::CommandContext;
use crate::codec::writer;

impl ProgressSink for CommandContext<'_> {
    fn report(&mut self, done: u64, goal: u64) -> BoxFuture<'_, io::Result<()>> {
        write(self.out.buffer, self.tag, done, goal);
        Box::pin(self.out.flush())
    }
}

fn write(out: &mut Vec<u8>, tag: &str, done: u64, goal: u64) {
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
    fn progress_report_names_tag_and_counts() {
        let mut out = Vec::new();
        write(&mut out, "A001", 454, 1000);
        write(&mut out, "a]", 1, 3);
        let text = "* OK [INPROGRESS (\"A001\" 454 1000)] 45% of the messages are done\r\n\
                    * OK [INPROGRESS (NIL 1 3)] 33% of the messages are done\r\n";
        assert_eq!(String::from_utf8_lossy(&out), text);
    }
}
