//! The recipient that exists only for the copy in Sent, if a shared mailbox or a person does not also receive the
//! message that is sent on its behalf. The queue may find out later that it does, or that it does not.
//!
//! The copy in Sent stays the account's first one, so its operation id prevents a duplicate if it is stored already.

use sterna_gateway_smtp::codec::parameter::Notify;

use super::envelope::{DeliveryTarget, Envelope, Recipient, RecipientState};
use super::filing::{FiledCopy, Filing};
use super::paths::DeliveryPath;
use super::routes::Route;

/// Returns the position of that recipient.
pub(crate) fn position(envelope: &Envelope) -> Option<usize> {
    let routes = envelope.routes.as_ref().filter(|_| envelope.sent_copy.is_some())?;
    (0..envelope.recipients.len())
        .find(|at| has_sent_copy(envelope, *at) && routes.of(*at).path == DeliveryPath::SentCopy)
}

/// Leaves the copy in Sent of the recipient at `position` to a new recipient for the same account, which also
/// receives the message.
pub(crate) fn pass_on(envelope: &mut Envelope, position: usize) {
    envelope.finish_recipient(position, RecipientState::Delivered);
    file(envelope, Some(FiledCopy::usual(0)));
}

/// Adds that recipient if the one at `rejecting`, which has rejected the message, had the copy in Sent.
pub(crate) fn add_after_rejection(envelope: &mut Envelope, rejecting: usize) {
    if !has_sent_copy(envelope, rejecting) {
        return;
    }
    let former = &envelope.recipients[rejecting];
    let recipient = Recipient::new(former.address.clone(), former.target.clone(), former.next_attempt);
    envelope.recipients.push(Recipient { notify: Some(Notify::NEVER), ..recipient });
    envelope.set_route(Route::new(DeliveryPath::SentCopy), &[envelope.recipients.len() as u32 - 1]);
    file(envelope, None);
}

/// Returns whether the recipient at `position` is the account with the copy in Sent.
fn has_sent_copy(envelope: &Envelope, position: usize) -> bool {
    let DeliveryTarget::Local { account, .. } = envelope.recipients[position].target else { return false };
    envelope.sent_copy.is_some_and(|(owner, _)| owner == account)
}

/// Replaces the copies of that account by the one in Sent and `received`.
fn file(envelope: &mut Envelope, received: Option<FiledCopy>) {
    let Some((account, sent)) = envelope.sent_copy else { return };
    let copies = std::iter::once(FiledCopy::sent(sent)).chain(received).collect();
    envelope.filings.retain(|filing| filing.account != account);
    envelope.filings.push(Filing { account, copies, edits: Vec::new() });
}
