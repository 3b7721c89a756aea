//! The servers that mail programs should use.

use sterna_storage_types::DomainName;

/// The host name and ports to which mail programs connect. Behind a load balancer, these ports may differ
/// from the ports on which the server listens. IMAP and SMTP both use TLS from the start, and the login is
/// the full address.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MailServers {
    /// Host name for IMAP and SMTP. The server's certificate contains this name.
    pub host_name: DomainName,
    /// Port for IMAP with implicit TLS.
    pub imaps_port: u16,
    /// Port for SMTP submission with implicit TLS.
    pub submissions_port: u16,
    /// Host name of the server for calendars and contacts. That server is reached at port 443, with the same
    /// login as for mail.
    pub calendar_host: Option<DomainName>,
}
