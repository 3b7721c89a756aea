//! Puts the queued and scheduled mail of a stolen account on hold.

use std::collections::HashSet;
use std::time::Duration;

use sterna_gateway_delivery::deliver::Envelope;
use sterna_gateway_delivery::deliver::paths::DeliveryPath;
use sterna_gateway_delivery::trace::steps;
use sterna_storage_directory::{Account, Tenure};
use sterna_storage_kv::record::Record as _;
use sterna_storage_mail::queue::ListedEntry;
use sterna_storage_types::{AccountId, Address, Error, QueueId, Result};
use tokio::time::{Instant, sleep};

use super::queue_scope::is_archive_copy;
use crate::http::state::ApiState;

/// Longest wait for the attempts that are under way when their messages are put on hold.
const ATTEMPTS_TIMEOUT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// Longest time that is expected between the making of an entry's id and its commit, including the skew of clocks.
const ID_AGE: Duration = Duration::from_secs(10 * 60);
/// Maximum readings of the queue in a row. Entries on hold add no others, so each reading leaves only deeper groups.
/// What is still new after so many is mail that keeps arriving from others.
const HOLD_READINGS: usize = 20;

/// Returns the account that has sent a message, whatever sender it names. A list's copies name its owners.
pub(super) fn sender_of(envelope: &Envelope) -> Option<AccountId> {
    let path = envelope.routes.as_ref().map(|routes| routes.usual.path);
    let is_of_server = matches!(path, Some(DeliveryPath::Notice | DeliveryPath::Journal));
    let is_submitted = !is_of_server && !is_archive_copy(envelope);
    // What its filter has only passed on is the mail of another.
    let is_own = |account: &AccountId| is_submitted && envelope.origin.account == Some(*account);
    envelope.sending_account().filter(|account| envelope.is_over_limit || is_own(account))
}

/// Returns whether a recipient still waits for a message that the account has sent, or that it sends on.
fn is_sent_by(envelope: &Envelope, account: &Account) -> bool {
    let targets = || account.forward.iter().chain(&account.review.forward);
    let is_target = |address: Address| targets().any(|target| target.lookup_key() == address.lookup_key());
    (0..envelope.recipients.len()).filter(|at| !envelope.recipients[*at].is_final()).any(|at| {
        let route = envelope.routes.as_ref().map(|routes| routes.of(at));
        if route.is_some_and(|route| matches!(route.path, DeliveryPath::Notice | DeliveryPath::Journal)) {
            return false;
        }
        envelope.origin.account == Some(account.id)
            || route.is_some_and(|route| route.account == Some(account.id))
            // The envelope names only the first address on the way, which may be an alias or a group.
            || (envelope.forwarded_by(at).is_some() && envelope.recipients[at].address.address().is_some_and(is_target))
    })
}

/// Holds the mail of `account`, waits for the attempts that are under way, and returns the number of messages on hold.
/// Messages that the account has scheduled in its tenure get `renewed`, so that they are sent if they are released.
pub(in crate::http::api) async fn hold(
    state: &ApiState,
    account: &Account,
    renewed: Option<Tenure>,
) -> Result<u64> {
    let deadline = Instant::now() + ATTEMPTS_TIMEOUT;
    let recent = QueueId::new(state.queue.now().minus(ID_AGE));
    let mut seen = HashSet::new();
    let mut held = 0;
    // The queue has no index by account, so all of it is read, but only once.
    let mut after = None;
    loop {
        let mut found = Vec::new();
        // Until it is on hold, an entry can add others, as for the members of a group.
        for _ in 0..HOLD_READINGS {
            let new = hold_new(state, account, after, &mut seen).await?;
            let is_first = after.replace(recent).is_none();
            if new.is_empty() && !is_first {
                break;
            }
            found.extend(new);
        }
        for id in &found {
            let settle = async {
                let mut listed = state.queue.entry(*id).await?;
                while listed.claimed && Instant::now() < deadline {
                    sleep(POLL_INTERVAL).await;
                    listed = state.queue.entry(*id).await?;
                }
                let envelope = Envelope::decode(&listed.entry.payload)?;
                held += u64::from(is_sent_by(&envelope, account));
                if renewed.is_none()
                    || !envelope.is_scheduled()
                    || envelope.tenure != Some(Tenure::of(account))
                {
                    return Ok(());
                }
                let renew = state.queue.rewrite(*id, listed.entry.due, |payload| {
                    Ok(Envelope { tenure: renewed, ..Envelope::decode(payload)? }.payload())
                });
                renew.await
            };
            ignore_gone(settle.await)?;
        }
        // An attempt that has just ended may have run a script that sends mail.
        if found.is_empty() || Instant::now() >= deadline {
            return Ok(held);
        }
    }
}

/// Holds the account's entries after `after` that are not in `seen`, and returns them.
async fn hold_new(
    state: &ApiState,
    account: &Account,
    mut after: Option<QueueId>,
    seen: &mut HashSet<QueueId>,
) -> Result<Vec<QueueId>> {
    let mut found = Vec::new();
    loop {
        let page = state.queue.list(after, usize::MAX).await?;
        let Some(last) = page.last() else { return Ok(found) };
        after = Some(last.entry.id);
        for ListedEntry { entry, .. } in page {
            let is_own =
                Envelope::decode(&entry.payload).is_ok_and(|envelope| is_sent_by(&envelope, account));
            if is_own && seen.insert(entry.id) {
                // This also replaces a hold that would end by itself.
                let hold = state.queue.hold(entry.id).await;
                if hold.is_ok() && !entry.held {
                    state
                        .logs
                        .recorder
                        .record(steps::step("held").with("reason", "administrator").of(entry.id));
                }
                ignore_gone(hold)?;
                found.push(entry.id);
            }
        }
    }
}

/// Ignores that an entry has been delivered, or still is being delivered.
fn ignore_gone(result: Result<()>) -> Result<()> {
    match result {
        Err(Error::NotFound(_) | Error::Invalid(_)) => Ok(()),
        result => result,
    }
}
