//! Verifies backups: reads everything that they need, authenticates it, and records what is damaged.

use futures::{StreamExt, TryStreamExt, stream};
use object_store::path::Path;
use sterna_storage_bodies::objects::TransferRate;
use sterna_storage_bodies::{BodyStore, BodyStoreConfig, ObjectName};
use sterna_storage_kv::Database;
use sterna_storage_kv::damage_record::{DamageRecord, Place, ScrubKind};
use sterna_storage_types::{Error, Result, Timestamp, boxed};
use tokio::sync::Mutex;

use super::engine::BackupEngine;
use super::findings::Findings;
use super::foreign_message::is_damage;
use super::moment::Moment;
use super::plan::{Item, Plan};
use super::records::CopiedObject;
use super::run::BackupSource;
use super::sealing::BlobId;
use super::target::{BACKUP_CONCURRENCY, BackupTarget, spare_path};

/// Most objects in one step of a verification.
const STEP_ITEMS: usize = if cfg!(test) { 3 } else { 64 };
/// What a manifest or a piece is assumed to add to a step, with its spare, in octets.
const METADATA_OCTETS: u64 = 512 << 10;

/// Maximum problems that a verification of backups lists.
const BACKUP_PROBLEMS_LISTED: usize = 1000;

/// A damaged or missing object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BackupProblem {
    /// The earliest backup that needs the object.
    pub backup: Timestamp,
    /// Description of the problem, including the name of the object.
    pub what: String,
}

/// Result of a verification.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct BackupVerification {
    /// Backups verified.
    pub backups: u64,
    /// Pieces of metadata read.
    pub pieces: u64,
    /// Objects with message bodies checked.
    pub objects: u64,
    /// Total length of those objects, in octets.
    pub octets: u64,
    /// Total number of problems.
    pub problem_count: u64,
    /// The first `BACKUP_PROBLEMS_LISTED` problems.
    pub problems: Vec<BackupProblem>,
}

/// Verifies the backups in steps. Backups may be made and deleted meanwhile.
pub(super) struct Verifier {
    target: BackupTarget,
    bodies: BodyStore,
    pub(super) findings: Findings,
    rate: TransferRate,
    /// Whether a body object passes if it has the right length.
    is_quick: bool,
    /// Whether an object that gives read errors counts as damaged, provided that the target can be listed.
    pub(super) accepts_read_errors: bool,
    /// The position of the last item that was checked.
    position: Vec<u8>,
    /// The items behind it.
    plan: Option<Plan>,
    /// The bodies of the backup that was opened last.
    opened: Mutex<Option<(Moment, BodyStore)>>,
}

/// The result of one step.
pub(super) struct Step {
    /// The items, each with its problem.
    pub(super) checked: Vec<(Item, Option<Error>)>,
    pub(super) is_last: bool,
    backups: u64,
    pieces: u64,
}

#[boxed]
impl BackupTarget {
    /// Verifies all backups and restore points. Reads all metadata and all objects with message bodies. With
    /// `is_quick`, checks only the existence and length of the body objects. Calls `progress` with the number of
    /// objects checked. Damaged and missing objects get a finding, and a marker so that the next backup writes
    /// them again. Fails with `Invalid` if there is no backup.
    pub async fn verify(
        &self,
        source: &BackupSource,
        is_quick: bool,
        octets_per_second: Option<u64>,
        progress: &(dyn Fn(u64) + Send + Sync),
    ) -> Result<BackupVerification> {
        let mut verifier = Verifier { is_quick, ..Verifier::new(source, self, octets_per_second) };
        let mut report = BackupVerification::default();
        loop {
            let Step { checked, is_last, backups, pieces } = verifier.step(u64::MAX).await?;
            checked.into_iter().for_each(|(item, problem)| report.add(&item, problem));
            progress(report.objects);
            if is_last {
                let record = DamageRecord::new(source.databases.mail.clone());
                if !is_quick && let Err(error) = record.scrub_completed(ScrubKind::Backups).await {
                    tracing::debug!(%error, "cannot record the verification as a scrub");
                }
                return Ok(BackupVerification { backups, pieces, ..report });
            }
        }
    }

    /// Reads a manifest or a piece, and its spare. Sterna 1.0 has written no spares. Returns the length of the content.
    pub(super) async fn check_metadata(&self, path: &Path) -> Result<u64> {
        let content = match path.filename().and_then(BlobId::parse) {
            Some(id) => self.blob(id).await?,
            None => self.read(path).await?,
        };
        match self.read_copy(path, &spare_path(path)).await {
            Ok(_) | Err(Error::NotFound(_)) => Ok(content.len() as u64),
            Err(error) => Err(error),
        }
    }
}

impl BackupVerification {
    fn add(&mut self, item: &Item, problem: Option<Error>) {
        if let Some((_, entry)) = item.listed {
            self.objects += 1;
            self.octets += entry.octets;
        }
        self.problem_count += u64::from(problem.is_some());
        if let Some(error) = problem.filter(|_| self.problems.len() < BACKUP_PROBLEMS_LISTED) {
            self.problems.push(BackupProblem { backup: item.moment.at, what: error.to_string() });
        }
    }
}

impl Verifier {
    pub(super) fn new(source: &BackupSource, target: &BackupTarget, octets_per_second: Option<u64>) -> Self {
        Self {
            target: target.clone(),
            bodies: source.bodies.clone(),
            findings: Findings::new(&source.databases.mail, Place::Backup),
            rate: TransferRate::new(octets_per_second),
            is_quick: false,
            accepts_read_errors: false,
            position: Vec::new(),
            plan: None,
            opened: Mutex::default(),
        }
    }

    pub(super) fn position(&self) -> &[u8] {
        &self.position
    }

    /// Continues behind this position. `None` only frees the memory of the plan.
    pub(super) fn seek(&mut self, position: Option<&[u8]>) {
        if position != Some(&self.position[..]) {
            self.plan = None;
            self.position = position.unwrap_or_default().to_vec();
        }
    }

    /// Checks the next items, until they have about `most_octets`, and records the results. After an error, the next
    /// step checks the same items.
    pub(super) async fn step(&mut self, most_octets: u64) -> Result<Step> {
        loop {
            let mut plan = match self.plan.take() {
                Some(plan) => plan,
                None => {
                    Plan::read(&self.target, &self.rate, &self.position, self.accepts_read_errors).await?
                }
            };
            plan.accepts_read_errors = self.accepts_read_errors;
            if plan.backups == 0 {
                return Err(Error::Invalid("there is no backup to verify: run `sterna backup run`".into()));
            }
            let step = self.check_next(&mut plan, most_octets).await?;
            let mut doubted = std::mem::take(&mut plan.doubted);
            doubted.extend(step.checked.iter().filter(|it| it.1.is_some()).map(|(item, _)| item.moment));
            // An expiry deletes a manifest before its objects. Then only a new plan shows what is still needed.
            if !doubted.is_empty() {
                let moments = self.target.restorable_moments().await?;
                if doubted.iter().any(|moment| !moments.contains(moment)) {
                    continue;
                }
            }
            self.record(&step).await?;
            if let Some((item, _)) = step.checked.last() {
                self.position = item.position();
            }
            self.plan = (!step.is_last).then_some(plan);
            self.opened.get_mut().take_if(|_| step.is_last);
            return Ok(step);
        }
    }

    async fn check_next(&self, plan: &mut Plan, most_octets: u64) -> Result<Step> {
        let mut items = Vec::new();
        let mut octets = 0;
        let mut is_last = false;
        while items.len() < STEP_ITEMS && octets < most_octets && !is_last {
            let item = plan.next().await?;
            is_last = item.is_none();
            octets += item.as_ref().and_then(|item| item.listed).map_or(METADATA_OCTETS, |it| it.1.octets);
            items.extend(item);
        }
        let checks = items.into_iter().map(|item| async move {
            match Box::pin(self.check(&item)).await {
                Err(error) if !is_damage(&error) && !self.accepts_read_errors => Err(error),
                outcome => Ok((item, outcome.err())),
            }
        });
        let checked = stream::iter(checks).buffered(BACKUP_CONCURRENCY).try_collect().await?;
        Ok(Step { checked, is_last, backups: plan.backups, pieces: plan.pieces })
    }

    async fn record(&self, step: &Step) -> Result<()> {
        let reported = self.findings.paths().await?;
        for (Item { path, listed, .. }, problem) in &step.checked {
            if let Some(error) = problem {
                // A backup would fail on a marked object that it cannot read.
                if is_damage(error) {
                    self.target.mark_damaged(path).await;
                }
                self.findings.report(path, &error.to_string()).await;
            } else if reported.contains(path) && !(self.is_quick && listed.is_some()) {
                self.findings.resolve(path).await;
            }
        }
        Ok(())
    }

    async fn check(&self, item: &Item) -> Result<()> {
        // The read errors of one object must not open the circuit breaker for the others, or for backups.
        let target = self.target.with_own_client();
        let Some((name, entry)) = item.listed else {
            let octets = target.check_metadata(&item.path).await?;
            self.rate.wait_for(2 * octets).await;
            return Ok(());
        };
        if self.is_quick && !entry.is_damaged() && target.objects.size(name).await? == Some(entry.octets) {
            return Ok(());
        }
        self.check_object(&target, name, entry, item.moment).await
    }

    async fn check_object(
        &self,
        target: &BackupTarget,
        name: ObjectName,
        entry: CopiedObject,
        moment: Moment,
    ) -> Result<()> {
        let health = self.bodies.authenticate(&target.objects, name, &self.rate).await?;
        if health.damage.is_none() && *health.hash.as_bytes() == entry.hash {
            return Ok(());
        }
        // The server may have erased a key or have another one, and the object may have been repaired since it was
        // listed. So the keys in the backup decide.
        let what = match self.bodies_of(moment).await {
            Ok(bodies) => {
                bodies.authenticate(&target.objects, name, &self.rate).await?.damage.map(|it| it.what)
            }
            Err(error @ Error::Unavailable(_)) => return Err(error),
            Err(_) => Some(health.damage.map_or("it does not match its checksum".into(), |it| it.what)),
        };
        what.map_or(Ok(()), |what| Err(Error::Corrupt(format!("object {}: {what}", name.path()).into())))
    }

    async fn bodies_of(&self, moment: Moment) -> Result<BodyStore> {
        let mut opened = self.opened.lock().await;
        if let Some((_, bodies)) = opened.as_ref().filter(|(known, _)| *known == moment) {
            return Ok(bodies.clone());
        }
        let target = self.target.with_spares();
        let manifest = target.manifest_of(moment).await?;
        let db = Database::new(BackupEngine::open(&target, manifest.mail, &manifest.layers).await?);
        let bodies = BodyStore::open_copy(db, target.bucket, target.cluster_key, BodyStoreConfig::default());
        Ok(opened.insert((moment, bodies.await?)).1.clone())
    }
}
