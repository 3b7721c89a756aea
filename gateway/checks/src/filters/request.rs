//! The request that is passed to the filters, and their results.

use std::net::IpAddr;

use bytes::Bytes;
use sterna_gateway_net::NegotiatedTls;
use sterna_gateway_smtp::codec::{ReversePath, SmtpAddress};

/// What the filters need to know about a message.
#[derive(Debug, Clone, Copy)]
pub struct ScanRequest<'a> {
    /// The queue id.
    pub id: &'a str,
    /// The client's address.
    pub client: IpAddr,
    /// The client's PTR name, if that name resolves back to the client's address.
    pub client_name: Option<&'a str>,
    /// The negotiated TLS parameters, if the client uses TLS.
    pub tls: Option<&'a NegotiatedTls>,
    /// This server's name.
    pub host: &'a str,
    /// The name that the client gave in HELO or EHLO.
    pub helo_name: &'a str,
    /// The account that submits the message.
    pub login: Option<&'a str>,
    /// The envelope sender.
    pub sender: &'a ReversePath,
    /// The recipients.
    pub recipients: &'a [SmtpAddress],
    /// This server's Received field, from which SpamAssassin reads the client's address and name.
    pub received_field: &'a str,
    /// The message.
    pub message: &'a Bytes,
}

/// Result of a filter for a message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Scan {
    /// The filter's name.
    pub filter: &'static str,
    /// The result.
    pub result: ScanResult,
}

/// What a filter found.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ScanResult {
    /// The filter found nothing.
    Clean,
    /// The filter classified the message as spam, with this certainty in percent.
    Spam(u8),
    /// The client should send the message again later.
    Defer,
    /// Something suspicious that is not known malware, such as an encrypted file.
    Suspicious(String),
    /// Malware, with its name.
    Infected(String),
    /// The message exceeds a limit of the filter, and must be refused. Has the name under which the filter reports
    /// that limit, if it has scanned a part.
    TooLarge(Option<String>),
    /// The message was not scanned.
    NotScanned {
        /// The reason: `unavailable` or `too-large`.
        reason: &'static str,
        /// Whether the message must be deferred instead of being accepted without a scan.
        defers: bool,
    },
}

impl ScanResult {
    /// Returns the result for spam with this score, on a scale where `certain_score` leaves no doubt.
    pub(super) fn spam(score: f64, certain_score: f64) -> Self {
        Self::Spam((100.0 * score / certain_score).clamp(0.0, 100.0) as u8)
    }
}
