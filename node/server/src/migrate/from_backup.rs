//! `sterna backup restore --all`: fills an empty installation from a backup, in the same way that a migration
//! fills it from another installation. The command can be repeated after an interruption.

use std::path::Path;
use std::{fs, io};

use anyhow::{Context, bail};
use sterna_gateway_delivery::withheld::hold_outgoing;
use sterna_node_config::{Config, MetadataEngine, body_storage, cluster_key, trial};
use sterna_node_groupware::record_restore;
use sterna_node_operations::backups::open_restore_targets;
use sterna_storage_bodies::objects::{BucketOwnerId, set_owner};
use sterna_storage_bodies::{Bucket, UncopiedObjects};
use sterna_storage_directory::end_restored_sessions;
use sterna_storage_kv::data_loss::record_data_losses;
use sterna_storage_transfer::backup::{
    BackupContents, BackupSummary, BackupTarget, Erasures, ListedAccounts, MetadataHealth, ObjectRestore,
};
use sterna_storage_transfer::migrate::{InstallationDatabases, MetadataMigration, ResumePoint};
use sterna_storage_transfer::standby::copy_owner;
use sterna_storage_types::calendar::Day;
use sterna_storage_types::{ClusterKey, Error, Timestamp};

use super::body_storage::BodyStorage;
use super::installation::Installation;
use super::lost_mail::LostMail;
use super::run::into_anyhow;

/// How many times the backup target is asked for a running server, if its requests fail.
const PROBE_ATTEMPTS: u32 = 3;

/// If more objects are lost, the backup may be a copy that is still under way, so the operator must decide.
const LOST_OBJECTS_UNASKED: u64 = 10;

/// What to restore.
#[derive(Debug, Clone, Copy)]
pub struct RestoreOptions {
    /// The latest backup that is not newer than this time is used.
    pub at: Option<Timestamp>,
    /// Whether to restore without asking whether a server still writes to the bucket or the backup target.
    pub ignores_running: bool,
    /// Whether to leave out all unreadable data that the installation can do without.
    pub skips_unreadable: bool,
    /// Whether to leave the bodies to the running nodes. Ignored if metadata is left out: its repair reads them.
    pub serves_early: bool,
    /// Whether to keep the accounts that were erased after the backup.
    pub skips_erasures: bool,
}

/// What a restore has done about the time after its backup.
pub struct CaughtUp {
    /// A line for each account that is under a legal hold, or was erased.
    pub holds_and_erasures: Vec<String>,
    /// The number of outgoing messages that are put on hold.
    pub held_outgoing: u64,
}

/// Result of a restore.
pub struct RestoredInstallation {
    /// The backup that was restored.
    pub summary: BackupSummary,
    /// Whether a restore point was restored.
    pub is_point: bool,
    /// Whether damaged metadata was read from its spare.
    pub has_used_spare: bool,
    /// What could not be restored.
    pub lost: LostMail,
    /// What was done about the time after the backup.
    pub caught_up: CaughtUp,
    /// The number of objects that the running nodes must copy; `None` if the bodies are restored.
    pub deferred_objects: Option<u64>,
    /// Whether a later restore will know of this one.
    pub is_counted: bool,
    /// Whether the bodies are in `standby.bodies`, as they were when the backup was made.
    pub uses_standby_bodies: bool,
    /// Why the backup target could not be asked for a running server, if that has failed.
    pub probe_failure: Option<String>,
}

/// What a restore reads.
struct Source<'a> {
    target: &'a BackupTarget,
    /// The target beside the other region's bodies.
    other: Option<&'a BackupTarget>,
    key: &'a ClusterKey,
}

/// A restore whose backup is open, and whose place for the bodies is chosen.
struct Restore<'a> {
    target: &'a BackupTarget,
    other: Option<&'a BackupTarget>,
    backup: &'a BackupContents,
    bodies: Bucket,
    /// The id for the marker in `bodies`.
    owner: Option<BucketOwnerId>,
    config: &'a Config,
    options: RestoreOptions,
}

/// The result of [`Restore::fill`].
struct Filled {
    lost: LostMail,
    caught_up: CaughtUp,
    deferred_objects: Option<u64>,
    /// Whether the target has counted the restore.
    is_counted: bool,
}

/// Marks the data folder as that of a trial copy, and returns the copy's configuration. Fails if the folder may be
/// an installation's, because the mark would then stop that installation's mail.
pub fn begin_trial(config: &Config) -> anyhow::Result<Config> {
    let data = &config.server.data;
    if data.exists() {
        // With FoundationDB, no particular file shows that a server uses the folder.
        let is_external = config.metadata.involves(MetadataEngine::FoundationDb);
        for entry in fs::read_dir(data).with_context(|| format!("reading {}", data.display()))? {
            let entry = entry?;
            let is_used = match entry.file_name().to_str() {
                Some(name) if name == "lost+found" || cluster_key::FILES.contains(&name) => false,
                Some("metadata" | "groups" | "cluster") => true,
                Some("bodies") => has_files(&entry.path())?,
                _ => is_external,
            };
            if is_used {
                bail!(
                    "a trial copy needs an empty data folder, but {} exists: set another server.data",
                    entry.path().display()
                );
            }
        }
    }
    trial::mark(data).with_context(|| format!("marking {} as a trial copy", data.display()))?;
    let mut confined = config.clone();
    confined.confine_to_trial();
    Ok(confined)
}

/// Returns whether a folder has files at any depth. A refused restore leaves empty folders.
fn has_files(folder: &Path) -> io::Result<bool> {
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        if entry.file_name() != "lost+found" && (!entry.file_type()?.is_dir() || has_files(&entry.path())?) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Restores a backup into the installation that `config` names. The installation must be empty, apart from its
/// cluster key. The original installation may have assigned more ids after the backup was made. To avoid reusing
/// them, the restored server skips these ids at its next start.
pub async fn restore_all(
    config: &Config,
    options: RestoreOptions,
    progress: &(dyn Fn(u64) + Send + Sync),
) -> anyhow::Result<RestoredInstallation> {
    let key = load_key(config)?;
    let (target, other) = open_restore_targets(config, key.clone(), options.at).await.map_err(into_anyhow)?;
    let target = if options.skips_unreadable { target.accepting_gaps() } else { target };
    let source = Source { target: &target, other: other.as_ref(), key: &key };
    match Box::pin(restore_from(source, config, options, progress)).await {
        Err(error)
            if matches!(error.downcast_ref::<Error>(), Some(Error::Corrupt(_) | Error::NotFound(_))) =>
        {
            Err(match target.metadata_health(options.at).await {
                Ok(MetadataHealth::Damaged(sound)) => error.context(advice(sound)),
                _ => error,
            })
        }
        restored => restored,
    }
}

/// Copies parts of the metadata for the restore that runs on another machine. Returns the number of keys that this
/// process has copied, and whether some were read from a spare.
pub async fn assist_restore(
    config: &Config,
    at: Option<Timestamp>,
    progress: &(dyn Fn(u64) + Send + Sync),
) -> anyhow::Result<(u64, bool)> {
    if config.metadata.engine != MetadataEngine::FoundationDb {
        bail!(
            "--assist needs FoundationDB: with the other engines, one machine writes all restored metadata"
        );
    }
    let key = load_key(config)?;
    let (target, _) = open_restore_targets(config, key.clone(), at).await.map_err(into_anyhow)?;
    let backup = target.open(at).await.map_err(into_anyhow)?;
    let installation = Installation::target(config, &key).await?;
    let assist = async { backup.shared_copy(installation.databases()).await?.assist(progress).await };
    let keys = Box::pin(assist).await;
    installation.close().await;
    Ok((keys.map_err(into_anyhow)?, backup.has_used_spare()))
}

fn load_key(config: &Config) -> anyhow::Result<ClusterKey> {
    let file = config.server.data.join("cluster.key");
    cluster_key::load(&file).with_context(|| {
        format!("backups can only be read with the cluster key: put your copy of it at {}", file.display())
    })
}

/// Says how to go on if metadata cannot be read. The operator decides, because an old copy of the cluster key looks
/// like damage too, and because the `sound` backup may be much older.
fn advice(sound: Option<Timestamp>) -> String {
    let Some(at) = sound else {
        return "no backup has metadata that can be read completely: check the cluster key, then try \
                --skip-unreadable, or restore single accounts (docs/operate/backup.md)"
            .to_owned();
    };
    let Day { year, month, day } = Day::from_timestamp(at);
    let seconds = at.as_secs().rem_euclid(24 * 60 * 60);
    format!(
        "the metadata of this backup cannot be read: repeat the command with \
         --at {year}-{month:02}-{day:02}T{:02}:{:02}:{:02} for the nearest sound one, or try \
         --skip-unreadable (docs/operate/backup.md)",
        seconds / 3600,
        seconds / 60 % 60,
        seconds % 60
    )
}

async fn restore_from(
    source: Source<'_>,
    config: &Config,
    options: RestoreOptions,
    progress: &(dyn Fn(u64) + Send + Sync),
) -> anyhow::Result<RestoredInstallation> {
    let Source { target, other, key } = source;
    let backup = target.open(options.at).await.map_err(into_anyhow)?;
    let restore = async {
        let mut owner = backup.bucket_owner().await.map_err(into_anyhow)?;
        if config.is_trial {
            // With an id of its own, the copy is refused by the original's buckets and target even without its mark.
            owner = owner.map(|original| BucketOwnerId(copy_owner(original.0, "trial copy")));
        }
        let (bodies, uses_standby_bodies) = choose_bodies(config, owner).await?;
        let probe_failure = match config.is_trial || options.ignores_running {
            true => None,
            false => refuse_live_writer(&bodies, target.storage()).await?,
        };
        let installation = Installation::target(config, key).await?;
        let restore = Restore { target, other, backup: &backup, bodies, owner, config, options };
        let restored = restore.fill(&installation.databases(), progress).await;
        installation.close().await;
        let Filled { lost, caught_up, deferred_objects, is_counted } = restored?;
        Ok(RestoredInstallation {
            summary: backup.summary,
            is_point: backup.is_point,
            has_used_spare: backup.has_used_spare(),
            lost,
            caught_up,
            deferred_objects,
            is_counted,
            uses_standby_bodies,
            probe_failure,
        })
    };
    backup.while_held(Box::pin(restore)).await.map_err(into_anyhow)?
}

/// Returns the place for the bodies, and whether it is `standby.bodies`. That is so if `[bodies]` has another
/// marker than `owner`, and `standby.bodies` has this one. The nodes make the same choice when they start.
async fn choose_bodies(config: &Config, owner: Option<BucketOwnerId>) -> anyhow::Result<(Bucket, bool)> {
    let home = BodyStorage::of(config).target().await?;
    let owner = owner.map(|owner| owner.0);
    let found = home.owner().await.map_err(into_anyhow)?;
    if found.is_none() || found == owner {
        return Ok((home, false));
    }
    if let Some(other) = body_storage::open_other(config).await.map_err(into_anyhow)?
        && other.owner().await.map_err(into_anyhow)? == owner
    {
        if !config.has_raft_region() {
            bail!("the bodies of this backup were in {}: name it in [bodies]", other.name());
        }
        return Ok((other, true));
    }
    bail!(
        "{} belongs to another cluster, or did not have the bodies when this backup was made: name an empty bucket \
         or folder in [bodies]",
        home.name()
    )
}

/// Fails if a running server writes to the bodies or to the backup target. Two installations would delete each
/// other's bodies and backups there. Returns the error if the target cannot be asked.
async fn refuse_live_writer(bodies: &Bucket, target: &Bucket) -> anyhow::Result<Option<String>> {
    let ((), probe_failure) = tokio::try_join!(ask_bodies(bodies), ask_target(target))?;
    Ok(probe_failure)
}

async fn ask_bodies(bodies: &Bucket) -> anyhow::Result<()> {
    let writer = bodies.live_writer().await.map_err(into_anyhow);
    let name = bodies.name();
    let context = || format!("asking whether a server still uses {name} (--ignore-running skips this)");
    refuse_writer(bodies, writer.with_context(context)?)
}

/// A target that is full or locked refuses the probe, with a different error at each service. It must still be
/// restorable, so a lasting error is returned as a text.
async fn ask_target(target: &Bucket) -> anyhow::Result<Option<String>> {
    let mut failure = None;
    for _ in 0..PROBE_ATTEMPTS {
        match target.live_writer().await {
            Ok(writer) => return refuse_writer(target, writer).map(|()| None),
            Err(error) => failure = Some(error.to_string()),
        }
    }
    Ok(failure)
}

fn refuse_writer(place: &Bucket, writer: Option<String>) -> anyhow::Result<()> {
    let name = place.name();
    match writer {
        None => Ok(()),
        Some(node) => bail!(
            "{name} is in use by the running server {node}: stop all nodes of that installation first. To try the \
             backup beside it, add --trial"
        ),
    }
}

impl Restore<'_> {
    /// Applies the holds and erasures that the target lists, and holds the outgoing mail. A trial copy sends none.
    async fn catch_up(&self, databases: &InstallationDatabases) -> Result<CaughtUp, Error> {
        let (mail, directory) = self.backup.stores_in(databases).await?;
        let erasures = match self.options.skips_erasures {
            true => Erasures::Skipped,
            false => Erasures::RepeatedAfter(self.backup.summary.at),
        };
        let listed =
            ListedAccounts { target: self.target, other: self.other, directory: &directory, mail: &mail };
        let holds_and_erasures = listed.apply_all(erasures).await?;
        let held_outgoing =
            if self.config.is_trial { 0 } else { hold_outgoing(&databases.mail, &mail).await? };
        Ok(CaughtUp { holds_and_erasures, held_outgoing })
    }

    /// Returns the number of data losses after the backup. The other region's target has those of its promotion.
    async fn later_losses(&self, databases: &InstallationDatabases) -> Result<u16, Error> {
        let own = self.target.losses_since(&databases.mail).await?;
        let Some(other) = self.other else { return Ok(own) };
        Ok(own.max(other.losses_since(&databases.mail).await?))
    }

    /// Copies bodies and metadata.
    async fn fill(
        &self,
        databases: &InstallationDatabases,
        progress: &(dyn Fn(u64) + Send + Sync),
    ) -> anyhow::Result<Filled> {
        let Self { target, backup, owner, config, options, .. } = *self;
        let bodies = self.bodies.clone();
        let skips_unreadable = options.skips_unreadable;
        let is_trial = config.is_trial;
        let copy = backup.shared_copy(databases.clone()).await.map_err(into_anyhow)?;
        let (mut mover, beginning) = MetadataMigration::begin_shared(&copy).await.map_err(into_anyhow)?;
        if beginning == ResumePoint::Done {
            bail!("this installation is already restored: start the server");
        }
        // The metadata comes first, because only damage in it ends the restore.
        let keys = mover.copy_shared(&copy, progress).await.map_err(into_anyhow)?;
        let objects =
            ObjectRestore { to: bodies, owner, is_resumed: beginning != ResumePoint::New, skips_unreadable };
        // The installation in the backup may have begun with such a restore itself.
        UncopiedObjects(databases.mail.clone()).forget().await.map_err(into_anyhow)?;
        let on_object = |done| progress(keys + done);
        let mut deferred_objects = None;
        let mut suspects = Vec::new();
        // The folder may have the mark of a trial copy from an earlier command.
        if options.serves_early && !is_trial && target.copies_bodies() && !backup.has_gaps() {
            let deferred = backup.defer_objects(&objects, &databases.mail, &on_object).await;
            deferred_objects = Some(deferred.map_err(into_anyhow)?);
        } else {
            suspects = backup.copy_objects(&objects, &on_object).await.map_err(into_anyhow)?;
        }
        // The repair of gaps reads the store clock.
        mover.carry_clocks().await.map_err(into_anyhow)?;
        let lost = LostMail::list(backup, databases, &objects.to, &suspects, &config.server.data).await?;
        if lost.objects > LOST_OBJECTS_UNASKED && !skips_unreadable {
            bail!(
                "{} objects are damaged or missing in the backup: see {}. Complete the backup and repeat this, or add \
                 --skip-unreadable",
                lost.objects,
                lost.file.display()
            );
        }
        lost.report(&databases.mail).await?;
        match owner {
            Some(owner) if is_trial => set_owner(&databases.mail, owner).await?,
            _ => {
                // Only later backups need the marker.
                let passed = target.pass_to(&databases.mail).await.map_err(into_anyhow);
                if !skips_unreadable {
                    passed.context("reading the marker `backup` (--skip-unreadable leaves it out)")?;
                }
            }
        }
        let caught_up = Box::pin(self.catch_up(databases)).await.map_err(into_anyhow)?;
        let losses = self.later_losses(databases).await.map_err(into_anyhow)?.saturating_add(1);
        record_data_losses(&databases.mail, losses).await?;
        if !databases.mail.same_engine(&databases.config) {
            record_data_losses(&databases.config, losses).await?;
        }
        record_restore(&databases.mail).await?;
        end_restored_sessions(&databases.config).await?;
        let is_counted = is_trial || target.note_restore(&databases.mail).await.unwrap_or(false);
        mover.activate_target(true).await.map_err(into_anyhow)?;
        Ok(Filled { lost, caught_up, deferred_objects, is_counted })
    }
}
