//! Delivers mail to other servers. One attempt tries every host of the destination until each recipient has a
//! final result or no host is left. Retries and DSNs are the queue's job.
//!
//! Reading order: [`Outbound`], [`DeliveryRequest`] and [`DeliveryResult`], `delivery` (one attempt for one
//! destination, with `attempt_results` and `server_transaction`), `route` (finds the destination's hosts
//! according to `route_rules`), `connector` (opens connections), `host_status` (what is known about hosts),
//! `connection` (one SMTP connection), `stream` (plaintext or TLS), `provider` (limits of large receivers),
//! `bulk` (lower priority for bulk mail). `strict_sender` tests a connection without sending mail. `own_tlsa`
//! compares this installation's TLSA records with its certificate.

mod attempt_results;
mod bulk;
mod common_name;
mod concurrency;
mod config;
mod connection;
mod connection_cache;
mod connector;
pub(crate) mod content;
mod dane;
mod dane_verifier;
mod delivery;
mod host_status;
mod observation;
mod own_tlsa;
mod provider;
mod relay_login;
mod reply_rules;
mod request;
mod required_tls;
mod route;
mod route_config;
mod route_rules;
mod sender;
mod sender_key;
mod server_transaction;
mod session_usage;
mod signature_limit;
#[cfg(test)]
mod slow_server_tests;
mod stream;
mod strict_sender;
mod sts_route;
#[cfg(test)]
mod tests;
mod time_limit;

pub use config::OutboundConfig;
pub use connection_cache::OUTBOUND_IDLE_CONNECTIONS;
pub use content::Content;
pub use own_tlsa::{TlsaComparison, compare_tlsa, tlsa_of_key};
pub use provider::LimitedProviders;
pub use reply_rules::{ReplyAction, ReplyRule};
pub use request::{ClaimCheck, DeliveryRequest, DeliveryResult, RecipientResult};
pub use route::{Destination, MailRoute, RouteHost, Router};
pub use route_config::{
    AddressFamily, DkimSignatures, DomainPattern, LoginConfig, RelayConfig, RouteConfig, SourceAddress,
    TlsPolicy,
};
pub use sender::Outbound;
pub use strict_sender::StrictSender;
