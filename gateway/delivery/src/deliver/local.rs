//! Delivers to local accounts. This module stores every local copy, whether the message comes directly from
//! an SMTP session or from the queue. Repeating the delivery of a queued message within `DELIVERY_RETENTION`
//! has no effect, because each attempt derives the same operation id from the queue id and the account.

use std::borrow::Cow;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use bytes::Bytes;
use futures::{StreamExt, stream};
use sterna_gateway_checks::phishing::{PHISHING_KEYWORD, is_impersonation};
use sterna_gateway_checks::spam_fields;
use sterna_gateway_message::{Summary, offload};
use sterna_gateway_net::budget::{Reservation, committing, copying, delivering};
use sterna_gateway_sieve::{self as sieve, HeaderEdit};
use sterna_storage_auxiliary::statistics::Measure;
use sterna_storage_bodies::{BodyStore, StagedBody};
use sterna_storage_kv::Database;
use sterna_storage_mail::mailstore::{
    Arrival, BodyRef, BodySource, CopySource, Delivered, Delivery, KEYWORDS_PER_MESSAGE, MailStore,
    MailboxTarget, NewMessage, Quarantine, Quota, SpecialUse,
};
use sterna_storage_mail::queue::Entry;
use sterna_storage_transfer::standby::{BodyText, record_derived};
use sterna_storage_types::{
    AccountId, BodyId, DomainId, Error, Flags, Keyword, MailboxKey, OperationId, QueueId, Result, boxed,
};
use tokio::sync::OnceCell;

use super::envelope::{AuthorCheck, DeliveryTarget, Envelope, RecipientState, local_operation};
use super::failure::RecipientFailure;
use super::invitations::{HasCalendars, Invitation, calendar_parts};
use super::marking::is_marked_redirect;
use super::marks::{EXTERNAL_FIELD, EXTERNAL_KEYWORD, remove_forged};
use super::paths::DeliveryPath;
use super::{metrics, muting, quarantine, served_targets};
use crate::tally::{Party, Tally};
use crate::trace::{Trace, steps};

/// Number of copies of one message that are delivered in parallel.
const LOCAL_DELIVERIES_PARALLEL: usize = 16;

/// The reason that the message trace gives for a script's decision.
const MAIL_FILTER: &str = "mail filter";

/// Returns whether the account's scripts have added a recipient.
fn has_redirected(envelope: &Envelope, account: AccountId) -> bool {
    let Some(routes) = &envelope.routes else { return false };
    routes
        .others()
        .values()
        .any(|route| route.path == DeliveryPath::Redirect && route.account == Some(account))
}

/// A message in memory, ready for delivery.
pub struct LocalMessage {
    /// The message, without the fields in [`Envelope::added_header`] unless `is_edited` is set.
    octets: Bytes,
    /// ENVELOPE, BODYSTRUCTURE and PREVIEW, stored with each copy.
    summary: Bytes,
    /// Whether the message has a part that may change a calendar.
    has_calendar_part: bool,
    /// The body of the message's queue entry, shared by the copies in [`Envelope::body_domain`].
    queued_body: Option<BodyRef>,
    /// The queued body from which this version of the message is made, and its octets.
    source: Option<(BodyId, Bytes)>,
    /// Whether a script has edited the header, so that this version of the message serves only one copy. If
    /// so, `octets` includes the envelope's added header.
    is_edited: bool,
    /// The memory reservation for `octets`.
    _memory: Option<Reservation>,
}

/// How one copy is stored: its operation id, its mailbox and its flags.
#[derive(Clone)]
struct Place {
    operation: OperationId,
    target: MailboxTarget,
    flags: Flags,
    /// Why this mailbox was chosen, for the message trace.
    reason: &'static str,
    /// The note for the recipient's calendar.
    invitation: Option<Bytes>,
    /// The quota that this copy must fit into.
    limits: Quota,
}

#[boxed]
impl LocalMessage {
    /// Wraps the message and computes its summary. `entry` is its queue entry, if it has one.
    pub async fn new(octets: Bytes, entry: Option<&Entry>, memory: Option<Reservation>) -> Result<Self> {
        let summary = offload::run(octets.clone(), |octets| {
            let summary = Summary::from_message(octets);
            let has_calendar_part = calendar_parts(&summary.structure).next().is_some();
            (summary.encode().unwrap_or_default(), has_calendar_part)
        });
        let (summary, has_calendar_part) =
            summary.await.map_err(|_| Error::Unavailable("cannot create the message's summary".into()))?;
        let queued_body = entry.map(|entry| BodyRef { id: entry.body, size: entry.body_size });
        let source = entry.map(|entry| (entry.body, octets.clone()));
        Ok(Self {
            octets,
            summary,
            has_calendar_part,
            queued_body,
            source,
            is_edited: false,
            _memory: memory,
        })
    }

    /// Identifies the message's queue entry. The body distinguishes a merged entry from a hand-over with the same id.
    fn entry_key(&self, id: QueueId) -> Option<OperationId> {
        self.source.as_ref().map(|(body, _)| OperationId::derived(&[&id.0, &body.0]))
    }
}

/// The body that the copies in one domain share. It is written when the first copy needs it. If the write
/// fails, the other copies get the same error without a retry, because each retry would only wait and then
/// fail in the same way.
type DomainBody = Arc<OnceCell<Result<StagedBody>>>;

/// The copy for one local recipient.
struct LocalCopy {
    /// Queue id of the message.
    id: QueueId,
    /// Position of the recipient in the envelope.
    recipient: usize,
    account: AccountId,
    domain: DomainId,
    domain_body: DomainBody,
    /// Whether the message has a queue entry.
    is_queued: bool,
    /// The quota that the copy must fit into.
    limits: Quota,
}

/// The recipients of a queued message that are tried now.
pub struct DueCopies {
    /// Their positions in the envelope.
    pub positions: Vec<usize>,
    /// The limits of the accounts whose quota was not checked when the message was accepted.
    pub quotas: HashMap<AccountId, Quota>,
}

/// Stores messages in local mailboxes. Cheap to clone.
#[derive(Clone)]
pub struct LocalDelivery {
    database: Database,
    bodies: BodyStore,
    mail: MailStore,
    trace: Trace,
    has_calendars: Option<HasCalendars>,
}

impl LocalDelivery {
    pub(super) fn new(
        database: Database,
        bodies: BodyStore,
        mail: MailStore,
        trace: Trace,
        has_calendars: Option<HasCalendars>,
    ) -> Self {
        Self { database, bodies, mail, trace, has_calendars }
    }

    /// Returns the mailboxes.
    pub(crate) fn mail(&self) -> &MailStore {
        &self.mail
    }

    /// Returns the counts for the statistics.
    pub(super) fn tally(&self) -> &Tally {
        self.trace.tally()
    }

    /// Delivers a queued message to the local recipients among those that are `due`. Marks successful
    /// recipients as delivered, and returns the failed recipients with their failures. The caller decides
    /// when to retry. Awaits `message` only if there is a local recipient.
    pub async fn deliver(
        &self,
        id: QueueId,
        envelope: &mut Envelope,
        due: DueCopies,
        message: impl Future<Output = Result<LocalMessage>>,
    ) -> Vec<(usize, RecipientFailure)> {
        let mut copies = local_copies(id, envelope, due.positions);
        for copy in &mut copies {
            copy.limits = due.quotas.get(&copy.account).copied().unwrap_or_default();
        }
        if copies.is_empty() {
            return Vec::new();
        }
        let mut recorded = Ok(());
        if copies.iter().any(|copy| quarantine::of(envelope, copy.account, copy.domain).is_some()) {
            recorded = Box::pin(served_targets::record_remote(&self.database, id, envelope)).await;
        }
        let message = match recorded {
            Ok(()) => message.await,
            Err(error) => Err(error),
        };
        let results: Vec<(usize, Result<()>)> = match message {
            Ok(message) => {
                let message = &message;
                let about = &*envelope;
                stream::iter(copies)
                    .map(|copy| async move {
                        let operation = local_operation(id, copy.account);
                        let delivered = self.deliver_copy(operation, about, message, &copy).await;
                        (copy.recipient, delivered.inspect(|()| self.count(about, &copy)))
                    })
                    .buffer_unordered(LOCAL_DELIVERIES_PARALLEL)
                    .collect()
                    .await
            }
            Err(error) => copies.iter().map(|copy| (copy.recipient, Err(error.clone()))).collect(),
        };
        let mut failures = Vec::new();
        for (recipient, result) in results {
            match result {
                Ok(()) => {
                    let delivered = &envelope.recipients[recipient];
                    // Meaning: the message was stored in a recipient's mailbox, or accepted by the server
                    // that `host` names. `tls` says how the connection was protected, or why it was not.
                    tracing::info!(%id, recipient = %delivered.address, "delivered");
                    metrics::delivered(&delivered.target);
                    envelope.finish_recipient(recipient, RecipientState::Delivered);
                }
                Err(error) => {
                    // Meaning: the delivery will be retried. `recipient` is the recipient's position in the
                    // envelope, counted from 0.
                    // Remedy: see `error`.
                    tracing::warn!(%id, recipient, %error, "local delivery failed");
                    failures.push((recipient, RecipientFailure::from(&error)));
                }
            }
        }
        failures
    }

    /// Delivers a message that has a single recipient and no queue entry. There is no retry: after an error
    /// the message is not accepted.
    pub(super) async fn deliver_unqueued(
        &self,
        id: QueueId,
        envelope: &Envelope,
        message: &LocalMessage,
    ) -> Result<()> {
        for copy in local_copies(id, envelope, 0..envelope.recipients.len()) {
            let recipient = copy.recipient;
            let copy = LocalCopy { is_queued: false, ..copy };
            // The operation id is random, because this delivery is never repeated and another message may
            // have the same queue id.
            self.deliver_copy(OperationId::random(), envelope, message, &copy).await?;
            self.count(envelope, &copy);
            metrics::delivered(&envelope.recipients[recipient].target);
        }
        Ok(())
    }

    /// Counts a delivered copy for the statistics, unless it is only the sender's copy of sent mail.
    fn count(&self, envelope: &Envelope, copy: &LocalCopy) {
        if let Some((account, mailbox)) = envelope.sent_copy
            && let Some(filing) = envelope.filing(account).filter(|_| account == copy.account)
            && filing.copies.iter().all(|filed| filed.mailbox == Some(mailbox))
        {
            return;
        }
        let is_junk = envelope.is_junk_for(copy.account, copy.domain);
        self.tally().count(
            Party::Domain(copy.domain),
            if is_junk { Measure::Junk } else { Measure::Received },
            1,
        );
    }

    /// Stores the message for one recipient: either one copy in the default mailbox, or the copies that the
    /// recipient's script has filed. The copy in Sent is stored over quota too, because the message has left.
    async fn deliver_copy(
        &self,
        operation: OperationId,
        envelope: &Envelope,
        message: &LocalMessage,
        copy: &LocalCopy,
    ) -> Result<()> {
        let redirected = envelope.edits_for(copy.recipient).map(|edits| edits.filing(copy.account));
        let Some(filing) = envelope.filing(copy.account).or(redirected.as_ref()) else {
            let (target, reason) = self.usual_mailbox(envelope, message, copy).await;
            let invitation = self.invitation_note(envelope, message, copy).await?;
            let place =
                Place { operation, target, flags: Flags::default(), reason, invitation, limits: copy.limits };
            return self.store(envelope, message, copy, place).await;
        };
        if filing.copies.is_empty() {
            let recipient = envelope.recipients[copy.recipient].address.to_string();
            let name = if has_redirected(envelope, copy.account) { "forwarded" } else { "discarded" };
            let step = steps::step(name).with("recipient", recipient).with("reason", MAIL_FILTER);
            self.trace.record(step.of(copy.id));
        }
        let is_sent_copy = |mailbox| envelope.sent_copy == Some((copy.account, mailbox));
        let first_received = filing.copies.iter().position(|filed| !filed.mailbox.is_some_and(is_sent_copy));
        let mut over_quota = None;
        for (number, filed) in filing.copies.iter().enumerate() {
            let is_sent = filed.mailbox.is_some_and(is_sent_copy);
            if over_quota.is_some() && !is_sent {
                continue;
            }
            // The first copy uses the operation id that it would have without a script.
            let operation = match number {
                0 => operation,
                _ => OperationId::derived(&[&operation.0, &(number as u64).to_be_bytes()]),
            };
            let (target, reason) = match filed.mailbox {
                Some(mailbox) if is_sent => (MailboxTarget::Mailbox(mailbox), "copy of sent mail"),
                Some(mailbox) => (MailboxTarget::Mailbox(mailbox), MAIL_FILTER),
                None => self.usual_mailbox(envelope, message, copy).await,
            };
            let invitation = match first_received == Some(number) {
                true => self.invitation_note(envelope, message, copy).await?,
                false => None,
            };
            let limits = if is_sent { Quota::default() } else { copy.limits };
            let place = Place { operation, target, flags: filed.stored_flags(), reason, invitation, limits };
            let store_edited = |place: Place| async move {
                let edits = filing.edits.iter().take(filed.edits as usize).map(Into::into).collect();
                let domain = envelope.header_domain(copy.recipient, copy.domain);
                let mut added_header = envelope.added_header_for(copy.account, domain).into_owned();
                if let Some(held) = quarantine::of(envelope, copy.account, copy.domain) {
                    // Two fields replace the two of junk, because changes name the fields by their positions.
                    let fields =
                        [quarantine::spam_status(), quarantine::field(envelope, copy.recipient, &held)];
                    added_header = spam_fields::replaced(&added_header, &fields.concat()).into_owned();
                }
                let is_marked = is_marked_redirect(envelope, copy.recipient);
                let edited = edited(&added_header, message, edits, is_marked).await?;
                self.store_or_keep(envelope, &edited, copy, place).await
            };
            let stored = match filed.edits {
                0 => self.store_or_keep(envelope, message, copy, place).await,
                _ => copying(message.octets.len() + filing.octets(), Box::pin(store_edited(place))).await,
            };
            match stored {
                Err(error @ Error::OverQuota(_)) => over_quota = Some(error),
                stored => stored?,
            }
        }
        over_quota.map_or(Ok(()), Err)
    }

    /// Returns the default mailbox, and the reason that the message trace shows for this choice. The default
    /// mailbox is used unless a script names another mailbox.
    async fn usual_mailbox(
        &self,
        envelope: &Envelope,
        message: &LocalMessage,
        copy: &LocalCopy,
    ) -> (MailboxTarget, &'static str) {
        if envelope.is_junk_for(copy.account, copy.domain) {
            return (MailboxTarget::SpecialUse(SpecialUse::Junk), "judged as junk");
        }
        let recipient = envelope.recipients[copy.recipient].address.to_string();
        if quarantine::of(envelope, copy.account, copy.domain).is_none()
            && Box::pin(muting::is_muted(&self.mail, copy.account, &recipient, &message.summary)).await
        {
            return (MailboxTarget::SpecialUse(SpecialUse::Archive), "muted conversation");
        }
        (MailboxTarget::Inbox, "default")
    }

    /// Returns the note with which a copy changes its recipient's calendar, if it may.
    async fn invitation_note(
        &self,
        envelope: &Envelope,
        message: &LocalMessage,
        copy: &LocalCopy,
    ) -> Result<Option<Bytes>> {
        let Some(has_calendars) = self.has_calendars.as_ref().filter(|_| message.has_calendar_part) else {
            return Ok(None);
        };
        let is_held = quarantine::of(envelope, copy.account, copy.domain).is_some();
        let is_direct = match envelope.author_check {
            AuthorCheck::Calendar(sender) => {
                !is_held && self.mail.invites_directly(sender, copy.domain).await?
            }
            _ => false,
        };
        // The sender's outbox changes the calendar of a colleague, unless that has blocked the sender.
        if is_direct {
            return Ok(None);
        }
        let invitation =
            Invitation { id: copy.id, envelope, position: copy.recipient, octets: &message.octets, is_held };
        Box::pin(invitation.note(has_calendars, &self.trace)).await
    }

    /// Stores one copy. Falls back to INBOX if the mailbox was deleted after the script ran.
    async fn store_or_keep(
        &self,
        envelope: &Envelope,
        message: &LocalMessage,
        copy: &LocalCopy,
        place: Place,
    ) -> Result<()> {
        match self.store(envelope, message, copy, place.clone()).await {
            Err(Error::NotFound(_)) if place.target != MailboxTarget::Inbox => {
                self.store(envelope, message, copy, Place { target: MailboxTarget::Inbox, ..place }).await
            }
            stored => stored,
        }
    }

    /// Stores one copy.
    async fn store(
        &self,
        envelope: &Envelope,
        message: &LocalMessage,
        copy: &LocalCopy,
        place: Place,
    ) -> Result<()> {
        let write = || Box::pin(self.write_body(copy.domain, message));
        let body = match message.queued_body {
            Some(body) if copy.domain == envelope.body_domain => BodySource::Shared(body),
            Some(_) => {
                let write = || copying(message.octets.len(), write());
                BodySource::Staged(copy.domain_body.get_or_init(write).await.clone()?)
            }
            None if message.is_edited => BodySource::Staged(write().await?),
            None => BodySource::Staged(copy.domain_body.get_or_init(write).await.clone()?),
        };
        let quarantine = quarantine::of(envelope, copy.account, copy.domain);
        let (name, reason, target) = match &quarantine {
            // A released message is no longer junk.
            Some(quarantine) if place.target == MailboxTarget::SpecialUse(SpecialUse::Junk) => {
                ("quarantined", quarantine.reason.clone(), MailboxTarget::Inbox)
            }
            Some(quarantine) => ("quarantined", quarantine.reason.clone(), place.target),
            None => ("filed", place.reason.to_owned(), place.target),
        };
        let is_filed = quarantine.is_none();
        let id = envelope.routes.as_ref().and_then(|routes| routes.original).unwrap_or(copy.id);
        let new = NewMessage {
            body,
            local_header: local_header(envelope, copy.recipient, message.is_edited, quarantine.as_ref())
                .into(),
            summary: message.summary.clone(),
            flags: with_keywords(place.flags, envelope, copy, quarantine.as_ref()),
            internal_date: envelope.origin.received,
        };
        let source = message.entry_key(copy.id).filter(|_| envelope.is_handed_over);
        let source = source
            .map(|entry| CopySource { entry, fingerprint: new.fingerprint(copy.account, &message.octets) });
        let delivery = Delivery {
            operation: place.operation,
            account: copy.account,
            target,
            message: new,
            limits: place.limits,
            arrival: Some(Arrival {
                id,
                is_queued: copy.is_queued,
                quarantine,
                source,
                invitation: place.invitation,
            }),
        };
        let delivered = Box::pin(self.deliver_protected(delivery, message)).await?;
        let recipient = envelope.recipients[copy.recipient].address.to_string();
        let step = steps::step(name).with("recipient", recipient).with("reason", reason);
        let own = envelope.account_verdict(copy.account);
        let step =
            step.with_some("reasons", own.and_then(|own| spam_fields::reasons(own.spam_status.as_bytes())));
        // The trace stores the mailbox's id, because the mailbox may be renamed later. The name is looked up
        // when the trace is shown.
        let mailbox = MailboxKey { account: copy.account, mailbox: delivered.mailbox };
        let step = match is_filed {
            true => step.in_mailbox(mailbox),
            false => step.with(steps::ACCOUNT_ID, copy.account.0.to_string()),
        };
        self.trace.record(step.of(copy.id));
        Ok(())
    }

    /// Writes a body for the copies that cannot share that of a queue entry.
    async fn write_body(&self, domain: DomainId, message: &LocalMessage) -> Result<StagedBody> {
        let staged = match &message.source {
            Some((id, _)) => self.bodies.write_dated(domain, &message.octets, id.time()).await?,
            None => self.bodies.write(domain, &message.octets).await?,
        };
        if let Some((id, text)) = &message.source {
            let body = BodyText { id: staged.id, text: &message.octets };
            record_derived(&self.database, BodyText { id: *id, text }, body).await?;
        }
        Ok(staged)
    }

    /// Stores a copy. If the account has it from a merge, the backup region keeps its message until the standbys have
    /// the body of that copy.
    async fn deliver_protected(&self, delivery: Delivery, message: &LocalMessage) -> Result<Delivered> {
        let source = delivery.arrival.as_ref().and_then(|arrival| arrival.source);
        let own = delivery.message.body.id();
        let delivered = committing(Box::pin(delivering(Box::pin(self.deliver_marked(delivery))))).await?;
        if let (Some(source), Some((id, text))) = (source, &message.source)
            && let Some(first) = self.mail.first_body(source.fingerprint).await?
            && first != own
        {
            let body = BodyText { id: first, text: &message.octets };
            record_derived(&self.database, BodyText { id: *id, text }, body).await?;
        }
        Ok(delivered)
    }

    /// Stores a copy, without its keywords if the mailbox has no room for further ones.
    async fn deliver_marked(&self, delivery: Delivery) -> Result<Delivered> {
        let second = (!delivery.message.flags.keywords.is_empty()).then(|| delivery.clone());
        match (self.mail.deliver(delivery).await, second) {
            (Err(Error::TooLarge(_)), Some(mut second)) => {
                second.message.flags.keywords.clear();
                self.mail.deliver(second).await
            }
            (delivered, _) => delivered,
        }
    }
}

/// Adds the keywords with which a domain marks its copies. They displace those of a script if there are too many.
fn with_keywords(
    mut flags: Flags,
    envelope: &Envelope,
    copy: &LocalCopy,
    held: Option<&Quarantine>,
) -> Flags {
    let LocalCopy { account, domain, .. } = *copy;
    let is_external = envelope.marks_in(domain).is_some_and(|marks| marks.is_external)
        || is_marked_redirect(envelope, copy.recipient);
    let is_phishing = held.is_none()
        && envelope.verdict_for(domain).is_some()
        && is_impersonation(&envelope.added_header_for(account, domain));
    let names = [is_external.then_some(EXTERNAL_KEYWORD), is_phishing.then_some(PHISHING_KEYWORD)];
    let marks: Vec<Keyword> = names.into_iter().flatten().filter_map(|name| name.parse().ok()).collect();
    if !marks.is_empty() {
        let others = std::mem::take(&mut flags.keywords).into_iter().filter(|one| !marks.contains(one));
        flags.keywords = marks.iter().cloned().chain(others).take(KEYWORDS_PER_MESSAGE).collect();
    }
    flags
}

/// Returns the message with a changed header, for one copy. With `is_marked` it lacks the mark of outside mail in
/// any form, because [`local_header`] has it.
async fn edited(
    added_header: &str,
    message: &LocalMessage,
    edits: Vec<HeaderEdit>,
    is_marked: bool,
) -> Result<LocalMessage> {
    let added_header = added_header.to_owned();
    let changed = offload::run(message.octets.clone(), move |octets| {
        let mut changed = sieve::apply_edits(added_header.as_bytes(), octets, &edits);
        if is_marked {
            remove_forged(&mut changed);
        }
        changed
    });
    let changed =
        changed.await.map_err(|_| Error::Unavailable("cannot change the message's header".into()))?;
    let changed = LocalMessage::new(changed.into(), None, None).await?;
    Ok(LocalMessage { is_edited: true, source: message.source.clone(), ..changed })
}

/// Returns a copy for each local recipient at these positions, unless its scripts have yet to run. The copies
/// are sorted by domain, so that only a few per-domain bodies are in memory at the same time.
fn local_copies(
    id: QueueId,
    envelope: &Envelope,
    positions: impl IntoIterator<Item = usize>,
) -> Vec<LocalCopy> {
    let mut bodies: HashMap<DomainId, DomainBody> = HashMap::new();
    let unfiltered: HashSet<usize> = envelope.unfiltered.iter().map(|at| *at as usize).collect();
    let copy = |recipient: usize| match envelope.recipients[recipient].target {
        _ if unfiltered.contains(&recipient) => None,
        // The recipient is already final, for example because its script has rejected the message.
        _ if envelope.recipients[recipient].is_final() => None,
        DeliveryTarget::Local { account, domain } => {
            let domain_body = bodies.entry(domain).or_default().clone();
            Some(LocalCopy {
                id,
                recipient,
                account,
                domain,
                domain_body,
                is_queued: true,
                limits: Quota::default(),
            })
        }
        DeliveryTarget::Remote => None,
    };
    let mut copies: Vec<LocalCopy> = positions.into_iter().filter_map(copy).collect();
    copies.sort_unstable_by_key(|copy| (copy.domain, copy.recipient));
    copies
}

/// Returns the header fields in front of one recipient's copy. Return-Path comes first: final delivery adds
/// it at the top (RFC 5321 §4.4).
fn local_header(envelope: &Envelope, position: usize, is_edited: bool, held: Option<&Quarantine>) -> String {
    let recipient = &envelope.recipients[position];
    let own_header = envelope.list_copy(position).map_or("", |copy| &copy.header);
    // An edited message contains the added header already.
    let added_header: Cow<'_, str> = match recipient.target {
        _ if is_edited && is_marked_redirect(envelope, position) => {
            format!("{EXTERNAL_FIELD}: yes\r\n").into()
        }
        _ if is_edited => "".into(),
        DeliveryTarget::Local { account, domain } => envelope.added_header_for(account, domain),
        DeliveryTarget::Remote => envelope.added_header.as_str().into(),
    };
    let (mark, added_header) = match held {
        Some(held) => (
            quarantine::field(envelope, position, held),
            spam_fields::replaced(&added_header, &quarantine::spam_status()),
        ),
        None => (String::new(), Cow::Borrowed(&*added_header)),
    };
    let address = &recipient.address;
    match &envelope.sender {
        Some(sender) => {
            format!("Return-Path: <{sender}>\r\nDelivered-To: {address}\r\n{mark}{own_header}{added_header}")
        }
        None => format!("Return-Path: <>\r\nDelivered-To: {address}\r\n{mark}{added_header}"),
    }
}
