//! Faults that destroy data, each followed by the steps that the manual gives. They begin in a healthy installation,
//! and no other fault begins until they call `admit`.

use std::fs;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use futures::future::join_all;
use serde_json::Value;

use super::strike::{Strike, names};
use crate::installation::{DATA, Loss, Node};

/// How long the operator's steps may take under further faults.
const STEP_TIMEOUT: Duration = Duration::from_secs(400);
/// With a witness, the operator promotes by hand only after this time.
const FAILOVER_TIME: Duration = Duration::from_secs(90);
/// Well below `failover.max_lag_seconds`, with the lease added.
const SMALL_LAG: Duration = Duration::from_secs(25);
const LAST_COMMITS_TIME: Duration = Duration::from_secs(1);
/// A ready follower has all commits that are older than this.
const REPLICATION_TIME: Duration = Duration::from_secs(5);

impl Strike {
    /// Runs `strike` during a fault that makes the copies in the other region lag, and during a rush to a node.
    async fn during_lag(&self, lag: Duration, target: &Node, strike: impl Future<Output = ()>) {
        let it = &self.it;
        let primary = it.primary_region.get();
        let target = it.nodes.iter().position(|node| node.machine == target.machine);
        let fault = async {
            let duration = lag + self.seconds(1.0..10.0);
            let [primary_nodes, backup_nodes] = [primary, 1 - primary].map(|region| self.machines_of(region));
            if it.shape.has_standby_bucket && self.chance(0.4) {
                self.cut(&backup_nodes, &[it.buckets[1 - primary].machine], duration).await;
            } else if !backup_nodes.is_empty() && self.chance(0.2) {
                self.cut_in_one_direction([&primary_nodes, &backup_nodes], duration).await;
            } else if !backup_nodes.is_empty() {
                self.cut(&primary_nodes, &backup_nodes, duration).await;
            }
        };
        futures::join!(fault, async {
            let early = lag.mul_f64(self.among(0.0..0.7));
            it.world.sleep(early).await;
            self.rush(target).await;
            it.world.sleep(lag - early).await;
            self.rush(target).await;
            strike.await;
        });
    }

    fn lag(&self) -> Duration {
        if self.chance(0.2) { Duration::ZERO } else { self.seconds(1.0..40.0) }
    }

    /// Destroys the disk of one node in a region of three or more.
    pub(super) async fn lose_disk(&self, admit: impl FnOnce()) -> Result<()> {
        let it = &self.it;
        let nodes: Vec<_> = it.nodes.iter().filter(|node| it.shape.nodes[node.region] >= 3).collect();
        let victim = [self.one_of(&nodes)];
        let strike = async {
            self.switch_off(&victim);
            it.wipe(victim[0]);
            admit();
            self.last(&victim[0].name).await;
            self.switch_on(&victim);
        };
        self.during_lag(self.lag(), victim[0], strike).await;
        Ok(())
    }

    /// Stops a voter, copies its data folder, and waits until it serves again.
    pub(super) async fn copy_folder(&self, node: &Node) -> Result<()> {
        let it = &self.it;
        it.stop(node).await;
        self.tell(format!("copies the folder of {}", node.name));
        let copy = it.path(node, "copy");
        let status =
            Command::new("cp").args(["-a", "--sparse=always"]).arg(it.path(node, DATA)).arg(&copy).status();
        ensure!(status?.success(), "cannot copy a data folder");
        it.release(node);
        it.retry(STEP_TIMEOUT, async || it.check_health().await).await
    }

    /// Replaces the data folder of a node that is held by that copy.
    pub(super) fn put_copy_back(&self, node: &Node) -> Result<()> {
        self.it.wipe(node);
        Ok(fs::rename(self.it.path(node, "copy"), self.it.path(node, DATA))?)
    }

    /// Copies a voter's data folder, and puts the copy back later.
    pub(super) async fn put_back_old_copy(&self) -> Result<()> {
        let it = &self.it;
        let node = self.one_of(&it.region(0));
        self.copy_folder(node).await?;
        // With another voter that lags, this one's acknowledgements are needed.
        let other = self.one_of(&it.region(0));
        it.stop(other).await;
        it.world.sleep(self.seconds(1.0..20.0)).await;
        it.stop(node).await;
        self.tell(format!("puts it back, while {} is stopped", other.name));
        self.put_copy_back(node)?;
        [node, other].into_iter().for_each(|node| it.release(node));
        it.retry(STEP_TIMEOUT, async || it.check_health().await).await
    }

    /// Runs a command on a stopped node. Kills it once, sometimes, since the manual says to repeat it then.
    async fn run_until_done(&self, node: &Node, command: &str) -> Result<()> {
        let it = &self.it;
        self.tell(format!("{command} on {}", node.name));
        if self.chance(0.5) {
            let limit = Duration::from_secs_f64(0.002 * 10_000_f64.powf(self.among(0.0..1.0)));
            if let Some((0, _)) = it.world.within(limit, it.world.wait_for(it.start(node, command))).await {
                return Ok(());
            }
            self.tell("the power fails, and the command is repeated");
            self.switch_off(&[node]);
            self.switch_on(&[node]);
        }
        let (status, line) = it
            .world
            .within(STEP_TIMEOUT, it.world.wait_for(it.start(node, command)))
            .await
            .context("no end")?;
        ensure!(status == 0, "{command}: {line}");
        Ok(())
    }

    /// Continues with one node's state: runs the command there, and lets the others join with empty folders.
    async fn continue_from(&self, node: &Node, command: &str) -> Result<()> {
        let it = &self.it;
        self.run_until_done(node, command).await?;
        it.history.borrow_mut().end_losses(it.world.now());
        it.release(node);
        it.retry(STEP_TIMEOUT, async || it.monitor(node, "/health/ready").await).await?;
        it.nodes.iter().filter(|other| other.machine != node.machine).for_each(|other| it.release(other));
        Ok(())
    }

    /// Stops all nodes for good, except that the survivor keeps its disk.
    fn destroy_all(&self, survivor: Option<&Node>, lost_from: Duration) {
        let it = &self.it;
        it.history.borrow_mut().losses.push(Loss {
            from: lost_from,
            until: None,
            is_final: true,
            survivor: None,
        });
        for node in &it.nodes {
            it.hold(node);
            it.world.kill(node.machine);
            if survivor.is_none_or(|survivor| survivor.machine != node.machine) {
                it.wipe(node);
            }
        }
    }

    pub(super) async fn lose_majority(&self) -> Result<()> {
        let it = &self.it;
        let lost_from = it.world.now().saturating_sub(REPLICATION_TIME);
        let survivor = self.one_of(&it.region(0));
        it.hold(survivor);
        it.world.kill(survivor.machine);
        self.last(format!("only {} is left, which was stopped", survivor.name)).await;
        self.destroy_all(Some(survivor), lost_from);
        it.release(survivor);
        self.continue_from(survivor, "sterna cluster recover --accept-loss").await
    }

    pub(super) async fn lose_installation(&self) -> Result<()> {
        let it = &self.it;
        let first = &it.nodes[0];
        let mut lost_from = Duration::ZERO;
        let back_up = async || {
            lost_from = it.world.now();
            self.command(first, "POST /backups", Value::Null).await
        };
        it.retry(STEP_TIMEOUT, back_up).await?;
        self.last("all disks are lost after a wait").await;
        let key = it.cluster_key(first)?;
        self.destroy_all(None, lost_from);
        if self.chance(0.5) {
            it.buckets[0].destroy();
        }
        fs::write(it.path(first, "etc/sterna/cluster.key"), key)?;
        let option = if self.fault.seed.is_multiple_of(2) { " --serve-early" } else { "" };
        let restore = format!("sterna backup restore --all --cluster-key /etc/sterna/cluster.key{option}");
        self.continue_from(first, &restore).await
    }

    /// Switches the primary region off until the other has taken over. If `destroys`, it loses its disks and its bucket.
    pub(super) async fn lose_region(&self, destroys: bool, admit: impl FnOnce()) -> Result<()> {
        let it = &self.it;
        let lost = it.primary_region.get();
        let victims = it.region(lost);
        let lag = self.lag();
        // Bodies that are packed during the lag count with the time for which they were staged.
        let packs_early = !it.shape.has_standby_bucket || it.shape.segment_age_seconds <= 5;
        // Without further faults, nothing may keep the standby from taking over by itself.
        let is_automatic = it.shape.has_witness && lag < SMALL_LAG && packs_early && self.chance(0.5);
        let strike = async {
            self.tell(format!("{} {}", names(&victims), if destroys { "destroyed" } else { "switched off" }));
            self.switch_off(&victims);
            if destroys {
                let from = it.copied_until(1 - lost);
                self.tell(format!("the copies were complete up to {:.1}", from.as_secs_f64()));
                it.history.borrow_mut().losses.push(Loss {
                    from,
                    until: None,
                    is_final: true,
                    survivor: Some(1 - lost),
                });
                victims.iter().for_each(|node| it.wipe(node));
                if it.shape.has_standby_bucket {
                    it.buckets[lost].destroy();
                }
            }
            if !is_automatic {
                admit();
            }
        };
        self.during_lag(lag, self.one_of(&it.region(1 - lost)), strike).await;
        // The operator reads the age of the copies once more, since the last commits may have changed it.
        it.world.sleep(LAST_COMMITS_TIME).await;
        join_all(it.region(1 - lost).into_iter().map(|node| it.read_role(node))).await;
        self.promote(1 - lost, is_automatic).await?;
        if destroys {
            it.history.borrow_mut().end_losses(it.world.now());
        }
        self.switch_on(&victims);
        Ok(())
    }

    /// Waits until a region serves as the primary one, and promotes it by hand if no witness does.
    async fn promote(&self, region: usize, is_automatic: bool) -> Result<()> {
        let it = &self.it;
        let nodes = it.region(region);
        let serves = async || {
            let answers = join_all(nodes.iter().map(|node| it.monitor(node, "/health/primary"))).await;
            answers.into_iter().reduce(Result::or).expect("a node")
        };
        if !it.shape.has_witness || it.retry(FAILOVER_TIME, serves).await.is_err() {
            ensure!(!is_automatic, "no failover within {FAILOVER_TIME:?}");
            // Without a witness, the operator repeats the command on the same node.
            let first = self.one_of(&nodes);
            let console = || if it.shape.has_witness { self.one_of(&nodes) } else { first };
            let by_hand = async || {
                drop(self.command(console(), "POST /region/promote", Value::Null).await);
                it.retry(Duration::from_secs(30), serves).await
            };
            it.retry(STEP_TIMEOUT, by_hand).await.context("the standby is not promoted")?;
        }
        it.primary_region.set(region);
        Ok(())
    }
}
