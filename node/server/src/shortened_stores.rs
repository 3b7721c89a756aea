//! Accepts, for `sterna restored`, that the log of a store on the local engine has lost its end.

use std::path::Path;

use anyhow::{bail, ensure};
use sterna_node_cluster::earlier_installation::is_emptied;
use sterna_node_config::Config;
use sterna_storage_directory::Directory;
use sterna_storage_kv::{Database, LocalConfig, LocalEngine, record_data_loss, wal};
use sterna_storage_types::boxed;

use crate::backup_region;

const ALL_LOST: &str = "no domain is left, so this server has lost all metadata. Stop the service, move the data \
                        folder aside, and run `sterna backup restore --all` with its cluster.key. Without a backup, \
                        `sterna bodies recover` saves the messages that are left";

/// Lets the metadata of a single server continue with what is left of its log, if that is shortened. Returns
/// whether it was. Fails if not even a domain is left.
pub(crate) async fn accept_metadata(settings: &Config) -> anyhow::Result<bool> {
    let config = LocalConfig { path: settings.server.data.join("metadata"), ..LocalConfig::default() };
    ensure!(!is_emptied(settings), "{}: {ALL_LOST}", config.path.display());
    if !config.path.join("log").is_dir() {
        return Ok(false);
    }
    // The caller opens the store next, and reports any other error.
    if !LocalEngine::open_single_server(config.clone()).await.is_err_and(|error| wal::is_lost_end(&error)) {
        return Ok(false);
    }
    let database = Database::new(LocalEngine::open_shortened(config.clone()).await?);
    if Directory::has_no_domain(&database).await? {
        database.close().await;
        bail!("{}: {ALL_LOST}", config.path.display());
    }
    record_data_loss(&database).await?;
    wal::accept_lost_end(&config.path.join("log"))?;
    database.close().await;
    Ok(true)
}

/// Does the same for the folder `name` of a node in a backup region. These stores assign no UIDs.
#[boxed]
pub async fn accept_store(data: &Path, name: &str) -> anyhow::Result<()> {
    let path = match name {
        backup_region::FOLDER => data.join(name).join("metadata"),
        _ if name.starts_with("standby") || name.starts_with("directory-") => data.join(name),
        _ => bail!("--store must be holding, or begin with standby or directory-"),
    };
    let log = path.join("log");
    ensure!(log.is_dir(), "{} does not exist", log.display());
    let config = LocalConfig { path, ..LocalConfig::default() };
    Database::new(LocalEngine::open_shortened(config).await?).close().await;
    Ok(wal::accept_lost_end(&log)?)
}
