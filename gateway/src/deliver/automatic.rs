//! Queues messages that this server writes itself.

use bytes::Bytes;
use sterna_storage::Result;
use sterna_storage::directory::{Directory, Resolution};
use sterna_storage::types::{DomainId, QueueId, Timestamp};

use super::accept::{AcceptRequest, Deliverer};
use super::envelope::{Envelope, Origin};
use super::expand;
use crate::smtp::codec::parameter::Notify;
use crate::smtp::codec::{ReversePath, SmtpAddress};

/// A message that this server generates. If it cannot be delivered, no DSN is sent.
pub struct AutomaticMail {
    /// The envelope sender.
    pub sender: ReversePath,
    /// The recipient.
    pub to: SmtpAddress,
    /// The message, in US-ASCII.
    pub message: Bytes,
    /// The message's DKIM-Signature fields.
    pub signatures: String,
    /// The domain that provides the key for encrypting the stored message.
    pub body_domain: DomainId,
    /// When the message was written, by the wall clock.
    pub written: Timestamp,
}

impl AutomaticMail {
    /// Queues the message. Sieve scripts do not run on it. Returns `None` if the recipient is an unknown
    /// address in a domain of this system.
    pub async fn queue(self, deliverer: &Deliverer, directory: &Directory) -> Result<Option<QueueId>> {
        let Self { sender, to, message, signatures, body_domain, written } = self;
        let resolved = match to.address() {
            Some(address) => directory.resolve(&address).await?,
            None => Resolution::NotLocal { is_current: true },
        };
        let smtp_utf8 = !to.is_ascii();
        let wanted = match resolved {
            Resolution::Unknown => return Ok(None),
            Resolution::NotLocal { .. } => expand::ResolvedRecipient::remote(to),
            Resolution::Deliver { accounts, forwards, .. } => {
                expand::ResolvedRecipient::local(to, accounts, &forwards)
            }
        };
        let wanted = expand::ResolvedRecipient { notify: Some(Notify::NEVER), ..wanted };
        let recipients = expand::expand(&[wanted], deliverer.now());
        let envelope = Envelope {
            smtp_utf8,
            added_header: signatures,
            ..Envelope::new(sender, recipients, body_domain, Origin::here(written))
        };
        let id = QueueId::new(written);
        deliverer
            .accept(AcceptRequest { id, envelope, message, memory: None, sent: None, journal: Vec::new() })
            .await?;
        Ok(Some(id))
    }
}
