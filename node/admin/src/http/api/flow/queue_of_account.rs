//! Puts the queued and scheduled mail of a stolen account on hold.

use std::time::Duration;

use sterna_gateway_delivery::deliver::Envelope;
use sterna_gateway_delivery::deliver::paths::DeliveryPath;
use sterna_gateway_delivery::trace::steps;
use sterna_storage_directory::{Account, Tenure};
use sterna_storage_kv::record::Record as _;
use sterna_storage_mail::queue::ListedEntry;
use sterna_storage_types::{Address, Error, Result};
use tokio::time::{Instant, sleep};

use crate::http::state::ApiState;

/// Longest wait for the attempts that are under way when their messages are put on hold.
const ATTEMPTS_TIMEOUT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(200);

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
    loop {
        let mut held = 0;
        let mut is_settled = true;
        let mut after = None;
        loop {
            let page = state.queue.list(after, usize::MAX).await?;
            let Some(last) = page.last() else { break };
            after = Some(last.entry.id);
            for listed in page {
                let Ok(envelope) = Envelope::decode(&listed.entry.payload) else { continue };
                if !is_sent_by(&envelope, account) {
                    continue;
                }
                // A worker may have claimed it since, and an attempt can add entries for the members of a group.
                is_settled &= listed.entry.held && !listed.claimed;
                let is_due = envelope.is_scheduled() && envelope.tenure == Some(Tenure::of(account));
                match hold_one(state, &listed, renewed.filter(|_| is_due)).await {
                    Ok(()) => held += 1,
                    Err(Error::NotFound(_) | Error::Invalid(_)) => {}
                    Err(error) => return Err(error),
                }
            }
        }
        if is_settled || Instant::now() >= deadline {
            return Ok(held);
        }
        sleep(POLL_INTERVAL).await;
    }
}

async fn hold_one(state: &ApiState, listed: &ListedEntry, renewed: Option<Tenure>) -> Result<()> {
    let id = listed.entry.id;
    // This also replaces a hold that would end by itself.
    state.queue.hold(id).await?;
    if !listed.entry.held {
        state.logs.recorder.record(steps::step("held").with("reason", "administrator").of(id));
    }
    if renewed.is_none() {
        return Ok(());
    }
    let renew = state.queue.rewrite(id, listed.entry.due, |payload| {
        Ok(Envelope { tenure: renewed, ..Envelope::decode(payload)? }.payload())
    });
    renew.await
}
