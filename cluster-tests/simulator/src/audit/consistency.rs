//! Compares counters, indexes and references with their tables. No interface shows them, so this check reads a copy of
//! a node's files. Simulated time stands still meanwhile, so the copy is what a crash would leave.

use std::fs;
use std::path::Path;
use std::sync::Mutex;

use anyhow::{Context, Result, ensure};
use base64::Engine as _;
use sterna_storage_kv::{Database, LocalConfig, LocalEngine};
use sterna_storage_raft::membership::survivor_data::SurvivorData;
use sterna_storage_raft::{GroupConfig, NodeId};
use sterna_storage_transfer::backup::BackupTarget;
use sterna_storage_transfer::consistency::{self, Stores};
use sterna_storage_transfer::migrate::InstallationDatabases;
use sterna_storage_types::ClusterKey;

use crate::installation::{DATA, Installation, Node};
use crate::plan::Topology;

/// Findings that a failure shows.
const SHOWN_FINDINGS: usize = 10;

/// Where the copy has the metadata.
#[derive(Clone, Copy)]
enum Source {
    Local,
    Raft(NodeId),
    /// FoundationDB's double has no files.
    Backup,
}

/// Fails if the data of a node in the primary region has a finding.
pub(super) async fn check(it: &Installation, node: &Node) -> Result<()> {
    let source = match it.shape.topology {
        topology if (topology == Topology::Foundationdb) != it.has_moved.get() => Source::Backup,
        Topology::Server => Source::Local,
        _ => Source::Raft(NodeId(it.look(node, "/cluster").await?["node"].as_u64().context("no node id")?)),
    };
    let copy = tempfile::tempdir()?;
    let folder = copy.path();
    match source {
        Source::Local => copy_folder(&it.path(node, DATA).join("metadata"), folder)?,
        Source::Raft(_) => copy_folder(&it.path(node, DATA).join("groups"), folder)?,
        Source::Backup if !it.shape.has_backups => return Ok(()),
        Source::Backup => {
            for key in it.buckets[2].keys() {
                let file = folder.join(&key);
                fs::create_dir_all(file.parent().unwrap_or(folder))?;
                fs::write(file, it.buckets[2].content(&key).unwrap_or_default())?;
            }
        }
    }
    let key = base64::engine::general_purpose::STANDARD.decode(it.cluster_key(node)?.trim_ascii())?;
    let key = ClusterKey::from_octets(&key).context("no cluster key")?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let findings = runtime.block_on(findings_in(folder, source, &key))?;
    ensure!(findings.is_empty(), "{}", findings[..findings.len().min(SHOWN_FINDINGS)].join("; "));
    it.world.count("phase: derived data checked");
    Ok(())
}

fn copy_folder(from: &Path, to: &Path) -> Result<()> {
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from).with_context(|| from.display().to_string())? {
        let entry = entry?;
        match entry.file_type()?.is_dir() {
            true => copy_folder(&entry.path(), &to.join(entry.file_name()))?,
            false => drop(fs::copy(entry.path(), to.join(entry.file_name()))?),
        }
    }
    Ok(())
}

async fn findings_in(folder: &Path, source: Source, cluster_key: &ClusterKey) -> Result<Vec<String>> {
    let mut groups = Vec::new();
    let databases = match source {
        Source::Local => {
            let engine =
                LocalEngine::open(LocalConfig { path: folder.into(), ..LocalConfig::default() }).await?;
            let database = Database::new(engine);
            InstallationDatabases { mail: database.clone(), config: database }
        }
        Source::Raft(node) => {
            for name in ["mail", "config"] {
                groups.push(SurvivorData::open(&GroupConfig::new(name, folder.join(name), node)).await?);
            }
            InstallationDatabases { mail: groups[0].apply_log().await?, config: groups[1].apply_log().await? }
        }
        Source::Backup => {
            BackupTarget::folder(folder, cluster_key.clone()).await?.open(None).await?.databases
        }
    };
    let findings = Mutex::new(Vec::new());
    let stores = Stores { databases: &databases, cluster_key, bucket: None, gaps: &[] };
    let note = |finding: consistency::Finding| findings.lock().expect("no panic").push(finding.to_string());
    consistency::check(&stores, &note).await?;
    databases.mail.close().await;
    for group in groups {
        group.close().await;
    }
    Ok(findings.into_inner()?)
}
