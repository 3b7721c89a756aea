//! Restricts forwarding to other systems according to the result of the checks on incoming mail. Junk is not
//! forwarded. If the next server might refuse a message because of DMARC, accounts that normally forward
//! without keeping a copy get a local copy.

use std::collections::HashSet;

use sterna_gateway_smtp::codec::SmtpAddress;
use sterna_storage_types::{Address, QueueId};

use super::envelope::{DeliveryTarget, Envelope, Recipient, RecipientState};
use super::expand::ResolvedRecipient;
use super::failure::RecipientFailure;
use crate::trace::Trace;
use crate::trace::steps::{self, StepBuilder};

/// Maximum number of recipients that the message trace lists for a message. A search for an unlisted
/// recipient still finds the message.
pub(crate) const TRACE_RECIPIENTS: usize = 50;

/// Reason in the queue for a recipient that is put on hold.
const JUNK_HELD: &str = "junk is not forwarded, and the address has no mailbox here";

/// Why the forwarding of a message is restricted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Restriction {
    /// The message is junk. If it were forwarded, other servers would regard this server as the source of the
    /// junk.
    Junk,
    /// DMARC fails at the next server.
    FailsDmarc,
}

/// The changes that restrictions have made to the recipients of one queue entry.
#[derive(Debug, Default)]
pub struct RestrictedForwards {
    /// The remote recipients for which junk is put on hold. They cannot simply be removed, because no local
    /// mailbox receives the message in their place.
    held: HashSet<SmtpAddress>,
    steps: Vec<StepBuilder>,
}

impl RestrictedForwards {
    /// Applies a restriction to the destinations of `address`. For a group, `destinations` are the resolved
    /// members.
    ///
    /// With either restriction, forward-only accounts get a local copy. For junk, the addresses at other
    /// systems to which accounts forward are also removed, since their users have it in Junk. The other addresses
    /// at other systems stay, and [`Self::hold`] later puts them on hold.
    pub fn restrict(
        &mut self,
        address: &SmtpAddress,
        destinations: &mut [ResolvedRecipient],
        restriction: Restriction,
    ) {
        for one in destinations.iter_mut() {
            let forwarders = std::mem::take(&mut one.external.accounts);
            if restriction == Restriction::FailsDmarc {
                self.steps.extend(forwarders.iter().map(|account| copy_kept(account.address.to_string())));
            }
            one.accounts.extend(forwarders);
        }
        let external = || destinations.iter().flat_map(|one| &one.external.addresses);
        if restriction != Restriction::Junk || external().next().is_none() {
            return;
        }
        self.steps.push(not_forwarded(address, external().map(ToString::to_string)));
        for one in destinations {
            let of_accounts: HashSet<String> =
                one.accounts.iter().flat_map(|account| &account.forward).map(Address::lookup_key).collect();
            let mut removed = HashSet::new();
            for address in &one.external.addresses {
                let set =
                    if of_accounts.contains(&address.lookup_key()) { &mut removed } else { &mut self.held };
                set.insert(SmtpAddress::from(address));
            }
            one.remote_addresses.retain(|address| !removed.contains(address));
        }
    }

    /// Exempts forwarding targets from the hold. A message can be junk for one recipient and not for another.
    /// If both recipients forward to the same target, the message is forwarded to that target. `recipients`
    /// yields every recipient of the message, paired with `true` if the message is junk for that recipient.
    pub fn exempt_clean<'a>(&mut self, recipients: impl Iterator<Item = (&'a mut ResolvedRecipient, bool)>) {
        if self.held.is_empty() {
            return;
        }
        let (junk, clean): (Vec<_>, Vec<_>) = recipients.partition(|(_, is_junk)| *is_junk);
        let reached: HashSet<&SmtpAddress> =
            clean.iter().flat_map(|(one, _)| &one.remote_addresses).collect();
        self.held.retain(|address| !reached.contains(address));
        for (one, _) in junk {
            one.remote_addresses.retain(|address| !reached.contains(address));
        }
    }

    /// Returns whether [`Self::hold`] puts this recipient on hold.
    pub fn holds(&self, recipient: &Recipient) -> bool {
        recipient.target == DeliveryTarget::Remote && self.held.contains(&recipient.address)
    }

    /// Sets the state `Failed` for each remote recipient that `restrict` has marked to be put on hold. No DSN
    /// is sent, because the sender may be forged. The worker then puts the entry on hold, and forwards the
    /// message if an administrator releases it.
    pub fn hold(&self, envelope: &mut Envelope) {
        for at in 0..envelope.recipients.len() {
            if self.holds(&envelope.recipients[at]) {
                hold_junk(envelope, at);
            }
        }
    }

    /// Adds the changes to the trace of a message.
    pub fn record(self, trace: &Trace, id: QueueId) {
        self.steps.into_iter().take(TRACE_RECIPIENTS).for_each(|step| trace.record(step.of(id)));
    }
}

/// Does what [`RestrictedForwards::hold`] does, for one recipient.
pub(super) fn hold_junk(envelope: &mut Envelope, at: usize) {
    let now = envelope.recipients[at].next_attempt;
    envelope.record_failure(at, RecipientFailure::permanent("5.7.1", JUNK_HELD, None), now);
    // Mark the recipient as unreported even if no DSN is due, so that the entry is not removed as done.
    envelope.recipients[at].reported = false;
    envelope.holds_on_failure = true;
}

/// Returns whether [`RestrictedForwards::hold`] has marked the recipient. Such a recipient does not count as
/// receiving the message.
pub fn is_held(recipient: &Recipient) -> bool {
    recipient.state == RecipientState::Failed && was_held(recipient)
}

/// Like [`is_held`], also after the worker has made the recipient pending again for a release.
pub(crate) fn was_held(recipient: &Recipient) -> bool {
    recipient.last_failure.as_ref().is_some_and(|failure| failure.text == JUNK_HELD)
}

/// Returns the trace step for junk that `address` does not forward to `targets`.
pub fn not_forwarded(address: &SmtpAddress, targets: impl Iterator<Item = String>) -> StepBuilder {
    not_forwarded_because(address, targets, "judged as junk")
}

/// Returns the trace step for a message that `address` does not forward to `targets`.
pub fn not_forwarded_because(
    address: &SmtpAddress,
    targets: impl Iterator<Item = String>,
    reason: &str,
) -> StepBuilder {
    let step = steps::step("not_forwarded").with("recipient", address.to_string());
    let targets: Vec<String> = targets.take(TRACE_RECIPIENTS).collect();
    step.with("to", targets.join(", ")).with("reason", reason.to_owned())
}

/// Returns the trace step for a forward-only account that keeps a copy anyway.
pub fn copy_kept(account: String) -> StepBuilder {
    steps::step("copy_kept").with("account", account).with("reason", "DMARC fails at the next server")
}
