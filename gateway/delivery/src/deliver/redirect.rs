//! Redirects queued mail to another address at an administrator's request.

use std::collections::{HashMap, HashSet};
use std::str::FromStr;

use sterna_gateway_smtp::codec::{MailDomain, SmtpAddress};
use sterna_storage_directory::{Addressee, Directory};
use sterna_storage_types::{AccountId, DomainName, Error, Timestamp};

use super::envelope::{DeliveryTarget, Envelope, Recipient, RecipientState};
use super::failure::RecipientFailure;
use super::sent_only;

/// Failure text for a redirected recipient if its new address is already a recipient of the message.
const DUPLICATE: &str = "redirected to an address that is a recipient already";

/// The new destination of redirected mail.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RedirectTarget {
    /// The mail goes to this address.
    Address(SmtpAddress),
    /// The mail goes to this domain; each recipient keeps its local part.
    Domain(DomainName),
}

impl FromStr for RedirectTarget {
    type Err = String;

    /// Parses `bob@example.net`, `example.net` and `@example.net`.
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let parsed = match text.strip_prefix('@').unwrap_or(text) {
            domain if !domain.contains('@') => domain.parse().ok().map(Self::Domain),
            _ => text.parse().ok().map(Self::Address),
        };
        parsed.ok_or_else(|| format!("{text:?} is neither an address nor a domain"))
    }
}

/// A recipient that was replaced.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Redirected {
    /// The recipient's previous address.
    pub from: SmtpAddress,
    /// The recipient's new address.
    pub to: SmtpAddress,
}

/// What a recipient stands for. An address alone does not tell, because it may have got another user.
#[derive(PartialEq, Eq, Hash)]
enum Destination {
    Account(AccountId),
    Address(SmtpAddress),
}

impl Destination {
    fn of(recipient: &Recipient) -> Self {
        match (&recipient.target, recipient.relayed_account()) {
            (&DeliveryTarget::Local { account, .. }, _) | (_, Some(account)) => Self::Account(account),
            (DeliveryTarget::Remote, None) => Self::Address(recipient.address.clone()),
        }
    }
}

impl RedirectTarget {
    /// Returns the present addressees of the addresses to which a message's recipients would be redirected.
    pub async fn addressees(
        &self,
        directory: &Directory,
        envelope: &Envelope,
    ) -> Result<HashMap<SmtpAddress, Addressee>, Error> {
        let mut found = HashMap::new();
        for recipient in &envelope.recipients {
            if let Some(to) = self.address_for(&recipient.address)
                && let Some(address) = to.address()
            {
                found.extend(directory.addressee(&address).await?.map(|addressee| (to, addressee)));
            }
        }
        Ok(found)
    }

    /// Replaces the waiting recipients that `is_selected` accepts, and makes them due at `now`. If several
    /// recipients are redirected to the same address, that address gets the message only once.
    pub fn apply(
        &self,
        envelope: &mut Envelope,
        addressees: &HashMap<SmtpAddress, Addressee>,
        now: Timestamp,
        is_selected: impl Fn(&Recipient) -> bool,
    ) -> Vec<Redirected> {
        // Groups that have already queued copies for some of their members are not redirected.
        let begun: HashSet<usize> =
            envelope.groups.iter().flat_map(|groups| &groups.progress).map(|(at, _)| *at as usize).collect();
        let is_replaced = |at: &usize| {
            let recipient = &envelope.recipients[*at];
            !recipient.is_final() && !begun.contains(at) && is_selected(recipient)
        };
        let (replaced, kept): (Vec<usize>, Vec<usize>) =
            (0..envelope.recipients.len()).partition(is_replaced);
        let sent_only = sent_only::position(envelope);
        let kept = kept.into_iter().filter(|at| Some(*at) != sent_only).map(|at| &envelope.recipients[at]);
        let mut served: HashSet<Destination> =
            kept.filter(|one| one.state != RecipientState::Failed).map(Destination::of).collect();
        let mut redirected = Vec::new();
        let mut moved = HashSet::new();
        for at in replaced {
            let recipient = &mut envelope.recipients[at];
            let Some(to) = self.address_for(&recipient.address) else { continue };
            redirected.push(Redirected { from: recipient.address.clone(), to: to.clone() });
            moved.insert(at);
            envelope.smtp_utf8 |= !to.is_ascii();
            // The worker resolves remote recipients again, so `Remote` is also correct for a local address.
            let addressee = addressees.get(&to).copied();
            let new = Recipient { addressee, ..Recipient::new(to, DeliveryTarget::Remote, now) };
            *recipient = Recipient { original: recipient.original.take(), notify: recipient.notify, ..new };
            if !served.insert(Destination::of(recipient)) {
                // The duplicate is marked as failed. If it were `Delivered`, a later redirect would conclude
                // that the message has already reached the address.
                envelope.record_failure(at, RecipientFailure::permanent("5.0.0", DUPLICATE, None), now);
                envelope.recipients[at].reported = true;
            }
        }
        envelope.unfiltered.retain(|at| !moved.contains(&(*at as usize)));
        if let Some(routes) = &mut envelope.routes {
            routes.redirect(moved.into_iter());
        }
        redirected
    }

    fn address_for(&self, old: &SmtpAddress) -> Option<SmtpAddress> {
        match self {
            Self::Address(address) => Some(address.clone()),
            Self::Domain(domain) => SmtpAddress::new(old.local_part(), MailDomain::Name(domain.clone())).ok(),
        }
    }
}

#[cfg(test)]
mod tests {
    use sterna_storage_types::DomainId;

    use super::*;
    use crate::deliver::envelope::Origin;

    /// Redirects the recipients in `old.test` to `target`, and returns the addresses that are still
    /// undelivered.
    fn waiting_after(target: &str) -> Vec<String> {
        let now = Timestamp::from_secs(1);
        let recipient =
            |text: &str| Recipient::new(text.parse().expect("valid"), DeliveryTarget::Remote, now);
        let recipients = ["done@old.test", "a@old.test", "b@old.test", "b@new.test"].map(recipient);
        let mut envelope = Envelope::new(None, recipients.into(), DomainId(1), Origin::here(now));
        envelope.finish_recipient(0, RecipientState::Delivered);
        let target: RedirectTarget = target.parse().expect("valid");
        let redirected = target
            .apply(&mut envelope, &HashMap::new(), now, |one| one.address.to_string().ends_with("@old.test"));
        assert_eq!(redirected.len(), 2);
        envelope.recipients.iter().filter(|one| !one.is_final()).map(|one| one.address.to_string()).collect()
    }

    #[test]
    fn repeated_redirects_keep_one_recipient() {
        let now = Timestamp::from_secs(1);
        let recipient =
            |text: &str| Recipient::new(text.parse().expect("valid"), DeliveryTarget::Remote, now);
        let recipients = ["a@old.test", "b@old.test"].map(recipient);
        let mut envelope = Envelope::new(None, recipients.into(), DomainId(1), Origin::here(now));
        for target in ["c@new.test", "c@new.test", "d@new.test", "c@new.test"] {
            target.parse::<RedirectTarget>().expect("valid").apply(
                &mut envelope,
                &HashMap::new(),
                now,
                |_| true,
            );
            let waiting = envelope.recipients.iter().filter(|one| !one.is_final());
            assert_eq!(waiting.map(|one| one.address.to_string()).collect::<Vec<_>>(), [target]);
        }
    }

    #[test]
    fn redirected_mail_reaches_each_address_once() {
        assert_eq!(waiting_after("c@new.test"), ["c@new.test", "b@new.test"]);
        assert_eq!(waiting_after("@new.test"), ["a@new.test", "b@new.test"]);
        assert_eq!(waiting_after("b@new.test"), ["b@new.test"]);
        for wrong in ["", "@", "a@", "a b", "a@b@c"] {
            assert!(wrong.parse::<RedirectTarget>().is_err(), "{wrong}");
        }
    }
}
