//! Settings of outbound delivery.

use super::reply_rules::ReplyRule;
use super::route_config::RouteConfig;

/// How this server sends mail to others.
#[derive(Debug, Clone)]
pub struct OutboundConfig {
    /// This server's name in EHLO, by which it also recognizes itself in MX records.
    pub host: String,
    /// Port of other servers; 25 except in tests.
    pub port: u16,
    /// Routes for some domains. Mail for any other domain goes to that domain's MX hosts, with opportunistic
    /// TLS.
    pub routes: Vec<RouteConfig>,
    /// Maximum number of parallel deliveries to one domain.
    pub connections_per_destination: usize,
    /// Maximum number of parallel deliveries in total.
    pub connections: usize,
    /// Maximum number of waiting deliveries, in total. A destination may use only a part of this number, so
    /// that a slow destination does not block others. Further deliveries wait in the stored queue of their
    /// destination. Bulk mail has a separate limit of the same size.
    pub waiting: usize,
    /// Rules for interpreting the replies of receivers, in addition to the built-in rules.
    pub replies: Vec<ReplyRule>,
    /// Maximum number of recipients in one transaction. Servers must accept at least 100 (RFC 5321
    /// §4.5.3.1.8).
    pub recipients_per_transaction: usize,
    /// If set, no mail is sent. It stays in the queue, which shows this reason.
    pub stopped_because: Option<&'static str>,
}

impl Default for OutboundConfig {
    fn default() -> Self {
        Self {
            host: "localhost".into(),
            port: 25,
            routes: Vec::new(),
            connections_per_destination: 10,
            connections: 200,
            waiting: 1000,
            replies: Vec::new(),
            recipients_per_transaction: 100,
            stopped_because: None,
        }
    }
}
