//! Opens the configured bucket or folder that stores message bodies.

use std::path::Path;

use sterna_storage_stores::bodies::{BodyStore, Bucket};
use sterna_storage_types::Result;

use crate::{BodiesSection, Config};

/// Opens the configured storage without sending a request to the bucket. `is_alone` means that no other node
/// uses the metadata.
pub async fn open(config: &Config, is_alone: bool) -> Result<Bucket> {
    open_section(&config.bodies, &config.server.data, is_alone).await
}

/// Opens a standby's own bucket or folder. Returns `None` if none is configured.
pub async fn open_own(config: &Config) -> Result<Option<Bucket>> {
    match &config.standby.bodies {
        Some(own) => open_section(own, &config.server.data, false).await.map(Some),
        None => Ok(None),
    }
}

/// Opens the bucket or folder of the former primary region. `data` is the data folder of one of that region's
/// nodes.
pub async fn open_former(config: &Config, data: &Path) -> Result<Bucket> {
    open_section(config.standby.former_bodies.as_ref().unwrap_or(&config.bodies), data, false).await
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
