//! Runs the scripts for mail from a backup region, and those whose results did not fit into the queue entry
//! when it was made. Each round delivers to the recipients whose scripts have run, which frees the space of
//! their results, and then runs further scripts.

use std::collections::{BTreeSet, HashSet};

use sterna_storage_mail::queue::Claim;
use sterna_storage_types::{Address, DomainId, Error, OperationId, Result};

use super::worker::Worker;
use crate::deliver::envelope::{DeliveryTarget, Envelope};
use crate::deliver::journal::Targets;
use crate::deliver::{PreparedMessage, RecipientFailure, journal, submission_status};
use crate::scripts::FollowUp;

impl Worker {
    /// Runs the waiting scripts of the recipients in `due`, and delivers to the local recipients. Returns the
    /// remote recipients to try, with those that scripts have added, or `None` if the claim is lost.
    pub(super) async fn run_later_scripts(
        &self,
        claim: &Claim,
        envelope: &mut Envelope,
        mut due: Vec<usize>,
    ) -> Option<Vec<usize>> {
        let id = claim.entry.id;
        let mut remote = Vec::new();
        let servers = self.mailbox_servers(id, envelope).await;
        // If this fails, the first round repeats the lookups and records the failure.
        let _ = self.inner.parts.filter.skip_unscripted(envelope).await;
        loop {
            let is_remote = |at: &usize| envelope.recipients[*at].target == DeliveryTarget::Remote;
            remote.extend(due.extract_if(.., |at| is_remote(at)));
            let unfiltered: HashSet<usize> = envelope.unfiltered.iter().map(|at| *at as usize).collect();
            let (waiting, ready): (Vec<usize>, Vec<usize>) =
                due.into_iter().partition(|at| unfiltered.contains(at));
            self.deliver_local(claim, envelope, &ready, &servers).await;
            envelope.remove_used_filings();
            if waiting.is_empty() {
                return Some(remote);
            }
            let (changed, follow_ups) = match self.run_round(claim, envelope, &waiting).await {
                Ok(round) => round,
                Err(Error::NotFound(_))
                    if matches!(self.inner.parts.queue.check_claim(claim).await, Err(Error::NotFound(_))) =>
                {
                    return None;
                }
                Err(error) => {
                    // Meaning: the delivery will be retried.
                    // Remedy: see `error`.
                    tracing::warn!(%id, %error, "cannot run mail filter scripts");
                    let failure = RecipientFailure::from(&error).into_temporary();
                    let failures = waiting.into_iter().map(|at| (at, failure.clone()));
                    self.record_failures(id, envelope, &servers, failures);
                    return Some(remote);
                }
            };
            due = waiting.into_iter().chain(envelope.recipients.len()..changed.recipients.len()).collect();
            *envelope = changed;
            if !self.save_progress(claim, envelope).await {
                return None;
            }
            self.inner.parts.filter.follow_up(follow_ups).await;
        }
    }

    /// Returns the envelope after one round of scripts. Fails if no script could run.
    async fn run_round(
        &self,
        claim: &Claim,
        envelope: &Envelope,
        waiting: &[usize],
    ) -> Result<(Envelope, Vec<FollowUp>)> {
        let memory = Some(self.reserve_memory(claim.entry.body_size).await?);
        let reader = self.open_message(claim.entry.body).await?;
        let id = claim.entry.id;
        let octets = reader.read_all(0..reader.len()).await?;
        let mut message = PreparedMessage {
            id,
            envelope: envelope.clone(),
            octets,
            memory,
            sent: None,
            journal: Vec::new(),
            submission: None,
        };
        journal::note_redirects(&mut message.envelope);
        let follow_ups = Box::pin(self.inner.parts.filter.apply_later(&mut message, waiting)).await?;
        let redirects = journal::take_redirects(&mut message.envelope);
        let left: HashSet<usize> = message.envelope.unfiltered.iter().map(|at| *at as usize).collect();
        if waiting.iter().all(|at| left.contains(at)) {
            return Err(Error::Overloaded("no space or memory for the waiting scripts".into()));
        }
        if !redirects.is_empty() {
            Box::pin(self.archive_redirects(claim, &message.envelope, redirects)).await?;
        }
        Ok((message.envelope, follow_ups))
    }

    /// Queues the copies for the archives that a round's redirects lead to. The round's envelope is saved in the same
    /// transaction, so that no redirect takes effect without its copy.
    async fn archive_redirects(
        &self,
        claim: &Claim,
        envelope: &Envelope,
        redirects: BTreeSet<(DomainId, Address)>,
    ) -> Result<()> {
        let parts = &self.inner.parts;
        let now = parts.queue.now();
        let targets = Targets { redirects, envelopes: vec![envelope], ..Targets::default() };
        let copies = journal::copies_for_targets(&parts.directory, envelope, targets, now).await?;
        if copies.is_empty() {
            return Ok(());
        }
        let id = claim.entry.id;
        let archived = self.archive_entries(claim, &copies)?;
        let payload = envelope.payload();
        let queued = parts.database.run_once(OperationId::random(), async |tx| {
            parts.queue.update_in(tx, claim, &payload).await?;
            self.put_archive_entries(tx, &archived).await?;
            submission_status::update(tx, id, envelope).await
        });
        queued.await?;
        copies.iter().for_each(|copy| copy.record(self.trace(), id));
        Ok(())
    }
}
