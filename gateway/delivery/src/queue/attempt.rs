//! One delivery attempt for one queue entry: delivers to its recipients, saves their state, queues DSNs, and
//! ends the claim.
//!
//! After a crash at any point the entry is tried again. Operation ids ensure that local copies are stored
//! only once. A group of remote recipients can get the message twice only if its delivery was in flight at
//! the crash.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::time::Duration;

use bytes::Bytes;
use sterna_gateway_net::Drain;
use sterna_gateway_net::budget::Reservation;
use sterna_storage_bodies::{BodyReader, Owner};
use sterna_storage_kv::record::Record;
use sterna_storage_mail::queue::{Claim, Entry, NextAttempt, Wake};
use sterna_storage_types::spans::{self, span};
use sterna_storage_types::{BodyId, Error, QueueId, Result, Timestamp};
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::Instant;
use tracing::Instrument;

use super::bounce::{self, StagedReport};
use super::destinations::Waits;
use super::mailbox_servers::MailboxServers;
use super::remote::DueRecipients;
use super::reresolve::RoutedRecipients;
use super::slots::Slot;
use super::worker::{QUEUE_BACKOFF, Worker};
use crate::deliver::envelope::{DeliveryTarget, Envelope, LastFailure, Recipient, RecipientState};
use crate::deliver::ruling::Ruling;
use crate::deliver::{DueCopies, EndBackoff, LocalMessage, RecipientFailure, reserve_queue_id};
use crate::deliver::{forwarding, marking, metrics, parties, quarantine, submission_status};
use crate::outbound::content::QUEUE_MEMORY_TIMEOUT;
use crate::trace::{Trace, steps};
use crate::withheld::restored::{awaits_hold, begin_hold};

/// Backoff for a queue entry that only nodes with a newer release can read. A node with the old release
/// postpones the entry by this time, and may claim and postpone it again whenever it is due. The backoff is
/// short, so that these repetitions add little delay.
const QUEUE_NEWER_BACKOFF: Duration = Duration::from_secs(60);

/// Age up to which an attempt begins without a check for a hold. The check before the final dot remains.
const QUEUE_NEW_ENTRY_AGE: Duration = Duration::from_millis(100);
/// Number of destinations in whose queues one entry waits. Its mail for further ones is retried by time.
const QUEUE_ENTRY_PLACES: usize = 100;

/// Returns whether each unreported failure is junk that is not forwarded, or junk that the server of a relay
/// domain has not taken.
fn only_junk_has_failed(envelope: &Envelope, servers: &MailboxServers) -> bool {
    let mut failed =
        envelope.recipients.iter().filter(|one| one.state == RecipientState::Failed && !one.reported);
    failed.all(|one| {
        forwarding::is_held(one) || servers.relay_domain(one).is_some_and(|domain| envelope.is_junk(domain))
    })
}

/// Returns whether mail that the server of a relay domain refuses is put on hold, in place of a DSN. A DSN must not go
/// to a forged sender or answer junk, and an account that is moving can still get the message here.
fn holds_refused(envelope: &Envelope, servers: &MailboxServers) -> bool {
    let may_report = |domain| {
        !envelope.is_junk(domain) && envelope.verdict_for(domain).is_some_and(|one| one.is_sender_confirmed)
    };
    let is_held = |one: &Recipient| {
        servers.relay_domain(one).is_some_and(|domain| servers.has_account(one) || !may_report(domain))
    };
    servers.has_any() && envelope.origin.account.is_none() && envelope.recipients.iter().any(is_held)
}

/// Ends the hold for the outside targets of an alias that has a copy in quarantine. Its release forwards the message.
fn leave_to_quarantine(envelope: &mut Envelope) {
    let is_quarantined = |one: &&Recipient| match one.target {
        DeliveryTarget::Local { account, domain } => quarantine::of(envelope, account, domain).is_some(),
        DeliveryTarget::Remote => false,
    };
    let aliases: HashSet<_> =
        envelope.recipients.iter().filter(is_quarantined).map(|one| &one.address).collect();
    let forwarded = envelope.forwarders().into_iter().filter(|(_, alias)| aliases.contains(alias));
    let positions: Vec<usize> = forwarded.map(|(at, _)| at).collect();
    for at in positions {
        if let Some(recipient) = envelope.recipients.get_mut(at) {
            recipient.reported |= forwarding::is_held(recipient);
        }
    }
}

impl Worker {
    /// Processes a claimed entry. `permit` counts it towards this node's limit on entries in progress.
    pub(super) async fn process(&self, claim: Claim, permit: OwnedSemaphorePermit, drain: &Drain) {
        let envelope = match Envelope::decode(&claim.entry.payload) {
            Ok(envelope) => envelope,
            Err(_) if Envelope::is_newer(&claim.entry.payload) => return self.leave_to_newer(&claim).await,
            Err(error) => return self.hold_unreadable(&claim, &error).await,
        };
        if claim.crashes > 0 {
            drop(permit);
            return Box::pin(self.examine(claim, envelope, drain)).await;
        }
        let taken = self.inner.slots.take(permit, envelope.payer(), claim.entry.payload.len());
        let slot = tokio::select! {
            biased;
            slot = taken => slot,
            // The claim is released with all others.
            () = drain.started() => None,
        };
        if let Some(slot) = slot {
            self.metered_attempt(claim, envelope, slot).await;
        }
    }

    /// Makes one delivery attempt at the cost of the message's payer.
    pub(super) async fn metered_attempt(&self, claim: Claim, envelope: Envelope, slot: Slot) {
        // The wait for the slot may have been long.
        let is_new = self.inner.parts.queue.now().since(claim.entry.created) < QUEUE_NEW_ENTRY_AGE;
        if !is_new && self.is_held(&claim).await {
            return self.retry_at(&claim, claim.entry.due).await;
        }
        let metered = self.inner.parts.budget.metered(envelope.payer(), self.attempt(claim, envelope, slot));
        metered.instrument(span("queue", "attempt")).await;
    }

    /// Returns whether the entry is known to have been put on hold since it was claimed.
    pub(super) async fn is_held(&self, claim: &Claim) -> bool {
        self.inner.parts.queue.is_held(claim).await.unwrap_or(false)
    }

    /// Makes one delivery attempt. Never fails: writes are retried until they succeed or the claim is lost.
    async fn attempt(&self, mut claim: Claim, mut envelope: Envelope, slot: Slot) {
        let id = claim.entry.id;
        spans::record_message(id);
        // Meaning: the message was deleted, or another node has taken it over.
        // Remedy: nothing.
        let lost = || tracing::warn!(%id, "claim on queue entry lost, attempt stopped");
        if envelope.is_scheduled() && !Box::pin(self.release(&mut claim, &mut envelope)).await {
            return;
        }
        if begin_hold(&mut envelope) {
            return self.hold(&claim, &envelope.payload(), false).await;
        }
        let retry_requested = self.retry_requested(&claim, &mut envelope);
        let routed = Box::pin(self.route_due(&claim, &mut envelope)).await;
        let Some(mut routed) = routed else { return lost() };
        Box::pin(self.apply_rules(&claim, &mut envelope, &mut routed)).await;
        let RoutedRecipients { positions, groups, servers } = routed;
        envelope.holds_on_failure |= holds_refused(&envelope, &servers);
        if !self.expand_groups(&claim, &mut envelope, groups, &servers).await {
            return lost();
        }
        self.deliver_local(&claim, &mut envelope, &positions, &servers).await;
        let allowed = self.apply_daily_limits(&claim, &mut envelope, positions, &servers).await;
        let Some(positions) = allowed else { return lost() };
        let mut due = DueRecipients { positions, retry_requested, servers };
        Box::pin(self.defer_returned(&claim.entry, &mut envelope, &mut due)).await;
        let Some(waits) = self.deliver_remote(&claim, &mut envelope, &due, slot).await else { return lost() };
        let servers = due.servers;
        self.give_up_expired(&claim, &mut envelope, &servers);
        if envelope.holds_on_failure {
            leave_to_quarantine(&mut envelope);
        }
        let is_junk = only_junk_has_failed(&envelope, &servers);
        if envelope.holds_on_failure
            && envelope.rule_copies.is_empty()
            && envelope.recipients.iter().all(Recipient::is_final)
            && envelope.reopen_unreported()
        {
            match is_junk || envelope.is_junk(envelope.body_domain) {
                // Meaning: [junk without a mailbox](docs/admin/spam-filtering.md#forwarding), or junk that
                // the server of a relay domain refuses.
                true => tracing::info!(%id, "junk not forwarded, message put on hold"),
                false => {
                    // Meaning: either the message came through a backup region, and the recipient was deleted
                    // or forwards to an address that refuses it; or mail from outside cannot be delivered to
                    // the other server that has the recipient's mailbox.
                    // Remedy: see [undeliverable messages](docs/operate/regions.md#undeliverable-messages) or
                    // [relay domains](docs/admin/gateways.md#relay-domains).
                    tracing::error!(%id, "delivery failed and the DSN is suppressed, message put on hold")
                }
            }
            return self.hold(&claim, &envelope.payload(), is_junk).await;
        }
        self.record_list_bounces(&envelope).await;
        self.end_attempt(&claim, envelope, &servers, &waits).await;
    }

    /// Runs the waiting scripts of the due recipients, and decides where the others go. Returns `None` if the
    /// claim is lost.
    async fn route_due(&self, claim: &Claim, envelope: &mut Envelope) -> Option<RoutedRecipients> {
        let due = recipients_to_try(envelope, self.inner.parts.queue.now());
        let due = Box::pin(self.follow_renames(&claim.entry, envelope, due)).await;
        let mut due = self.follow_to_old_server(claim.entry.id, envelope, due).await;
        if !envelope.unfiltered.is_empty() {
            due = Box::pin(self.run_later_scripts(claim, envelope, due)).await?;
        }
        let routed = Box::pin(self.route_recipients(&claim.entry, envelope, due)).await;
        // An account that has left the old server since the message was queued has yet to run its scripts.
        if !envelope.unfiltered.iter().any(|at| routed.positions.binary_search(&(*at as usize)).is_ok()) {
            return Some(routed);
        }
        let due = routed.positions.into_iter().chain(routed.groups.into_iter().map(|(at, _)| at)).collect();
        let due = Box::pin(self.run_later_scripts(claim, envelope, due)).await?;
        Some(Box::pin(self.route_recipients(&claim.entry, envelope, due)).await)
    }

    /// Lets the domains' rules decide about the new recipients, and queues the copies that they ask for. Removes the
    /// recipients that are then final. After an error all wait.
    async fn apply_rules(&self, claim: &Claim, envelope: &mut Envelope, routed: &mut RoutedRecipients) {
        let applied = async {
            self.rule(&claim.entry, envelope).await?;
            self.queue_rule_copies(claim, envelope).await
        };
        let applied = applied.await;
        routed.positions.retain(|at| !envelope.recipients[*at].is_final());
        routed.groups.retain(|(at, _)| !envelope.recipients[*at].is_final());
        if let Err(error) = applied {
            // Meaning: the delivery will be retried.
            // Remedy: see `error`.
            tracing::warn!(id = %claim.entry.id, %error, "cannot apply the rules of the domains");
            let failure = RecipientFailure::from(&error).into_temporary();
            let waiting = routed.positions.drain(..).chain(routed.groups.drain(..).map(|(at, _)| at));
            self.record_failures(
                claim.entry.id,
                envelope,
                &routed.servers,
                waiting.map(|at| (at, failure.clone())),
            );
        }
    }

    async fn rule(&self, entry: &Entry, envelope: &mut Envelope) -> Result<()> {
        let parts = &self.inner.parts;
        let ruling = Ruling { deliverer: &parts.deliverer, directory: &parts.directory };
        ruling.apply(entry.id, envelope, self.read_message(entry)).await
    }

    /// Returns the time at which an administrator asked for a retry, if any. Such a request makes the entry
    /// due early. A retry therefore counts as requested if the entry's due time is earlier than the
    /// `next_attempt` of every pending recipient. If the entry has waited for a destination, some recipients are due
    /// anyway, and this call makes the others due too.
    fn retry_requested(&self, claim: &Claim, envelope: &mut Envelope) -> Option<Instant> {
        let entry = &claim.entry;
        let has_waited = claim.wake == Some(Wake::Requested);
        if has_waited {
            for recipient in envelope.recipients.iter_mut().filter(|one| is_open(one)) {
                recipient.next_attempt = recipient.next_attempt.min(entry.due);
            }
        }
        let mut pending = envelope.recipients.iter().filter(|recipient| !recipient.is_final());
        let is_requested = has_waited || pending.all(|recipient| entry.due < recipient.next_attempt);
        let age = self.inner.parts.queue.now().since(entry.due);
        Instant::now().checked_sub(age).filter(|_| is_requested)
    }

    pub(super) fn trace(&self) -> &Trace {
        self.inner.parts.deliverer.trace()
    }

    /// Ends the claim on an entry that a newer release has written. A node with that release can then claim
    /// the entry.
    async fn leave_to_newer(&self, claim: &Claim) {
        let id = claim.entry.id;
        let queue = &self.inner.parts.queue;
        // Meaning: during an upgrade, a node with the old release has claimed a message that the new release
        // queued.
        // Remedy: finish the upgrade.
        tracing::warn!(%id, "queue entry was written by a newer release, leaving it to an upgraded node");
        self.retry_at(claim, queue.now().plus(QUEUE_NEWER_BACKOFF)).await;
    }

    /// Ends the claim, and makes the entry due again at `due`. The stored payload stays as it is.
    pub(super) async fn retry_at(&self, claim: &Claim, due: Timestamp) {
        let queue = &self.inner.parts.queue;
        let mut tries = EndBackoff::new(claim.entry.id, QUEUE_BACKOFF);
        loop {
            if tries.wait_unless_done(queue.reschedule(claim, due, &claim.entry.payload).await).await {
                return;
            }
        }
    }

    /// Puts an entry that cannot be decoded on hold, until an operator acts on it.
    async fn hold_unreadable(&self, claim: &Claim, error: &Error) {
        // Meaning: the queue entry is damaged.
        // Remedy: run `sterna queue cancel ID`, or install a version that can read the entry and run
        // `sterna queue release ID`.
        tracing::error!(id = %claim.entry.id, %error, "cannot decode queue entry, holding it");
        self.hold(claim, &claim.entry.payload, false).await;
    }

    /// Ends the claim and puts the entry on hold. The hold of junk expires.
    async fn hold(&self, claim: &Claim, payload: &Bytes, is_junk: bool) {
        let id = claim.entry.id;
        let queue = &self.inner.parts.queue;
        self.trace().record(steps::step("held").with("reason", "needs an administrator").of(id));
        let mut tries = EndBackoff::new(id, QUEUE_BACKOFF);
        loop {
            let hold = async {
                if is_junk {
                    return queue.hold_as_junk(claim, payload).await;
                }
                queue.hold(id).await?;
                queue.reschedule(claim, claim.entry.due, payload).await
            };
            if tries.wait_unless_done(hold.await).await {
                return;
            }
        }
    }

    pub(super) async fn deliver_local(
        &self,
        claim: &Claim,
        envelope: &mut Envelope,
        positions: &[usize],
        servers: &MailboxServers,
    ) {
        let id = claim.entry.id;
        let local = self.inner.parts.deliverer.local();
        let marked = Box::pin(self.check_and_mark(&claim.entry, envelope)).await;
        let (quotas, ready) = match Box::pin(self.unchecked_quotas(envelope, positions)).await {
            Ok(quotas) => (quotas, marked),
            Err(error) => (HashMap::new(), Err(error)),
        };
        let message = async {
            ready?;
            self.load(&claim.entry).await
        };
        let due = DueCopies { positions: positions.to_vec(), quotas };
        let failures = local.deliver(id, envelope, due, message).await;
        self.record_failures(id, envelope, servers, failures);
    }

    /// Asks the domains of the local recipients for their verdicts and marks.
    async fn check_and_mark(&self, entry: &Entry, envelope: &mut Envelope) -> Result<()> {
        self.rule(entry, envelope).await?;
        marking::mark(&self.inner.parts.directory, envelope).await
    }

    async fn load(&self, entry: &Entry) -> Result<LocalMessage> {
        let (octets, memory) = self.read_message(entry).await?;
        LocalMessage::new(octets, Some(entry), Some(memory)).await
    }

    pub(super) async fn read_message(&self, entry: &Entry) -> Result<(Bytes, Reservation)> {
        let memory = self.reserve_memory(entry.body_size).await?;
        let reader = self.open_message(entry.body).await?;
        Ok((reader.read_all(0..reader.len()).await?, memory))
    }

    /// Opens the message of an entry. A missing body is reported as `Corrupt`, because callers would take
    /// `NotFound` to mean that the recipient does not exist.
    pub(super) async fn open_message(&self, body: BodyId) -> Result<BodyReader> {
        let opened = self.inner.parts.bodies.open_body(body).await;
        opened.map_err(|error| match error {
            Error::NotFound(what) => Error::Corrupt(format!("{what} not found").into()),
            error => error,
        })
    }

    /// Reserves memory for a message that is read whole. The amount is capped at the largest possible
    /// reservation, because a message that was accepted under other settings may be larger than that maximum.
    pub(super) async fn reserve_memory(&self, octets: u64) -> Result<Reservation> {
        let budget = &self.inner.parts.budget;
        let octets = usize::try_from(octets).unwrap_or(usize::MAX);
        let mut held = budget.empty_reservation();
        let grown = held.grow_concurrently(octets, QUEUE_MEMORY_TIMEOUT).await;
        grown.map(|()| held).map_err(|error| Error::Overloaded(error.to_string().into()))
    }

    /// Records failures. The jitter of the retry time is derived from the queue id. Recipients that failed
    /// together are therefore retried together, in one transaction (RFC 5321 §4.5.4.1).
    pub(super) fn record_failures(
        &self,
        id: QueueId,
        envelope: &mut Envelope,
        servers: &MailboxServers,
        refused: impl IntoIterator<Item = (usize, RecipientFailure)>,
    ) {
        let now = self.inner.parts.queue.now();
        let jitter = f64::from(id.0[id.0.len() - 1]) / f64::from(u8::MAX);
        let refused: Vec<_> = refused.into_iter().collect();
        parties::count_failures(self.trace().tally(), envelope, &refused);
        for (at, failure) in refused {
            let recipient = &envelope.recipients[at];
            let status = &failure.status;
            let text = &failure.text;
            // Meaning: `text` is the other server's reply. If `status` begins with 4, the delivery will be
            // retried; if it begins with 5, the sender gets a bounce.
            tracing::info!(%id, recipient = %recipient.address, status, text, "not delivered");
            metrics::not_delivered(&recipient.target, failure.is_temporary);
            let next_attempt = self.schedule_for(&envelope.sender, recipient, servers).next_attempt(
                now,
                recipient.attempts + 1,
                jitter,
            );
            let retry_after = failure.is_temporary.then(|| next_attempt.since(now).as_secs().to_string());
            let step = steps::step(if failure.is_temporary { "deferred" } else { "failed" })
                .with("recipient", recipient.address.to_string())
                .with_some("host", failure.host.clone())
                .with("status", status.clone())
                .with("reply", text.clone())
                .with_some("retry_after_seconds", retry_after);
            self.trace().record(step.of(id));
            envelope.record_failure(at, failure, next_attempt);
        }
    }

    /// Fails each remaining recipient whose retry period has expired (RFC 3463 X.4.7).
    fn give_up_expired(&self, claim: &Claim, envelope: &mut Envelope, servers: &MailboxServers) {
        if !servers.is_complete() {
            return;
        }
        let now = self.inner.parts.queue.now();
        let mut expired = Vec::new();
        for at in 0..envelope.recipients.len() {
            let recipient = &mut envelope.recipients[at];
            let schedule = self.schedule_for(&envelope.sender, recipient, servers);
            if !is_open(recipient) || !schedule.is_expired(claim.entry.created, now) {
                continue;
            }
            let last = recipient.last_failure.take();
            let reason = last.as_ref().map_or("no attempt succeeded", |failure| failure.text.as_str());
            let text = format!("delivery time expired; last error: {reason}");
            recipient.last_failure = Some(LastFailure {
                at: last.as_ref().map_or_else(Timestamp::now, |failure| failure.at),
                status: "5.4.7".into(),
                text: text.clone(),
                host: last.and_then(|failure| failure.host),
            });
            let step = steps::step("expired").with("recipient", recipient.address.to_string());
            self.trace().record(step.with("reply", text).of(claim.entry.id));
            metrics::not_delivered(&recipient.target, false);
            envelope.finish_recipient(at, RecipientState::Failed);
            expired.push(at);
        }
        parties::count_expired(self.trace().tally(), envelope, &expired);
    }

    /// Saves the recipients' state and keeps the claim. Returns `false` if the claim is lost.
    pub(super) async fn save_progress(&self, claim: &Claim, envelope: &Envelope) -> bool {
        let payload = envelope.payload();
        let parts = &self.inner.parts;
        let saved = parts.database.run(async |tx| {
            parts.queue.update_in(tx, claim, &payload).await?;
            submission_status::update(tx, claim.entry.id, envelope).await
        });
        match saved.await {
            Ok(()) => true,
            Err(Error::NotFound(_)) => false,
            Err(error) => {
                // Continue, because the same state is written again at the end of the attempt.
                // Meaning: the storage did not answer; queued mail is late.
                // Remedy: see the lines on storage.
                tracing::warn!(id = %claim.entry.id, %error, "cannot save delivery state of queue entry");
                true
            }
        }
    }

    /// Queues the DSN that is due and ends the claim, in one transaction. Retries until it succeeds or the
    /// claim is lost.
    async fn end_attempt(&self, claim: &Claim, envelope: Envelope, servers: &MailboxServers, waits: &Waits) {
        let next = self.next_attempt(claim, &envelope, servers, waits);
        let age = self.inner.parts.queue.now().since(claim.entry.created);
        let due = bounce::due_reports(&envelope, &self.schedule(), age);
        let mut reported = envelope.clone();
        bounce::mark_reported(&mut reported, &due);
        // Save the recipients' state first, because creating the DSN can be slow. If another node takes over
        // the entry in that time, that node must not send the message again.
        let is_relayed = |one: &Recipient| matches!(one.state, RecipientState::Relayed { .. });
        if !due.is_empty()
            && envelope.recipients.iter().any(is_relayed)
            && !self.save_progress(claim, &envelope).await
        {
            return;
        }
        let mut tries = EndBackoff::new(claim.entry.id, QUEUE_BACKOFF);
        loop {
            let id = claim.entry.id;
            let body = claim.entry.body;
            let mut report = self.stage_report(id, Some(body), &envelope, &due).await;
            if tries.is_at_max() && matches!(report, Err(Error::Corrupt(_))) {
                // The body has stayed corrupt over many retries, so the DSN is sent without the body.
                report = self.stage_report(id, None, &envelope, &due).await;
            }
            let ended = match report {
                Ok(report) => self.commit_end(claim, &reported, next.as_ref(), report).await,
                // The domain no longer exists, so no DSN can be created, now or later.
                Err(Error::NotFound(what)) => {
                    // Meaning: the sender gets no bounce.
                    // Remedy: nothing can be done.
                    tracing::error!(id = %claim.entry.id, %what, "cannot create DSN, the domain is gone");
                    self.commit_end(claim, &reported, next.as_ref(), None).await
                }
                // As long as the DSN cannot be created, save the state without marking the recipients as
                // reported. A node that takes over the entry then sends the DSN, but does not send the
                // message again.
                Err(error) if self.save_progress(claim, &envelope).await => Err(error),
                Err(_) => return,
            };
            if tries.wait_unless_done(ended).await {
                break;
            }
        }
        for place in next.iter().flat_map(|next| &next.places) {
            self.inner.destinations.note_queued(place.destination);
        }
    }

    /// Returns when the entry is due again, or `None` if all its recipients are final and no copy is left.
    fn next_attempt(
        &self,
        claim: &Claim,
        envelope: &Envelope,
        servers: &MailboxServers,
        waits: &Waits,
    ) -> Option<NextAttempt> {
        let now = self.inner.parts.queue.now();
        if envelope.recipients.iter().any(awaits_hold) && !envelope.recipients.iter().any(is_open) {
            return Some(NextAttempt { due: now, places: Vec::new() });
        }
        let retry = now.plus(self.schedule().first_backoff);
        let late =
            Some(claim.entry.created.plus(self.schedule().report_delay_after)).filter(|late| *late > now);
        let mut places = BTreeMap::new();
        let mut times = Vec::from_iter((!envelope.rule_copies.is_empty()).then_some(retry));
        for (at, one) in envelope.recipients.iter().enumerate().filter(|(_, one)| is_open(one)) {
            let schedule = self.schedule_for(&envelope.sender, one, servers);
            match waits.get(&at) {
                None => times.push(one.next_attempt),
                Some(_) if places.len() == QUEUE_ENTRY_PLACES => times.push(retry),
                // Even without its turn, the entry is looked at for the DSN about its delay, and for a new route.
                Some(place) => {
                    places.insert(place.destination, *place);
                    times.push(now.plus(schedule.max_backoff));
                    times.extend(late);
                }
            }
            // If a directory lookup has failed, it is unknown whether the longer schedule for mailbox servers
            // applies to the recipient. The expiry time is then ignored.
            times.extend(servers.is_complete().then(|| schedule.expiry(claim.entry.created)));
        }
        Some(NextAttempt { due: times.into_iter().min()?, places: places.into_values().collect() })
    }

    async fn commit_end(
        &self,
        claim: &Claim,
        envelope: &Envelope,
        next: Option<&NextAttempt>,
        report: Option<StagedReport>,
    ) -> Result<()> {
        let parts = &self.inner.parts;
        let is_removal = next.is_none() && report.is_none() && envelope.submission.is_none();
        if is_removal && self.inner.removals.remove(&parts.queue, claim).await {
            return Ok(());
        }
        let payload = envelope.payload();
        parts
            .database
            .run(async |tx| {
                if let Some(StagedReport { entry, staged }) = &report {
                    reserve_queue_id(tx, entry).await?;
                    staged.commit_into(tx, Owner::Queue(entry.id)).await?;
                    parts.queue.put(tx, entry)?;
                }
                match next {
                    None => parts.queue.remove_in(tx, claim).await?,
                    Some(next) => parts.queue.wait_in(tx, claim, next, &payload).await?,
                }
                submission_status::update(tx, claim.entry.id, envelope).await
            })
            .await
    }
}

/// Returns whether the recipient gets further attempts.
fn is_open(recipient: &Recipient) -> bool {
    !recipient.is_final() && !awaits_hold(recipient)
}

/// Returns the recipients to try now: normally those that are due. If the entry was made due early and no
/// recipient is due yet, returns all open recipients.
fn recipients_to_try(envelope: &Envelope, now: Timestamp) -> Vec<usize> {
    let left = || (0..envelope.recipients.len()).filter(|at| is_open(&envelope.recipients[*at]));
    let due: Vec<usize> = left().filter(|at| envelope.recipients[*at].next_attempt <= now).collect();
    if due.is_empty() { left().collect() } else { due }
}
