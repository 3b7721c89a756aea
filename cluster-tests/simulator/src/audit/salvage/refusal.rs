//! Checks that a single server does not start with a damaged manifest, and deletes no table because of it (I14).

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use rand::rngs::StdRng;

use crate::faults::damage_manifest;
use crate::installation::{DATA, Installation};
use crate::world::files_below;

const TREE: &str = "metadata/tree";
const REFUSAL_TIMEOUT: Duration = Duration::from_secs(10);

/// Damages the manifest of the halted server, and starts it. Does nothing without tables, as the log then has everything.
pub(super) async fn check_refusal(it: &Installation, random: &mut StdRng) -> Result<()> {
    let node = &it.nodes[0];
    let data = it.path(node, DATA);
    let tables = || files_below(&data.join(TREE).join("tables")).unwrap_or_default();
    let before = tables();
    if before.is_empty() {
        return Ok(());
    }
    let damage = damage_manifest(it, TREE, random)?;
    let ended = it.world.within(REFUSAL_TIMEOUT, it.world.wait_for(it.start(node, "sterna serve"))).await;
    it.world.kill(node.machine);
    let (status, line) = ended.with_context(|| format!("the server runs after {damage}"))?;
    ensure!(status == 1 && line.contains(TREE), "status {status} after {damage}: {line}");
    ensure!(tables() == before, "the tables have changed after {damage}");
    it.world.count("phase: start with a damaged manifest refused");
    Ok(())
}
