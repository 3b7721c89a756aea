//! The space on the disk of the bodies that only mail may use.

use std::path::PathBuf;

use sterna_storage_kv::durable_fs;
use sterna_storage_types::{boxed, spawn_blocking};

/// Free space that backups beside the bodies leave to mail, in octets.
///
/// Past the limit: no such backup is made, and all but the newest are deleted.
const MAIL_RESERVE_OCTETS: u64 = 2 << 30;

/// Returns whether the disk of the folder with the bodies is short of space. A bucket, which has no folder, never is.
#[boxed]
pub async fn is_short_of_space(folder: Option<PathBuf>) -> bool {
    let Some(folder) = folder else { return false };
    let is_short = move || folder.exists() && !durable_fs::disk_has_free(&folder, MAIL_RESERVE_OCTETS);
    spawn_blocking(is_short).await.unwrap_or(false)
}
