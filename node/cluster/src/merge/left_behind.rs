//! Names the changes of the cluster's nodes, which a merge never applies.

use sterna_storage_kv::merge::Unmerged;
use sterna_storage_raft::cluster::Roster;
use sterna_storage_types::Result;

/// Names the nodes that the former region has removed, and that still belong to the cluster here. The promotion has
/// removed all others.
pub(crate) async fn removed_nodes(former: &Roster, here: &Roster) -> Result<Vec<Unmerged>> {
    let former = former.nodes().await?;
    let mut nodes = here.nodes().await?;
    nodes.retain(|own| {
        own.removed.is_none() && former.iter().any(|it| it.id == own.id && it.removed.is_some())
    });
    Ok(nodes
        .iter()
        .map(|node| Unmerged::change(format!("node {}", node.id), "removed from the cluster"))
        .collect())
}
