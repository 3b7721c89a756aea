//! Opens the engines that the section `[metadata]` names.

use std::path::Path;
use std::sync::Arc;

use sterna_node_config::{Config, MetadataEngine, MetadataSection};
use sterna_storage_kv::lsm::resources;
use sterna_storage_kv::moving::{DatabaseRole, MovingEngine};
use sterna_storage_kv::{Engine, LocalConfig, LocalEngine, MemoryEngine};
use sterna_storage_transfer::migrate::online::OnlineMove;
use sterna_storage_types::{Error, Result};

use crate::groups::Groups;
use crate::machine::memory_octets;

/// By default a single server's cache exceeds this size only if its store needs more. The blocks of replaced
/// tables would otherwise fill the memory of a large machine with a small store.
const SMALL_STORE_CACHE_OCTETS: u64 = 128 << 20;

/// The databases of an installation.
pub(crate) struct Engines {
    pub(crate) mail: Arc<dyn Engine>,
    pub(crate) config: Arc<dyn Engine>,
    /// Present if `metadata.move_to` is set.
    pub(crate) moving: Option<OnlineMove>,
    /// The connections to FoundationDB, each with its prefix.
    pub(crate) external: Vec<(String, Arc<dyn Engine>)>,
}

impl Engines {
    /// Opens the engines, without waiting for other machines. `groups` must be given if Raft is involved.
    pub(crate) async fn open(config: &Config, groups: Option<&Groups>) -> Result<Self> {
        let old = Self::open_one(&config.metadata, &config.server.data, groups).await?;
        let Some(after) = config.metadata.after_move() else { return Ok(old) };
        let new = Self::open_one(&after, &config.server.data, groups).await?;
        let mail = MovingEngine::new(DatabaseRole::Mail, old.mail, new.mail);
        let config = MovingEngine::new(DatabaseRole::Config, old.config, new.config);
        let destination = match after.engine {
            MetadataEngine::FoundationDb => format!("foundationdb under the prefix {:?}", after.prefix),
            engine => engine.name().to_owned(),
        };
        let moving = Some(OnlineMove { mail: mail.clone(), config: config.clone(), destination });
        Ok(Self { mail, config, moving, external: [old.external, new.external].concat() })
    }

    /// Opens the directory in FoundationDB for a machine that is not a node yet, and so has no Raft groups.
    /// Also returns the move, if it needs no groups.
    pub(crate) async fn directory_without_groups(
        config: &Config,
    ) -> Result<(Arc<dyn Engine>, Option<OnlineMove>)> {
        if config.metadata.move_to != Some(MetadataEngine::Raft) {
            let engines = Self::open(config, None).await?;
            return Ok((engines.config, engines.moving));
        }
        // The move never arrives in this empty engine, so all calls fail after the switch.
        let engine: Arc<dyn Engine> =
            MovingEngine::new(DatabaseRole::Config, connect(&config.metadata).await?, MemoryEngine::new());
        Ok((engine, None))
    }

    /// Opens the engine of `section`, without regard to a move.
    pub(crate) async fn open_one(
        section: &MetadataSection,
        data: &Path,
        groups: Option<&Groups>,
    ) -> Result<Self> {
        let both =
            |mail: Arc<dyn Engine>| Self { config: mail.clone(), mail, moving: None, external: Vec::new() };
        Ok(match section.engine {
            MetadataEngine::Raft => {
                let groups =
                    groups.ok_or(Error::Invalid("this machine is not a node of a cluster".into()))?;
                Self { config: groups.config.clone(), ..both(groups.mail.clone()) }
            }
            MetadataEngine::Local => {
                both(LocalEngine::open_single_server(local_config(section, data)).await?)
            }
            MetadataEngine::FoundationDb => {
                let engine = connect(section).await?;
                Self { external: vec![(section.prefix.clone(), engine.clone())], ..both(engine) }
            }
        })
    }

    /// See [`OnlineMove::switch_if_arrived`].
    pub(crate) async fn switch_if_arrived(&self) {
        if let Some(moving) = self.moving.as_ref().filter(|moving| !moving.has_moved()) {
            moving.switch_if_arrived().await;
        }
    }
}

/// Returns the settings of the local engine for this machine and its store.
fn local_config(section: &MetadataSection, data: &Path) -> LocalConfig {
    let usual = LocalConfig { path: data.join("metadata"), ..LocalConfig::default() };
    let memory = memory_octets().unwrap_or(0);
    // Blocks are cached without their compression.
    let by_store = SMALL_STORE_CACHE_OCTETS.max(2 * usual.table_octets());
    let by_machine = usual.cache_octets.max(resources::cache_octets(memory));
    LocalConfig {
        cache_octets: section.cache_octets.unwrap_or(by_machine.min(by_store)),
        max_memtable_octets: resources::max_memtable_octets(memory),
        ..usual
    }
}

#[cfg(feature = "foundationdb")]
async fn connect(section: &MetadataSection) -> Result<Arc<dyn Engine>> {
    if let Some((setting, path, error)) = section.unusable_files().pop() {
        return Err(Error::Invalid(format!("{setting}: {}: {error}", path.display()).into()));
    }
    let connected = sterna_storage_kv::FoundationDbEngine::connect(section.foundationdb()).await;
    Ok(connected.map_err(|error| match (&section.client_library_folder, error) {
        (Some(folder), Error::Unavailable(reason)) if reason.contains("failed to start") => Error::Invalid(
            format!("{reason}. Each .so file in {} must be a client library", folder.display()).into(),
        ),
        (_, error) => error,
    })?)
}

#[cfg(not(feature = "foundationdb"))]
async fn connect(_: &MetadataSection) -> Result<Arc<dyn Engine>> {
    Err(Error::Invalid(sterna_node_config::NO_FOUNDATIONDB.into()))
}
