//! Runs the syncs with LDAP directories, on their intervals and on command. The nodes share the sources by name,
//! and pass commands on through the stored status.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use metrics::{counter, describe_counter, describe_gauge, gauge};
use sterna_node_api::{SyncPreviewView, SyncSourceView};
use sterna_node_config::{Config, LdapSection, LdapSource};
use sterna_storage_auxiliary::sync_status::{SyncRun, SyncSourceStatus, SyncStore, WaitingPlan};
use sterna_storage_directory::{LinkKind, Linked, SourceAge};
use sterna_storage_kv::Watch;
use sterna_storage_kv::shards::{self, Duty, FailureLog, Shard, Shards, Work, Worker, wait_for_watch};
use sterna_storage_types::{Error, Result, Timestamp, boxed};
use tokio::sync::Mutex;

use crate::administration::Actor;
use crate::changes::{Fate, Plan};
use crate::execute::{Outcome, Provisioner};
use crate::ldap;
use crate::plan::{Action, Step};
use crate::problem::{Problem, Reason};
use crate::source::{Guard, SyncSource};
use crate::status::{
    finished_run, first_omissions, first_steps, is_scim, plan_view, problem_view, source_view, waiting_plan,
};

/// Longest time for which a node relies on its watch of a source's status.
const CHECK_INTERVAL: Duration = Duration::from_secs(30);
/// Shortest wait for a run that is not due yet. The store clock may advance in steps.
const SHORTEST_WAIT: Duration = Duration::from_millis(200);
/// Delay after an error of the store.
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// Steps, and problems, that the preview of a sync lists.
const PREVIEW_ITEMS: usize = 10_000;

const LAST_SUCCESS: &str = "sterna_sync_last_success_timestamp_seconds";
const FAILED: &str = "sterna_sync_failed";
const WAITING: &str = "sterna_sync_waiting";
const PROBLEMS: &str = "sterna_sync_problems";
const CHANGES: &str = "sterna_sync_changes_total";

/// Registers the descriptions of the metrics.
pub fn describe_metrics() {
    describe_gauge!(
        LAST_SUCCESS,
        "When the LDAP source was last followed, since 1970 in seconds; 0 if never"
    );
    describe_gauge!(FAILED, "1 if the last sync with the LDAP source has failed");
    describe_gauge!(WAITING, "1 if changes from the LDAP source wait for approval");
    describe_gauge!(PROBLEMS, "Problems with single entries in the last sync with the LDAP source");
    describe_counter!(CHANGES, "Changes that this node has made for the LDAP source");
}

/// Returns the LDAP directories that accounts follow.
pub fn ldap_sources(config: &Config) -> Vec<LdapSource> {
    config.login.ldap.iter().filter_map(LdapSection::source).collect()
}

/// The sources of this installation; cheap to clone.
#[derive(Clone)]
pub struct SyncService(Arc<Inner>);

struct Inner {
    provisioner: Provisioner,
    store: SyncStore,
    /// Held during a preview, which keeps a whole directory in memory.
    previewing: Mutex<()>,
}

#[boxed]
impl SyncService {
    /// Creates the service for the LDAP directories in this node's configuration.
    pub fn new(provisioner: Provisioner, store: SyncStore) -> Self {
        Self(Arc::new(Inner { provisioner, store, previewing: Mutex::default() }))
    }

    /// Returns the planner and executor for all sources.
    pub fn provisioner(&self) -> &Provisioner {
        &self.0.provisioner
    }

    /// Returns the status of all sources.
    pub fn store(&self) -> &SyncStore {
        &self.0.store
    }

    /// Lists the sources that are configured or have a status, sorted by name.
    pub async fn sources(&self) -> Result<Vec<SyncSourceView>> {
        let mut all = self.store().list().await?;
        for source in self.all_configured() {
            if all.iter().all(|status| status.name != source.sync.name) {
                all.push(SyncSourceStatus { name: source.sync.name.clone(), ..SyncSourceStatus::default() });
            }
        }
        all.sort_by(|one, other| one.name.cmp(&other.name));
        let mut views = Vec::with_capacity(all.len());
        for status in all {
            views.push(self.view(status).await?);
        }
        Ok(views)
    }

    /// Returns one source. Fails with `NotFound` if there is none.
    pub async fn source(&self, name: &str) -> Result<SyncSourceView> {
        self.view(self.status(name).await?).await
    }

    /// Returns whether the groups of a source accept anyone only because an earlier release has begun it.
    /// `has_scim_setting` says whether `scim.group_senders` is set.
    pub async fn keeps_groups_open(&self, name: &str, has_scim_setting: bool) -> Result<bool> {
        let lacks_setting = match self.configured(name) {
            Ok(ldap) => ldap.sync.group_senders.is_none(),
            Err(_) => is_scim(name) && !has_scim_setting,
        };
        Ok(lacks_setting && self.provisioner().directory().source_age(name).await? == SourceAge::Earlier)
    }

    /// Asks for a run, which starts within a second.
    pub async fn request_run(&self, name: &str) -> Result<SyncSourceView> {
        self.configured(name)?;
        self.view(self.store().update(name, |status, _| status.requested += 1).await?).await
    }

    /// Approves the waiting plan of an LDAP source. Fails with `Changed` unless it has this id. The next run
    /// applies its plan only if that plan is the same.
    pub async fn approve(&self, name: &str, plan: &str) -> Result<SyncSourceView> {
        self.status(name).await?;
        let approve = self.store().update(name, |status, _| {
            if status.waiting.take_if(|waiting| waiting.id == plan).is_some() {
                status.approved = Some(plan.to_owned());
                status.requested += 1;
            }
        });
        let status = approve.await?;
        let is_other = status.waiting.is_some() || (status.approved.as_deref() != Some(plan));
        match is_other {
            true => Err(Error::Changed("the plan that waits for approval".into())),
            false => self.view(status).await,
        }
    }

    /// Releases all accounts and groups of an LDAP source, and deletes its status.
    pub async fn forget(&self, name: &str) -> Result<()> {
        self.status(name).await?;
        if is_scim(name) {
            return Err(Error::Invalid(format!("{name} is not an LDAP source").into()));
        }
        self.provisioner().directory().release_source(name).await?;
        self.store().forget(name).await
    }

    /// Returns what a run would do now. Fails with `Overloaded` while this node makes another preview.
    pub async fn preview(&self, name: &str) -> Result<SyncPreviewView> {
        let ldap = self.configured(name)?;
        let Ok(_previewing) = self.0.previewing.try_lock() else {
            return Err(Error::Overloaded("another preview is being made".into()));
        };
        let Review { plan, summary, needs_approval } =
            self.plan(&ldap).await.map_err(|reason| Error::Invalid(reason.into()))?;
        let problems = plan.concerns.iter().chain(&plan.problems).chain(&plan.left_out);
        Ok(SyncPreviewView {
            needs_approval,
            problems: problems.take(PREVIEW_ITEMS).map(problem_view).collect(),
            plan: plan_view(WaitingPlan { steps: first_steps(&plan.steps(), PREVIEW_ITEMS), ..summary }),
        })
    }

    /// Returns a worker for each source. It runs the syncs if this node owns the source's shard, and publishes their
    /// status as metrics in any case.
    pub fn workers(&self, sources: Vec<LdapSource>) -> Vec<Worker> {
        let of_source = |source| {
            let schedule = Schedule { service: self.clone(), source, changed: None };
            Worker::new("directory_sync", CHECK_INTERVAL, Box::new(schedule))
                .on_duty(Duty::DirectorySync)
                .retrying_after(RETRY_DELAY)
                .on_failure(FailureLog::Debug("cannot read or write the status of a sync, will retry"))
        };
        sources.into_iter().map(of_source).collect()
    }

    fn all_configured(&self) -> Vec<LdapSource> {
        ldap_sources(&self.provisioner().administration.config.current())
    }

    fn configured(&self, name: &str) -> Result<LdapSource> {
        let source = self.all_configured().into_iter().find(|source| source.sync.name == name);
        source.ok_or_else(|| Error::NotFound(format!("LDAP source {name}").into()))
    }

    async fn status(&self, name: &str) -> Result<SyncSourceStatus> {
        match self.store().find(name).await? {
            Some(status) => Ok(status),
            None => self
                .configured(name)
                .map(|_| SyncSourceStatus { name: name.into(), ..SyncSourceStatus::default() }),
        }
    }

    async fn view(&self, status: SyncSourceStatus) -> Result<SyncSourceView> {
        let directory = self.provisioner().directory();
        let mut view = source_view(status);
        view.accounts = directory.count_links(&view.name, LinkKind::Account).await?;
        view.groups = directory.count_links(&view.name, LinkKind::Group).await?;
        if let Ok(source) = self.configured(&view.name) {
            view.domains = source.connection.domains.iter().map(ToString::to_string).collect();
            view.interval_seconds = Some(source.sync.interval_seconds);
        }
        Ok(view)
    }

    /// Runs the sync if it is due on this node. Otherwise returns when it may be due, and a watch of its status.
    async fn run_if_due(
        &self,
        source: &LdapSource,
        is_owner: bool,
    ) -> Result<(shards::Outcome, Option<Watch>)> {
        let (status, changed) = self.store().watch(&source.sync.name).await?;
        publish(&status);
        let mut wait = CHECK_INTERVAL;
        if is_owner {
            let now = self.store().now().await?;
            let interval = Duration::from_secs(source.sync.interval_seconds);
            if !interval.is_zero() {
                let elapsed = status.began_in_store.map_or(interval, |began| now.since(began));
                wait = wait.min(interval.saturating_sub(elapsed));
            }
            if wait.is_zero() || status.requested > status.served {
                self.run_and_record(source, &status, now).await?;
                return Ok((shards::Outcome::MORE, None));
            }
        }
        Ok((shards::Outcome::CAUGHT_UP.next_in(wait.max(SHORTEST_WAIT)), Some(changed)))
    }

    /// Runs the sync, and stores its result. `status` was read at `now`, by the store clock.
    async fn run_and_record(
        &self,
        source: &LdapSource,
        status: &SyncSourceStatus,
        now: Timestamp,
    ) -> Result<()> {
        let name = &source.sync.name;
        let result = Box::pin(self.run_once(source, status.approved.as_deref())).await;
        let Finished { run, waiting, left_out } = match result {
            Ok(finished) => finished,
            Err(reason) => {
                // Meaning: `reason` names the cause, such as an LDAP server that does not answer.
                // Remedy: remove the cause. The next run continues where this one has stopped.
                tracing::warn!(source = name, reason, "directory sync failed");
                Finished { run: finished_run(0, &[], Some(&reason)), waiting: None, left_out: Vec::new() }
            }
        };
        Duty::DirectorySync.count_done(1);
        let finish = self.store().update(name, |stored, _| {
            stored.began_in_store = Some(now);
            stored.served = status.requested;
            stored.last_run = Some(run.clone());
            stored.left_out_count = left_out.len() as u64;
            stored.left_out = first_omissions(&left_out);
            // An approval that has arrived during the run is for the next one.
            if run.failure.is_none() && stored.approved == status.approved {
                stored.approved = None;
                stored.waiting.clone_from(&waiting);
                stored.last_success = waiting.is_none().then_some(run.at).or(stored.last_success);
            }
        });
        publish(&finish.await?);
        Ok(())
    }

    /// Makes a plan, and applies it if it is small or approved. Otherwise returns it, and only suspends leavers
    /// and finishes what an interrupted run has begun.
    async fn run_once(&self, ldap: &LdapSource, approved: Option<&str>) -> Result<Finished, String> {
        let name = &ldap.sync.name;
        let source = source_of(ldap);
        let text = |error: Error| error.to_string();
        let waits = |review: &Review| review.needs_approval && approved != Some(review.summary.id.as_str());
        let mut review = Box::pin(self.plan(ldap)).await?;
        let mut early = Outcome::default();
        if waits(&review) {
            let guard = Guard { percent: ldap.sync.max_changes_percent };
            let suspensions = review.plan.suspensions(guard, review.summary.managed, approved);
            if !suspensions.is_empty() {
                early = self
                    .provisioner()
                    .execute(Actor::AdminToken, &source, suspensions)
                    .await
                    .map_err(text)?;
                // The plan that waits must be the one that the next run makes.
                review = Box::pin(self.plan(ldap)).await?;
            }
        }
        let waiting = waits(&review).then_some(review.summary);
        let mut plan = review.plan;
        let left_out = std::mem::take(&mut plan.left_out);
        let mut problems = [early.failed, std::mem::take(&mut plan.problems)].concat();
        if let Some(WaitingPlan { changed: accounts, id, .. }) = &waiting {
            // Meaning: the run would change too many accounts.
            // Remedy: check the plan with `sterna sync status`, then approve it or correct the directory.
            tracing::warn!(source = name, accounts, plan = id, "directory sync waits for approval");
            problems = [std::mem::take(&mut plan.concerns), problems].concat();
            plan = plan.interrupted_part();
        }
        let outcome = self.provisioner().execute(Actor::AdminToken, &source, plan).await.map_err(text)?;
        problems.extend(outcome.failed);
        let changes = early.done.len() + outcome.done.len();
        counter!(CHANGES, "source" => name.clone()).increment(changes as u64);
        if changes > 0 {
            // Meaning: a [sync](docs/admin/directories.md#directory-sync) has changed something.
            tracing::info!(source = name, changes, problems = problems.len(), "directory sync complete");
        }
        Ok(Finished { run: finished_run(changes, &problems, None), waiting, left_out })
    }

    /// Reads the LDAP directory, makes the plan, and decides whether it needs approval.
    async fn plan(&self, ldap: &LdapSource) -> Result<Review, String> {
        let text = |error: Error| error.to_string();
        let source = source_of(ldap);
        let directory = self.provisioner().directory();
        let mut wanted = Box::pin(ldap::read(ldap)).await?;
        let groups = directory.count_links(&source.name, LinkKind::Group).await.map_err(text)?;
        if ldap.sync.groups && !wanted.has_all_groups && groups > 0 {
            wanted.problems.push(Reason::NoGroups.of(&ldap.sync.group_base, ""));
        }
        let mut plan = self.provisioner().plan(&source, wanted).await.map_err(text)?;
        let managed = directory.count_links(&source.name, LinkKind::Account).await.map_err(text)?;
        let administrators = Box::pin(self.changed_administrators(&source, &plan)).await.map_err(text)?;
        plan.concerns.extend(administrators);
        let summary = waiting_plan(plan.id(), plan.changed_accounts(), managed, &plan.steps());
        let guard = Guard { percent: ldap.sync.max_changes_percent };
        let is_small = guard.allows(summary.changed, managed) && guard.allows(plan.changed_groups(), groups);
        Ok(Review { needs_approval: !is_small || !plan.concerns.is_empty(), plan, summary })
    }

    /// Returns a concern for each account that the plan adopts, renames, suspends or resumes, and that administers
    /// the server or a domain that is not the source's.
    async fn changed_administrators(&self, source: &SyncSource, plan: &Plan) -> Result<Vec<Problem>> {
        let directory = self.provisioner().directory();
        let mut own = BTreeSet::new();
        for name in &source.domains {
            own.extend(directory.domain(name).await?.map(|domain| domain.id));
        }
        let is_weighty = |step: &Step| {
            matches!(step.action, Action::Adopt | Action::Rename | Action::Suspend | Action::Resume)
        };
        let mut concerns = Vec::new();
        for change in &plan.changes {
            if let (Fate::Kept, Linked::Account(account)) = (change.fate, change.edit.link.object)
                && change.steps.iter().any(is_weighty)
            {
                let role = directory.covering_role(account).await?;
                if role.server || !role.domains.is_subset(&own) {
                    concerns.push(Reason::Administrator.of(&change.label, &change.address));
                }
            }
        }
        Ok(concerns)
    }
}

/// A plan for an LDAP source, with what an administrator needs to judge it.
struct Review {
    plan: Plan,
    summary: WaitingPlan,
    needs_approval: bool,
}

/// The result of a run.
struct Finished {
    run: SyncRun,
    waiting: Option<WaitingPlan>,
    left_out: Vec<Problem>,
}

fn source_of(ldap: &LdapSource) -> SyncSource {
    SyncSource {
        name: ldap.sync.name.clone(),
        domains: ldap.connection.domains.clone(),
        creates_inactive: false,
        group_senders: ldap.sync.group_senders,
        reserved_names: ldap.sync.reserved_names.clone(),
        revokes: true,
    }
}

/// The rounds of one source.
struct Schedule {
    service: SyncService,
    source: LdapSource,
    /// Fires when the source's status changes.
    changed: Option<Watch>,
}

#[boxed]
impl Work for Schedule {
    async fn round(&mut self, shards: &Shards) -> Result<shards::Outcome> {
        let source = &self.source;
        let shard = Shard::of_job(&format!("directory sync {}", source.sync.name));
        let is_owner = shards.owned().contains(shard);
        let (outcome, changed) = tokio::select! {
            result = Box::pin(self.service.run_if_due(source, is_owner)) => result?,
            () = owner_changed(shards, shard, is_owner) => (shards::Outcome::MORE, None),
        };
        self.changed = changed;
        Ok(outcome)
    }

    async fn woken(&mut self) {
        wait_for_watch(self.changed.take(), RETRY_DELAY).await;
    }

    /// Voids the gauges of a source that has left the configuration, so that its alerts end.
    async fn last_round(&mut self) -> Result<()> {
        let name = &self.source.sync.name;
        if self.service.configured(name).is_err() {
            for metric in [LAST_SUCCESS, FAILED, WAITING, PROBLEMS] {
                gauge!(metric, "source" => name.clone()).set(f64::NAN);
            }
        }
        Ok(())
    }
}

/// Waits until this node has gained the shard, or has lost it if it `is_owner`.
async fn owner_changed(shards: &Shards, shard: Shard, is_owner: bool) {
    let mut owned = shards.owned();
    while owned.contains(shard) == is_owner {
        shards.changed_from(owned).await;
        owned = shards.owned();
    }
}

fn publish(status: &SyncSourceStatus) {
    let set = |name: &'static str, value: f64| gauge!(name, "source" => status.name.clone()).set(value);
    let run = status.last_run.as_ref();
    set(LAST_SUCCESS, status.last_success.map_or(0, |at| at.as_secs()) as f64);
    set(FAILED, f64::from(u8::from(run.is_some_and(|run| run.failure.is_some()))));
    set(WAITING, f64::from(u8::from(status.waiting.is_some())));
    set(PROBLEMS, run.map_or(0, |run| run.problem_count) as f64);
    counter!(CHANGES, "source" => status.name.clone()).increment(0);
}
