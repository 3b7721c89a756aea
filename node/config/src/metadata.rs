//! The section `[metadata]`: the engine, and the engine to move to.

use std::path::PathBuf;
use std::{fs, io};

use serde::Deserialize;
use sterna_storage_kv::FoundationDbConfig;

use super::error::InvalidSetting;

/// `[metadata]`
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct MetadataSection {
    /// Storage engine.
    pub engine: MetadataEngine,
    /// The engine that `sterna move` moves the metadata to.
    pub move_to: Option<MetadataEngine>,
    /// FoundationDB cluster file. If `None`, the client library uses its default file.
    pub cluster_file: Option<PathBuf>,
    /// FoundationDB client library. If `None`, the system's library is used.
    pub client_library: Option<PathBuf>,
    /// Folder with FoundationDB client libraries of other versions.
    pub client_library_folder: Option<PathBuf>,
    /// Key prefix in FoundationDB. Different prefixes separate clusters that share one database.
    pub prefix: String,
    /// For a move within FoundationDB: the prefix to move to.
    pub new_prefix: Option<String>,
    /// Memory for blocks of the metadata, in octets. The default depends on the engine and the machine.
    pub cache_octets: Option<u64>,
}

/// Storage engine for metadata.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum MetadataEngine {
    /// A local store in the data folder, for a single server.
    #[default]
    Local,
    /// Raft: replicated to the data folder of each voter.
    Raft,
    /// A FoundationDB cluster that all nodes share.
    FoundationDb,
}

impl MetadataEngine {
    /// Returns the name in the configuration.
    pub fn name(self) -> &'static str {
        match self {
            Self::Local => "local",
            Self::Raft => "raft",
            Self::FoundationDb => "foundationdb",
        }
    }
}

/// Error text for the engine `foundationdb` in a build without FoundationDB support.
pub const NO_FOUNDATIONDB: &str =
    "this program was built without the Cargo feature \"foundationdb\", which this engine needs";

impl Default for MetadataSection {
    fn default() -> Self {
        let FoundationDbConfig { cluster_file, client_library, client_library_folder, prefix } =
            FoundationDbConfig::default();
        Self {
            engine: MetadataEngine::Local,
            cluster_file,
            client_library,
            client_library_folder,
            prefix,
            new_prefix: None,
            move_to: None,
            cache_octets: None,
        }
    }
}

impl MetadataSection {
    /// Returns the settings for the storage layer.
    pub fn foundationdb(&self) -> FoundationDbConfig {
        let Self { cluster_file, client_library, client_library_folder, prefix, .. } = self.clone();
        FoundationDbConfig { cluster_file, client_library, client_library_folder, prefix }
    }

    /// Returns the settings that apply after the move, if one is configured.
    pub fn after_move(&self) -> Option<Self> {
        let prefix = self.new_prefix.clone().unwrap_or_else(|| self.prefix.clone());
        Some(Self { engine: self.move_to?, move_to: None, prefix, new_prefix: None, ..self.clone() })
    }

    /// Returns whether the metadata is in this engine, or is to be moved there.
    pub fn involves(&self, engine: MetadataEngine) -> bool {
        self.engine == engine || self.move_to == Some(engine)
    }

    /// Returns whether no other process can use the metadata.
    pub fn is_alone(&self) -> bool {
        self.engine == MetadataEngine::Local && self.move_to.is_none()
    }

    /// Returns the files that FoundationDB's client cannot use, each with its setting. The client itself ignores a
    /// missing folder, and does not say why it refuses a cluster file.
    pub fn unusable_files(&self) -> Vec<(&'static str, PathBuf, io::Error)> {
        let mut found = Vec::new();
        if !self.involves(MetadataEngine::FoundationDb) {
            return found;
        }
        if let Some(path) = &self.cluster_file {
            let error = fs::read(path).map_or_else(Some, |text| {
                matches!(text.first(), Some(0xef | 0xfe | 0xff))
                    .then(|| io::Error::other("begins with a byte order mark: save it as plain ASCII"))
            });
            found.extend(error.map(|error| ("metadata.cluster_file", path.clone(), error)));
        }
        if let Some(path) = &self.client_library_folder
            && let Err(error) = fs::read_dir(path)
        {
            found.push(("metadata.client_library_folder", path.clone(), error));
        }
        found
    }

    /// Checks the settings of a move.
    pub(super) fn wrong_move(&self) -> Option<InvalidSetting> {
        let after = self.after_move()?;
        let is_within = self.engine == after.engine;
        if !self.involves(MetadataEngine::FoundationDb) {
            return Some((
                "metadata.move_to",
                "moves only to or from \"foundationdb\": use `sterna migrate`".into(),
            ));
        }
        if is_within && after.prefix == self.prefix {
            return Some((
                "metadata.move_to",
                "equals metadata.engine: remove it, or set metadata.new_prefix".into(),
            ));
        }
        if after.engine != MetadataEngine::FoundationDb && self.new_prefix.is_some() {
            return Some(("metadata.new_prefix", "is only for a move to FoundationDB".into()));
        }
        after
            .foundationdb()
            .check_prefix()
            .err()
            .filter(|_| self.new_prefix.is_some())
            .map(|error| ("metadata.new_prefix", error.to_string()))
    }

    /// Returns a warning about settings that have no effect.
    pub(super) fn ignored_settings(&self) -> Option<String> {
        let is_set = self.foundationdb() != FoundationDbConfig::default();
        (is_set && !self.involves(MetadataEngine::FoundationDb))
            .then(|| "FoundationDB settings are ignored: metadata.engine is not \"foundationdb\"".into())
    }
}
