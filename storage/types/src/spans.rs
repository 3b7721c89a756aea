//! Spans: timed units of work, for tracing systems. Spans cost almost nothing unless the process exports
//! them. Metrics learn here for which command a task works.

use std::fmt::Display;

use tracing::Span;
use tracing::field::Empty;

/// The `tracing` target of all spans. No log line uses this target.
pub const TARGET: &str = "sterna_spans";

/// Starts a span with the name `part operation`, such as `imap fetch`. Neither argument may contain text from
/// a client.
pub fn span(part: &str, operation: &str) -> Span {
    let name = format_args!("{part} {operation}");
    tracing::info_span!(target: TARGET, "operation", otel.name = %name, message.id = Empty)
}

/// Adds the id of a message, as `sterna trace` shows it, to the current span.
pub fn record_message(id: impl Display) {
    Span::current().record("message.id", tracing::field::display(id));
}

/// The protocol and the name of a command. Neither may contain text from a client.
pub type CommandName = (&'static str, &'static str);

tokio::task_local! {
    static COMMAND: CommandName;
}

/// Runs `work` as a part of this command. Tasks that it spawns belong to none.
pub fn in_command<F: Future>(name: CommandName, work: F) -> impl Future<Output = F::Output> {
    COMMAND.scope(name, work)
}

/// Returns the command for which the running task works.
pub fn current_command() -> CommandName {
    COMMAND.try_with(|name| *name).unwrap_or(("none", "none"))
}
