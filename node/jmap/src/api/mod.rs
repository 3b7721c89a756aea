//! Receives requests and passes their calls to the methods.
//!
//! In reading order: `routes` (HTTP), `cross_site`, `capabilities`, `session`, `principal`, `calls` (a
//! request with its calls), `references` (to earlier responses), `dispatch`, `response`, `socket_reader`,
//! `websocket`.

pub(crate) mod calls;
pub(crate) mod capabilities;
pub(crate) mod cross_site;
pub(crate) mod dispatch;
mod principal;
pub(crate) mod references;
mod response;
pub(crate) mod routes;
pub(crate) mod session;
mod socket_reader;
#[cfg(test)]
mod tests;
pub(crate) mod websocket;
