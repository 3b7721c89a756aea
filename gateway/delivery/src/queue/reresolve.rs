//! Decides where the due recipients of a queue entry go. An envelope stores groups, recipients in relay
//! domains and addresses at other systems alike, as remote recipients, and a domain may have become local
//! since. A remote recipient is therefore sent out only if the directory has confirmed its destination in
//! the same attempt.

use std::collections::HashSet;
use std::time::Duration;

use sterna_storage_directory::{AddressGroup, Resolution};
use sterna_storage_mail::queue::Entry;
use sterna_storage_types::{Error, Result};

use super::mailbox_servers::MailboxServers;
use super::worker::Worker;
use crate::deliver::envelope::{DeliveryTarget, Envelope, Forward, Recipient, RecipientState};
use crate::deliver::paths::DeliveryPath;
use crate::deliver::{RecipientFailure, expand, sent_only, storage_reply};

/// Backoff of a recipient of new mail after a failed lookup. It is short, because most such failures end
/// with an election or a recovery of the database.
const QUEUE_LOOKUP_BACKOFF: Duration = Duration::from_secs(5);

/// The due recipients with a known destination, by their positions in the envelope.
pub(super) struct RoutedRecipients {
    /// Accounts, recipients on mailbox servers, and recipients at other systems.
    pub(super) positions: Vec<usize>,
    pub(super) groups: Vec<(usize, AddressGroup)>,
    pub(super) servers: MailboxServers,
}

/// What an attempt does with a recipient.
enum NextStep {
    Deliver,
    Distribute(Box<AddressGroup>),
    Replace(Box<expand::ResolvedRecipient>),
    Defer(RecipientFailure),
}

impl Worker {
    /// Resolves the due remote recipients again, and replaces those that lead to other recipients. Defers
    /// each recipient for which the directory has no current answer.
    pub(super) async fn route_recipients(
        &self,
        entry: &Entry,
        envelope: &mut Envelope,
        due: Vec<usize>,
    ) -> RoutedRecipients {
        let servers = self.mailbox_servers(entry.id, envelope).await;
        let mut routed = RoutedRecipients { positions: Vec::new(), groups: Vec::new(), servers };
        let heirs = self.route_once(entry, envelope, due, &mut routed).await;
        if !heirs.is_empty() {
            // The new recipients may be groups, or be in further relay domains.
            routed.servers.extend(self.mailbox_servers(entry.id, envelope).await);
            // These are replaced again only if the directory has just changed. Their heirs then stay
            // pending for the next attempt.
            self.route_once(entry, envelope, heirs, &mut routed).await;
        }
        routed.positions.sort_unstable();
        if routed.servers.has_any() {
            drop_other_spellings(envelope, &mut routed);
        }
        routed
    }

    /// Adds the recipients in `due` to `routed`, or defers or replaces them. Returns the positions of the
    /// replacements.
    async fn route_once(
        &self,
        entry: &Entry,
        envelope: &mut Envelope,
        due: Vec<usize>,
        routed: &mut RoutedRecipients,
    ) -> Vec<usize> {
        let mut heirs = Vec::new();
        let mut failures = Vec::new();
        for at in due {
            // A rule may have ended it.
            if envelope.recipients[at].is_final() {
                continue;
            }
            match self.guarded_step(envelope, at, &routed.servers).await {
                Ok(NextStep::Deliver) => routed.positions.push(at),
                Ok(NextStep::Distribute(group)) => routed.groups.push((at, *group)),
                Ok(NextStep::Replace(wanted)) => {
                    let was_relayed = routed.servers.destination(&envelope.recipients[at]).is_some();
                    let new = replace_recipient(envelope, at, &[*wanted]);
                    if was_relayed || envelope.future_release.is_some() {
                        request_scripts(envelope, &new);
                    }
                    heirs.extend(new);
                }
                Ok(NextStep::Defer(failure)) => failures.push((at, failure)),
                Err(error) => failures.extend(self.postpone_lookup(entry, envelope, at, &error)),
            }
        }
        self.record_failures(entry.id, envelope, &routed.servers, failures);
        heirs
    }

    /// Postpones a recipient after a failed lookup. Returns the failure to record, unless the mail is new.
    pub(super) fn postpone_lookup(
        &self,
        entry: &Entry,
        envelope: &mut Envelope,
        at: usize,
        error: &Error,
    ) -> Option<(usize, RecipientFailure)> {
        // Meaning: the storage did not answer. The message is already queued, and this server
        // tries that recipient again.
        // Remedy: see the lines on storage.
        tracing::warn!(id = %entry.id, %error, "recipient lookup failed, delivery postponed");
        let now = self.inner.parts.queue.now();
        let first_backoff = self.schedule().first_backoff;
        // Older mail follows the retry schedule, because the error may last.
        if now.since(entry.created) >= first_backoff {
            return Some((at, RecipientFailure::from(error).into_temporary()));
        }
        envelope.recipients[at].next_attempt = now.plus(QUEUE_LOOKUP_BACKOFF.min(first_backoff));
        None
    }

    /// Like [`Self::next_step`], but defers a recipient whose mail could reach another user than its addressee.
    async fn guarded_step(
        &self,
        envelope: &Envelope,
        at: usize,
        servers: &MailboxServers,
    ) -> Result<NextStep> {
        let recipient = &envelope.recipients[at];
        let step = self.next_step(recipient, envelope.route(at).path, servers).await?;
        let relay_domain = servers.relay_domain(recipient).filter(|_| matches!(step, NextStep::Deliver));
        Ok(self.other_user(recipient, relay_domain).await?.map_or(step, NextStep::Defer))
    }

    /// Asks the directory what to do with a recipient.
    async fn next_step(
        &self,
        recipient: &Recipient,
        path: DeliveryPath,
        servers: &MailboxServers,
    ) -> Result<NextStep> {
        use DeliveryPath::{Dsn, JmapSubmission, Lmtp, Notice, Notify, Report, Submission, Vacation};
        let address = recipient.directory_address().filter(|_| recipient.target == DeliveryTarget::Remote);
        let Some(address) = address else { return Ok(NextStep::Deliver) };
        let directory = &self.inner.parts.directory;
        let has_server = servers.destination(recipient).is_some();
        let resolution = match path {
            Dsn | JmapSubmission | Lmtp | Notice | Notify | Report | Submission | Vacation => {
                directory.resolve_addressed(&address).await?
            }
            _ => directory.resolve(&address).await?,
        };
        match resolution {
            Resolution::NotLocal { is_current: true } => Ok(NextStep::Deliver),
            Resolution::NotLocal { is_current: false } => {
                Err(Error::Unavailable("the local replica of the directory may be out of date".into()))
            }
            // The recipient's domain has its mailboxes on another server. That server decides whether the
            // recipient exists. A group is unknown too while its domain is disabled.
            Resolution::Unknown if has_server => match directory.group(&address).await? {
                Some(group) => Ok(NextStep::Distribute(Box::new(group))),
                None => Ok(NextStep::Deliver),
            },
            Resolution::Unknown => Ok(NextStep::Defer(no_such_user())),
            Resolution::Deliver { accounts, forwards, groups, .. }
                if accounts.is_empty() && forwards.iter().eq([&address]) =>
            {
                match groups.first() {
                    Some(group) => Ok(NextStep::Distribute(Box::new(AddressGroup::clone(group)))),
                    None if has_server => Ok(NextStep::Deliver),
                    None => Err(Error::Unavailable("the server of the relay domain is not known".into())),
                }
            }
            Resolution::Deliver { accounts, forwards, addressees, .. } => {
                let wanted = expand::ResolvedRecipient::local(
                    recipient.address.clone(),
                    accounts,
                    &forwards,
                    addressees,
                );
                Ok(NextStep::Replace(Box::new(wanted)))
            }
        }
    }
}

/// Lets the scripts run for the accounts among `heirs`, which replace a recipient on the old server or of scheduled
/// mail. They do not run on mail that this server writes itself.
fn request_scripts(envelope: &mut Envelope, heirs: &[usize]) {
    use DeliveryPath::{Dsn, Journal, Notice, Notify, Report, Vacation};
    for at in heirs {
        let path = envelope.routes.as_ref().map(|routes| routes.of(*at).path);
        let is_automatic = matches!(path, Some(Dsn | Journal | Notice | Notify | Report | Vacation));
        if !is_automatic && envelope.recipients[*at].target != DeliveryTarget::Remote {
            envelope.unfiltered.push(*at as u32);
        }
    }
}

/// Drops each target of a forward that is on a mailbox server, and that the sender has named too, in another case.
/// The two would go in separate transactions, and arrive twice.
fn drop_other_spellings(envelope: &mut Envelope, routed: &mut RoutedRecipients) {
    let forwarded: HashSet<usize> = envelope.forwarders().into_keys().collect();
    let servers = &routed.servers;
    let key = |one: &Recipient| servers.destination(one).map(|_| one.remote_key());
    let named = envelope.recipients.iter().enumerate();
    let named = named.filter(|(at, one)| !forwarded.contains(at) && one.state != RecipientState::Failed);
    let named: HashSet<String> = named.filter_map(|(_, one)| key(one)).collect();
    let is_double = |at: &mut usize| {
        forwarded.contains(&*at) && key(&envelope.recipients[*at]).is_some_and(|key| named.contains(&key))
    };
    let doubles: Vec<usize> = routed.positions.extract_if(.., is_double).collect();
    for at in doubles {
        envelope.finish_duplicate(at);
    }
}

/// Returns the failure for an unknown recipient. The failure is temporary, since the accounts of a new domain
/// may be created a moment after the domain.
fn no_such_user() -> RecipientFailure {
    let status = "4.1.1".to_owned();
    let text = storage_reply::NO_SUCH_USER.text().to_owned();
    RecipientFailure { is_temporary: true, status, text, host: None }
}

/// Replaces a recipient by its expansion, keeping DSN options and attempts. Leaves out destinations that
/// the message already has. Returns the positions of the new recipients.
pub(super) fn replace_recipient(
    envelope: &mut Envelope,
    index: usize,
    resolved: &[expand::ResolvedRecipient],
) -> Vec<usize> {
    let before = envelope.recipients[index].clone();
    let into = expand::expand(resolved, before.next_attempt);
    let sent_only = sent_only::position(envelope);
    let is_served =
        |at: usize, known: &Recipient| known.state != RecipientState::Failed && Some(at) != sent_only;
    let is_new = |new: &Recipient| {
        !envelope
            .recipients
            .iter()
            .enumerate()
            .any(|(at, known)| is_served(at, known) && known.has_same_destination(new))
    };
    let heir = |new: Recipient| Recipient {
        address: new.address,
        target: new.target,
        addressee: new.addressee,
        ..before.clone()
    };
    let mut heirs: Vec<Recipient> = into.into_iter().filter(is_new).map(heir).collect();
    envelope.smtp_utf8 |=
        heirs.iter().any(|one| one.target == DeliveryTarget::Remote && !one.address.is_ascii());
    if let Some(at) = sent_only
        && heirs.iter().any(|one| one.target == envelope.recipients[at].target)
    {
        sent_only::pass_on(envelope, at);
    }
    let Some(last) = heirs.pop() else {
        envelope.finish_duplicate(index);
        return Vec::new();
    };
    envelope.recipients[index] = last;
    envelope.ruled = envelope.ruled.min(index as u32);
    let more = envelope.recipients.len()..envelope.recipients.len() + heirs.len();
    envelope.recipients.extend(heirs);
    let positions: Vec<usize> = std::iter::once(index).chain(more).collect();
    let recipients: Vec<u32> = positions.iter().filter_map(|at| u32::try_from(*at).ok()).collect();
    if let Some(route) = envelope.routes.as_ref().map(|routes| routes.of(index).clone()) {
        envelope.set_route(route, &recipients);
    }
    if resolved.iter().any(expand::ResolvedRecipient::is_forwarded) {
        let address = envelope.forwarded_by(index).unwrap_or(&before.address).clone();
        envelope.forwards.push(Forward { address, recipients });
    }
    positions
}

#[cfg(test)]
mod tests {
    use sterna_gateway_smtp::codec::SmtpAddress;
    use sterna_storage_directory::Addressee;
    use sterna_storage_types::{AccountId, DomainId, Timestamp};

    use super::*;
    use crate::deliver::envelope::Origin;

    #[test]
    fn account_of_former_alias_does_not_stand_for_group() {
        let now = Timestamp::from_secs(1);
        let team: SmtpAddress = "team@x.example".parse().expect("valid");
        let local = DeliveryTarget::Local { account: AccountId(1), domain: DomainId(1) };
        let recipients =
            [local, DeliveryTarget::Remote].map(|target| Recipient::new(team.clone(), target, now));
        let mut envelope = Envelope::new(None, recipients.into(), DomainId(1), Origin::here(now));
        envelope.finish_recipient(1, RecipientState::Failed);
        assert_eq!(replace_recipient(&mut envelope, 1, &[expand::ResolvedRecipient::remote(team)]), [1]);
    }

    #[test]
    fn duplicate_does_not_stand_for_its_account() {
        let now = Timestamp::from_secs(1);
        let ann: SmtpAddress = "ann@x.example".parse().expect("valid");
        let addressees = [(ann.address().expect("a name"), Addressee::Account(AccountId(1)))].into();
        let relayed =
            [expand::ResolvedRecipient { addressees, ..expand::ResolvedRecipient::remote(ann.clone()) }];
        let local = DeliveryTarget::Local { account: AccountId(1), domain: DomainId(1) };
        let mut recipients = expand::expand(&relayed, now);
        recipients.push(Recipient::new(ann, local, now));
        let mut envelope = Envelope::new(None, recipients, DomainId(1), Origin::here(now));
        envelope.finish_duplicate(0);
        assert_eq!(replace_recipient(&mut envelope, 1, &relayed), [1], "the account is switched back");
    }
}
