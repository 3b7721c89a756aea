//! Faults of the network. The clients' machine is never cut off, so that clients reach both sides of a partition.

use std::time::Duration;

use futures::future::join_all;

use super::strike::Strike;
use crate::world::MachineId;

type Side = Vec<MachineId>;

impl Strike {
    fn describe(&self, side: &[MachineId]) -> String {
        side.iter().map(|machine| self.it.world.name(*machine)).collect::<Vec<_>>().join(" ")
    }

    pub(super) fn machines_of(&self, region: usize) -> Side {
        self.it.nodes.iter().filter(|node| node.region == region).map(|node| node.machine).collect()
    }

    /// Returns the machines on which the nodes depend.
    fn service_machines(&self) -> Side {
        let processes = self.it.witness.iter().chain(&self.it.database).map(|node| node.machine);
        let buckets = self.it.used_buckets().into_iter().map(|bucket| bucket.machine);
        processes.chain(buckets).chain([self.it.remote_machine]).collect()
    }

    /// Divides the machines: one node against all, or region against region with some machines on the wrong side.
    fn sides(&self) -> [Side; 2] {
        let it = &self.it;
        let chosen = self.node();
        if self.quiet_time.is_some() {
            let others =
                it.nodes.iter().map(|node| node.machine).filter(|machine| *machine != chosen.machine);
            let others: Side = others.chain(self.service_machines()).collect();
            return [vec![chosen.machine], vec![self.one_of(&others)]];
        }
        let is_by_region = it.shape.nodes[1] > 0 && self.chance(0.6);
        let strays = self.one_of(&[0.0, 0.3]);
        let mut sides = [Side::new(), Side::new()];
        for node in &it.nodes {
            let is_with_chosen = is_by_region && node.region == chosen.region;
            let is_inside = node.machine == chosen.machine || is_with_chosen != self.chance(strays);
            sides[usize::from(!is_inside)].push(node.machine);
        }
        for machine in self.service_machines() {
            // Both sides reach the others.
            if let Some(side) = sides.get_mut(self.one_of(&[0, 1, 1, 2])) {
                side.push(machine);
            }
        }
        sides
    }

    fn set_cut(&self, from: &[MachineId], to: &[MachineId], is_cut: bool) {
        for (from, to) in from.iter().flat_map(|from| to.iter().map(move |to| (*from, *to))) {
            self.it
                .world
                .change_link(from, to, |link| link.cuts = if is_cut { link.cuts + 1 } else { link.cuts - 1 });
        }
    }

    /// Cuts all links between two sides for a time.
    pub(super) async fn cut(&self, one: &[MachineId], other: &[MachineId], duration: Duration) {
        let seconds = duration.as_secs_f64();
        self.tell(format!("{} from {} for {seconds:.1} s", self.describe(one), self.describe(other)));
        for is_cut in [true, false] {
            self.set_cut(one, other, is_cut);
            self.set_cut(other, one, is_cut);
            self.wait(duration * u32::from(is_cut)).await;
        }
    }

    /// Cuts the links between two sides. Sometimes each machine of the second side returns at a time of its own.
    async fn cut_unevenly(&self, one: &[MachineId], other: &[MachineId], duration: Duration) {
        if self.chance(0.6) {
            return self.cut(one, other, duration).await;
        }
        let cuts = other.chunks(1).map(|other| self.cut(one, other, duration.mul_f64(self.among(1.0..1.7))));
        join_all(cuts).await;
    }

    pub(super) async fn partition(&self) {
        let [one, other] = self.sides();
        // With a witness, only a long cut changes roles.
        let duration = if self.it.shape.has_witness && self.chance(0.5) && self.quiet_time.is_none() {
            self.seconds(25.0..70.0)
        } else {
            self.duration()
        };
        self.cut_unevenly(&one, &other, duration).await;
    }

    /// Cuts the links from one of two sides to the other.
    pub(super) async fn cut_in_one_direction(&self, mut sides: [&[MachineId]; 2], duration: Duration) {
        sides.rotate_left(self.among(0..2));
        let [from, to] = sides;
        self.tell(format!(
            "only {} to {} for {:.1} s",
            self.describe(from),
            self.describe(to),
            duration.as_secs_f64()
        ));
        self.set_cut(from, to, true);
        self.wait(duration).await;
        self.set_cut(from, to, false);
    }

    pub(super) async fn cut_one_way(&self) {
        let [one, other] = self.sides();
        self.cut_in_one_direction([&one, &other], self.duration()).await;
    }

    pub(super) async fn flap(&self) {
        let [one, other] = self.sides();
        let period = self.one_of(&[0.5, 3.0, 10.0]);
        for _ in 0..self.among(2..6) {
            self.cut(&one, &other, self.seconds(0.1..period)).await;
            self.wait(self.seconds(0.1..period)).await;
        }
    }

    pub(super) async fn slow_down_links(&self) {
        let [one, other] = self.sides();
        let delay = Duration::from_millis(self.one_of(&[30, 120, 400, 2_000]));
        let pairs = || {
            one.iter().flat_map(|one| other.iter().flat_map(move |other| [(*one, *other), (*other, *one)]))
        };
        pairs().for_each(|(from, to)| self.it.world.change_link(from, to, |link| link.delay += delay));
        self.last(format!("{} to {} by {delay:?}", self.describe(&one), self.describe(&other))).await;
        pairs().for_each(|(from, to)| self.it.world.change_link(from, to, |link| link.delay -= delay));
    }

    pub(super) async fn slow_down_connection(&self) {
        let node = self.node();
        let connections = self.it.world.connections_of(node.machine);
        if !connections.is_empty() {
            let connection = self.one_of(&connections);
            self.it.world.slow_down_connection(connection, self.seconds(0.2..12.0));
            self.last(format!("one of {}", node.name)).await;
            self.it.world.slow_down_connection(connection, Duration::ZERO);
        }
    }

    pub(super) fn reset_connections(&self) {
        let node = self.node();
        let share = self.one_of(&[0.3, 1.0]);
        self.tell(&node.name);
        for connection in
            self.it.world.connections_of(node.machine).into_iter().filter(|_| self.chance(share))
        {
            self.it.world.reset_connection(connection);
        }
    }

    /// Cuts the link between the regions, and after a gap the primary region's link to the witness too.
    /// Sometimes one standby stays on the primary region's side.
    pub(super) async fn isolate(&self) {
        let region = self.console().region;
        let primary = self.machines_of(region);
        let gap = if self.chance(0.3) { Duration::ZERO } else { self.seconds(2.0..35.0) };
        let silence = self.seconds(24.0..45.0);
        let mut others = self.service_machines();
        others.retain(|machine| {
            self.it.witness.as_ref().is_some_and(|it| it.machine == *machine) || self.chance(0.3)
        });
        let mut backup = self.machines_of(1 - region);
        let mut primary_side = primary.clone();
        let mut longer = self.seconds(0.0..20.0);
        if backup.len() > 1 && self.chance(0.6) {
            // The other standbys wait for this one before they go on without it.
            longer += Duration::from_secs(25);
            primary_side.push(backup.remove(self.among(0..backup.len())));
        }
        let between_regions = self.cut_unevenly(&primary_side, &backup, gap + silence + longer);
        let from_others = async {
            self.wait(gap).await;
            self.cut(&primary, &others, silence).await;
        };
        futures::join!(between_regions, from_others);
    }
}
