//! What the sender of a submitted message has asked for besides its delivery: a later release, and a stored
//! submission.

use std::collections::HashMap;

use sterna_gateway_smtp::codec::SmtpAddress;
use sterna_gateway_smtp::codec::hold::Hold;
use sterna_storage_directory::Tenure;
use sterna_storage_mail::submissions::{NewSubmission, UndoStatus};
use sterna_storage_types::{AccountId, Address};

use super::acceptor::Acceptor;
use crate::deliver::PreparedMessage;
use crate::deliver::envelope::{DeliveryTarget, Recipient};
use crate::deliver::expand::{self, ResolvedRecipient};
use crate::deliver::submission::{FutureRelease, TrackedSubmission};

/// The options of one message. Mail from other servers has none.
#[derive(Debug, Default)]
pub(super) struct SubmissionOptions {
    /// The request for a later release, with the address of the author and the tenure of the sender.
    pub(super) hold: Option<(Hold, Address, Tenure)>,
    /// The submission to store, with the addresses that its envelope names.
    pub(super) submission: Option<(NewSubmission, Vec<SmtpAddress>)>,
}

impl SubmissionOptions {
    /// Writes the options into a prepared message. `wanted` are its recipients before their expansion.
    pub(super) fn apply(
        self,
        message: &mut PreparedMessage,
        wanted: &[ResolvedRecipient],
        acceptor: &Acceptor,
    ) {
        let envelope = &mut message.envelope;
        let Some(account) = envelope.origin.account else { return };
        let arrived = envelope.origin.received;
        if let Some((hold, author, tenure)) = self.hold {
            envelope.tenure = Some(tenure);
            envelope.shared_targets = Some(expand::shared_targets(wanted, &envelope.recipients));
            let delay = hold.delay(arrived);
            // A date from a clock that is behind would later look like downtime, and bring the release forward.
            let at = match hold {
                Hold::For(_) => acceptor.not_behind(arrived).plus(delay),
                Hold::Until(_) => arrived.plus(delay),
            };
            envelope.future_release = Some(Box::new(FutureRelease {
                request: hold.to_string(),
                arrived,
                at,
                due: acceptor.now().plus(delay),
                author,
                is_released: false,
            }));
        }
        if let Some((new, addresses)) = self.submission {
            let recipients = positions(&addresses, wanted, &envelope.recipients);
            envelope.submission = Some(Box::new(TrackedSubmission { account, recipients }));
            message.submission = Some(Box::new(match &envelope.future_release {
                Some(release) => NewSubmission { send_at: release.at, undo: UndoStatus::Pending, ..new },
                None => NewSubmission { send_at: arrived, undo: UndoStatus::Final, ..new },
            }));
        }
    }
}

/// Returns, for each address, the positions of the recipients to which it has resolved.
fn positions(
    addresses: &[SmtpAddress],
    wanted: &[ResolvedRecipient],
    recipients: &[Recipient],
) -> Vec<Vec<u32>> {
    let mut local: HashMap<AccountId, u32> = HashMap::new();
    let remote = expand::remote_positions(wanted, recipients);
    for (recipient, at) in recipients.iter().zip(0..) {
        if let DeliveryTarget::Local { account, .. } = recipient.target {
            local.insert(account, at);
        }
    }
    let wanted: HashMap<&SmtpAddress, &ResolvedRecipient> =
        wanted.iter().map(|one| (&one.address, one)).collect();
    let of_address = |address: &SmtpAddress| {
        let Some(one) = wanted.get(address) else { return Vec::new() };
        let accounts = one.accounts.iter().filter_map(|account| local.get(&account.id));
        accounts.copied().chain(one.remote_keys().filter_map(|key| remote.get(&key).copied())).collect()
    };
    addresses.iter().map(of_address).collect()
}
