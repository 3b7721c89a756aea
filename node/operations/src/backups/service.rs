//! Makes backups of a running installation, lists and verifies them, and restores accounts from them.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use sterna_gateway_delivery::deliver::journal::is_archive_copy;
use sterna_node_cluster::stores::Stores;
use sterna_node_config::{BackupSection, BackupStore, LiveConfig, body_storage};
use sterna_storage_bodies::objects::ObjectSource;
use sterna_storage_kv::damage_record::{DamageRecord, FINDINGS_PER_PLACE, Place};
use sterna_storage_kv::shards::ShardSet;
use sterna_storage_kv::{Watch, data_loss, in_background};
use sterna_storage_transfer::ALL_TABLES;
use sterna_storage_transfer::backup::{
    AccountRestore, BACKUP_DAYS_BESIDE_BODIES, BackupLease, BackupProblem, BackupProgress, BackupRequest,
    BackupRun, BackupScrub, BackupScrubConfig, BackupSource, BackupState, BackupSummary, BackupTarget,
    BackupTaskWorker, BackupVerification, Erasures, ListedAccounts, RestoreSelection, RestoreTotals,
};
use sterna_storage_transfer::migrate::InstallationDatabases;
use sterna_storage_types::{
    AccountId, ClusterKey, CompactSort as _, DomainId, Error, Result, Timestamp, boxed,
};
use tokio::sync::{Mutex, OnceCell, watch};
use tokio::time::timeout;

use super::target::{open_other_target, open_target, with_cause};

/// How long a list of backups waits for those of the other region, which may be lost.
const OTHER_REGION_TIMEOUT: Duration = Duration::from_secs(3);

/// Backups of this installation; cheap to clone.
#[derive(Clone)]
pub struct BackupService(Arc<Inner>);

/// The result of [`BackupService::restore`].
pub struct RestoreOutcome {
    /// Time of the backup or restore point that was used.
    pub at: Timestamp,
    /// Whether a restore point was used.
    pub is_point: bool,
    /// Time of the newest restore point, if no time was asked for and it is later than the backup.
    pub later_point: Option<Timestamp>,
    /// Whether damaged metadata was read from its spare.
    pub has_used_spare: bool,
    /// Whether the backup is a snapshot of one moment.
    pub is_exact: bool,
    /// What was restored.
    pub totals: RestoreTotals,
}

/// The result of an attempt to add a restore point.
pub(super) enum PointOutcome {
    Made,
    /// This node is making a backup.
    Busy,
    /// Only a backup that reads all metadata can continue.
    NeedsBackup,
}

struct Inner {
    config: LiveConfig,
    stores: Stores,
    cluster_key: ClusterKey,
    /// Number of this node in its cluster.
    node_id: Option<u64>,
    /// Whether this process is the only one that uses the metadata.
    single_node: bool,
    /// A random number that distinguishes the tasks of this process from those of others.
    origin: u64,
    target: OnceCell<BackupTarget>,
    running: Mutex<()>,
    /// Held by a backup and by a restore point, so that a backup waits for the latter instead of failing.
    writing: Mutex<()>,
    restoring: Mutex<()>,
}

#[boxed]
impl BackupService {
    /// Creates the service. `node_id` is the number of this node in its cluster. `single_node` means that no
    /// other process uses the metadata.
    pub fn new(
        config: &LiveConfig,
        stores: Stores,
        cluster_key: ClusterKey,
        node_id: Option<u64>,
        single_node: bool,
    ) -> Self {
        Self(Arc::new(Inner {
            config: config.clone(),
            stores,
            cluster_key,
            node_id,
            single_node,
            origin: rand::random(),
            target: OnceCell::new(),
            running: Mutex::default(),
            writing: Mutex::default(),
            restoring: Mutex::default(),
        }))
    }

    pub(crate) fn settings(&self) -> BackupSection {
        self.0.config.current().backup.clone()
    }

    /// Returns the time between two automatic backups, or `None` if none are made.
    pub(crate) fn interval(&self) -> Option<Duration> {
        let seconds = self.settings().interval_seconds;
        (self.is_configured() && seconds > 0).then(|| Duration::from_secs(seconds))
    }

    /// Returns the time between two restore points, or `None` if none are made. Only automatic backups delete them.
    pub(super) fn point_interval(&self) -> Option<Duration> {
        let config = self.settings();
        let is_on = self.interval().is_some() && config.point_interval_seconds > 0 && !config.is_read_only;
        is_on.then(|| Duration::from_secs(config.point_interval_seconds))
    }

    /// Returns whether the installation has backups.
    pub fn is_configured(&self) -> bool {
        self.settings().is_enabled()
    }

    /// Returns whether the operator has confirmed a copy of the current cluster key.
    pub(crate) fn is_key_saved(&self) -> bool {
        self.settings().saved_key == Some(self.0.cluster_key.fingerprint())
    }

    /// Returns whether this node reads the metadata as well as any other: it has a replica, or no node has one.
    pub(super) fn is_near_metadata(&self) -> bool {
        let database = &self.0.stores.mail_db;
        self.0.node_id.is_none() || database.is_external() || database.local_replica().is_some()
    }

    pub(super) async fn target(&self) -> Result<&BackupTarget> {
        let open = || async {
            let config = self.0.config.current();
            let key = self.0.cluster_key.clone();
            let target = if config.backup.store == BackupStore::Bodies && !config.backup.is_read_only {
                BackupTarget::beside_bodies(self.0.stores.bodies.bucket().clone(), config.body_store(), key)
            } else {
                open_target(&config, key).await?
            };
            Ok(if self.shares_work() { target.shared_by(self.0.origin) } else { target })
        };
        self.0.target.get_or_try_init(open).await
    }

    /// Returns whether this node and others can take part in each other's backups and verifications.
    pub(super) fn shares_work(&self) -> bool {
        let config = self.settings();
        !self.0.single_node && !config.is_read_only && config.location().is_some()
    }

    /// Does the open tasks of other nodes. If there are none, returns a watch for the next ones.
    pub(super) async fn do_tasks(&self, shards: ShardSet) -> Result<Option<Watch>> {
        let watch = BackupTaskWorker::watch_if_idle(&self.0.stores.mail_db, self.0.origin).await?;
        if watch.is_none() {
            BackupTaskWorker::new(self.source(), self.target().await?).run(shards).await?;
        }
        Ok(watch)
    }

    /// Returns the objects with bodies in the backup target.
    pub async fn objects(&self) -> Result<Arc<dyn ObjectSource>> {
        Ok(self.target().await?.object_source())
    }

    fn octets_per_second(&self) -> Option<u64> {
        Some(self.settings().octets_per_second).filter(|octets| *octets > 0)
    }

    /// Returns the state of the last backups, which all nodes share.
    pub async fn state(&self) -> Result<BackupState> {
        BackupState::load(&self.0.stores.mail_db).await
    }

    /// See [`BackupState::age`].
    pub(crate) async fn age(&self, state: &BackupState) -> Result<Option<Duration>> {
        state.age(&self.0.stores.mail_db).await
    }

    /// Makes a backup. Fails with `Overloaded` if another backup is running. Also fails if the target is
    /// empty although it held backups before, unless `is_new_target` is set.
    ///
    /// `min_interval` is the minimum time between two backups. If less than that time has passed since the
    /// last successful backup, this function returns `None` without making a backup. This happens, for
    /// example, when another node has just made a backup.
    pub async fn run(
        &self,
        is_new_target: bool,
        min_interval: Option<Duration>,
        progress: &(dyn Fn(BackupProgress) + Send + Sync),
    ) -> Result<Option<BackupSummary>> {
        let Inner { stores, node_id, single_node, running, .. } = &*self.0;
        let config = &self.settings();
        if config.is_read_only {
            return Err(Error::Invalid("a trial copy makes no backups".into()));
        }
        self.refuse_during_restore().await?;
        let Ok(_running) = running.try_lock() else {
            return Err(Error::Overloaded("a backup is already running on this node".into()));
        };
        if let Some(node) = node_id.filter(|_| min_interval.is_none() && !self.is_near_metadata())
            && let Some(summary) =
                BackupRequest::submit(&stores.mail_db, node, is_new_target, progress).await?
        {
            return Ok(Some(summary));
        }
        let _writing = self.0.writing.lock().await;
        let lease = BackupLease::acquire(&stores.mail_db, *node_id, *single_node).await?;
        let source = self.source();
        let work = async {
            if let Some(interval) = min_interval
                && !is_interval_over(self.age(&self.state().await?).await?, interval)
            {
                return Ok(None);
            }
            let scheduled = self.scheduled_run(&source, self.target().await?);
            let run =
                BackupRun { is_new_target, is_scheduled: min_interval.is_some(), progress, ..scheduled };
            match run.run().await {
                Err(error @ Error::Unavailable(_)) => Err(with_cause(config, error).await),
                outcome => outcome.map(Some),
            }
        };
        let outcome = lease.hold(Box::pin(in_background(work))).await;
        match &outcome {
            Ok(Some(summary)) => {
                tracing::info!(?summary, "backup complete");
                // From now on, a copy of the data folder from before this backup must count as old.
                if let Err(error) = self.raise_generation().await {
                    tracing::debug!(%error, "cannot raise the generation in the backup target, will be retried");
                }
            }
            Ok(None) => {}
            Err(error) => {
                // Meaning: the bucket or folder for [backups](docs/operate/backup.md) is unavailable or full,
                // or refuses writes.
                // Remedy: see `error`. The next attempt follows after ten minutes, and continues where the
                // failed one ended.
                tracing::error!(%error, "backup failed");
                BackupState::failed(&stores.mail_db, &error.to_string()).await?;
            }
        }
        outcome
    }

    /// Adds a restore point, unless this node is making a backup. Fails with `Overloaded` if another node is.
    pub(super) async fn add_point(&self) -> Result<PointOutcome> {
        let Inner { stores, node_id, single_node, writing, .. } = &*self.0;
        let Ok(_writing) = writing.try_lock() else { return Ok(PointOutcome::Busy) };
        let source = self.source();
        let run = self.scheduled_run(&source, self.target().await?);
        let lease = BackupLease::acquire(&stores.mail_db, *node_id, *single_node).await?;
        let made = lease.hold(Box::pin(in_background(run.add_point()))).await?;
        let Some(at) = made else { return Ok(PointOutcome::NeedsBackup) };
        tracing::debug!(at = at.as_secs(), "restore point complete");
        Ok(PointOutcome::Made)
    }

    /// Deletes the outdated backups beside bodies where no new ones are made: after `backup.store` has changed, and
    /// in the other region's bucket.
    pub(super) async fn expire_former(&self) -> Result<()> {
        let Inner { config, stores, cluster_key, node_id, single_node, writing, .. } = &*self.0;
        let config = config.current();
        let own = (config.backup.store != BackupStore::Bodies).then(|| stores.bodies.bucket().clone());
        let places = Vec::from_iter(own.into_iter().chain(body_storage::open_other(&config).await?));
        for bodies in places {
            let target = BackupTarget::beside_bodies(bodies, config.body_store(), cluster_key.clone());
            if target.has_outdated(&stores.mail_db).await? {
                let _writing = writing.lock().await;
                let lease = BackupLease::acquire(&stores.mail_db, *node_id, *single_node).await?;
                lease.hold(target.delete_outdated()).await?;
            }
        }
        Ok(())
    }

    /// Notes the data losses in the target, if there are more than `noted`, and updates that number.
    pub(super) async fn note_losses(&self, noted: &mut u64) -> Result<()> {
        let db = &self.0.stores.mail_db;
        let losses = data_loss::count(&mut db.begin()).await?;
        if losses > *noted && !self.settings().is_read_only && self.target().await?.note_losses(db).await? {
            *noted = losses;
        }
        Ok(())
    }

    /// See [`BackupTarget::raise_generation`]. Does nothing except on a single server with backups of its own.
    pub async fn raise_generation(&self) -> Result<Option<u16>> {
        if !self.has_generation() {
            return Ok(None);
        }
        self.target().await?.raise_generation(&self.0.stores.mail_db).await
    }

    /// Returns whether this is a single server with backups of its own.
    pub fn has_generation(&self) -> bool {
        self.0.single_node && self.is_configured() && !self.settings().is_read_only
    }

    async fn listed_accounts(&self) -> Result<ListedAccounts<'_>> {
        let Stores { directory, mail, .. } = &self.0.stores;
        Ok(ListedAccounts { target: self.target().await?, other: None, directory, mail })
    }

    /// See [`ListedAccounts::held`]. Returns none without backups.
    pub async fn listed_holds(&self) -> Result<Vec<(AccountId, Option<DomainId>)>> {
        if !self.is_configured() {
            return Ok(Vec::new());
        }
        self.listed_accounts().await?.held().await
    }

    /// Lists new holds and erasures in the target.
    pub(super) async fn list_changes(&self) -> Result<()> {
        let Stores { mail, mail_db, .. } = &self.0.stores;
        if self.settings().is_read_only || mail.unlisted_changes(None).await?.is_empty() {
            return Ok(());
        }
        self.listed_accounts().await?.list_changes(mail_db).await
    }

    /// Applies the holds and erasures that the target lists, after a data loss. Returns the lines that name them.
    pub async fn follow_listed(&self, skips_erasures: bool) -> Result<Vec<String>> {
        if skips_erasures {
            return self.listed_accounts().await?.apply_all(Erasures::Skipped).await;
        }
        // A restore may have withdrawn erasures. Until the target knows that, none is repeated.
        self.list_changes().await?;
        let is_current = self.0.stores.mail.unlisted_changes(None).await?.is_empty();
        let last_backup = self.state().await?.last.map_or(Timestamp::from_millis(0), |last| last.at);
        let erasures = if is_current { Erasures::RepeatedAfter(last_backup) } else { Erasures::Named };
        self.listed_accounts().await?.apply_all(erasures).await
    }

    pub(super) fn source(&self) -> BackupSource {
        let Stores { mail_db, directory_db, bodies, .. } = &self.0.stores;
        let databases = InstallationDatabases { mail: mail_db.clone(), config: directory_db.clone() };
        BackupSource { databases, bodies: bodies.clone() }
    }

    fn scheduled_run<'a>(&self, source: &'a BackupSource, target: &'a BackupTarget) -> BackupRun<'a> {
        BackupRun {
            source,
            target,
            octets_per_second: self.octets_per_second(),
            keep: self.settings().keep_rule(),
            is_new_target: false,
            is_scheduled: true,
            progress: &|_| {},
        }
    }

    /// Makes the backup that a node without a replica has asked for, if there is one. Other voters can take
    /// the request during `delay`.
    pub(super) async fn serve_request(&self, delay: Duration) -> Result<()> {
        let Some(request) = BackupRequest::waiting(&self.0.stores.mail_db).await? else { return Ok(()) };
        tokio::time::sleep(delay).await;
        let (report, progress) = watch::channel(BackupProgress::Keys(0));
        let on_progress = |reached| {
            report.send_replace(reached);
        };
        let backup =
            async { self.run(request.is_new_target, None, &on_progress).await?.ok_or(Error::Closed) };
        request.serve(progress, Box::pin(backup)).await
    }

    /// Returns the name of the target and all complete backups, oldest first. Includes the other region's.
    pub async fn list(&self) -> Result<(String, Vec<(Timestamp, Result<BackupSummary>)>)> {
        let target = self.target().await?;
        let mut listed = target.list().await?;
        add_earlier(&mut listed, self.list_other().await, |(at, _)| *at);
        Ok((target.name().to_owned(), listed))
    }

    /// Returns the backups in the other region's target, or none if that does not answer.
    async fn list_other(&self) -> Vec<(Timestamp, Result<BackupSummary>)> {
        let Some(other) = self.other_target().await else { return Vec::new() };
        match timeout(OTHER_REGION_TIMEOUT, other.list()).await {
            Ok(Ok(listed)) => listed,
            _ => Vec::new(),
        }
    }

    /// Returns how long a backup stays at most, or `None` without automatic backups, which make it expire.
    pub fn longest_retention(&self) -> Option<Duration> {
        let interval = self.interval()?;
        Some(match self.settings().store {
            BackupStore::Bodies => Duration::from_hours(24) * BACKUP_DAYS_BESIDE_BODIES + interval,
            _ => self.settings().keep_rule().longest(interval),
        })
    }

    /// Returns the times of all restore points, oldest first.
    pub async fn points(&self) -> Result<Vec<Timestamp>> {
        let mut points = self.target().await?.points().await?;
        if let Some(other) = self.other_target().await
            && let Ok(Ok(more)) = timeout(OTHER_REGION_TIMEOUT, other.points()).await
        {
            add_earlier(&mut points, more, |at| *at);
        }
        Ok(points)
    }

    /// Verifies all backups, also the other region's: it is a problem if they cannot be read. With `is_quick`, message
    /// bodies are not read.
    pub async fn verify(
        &self,
        is_quick: bool,
        progress: &(dyn Fn(u64) + Send + Sync),
    ) -> Result<BackupVerification> {
        let (source, rate) = (self.source(), self.octets_per_second());
        let target = self.target().await?;
        let mut report = target.verify(&source, is_quick, rate, progress).await?;
        let of_other = async {
            let config = self.0.config.current();
            if let Some(other) = open_other_target(&config, target, self.0.cluster_key.clone()).await?
                && !other.list().await?.is_empty()
            {
                let own = report.objects;
                let progress = |objects| progress(own + objects);
                report.include(other.verify_of_other_region(&source, is_quick, rate, &progress).await?);
            }
            Ok::<(), Error>(())
        };
        let outcome = Box::pin(of_other).await;
        if let Err(error) = outcome {
            let what = format!("the backups in the other region's bucket are not verified: {error}");
            report.problem_count += 1;
            report.problems.push(BackupProblem { backup: Timestamp::now(), what });
        }
        Ok(report)
    }

    /// Returns the record of damage.
    pub(crate) fn damage_record(&self) -> DamageRecord {
        DamageRecord::new(self.0.stores.mail_db.clone())
    }

    /// Counts the findings of damage in the target that no administrator has accepted.
    pub async fn open_findings(&self) -> Result<usize> {
        let findings = self.damage_record().list(Some(Place::Backup), None, FINDINGS_PER_PLACE + 1).await?;
        Ok(findings.iter().filter(|finding| !finding.is_accepted).count())
    }

    /// See [`BackupTarget::known_damage`].
    pub async fn known_damage(&self) -> Result<HashMap<Timestamp, u64>> {
        self.target().await?.known_damage(&self.0.stores.mail_db).await
    }

    /// Does the next step of the scrub, which is kept in `scrub`. Returns whether another one should follow at once.
    /// Only repairs exclude backups. While a backup runs, they wait, and the scrub with them.
    pub(super) async fn scrub(&self, scrub: &mut Option<BackupScrub>) -> Result<bool> {
        let Inner { config, stores, node_id, single_node, writing, .. } = &*self.0;
        let config = config.current();
        if !config.scrubs_backups() {
            return Ok(false);
        }
        let scrub = match scrub {
            Some(scrub) => scrub,
            None => {
                let config = BackupScrubConfig {
                    interval: config.scrub.interval(),
                    octets_per_second: config.scrub.octets_per_second,
                    node_id: *node_id,
                    single_node: *single_node,
                };
                scrub.insert(BackupScrub::new(self.source(), self.target().await?.clone(), config))
            }
        };
        if !scrub.has_damage() {
            return Ok(scrub.step().await? || scrub.has_damage());
        }
        let Ok(_writing) = writing.try_lock() else { return Ok(false) };
        let lease = BackupLease::acquire(&stores.mail_db, *node_id, *single_node).await?;
        lease.hold(scrub.repair(self.octets_per_second())).await.map(|()| true)
    }

    /// Returns the other region's target, if it has the last backup up to `at`. It does not count while it fails.
    async fn other_target_at(&self, at: Option<Timestamp>) -> Option<BackupTarget> {
        let target = self.target().await.ok()?;
        let other = self.other_target().await?;
        other.has_later_state(target, at).await.ok()?.then_some(other)
    }

    /// Returns the other region's target, if there is one and it can be opened.
    async fn other_target(&self) -> Option<BackupTarget> {
        let target = self.target().await.ok()?;
        let config = self.0.config.current();
        open_other_target(&config, target, self.0.cluster_key.clone()).await.ok()?
    }

    /// Restores an account's missing data from the last backup or restore point at or before `at`.
    ///
    /// Without `at`, uses the newest backup: the newest restore point soon lacks what was deleted, and may hold the
    /// incomplete account of an interrupted restore.
    pub async fn restore(
        &self,
        at: Option<Timestamp>,
        selection: RestoreSelection,
        progress: &(dyn Fn(u64) + Send + Sync),
    ) -> Result<RestoreOutcome> {
        // Two concurrent restores could each add the same message.
        let _restoring = self.0.restoring.lock().await;
        let target = self.target().await?;
        let other = if at.is_some() { self.other_target_at(at).await } else { None };
        let (backup, later_point) = match at {
            Some(_) => (other.as_ref().unwrap_or(target).open(at).await?, None),
            None => target
                .open_last_backup()
                .await?
                .ok_or_else(|| Error::NotFound("a backup from that time or earlier".into()))?,
        };
        let Stores { directory, mail, bodies, spam, mail_db, directory_db, .. } = &self.0.stores;
        let databases = InstallationDatabases { mail: mail_db.clone(), config: directory_db.clone() };
        let restore = AccountRestore {
            backup: &backup,
            current_target: other.is_some().then_some(target),
            directory,
            mail,
            bodies,
            groupware: &self.0.stores.groupware(),
            spam,
            databases: &databases,
            tables: &ALL_TABLES,
            is_archived: is_archive_copy,
            progress,
        };
        let totals = backup.while_held(restore.run(&selection)).await?.map_err(|error| match error {
            Error::NotFound(what) if later_point.is_some() => {
                Error::NotFound(format!("{what} (--at can also choose a later restore point)").into())
            }
            error => error,
        })?;
        let messages: u64 = totals.folders.iter().map(|folder| folder.restored).sum();
        tracing::info!(account = %selection.address, messages, "restored from a backup");
        let has_used_spare = backup.has_used_spare();
        Ok(RestoreOutcome {
            at: backup.summary.at,
            is_point: backup.is_point,
            later_point,
            has_used_spare,
            is_exact: backup.summary.is_exact,
            totals,
        })
    }
}

/// Adds the other region's items, except those after the last own one: a former primary region may have gone on.
fn add_earlier<T>(own: &mut Vec<T>, mut other: Vec<T>, time: fn(&T) -> Timestamp) {
    let last = own.last().map(time);
    other.retain(|item| last.is_none_or(|last| time(item) < last));
    if !other.is_empty() {
        own.append(&mut other);
        own.compact_sort_by_key(time);
    }
}

/// Returns whether the last good backup is older than the interval, or has no known age.
pub(super) fn is_interval_over(age: Option<Duration>, interval: Duration) -> bool {
    age.is_none_or(|age| age >= interval)
}
