//! `sterna salvage`: writes a new data folder from that of a stopped single server whose metadata is damaged. This
//! module handles the folders; `sterna_storage_transfer::salvage` fills the new store.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use anyhow::{Context, anyhow, bail, ensure};
use rustix::io::Errno;
use sterna_node_config::{BackupLocation, Config, MetadataEngine, body_storage, cluster_key, data_folder};
use sterna_node_operations::backups::open_target;
use sterna_storage_bodies::Bucket;
use sterna_storage_bodies::objects::existing_folder;
use sterna_storage_kv::local::UNFINISHED_SALVAGE;
use sterna_storage_kv::lsm::salvage::Remains;
use sterna_storage_kv::{Database, LocalConfig, LocalEngine, damaged_file, durable_fs};
use sterna_storage_transfer::backup::BackupTarget;
use sterna_storage_transfer::salvage::{AccessChoice, Loss, LossKind, Reading, Salvage, Salvaged};
use sterna_storage_types::{ClusterKey, Error, boxed};

use crate::noted_losses;

/// Name of the list of losses in the new folder.
pub const LOSSES_FILE: &str = "salvage.json";
const STORE: &str = "metadata";
/// The folder for temporary files in the new folder.
const SCRATCH: &str = "salvage.tmp";
/// What the new folder does not get from the old one.
const NOT_COPIED: [&str; 5] = [STORE, LOSSES_FILE, SCRATCH, "cache", "lost+found"];
const CHOICES: &str = "A lost change may have withdrawn a password or other access, so nothing was written. \
                       Repeat the command with one of these (docs/operate/damage.md#salvage):\n\
                       --lock-accounts   suspends all accounts, and removes their passwords. They still receive mail\n\
                       --keep-passwords  keeps passwords and suspensions as found, but no doubtful app password, token, role or share\n\
                       --keep-access     keeps everything as found";

/// The options of the command.
#[derive(Debug, Clone, Copy)]
pub struct SalvageOptions {
    /// Whether the configured backups fill gaps.
    pub uses_backup: bool,
    /// Without a choice, the command fails if it would have to lock all accounts.
    pub access: Option<AccessChoice>,
}

/// A new folder that has all data, but that no server opens yet.
pub struct NewFolder {
    path: PathBuf,
    /// What it has and lacks.
    pub salvaged: Salvaged,
}

impl NewFolder {
    /// Saves the list of losses, and then lets a server open the folder.
    pub fn finish(&self, list: &[u8]) -> io::Result<()> {
        data_folder::create(&self.path.join(LOSSES_FILE), list)?;
        fs::remove_file(self.path.join(STORE).join(UNFINISHED_SALVAGE))?;
        durable_fs::sync_folder(&self.path.join(STORE))
    }
}

/// Fails unless the configuration is that of a stopped single server, and `to` may become its new data folder.
/// Changes nothing. No server starts while the result exists.
pub fn check(config: &Config, to: &Path) -> anyhow::Result<Option<File>> {
    let data = &config.server.data;
    match config.metadata.engine {
        MetadataEngine::Local if config.metadata.is_alone() => {}
        MetadataEngine::Local => bail!("remove metadata.move_to from the configuration first"),
        MetadataEngine::FoundationDb => bail!("the metadata is in FoundationDB, and not in the data folder"),
        MetadataEngine::Raft => bail!(
            "this command is for a single server. Replace a damaged node of a cluster, or, if no voter is sound, \
             restore a backup: see docs/operate/damage.md"
        ),
    }
    ensure!(data.is_dir(), "{} is not a folder: is `server.data` wrong?", data.display());
    let is_unfinished = data.join(STORE).join(UNFINISHED_SALVAGE).exists();
    ensure!(
        !is_unfinished,
        "{} is an unfinished salvage: put the damaged folder back in its place",
        data.display()
    );
    let lock = Remains::lock(&data.join(STORE)).map_err(|error| match error {
        Error::Unavailable(_) => anyhow!("{error}: stop the server first"),
        error => error.into(),
    })?;
    let target = resolve(to).with_context(|| format!("opening the folder above {}", to.display()))?;
    let backups = match config.backup.location() {
        Some(BackupLocation::Folder(folder)) => Some(folder),
        _ => None,
    };
    for (folder, name) in [
        (Some(data), "the data folder"),
        (backups.as_ref(), "the folder of the backups"),
        (config.bodies.folder.as_ref(), "the folder of the bodies"),
    ] {
        let is_inside =
            folder.is_some_and(|folder| resolve(folder).is_ok_and(|folder| target.starts_with(folder)));
        ensure!(!is_inside, "{} must be outside {name}", to.display());
    }
    if to.exists() {
        let mut entries = fs::read_dir(to).with_context(|| format!("reading {}", to.display()))?;
        let is_empty = entries.all(|entry| entry.is_ok_and(|entry| entry.file_name() == "lost+found"));
        ensure!(is_empty, "{} is not empty: name a new folder", to.display());
    }
    Ok(lock)
}

/// Returns the canonical path of a folder, of which only the parent must exist.
fn resolve(folder: &Path) -> io::Result<PathBuf> {
    match folder.file_name().filter(|_| !folder.exists()) {
        Some(name) => Ok(durable_fs::parent(folder).canonicalize()?.join(name)),
        None => folder.canonicalize(),
    }
}

/// Writes the new data folder `to`. `progress` gets the number of files and keys that are written.
#[boxed]
pub async fn salvage(
    config: &Config,
    to: &Path,
    options: SalvageOptions,
    progress: &(dyn Fn(u64) + Send + Sync),
) -> anyhow::Result<NewFolder> {
    let _lock = check(config, to)?;
    let data = &config.server.data;
    let key = cluster_key::load(&data.join("cluster.key"));
    let key =
        key.with_context(|| format!("reading {}/cluster.key: put your copy of it back", data.display()))?;
    let backups = if options.uses_backup { open_backups(config, &key).await? } else { None };

    let noted_losses =
        noted_losses::read(data).with_context(|| format!("reading {}/losses", data.display()))?;

    let store = to.join(STORE);
    let scratch = to.join(SCRATCH);
    let begin = || {
        data_folder::make_folder(to)?;
        durable_fs::create_folder(&store)?;
        File::create(store.join(UNFINISHED_SALVAGE))?;
        durable_fs::sync_folder(&store)
    };
    begin().with_context(|| format!("creating {}", to.display()))?;
    let unfinished = || format!("{} is unfinished", to.display());
    let reading =
        Reading::new(&data.join(STORE), &scratch, backups.as_ref()).await.with_context(unfinished)?;
    if options.access.is_none() && !reading.access_doubts.is_empty() {
        let doubts = reading.access_doubts.join("\n");
        drop(reading);
        [&scratch, &store].into_iter().try_for_each(fs::remove_dir_all).with_context(unfinished)?;
        bail!("{doubts}\n{CHOICES}");
    }
    let mut copy = FolderCopy { files: 0, losses: Vec::new(), progress };
    copy.folder(data, to, &NOT_COPIED).with_context(unfinished)?;
    let FolderCopy { files, losses, .. } = copy;

    let bucket = open_bodies(config, to).await?;
    let database =
        Database::new(LocalEngine::open(LocalConfig { path: store, ..LocalConfig::default() }).await?);
    let run = Salvage {
        to: &database,
        cluster_key: &key,
        bucket,
        backups: backups.as_ref(),
        access: options.access.unwrap_or(AccessChoice::LockAccounts),
        noted_losses,
        progress: &|keys| progress(files + keys),
    };
    let salvaged = run.run(reading).await;
    database.close().await;
    let mut salvaged = salvaged.with_context(unfinished)?;
    fs::remove_dir_all(&scratch)?;
    salvaged.losses.extend(losses);
    salvaged.losses.sort_by_key(|loss| loss.kind);
    Ok(NewFolder { path: to.to_owned(), salvaged })
}

async fn open_backups(config: &Config, key: &ClusterKey) -> anyhow::Result<Option<BackupTarget>> {
    if !config.backup.is_enabled() {
        return Ok(None);
    }
    let mut config = Box::new(config.clone());
    config.backup.is_read_only = true;
    let context = "opening the backups (--no-backup does without them)";
    let target = open_target(&config, key.clone()).await.context(context)?;
    target.points().await.context(context)?;
    Ok(Some(target))
}

/// Opens the copy of the folder `bodies`, or, without changing it, the place that the configuration names.
async fn open_bodies(config: &Config, to: &Path) -> anyhow::Result<Bucket> {
    if let Some(path) = config.bodies.folder.as_ref().filter(|_| config.bodies.bucket().is_none()) {
        let name = format!("the folder {}", path.display());
        let folder = existing_folder(path).await.with_context(|| format!("opening {name}"))?;
        return Ok(Bucket::shared_folder(folder, name));
    }
    let mut moved = config.clone();
    moved.server.data = to.to_owned();
    Ok(body_storage::open(&moved, true).await?)
}

/// Copies the files beside the store, durably.
struct FolderCopy<'a> {
    files: u64,
    losses: Vec<Loss>,
    progress: &'a (dyn Fn(u64) + Send + Sync),
}

impl FolderCopy<'_> {
    fn folder(&mut self, from: &Path, to: &Path, skipped: &[&str]) -> anyhow::Result<()> {
        for entry in fs::read_dir(from).with_context(|| format!("reading {}", from.display()))? {
            let entry = entry?;
            if skipped.iter().any(|name| entry.file_name() == *name) {
                continue;
            }
            let source = entry.path();
            let target = to.join(entry.file_name());
            let kind = entry.file_type()?;
            if kind.is_dir() {
                fs::create_dir(&target)?;
                self.folder(&source, &target, &[])?;
            } else if kind.is_symlink() {
                std::os::unix::fs::symlink(fs::read_link(&source)?, &target)?;
            } else if kind.is_file() {
                self.file(&source, &target).with_context(|| format!("copying {}", source.display()))?;
            }
        }
        Ok(durable_fs::sync_folder(to)?)
    }

    fn file(&mut self, source: &Path, target: &Path) -> anyhow::Result<()> {
        match fs::copy(source, target) {
            Err(error) if Errno::from_io_error(&error) == Some(Errno::IO) => {
                // The partial copy has the mode of its source, which may be read-only.
                fs::remove_file(target)?;
                damaged_file::copy(source, target)?;
                let text =
                    format!("{}: its copy has zeros where the disk gave read errors", source.display());
                self.losses.push(Loss::general(LossKind::File, text));
            }
            copied => drop(copied?),
        }
        self.files += 1;
        (self.progress)(self.files);
        Ok(File::open(target)?.sync_all()?)
    }
}
