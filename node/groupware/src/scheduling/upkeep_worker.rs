//! The worker that visits the accounts of a company after a change of its addresses, and all accounts once a day
//! (`docs/develop/decisions.md#meeting-members`).

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use sterna_storage_directory::LogPosition;
use sterna_storage_kv::shards::{Duty, Outcome, ShardSet, Shards, Work, Worker};
use sterna_storage_types::{AccountId, DomainId, Result, boxed};
use tokio::time::Instant;

use crate::service::Groupware;

/// Longest pause between two rounds. A round in which nothing is due reads nothing.
const IDLE_PAUSE: Duration = Duration::from_secs(20);
/// Interval at which the future meetings of all accounts are compared with the directory.
const MEETING_SWEEP_INTERVAL: Duration = Duration::from_secs(24 * 60 * 60);
/// Delay of the first such comparison after a start.
const FIRST_SWEEP_DELAY: Duration = Duration::from_secs(60 * 60);
/// Lets a batch of changes end first.
const WAKE_DELAY: Duration = Duration::from_secs(2);
/// Pause of a visit after a temporary failure.
const RETRY_PAUSE: Duration = Duration::from_secs(10);
/// How many times as long as a page of accounts has taken its visit pauses before the next.
const PAUSE_FACTOR: u32 = 9;
/// Addresses of one domain in one round.
const VISITED_ADDRESSES: usize = 100;

impl Groupware {
    /// Returns the worker that lets calendars follow groups and purged accounts.
    pub fn upkeep_worker(&self) -> Worker {
        Worker::new("meeting_upkeep", IDLE_PAUSE, Box::new(Upkeep::new(self.clone())))
            .on_duty(Duty::Expiry)
            .woken_by(self.directory.subscribe())
            .with_wake_delay(WAKE_DELAY)
    }
}

/// A pass over the accounts of one domain.
struct Visit {
    /// Where the pass goes on, if one is under way.
    after: Option<String>,
    /// Whether another pass has to begin.
    is_wanted: bool,
    due: Instant,
}

/// The state of the worker.
pub(super) struct Upkeep {
    service: Groupware,
    /// The shards for which the directory's log has been read, up to `position` and `version`.
    owned: ShardSet,
    position: Option<LogPosition>,
    version: u64,
    visits: BTreeMap<DomainId, Visit>,
    sweep_from: Option<Bytes>,
    sweep_due: Instant,
}

impl Upkeep {
    pub(super) fn new(service: Groupware) -> Self {
        Self {
            service,
            owned: ShardSet::default(),
            position: None,
            version: 0,
            visits: BTreeMap::new(),
            sweep_from: None,
            sweep_due: Instant::now() + FIRST_SWEEP_DELAY,
        }
    }

    fn want(&mut self, domain: DomainId) {
        let new = Visit { after: None, is_wanted: true, due: Instant::now() };
        self.visits.entry(domain).or_insert(new).is_wanted = true;
    }

    /// Plans visits for the changed domains of these shards. With new shards it reads the whole log again, since
    /// their last owner may have left visits undone.
    async fn note_changes(&mut self, owned: ShardSet) -> Result<()> {
        let directory = self.service.directory.clone();
        if owned != self.owned {
            self.owned = owned;
            self.position = None;
            self.version = 0;
        }
        let version = directory.version();
        while version != self.version && !owned.is_empty() {
            let mut position = self.position;
            let Some(domains) = directory.changed_domains(&mut position).await? else { break };
            for domain in domains {
                if owned.has_account(AccountId(domain.0)) {
                    for related in directory.company_domains(domain).await? {
                        self.want(related.id);
                    }
                }
            }
            self.position = position;
        }
        self.version = version;
        Ok(())
    }

    /// Examines the next accounts of these shards. That finds what no entry of the log points to.
    async fn sweep(&mut self, owned: ShardSet) -> Result<()> {
        let begun = Instant::now();
        let page = self.service.directory.accounts_of_shards(owned, self.sweep_from.clone()).await?;
        let ids: Vec<AccountId> = page.accounts.iter().map(|(account, _)| account.id).collect();
        let unused = unused_among(&self.service, &ids).await;
        for (account, domain) in &page.accounts {
            if !unused.contains(&account.id) && self.service.keep_up(account, domain).await {
                self.want(domain.id);
            }
        }
        let pause = if page.next.is_some() { begun.elapsed() * PAUSE_FACTOR } else { MEETING_SWEEP_INTERVAL };
        self.sweep_due = Instant::now() + pause;
        self.sweep_from = page.next;
        Ok(())
    }
}

impl Visit {
    /// Examines the next accounts of the domain.
    async fn advance(&mut self, service: &Groupware, domain: DomainId) -> Result<()> {
        let begun = Instant::now();
        self.due = begun + RETRY_PAUSE;
        let Some(domain) = service.directory.domain_by_id(domain).await? else {
            self.after = None;
            self.is_wanted = false;
            return Ok(());
        };
        let page = service.directory.accounts(&domain.name, self.after.as_deref(), VISITED_ADDRESSES).await?;
        let ids: Vec<AccountId> = page.items.iter().map(|account| account.id).collect();
        let unused = unused_among(service, &ids).await;
        let mut has_failed = false;
        for account in &page.items {
            has_failed |= !unused.contains(&account.id) && service.keep_up(account, &domain).await;
        }
        self.is_wanted = has_failed || (self.is_wanted && self.after.is_some());
        self.after = page.next;
        let least = if has_failed { RETRY_PAUSE } else { Duration::ZERO };
        self.due = Instant::now() + least.max(begun.elapsed() * PAUSE_FACTOR);
        Ok(())
    }
}

/// Returns the accounts that need no examination. After a failure each account is examined, and meets its own error.
async fn unused_among(service: &Groupware, accounts: &[AccountId]) -> Vec<AccountId> {
    service.store.unused_among(accounts).await.unwrap_or_default()
}

#[boxed]
impl Work for Upkeep {
    /// Gives each due visit one page, so that a large domain holds up no other.
    async fn round(&mut self, shards: &Shards) -> Result<Outcome> {
        let owned = shards.owned();
        let mut result = self.note_changes(owned).await;
        for (domain, visit) in &mut self.visits {
            if visit.due <= Instant::now() {
                result = result.and(visit.advance(&self.service, *domain).await);
            }
        }
        self.visits.retain(|_, visit| visit.is_wanted || visit.after.is_some());
        if self.sweep_due <= Instant::now() {
            result = result.and(self.sweep(owned).await);
        }
        let next = self.visits.values().map(|visit| visit.due).fold(self.sweep_due, Instant::min);
        let pause = next.saturating_duration_since(Instant::now()).min(IDLE_PAUSE);
        result.map(|()| Outcome::CAUGHT_UP.next_in(pause))
    }
}
