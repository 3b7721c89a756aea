//! Accepts, for `sterna restored`, that the logs of stores on the local engine have lost their ends.

use std::path::{Path, PathBuf};

use sterna_storage_kv::{Database, LocalConfig, LocalEngine, record_data_loss, wal};
use sterna_storage_types::Result;

/// Lets each shortened store in the data folder continue with what is left. Returns whether one of them was not
/// the installation's metadata: held mail, a standby's records, or a copy of the directory.
pub(crate) async fn accept(data: &Path) -> Result<bool> {
    let mut has_other = false;
    for path in stores(data) {
        let config = LocalConfig { path: path.clone(), ..LocalConfig::default() };
        let is_metadata = path == data.join("metadata");
        let opened = match is_metadata {
            true => LocalEngine::open_single_server(config.clone()).await,
            false => LocalEngine::open(config.clone()).await,
        };
        if !opened.is_err_and(|error| wal::is_lost_end(&error)) {
            continue;
        }
        let database = Database::new(LocalEngine::open_shortened(config).await?);
        if is_metadata {
            record_data_loss(&database).await?;
        }
        wal::accept_lost_end(&path.join("log"))?;
        database.close().await;
        has_other |= !is_metadata;
    }
    Ok(has_other)
}

fn stores(data: &Path) -> Vec<PathBuf> {
    let folders = std::fs::read_dir(data).into_iter().flatten().flatten().map(|entry| entry.path());
    folders
        .flat_map(|folder| [folder.join("metadata"), folder])
        .filter(|store| store.join("tree").is_dir())
        .collect()
}
