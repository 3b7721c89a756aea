//! Hooks that accept or reject logins, senders, recipients and messages. The hooks make these decisions for
//! the MX, submission and LMTP roles.

use std::future::Future;
use std::net::SocketAddr;

use sterna_gateway_login::sasl::{Credentials, Mechanisms, NextChallenge};
use sterna_gateway_net::budget::Reservation;
use sterna_gateway_net::{NegotiatedTls, Stream};

use super::codec::Reply;
use super::session::{RcptCommand, ReceivedMessage, RefusedMessage, Transaction};

/// The client, as known from its connection.
#[derive(Debug, Clone)]
pub struct Peer {
    /// IP address and port.
    pub address: SocketAddr,
    /// Negotiated TLS; `None` in plaintext.
    pub tls: Option<NegotiatedTls>,
}

/// Makes the decisions for one connection. Each connection has its own policy value. Each `Err` is the reply
/// that the client gets.
pub trait Policy: Send {
    /// Data that the policy keeps for each accepted recipient until the end of the message.
    type RecipientData: Send + Sync;

    /// Returns the SASL mechanisms to offer on this connection. With `None`, the mechanisms in the session's
    /// settings are offered.
    fn mechanisms(&self, _stream: &Stream) -> Option<Mechanisms> {
        None
    }

    /// Returns whether the client may submit mail without TLS and without a login.
    fn knows_client(&self, _peer: &Peer) -> bool {
        false
    }

    /// Verifies the credentials of AUTH. Returns the next challenge if the exchange is not complete.
    fn authenticate(
        &mut self,
        peer: &Peer,
        credentials: &Credentials,
    ) -> impl Future<Output = Result<Option<NextChallenge>, Reply>> + Send;

    /// Accepts or rejects the sender of MAIL.
    fn check_sender(
        &mut self,
        peer: &Peer,
        transaction: &Transaction<Self::RecipientData>,
    ) -> impl Future<Output = Result<(), Reply>> + Send;

    /// Accepts or rejects the recipient of RCPT.
    fn check_recipient(
        &mut self,
        peer: &Peer,
        transaction: &Transaction<Self::RecipientData>,
        candidate: &RcptCommand,
    ) -> impl Future<Output = Result<Self::RecipientData, Reply>> + Send;

    /// Returns the number of octets that an accepted RCPT adds to a queue entry. The number can be large,
    /// because an alias can expand to many recipients.
    fn recipient_octets(&self, data: &Self::RecipientData) -> usize;

    /// Accepts or rejects a complete message. Returns one reply for SMTP. For LMTP, returns one reply per
    /// recipient, in the order of the recipients.
    ///
    /// A positive reply transfers responsibility (RFC 5321 §6.1), so the message must be durable first
    /// (invariant I1, docs/develop/architecture.md). `memory` is the reservation for the message and must
    /// live as long as the message's octets.
    fn accept_message(
        &mut self,
        peer: &Peer,
        message: ReceivedMessage<Self::RecipientData>,
        memory: Reservation,
    ) -> impl Future<Output = Vec<Reply>> + Send;

    /// Called after the session itself has refused a message, such as one that is too large.
    fn message_refused(&self, _peer: &Peer, _refused: &RefusedMessage<Self::RecipientData>) {}
}
