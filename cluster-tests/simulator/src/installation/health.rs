//! Decides whether an installation is healthy, by what its nodes report.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use super::machines::{Installation, Node};
use super::settings::REGIONS;
use crate::plan::Topology;

const CHECK_INTERVAL: Duration = Duration::from_millis(1_500);
const HEALTHY_COPY_AGE_SECONDS: u64 = 5;

impl Installation {
    /// Repeats a check until it succeeds. After the time limit it fails with the check's last error.
    pub(crate) async fn retry<T>(
        &self,
        limit: Duration,
        mut check: impl AsyncFnMut() -> Result<T>,
    ) -> Result<T> {
        let end = self.world.now() + limit;
        loop {
            match check().await {
                Err(_) if self.world.now() < end => self.world.sleep(CHECK_INTERVAL).await,
                result => return result,
            }
        }
    }

    /// Succeeds if all nodes are ready and agree on their roles, all copies are current, and no merge is left.
    pub(crate) async fn check_health(&self) -> Result<()> {
        let began = self.world.now();
        for node in &self.nodes {
            self.monitor(node, "/health/ready")
                .await
                .with_context(|| format!("{} is not ready", node.name))?;
        }
        if self.shape.topology == Topology::Regions {
            let view = self.read_role(&self.nodes[0]).await?;
            let primary = usize::from(view["primary_region"] == REGIONS[1]);
            for node in &self.nodes {
                let view = self.read_role(node).await.with_context(|| node.name.clone())?;
                self.check_role(node, primary, &view)
                    .with_context(|| format!("{} reports {view}", node.name))?;
            }
            self.primary_region.set(primary);
        }
        if matches!(self.shape.topology, Topology::Cluster | Topology::Regions) && !self.shape.moves {
            let voters = self.region(self.primary_region.get());
            for node in &voters {
                let view = self.look(node, "/cluster").await.with_context(|| node.name.clone())?;
                check_groups(&view, voters.len()).with_context(|| format!("{} reports {view}", node.name))?;
            }
        }
        if self.history.borrow().losses.iter().all(|loss| loss.from < began) {
            self.history.borrow_mut().end_losses(self.world.now());
        }
        Ok(())
    }

    /// Succeeds if a node is ready, and has its part in each group again.
    pub(crate) async fn check_replica(&self, node: &Node) -> Result<()> {
        self.monitor(node, "/health/ready").await?;
        if self.shape.topology == Topology::Regions {
            let view = self.read_role(node).await?;
            if !view["backup"].is_null() {
                return self.check_role(node, 1 - node.region, &view);
            }
        }
        check_groups(&self.look(node, "/cluster").await?, self.shape.nodes[node.region])
    }

    fn check_role(&self, node: &Node, primary: usize, view: &Value) -> Result<()> {
        let backup = &view["backup"];
        ensure!(view["primary_region"] == REGIONS[primary], "another primary region");
        ensure!(backup.is_null() == (node.region == primary), "another role");
        ensure!(
            view["is_changing"] != true && view["switching_to"].is_null(),
            "a change of roles is under way"
        );
        ensure!(view["unfinished_merges"].as_u64().unwrap_or(0) == 0, "a merge is unfinished");
        ensure!(view["failover"]["obstacle"].is_null(), "failover is not possible");
        if backup.is_null() {
            return Ok(());
        }
        ensure!(backup["primary_available"] == true, "the primary region is unavailable");
        ensure!(backup["region_nodes"] == self.shape.nodes[node.region], "the region has another size");
        let is_current = |age: &Value| age.as_u64().is_some_and(|age| age <= HEALTHY_COPY_AGE_SECONDS);
        ensure!(!self.shape.has_standby || is_current(&backup["copy_age_seconds"]), "the metadata lags");
        ensure!(
            !self.shape.has_standby_bucket || is_current(&backup["bodies"]["age_seconds"]),
            "the bodies lag"
        );
        Ok(())
    }
}

fn check_groups(view: &Value, voters: usize) -> Result<()> {
    for group in view["groups"].as_array().context("no groups")? {
        ensure!(group["voters"].as_array().map(Vec::len) == Some(voters), "a group has other voters");
        ensure!(group["role"] == "leader" || group["role"] == "follower", "a voter has no vote");
        ensure!(!group["leader"].is_null() && group["trouble"].is_null(), "a group does not serve");
    }
    let nodes = view["nodes"].as_array().context("no nodes")?;
    ensure!(nodes.iter().all(|node| node["state"] != "old copy"), "a node has an old copy");
    Ok(())
}
