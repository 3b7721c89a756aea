//! Tests an installation from outside: connects to a mail host like a sender that requires TLS with a valid
//! certificate.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use sterna_gateway_net::{TlsError, VerifiedTls, client_tls as tls};
use sterna_storage_types::boxed;

use super::connection::{ClientConnection, ConnectOptions};
use super::route_config::{AddressFamily, DomainPattern, RouteConfig, TlsPolicy};
use super::route_rules::RouteRule;
use super::sender_key::SenderKey;

/// Timeout for a test connection to a mail host, including its TLS handshake.
const STRICT_SENDER_TIMEOUT: Duration = Duration::from_secs(20);

/// A test client that sends no mail. It verifies the certificate only after the handshake, so that a bad
/// certificate does not fail the handshake. After a failed handshake, the Sterna server under test would stop
/// offering STARTTLS to this client's IP address. That would also affect other senders with the same address.
pub struct StrictSender {
    rule: RouteRule,
    verifier: VerifiedTls,
    helo_name: String,
}

#[boxed]
impl StrictSender {
    /// Creates a client that trusts the system's CAs and the CAs in the PEM file `authority`.
    pub fn new(helo_name: String, authority: Option<PathBuf>) -> Result<Self, TlsError> {
        let config = RouteConfig {
            domains: DomainPattern::All,
            relay: None,
            tls: TlsPolicy::Opportunistic,
            authority: None,
            source_addresses: Vec::new(),
            helo_name: None,
            first_family: AddressFamily::Ipv6,
        };
        Ok(Self {
            rule: RouteRule { tls: Some(tls::verified_later()?), ..RouteRule::new(0, config)? },
            verifier: tls::trusting(authority.as_deref())?,
            helo_name,
        })
    }

    /// Connects, switches to TLS and verifies that the certificate is valid for `host`. The error says why a
    /// strict sender would not deliver mail.
    pub async fn connect(&self, host: &str, address: SocketAddr) -> Result<(), String> {
        let Self { rule, verifier, helo_name } = self;
        let options = ConnectOptions {
            host,
            address,
            helo_name,
            rule,
            sender: SenderKey::default(),
            tls: TlsPolicy::Required,
            login: None,
        };
        match tokio::time::timeout(STRICT_SENDER_TIMEOUT, ClientConnection::open(options)).await {
            Ok(Ok(connection)) => {
                let verified = verifier.check(connection.certificates(), host);
                connection.quit().await;
                verified.map_err(|error| error.to_string())
            }
            Ok(Err(error)) => Err(error.to_string()),
            Err(_) => Err("no answer".into()),
        }
    }
}
