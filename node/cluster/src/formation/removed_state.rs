//! Moves the state of a removed node aside, so that the machine can join again. The state is kept, because it
//! may contain mail that the cluster has lost. The state of a frontend contains no mail, and is deleted.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use anyhow::Context;
use sterna_storage_kv::durable_fs;
use sterna_storage_types::Timestamp;

use crate::files::ClusterFolder;
use crate::groups::GROUPS;
use crate::pki::credentials::NodeCertificate;
use crate::pki::identity::Identity;

/// Returns whether the node was removed from its cluster, or is a frontend with an expired certificate.
pub(crate) fn has_left(folder: &ClusterFolder) -> anyhow::Result<bool> {
    let has_expired = |own: NodeCertificate| own.facts.is_frontend() && own.facts.until < Timestamp::now();
    Ok(folder.is_removed() || folder.credentials()?.is_some_and(has_expired))
}

/// Moves the old node's state out of the way, so that the machine can join as a new node.
pub(crate) fn leave_behind(data: &Path) -> anyhow::Result<()> {
    leave_behind_with(data, &[])
}

/// Like [`leave_behind`], and also moves these files of the data folder.
pub(super) fn leave_behind_with(data: &Path, files: &[&str]) -> anyhow::Result<()> {
    let own = ClusterFolder::below(data).credentials()?.context("the data folder belongs to no node")?;
    let aside = set_aside(data, own.facts.identity, files)?;
    if own.facts.is_frontend() {
        durable_fs::remove_folder(&aside).with_context(|| format!("deleting {}", aside.display()))?;
        tracing::info!("this frontend had left the cluster, joining anew");
    } else {
        // Meaning: the node was replaced while it was off.
        // Remedy: delete the folder that the message names, once you are sure that no mail is missing.
        tracing::warn!(folder = %aside.display(), "this node was removed from the cluster: old state moved aside, joining anew");
    }
    Ok(())
}

/// Moves the node's files and its Raft groups to a folder of their own, and returns the path of that folder.
/// If this is interrupted, the next run continues it.
fn set_aside(data: &Path, identity: Identity, files: &[&str]) -> anyhow::Result<PathBuf> {
    let aside = data.join(format!("removed-{}-{}", identity.cluster, identity.node));
    let moved = || {
        durable_fs::create_folder(&aside)?;
        // The folder `cluster` is moved last, because it records that the node was removed. After an
        // interruption, the next run needs that record in order to finish the move.
        for name in files.iter().chain(&[GROUPS, "cluster"]) {
            match fs::rename(data.join(name), aside.join(name)) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
                _ => durable_fs::sync_folder(&aside)?,
            }
        }
        durable_fs::sync_folder(data)
    };
    moved().with_context(|| format!("moving the state of a removed node to {}", aside.display()))?;
    Ok(aside)
}
