//! Counts recipients at other systems against the daily limits of their routes, before their first delivery.
//! A recipient over a limit is deferred like any other temporary failure. What scripts send also counts against
//! the hourly limit of their account.

use std::collections::HashSet;
use std::hash::{DefaultHasher, Hash, Hasher};

use serde::{Deserialize, Serialize};
use sterna_storage_mail::queue::{Claim, RecipientCounter, RecipientLimit, ScriptCount};
use sterna_storage_types::{AccountId, Error, OperationId, Result};

use super::mailbox_servers::MailboxServers;
use super::worker::Worker;
use crate::deliver::envelope::{DeliveryTarget, Envelope};
use crate::deliver::paths::{Counted, DeliveryPath};
use crate::deliver::routes::Route;
use crate::deliver::sending_limits::{self, HOURLY_LIMIT_REACHED, LIMIT_REACHED};
use crate::deliver::{RecipientFailure, metrics};

/// Failure text for a member of a group for which the sender's account pays.
const POSTER_LIMIT_REACHED: &str = "the daily limit of recipients at other systems is reached; \
    for a newsletter, name its sender with `sterna group set GROUP --add-named-sender ADDRESS`";

/// The uncounted recipients of one route, and their limits.
struct Wanted<'a> {
    positions: &'a [usize],
    limits: Vec<RecipientLimit>,
    /// The account whose scripts send to them, and its hourly limit.
    hourly: Option<(AccountId, u32)>,
    /// Whether those scripts name all these recipients, so that no sender can have chosen them.
    is_named: bool,
}

/// The result of a count.
#[derive(Default, Serialize, Deserialize)]
struct Tally {
    /// Positions of the recipients that the daily limits allow.
    counted: Vec<u32>,
    /// Those of them for which an hourly limit has put the entry on hold.
    held: Vec<usize>,
    /// Whether an hourly limit defers any of the others.
    is_deferred_for_hour: bool,
}

impl Tally {
    fn apply(&self, envelope: &mut Envelope) {
        envelope.routes.iter_mut().for_each(|routes| routes.counted.extend(&self.counted));
        envelope.is_over_limit |= !self.held.is_empty();
    }
}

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
        let is_posted = uncounted.iter().any(|(route, _)| {
            matches!(route.counters()[..], [RecipientCounter::Group(_), RecipientCounter::Sender(_)])
        });
        let daily_text = if is_posted { POSTER_LIMIT_REACHED } else { LIMIT_REACHED };
        let mut deferred: HashSet<usize> =
            uncounted.iter().flat_map(|(_, positions)| positions).copied().collect();
        let failure = match Box::pin(self.count(claim, envelope, &uncounted)).await {
            Ok(tally) => {
                for at in &tally.counted {
                    deferred.remove(&(*at as usize));
                }
                tally.apply(envelope);
                if !tally.held.is_empty() {
                    due.retain(|at| !tally.held.contains(at));
                    sending_limits::record_hold(self.trace(), id);
                }
                if !deferred.is_empty() {
                    // Meaning: a group, an account or its filters have reached a [daily
                    // limit](docs/admin/outgoing-mail.md#daily-limits).
                    // Remedy: if the mail is wanted, raise the limit and run `sterna queue retry ID`.
                    tracing::warn!(%id, recipients = deferred.len(), "sending limit reached, recipients deferred");
                    metrics::sending_limit_reached();
                }
                let text = if tally.is_deferred_for_hour { HOURLY_LIMIT_REACHED } else { daily_text };
                RecipientFailure::temporary("4.7.1", text, None)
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

    /// Returns the limits for the uncounted recipients of each route.
    async fn wanted<'a>(
        &self,
        envelope: &Envelope,
        uncounted: &'a [(&Route, Vec<usize>)],
    ) -> Result<Vec<Wanted<'a>>> {
        let parts = &self.inner.parts;
        let settings = parts.deliverer.limits();
        let mut wanted = Vec::with_capacity(uncounted.len());
        for (route, positions) in uncounted {
            let hourly = match scripts_account(envelope, route) {
                Some(id) => {
                    let own =
                        parts.directory.account(id).await?.and_then(|account| account.recipients_per_day);
                    settings.hourly(own).map(|max| (id, max))
                }
                None => None,
            };
            let addresses: Vec<_> = positions.iter().map(|at| &envelope.recipients[*at].address).collect();
            let is_named = match hourly {
                Some((account, _)) => {
                    sending_limits::are_named(&parts.directory, account, &addresses).await?
                }
                None => false,
            };
            let limits = settings.of(&parts.directory, route).await?;
            wanted.push(Wanted { positions, limits, hourly, is_named });
        }
        Ok(wanted)
    }

    /// Counts as many recipients as the limits allow, and records them in the entry.
    async fn count(
        &self,
        claim: &Claim,
        envelope: &Envelope,
        uncounted: &[(&Route, Vec<usize>)],
    ) -> Result<Tally> {
        let parts = &self.inner.parts;
        let wanted = self.wanted(envelope, uncounted).await?;
        // The entries of one group take turns, because many transactions at once would exceed the limit or
        // conflict with each other.
        let mut hasher = DefaultHasher::new();
        wanted.last().and_then(|one| one.limits.first()).map(|limit| limit.counter).hash(&mut hasher);
        let _turn = self.inner.counting[hasher.finish() as usize % self.inner.counting.len()].lock().await;
        // Recipients that wait for the next day need no commit.
        let mut tx = parts.database.begin();
        let mut has_any = false;
        for Wanted { limits, .. } in &wanted {
            has_any = has_any || sending_limits::allowed(&mut tx, limits, 1).await? > 0;
        }
        drop(tx);
        if !has_any {
            return Ok(Tally::default());
        }
        let commit = parts.database.run_once(OperationId::random(), async |tx| {
            let mut tally = Tally::default();
            for Wanted { positions, limits, hourly, is_named } in &wanted {
                let mut allowed = &positions[..sending_limits::allowed(tx, limits, positions.len()).await?];
                if let Some((account, max)) = hourly.filter(|_| !allowed.is_empty()) {
                    let targets: Vec<u64> = allowed
                        .iter()
                        .map(|at| sending_limits::target(&envelope.recipients[*at].address))
                        .collect();
                    let count = ScriptCount { account, targets: &targets, max };
                    if limits.iter().all(|limit| limit.counter != RecipientCounter::Sender(account)) {
                        let most = match envelope.answers_confirmed {
                            true => count.allow_replies(tx).await?,
                            false => count.allow_for_others(tx, *is_named).await?,
                        };
                        allowed = &allowed[..most];
                        tally.is_deferred_for_hour |= allowed.len() < targets.len();
                    } else if !parts.queue.count_or_hold(tx, claim.entry.id, count).await? {
                        tally.held.extend(allowed);
                    }
                }
                if !allowed.is_empty() {
                    for limit in limits {
                        limit.count_in(tx, allowed.len() as u32).await?;
                    }
                }
                tally.counted.extend(allowed.iter().map(|at| *at as u32));
            }
            let mut changed = envelope.clone();
            tally.apply(&mut changed);
            parts.queue.update_in(tx, claim, &changed.payload()).await?;
            Ok(tally)
        });
        commit.await
    }
}

/// Returns the account whose scripts send along a route, if its recipients count against that account's hourly limit here.
fn scripts_account(envelope: &Envelope, route: &Route) -> Option<AccountId> {
    let id = route.account?;
    // An administrator has released this message of the account already.
    let is_released = envelope.is_over_limit && route.account == envelope.sending_account();
    let is_counted = match route.path {
        // For the account's own mail, the group has counted its members.
        DeliveryPath::Members => route.counters().last() == Some(&RecipientCounter::Scripts(id)),
        path => path.counted() == Counted::Scripts,
    };
    (is_counted && !is_released).then_some(id)
}
