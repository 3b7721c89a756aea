//! Writes what scripts have decided into the envelope, and keeps track of the space that this takes. A queue
//! entry has a limited size, so the scripts of a message with many recipients run in several rounds.

use sterna_storage_mail::queue::QUEUE_PAYLOAD_OCTETS;
use sterna_storage_types::Address;

use crate::deliver::envelope::{Envelope, Forward, Recipient};
use crate::deliver::filing::{Filing, RedirectEdits};
use crate::deliver::routes::Route;
use crate::deliver::{forwarding, sent_only};

/// Maximum recipients of a message whose scripts run in one round.
///
/// Past the limit: the scripts of further recipients run in the queue, moments later.
const FILTERED_RECIPIENTS: usize = 2_000;
/// Size of the results of scripts at which a round of scripts ends, in octets. The envelope must fit into its
/// queue entry together with all recipients.
///
/// Past the limit: the scripts of further recipients run in the queue, moments later.
const FILING_OCTETS: usize = 128 * 1024;

/// Maximum size of the copies, flags and header changes of one recipient, in octets.
///
/// Past the limit: the script fails, the account's before the domain's.
pub(super) const RECIPIENT_FILING_OCTETS: usize = 256 * 1024;
/// Number of replies, notifications and notices after which a round of scripts ends. They are kept in memory
/// until the round's results are stored.
const ROUND_FOLLOW_UPS: usize = 256;
/// Size up to which redirects may add recipients to an envelope, in octets. A new entry may take half of the
/// largest payload, which leaves space for the other fields.
///
/// Past the limit: a `redirect` that would make a message's recipients longer keeps the message in the
/// mailbox.
const REDIRECTED_OCTETS: usize = QUEUE_PAYLOAD_OCTETS / 8 * 3;

/// The recipients of one `redirect`.
pub(super) struct Redirect {
    /// The address in the script; `None` for an address literal.
    pub(super) target: Option<Address>,
    pub(super) recipients: Vec<Recipient>,
    /// Their header changes, still without positions.
    pub(super) edits: Option<RedirectEdits>,
}

impl Redirect {
    /// Returns an upper bound of the octets that the redirect takes in a new queue entry.
    pub(super) fn octets(&self) -> usize {
        recipient_octets(&self.recipients) + self.edits.as_ref().map_or(0, RedirectEdits::octets)
    }
}

/// The space that an envelope has used.
pub(super) struct Space {
    /// Number of recipients whose scripts have run in this round.
    runs: usize,
    filing_octets: usize,
    recipient_octets: usize,
}

/// Returns an upper bound of the octets that these recipients take in a new queue entry.
fn recipient_octets(recipients: &[Recipient]) -> usize {
    let octets =
        |one: &Recipient| one.address.to_string().len() + one.original.as_ref().map_or(0, String::len);
    recipients.iter().map(|one| octets(one) + 48).sum()
}

impl Space {
    pub(super) fn of(envelope: &Envelope) -> Self {
        let forwards = envelope.forwards.iter().map(forward_octets).sum::<usize>();
        let edits = envelope.redirect_edits.iter().map(RedirectEdits::octets).sum::<usize>();
        Self {
            runs: 0,
            filing_octets: envelope.filings.iter().map(Filing::octets).sum(),
            recipient_octets: recipient_octets(&envelope.recipients) + forwards + edits,
        }
    }

    /// Returns whether further scripts must wait for the next round.
    pub(super) fn is_used_up(&self, follow_ups: usize) -> bool {
        self.runs >= FILTERED_RECIPIENTS
            || self.filing_octets >= FILING_OCTETS
            || follow_ups >= ROUND_FOLLOW_UPS
    }

    /// Returns how many octets of recipients redirects may still add.
    pub(super) fn for_redirects(&self) -> usize {
        REDIRECTED_OCTETS.saturating_sub(self.recipient_octets)
    }

    /// Adds the recipients in `new` to the envelope, and skips those that the envelope already lists. `from`
    /// is the position of the recipient that forwards the message to them. There is one exception to
    /// skipping: if the listed recipient is on hold because the message is junk (`forwarding::is_held`), the
    /// recipient from `new` replaces it. A recipient that gets only the copy in Sent does not count as listed.
    pub(super) fn add_recipients(
        &mut self,
        envelope: &mut Envelope,
        from: usize,
        new: Redirect,
        route: Route,
    ) {
        let mut recipients = Vec::new();
        let before = envelope.recipients.len();
        let sent_only = sent_only::position(envelope);
        for recipient in new.recipients {
            let mut listed = envelope.recipients.iter().enumerate();
            match listed
                .position(|(at, known)| Some(at) != sent_only && known.has_same_destination(&recipient))
            {
                None => {
                    if let Some(at) =
                        sent_only.filter(|at| envelope.recipients[*at].target == recipient.target)
                    {
                        sent_only::pass_on(envelope, at);
                    }
                    recipients.extend(u32::try_from(envelope.recipients.len()).ok());
                    envelope.recipients.push(recipient);
                }
                Some(at) if forwarding::is_held(&envelope.recipients[at]) => {
                    recipients.extend(u32::try_from(at).ok());
                    envelope.recipients[at] = recipient;
                    envelope.ruled = envelope.ruled.min(at as u32);
                    for forward in &mut envelope.forwards {
                        forward.recipients.retain(|position| *position as usize != at);
                    }
                }
                Some(_) => {}
            }
        }
        if recipients.is_empty() {
            return;
        }
        if let Some(edits) = new.edits {
            let edits = RedirectEdits { recipients: recipients.clone(), ..edits };
            self.recipient_octets += edits.octets();
            envelope.redirect_edits.push(edits);
        }
        envelope.set_route(route, &recipients);
        let address = envelope.forwarded_by(from).unwrap_or(&envelope.recipients[from].address).clone();
        let forward = Forward { address, recipients };
        self.recipient_octets += recipient_octets(&envelope.recipients[before..]) + forward_octets(&forward);
        envelope.forwards.push(forward);
    }

    /// Adds the result of one recipient's scripts, unless it is the same as delivery without a script.
    pub(super) fn add_filing(&mut self, envelope: &mut Envelope, mut filing: Filing) {
        self.runs += 1;
        // The copy for the Sent mailbox of a shared mailbox is there already if the scripts run in a later
        // round. It stays first or last: it may be stored already, and a copy's position gives its operation id.
        if let Some((_, sent)) = envelope.sent_copy.filter(|(account, _)| *account == filing.account)
            && let Some(at) = envelope.filings.iter().position(|known| known.account == filing.account)
        {
            let mut copies = envelope.filings.remove(at).copies;
            let is_first = copies.first().is_some_and(|copy| copy.mailbox == Some(sent));
            copies.retain(|copy| copy.mailbox == Some(sent));
            if is_first {
                std::mem::swap(&mut copies, &mut filing.copies);
            }
            filing.copies.append(&mut copies);
        }
        let is_usual = matches!(&filing.copies[..], [only] if only.mailbox.is_none() && only.flags.is_empty() && only.edits == 0);
        if !is_usual {
            self.filing_octets += filing.octets();
            envelope.filings.push(filing);
        }
    }
}

/// Returns an upper bound of the octets that a forward and its route take, without their recipients.
fn forward_octets(forward: &Forward) -> usize {
    forward.address.to_string().len() + 48
}

#[cfg(test)]
mod tests {
    use sterna_storage_types::{AccountId, DomainId, MailboxId, Timestamp};

    use super::*;
    use crate::deliver::envelope::{DeliveryTarget, Origin};
    use crate::deliver::filing::FiledCopy;
    use crate::deliver::paths::DeliveryPath;

    const TEAM: AccountId = AccountId(1);
    const SENT: MailboxId = MailboxId(2);

    fn recipient(account: AccountId) -> Recipient {
        let address = format!("u{}@x.example", account.0).parse().expect("valid");
        let target = DeliveryTarget::Local { account, domain: DomainId(1) };
        Recipient::new(address, target, Timestamp::from_secs(1))
    }

    fn filing(copies: Vec<FiledCopy>) -> Filing {
        Filing { account: TEAM, copies, edits: Vec::new() }
    }

    /// Returns the envelope of a message from the team, with the team as its second recipient.
    fn from_team(copies: Vec<FiledCopy>) -> Envelope {
        let recipients = vec![recipient(AccountId(2)), recipient(TEAM)];
        let mut envelope =
            Envelope::new(None, recipients, DomainId(1), Origin::here(Timestamp::from_secs(1)));
        envelope.sent_copy = Some((TEAM, SENT));
        envelope.filings.push(filing(copies));
        envelope
    }

    #[test]
    fn later_redirect_reaches_sending_mailbox_once() {
        let mut envelope = from_team(vec![FiledCopy::sent(SENT)]);
        envelope.set_route(Route::new(DeliveryPath::SentCopy), &[1]);
        for _ in 0..2 {
            let redirect = Redirect { target: None, recipients: vec![recipient(TEAM)], edits: None };
            Space::of(&envelope).add_recipients(
                &mut envelope,
                0,
                redirect,
                Route::new(DeliveryPath::Redirect),
            );
        }
        assert_eq!(
            envelope.recipients.iter().map(Recipient::is_final).collect::<Vec<_>>(),
            [false, true, false]
        );
        assert_eq!(envelope.filings, [filing(vec![FiledCopy::sent(SENT), FiledCopy::usual(0)])]);
    }

    #[test]
    fn rejection_leaves_recipient_for_sent_copy() {
        let mut envelope = from_team(vec![FiledCopy::usual(0), FiledCopy::sent(SENT)]);
        for rejecting in 0..2 {
            sent_only::add_after_rejection(&mut envelope, rejecting);
        }
        assert_eq!((envelope.recipients.len(), sent_only::position(&envelope)), (3, Some(2)));
        assert_eq!(envelope.filings, [filing(vec![FiledCopy::sent(SENT)])]);
    }

    #[test]
    fn later_script_keeps_position_of_sent_copy() {
        let sent = || FiledCopy::sent(SENT);
        let filed = || FiledCopy { mailbox: Some(MailboxId(3)), ..FiledCopy::usual(0) };
        for (before, after) in [
            (vec![FiledCopy::usual(0), sent()], vec![filed(), sent()]),
            (vec![sent(), FiledCopy::usual(0)], vec![sent(), filed()]),
        ] {
            let mut envelope = from_team(before);
            Space::of(&envelope).add_filing(&mut envelope, filing(vec![filed()]));
            assert_eq!(envelope.filings, [filing(after)]);
        }
    }
}
