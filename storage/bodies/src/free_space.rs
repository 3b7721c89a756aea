//! The space on the disk of the bodies that only mail may use.

use std::path::PathBuf;

use sterna_storage_kv::durable_fs;
use sterna_storage_types::{boxed, spawn_blocking};

/// Name of the folder with the backups beside the bodies.
pub const BACKUPS_FOLDER: &str = "metadata-backups";

/// Free space that backups beside the bodies leave to mail, in octets.
///
/// Past the limit: no such backup is made, and the older ones are deleted; in a data folder, all.
const MAIL_RESERVE_OCTETS: u64 = 2 << 30;

/// Returns whether the disk of the folder with the bodies is short of space. A bucket, which has no folder, never is.
#[boxed]
pub async fn is_short_of_space(folder: Option<PathBuf>) -> bool {
    let Some(folder) = folder else { return false };
    let is_short = move || folder.exists() && !durable_fs::disk_has_free(&folder, MAIL_RESERVE_OCTETS);
    spawn_blocking(is_short).await.unwrap_or(false)
}

/// Returns whether the disk is short of space, and the folder has no backup or restore point left that could need an
/// unreferenced object.
pub(crate) async fn have_backups_yielded(folder: Option<PathBuf>) -> bool {
    let Some(backups) = folder.as_ref().map(|folder| folder.join(BACKUPS_FOLDER)) else { return false };
    let is_empty = move |name: &str| match std::fs::read_dir(backups.join(name)) {
        Ok(mut manifests) => manifests.next().is_none(),
        Err(error) => error.kind() == std::io::ErrorKind::NotFound,
    };
    is_short_of_space(folder).await
        && spawn_blocking(move || is_empty("backups") && is_empty("points")).await.unwrap_or(false)
}
