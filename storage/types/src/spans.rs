//! Spans: timed units of work, for tracing systems. Spans cost almost nothing unless the process exports
//! them.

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
