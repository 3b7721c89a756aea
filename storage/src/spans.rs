//! Spans: parts of the work and how long they took, for tracing systems. They cost next to nothing unless the process
//! exports them.

use std::fmt::Display;

use tracing::Span;
use tracing::field::Empty;

/// Target of all spans. No log line has it.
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
