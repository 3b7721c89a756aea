//! Network layer for all protocols: listeners with connection limits, TLS, DNS, the budget of memory and
//! processor time, and graceful shutdown.
//!
//! Reading order:
//!
//! - [`Listener`] accepts connections within [`ConnectionLimits`].
//! - [`ProxyProtocol`] reads the client's address behind load balancers. [`AddressMonitor`] detects when the
//!   server does not see the real addresses of its clients.
//! - The protocol drivers read and write through [`Connection`] and [`Stream`].
//! - [`ServerTls`] holds the certificates, and reloads them when they change. It also answers the challenges
//!   of a certificate authority ([`ChallengeResponder`]).
//! - [`Drain`] shuts down gracefully.

mod address_monitor;
mod certificate_files;
mod certificate_sources;
mod certificates;
mod connection;
mod connection_limits;
mod deflate;
mod drain;
mod eviction;
pub mod guarded_http;
mod handshake_signature;
pub mod http_client;
pub mod ip_network;
mod listener;
pub mod metrics;
mod proxy_header;
mod proxy_protocol;
mod record_socket;
#[cfg(test)]
mod tests;
mod tls;
mod tls_challenge;
mod verified_tls;

pub mod budget;
pub mod client_tls;
pub mod dns;
pub mod gzip;
pub mod http_upgrade;
pub mod json;
pub mod log_rate_limit;
pub mod public_addresses;

pub use address_monitor::AddressMonitor;
pub use certificate_sources::IssuedCertificates;
pub use certificates::{CertificateFiles, TlsError, is_valid_for, presented_for};
pub use connection::with_timeout;
pub use connection::{CLOSE_TIMEOUT, TLS_HANDSHAKE};
pub use connection::{Connection, NegotiatedTls, Stream};
pub use connection_limits::{ACCOUNT_CONNECTIONS, ConnectionCounter, ConnectionLimits, ConnectionPermit};
pub use drain::{Drain, ShutdownSlot};
pub use eviction::Eviction;
pub use handshake_signature::SignatureCheck;
pub use ip_network::{source_key, source_networks};
pub use listener::{Listener, TlsMode};
#[cfg(any(test, fuzzing, feature = "testing"))]
pub use proxy_header::check as check_proxy_header;
pub use proxy_protocol::ProxyProtocol;
pub use record_socket::RecordSocket;
pub use tls::{LoadedFiles, ServerTls, certified_key, crypto_provider, load_certificate};
pub use tls_challenge::{CHALLENGE_PROTOCOL, ChallengeResponder};
pub use verified_tls::VerifiedTls;
