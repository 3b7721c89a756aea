//! Writes a target's marker again if it is missing or unreadable. The newest backup shows the target's owner.

use bytes::Bytes;
use object_store::path::Path;
use sterna_storage_kv::Database;
use sterna_storage_types::{BodyId, Error, Result};

use super::engine::BackupEngine;
use super::target::{BackupTarget, MARKER, STREAMED_MARKER_START, id_in, is_streamed, skip_damage};
use crate::migrate::identity;

/// How the markers of this release and of later ones begin.
const VERSIONED_MARKER_START: &[u8] = b"sterna backup, version ";

/// Writes the marker if the newest backup or restore point is of this installation, and returns whether it has. Keeps
/// a marker that names an installation or a later version: it may be there to keep this installation out.
pub(super) async fn repair_marker(target: &BackupTarget, installation: [u8; 16]) -> Result<bool> {
    let path = Path::from(MARKER);
    let found = match target.objects.get_named(&path).await {
        Err(Error::NotFound(_)) => Bytes::new(),
        found => found?,
    };
    let is_later = found.starts_with(VERSIONED_MARKER_START) && !is_streamed(&found);
    if target.is_read_only || is_later || id_in(&found).is_some() {
        return Ok(false);
    }
    if skip_damage(newest_owner(&target.with_spares()).await)?.flatten() != Some(installation) {
        return Ok(false);
    }
    // The target may have lists that earlier releases must not meet.
    let marker = format!("{STREAMED_MARKER_START}{}\n", BodyId(installation));
    target.objects.put_named(&path, marker.into()).await?;
    // Meaning: the object `backup` in the target was missing or damaged. Other objects may be too.
    // Remedy: run `sterna backup verify`.
    tracing::warn!("the marker of the backup target was written again");
    Ok(true)
}

/// Returns the id of the installation in the newest backup or restore point.
async fn newest_owner(target: &BackupTarget) -> Result<Option<[u8; 16]>> {
    let Some(moment) = target.restorable_moments().await?.pop() else { return Ok(None) };
    let manifest = target.manifest_of(moment).await?;
    let db = Database::new(BackupEngine::open(target, manifest.mail, &manifest.layers).await?);
    Ok(identity(&db).await?.map(|owner| owner.cluster()))
}
