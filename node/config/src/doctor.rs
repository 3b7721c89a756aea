//! `[doctor]`: the daily checks, and the external servers that some checks need.

use std::net::SocketAddr;
use std::path::PathBuf;

use serde::Deserialize;
use sterna_storage_types::DomainName;

/// `[doctor]`
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct DoctorSection {
    /// Whether this node may run the checks each day.
    pub daily: bool,
    /// Hour of the daily run, in UTC.
    pub hour: u8,
    /// An external domain. A check connects to this domain's mail hosts to test outbound delivery.
    pub outbound_domain: Option<DomainName>,
    /// NTP server with which a check compares the clock.
    pub time_server: Option<SocketAddr>,
    /// PEM file with an additional CA certificate for the checks that use TLS.
    pub authority: Option<PathBuf>,
}

impl Default for DoctorSection {
    fn default() -> Self {
        Self { daily: true, hour: 2, outbound_domain: None, time_server: None, authority: None }
    }
}
