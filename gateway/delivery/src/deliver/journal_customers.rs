//! Divides a message's envelope among the customers that have an archive. A copy for an archive can bounce to its
//! sender, so it names only what the sender's customer may know (invariant I9).

use std::collections::BTreeMap;
use std::sync::Arc;

use sterna_gateway_smtp::codec::SmtpAddress;
use sterna_storage_directory::{Crossing, Directory, Domain};
use sterna_storage_types::{AccountId, Address, DomainId, Result, boxed};

use super::envelope::Journal;

/// A domain that has an archive, together with the other domains of its company.
pub(super) struct Customer {
    /// The recipient of its copies.
    pub(super) archive: Address,
    /// The sender of its copies.
    pub(super) postmaster: Address,
    /// The postmaster's domain; `None` if it was deleted while the message waited.
    domain: Option<Arc<Domain>>,
}

impl Customer {
    /// Returns whether its copies name the members and forwards in a domain.
    pub(super) fn follows(&self, domain: &Domain) -> bool {
        self.has(domain) && domain.journal.as_ref() == Some(&self.archive)
    }

    /// Returns whether a domain is this customer's.
    fn has(&self, other: &Domain) -> bool {
        self.domain.as_deref().is_some_and(|own| is_same_customer(own, other))
    }
}

/// The addresses at which others pass a message into domains that have an archive, each with its domain.
#[derive(Default)]
pub(super) struct Entrances(BTreeMap<Address, Arc<Domain>>);

impl Entrances {
    /// Adds those on the way of mail to `address`. `from` is the domain that has passed the mail to it, if any.
    #[boxed]
    pub(super) async fn add(
        &mut self,
        directory: &Directory,
        from: Option<DomainId>,
        address: &Address,
    ) -> Result<()> {
        let crossings = or_nothing(directory.crossings(from, address).await)?;
        for Crossing { from, to, address } in crossings {
            if to.journal.is_none() {
                continue;
            }
            // The copy for the domain that the mail comes from may name these recipients already.
            let from = or_nothing(directory.domain_by_id(from).await)?;
            if !from.is_some_and(|from| from.journal == to.journal && is_same_customer(&from, &to)) {
                self.0.insert(address, to);
            }
        }
        Ok(())
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

/// The local domains that take part in a message.
pub(super) struct Participants<'a> {
    /// The domain of the account that has submitted it.
    sender: Option<Arc<Domain>>,
    /// The addresses given in RCPT, each with its domain if that is local, or with that of the rule that has stopped it.
    recipients: Vec<(&'a SmtpAddress, Option<Arc<Domain>>)>,
    entrances: Entrances,
    /// The domains whose scripts have redirected it in the queue.
    pub(super) redirecting: Vec<Arc<Domain>>,
}

impl<'a> Participants<'a> {
    /// Looks up the domains of the submitting account and of the journal's addresses.
    pub(super) async fn find(
        directory: &Directory,
        submitter: Option<AccountId>,
        journal: &'a Journal,
        entrances: Entrances,
    ) -> Result<Self> {
        let mut sender = None;
        if let Some(id) = submitter
            && let Some(account) = directory.account(id).await?
        {
            sender = directory.domain_by_id(account.domain).await?;
        }
        let mut recipients = Vec::new();
        for recipient in &journal.recipients {
            let domain = match recipient.address() {
                Some(address) => or_nothing(directory.receiving_domain(address.domain()).await)?,
                None => None,
            };
            recipients.push((recipient, domain));
        }
        for (domain, recipient) in &journal.stopped {
            recipients.extend(directory.domain_by_id(*domain).await?.map(|domain| (recipient, Some(domain))));
        }
        Ok(Self { sender, recipients, entrances, redirecting: Vec::new() })
    }

    /// Returns the customers that get a copy, each once for each of its archives. `archives` are those that were found
    /// when the message was accepted, each with its postmaster.
    pub(super) async fn customers(
        &self,
        directory: &Directory,
        archives: &BTreeMap<Address, Address>,
    ) -> Result<Vec<Customer>> {
        let mut customers = Vec::new();
        for (archive, postmaster) in archives {
            let domain = directory.receiving_domain(postmaster.domain()).await?;
            customers.push(Customer { archive: archive.clone(), postmaster: postmaster.clone(), domain });
        }
        let given = self.recipients.iter().filter_map(|(_, domain)| domain.as_ref());
        for domain in
            self.sender.iter().chain(given).chain(self.entrances.0.values()).chain(&self.redirecting)
        {
            if let Some(archive) = &domain.journal
                && !customers.iter().any(|known| known.archive == *archive && known.has(domain))
                && let Some(postmaster) = postmaster_of(domain)
            {
                customers.push(Customer {
                    archive: archive.clone(),
                    postmaster,
                    domain: Some(domain.clone()),
                });
            }
        }
        Ok(customers)
    }

    /// Returns the addresses that a customer may know. Of the given ones, these are all if it has sent the message, and
    /// otherwise its own. Those at which others have passed the message to it follow.
    pub(super) fn known_to(&self, customer: &Customer) -> Vec<SmtpAddress> {
        let has_sent = self.sender.as_deref().is_some_and(|domain| customer.has(domain));
        let mut known = Vec::new();
        for (recipient, domain) in &self.recipients {
            let is_own = match domain {
                Some(domain) => customer.has(domain),
                None => recipient.address().is_some_and(|one| one.domain() == customer.postmaster.domain()),
            };
            if has_sent || is_own {
                known.push(SmtpAddress::clone(recipient));
            }
        }
        let given = known.len();
        for (address, domain) in &self.entrances.0 {
            let address = SmtpAddress::from(address);
            if customer.follows(domain) && !known[..given].contains(&address) {
                known.push(address);
            }
        }
        known
    }
}

/// Returns the sender of a domain's copies.
pub(super) fn postmaster_of(domain: &Domain) -> Option<Address> {
    format!("postmaster@{}", domain.name).parse().ok()
}

fn is_same_customer(one: &Domain, other: &Domain) -> bool {
    one.id == other.id || (one.company.is_some() && one.company == other.company)
}

/// Turns a lasting error into an empty result, because one damaged record must not hold up the message.
fn or_nothing<T: Default>(found: Result<T>) -> Result<T> {
    match found {
        Err(error) if error.is_temporary() => Err(error),
        found => Ok(found.unwrap_or_default()),
    }
}
