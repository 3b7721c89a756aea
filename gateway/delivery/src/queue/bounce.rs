//! Decides which recipients need a DSN (RFC 3461 §5.2), and queues the DSN as a message with the null
//! reverse-path (RFC 3464).

use std::collections::HashSet;
use std::time::Duration;

use bytes::Bytes;
use sterna_gateway_message::dsn::{self, Action, Composed, DSN_RETURN_OCTETS, Report, Returned};
use sterna_gateway_message::header::HEADER_OCTETS;
use sterna_gateway_smtp::codec::parameter::{BodyKind, DsnReturn, Notify};
use sterna_storage_auxiliary::trace::Term;
use sterna_storage_bodies::StagedBody;
use sterna_storage_directory::{Addressee, Resolution};
use sterna_storage_kv::record::Record;
use sterna_storage_mail::queue::Entry;
use sterna_storage_types::{BodyId, DomainName, QueueId, Result, Timestamp};

use super::schedule::RetrySchedule;
use super::worker::Worker;
use crate::deliver::envelope::{Envelope, Origin, Recipient, RecipientState, SenderKind};
use crate::deliver::paths::DeliveryPath;
use crate::deliver::routes::{Route, Routes};
use crate::deliver::{expand, journal, signatures};
use crate::trace::steps;

/// The reason given in a DSN when delivery to the target of a forwarding address fails.
const FORWARD_FAILED: &str = "the address forwards its mail, and forwarding failed";

/// Returns the positions of the recipients that need a DSN, each with the action to report. `age` is the age
/// of the message. The result is empty for the null sender. No failure is reported if
/// [`Envelope::holds_on_failure`] is set, for example because a backup region has held the message.
pub(super) fn due_reports(
    envelope: &Envelope,
    schedule: &RetrySchedule,
    age: Duration,
) -> Vec<(usize, Action)> {
    if envelope.sender.is_none() {
        return Vec::new();
    }
    let is_late = envelope.origin.account.is_some() && schedule.is_late(age);
    let action = |recipient: &Recipient| match &recipient.state {
        RecipientState::Pending => {
            let wanted = recipient.notify.is_none_or(|notify| notify.delay);
            (is_late && wanted && !recipient.delay_reported && recipient.attempts > 0)
                .then_some(Action::Delayed)
        }
        _ if recipient.reported => None,
        RecipientState::Failed if envelope.holds_on_failure => None,
        RecipientState::Delivered => Some(Action::Delivered),
        RecipientState::Relayed { .. } => Some(Action::Relayed),
        RecipientState::Failed => Some(Action::Failed),
    };
    let recipients = envelope.recipients.iter().enumerate();
    recipients.filter_map(|(at, recipient)| action(recipient).map(|action| (at, action))).collect()
}

/// Marks these recipients as reported.
pub(super) fn mark_reported(envelope: &mut Envelope, due: &[(usize, Action)]) {
    for (at, action) in due {
        if let Some(recipient) = envelope.recipients.get_mut(*at) {
            match action {
                Action::Delayed => recipient.delay_reported = true,
                Action::Failed | Action::Delivered | Action::Relayed => recipient.reported = true,
            }
        }
    }
}

/// A DSN that is stored but not yet queued.
pub(super) struct StagedReport {
    pub(super) entry: Entry,
    pub(super) staged: StagedBody,
}

impl Worker {
    /// Creates the DSN for a queue entry. Returns `None` if no DSN is due, or if the DSN's recipient does not
    /// exist. The caller passes no `body` if the stored body is unreadable. The DSN then quotes only the
    /// header fields that this server added to the message (`added_header`).
    ///
    /// If the DSN will not contain the whole message, this function reads at most `HEADER_OCTETS` of the
    /// message. `dsn::compose` includes only the header if its input is longer than `DSN_RETURN_OCTETS`.
    /// `HEADER_OCTETS` must therefore be at least `DSN_RETURN_OCTETS`. Otherwise the DSN would include a
    /// truncated message as if it were complete.
    pub(super) async fn stage_report(
        &self,
        id: QueueId,
        body: Option<BodyId>,
        envelope: &Envelope,
        due: &[(usize, Action)],
    ) -> Result<Option<StagedReport>> {
        if due.is_empty() {
            return Ok(None);
        }
        let parts = &self.inner.parts;
        let Some(wanted) = self.report_recipient(envelope).await? else { return Ok(None) };
        let wanted = expand::ResolvedRecipient { notify: Some(Notify::NEVER), ..wanted };
        let routes = report_routes(envelope, &wanted);
        let mut message = journal::without_final_recipients(&envelope.added_header).into_bytes();
        let mut _held = None;
        if let Some(body) = body {
            let reader = self.open_message(body).await?;
            let whole = returns_all(envelope, due) && reader.len() <= DSN_RETURN_OCTETS as u64;
            let octets = if whole { reader.len() } else { HEADER_OCTETS as u64 };
            _held = Some(self.reserve_memory(octets.min(reader.len())).await?);
            message.extend_from_slice(&reader.read_all(0..octets).await?);
        }
        // `now` is from the wall clock, because people read it. `due_at` is from the queue's clock, because
        // it is used for scheduling.
        let now = Timestamp::now();
        let due_at = parts.queue.now();
        let outbound = parts.outbound.load();
        let facts = ReportContext { host: &outbound.config().host, now, schedule: &self.schedule() };
        let Some(mut composed) = compose(envelope, due, &Bytes::from(message), &facts) else {
            return Ok(None);
        };
        let octets = Bytes::from(std::mem::take(&mut composed.octets));
        let staged = parts.bodies.write(envelope.body_domain, &octets).await?;
        let mut report = report_envelope(envelope, &composed, expand::expand(&[wanted], due_at), now);
        report.routes = Some(routes);
        report.added_header = self.sign_report(octets).await?;
        let entry = Entry {
            id: QueueId::new(now),
            created: due_at,
            due: due_at,
            body: staged.id,
            body_size: staged.size,
            payload: report.encode(),
            held: false,
        };
        // Meaning: the sender gets a bounce; `report` is its id.
        tracing::info!(%id, report = %entry.id, "DSN created");
        let sender = envelope.sender.as_ref().map(ToString::to_string).unwrap_or_default();
        let about = steps::step("reported").with("recipient", sender.clone());
        self.trace().record(about.with("report", entry.id.to_string()).of(id));
        let step = steps::step("accepted").with("sender", "").with("recipients", sender);
        let mut traced = step.with("report_about", id.to_string()).of(entry.id);
        traced.terms =
            envelope.sender.iter().flat_map(|one| steps::address_terms(one, Term::Recipient)).collect();
        self.trace().record(traced);
        Ok(Some(StagedReport { entry, staged }))
    }

    /// Returns the DKIM-Signature fields of a report. The signing domain is this server's host name, because
    /// that is the domain of the report's From address. If this system cannot sign for the host name, it uses
    /// the closest parent domain that it can sign for. DMARC accepts a parent domain as aligned (RFC 7489
    /// §3.1.1). The result is empty if there is no such domain.
    async fn sign_report(&self, report: Bytes) -> Result<String> {
        let parts = &self.inner.parts;
        let outbound = parts.outbound.load();
        let mut name = outbound.config().host.as_str();
        loop {
            let Ok(domain) = name.parse::<DomainName>() else { return Ok(String::new()) };
            let signed =
                signatures::sign(&parts.directory, &self.inner.signers, &domain, report.clone()).await?;
            match name.split_once('.') {
                Some((_, parent)) if signed.is_empty() => name = parent,
                _ => return Ok(signed),
            }
        }
    }

    async fn report_recipient(&self, envelope: &Envelope) -> Result<Option<expand::ResolvedRecipient>> {
        let directory = &self.inner.parts.directory;
        let Some(mut sender) = envelope.sender.clone() else { return Ok(None) };
        let Some(mut address) = sender.address() else {
            return Ok(Some(expand::ResolvedRecipient::remote(sender)));
        };
        // A DSN quotes the message, so it must not reach a later user of the sender's address.
        if let Some(id) = envelope.sender_account {
            let id = directory.restored_id(id).await?;
            let account = directory.account(id).await?;
            let addressee = directory.addressee(&address).await?;
            let has_other_user = match envelope.sender_kind {
                SenderKind::Group => addressee != Some(Addressee::Group),
                SenderKind::SharedAlias if account.is_none() => {
                    matches!(addressee, Some(Addressee::Account(_) | Addressee::Group))
                }
                SenderKind::Account | SenderKind::SharedAlias => {
                    directory.is_reassigned(&address, id).await?
                        && !directory.is_address_of(id, &address).await?
                }
            };
            if has_other_user {
                let Some(account) = account else { return Ok(None) };
                (sender, address) = ((&account.address).into(), account.address.clone());
            }
        }
        Ok(match directory.resolve_addressed(&address).await? {
            Resolution::NotLocal { .. } => Some(expand::ResolvedRecipient::remote(sender)),
            Resolution::Unknown => None,
            Resolution::Deliver { accounts, forwards, groups, addressees, .. } => {
                let wanted = expand::ResolvedRecipient::local(sender, accounts, &forwards, addressees);
                Some(expand::ResolvedRecipient { groups, ..wanted })
            }
        })
    }
}

/// Returns the routes of a DSN to `sender`. A restricted group gets the DSN only if it is in the sender's
/// domain and the sender is genuine: an account's address that was checked at submission, or a list's owners.
fn report_routes(about: &Envelope, sender: &expand::ResolvedRecipient) -> Box<Routes> {
    let mut routes = Routes::new(Route::new(DeliveryPath::Dsn));
    let is_of_list = about.list_copy(0).is_some();
    if is_of_list {
        routes.usual.group = about.routes.as_ref().and_then(|routes| routes.usual.group);
    }
    if let Some(address) = sender.address.address().filter(|_| is_of_list || about.origin.account.is_some()) {
        routes.invite(&sender.groups, address.domain());
    }
    routes
}

/// What a DSN needs besides the envelope.
struct ReportContext<'a> {
    host: &'a str,
    now: Timestamp,
    schedule: &'a RetrySchedule,
}

/// Returns whether the DSN contains the whole message. It does so only if it reports a failure and the sender
/// asked for the whole message (RFC 3461 §4.3).
fn returns_all(envelope: &Envelope, due: &[(usize, Action)]) -> bool {
    let has_failure = due.iter().any(|(_, action)| *action == Action::Failed);
    has_failure && envelope.return_content == Some(DsnReturn::Full)
}

/// Composes the DSN; `None` for the null sender. `message` is the original message, preceded by the
/// envelope's `added_header`. It may be truncated anywhere after the end of the header.
fn compose(
    envelope: &Envelope,
    due: &[(usize, Action)],
    message: &Bytes,
    facts: &ReportContext<'_>,
) -> Option<Composed> {
    let sender = envelope.sender.as_ref()?.to_string();
    let expiry = facts.schedule.expiry(envelope.origin.received);
    let forwarders = envelope.forwarders();
    let mut named = HashSet::new();
    let told: Vec<(String, &Recipient, Action, bool)> = due
        .iter()
        .filter_map(|(at, action)| {
            let recipient = envelope.recipients.get(*at)?;
            // A DSN hides forwarding targets, also from local senders. It names the address that the sender
            // wrote to, and names that address only once for each action even if it has several targets.
            let hidden_by = forwarders.get(at).copied();
            let address = hidden_by.unwrap_or(&recipient.address).to_string();
            let is_new = named.insert((address.clone(), std::mem::discriminant(action)));
            is_new.then_some((address, recipient, *action, hidden_by.is_some()))
        })
        .collect();
    let recipients: Vec<dsn::ReportedRecipient<'_>> = told
        .iter()
        .map(|(address, recipient, action, is_hidden)| {
            let reported = dsn_recipient(address, recipient, *action, expiry);
            let text = if *action == Action::Failed { FORWARD_FAILED } else { "" };
            match is_hidden {
                // Omit the other server's reply, because it may reveal the forwarding target.
                true => dsn::ReportedRecipient { remote_host: None, text, ..reported },
                false => reported,
            }
        })
        .collect();
    let header = &message[..sterna_gateway_message::header::length(message)];
    let returned =
        if returns_all(envelope, due) { Returned::Full(message) } else { Returned::Header(header) };
    let release = envelope.future_release.as_deref();
    Some(dsn::compose(&Report {
        host: facts.host,
        sender: &sender,
        envelope_id: envelope.envelope_id.as_deref(),
        arrived: release.map_or(envelope.origin.received, |release| release.arrived),
        future_release: release.map(|release| release.request.as_str()),
        now: facts.now,
        recipients: &recipients,
        returned,
        smtputf8: envelope.smtp_utf8,
    }))
}

fn dsn_recipient<'a>(
    address: &'a str,
    recipient: &'a Recipient,
    action: Action,
    expiry: Timestamp,
) -> dsn::ReportedRecipient<'a> {
    let failure = recipient.last_failure.as_ref();
    let (status, remote_host, text) = match (&recipient.state, failure) {
        (RecipientState::Relayed { host, reply, .. }, _) => ("2.0.0", Some(host.as_str()), reply.as_str()),
        (RecipientState::Delivered, _) => ("2.0.0", None, ""),
        (_, Some(failure)) => (failure.status.as_str(), failure.host.as_deref(), failure.text.as_str()),
        (RecipientState::Failed, None) => ("5.0.0", None, ""),
        (RecipientState::Pending, None) => ("4.0.0", None, ""),
    };
    dsn::ReportedRecipient {
        address,
        original: recipient.original.as_deref(),
        action,
        status,
        remote_host,
        text,
        last_attempt: failure.map(|failure| failure.at),
        retried_until: Some(expiry),
    }
}

fn report_envelope(
    about: &Envelope,
    composed: &Composed,
    recipients: Vec<Recipient>,
    now: Timestamp,
) -> Envelope {
    Envelope {
        body: if composed.is_8bit { BodyKind::EightBitMime } else { BodyKind::SevenBit },
        smtp_utf8: composed.smtputf8,
        sender_tls: about.sender_tls,
        // A DSN never causes another DSN (RFC 5321 §6.1).
        ..Envelope::new(None, recipients, about.body_domain, Origin::here(now))
    }
}

#[cfg(test)]
mod tests {
    use sterna_storage_types::DomainId;

    use super::*;
    use crate::deliver::envelope::{DeliveryTarget, Forward};

    #[test]
    fn relayed_forward_is_not_reported_as_failed() {
        let now = Timestamp::from_secs(1);
        let address = "b@target.test".parse().expect("valid");
        let mut recipient = Recipient::new(address, DeliveryTarget::Remote, now);
        let host = "mx.target.test".into();
        let reply = "250 target.test".into();
        recipient.state = RecipientState::Relayed { host, dsn: false, reply };
        let sender = Some("a@away.test".parse().expect("valid"));
        let mut envelope = Envelope::new(sender, vec![recipient], DomainId(1), Origin::here(now));
        let address = "b@here.test".parse().expect("valid");
        envelope.forwards.push(Forward { address, recipients: vec![0] });
        let facts = ReportContext { host: "mx.here.test", now, schedule: &RetrySchedule::default() };
        let message = Bytes::from_static(b"Subject: hello\r\n\r\n");
        let composed = compose(&envelope, &[(0, Action::Relayed)], &message, &facts).expect("a DSN");
        let text = String::from_utf8_lossy(&composed.octets);
        assert!(!text.contains("forwarding failed") && !text.contains("target.test"), "{text}");
    }
}
