//! The space on the disk of the bodies that only mail may use.

use std::path::PathBuf;

use sterna_storage_kv::durable_fs;
use sterna_storage_types::{boxed, spawn_blocking};

/// Name of the folder with the backups beside the bodies.
pub const BACKUPS_FOLDER: &str = "metadata-backups";

/// Free space that backups beside the bodies leave to mail, in octets.
///
/// Past the limit: no such backup is made, and the older ones are deleted; in a data folder, all.
pub const MAIL_RESERVE_OCTETS: u64 = 2 << 30;

/// Returns whether this many octets are free on the disk of the folder with the bodies. Unknown space counts as enough:
/// that of a bucket, which has no folder, and that of a missing folder.
#[boxed]
pub async fn has_free_space(folder: Option<PathBuf>, octets: u64) -> bool {
    let Some(folder) = folder else { return true };
    spawn_blocking(move || !folder.exists() || durable_fs::disk_has_free(&folder, octets))
        .await
        .unwrap_or(true)
}

/// Returns whether the disk is short of space, and the folder has no backup or restore point left that could need an
/// unreferenced object.
pub(crate) async fn have_backups_yielded(folder: Option<PathBuf>) -> bool {
    let Some(backups) = folder.as_ref().map(|folder| folder.join(BACKUPS_FOLDER)) else { return false };
    let is_empty = move |name: &str| match std::fs::read_dir(backups.join(name)) {
        Ok(mut manifests) => manifests.next().is_none(),
        Err(error) => error.kind() == std::io::ErrorKind::NotFound,
    };
    !has_free_space(folder, MAIL_RESERVE_OCTETS).await
        && spawn_blocking(move || is_empty("backups") && is_empty("points")).await.unwrap_or(false)
}
