//! Settings and services that all connections of a protocol share.

use std::time::Duration;

use sterna_gateway_login::Authenticator;
use sterna_gateway_net::ip_network::Network;
use sterna_gateway_net::{Drain, ServerTls};
use sterna_storage_directory::Directory;
use sterna_storage_types::Live;

/// Settings of the driver.
#[derive(Debug, Clone)]
pub struct DriverConfig {
    /// Time limit for logging in. It starts when the connection is accepted, and again when the client logs
    /// out but keeps the connection.
    pub login_timeout: Duration,
    /// Timeout between commands after the login. RFC 1939 §3 requires at least 10 minutes for POP3.
    pub idle_timeout: Duration,
    /// How long a write may block while the client reads nothing.
    pub write_timeout: Duration,
    /// Networks from which clients may log in without TLS.
    pub trusted_networks: Vec<Network>,
}

/// State shared by the connections of one protocol.
pub struct DriverContext {
    /// Timeouts and trusted networks.
    pub config: Live<DriverConfig>,
    /// Certificates for STARTTLS; `None` if STARTTLS is not offered.
    pub tls: Option<ServerTls>,
    /// Verifies logins.
    pub authenticator: Authenticator,
    /// The directory of accounts, used to check that the account of an open session may still log in.
    pub directory: Directory,
    /// Signals the graceful shutdown of the server.
    pub drain: Drain,
}
