//! Telemetry of the process: log lines, and spans for an OpenTelemetry collector if one is configured.

mod export;
mod former_targets;
mod lines;

pub use export::SpanExport;
pub use lines::start;
