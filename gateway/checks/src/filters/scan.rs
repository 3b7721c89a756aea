//! Scans a message with all configured filters in parallel.

use std::io;
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures::future::join_all;
use sterna_storage_types::boxed;
use sterna_storage_types::circuit::Permit;
use sterna_storage_types::spans::span;
use tokio::time::timeout;
use tracing::Instrument;

use super::breaker::CircuitBreaker;
use super::config::{FilterAddress, FilterConfig, FiltersConfig, TooLargeAction, UnavailableAction};
use super::learning::SPAMD_OCTETS;
use super::request::{Scan, ScanRequest, ScanResult};
use super::{clamd, rspamd, spamd};

/// Octets that spamd gets of a message that is too large. They take no longer than ordinary mail.
const BEGINNING_OCTETS: usize = 64 * 1024;

/// The protocol of a filter.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Protocol {
    Rspamd,
    Spamd,
    Clamd,
}

/// The configured filters, each with its circuit breaker.
#[derive(Debug, Default)]
pub struct Filters(Vec<Filter>);

#[derive(Debug)]
struct Filter {
    protocol: Protocol,
    address: FilterAddress,
    timeout: Duration,
    unavailable: UnavailableAction,
    too_large: Option<TooLargeAction>,
    breaker: CircuitBreaker,
}

#[boxed]
impl Filters {
    /// Creates the filters without connecting to them.
    pub fn new(config: &FiltersConfig) -> Self {
        let filter = |protocol, config: &FilterConfig| {
            let by_default = if protocol == Protocol::Clamd {
                UnavailableAction::Defer
            } else {
                UnavailableAction::Accept
            };
            Filter {
                protocol,
                address: config.address.clone(),
                timeout: Duration::from_secs(config.timeout_seconds),
                unavailable: config.unavailable.unwrap_or(by_default),
                too_large: config.too_large,
                breaker: CircuitBreaker::default(),
            }
        };
        let FiltersConfig { rspamd, spamd, clamd, milter: _, outgoing: _, learning: _ } = config;
        let configured =
            [(Protocol::Rspamd, rspamd), (Protocol::Spamd, spamd), (Protocol::Clamd, clamd)].into_iter();
        Self(configured.filter_map(|(protocol, config)| Some(filter(protocol, config.as_ref()?))).collect())
    }

    /// Returns whether a filter is configured that judges the client's name.
    pub fn use_client_name(&self) -> bool {
        self.0.iter().any(|filter| filter.protocol != Protocol::Clamd)
    }

    /// Returns whether a virus scanner is configured.
    pub fn has_virus_scanner(&self) -> bool {
        self.0.iter().any(|filter| filter.protocol == Protocol::Clamd)
    }

    /// Scans a message for viruses, and for spam if `finds_spam` is set. Never fails: a filter that fails or times out
    /// yields `NotScanned`.
    pub async fn scan(&self, request: ScanRequest<'_>, finds_spam: bool) -> Vec<Scan> {
        let chosen: Vec<&Filter> =
            self.0.iter().filter(|one| finds_spam || one.protocol == Protocol::Clamd).collect();
        join_all(chosen.into_iter().map(async |filter| Scan {
            filter: filter.protocol.name(),
            result: filter.scan(request).instrument(span("check", filter.protocol.name())).await,
        }))
        .await
    }
}

impl Protocol {
    fn name(self) -> &'static str {
        match self {
            Self::Rspamd => "rspamd",
            Self::Spamd => "spamd",
            Self::Clamd => "clamd",
        }
    }

    /// Returns the size of the largest message that is sent to the filter.
    fn largest_octets(self) -> usize {
        match self {
            Self::Spamd => SPAMD_OCTETS,
            Self::Rspamd | Self::Clamd => usize::MAX,
        }
    }
}

impl Filter {
    async fn scan(&self, request: ScanRequest<'_>) -> ScanResult {
        let largest = self.protocol.largest_octets();
        let result = if request.message.len() <= largest {
            self.scan_if_available(request).await
        } else if self.too_large.is_some() {
            ScanResult::TooLarge(None)
        } else {
            // Otherwise a sender could pad any message past the filter.
            let beginning = request.message.slice(..BEGINNING_OCTETS.min(largest));
            match self.scan_if_available(ScanRequest { message: &beginning, ..request }).await {
                ScanResult::Clean | ScanResult::NotScanned { .. } => ScanResult::TooLarge(None),
                found => found,
            }
        };
        match result {
            ScanResult::TooLarge(limit) if self.refuses_too_large() => {
                let filter = self.protocol.name();
                let id = request.id;
                // Meaning: the message is refused, because `filter` cannot scan all of it.
                // Remedy: [raise the filter's limits](docs/admin/filters.md#large-mail).
                tracing::warn!(filter, id, "message exceeds the limits of a filter");
                ScanResult::TooLarge(limit)
            }
            ScanResult::TooLarge(Some(limit)) => ScanResult::Suspicious(limit),
            ScanResult::TooLarge(None) => ScanResult::NotScanned { reason: "too-large", defers: false },
            result => result,
        }
    }

    fn refuses_too_large(&self) -> bool {
        match (self.too_large, self.protocol) {
            (Some(action), _) => action == TooLargeAction::Refuse,
            (None, Protocol::Clamd) => true,
            (None, Protocol::Rspamd) => self.unavailable == UnavailableAction::Defer,
            (None, Protocol::Spamd) => false,
        }
    }

    async fn scan_if_available(&self, request: ScanRequest<'_>) -> ScanResult {
        let unavailable = ScanResult::NotScanned {
            reason: "unavailable",
            defers: self.unavailable == UnavailableAction::Defer,
        };
        match self.breaker.permit(Instant::now()) {
            Permit::Pass => {}
            Permit::Skip => return unavailable,
            Permit::Probe => {
                let message = Bytes::from_static(b"From: test@localhost\r\nSubject: test\r\n\r\ntest\r\n");
                if self.ask(ScanRequest { message: &message, ..request }).await.is_none() {
                    return unavailable;
                }
                // Meaning: the problem that `filter unavailable` reported is over.
                tracing::info!(filter = self.protocol.name(), "filter is available again");
            }
        }
        self.ask(request).await.unwrap_or(unavailable)
    }

    /// Returns the filter's answer, or `None` if the filter gave no valid answer.
    async fn ask(&self, request: ScanRequest<'_>) -> Option<ScanResult> {
        let answer = async {
            match self.protocol {
                Protocol::Rspamd => rspamd::scan(&self.address, request).await,
                Protocol::Spamd => spamd::scan(&self.address, request).await,
                Protocol::Clamd => clamd::scan(&self.address, request.message).await,
            }
        };
        let answer = timeout(self.timeout, answer).await;
        match answer.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into())) {
            Ok(result) => {
                self.breaker.succeeded();
                Some(result)
            }
            Err(error) => {
                let filter = self.protocol.name();
                let id = request.id;
                // Meaning: `filter` timed out, or sent an invalid response.
                // Remedy: check the filter.
                tracing::warn!(filter, id, %error, "message not scanned");
                if self.breaker.failed(Instant::now()) {
                    // Meaning: `filter` timed out, or sent an invalid response.
                    // Remedy: check the filter.
                    tracing::warn!(filter, "filter unavailable, circuit breaker open");
                }
                None
            }
        }
    }
}
