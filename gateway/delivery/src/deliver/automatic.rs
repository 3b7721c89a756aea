//! Queues messages that this server writes itself.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use sterna_gateway_smtp::codec::parameter::Notify;
use sterna_gateway_smtp::codec::{ReversePath, SmtpAddress};
use sterna_storage_directory::{Account, Directory, Resolution};
use sterna_storage_types::{DomainId, QueueId, Result, Timestamp, boxed};

use super::accept::{Deliverer, PreparedMessage};
use super::envelope::{Envelope, Origin};
use super::paths::DeliveryPath;
use super::routes::{Route, Routes};
use super::ruling::Ruling;
use super::{expand, marking, metrics};

/// A message that this server generates. If it cannot be delivered, no DSN is sent.
pub struct AutomaticMail {
    /// The path of the message, and the account for which it is sent.
    pub route: Route,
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
    /// See [`Envelope::answers_confirmed`].
    pub answers_confirmed: bool,
}

#[boxed]
impl AutomaticMail {
    /// Queues the message. Sieve scripts do not run on it. Returns `None` if the recipient is an unknown
    /// address in a domain of this system, or if one of the route's limits is reached.
    pub async fn queue(self, deliverer: &Deliverer, directory: &Directory) -> Result<Option<QueueId>> {
        self.queue_for(deliverer, directory, None).await
    }

    /// Like [`Self::queue`]. With `mailbox`, only that account gets the message, whatever it forwards.
    pub(crate) async fn queue_for(
        self,
        deliverer: &Deliverer,
        directory: &Directory,
        mailbox: Option<Arc<Account>>,
    ) -> Result<Option<QueueId>> {
        let Self { route, sender, to, message, signatures, body_domain, written, answers_confirmed } = self;
        let resolved = match to.address() {
            Some(address) => directory.resolve_addressed(&address).await?,
            None => Resolution::NotLocal { is_current: true },
        };
        let smtp_utf8 = !to.is_ascii();
        let is_of_account = matches!(route.path, DeliveryPath::Vacation | DeliveryPath::Notify);
        let is_hosted = is_of_account && !answers_confirmed && matches!(resolved, Resolution::Deliver { .. });
        let is_admitted = match route.account.filter(|_| is_hosted).zip(to.address()) {
            Some((account, to)) => deliverer.admit_hosted(directory, account, &to).await?,
            None => true,
        };
        let (wanted, outside) = match resolved {
            Resolution::Unknown => return Ok(None),
            _ if mailbox.is_some() => {
                (expand::ResolvedRecipient::local(to, Vec::from_iter(mailbox), &[], BTreeMap::new()), 0)
            }
            Resolution::NotLocal { .. } => (expand::ResolvedRecipient::remote(to), 1),
            Resolution::Deliver { accounts, forwards, external, addressees, .. } => (
                expand::ResolvedRecipient::local(to, accounts, &forwards, addressees),
                external.addresses.len(),
            ),
        };
        if !is_admitted
            || (wanted.accounts.is_empty() && !deliverer.is_within_limits(directory, &route, outside).await?)
        {
            // Meaning: an account's filters have reached a limit, or a group refuses the account.
            // Remedy: look at the account's script.
            tracing::warn!(to = %wanted.address, "sending limit reached, automatic message not sent");
            metrics::sending_limit_reached();
            return Ok(None);
        }
        let wanted = expand::ResolvedRecipient { notify: Some(Notify::NEVER), ..wanted };
        let recipients = expand::expand(&[wanted], deliverer.now());
        let mut envelope = Envelope {
            answers_confirmed,
            smtp_utf8,
            added_header: signatures,
            routes: Some(Routes::new(route)),
            checked_domains: Some(if is_of_account { Vec::new() } else { vec![body_domain] }),
            submitter_domain: is_of_account.then_some(body_domain),
            ..Envelope::new(sender, recipients, body_domain, Origin::here(written))
        };
        let octets = async { Ok((message.clone(), ())) };
        let id = QueueId::new(written);
        Ruling { deliverer, directory }.apply(id, &mut envelope, octets).await?;
        marking::mark(directory, &mut envelope).await?;
        deliverer
            .accept(PreparedMessage {
                id,
                envelope,
                octets: message,
                memory: None,
                sent: None,
                journal: Vec::new(),
                submission: None,
            })
            .await?;
        Ok(Some(id))
    }
}
