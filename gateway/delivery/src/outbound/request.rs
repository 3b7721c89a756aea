//! The request and the result of a delivery to another server.

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use sterna_gateway_smtp::client::OutgoingTransaction;
use tokio::time::Instant;

use super::content::Content;
use super::route::Destination;
use super::sender_key::SenderKey;
use crate::deliver::RecipientFailure;

/// A message for one destination.
#[derive(Clone)]
pub struct DeliveryRequest {
    /// The domain, relay host or mailbox server to deliver to.
    pub destination: Destination,
    /// The SMTP transaction; all its recipients belong to the destination.
    pub transaction: OutgoingTransaction,
    /// The message, including the added header.
    pub content: Content,
    /// Called before the final dot is sent. Returns whether this node still has the claim on the queue entry,
    /// and the entry is not on hold.
    pub claim_check: Arc<ClaimCheck>,
    /// When an administrator asked for this attempt. Hosts that failed before that time are tried even if
    /// they are in backoff.
    pub retry_requested: Option<Instant>,
    /// Whether the message is known to be bulk mail, which has a lower priority than other mail.
    pub is_bulk: bool,
}

impl DeliveryRequest {
    pub(super) fn sender_key(&self) -> SenderKey {
        SenderKey::of(&self.transaction.sender)
    }
}

/// Checks whether the final dot may be sent.
pub type ClaimCheck = dyn Fn() -> BoxFuture<'static, bool> + Send + Sync;

/// Result of a delivery.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DeliveryResult {
    /// The result of each recipient, in the order of the request.
    Attempted(Vec<RecipientResult>),
    /// Nothing was tried, because too many deliveries are waiting for the destination.
    Busy,
    /// Nothing was tried, because the provider has asked for less mail, or this node sends none.
    Paused {
        /// The provider's name. Empty if this node sends no mail.
        provider: String,
        /// The rest of the pause. Zero if only a connection to the provider is missing.
        retry_after: Duration,
        /// The reason for the delay.
        reason: String,
    },
    /// The claim on the queue entry was lost or could not be verified, or the entry was put on hold, before the message
    /// was sent.
    ClaimUnconfirmed,
}

/// Result for one recipient.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RecipientResult {
    /// Another server has accepted the message.
    Relayed {
        /// The server's name and address: `mx.example.org [192.0.2.1]`.
        host: String,
        /// Whether the server offers the DSN extension.
        dsn: bool,
        /// The server's reply.
        reply: String,
        /// A description of the connection's TLS, or the reason why TLS was not used.
        tls: String,
    },
    /// Not delivered. The failure may be temporary.
    Refused(RecipientFailure),
}
