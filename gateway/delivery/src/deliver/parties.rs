//! Decides in whose statistics the delivery to a recipient counts. A sender must not learn from them what another
//! domain does with the message, so a recipient in a relay domain counts for that domain, and a forwarded copy for
//! the forwarding address.

use std::collections::{HashMap, HashSet};

use sterna_gateway_smtp::codec::SmtpAddress;

use super::envelope::{DeliveryTarget, Envelope};
use super::failure::RecipientFailure;
use super::routes::Route;
use crate::tally::{Party, Tally};

/// Parties of a message that get a sample of its age. Each costs a lookup in the directory.
const SAMPLED_PARTIES: usize = 100;

/// An envelope, with its forwards and routes indexed by recipient.
struct Parties<'e> {
    envelope: &'e Envelope,
    forwarders: HashMap<usize, &'e SmtpAddress>,
    routes: HashMap<usize, &'e Route>,
}

impl<'e> Parties<'e> {
    fn new(envelope: &'e Envelope) -> Self {
        let routes = envelope.routes.as_ref().map(|routes| routes.others()).unwrap_or_default();
        Self { envelope, forwarders: envelope.forwarders(), routes }
    }

    fn of(&self, position: usize) -> Party {
        let recipient = &self.envelope.recipients[position];
        match (&recipient.target, Party::of_address(&recipient.address)) {
            (DeliveryTarget::Local { domain, .. }, _) => Party::Domain(*domain),
            (_, Party::Name(name)) => Party::NameOr(name, Box::new(self.sending(position))),
            _ => self.sending(position),
        }
    }

    fn sending(&self, position: usize) -> Party {
        if let Some(address) = self.forwarders.get(&position) {
            return Party::of_address(address);
        }
        let usual = self.envelope.routes.as_ref().map(|routes| &routes.usual);
        match self.routes.get(&position).copied().or(usual) {
            Some(Route { group: Some((_, domain)), .. }) => Party::Domain(*domain),
            Some(Route { account: Some(account), .. }) => Party::Account(*account),
            _ => Party::Server,
        }
    }
}

/// Counts the attempts that have failed for the recipients at these positions.
pub(crate) fn count_failures(tally: &Tally, envelope: &Envelope, failures: &[(usize, RecipientFailure)]) {
    if failures.is_empty() {
        return;
    }
    let parties = Parties::new(envelope);
    for (position, failure) in failures {
        tally.count_failure(parties.of(*position), failure.is_temporary);
    }
}

/// Counts the recipients at these positions, whose retry period has expired.
pub(crate) fn count_expired(tally: &Tally, envelope: &Envelope, positions: &[usize]) {
    if positions.is_empty() {
        return;
    }
    let parties = Parties::new(envelope);
    for position in positions {
        tally.count_failure(parties.of(*position), false);
    }
}

/// Returns the first distinct parties of the pending recipients.
pub fn waiting(envelope: &Envelope) -> HashSet<Party> {
    let parties = Parties::new(envelope);
    let mut waiting = HashSet::new();
    for (position, recipient) in envelope.recipients.iter().enumerate() {
        if !recipient.is_final() && waiting.len() < SAMPLED_PARTIES {
            waiting.insert(parties.of(position));
        }
    }
    waiting
}
