//! Logging: plain or JSON lines on standard error. Types that hold passwords or message bodies do not print
//! their content, so that it never reaches a log.

use std::io::{self, IsTerminal};

use sterna_node_config::{Config, LiveConfig, LogFormat};
use tracing::Dispatch;
use tracing_subscriber::filter::{FilterExt, LevelFilter, ParseError, dynamic_filter_fn};
use tracing_subscriber::layer::{Filter, SubscriberExt};
use tracing_subscriber::util::SubscriberInitExt;
use tracing_subscriber::{EnvFilter, Layer, Registry, fmt, reload};

use super::SpanExport;

/// Filter directives that precede the configured ones. openraft is restricted to errors, because it logs
/// every failed heartbeat to a node that is down. The callers of openraft log the failures that matter.
/// So is the DNS library, because it logs the names of queries, which may contain the key of a block list.
/// The target `sterna_spans` is turned off, because its spans are meant for [`SpanExport`], not for the log.
/// So is the compaction of `lsm_tree`, which logs a shutdown as an error. Its caller logs real failures.
const QUIET: &str = "openraft=error,hickory=error,lsm_tree::compaction=off,sterna_spans=off";

/// Starts logging for this process. `RUST_LOG` takes precedence over the configured level.
pub fn start(config: &LiveConfig, spans: Option<&SpanExport>) -> anyhow::Result<()> {
    let level = |config: &Config| match std::env::var("RUST_LOG") {
        Ok(directives) if !directives.is_empty() => directives,
        _ => config.log.level.clone(),
    };
    let (reloadable, handle) = reload::Layer::new(filter(&level(&config.current()))?);
    config.follow(level, move |config| {
        let filter = filter(&level(config))?;
        let handle = handle.clone();
        // It fails only if logging has ended.
        Ok(Box::new(move || drop(handle.reload(filter))))
    });
    let lines = fmt::layer().with_writer(io::stderr);
    let lines = match config.current().log.format {
        LogFormat::Plain => lines.with_ansi(io::stderr().is_terminal()).boxed(),
        LogFormat::Json => lines.json().flatten_event(true).boxed(),
    };
    let started = subscriber(lines, reloadable, spans).try_init();
    started.map_err(|error| anyhow::anyhow!("logging is already started: {error}"))
}

/// Combines the layer that writes log lines with the export of spans.
fn subscriber(
    lines: impl Layer<Registry> + Send + Sync,
    filter: impl Filter<Registry> + Send + Sync + 'static,
    spans: Option<&SpanExport>,
) -> Dispatch {
    let layers = tracing_subscriber::registry().with(lines.with_filter(asked_each_time(filter)));
    // Do not add the export layer as an `Option`. `None` would count as a layer without a filter, so every
    // span would be created, even a span that nothing uses.
    match spans {
        Some(spans) => layers.with(spans.layer()).into(),
        None => layers.into(),
    }
}

/// Makes the subscriber consult the filter again for each enabled log line. A layer's filter caches its last
/// answer per thread. If a library asks whether a level is enabled and then logs nothing, a negative answer
/// can remain in that cache. Without this wrapper, the stale answer would suppress the next log line.
fn asked_each_time(filter: impl Filter<Registry>) -> impl Filter<Registry> {
    filter.and(dynamic_filter_fn(|_, _| true).with_max_level_hint(LevelFilter::TRACE))
}

/// Builds the filter. For the same target a later directive overrides an earlier one.
fn filter(directives: &str) -> Result<EnvFilter, ParseError> {
    if directives.trim() == "off" {
        return EnvFilter::try_new(directives);
    }
    EnvFilter::try_new(format!("{QUIET},{directives}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn query_for_disabled_level_loses_no_line() {
        let file = tempfile::NamedTempFile::new().expect("a temporary file");
        let lines = fmt::layer().with_writer(file.reopen().expect("writable"));
        // The span directive `[absent]=debug` makes queries such as `enabled!` reach the filter, just as
        // queries from the `log` crate do.
        let filter = asked_each_time(filter("info,[absent]=debug").expect("valid"));
        assert_eq!(filter.max_level_hint(), Some(LevelFilter::DEBUG));
        tracing::subscriber::with_default(
            tracing_subscriber::registry().with(lines.with_filter(filter)),
            || {
                for _ in 0..2 {
                    let _ = tracing::enabled!(tracing::Level::DEBUG);
                    tracing::info!("the next line");
                }
            },
        );
        let written = std::fs::read_to_string(file.path()).expect("readable");
        assert_eq!(written.matches("the next line").count(), 2, "{written}");
    }

    #[test]
    fn filters_select_lines_by_layer_and_module() {
        for (directives, expected) in [
            ("info,sterna_gateway=debug", "sender smtp"),
            ("info,sterna_gateway_delivery::outbound=debug", "sender"),
            ("info,sterna_gateway_smtp::driver=debug,sterna_node_imap", "smtp imap"),
            ("sterna_gateway=debug,sterna_gateway_smtp=warn", "sender"),
            ("info,sterna_node_imap=debug", "imap"),
        ] {
            let lines = selected(directives, || {
                tracing::debug!(target: "sterna_gateway_delivery::outbound::sender", "sender");
                tracing::debug!(target: "sterna_gateway_smtp::driver", "smtp");
                tracing::debug!(target: "sterna_node_imap::driver", "imap");
            });
            assert_eq!(lines, expected, "{directives}");
        }
    }

    /// Returns the last word of each line that passes the filter.
    fn selected(directives: &str, log: impl FnOnce()) -> String {
        let file = tempfile::NamedTempFile::new().expect("a temporary file");
        let lines = fmt::layer().without_time().with_ansi(false);
        let lines = lines.with_writer(file.reopen().expect("writable"));
        tracing::dispatcher::with_default(&subscriber(lines, filter(directives).expect("valid"), None), log);
        let written = std::fs::read_to_string(file.path()).expect("readable");
        written.lines().filter_map(|line| line.rsplit(' ').next()).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn filtered_spans_are_not_created() {
        let dispatch = subscriber(fmt::layer().with_writer(io::sink), filter("debug").expect("valid"), None);
        let unfiltered = tracing_subscriber::registry();
        let span =
            tracing::subscriber::with_default(unfiltered, || tracing::info_span!(target: "openraft", "a"));
        let metadata = span.metadata().expect("the span is enabled");
        assert!(dispatch.register_callsite(metadata).is_never());
    }

    #[test]
    fn openraft_logs_only_errors_unless_named() {
        let said = |level: &str| filter(level).expect("valid").to_string();
        assert!(said("debug").contains("openraft=error"), "{}", said("debug"));
        assert_eq!(said("off"), "off");
        let named = said("info,openraft=debug");
        assert!(named.contains("openraft=debug") && !named.contains("openraft=error"), "{named}");
    }
}
