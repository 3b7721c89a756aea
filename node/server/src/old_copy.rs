//! Notices that a single server runs on an old copy of its data folder, by the generation in its backup target. That
//! counts as a data loss, so `recovery` skips the numbers that clients may have seen.

use std::path::Path;
use std::time::Duration;
use std::{fs, io};

use sterna_gateway_delivery::withheld::hold_outgoing;
use sterna_node_cluster::stores::Stores;
use sterna_node_operations::backups::BackupService;
use sterna_storage_kv::data_loss::record_data_losses;
use sterna_storage_kv::durable_fs;
use sterna_storage_kv::shards::{FailureLog, Outcome, Shards, Work, Worker};
use sterna_storage_types::{Error, Result, boxed};
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

/// How long a single server waits for its backup target when it starts or stops.
///
/// Past the limit: the server goes on, and checks later whether its data folder is an old copy.
const TARGET_TIMEOUT: Duration = Duration::from_secs(5);
/// How long the first start after a data loss reads the holds and erasures in a target that has answered.
const HOLDS_TIMEOUT: Duration = Duration::from_secs(60);
/// How often the generation is raised. A snapshot of a running server counts as old after this time, or after a stop.
const GENERATION_INTERVAL: Duration = Duration::from_secs(60);

/// The empty file in the data folder that `sterna restored --skip-erasures` leaves for the next start.
const SKIP_ERASURES: &str = "skip-erasures";

/// Lets the next start keep the erased accounts that the data folder has.
pub(crate) fn note_skipped_erasures(data: &Path) -> io::Result<()> {
    fs::File::create(data.join(SKIP_ERASURES))?;
    durable_fs::sync_folder(data)
}

fn timed_out<T>() -> Result<T> {
    Err(Error::Unavailable("the backup target does not answer".into()))
}

async fn raise(backups: &BackupService) -> Result<Option<u16>> {
    timeout(TARGET_TIMEOUT, backups.raise_generation()).await.unwrap_or_else(|_| timed_out())
}

/// Records a data loss if the store is an old copy. After any loss, applies the holds and erasures that the target
/// lists. Must precede the other steps of the recovery.
#[boxed]
pub(crate) async fn check(backups: &BackupService, stores: &Stores, data: &Path) -> Result<()> {
    let note = data.join(SKIP_ERASURES);
    let skips_erasures = note.exists();
    if backups.has_generation() {
        compare(backups, stores, skips_erasures).await?;
    }
    if skips_erasures {
        fs::remove_file(note)?;
    }
    Ok(())
}

async fn compare(backups: &BackupService, stores: &Stores, skips_erasures: bool) -> Result<()> {
    let mut raised = raise(backups).await;
    if let Ok(Some(losses)) = raised {
        record_loss(stores, losses).await?;
        raised = raise(backups).await;
    } else if let Err(error) = &raised {
        // Meaning: the server starts without this check.
        // Remedy: see `error`.
        tracing::warn!(%error, "backup target unavailable, will check later whether the data folder is an old copy");
    }
    if stores.mail.has_lost_ids().await? {
        let followed = match raised {
            Ok(_) => timeout(HOLDS_TIMEOUT, backups.follow_listed(skips_erasures))
                .await
                .unwrap_or_else(|_| timed_out()),
            Err(error) => Err(error),
        };
        match followed {
            Ok(lines) => {
                for what in lines {
                    // Meaning: after a data loss, an account is under a legal hold, or was erased.
                    // Remedy: see [holds and erasures](docs/operate/backup.md#holds-and-erasures).
                    tracing::warn!(%what, "listed in the backup target");
                }
            }
            // Meaning: the legal holds and purges of the lost time are missing.
            // Remedy: see `error`, and repeat them.
            Err(error) => tracing::warn!(%error, "cannot apply the holds and erasures in the backup target"),
        }
    }
    Ok(())
}

/// Holds the outgoing mail and ends the browser sessions, since the lost commits may have ended both. Records the loss.
async fn record_loss(stores: &Stores, losses: u16) -> Result<()> {
    let held = hold_outgoing(&stores.mail_db, &stores.mail).await?;
    // Meaning: a snapshot or copy was put back. Later mail is missing, and `held` outgoing messages are on hold.
    // Remedy: see [copies of the data folder](docs/operate/backup.md#copies-of-the-data-folder).
    tracing::warn!(held, "the data folder is older than the backup target shows");
    stores.directory.end_recovered_sessions().await?;
    record_data_losses(&stores.mail_db, losses).await
}

/// Returns the worker that raises the generation. It cancels `outdated` once it has recorded a loss: the server must
/// then start again.
pub(crate) fn worker(backups: BackupService, stores: Stores, outdated: CancellationToken) -> Worker {
    let raising = Raising { backups, stores, outdated, has_raised: false };
    Worker::new("backup_generation", GENERATION_INTERVAL, Box::new(raising))
        .with_shutdown_timeout(TARGET_TIMEOUT)
        .on_failure(FailureLog::Debug("cannot raise the generation in the backup target, will be retried"))
}

struct Raising {
    backups: BackupService,
    stores: Stores,
    outdated: CancellationToken,
    /// Whether this process has found its store current.
    has_raised: bool,
}

#[boxed]
impl Work for Raising {
    async fn round(&mut self, _shards: &Shards) -> Result<Outcome> {
        self.last_round().await.map(|()| Outcome::CAUGHT_UP)
    }

    async fn last_round(&mut self) -> Result<()> {
        match self.backups.raise_generation().await? {
            None => self.has_raised = true,
            // If this server gave way too, two servers would outbid each other until no UIDs are left.
            Some(2..) if self.has_raised => {
                // Meaning: a copy of this server runs with the same `[backup]`, or this machine was reverted twice
                // while it ran.
                // Remedy: stop the copy, and restart this server.
                tracing::warn!("another copy of this server writes to the backup target");
            }
            Some(losses) => {
                record_loss(&self.stores, losses).await?;
                self.outdated.cancel();
            }
        }
        Ok(())
    }
}
