//! Delivers a queue entry to its remote recipients, in groups that share a transaction.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::{FutureExt, StreamExt, stream};
use sterna_gateway_net::budget::Reservation;
use sterna_gateway_sieve::HeaderEdit;
use sterna_gateway_smtp::client::{OutgoingRecipient, OutgoingTransaction};
use sterna_gateway_smtp::codec::MailDomain;
use sterna_storage_auxiliary::statistics::Measure;
use sterna_storage_mail::queue::{Claim, Entry, Wake};
use sterna_storage_types::spans::span;
use sterna_storage_types::{Address, Error, QueueId, Result};
use tokio::time::Instant;
use tracing::Instrument;

use super::destinations::{NOT_ANSWERED, Waiting, Waits};
use super::mailbox_servers::MailboxServers;
use super::slots::Slot;
use super::worker::Worker;
use crate::deliver::envelope::{DeliveryTarget, Envelope, RecipientState};
use crate::deliver::group_delivery::ListCopy;
use crate::deliver::{RecipientFailure, metrics, signatures};
use crate::outbound::{Content, DeliveryRequest, DeliveryResult, Destination, Outbound, RecipientResult};
use crate::tally::Party;
use crate::trace::steps;

/// Average backoff of a queue entry after its claim could not be verified.
const QUEUE_CLAIM_BACKOFF: Duration = Duration::from_secs(5);
/// A message with more recipients than this is bulk mail.
const BULK_RECIPIENTS: usize = 50;
/// Number of destinations of one message that are tried in parallel.
const QUEUE_GROUPS_PARALLEL: usize = 8;
/// Reason in the trace for which the mail of an account has gone to another server.
const ON_OLD_SERVER: &str = "the account is on the old server";

/// Recipients that share a transaction, by their positions in the envelope.
struct Group {
    destination: Destination,
    /// The local address that forwards the message to these recipients, if any.
    forwarded_by: Option<String>,
    /// The return path and the List-Unsubscribe field for one member, if the message comes from a mailing
    /// list. That member is then the only recipient in the group.
    copy: Option<ListCopy>,
    positions: Vec<usize>,
}

/// A message that a mailing list distributes. It is signed separately for each member.
struct ListMessage {
    added_header: String,
    octets: Bytes,
    _memory: Reservation,
}

/// The header of a group for which a script has changed it.
struct EditedHeader {
    forwarded_by: Option<String>,
    added_header: String,
    edits: Vec<HeaderEdit>,
}

/// The changes to a group's header that are made just before its delivery.
struct HeaderChanges {
    edited: Option<EditedHeader>,
    /// The address that replaces the author.
    via: Option<Address>,
}

impl EditedHeader {
    fn of(envelope: &Envelope, group: &Group) -> Option<Self> {
        let edits = envelope.edits_for(*group.positions.first()?)?;
        let added_header = envelope.added_header_in(edits.domain).into_owned();
        Some(Self { forwarded_by: group.forwarded_by.clone(), added_header, edits: edits.header_edits() })
    }
}

/// Returns the content for a group, and the changes that a script has made to its header. The server of a relay domain
/// gets that domain's verdict, which a script's changes must not remove.
fn content_for(
    envelope: &Envelope,
    servers: &MailboxServers,
    group: &Group,
    content: &Content,
) -> (Content, Option<EditedHeader>) {
    let relayed = group.positions.first().and_then(|at| servers.relay_domain(&envelope.recipients[*at]));
    let edited = EditedHeader::of(envelope, group);
    let Some(domain) = relayed else { return (content.clone(), edited) };
    let content = content.with_head(envelope.judged_header_in(domain).into_owned());
    (content, edited.filter(|_| !envelope.is_junk(domain)))
}

/// Returns a temporary failure for each of these recipients.
fn postponed(positions: Vec<usize>, error: &Error) -> Vec<(usize, RecipientFailure)> {
    let failure = RecipientFailure::from(error).into_temporary();
    positions.into_iter().map(|at| (at, failure.clone())).collect()
}

/// Recipients to try in one attempt, by their positions in the envelope.
pub(super) struct DueRecipients {
    pub(super) positions: Vec<usize>,
    /// When an administrator asked for the attempt.
    pub(super) retry_requested: Option<Instant>,
    /// The mailbox servers of recipients in relay domains.
    pub(super) servers: MailboxServers,
}

/// Results of one group: the positions of its recipients in the envelope, and their results in the same
/// order.
struct GroupResult {
    positions: Vec<usize>,
    delivery: Result<DeliveryResult, Waiting>,
}

impl Worker {
    /// Delivers to the remote recipients. Returns those that wait for their destinations, or `None` if the claim is
    /// lost.
    ///
    /// Releases the queue slot before the deliveries start, so that slow deliveries do not keep other entries
    /// waiting. Deliveries have limits of their own.
    pub(super) async fn deliver_remote(
        &self,
        claim: &Claim,
        envelope: &mut Envelope,
        due: &DueRecipients,
        slot: Slot,
    ) -> Option<Waits> {
        // A destination names its route by a position, which is valid only in one sender.
        let outbound = &*self.inner.parts.outbound.load();
        let groups = Self::groups(outbound, envelope, due);
        if groups.is_empty() {
            return Some(Waits::new());
        }
        let (content, list_message) = match self.content(&claim.entry, envelope).await {
            Ok(content) => content,
            Err(error) => {
                // Meaning: the delivery will be retried.
                // Remedy: see `error`.
                tracing::error!(id = %claim.entry.id, %error, "cannot read message body, remote delivery postponed");
                let all = groups.into_iter().flat_map(|group| group.positions).collect();
                self.record_failures(claim.entry.id, envelope, &due.servers, postponed(all, &error));
                return Some(Waits::new());
            }
        };
        let mut requests = Vec::with_capacity(groups.len());
        for group in groups {
            let positions = group.positions.clone();
            let via = Self::replacing_author(outbound, envelope, &group);
            let (content, edited) = content_for(envelope, &due.servers, &group, &content);
            let copy = group.copy.clone();
            let request = self.request(claim, envelope, group, content);
            let request = DeliveryRequest { retry_requested: due.retry_requested, ..request };
            let request = match (copy, &list_message) {
                (Some(copy), Some(message)) => self.with_copy(request, &copy, message).await,
                _ => Ok(request),
            };
            match request {
                Ok(request) => requests.push((positions, HeaderChanges { edited, via }, request)),
                Err(error) => {
                    self.record_failures(claim.entry.id, envelope, &due.servers, postponed(positions, &error))
                }
            }
        }
        // Release the slot and the loaded message, because deliveries may be slow. The deliveries do not need
        // the loaded message: they stream the body from storage.
        drop((slot, list_message));
        let total = requests.len();
        let mut running = stream::iter(requests)
            .map(|(positions, changes, request)| async move {
                // This only saves the connection: the check before the final dot keeps held mail from leaving.
                if total > 1 && self.is_held(claim).await {
                    return None;
                }
                let delivery = self.deliver_group(outbound, request, changes, claim.wake).await;
                Some(GroupResult { positions, delivery })
            })
            .buffer_unordered(QUEUE_GROUPS_PARALLEL);
        let mut finished = 0;
        let mut waits = Waits::new();
        while let Some(tried) = running.next().await {
            finished += 1;
            let Some(tried) = tried else { continue };
            let has_results = tried.delivery.is_ok();
            waits.extend(self.record_results(claim.entry.id, envelope, &due.servers, tried));
            // Save results at once, so that the message is not sent again after a crash.
            if has_results && finished < total && !self.save_progress(claim, envelope).await {
                return None;
            }
        }
        Some(waits)
    }

    /// Returns the address that passes a message on to a group, if the group's route takes no foreign author.
    fn replacing_author(outbound: &Outbound, envelope: &Envelope, group: &Group) -> Option<Address> {
        if outbound.router().takes_foreign_authors(&group.destination) {
            return None;
        }
        let forwarder = group.forwarded_by.as_ref().and_then(|address| address.parse().ok());
        forwarder
            .or_else(|| envelope.groups.as_ref()?.passed.last().cloned())
            .or_else(|| envelope.return_path.as_ref().or(envelope.sender.as_ref())?.address())
    }

    /// Delivers to one group. A changed header is built only now, so that few are in memory at once.
    async fn deliver_group(
        &self,
        outbound: &Outbound,
        mut request: DeliveryRequest,
        changes: HeaderChanges,
        wake: Option<Wake>,
    ) -> Result<DeliveryResult, Waiting> {
        let HeaderChanges { edited, via } = changes;
        let change = async {
            if let Some(EditedHeader { forwarded_by, added_header, edits }) = edited {
                let content = request.content.edited(added_header, edits).await?;
                request.content = with_delivered_to(content, forwarded_by.as_deref());
            }
            if let Some(via) = via {
                request.content = self.with_own_author(&request.content, via).await?;
            }
            Ok(())
        };
        let changed: Result<()> = Box::pin(change).await;
        if let Err(error) = changed {
            // Meaning: the delivery will be retried.
            // Remedy: see `error`.
            tracing::warn!(%error, "cannot change the header of a redirected message");
            let refused = |_| RecipientResult::Refused(RecipientFailure::from(&error).into_temporary());
            return Ok(DeliveryResult::Attempted(
                request.transaction.recipients.iter().map(refused).collect(),
            ));
        }
        request.transaction.size_octets = request.content.octets();
        if matches!(request.destination, Destination::MailboxServer { .. }) {
            Box::pin(self.add_relay_mark(&mut request)).await;
        }
        let delivery = self.inner.destinations.deliver(outbound, &request, wake);
        delivery.instrument(span("smtp", "delivery")).await
    }

    /// Groups the recipients that can share a transaction because they have the same destination and get the
    /// same header. The size of a group is limited.
    fn groups(outbound: &Outbound, envelope: &Envelope, due: &DueRecipients) -> Vec<Group> {
        let forwarders = envelope.forwarders();
        let mut by_destination: BTreeMap<_, Vec<usize>> = BTreeMap::new();
        for at in &due.positions {
            let recipient = &envelope.recipients[*at];
            if recipient.target == DeliveryTarget::Remote && !recipient.is_final() {
                let destination = match due.servers.destination(recipient) {
                    Some(server) => server.clone(),
                    None => outbound.router().destination(recipient.address.domain()),
                };
                let forwarded_by = forwarders.get(at).map(ToString::to_string);
                let own_copy = envelope.list_copy(*at).map(|_| *at);
                let edited = envelope.edits_for(*at).map(|edits| edits.recipients.first());
                by_destination.entry((destination, forwarded_by, own_copy, edited)).or_default().push(*at);
            }
        }
        let max_recipients = outbound.config().recipients_per_transaction.max(1);
        let mut groups = Vec::new();
        for ((destination, forwarded_by, own_copy, _), all) in by_destination {
            let parts = all.chunks(max_recipients);
            groups.extend(parts.map(|part| Group {
                destination: destination.clone(),
                forwarded_by: forwarded_by.clone(),
                copy: own_copy.and_then(|at| envelope.list_copy(at)).cloned(),
                positions: part.to_vec(),
            }));
        }
        groups
    }

    /// Returns the message. For a mailing list, also returns the message in memory, so that it can be signed
    /// for each member.
    async fn content(&self, entry: &Entry, envelope: &Envelope) -> Result<(Content, Option<ListMessage>)> {
        let reader = self.open_message(entry.body).await?;
        let list_message = match envelope.list_copy(0) {
            None => None,
            Some(_) => {
                let memory = self.reserve_memory(reader.len()).await?;
                let octets = reader.read_all(0..reader.len()).await?;
                Some(ListMessage { added_header: envelope.added_header.clone(), octets, _memory: memory })
            }
        };
        let head = envelope.added_header.clone();
        let budget = self.inner.parts.budget.clone();
        Ok((Content::stored(head, reader, budget), list_message))
    }

    /// Adds the header fields that are specific to a member of a mailing list, and a DKIM signature of the
    /// list's domain that covers these fields (RFC 8058 §4).
    async fn with_copy(
        &self,
        request: DeliveryRequest,
        copy: &ListCopy,
        message: &ListMessage,
    ) -> Result<DeliveryRequest> {
        let front = format!("{}{}", copy.header, message.added_header);
        let signature = match copy.return_path.domain() {
            MailDomain::Name(name) => {
                let directory = &self.inner.parts.directory;
                let signers = &self.inner.signers;
                signatures::sign_with_fields(directory, signers, name, front, message.octets.clone()).await?
            }
            MailDomain::Literal(_) => String::new(),
        };
        let content = request.content.with_field(&format!("{signature}{}", copy.header));
        let transaction = OutgoingTransaction { size_octets: content.octets(), ..request.transaction };
        Ok(DeliveryRequest { content, transaction, ..request })
    }

    fn request(&self, claim: &Claim, envelope: &Envelope, group: Group, content: Content) -> DeliveryRequest {
        let recipient = |at: &usize| {
            let recipient = &envelope.recipients[*at];
            OutgoingRecipient {
                address: recipient.address.clone(),
                notify: recipient.notify,
                original: recipient.original.clone(),
            }
        };
        let content = with_delivered_to(content, group.forwarded_by.as_deref());
        // The mailbox server of a relay domain gets the original reverse-path, not the one for forwarding.
        let return_path = match group.destination {
            Destination::MailboxServer { .. } => None,
            _ => envelope.return_path.clone(),
        };
        let is_bulk = group.copy.is_some() || envelope.recipients.len() > BULK_RECIPIENTS;
        let return_path = group.copy.map(|copy| copy.return_path).or(return_path);
        let transaction = OutgoingTransaction {
            sender: return_path.or_else(|| envelope.sender.clone()),
            size_octets: content.octets(),
            body: envelope.body,
            smtp_utf8: envelope.smtp_utf8,
            sender_tls: envelope.sender_tls,
            return_content: envelope.return_content,
            envelope_id: envelope.envelope_id.clone(),
            recipients: group.positions.iter().map(recipient).collect(),
        };
        let queue = self.inner.parts.queue.clone();
        let claim = claim.clone();
        let claim_check = move || {
            let queue = queue.clone();
            let claim = claim.clone();
            async move { queue.is_held(&claim).await.is_ok_and(|is_held| !is_held) }.boxed()
        };
        DeliveryRequest {
            destination: group.destination,
            transaction,
            content,
            claim_check: Arc::new(claim_check),
            retry_requested: None,
            is_bulk,
        }
    }

    /// Postpones recipients without counting an attempt.
    fn postpone(&self, envelope: &mut Envelope, positions: &[usize], by: Duration) {
        let next_attempt = self.inner.parts.queue.now().plus(by);
        for at in positions {
            envelope.recipients[*at].next_attempt = next_attempt;
        }
    }

    /// Records the failure of a probe. Probes are frequent, so only a recipient's first failure of this kind is
    /// logged and counts as an attempt. Returns those first failures, which are not recorded yet.
    fn record_probe(
        &self,
        envelope: &mut Envelope,
        positions: &[usize],
        failure: &RecipientFailure,
    ) -> Vec<(usize, RecipientFailure)> {
        let mut first = Vec::new();
        for at in positions {
            let recipient = &envelope.recipients[*at];
            let attempts = recipient.attempts;
            // The number of attempts includes a wait: see `note_reason`.
            let last = recipient.last_failure.as_ref();
            if last.is_none_or(|last| last.status != failure.status || last.text.ends_with(NOT_ANSWERED)) {
                first.push((*at, failure.clone()));
            } else {
                envelope.record_failure(*at, failure.clone(), self.inner.parts.queue.now());
                envelope.recipients[*at].attempts = attempts;
            }
        }
        first
    }

    /// Records the results of a group. Returns its recipients if they wait for their destination.
    fn record_results(
        &self,
        id: QueueId,
        envelope: &mut Envelope,
        servers: &MailboxServers,
        tried: GroupResult,
    ) -> Waits {
        match tried.delivery {
            // These recipients stay due, so that each later claim of the entry tries them.
            Err(Waiting { place, reason, was_tried }) => {
                if was_tried {
                    let first = self.record_probe(envelope, &tried.positions, &reason);
                    self.record_failures(id, envelope, servers, first);
                }
                let now = self.inner.parts.queue.now();
                for at in &tried.positions {
                    let recipient = &mut envelope.recipients[*at];
                    recipient.next_attempt = recipient.next_attempt.min(now);
                }
                note_reason(envelope, &tried.positions, &reason);
                return tried.positions.iter().map(|at| (*at, place)).collect();
            }
            // If the claim is lost, the next write of the entry fails with `NotFound`.
            Ok(DeliveryResult::ClaimUnconfirmed | DeliveryResult::Busy | DeliveryResult::Paused { .. }) => {
                let soon = QUEUE_CLAIM_BACKOFF.mul_f64(0.5 + rand::random::<f64>());
                self.postpone(envelope, &tried.positions, soon);
            }
            Ok(DeliveryResult::Attempted(outcomes)) => {
                let mut refused = Vec::new();
                for (at, outcome) in tried.positions.into_iter().zip(outcomes) {
                    match outcome {
                        RecipientResult::Relayed { host, dsn, reply, tls } => {
                            let recipient = &envelope.recipients[at];
                            tracing::info!(%id, recipient = %recipient.address, host, tls, "delivered");
                            let step = steps::step("delivered")
                                .with("recipient", recipient.address.to_string())
                                .with("host", host.clone())
                                .with("tls", tls)
                                .with("reply", reply.clone())
                                .with_some("reason", servers.has_account(recipient).then_some(ON_OLD_SERVER));
                            self.trace().record(step.of(id));
                            metrics::delivered(&recipient.target);
                            if let Some(domain) = servers.relay_domain(recipient) {
                                let measure =
                                    if envelope.is_junk(domain) { Measure::Junk } else { Measure::Received };
                                self.trace().tally().count(Party::Domain(domain), measure, 1);
                            }
                            envelope.finish_recipient(at, RecipientState::Relayed { host, dsn, reply });
                        }
                        RecipientResult::Refused(refusal) => refused.push((at, refusal)),
                    }
                }
                self.record_failures(id, envelope, servers, refused);
            }
        }
        Waits::new()
    }
}

/// Adds the Delivered-To field, which reveals a loop if the message comes back to the forwarding address.
fn with_delivered_to(content: Content, forwarded_by: Option<&str>) -> Content {
    match forwarded_by {
        Some(address) => content.with_field(&format!("Delivered-To: {address}\r\n")),
        None => content,
    }
}

/// Records why recipients have to wait, so that a DSN can give the reason. Applies only to recipients that
/// have not been tried yet.
fn note_reason(envelope: &mut Envelope, positions: &[usize], reason: &RecipientFailure) {
    for at in positions {
        let recipient = &envelope.recipients[*at];
        if recipient.attempts == 0 {
            let next_attempt = recipient.next_attempt;
            envelope.record_failure(*at, reason.clone(), next_attempt);
        }
    }
}
