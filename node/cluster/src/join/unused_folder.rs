//! Checks that no other node uses a data folder, before a new node is created in it.

use std::path::Path;

use anyhow::{Context, bail};
use sterna_node_config::data_folder;

use crate::files::ClusterFolder;
use crate::groups::GROUPS;
use crate::pki::identity::Identity;

/// Returns the folder `cluster`, created if missing. Fails if the data folder belongs to a node or contains
/// mail.
pub(super) fn check_unused(data: &Path) -> anyhow::Result<ClusterFolder> {
    if data.join("metadata").exists() {
        bail!(
            "{} contains the mail of a single server: keep it, and use another data folder (`sterna migrate` moves mail)",
            data.display()
        );
    }
    check_no_node(data)
}

/// Returns the folder `cluster`, created if missing. Fails if the data folder belongs to a node.
pub(super) fn check_no_node(data: &Path) -> anyhow::Result<ClusterFolder> {
    data_folder::make_folder(data).with_context(|| format!("creating the data folder {}", data.display()))?;
    let folder = ClusterFolder::below(data);
    if let Some(Identity { cluster, node }) = folder.credentials()?.map(|known| known.facts.identity) {
        bail!(
            "{} already belongs to node {node} of the cluster {cluster}: to join as a new node, move that folder aside and keep it",
            data.display()
        );
    }
    if data.join(GROUPS).exists() {
        let folder = data.join(GROUPS);
        bail!(
            "{} is left over from another node: move it away if that node is permanently gone, otherwise \
             use another data folder",
            folder.display()
        );
    }
    folder.make().with_context(|| format!("creating the folder `cluster` in {}", data.display()))?;
    Ok(folder)
}
