//! Finds the mailbox servers for recipients in relay domains. The directory names the server that has the
//! mailboxes of such a domain. MX records are not used, since they point back to this system.

use std::collections::{HashMap, HashSet};

use sterna_gateway_smtp::codec::{MailDomain, ReversePath, SmtpAddress};
use sterna_storage_types::{DomainId, DomainName, QueueId};

use super::schedule::RetrySchedule;
use super::worker::Worker;
use crate::deliver::envelope::{DeliveryTarget, Envelope, Recipient};
use crate::outbound::Destination;
use crate::reports::is_report_sender;

/// The mailbox servers for the pending recipients of one message.
pub(super) struct MailboxServers {
    by_domain: HashMap<DomainName, (DomainId, Destination)>,
    /// The recipients on these servers that have an account here.
    accounts: HashSet<SmtpAddress>,
    /// The recipient domains whose lookup has failed.
    unknown: HashSet<DomainName>,
}

impl MailboxServers {
    /// Returns the server that has the recipient's mailbox, or `None` for recipients of other domains.
    pub(super) fn destination(&self, recipient: &Recipient) -> Option<&Destination> {
        self.find(recipient).map(|(_, destination)| destination)
    }

    /// Returns the recipient's domain if it is a relay domain.
    pub(super) fn relay_domain(&self, recipient: &Recipient) -> Option<DomainId> {
        self.find(recipient).map(|(domain, _)| *domain)
    }

    /// Returns whether the recipient is an account that is still on the old server.
    pub(super) fn has_account(&self, recipient: &Recipient) -> bool {
        self.accounts.contains(&recipient.address)
    }

    fn find(&self, recipient: &Recipient) -> Option<&(DomainId, Destination)> {
        self.by_domain.get(remote_domain(recipient)?)
    }

    /// Adds the results of a later lookup for all pending recipients.
    pub(super) fn extend(&mut self, later: Self) {
        self.by_domain.extend(later.by_domain);
        self.accounts.extend(later.accounts);
        self.unknown = later.unknown;
    }

    /// Returns whether any recipient of the message is on a mailbox server.
    pub(super) fn has_any(&self) -> bool {
        !self.by_domain.is_empty()
    }

    /// Returns whether the directory lookup succeeded for every recipient domain. If not, the mailbox server
    /// of a recipient may be missing.
    pub(super) fn is_complete(&self) -> bool {
        self.unknown.is_empty()
    }
}

fn remote_domain(recipient: &Recipient) -> Option<&DomainName> {
    match (&recipient.target, recipient.address.domain()) {
        (DeliveryTarget::Remote, MailDomain::Name(name)) => Some(name),
        _ => None,
    }
}

impl Worker {
    /// Looks up the domains of the pending remote recipients.
    pub(super) async fn mailbox_servers(&self, id: QueueId, envelope: &Envelope) -> MailboxServers {
        let names = envelope.recipients.iter().filter(|one| !one.is_final()).filter_map(remote_domain);
        let mut found =
            MailboxServers { by_domain: HashMap::new(), accounts: HashSet::new(), unknown: HashSet::new() };
        for name in names.collect::<HashSet<_>>() {
            match self.inner.parts.directory.domain(name).await {
                Ok(domain) => {
                    let domain = domain.filter(|domain| domain.deletion.is_none());
                    let relay = domain.and_then(|domain| Some((domain.id, domain.relay.clone()?)));
                    found.by_domain.extend(relay.map(|(domain, relay)| {
                        let host = relay.host;
                        let port = relay.port;
                        (
                            name.clone(),
                            (domain, Destination::MailboxServer { domain: name.clone(), host, port }),
                        )
                    }));
                }
                Err(error) => {
                    // Meaning: the delivery will be retried.
                    // Remedy: see the lines on storage.
                    tracing::warn!(%id, domain = %name, %error, "cannot look up whether the domain relays its mail");
                    found.unknown.insert(name.clone());
                }
            }
        }
        for recipient in &envelope.recipients {
            // After a failed lookup, a refusal is reported to a confirmed sender, so no mail is lost.
            if !recipient.is_final()
                && found.find(recipient).is_some()
                && let Some(address) = recipient.address.address()
                && let Ok(accounts) = self.inner.parts.directory.accounts_on_old_server(&[address]).await
                && !accounts.is_empty()
            {
                found.accounts.insert(recipient.address.clone());
            }
        }
        found
    }

    /// Returns the retry schedule for a recipient. The schedule also depends on the message's envelope
    /// sender.
    pub(super) fn schedule_for(
        &self,
        sender: &ReversePath,
        recipient: &Recipient,
        servers: &MailboxServers,
    ) -> RetrySchedule {
        match servers.destination(recipient) {
            Some(_) => self.schedule().for_mailbox_servers(),
            None if is_report_sender(sender) => self.schedule().for_reports(),
            None => self.schedule(),
        }
    }
}
