//! Counts what a connection has sent, and keeps that within the limits of the server (RFC 9422).

use std::collections::BTreeSet;

use sterna_gateway_smtp::client::{Limits, OutgoingRecipient};
use sterna_gateway_smtp::codec::MailDomain;

/// Maximum number of messages that are sent over one connection, because some servers accept no more than a
/// hundred. The next message uses a new connection.
const OUTBOUND_TRANSACTIONS: u32 = 100;

/// The transactions of one connection.
#[derive(Default)]
pub(super) struct SessionUsage {
    transactions: u32,
    /// The domains of the recipients. Empty unless the server limits their number.
    domains: BTreeSet<MailDomain>,
}

impl SessionUsage {
    /// Returns whether the connection allows no further transaction.
    pub(super) fn is_exhausted(&self, limits: Limits) -> bool {
        self.transactions >= limits.transactions.unwrap_or(u32::MAX).min(OUTBOUND_TRANSACTIONS)
    }

    /// Counts a transaction, and takes its recipients out of `untried`, which has indexes into `recipients`.
    /// Returns none if they need another connection. A new connection takes at least one.
    pub(super) fn next_transaction(
        &mut self,
        limits: Limits,
        recipients: &[OutgoingRecipient],
        untried: &mut Vec<usize>,
    ) -> Vec<usize> {
        if self.is_exhausted(limits) {
            return Vec::new();
        }
        let admitted =
            untried.extract_if(.., |index| self.admit(limits, recipients[*index].address.domain()));
        let taken: Vec<_> = admitted.take(limits.recipients.unwrap_or(u32::MAX) as usize).collect();
        self.transactions += u32::from(!taken.is_empty());
        taken
    }

    fn admit(&mut self, limits: Limits, domain: &MailDomain) -> bool {
        let Some(limit) = limits.domains else { return true };
        if self.domains.len() < limit as usize {
            self.domains.insert(domain.clone());
        }
        self.domains.contains(domain)
    }
}
