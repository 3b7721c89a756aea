//! Certificates from a certificate authority (ACME, RFC 8555). One node orders and renews them for all nodes,
//! and keeps them in the shared store. Every node uses the certificates. Every node also answers the
//! authority's challenges, because a load balancer may send the authority's requests to any node.
//!
//! Reading order: [`service`] (what a node does), `stored` (uses the certificates), `renewal` (orders them) with
//! `schedule` (when), `order` (gets one certificate) with `http_client`, `challenges` (publishes what the
//! authority checks) and `error`, `responses` (answers of every node).

mod challenges;
mod error;
mod http_client;
mod order;
mod renewal;
mod responses;
mod schedule;
pub mod service;
mod stored;

pub(crate) use responses::routes;
pub use service::Acme;
