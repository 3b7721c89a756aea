//! The daily limits of recipients at other systems, for the mail of scripts and groups, and the hourly limit of
//! an account.

use sterna_gateway_smtp::codec::SmtpAddress;
use sterna_storage_directory::Directory;
use sterna_storage_kv::Transaction;
use sterna_storage_mail::queue::{Queue, RecipientCounter, RecipientLimit, ScriptCount};
use sterna_storage_types::{AccountId, QueueId, Result, boxed};

use super::envelope::Envelope;
use super::metrics;
use super::routes::Route;
use crate::trace::{Trace, steps};

/// Failure text for a recipient that waits because a daily limit is reached.
pub const LIMIT_REACHED: &str = "the daily limit of recipients at other systems is reached";

/// Failure text for a recipient to which a script passes on the mail of others.
pub(crate) const HOURLY_LIMIT_REACHED: &str = "the hourly limit of a mail filter is reached";

/// Settings of the limits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SendingLimits {
    /// The limit for the mail that an account submits, unless the account has a limit of its own.
    pub of_account: u32,
    /// The limit for an account's scripts, unless the account has a limit of its own.
    pub of_scripts: u32,
    /// The limit for a group.
    pub of_group: u32,
    /// The hourly limit of an account whose daily limit is at most `of_account`.
    pub per_hour: u32,
}

impl Default for SendingLimits {
    /// Returns limits that are never reached.
    fn default() -> Self {
        Self { of_account: u32::MAX, of_scripts: u32::MAX, of_group: u32::MAX, per_hour: u32::MAX }
    }
}

#[boxed]
impl SendingLimits {
    /// Returns the hourly limit of an account with this daily limit, or `None` if it can never be reached.
    pub(crate) fn hourly(&self, per_day: Option<u32>) -> Option<u32> {
        let usual = u64::from(self.of_account.max(1));
        let scaled = u64::from(self.per_hour) * per_day.map_or(usual, u64::from).max(usual) / usual;
        u32::try_from(scaled).ok().filter(|max| *max < u32::MAX)
    }

    /// Returns the limits that apply to a route's recipients.
    pub async fn of(&self, directory: &Directory, route: &Route) -> Result<Vec<RecipientLimit>> {
        let counters = route.counters();
        let own = match route.account.filter(|_| !counters.is_empty()) {
            Some(account) => directory.account(account).await?.and_then(|account| account.recipients_per_day),
            None => None,
        };
        // An account that may reach more recipients than a group may do so through the groups that are
        // counted against it, so that a newsletter needs only one setting.
        let is_account_counted =
            counters.iter().any(|counter| matches!(counter, RecipientCounter::Sender(_)));
        let limit = |counter| {
            let max = match counter {
                RecipientCounter::Sender(_) => own.unwrap_or(self.of_account),
                RecipientCounter::Scripts(_) => own.unwrap_or(self.of_scripts),
                RecipientCounter::Group(_) => {
                    self.of_group.max(own.filter(|_| is_account_counted).unwrap_or(0))
                }
                RecipientCounter::Hourly(..) => self.hourly(own).unwrap_or(u32::MAX),
            };
            RecipientLimit { counter, max }
        };
        Ok(counters.iter().copied().map(limit).collect())
    }
}

/// Returns how many of `wanted` further recipients all these limits allow.
#[boxed]
pub async fn allowed(tx: &mut Transaction, limits: &[RecipientLimit], wanted: usize) -> Result<usize> {
    let mut allowed = wanted as u64;
    for limit in limits {
        allowed = allowed.min(limit.left(tx).await?);
    }
    Ok(allowed as usize)
}

/// Returns whether the active scripts of an account and of its domain have all these addresses.
pub(crate) async fn are_named(
    directory: &Directory,
    id: AccountId,
    addresses: &[&SmtpAddress],
) -> Result<bool> {
    let Some(account) = directory.account(id).await? else { return Ok(false) };
    let own = directory.active_script(id).await?;
    let of_domain = directory.domain_scripts(account.domain).await?;
    let scripts = own.as_deref().into_iter().chain(&of_domain.before).chain(&of_domain.after);
    let text: String = scripts.map(|script| script.text.to_ascii_lowercase()).collect();
    Ok(addresses.iter().all(|address| text.contains(&address.to_string().to_ascii_lowercase())))
}

/// Returns a hash of a script's target that is the same on all nodes.
pub(crate) fn target(address: &SmtpAddress) -> u64 {
    ScriptCount::digest(address.to_string().as_bytes())
}

/// Counts a submitted message against its account's hourly limit. Returns `false` if it puts the entry on hold
/// instead, which ends a claim on it.
#[boxed]
pub(crate) async fn count_or_hold(
    tx: &mut Transaction,
    queue: &Queue,
    id: QueueId,
    envelope: &Envelope,
) -> Result<bool> {
    let Some(count) = envelope.hourly else { return Ok(true) };
    if queue.count_submitted(tx, count).await? {
        return Ok(true);
    }
    let payload = Envelope { is_over_limit: true, ..envelope.clone() }.payload();
    queue.hold_submitted(tx, id, count, &payload).await.map(|()| false)
}

/// Records that an hourly limit has put an entry on hold.
pub(crate) fn record_hold(trace: &Trace, id: QueueId) {
    trace.record(steps::step("held").with("reason", "an account has exceeded its hourly limit").of(id));
    metrics::sending_limit_reached();
}
