//! Opens the configured bucket or folder that stores message bodies.

use std::path::Path;

use sterna_storage_bodies::objects::existing_folder;
use sterna_storage_bodies::{BodyStore, Bucket};
use sterna_storage_types::{Result, boxed};

use crate::{BodiesSection, Config};

/// Opens the configured storage without sending a request to the bucket. `is_alone` means that no other node
/// uses the metadata.
#[boxed]
pub async fn open(config: &Config, is_alone: bool) -> Result<Bucket> {
    open_section(&config.bodies, &config.server.data, is_alone).await
}

/// Opens the storage that has the backups if they have no place of their own. For a trial copy, it is the original's.
#[boxed]
pub async fn open_with_backups(config: &Config) -> Result<Bucket> {
    let section = config.backup.original_bodies.as_deref().unwrap_or(&config.bodies);
    if config.backup.is_read_only && section.bucket().is_none() {
        return Ok(existing_folder(&section.folder(&config.server.data)).await?.into());
    }
    open_section(section, &config.server.data, config.metadata.is_alone()).await
}

/// Opens the second bucket or folder: of `[bodies]` and `standby.bodies`, the one that is not the body store
/// now. Returns `None` if only one is configured.
#[boxed]
pub async fn open_other(config: &Config) -> Result<Option<Bucket>> {
    match config.standby.former_bodies.as_ref().or(config.standby.bodies.as_ref()) {
        Some(other) => open_section(other, &config.server.data, false).await.map(Some),
        None => Ok(None),
    }
}

/// Opens the bucket or folder of the former primary region. `data` is the data folder of one of that region's
/// nodes, and `owner` is the id that its metadata expects in the bucket's marker.
#[boxed]
pub async fn open_former(config: &Config, data: &Path, owner: Option<[u8; 16]>) -> Result<Bucket> {
    let home = open_section(&config.bodies, data, false).await?;
    let Some(other) = config.standby.former_bodies.as_ref().or(config.standby.bodies.as_ref()) else {
        return Ok(home);
    };
    if home.owner().await? == owner { Ok(home) } else { open_section(other, data, false).await }
}

async fn open_section(section: &BodiesSection, data: &Path, is_alone: bool) -> Result<Bucket> {
    if let Some(bucket) = section.bucket() {
        return Bucket::connect(&bucket);
    }
    let path = section.folder(data);
    let folder = BodyStore::local_folder(&path).await?;
    // A configured folder may be a mount point with nothing mounted on it. To detect that, the folder gets an
    // ownership marker, which is checked like the marker of a bucket.
    Ok(match is_alone && section.folder.is_none() {
        true => folder.into(),
        false => Bucket::shared_folder(folder, format!("the folder {}", path.display())),
    })
}
