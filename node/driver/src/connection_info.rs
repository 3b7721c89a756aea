//! What a session knows about its connection.

use sterna_gateway_login::sasl::Mechanisms;

/// Properties of the connection.
#[derive(Debug, Clone)]
pub struct ConnectionInfo {
    /// Whether the connection uses TLS, from the start or after STARTTLS.
    pub is_secure: bool,
    /// Whether STARTTLS is available.
    pub offers_tls: bool,
    /// Whether the client is in a trusted network and may log in without TLS.
    pub is_trusted: bool,
    /// SASL mechanisms to offer.
    pub mechanisms: Mechanisms,
}

impl ConnectionInfo {
    /// Returns whether the client may send a password on this connection.
    pub fn may_log_in(&self) -> bool {
        self.is_secure || self.is_trusted
    }

    /// Returns whether the connection can still be upgraded to TLS.
    pub fn may_start_tls(&self) -> bool {
        self.offers_tls && !self.is_secure
    }
}
