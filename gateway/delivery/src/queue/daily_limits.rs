//! Counts recipients at other systems against the daily limits of their routes, before their first delivery.
//! A recipient over a limit is deferred like any other temporary failure.

use std::collections::HashSet;
use std::hash::{DefaultHasher, Hash, Hasher};

use sterna_storage_mail::queue::{Claim, DailyLimit};
use sterna_storage_types::{Error, OperationId, Result};

use super::mailbox_servers::MailboxServers;
use super::worker::Worker;
use crate::deliver::envelope::{DeliveryTarget, Envelope};
use crate::deliver::routes::Route;
use crate::deliver::sending_limits::{self, LIMIT_REACHED};
use crate::deliver::{RecipientFailure, metrics};

impl Worker {
    /// Returns the recipients in `due` that the limits allow, or `None` if the claim is lost. Commits only if
    /// a limit applies to a recipient that is not counted yet.
    pub(super) async fn apply_daily_limits(
        &self,
        claim: &Claim,
        envelope: &mut Envelope,
        mut due: Vec<usize>,
        servers: &MailboxServers,
    ) -> Option<Vec<usize>> {
        let Some(routes) = &envelope.routes else { return Some(due) };
        let counted: HashSet<usize> = routes.counted.iter().map(|at| *at as usize).collect();
        let outside = due.iter().copied().filter(|at| {
            let recipient = &envelope.recipients[*at];
            let is_outside =
                recipient.target == DeliveryTarget::Remote && servers.destination(recipient).is_none();
            is_outside && !recipient.is_final() && !counted.contains(at)
        });
        let mut uncounted = routes.split(outside);
        uncounted.retain(|(route, _)| !route.counters().is_empty());
        if uncounted.is_empty() {
            return Some(due);
        }
        let id = claim.entry.id;
        let mut deferred: HashSet<usize> =
            uncounted.iter().flat_map(|(_, positions)| positions).copied().collect();
        let failure = match Box::pin(self.count(claim, envelope, &uncounted)).await {
            Ok(allowed) => {
                for at in &allowed {
                    deferred.remove(&(*at as usize));
                }
                envelope.routes.as_mut()?.counted.extend(allowed);
                if !deferred.is_empty() {
                    // Meaning: a group, an account or its filters have reached a [daily
                    // limit](docs/admin/outgoing-mail.md#daily-limits).
                    // Remedy: if the mail is wanted, raise the limit and run `sterna queue retry ID`.
                    tracing::warn!(%id, recipients = deferred.len(), "sending limit reached, recipients deferred");
                    metrics::sending_limit_reached();
                }
                RecipientFailure::temporary("4.7.1", LIMIT_REACHED, None)
            }
            Err(Error::NotFound(_)) => return None,
            Err(error) => {
                // Meaning: the storage did not answer.
                // Remedy: see the lines on storage.
                tracing::warn!(%id, %error, "cannot count recipients, remote delivery postponed");
                RecipientFailure::from(&error).into_temporary()
            }
        };
        let failures: Vec<_> =
            due.extract_if(.., |at| deferred.contains(at)).map(|at| (at, failure.clone())).collect();
        self.record_failures(id, envelope, servers, failures);
        Some(due)
    }

    /// Counts as many recipients as the limits allow, and records them in the entry. Returns their positions.
    async fn count(
        &self,
        claim: &Claim,
        envelope: &Envelope,
        uncounted: &[(&Route, Vec<usize>)],
    ) -> Result<Vec<u32>> {
        let parts = &self.inner.parts;
        let mut wanted: Vec<(Vec<DailyLimit>, &[usize])> = Vec::with_capacity(uncounted.len());
        for (route, positions) in uncounted {
            wanted.push((parts.deliverer.limits().of(&parts.directory, route).await?, positions));
        }
        // The entries of one group take turns, because many transactions at once would exceed the limit or
        // conflict with each other.
        let mut hasher = DefaultHasher::new();
        wanted.last().and_then(|(limits, _)| limits.first()).map(|limit| limit.counter).hash(&mut hasher);
        let _turn = self.inner.counting[hasher.finish() as usize % self.inner.counting.len()].lock().await;
        // Recipients that wait for the next day need no commit.
        let mut tx = parts.database.begin();
        let mut has_any = false;
        for (limits, _) in &wanted {
            has_any = has_any || sending_limits::allowed(&mut tx, limits, 1).await? > 0;
        }
        drop(tx);
        if !has_any {
            return Ok(Vec::new());
        }
        let commit = parts.database.run_once(OperationId::random(), async |tx| {
            let mut counts = Vec::with_capacity(wanted.len());
            for (limits, positions) in &wanted {
                let count = sending_limits::allowed(tx, limits, positions.len()).await?;
                if count > 0 {
                    for limit in limits {
                        limit.count_in(tx, count as u32).await?;
                    }
                }
                counts.push(count);
            }
            let mut changed = envelope.clone();
            changed
                .routes
                .iter_mut()
                .for_each(|routes| routes.counted.extend(first_of_each(uncounted, &counts)));
            parts.queue.update_in(tx, claim, &changed.payload()).await?;
            Ok(counts)
        });
        Ok(first_of_each(uncounted, &commit.await?))
    }
}

/// Returns the first positions of each route, as many as `counts` says.
fn first_of_each(routes: &[(&Route, Vec<usize>)], counts: &[usize]) -> Vec<u32> {
    let first = routes.iter().zip(counts).flat_map(|((_, positions), count)| positions.iter().take(*count));
    first.map(|at| *at as u32).collect()
}
