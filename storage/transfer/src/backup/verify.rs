//! Verifies backups: reads everything that they need, authenticates it, and records what is damaged.

use futures::{StreamExt, TryStreamExt, stream};
use object_store::path::Path;
use sterna_storage_bodies::objects::TransferRate;
use sterna_storage_bodies::{BodyStore, BodyStoreConfig, ObjectName};
use sterna_storage_kv::Database;
use sterna_storage_kv::damage_record::{DamageRecord, Place, ScrubKind};
use sterna_storage_types::{CompactSort, Error, Result, Timestamp, boxed};
use tokio::sync::Mutex;

use super::backlog::Backlog;
use super::copy_window::CopyWindow;
use super::engine::BackupEngine;
use super::findings::Findings;
use super::foreign_message::is_damage;
use super::keyless::LACKS_KEYS;
use super::moment::Moment;
use super::plan::{Item, Plan};
use super::recorded_copier::BACKUP_WHOLE_OCTETS;
use super::records::CopiedObject;
use super::run::BackupSource;
use super::sealing::BlobId;
use super::sharing::Sharing;
use super::target::{BackupTarget, spare_path};
use super::tasks::TaskKind;

/// Most objects in one step of a scrub.
const SCRUB_STEP_ITEMS: usize = if cfg!(test) { 3 } else { 64 };
/// Most objects in one step of a verification that an operator waits for.
const STEP_ITEMS: usize = 8192;
/// Octets after which such a step ends, and reports its progress. With a rate limit, it ends after ten seconds.
const STEP_OCTETS: u64 = 4 << 30;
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
    /// Manifests and pieces without a spare, as Sterna 1.0 writes them.
    pub missing_spares: u64,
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
    window: CopyWindow,
    /// `None` if this node reads all objects.
    sharing: Option<Sharing>,
    step_items: usize,
    /// Whether a body object passes if it has the right length.
    is_quick: bool,
    /// Whether problems get findings and markers.
    records_damage: bool,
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
    /// The items, in the order of their positions.
    pub(super) checked: Vec<Checked>,
    pub(super) is_last: bool,
    /// Whether objects were left out, because what lists them gives read errors.
    pub(super) has_gaps: bool,
    backups: u64,
}

/// An item that was read.
pub(super) struct Checked {
    pub(super) item: Item,
    pub(super) problem: Option<Error>,
    pub(super) lacks_spare: bool,
}

/// A manifest or a piece that is sound.
pub(super) struct SoundMetadata {
    /// Length of its content.
    octets: u64,
    lacks_spare: bool,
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
        let mut verifier = Verifier {
            is_quick,
            window: CopyWindow::new(),
            step_items: STEP_ITEMS,
            ..Verifier::new(source, self, octets_per_second)
        };
        let rate = verifier.rate.clone();
        let step_octets = rate.octets_per_second().map_or(STEP_OCTETS, |limit| limit.saturating_mul(10));
        verifier.sharing =
            (!is_quick).then(|| Sharing::new(&source.databases.mail, self, TaskKind::Check, rate));
        let mut report = BackupVerification::default();
        loop {
            let Step { checked, is_last, backups, .. } = verifier.step(step_octets.min(STEP_OCTETS)).await?;
            checked.into_iter().for_each(|checked| report.add(checked));
            progress(report.objects);
            if is_last {
                let record = DamageRecord::new(source.databases.mail.clone());
                if !is_quick && let Err(error) = record.scrub_completed(ScrubKind::Backups).await {
                    tracing::debug!(%error, "cannot record the verification as a scrub");
                }
                if !is_quick {
                    for backup in Box::pin(self.report_keyless(&source.databases.mail)).await? {
                        report.problem_count += 1;
                        report.problems.push(BackupProblem { backup, what: LACKS_KEYS.to_owned() });
                    }
                }
                return Ok(BackupVerification { backups, ..report });
            }
        }
    }

    /// Verifies the backups beside the other region's bodies. Records no damage, because no backup of this region could
    /// repair it.
    pub async fn verify_of_other_region(
        &self,
        source: &BackupSource,
        is_quick: bool,
        octets_per_second: Option<u64>,
        progress: &(dyn Fn(u64) + Send + Sync),
    ) -> Result<BackupVerification> {
        let mut verifier =
            Verifier { is_quick, records_damage: false, ..Verifier::new(source, self, octets_per_second) };
        let mut report = BackupVerification::default();
        loop {
            let Step { checked, is_last, backups, .. } = verifier.step(STEP_OCTETS).await?;
            checked.into_iter().for_each(|checked| report.add(checked));
            progress(report.objects);
            if is_last {
                for problem in &mut report.problems {
                    problem.what = format!("in the other region's bucket: {}", problem.what);
                }
                return Ok(BackupVerification { backups, ..report });
            }
        }
    }

    /// Reads a manifest or a piece, and its spare. Sterna 1.0 has written no spares.
    pub(super) async fn check_metadata(&self, path: &Path) -> Result<SoundMetadata> {
        let content = match path.filename().and_then(BlobId::parse) {
            Some(id) => self.blob(id).await?,
            None => self.read(path).await?,
        };
        let octets = content.len() as u64;
        drop(content);
        match self.read_copy(path, &spare_path(path)).await {
            spare @ (Ok(_) | Err(Error::NotFound(_))) => {
                Ok(SoundMetadata { octets, lacks_spare: spare.is_err() })
            }
            Err(error) => Err(error),
        }
    }
}

impl BackupVerification {
    /// Adds the result of another target.
    pub fn include(&mut self, other: Self) {
        self.backups += other.backups;
        self.pieces += other.pieces;
        self.objects += other.objects;
        self.octets += other.octets;
        self.missing_spares += other.missing_spares;
        self.problem_count += other.problem_count;
        self.problems.extend(other.problems);
        self.problems.truncate(BACKUP_PROBLEMS_LISTED);
    }

    fn add(&mut self, Checked { item, problem, lacks_spare }: Checked) {
        self.pieces += u64::from(item.is_piece);
        self.missing_spares += u64::from(lacks_spare);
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
    /// Creates the verifier of a scrub.
    pub(super) fn new(source: &BackupSource, target: &BackupTarget, octets_per_second: Option<u64>) -> Self {
        Self {
            target: target.clone(),
            bodies: source.bodies.clone(),
            findings: Findings::new(&source.databases.mail, Place::Backup),
            rate: TransferRate::new(octets_per_second),
            window: CopyWindow::narrow(),
            sharing: None,
            step_items: SCRUB_STEP_ITEMS,
            is_quick: false,
            records_damage: true,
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
            doubted.extend(step.checked.iter().filter(|it| it.problem.is_some()).map(|it| it.item.moment));
            // An expiry deletes a manifest before its objects. Then only a new plan shows what is still needed.
            if !doubted.is_empty() {
                let moments = self.target.restorable_moments().await?;
                if doubted.iter().any(|moment| !moments.contains(moment)) {
                    continue;
                }
            }
            let unread = std::mem::take(&mut plan.unread);
            if self.records_damage {
                self.record(&step).await?;
                for (path, error) in unread {
                    self.findings.report(&path, &error.to_string()).await;
                }
            }
            if let Some(last) = step.checked.last() {
                self.position = last.item.position();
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
        while items.len() < self.step_items && octets < most_octets && !is_last {
            let item = plan.next().await?;
            is_last = item.is_none();
            octets += item.as_ref().and_then(|item| item.listed).map_or(METADATA_OCTETS, |it| it.1.octets);
            items.extend(item);
        }
        let mut checked = Box::pin(self.check_all(items)).await?;
        checked.compact_sort_by_key(|checked| checked.item.position());
        Ok(Step { checked, is_last, has_gaps: !plan.unread.is_empty(), backups: plan.backups })
    }

    /// Checks items in any order. Other nodes can only confirm that a body object is sound.
    async fn check_all(&self, items: Vec<Item>) -> Result<Vec<Checked>> {
        let (objects, metadata): (Vec<_>, Vec<_>) = items.into_iter().partition(|item| item.listed.is_some());
        let listed = objects.iter().filter_map(|item| item.listed);
        let backlog = Backlog::new(listed.map(|(name, entry)| (name, Some(entry.octets))).collect());
        let turns = backlog.turns().map(|(place, copy)| (objects[place].clone(), copy));
        let checks = stream::iter(metadata.into_iter().map(|item| (item, None))).chain(turns);
        let checks = checks.map(|(item, copy)| Box::pin(self.check(item, copy)));
        let width = self.sharing.as_ref().map_or(self.window.width, |it| it.width(self.window.width));
        let checked = checks.buffer_unordered(width).boxed().try_collect();
        match &self.sharing {
            Some(sharing) => sharing.share(&backlog, checked).await,
            None => checked.await,
        }
    }

    async fn record(&self, step: &Step) -> Result<()> {
        let reported = self.findings.paths().await?;
        for Checked { item: Item { path, listed, .. }, problem, .. } in &step.checked {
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

    /// `copy` is what another node has read and authenticated.
    async fn check(&self, item: Item, copy: Option<CopiedObject>) -> Result<Checked> {
        if let Some((name, entry)) = item.listed.filter(|(_, entry)| copy == Some(*entry)) {
            // The other node may have read a synchronized copy of the folder.
            let is_here = !self.target.is_folder()
                || self.target.with_own_client().objects.size(name).await.ok() == Some(Some(entry.octets));
            if is_here {
                return Ok(Checked { item, problem: None, lacks_spare: false });
            }
        }
        match self.read(&item).await {
            Ok(lacks_spare) => Ok(Checked { item, problem: None, lacks_spare }),
            Err(error) if !is_damage(&error) && !self.accepts_read_errors => Err(error),
            Err(error) => Ok(Checked { item, problem: Some(error), lacks_spare: false }),
        }
    }

    /// Fails unless the item is sound. Returns whether it lacks its spare.
    async fn read(&self, item: &Item) -> Result<bool> {
        // The read errors of one object must not open the circuit breaker for the others, or for backups.
        let target = self.target.with_own_client();
        let Some((name, entry)) = item.listed else {
            // An index can be far longer than a piece.
            let _memory =
                self.window.reserve(if item.is_piece { METADATA_OCTETS } else { BACKUP_WHOLE_OCTETS }).await;
            let SoundMetadata { octets, lacks_spare } = target.check_metadata(&item.path).await?;
            self.rate.wait_for(2 * octets).await;
            return Ok(lacks_spare);
        };
        if self.is_quick && !entry.is_damaged() && target.objects.size(name).await? == Some(entry.octets) {
            return Ok(false);
        }
        let _memory = self.window.reserve(entry.octets.min(BACKUP_WHOLE_OCTETS)).await;
        self.check_object(&target, name, entry, item.moment).await.map(|()| false)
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
