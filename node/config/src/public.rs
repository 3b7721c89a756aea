//! `[public]`: the public HTTP and HTTPS ports, and the settings that are announced to mail programs.

use std::net::SocketAddr;

use serde::Deserialize;
use sterna_storage_types::DomainName;

use crate::mail_servers::MailServers;

/// `[public]`
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct PublicSection {
    /// Listen addresses for HTTPS (port 443).
    pub https: Vec<SocketAddr>,
    /// Listen addresses for HTTP (port 80), which redirects to HTTPS.
    pub http: Vec<SocketAddr>,
    /// Host name that mail programs should connect to. If `None`, the first of `server.public_names` is used.
    pub host_name: Option<DomainName>,
    /// Port of IMAP over implicit TLS, as mail programs see it.
    pub imaps_port: u16,
    /// Port of submission over implicit TLS, as mail programs see it.
    pub submissions_port: u16,
    /// Host name of the server for calendars and contacts (CalDAV and CardDAV at port 443), if there is one.
    pub calendar_host: Option<DomainName>,
    /// Whether the HTTPS port also serves the console and the admin API. On that port, only accounts can log
    /// in; the admin token is refused.
    pub console: bool,
    /// Maximum connections per listener.
    pub connections: usize,
    /// Maximum connections per listener from one source.
    pub connections_per_source: usize,
}

impl Default for PublicSection {
    fn default() -> Self {
        Self {
            https: Vec::new(),
            http: Vec::new(),
            host_name: None,
            imaps_port: 993,
            submissions_port: 465,
            calendar_host: None,
            console: false,
            connections: 1_000,
            connections_per_source: 50,
        }
    }
}

impl PublicSection {
    /// Returns the settings that are announced to mail programs. `public_names` are the names of the
    /// installation, and must not be empty.
    pub fn mail_servers(&self, public_names: &[DomainName]) -> MailServers {
        MailServers {
            host_name: self.host_name.as_ref().unwrap_or(&public_names[0]).clone(),
            imaps_port: self.imaps_port,
            submissions_port: self.submissions_port,
            calendar_host: self.calendar_host.clone(),
        }
    }
}
