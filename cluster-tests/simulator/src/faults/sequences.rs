//! Faults that a plan has alone: one that lasts long, and three that build on each other.

use std::time::Duration;

use anyhow::{Context, Result};

use super::strike::Strike;
use crate::installation::Node;
use crate::plan::{Fault, Kind, Topology};

/// The other nodes take over within 30 seconds, and a client may need some more to find one of them.
const TAKEOVER_TIME: Duration = Duration::from_secs(40);
const HEALING_TIMEOUT: Duration = Duration::from_secs(400);

impl Strike {
    /// Returns a fault of one node or link that outlasts all leases and timeouts.
    pub(super) fn draw_long_fault(&self) -> Self {
        use Kind::*;
        let mut kinds = vec![Pause, SlowDisk, FullDisk, Kill, PowerLoss, SlowLink, SlowConnection, ClockYear];
        kinds.extend([Partition, OneWayCut].repeat(4));
        kinds.extend(self.it.shape.has_bucket.then_some(BucketOutage));
        let fault = Fault { kind: self.one_of(&kinds), seed: self.among(0..u64::MAX), ..self.fault.clone() };
        Self { quiet_time: Some(self.seconds(65.0..100.0)), ..Self::new(&self.it, &fault) }
    }

    /// Checks that a region of three or more nodes has served in the later part of one long fault (I4).
    pub(super) fn check_service(&self, began: Duration) {
        let it = &self.it;
        let has_served =
            |node: &Node| it.history.borrow().has_served(node.machine, began + TAKEOVER_TIME, it.world.now());
        let is_redundant = it.shape.nodes[0] >= 3 && it.shape.topology != Topology::Server;
        if is_redundant && it.world.now() > began + TAKEOVER_TIME * 3 / 2 && !it.nodes.iter().any(has_served)
        {
            it.world.fail("I4: one fault stops the service", "", self.fault.kind.name());
        }
    }

    /// Lets one of three voters lag, then spoils the disk of the second, and then stops the third. Only that one is sure
    /// to have all commits, so the first two must not go on without it.
    pub(super) async fn chain(&self) -> Result<()> {
        let it = &self.it;
        let mut voters = it.region(0);
        voters.rotate_left(self.among(0..3));
        let bad_disk = self.one_of(&[Kind::FileDamage, Kind::FileDamage, Kind::OldCopy, Kind::LostDisk]);
        if bad_disk == Kind::OldCopy {
            self.copy_folder(voters[0]).await?;
        }
        let [spoiled, mut lagging, mut absent] = voters.try_into().ok().context("no three voters")?;
        if it.look(lagging, "/cluster").await?["groups"][1]["role"] == "leader" {
            std::mem::swap(&mut lagging, &mut absent);
        }
        self.tell(format!("{} lags", lagging.name));
        self.take_down(lagging).await;
        it.world.sleep(self.seconds(2.0..15.0)).await;
        self.rush(it.nodes.iter().position(|node| node.machine == absent.machine)).await;
        it.world.sleep(self.seconds(0.0..1.0)).await;
        self.take_down(spoiled).await;
        self.take_down(absent).await;
        self.tell(format!("{} of {}, while {} is absent", bad_disk.name(), spoiled.name, absent.name));
        it.world.count(format!("phase: chain with {}", bad_disk.name()));
        let mut damages = Vec::new();
        match bad_disk {
            Kind::FileDamage => damages = self.damage_node(spoiled),
            Kind::OldCopy => self.put_copy_back(spoiled)?,
            _ => it.wipe(spoiled),
        }
        [spoiled, lagging].into_iter().for_each(|node| it.release(node));
        it.world.sleep(self.seconds(8.0..25.0)).await;
        it.release(absent);
        self.await_repair(spoiled, &damages).await;
        it.retry(HEALING_TIMEOUT, async || it.check_health().await).await
    }
}
