//! Adapts a message to what one server supports: converts its encoding, and selects the recipients that the
//! server can accept.

use sterna_gateway_smtp::client::{Extensions, OutgoingTransaction};
use sterna_gateway_smtp::codec::parameter::{BodyKind, SenderTls};

use super::attempt_results::AttemptResults;
use super::connection::{ClientConnection, ConnectionError};
use super::content::Content;
use super::request::DeliveryRequest;
use crate::deliver::RecipientFailure;

/// A message in the form that one particular server accepts.
pub(super) struct ServerMessage<'r> {
    request: &'r OutgoingTransaction,
    pub(super) content: Content,
    body: BodyKind,
    smtp_utf8: bool,
}

impl<'r> ServerMessage<'r> {
    /// Converts the message to US-ASCII if it needs 8BITMIME or SMTPUTF8 and the server does not offer that
    /// extension.
    pub(super) async fn new(job: &'r DeliveryRequest, offers: &Extensions) -> Result<Self, ConnectionError> {
        let request = &job.request;
        let has_all = (request.body == BodyKind::SevenBit || offers.eight_bit_mime)
            && (!request.smtp_utf8 || offers.smtp_utf8);
        if has_all {
            let (content, body, smtp_utf8) = (job.content.clone(), request.body, request.smtp_utf8);
            return Ok(Self { request, content, body, smtp_utf8 });
        }
        let content = job.content.to_seven_bit().await.map_err(ConnectionError::Storage)?;
        Ok(Self { request, content, body: BodyKind::SevenBit, smtp_utf8: false })
    }

    /// Creates the transaction for the recipients in `wanted` that the server can accept. The other
    /// recipients get a failure and are removed from `wanted`.
    pub(super) fn transaction(
        &self,
        wanted: &mut Vec<usize>,
        results: &mut AttemptResults,
        session: &ClientConnection,
        label: &str,
    ) -> OutgoingTransaction {
        let (request, offers) = (self.request, session.extensions());
        let refusal = |status, text| RecipientFailure::permanent(status, text, Some(label.to_owned()));
        if !offers.allows_size(self.content.octets()) {
            results.fail_pending(&refusal("5.3.4", "the message exceeds the server's size limit"));
        }
        if !offers.smtp_utf8 {
            let refusal = refusal("5.6.7", "the server does not support UTF-8 addresses");
            let sender_needs = request.sender.as_ref().is_some_and(|sender| !sender.is_ascii());
            for index in results.pending().collect::<Vec<_>>() {
                if sender_needs || !request.recipients[index].address.is_ascii() {
                    results.fail(index, refusal.clone());
                }
            }
        }
        let pending: Vec<usize> = results.pending().collect();
        wanted.retain(|index| pending.contains(index));
        OutgoingTransaction {
            sender: request.sender.clone(),
            size_octets: self.content.octets(),
            body: self.body,
            smtp_utf8: self.smtp_utf8,
            // The REQUIRETLS parameter is allowed only with TLS.
            sender_tls: if session.is_secured { request.sender_tls } else { SenderTls::Unspecified },
            return_content: request.return_content,
            envelope_id: request.envelope_id.clone(),
            recipients: wanted.iter().map(|index| request.recipients[*index].clone()).collect(),
        }
    }
}
