//! Counts what this system observes about other domains: how it judged mail that claimed to come from them,
//! and whether it could connect to their mail hosts by TLS. The counts stay in memory until they are stored.

use std::collections::HashMap;
use std::hash::Hash;
use std::net::IpAddr;
use std::sync::Arc;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use sterna_gateway_checks::ObservedMessage;
use sterna_storage_kv::record::Record;

/// Maximum number of distinct observations that a node counts within `OBSERVATIONS_INTERVAL`. Further
/// observations are not reported.
const OBSERVED_ROWS: usize = 10_000;

/// Connections to one host that all had the same result (RFC 8460 §4). This type is stored, so a change of
/// its fields needs a new record version.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct ObservedConnection {
    /// The policy that required TLS.
    pub policy: AppliedTlsPolicy,
    /// The mail host.
    pub host: String,
    /// The result type of the failure (RFC 8460 §4.3); `None` if the connection had the required TLS.
    pub failure: Option<String>,
    /// Stored apart from the other fields, where earlier releases ignore it.
    #[serde(skip)]
    pub details: ConnectionDetails,
}

/// The policy and the addresses of connections. This type is stored, so its fields must not change.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct ConnectionDetails {
    /// The lines of the MTA-STS policy, or the TLSA records (RFC 8460 §4.5).
    pub policy_lines: Vec<String>,
    /// This server's address; only for failures.
    pub source: Option<IpAddr>,
    /// The mail host's address; only for failures.
    pub destination: Option<IpAddr>,
}

/// The policy that required TLS. This type is stored, so new variants must be added at the end.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum AppliedTlsPolicy {
    /// No policy required TLS.
    None,
    /// The domain's MTA-STS policy.
    MtaSts,
    /// The host's TLSA records.
    Dane,
}

/// Observations about one domain, with their counts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Counted<T> {
    /// Each distinct observation with its count.
    rows: Vec<(T, u64)>,
    /// The details of each row, if the rows are connections.
    #[serde(default)]
    details: Vec<ConnectionDetails>,
}

/// An observation that can be stored.
pub(super) trait Row: Clone {
    fn details(&mut self) -> Option<&mut ConnectionDetails> {
        None
    }
}

impl Row for ObservedMessage {}

impl Row for ObservedConnection {
    fn details(&mut self) -> Option<&mut ConnectionDetails> {
        Some(&mut self.details)
    }
}

impl<T: Row> Counted<T> {
    pub(super) fn new(mut rows: Vec<(T, u64)>) -> Self {
        let details = rows.iter_mut().filter_map(|(row, _)| row.details().map(std::mem::take)).collect();
        Self { rows, details }
    }

    pub(super) fn into_rows(mut self) -> Vec<(T, u64)> {
        for (own, stored) in self.rows.iter_mut().filter_map(|(row, _)| row.details()).zip(self.details) {
            *own = stored;
        }
        self.rows
    }
}

impl Record for Counted<ObservedMessage> {
    const VERSION: u8 = 1;
}

impl Record for Counted<ObservedConnection> {
    const VERSION: u8 = 1;
}

/// Counts observations. Cheap to clone; clones share the counts. `Observer::default()` is disabled and
/// counts nothing.
#[derive(Debug, Clone, Default)]
pub struct Observer {
    pending: Option<Arc<Pending>>,
}

#[derive(Debug, Default)]
struct Pending {
    messages: Mutex<Counts<ObservedMessage>>,
    connections: Mutex<Counts<ObservedConnection>>,
}

/// Counts by domain and observation.
#[derive(Debug)]
struct Counts<T> {
    domains: HashMap<String, HashMap<T, u64>>,
    /// Number of distinct observations across all domains.
    rows: usize,
}

impl<T> Default for Counts<T> {
    fn default() -> Self {
        Self { domains: HashMap::new(), rows: 0 }
    }
}

impl<T: Eq + Hash> Counts<T> {
    /// Counts an observation. Once there are too many distinct observations, new ones are dropped.
    fn add(&mut self, domain: &str, observed: T) {
        if let Some(count) = self.domains.get_mut(domain).and_then(|rows| rows.get_mut(&observed)) {
            *count += 1;
        } else if self.rows < OBSERVED_ROWS {
            self.rows += 1;
            self.domains.entry(domain.to_owned()).or_default().insert(observed, 1);
        }
    }

    fn take(&mut self) -> Vec<(String, Vec<(T, u64)>)> {
        let Self { domains, .. } = std::mem::take(self);
        domains.into_iter().map(|(domain, rows)| (domain, rows.into_iter().collect())).collect()
    }
}

impl Observer {
    /// Creates an enabled observer. `Observer::default()` creates a disabled one.
    pub fn new() -> Self {
        Self { pending: Some(Arc::default()) }
    }

    /// Counts a message from `domain`, which has asked for reports in its DMARC record.
    pub(crate) fn message(&self, domain: &str, observed: ObservedMessage) {
        if let Some(pending) = &self.pending {
            pending.messages.lock().add(domain, observed);
        }
    }

    /// Counts a connection to a mail host of the domain.
    pub(crate) fn connection(&self, domain: &str, observed: ObservedConnection) {
        if let Some(pending) = &self.pending {
            pending.connections.lock().add(domain, observed);
        }
    }

    /// Removes and returns the counted messages, by domain.
    pub(super) fn take_messages(&self) -> Vec<(String, Vec<(ObservedMessage, u64)>)> {
        self.pending.as_ref().map(|pending| pending.messages.lock().take()).unwrap_or_default()
    }

    /// Removes and returns the counted connections, by domain.
    pub(crate) fn take_connections(&self) -> Vec<(String, Vec<(ObservedConnection, u64)>)> {
        self.pending.as_ref().map(|pending| pending.connections.lock().take()).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn observations_are_counted_up_to_limit() {
        let observer = Observer::new();
        let row = |host: usize| ObservedConnection {
            policy: AppliedTlsPolicy::None,
            host: host.to_string(),
            failure: None,
            details: ConnectionDetails::default(),
        };
        for number in 0..=OBSERVED_ROWS {
            observer.connection("a.example", row(number));
        }
        observer.connection("a.example", row(0));
        let taken = observer.take_connections();
        let [(domain, rows)] = taken.as_slice() else { panic!("{} domains", taken.len()) };
        let first = rows.iter().find(|(observed, _)| *observed == row(0)).map(|(_, count)| *count);
        assert_eq!((domain.as_str(), rows.len(), first), ("a.example", OBSERVED_ROWS, Some(2)));
        assert!(observer.take_connections().is_empty());
    }

    #[test]
    fn connections_of_earlier_release_are_read() {
        let rows = Counted::<ObservedConnection>::decode(b"\x01\x01\x01\x02mx\x00\x07")
            .expect("decodes")
            .into_rows();
        assert_eq!((rows[0].0.host.as_str(), rows[0].1), ("mx", 7));
    }
}
