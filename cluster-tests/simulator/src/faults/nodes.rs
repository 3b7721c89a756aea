//! Faults of processes, disks and clocks.

use futures::future::join_all;

use super::strike::{Strike, names};
use crate::installation::Node;

const YEAR_MS: i64 = 365 * 24 * 60 * 60 * 1_000;

impl Strike {
    pub(super) async fn kill(&self, victims: &[&Node]) {
        for node in victims {
            self.it.hold(node);
            self.it.world.kill(node.machine);
        }
        self.last(names(victims)).await;
        victims.iter().for_each(|node| self.it.release(node));
    }

    pub(super) async fn restart(&self) {
        let victims = self.victims();
        self.tell(names(&victims));
        join_all(victims.iter().map(|node| self.it.stop(node))).await;
        self.it.world.sleep(self.seconds(0.0..3.0)).await;
        victims.iter().for_each(|node| self.it.release(node));
    }

    pub(super) async fn pause(&self) {
        let victims = self.victims();
        let duration = self.duration();
        self.tell(format!("{} for {:.1} s", names(&victims), duration.as_secs_f64()));
        let world = &self.it.world;
        join_all(victims.iter().map(|node| world.pause(node.machine, self.wait(duration)))).await;
    }

    /// Switches nodes off until [`Self::switch_on`].
    pub(super) fn switch_off(&self, victims: &[&Node]) {
        for node in victims {
            self.it.hold(node);
            let damage = self.it.world.cut_power(node.machine, &mut self.random.borrow_mut());
            let damage = damage.expect("the changes of the disk can be undone");
            let counts =
                [(damage.lost_names, "names"), (damage.lost_files, "writes"), (damage.torn_files, "sectors")];
            for (_, what) in counts.into_iter().filter(|(count, _)| *count > 0) {
                self.it.world.count(format!("phase: power loss with lost {what}"));
            }
        }
    }

    pub(super) fn switch_on(&self, victims: &[&Node]) {
        for node in victims {
            self.it.world.machine(node.machine).has_power = true;
            self.it.release(node);
        }
    }

    pub(super) async fn lose_power(&self, victims: &[&Node]) {
        self.switch_off(victims);
        self.last(names(victims)).await;
        self.switch_on(victims);
    }

    pub(super) async fn fail_syncs(&self) {
        let node = self.node();
        self.it.world.change_disk(node.machine, |disk| disk.fails_syncs = true);
        self.tell(&node.name);
        self.it.world.sleep(self.seconds(0.01..3.0)).await;
        self.it.world.change_disk(node.machine, |disk| disk.fails_syncs = false);
    }

    pub(super) async fn fill_disk(&self) {
        let node = self.node();
        self.it.world.change_disk(node.machine, |disk| disk.is_full = true);
        self.last(&node.name).await;
        self.it.world.change_disk(node.machine, |disk| disk.is_full = false);
    }

    pub(super) async fn slow_down_disk(&self) {
        let node = self.node();
        let delay_ns = self.one_of(&[50, 500, 6_000]) * 1_000_000;
        self.it.world.change_disk(node.machine, |disk| disk.sync_ns += delay_ns);
        self.last(format!("{} syncs in up to {} ms", node.name, delay_ns / 1_000_000)).await;
        self.it.world.change_disk(node.machine, |disk| disk.sync_ns -= delay_ns);
    }

    /// Returns a node or the witness.
    fn clock_owner(&self) -> &Node {
        self.it.witness.as_ref().filter(|_| self.chance(0.2)).unwrap_or_else(|| self.node())
    }

    /// Sets a wall clock wrong, within the few minutes that the manual allows.
    pub(super) async fn jump_clock(&self) {
        let node = self.clock_owner();
        let jump_ms = self.among(-90_000..90_000);
        self.it.world.machine(node.machine).clock.error_ms += jump_ms;
        self.last(format!("{} by {jump_ms} ms", node.name)).await;
        self.it.world.machine(node.machine).clock.error_ms -= jump_ms;
    }

    /// Sets the wall clock of a node or a region wrong by a year. Sometimes the servers start with that clock.
    pub(super) async fn misdate(&self) {
        let victims = self.victims();
        let error_ms = self.one_of(&[-YEAR_MS, YEAR_MS]);
        let shift = |by_ms| {
            victims.iter().for_each(|node| self.it.world.machine(node.machine).clock.error_ms += by_ms)
        };
        shift(error_ms);
        if self.chance(0.3) {
            victims.iter().for_each(|node| self.it.world.kill(node.machine));
        }
        self.last(format!("{} {}", names(&victims), if error_ms < 0 { "behind" } else { "ahead" })).await;
        shift(-error_ms);
    }

    /// Lets a machine's clocks run so that any two rates differ by less than a quarter.
    pub(super) async fn change_clock_rate(&self) {
        let node = self.clock_owner();
        let set_rate = |rate| {
            let now = self.it.world.now();
            self.it.world.machine(node.machine).clock.set_rate(now, rate);
        };
        let rate = self.among(0.89..1.11);
        set_rate(rate);
        self.last(format!("{} at {rate:.2}", node.name)).await;
        set_rate(1.0);
    }
}
