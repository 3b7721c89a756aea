//! Two regions of three standbys each, and a witness at a third place.

use std::fs;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use sterna_cluster_tests::background::Background;
use sterna_cluster_tests::cluster::join_command;
use sterna_cluster_tests::fake_clock::FakeClock;
use sterna_cluster_tests::host::{TIMEOUT, wait_within};
use sterna_cluster_tests::programs::run;
use sterna_cluster_tests::server::TestServer;
use sterna_cluster_tests::virtual_network::{Host, Link};

use super::installation::{BETWEEN_REGIONS, Installation, THIRD_PLACE};
use super::region::{Bucket, Region, start_joined};
use crate::regions::pair::{Places, is_primary};

/// The link to the witness: a round trip takes 300 ms.
const TO_WITNESS: Link = Link { delay: Duration::from_millis(150), ..Link::DIRECT };
const WITNESS: SocketAddr = SocketAddr::new(std::net::IpAddr::V4(THIRD_PLACE), 8428);
/// `failover.max_lag_seconds`
const MAX_LAG_SECONDS: u64 = 60;

/// A corner of the triangle, by its present role.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Corner {
    Primary,
    Standby,
    Witness,
}

pub(super) struct Triangle {
    pub(super) world: Installation,
    /// Whether `south` was the primary region when [`Self::settle`] last returned.
    is_south: bool,
    witness: Option<Background>,
    /// The clocks of `north` and of the witness. `south` has the machine's.
    pub(super) clocks: [FakeClock; 2],
    places: Places,
}

/// Returns the environment for a clock that is read from its file only once in a second, which saves CPU time.
fn on_clock(clock: &FakeClock) -> Vec<(&'static str, &'static str)> {
    let others = clock.environment().into_iter().filter(|(name, _)| *name != "FAKETIME_NO_CACHE");
    others.chain([("FAKETIME_CACHE_DURATION", "1")]).collect()
}

impl Triangle {
    pub(super) fn start() -> Self {
        let (places, clocks) = (Places::new(), <[FakeClock; 2]>::default());
        let world = Installation::start_with(
            |_, _| true,
            |region, options| {
                places.add_witness(options, WITNESS, MAX_LAG_SECONDS);
                // A new standby copies every segment, and an hour has too many of one second.
                options.settings = options.settings.replace("age_seconds = 1\n", "age_seconds = 20\n");
                options.log_filter = Some("info".into());
                if region == "north" {
                    options.environment = on_clock(&clocks[0]);
                }
            },
        );
        world.south.on(0, |node| node.add_account("bob"));
        let mut triangle = Self { world, is_south: true, witness: None, clocks, places };
        triangle.heal();
        triangle
    }

    pub(super) fn region(&self, corner: Corner) -> &Region {
        if self.is_south(corner) { &self.world.south } else { &self.world.north }
    }

    pub(super) fn region_mut(&mut self, corner: Corner) -> &mut Region {
        if self.is_south(corner) { &mut self.world.south } else { &mut self.world.north }
    }

    pub(super) fn bucket(&self, corner: Corner) -> &Bucket {
        if self.is_south(corner) { &self.world.south_bucket } else { &self.world.north_bucket }
    }

    fn is_south(&self, corner: Corner) -> bool {
        (corner == Corner::Primary) == self.is_south
    }

    pub(super) fn hosts(&self, corner: Corner) -> Vec<Host> {
        match corner {
            Corner::Witness => {
                self.world.router.hosts().iter().filter(|it| it.address() == THIRD_PLACE).cloned().collect()
            }
            _ if self.is_south(corner) => self.world.hosts_of_south(),
            _ => self.world.hosts_of_north(),
        }
    }

    /// Cuts or mends one direction of a link.
    pub(super) fn set_way(&self, from: Corner, to: Corner, is_cut: bool) {
        let intact = if [from, to].contains(&Corner::Witness) { TO_WITNESS } else { BETWEEN_REGIONS };
        self.world.router.set(&self.hosts(from), &self.hosts(to), if is_cut { Link::CUT } else { intact });
    }

    pub(super) fn kill_witness(&mut self) {
        self.witness = None;
    }

    /// Mends all links, and starts the witness unless it runs.
    pub(super) fn heal(&mut self) {
        self.world.heal();
        for region in [Corner::Primary, Corner::Standby] {
            self.set_way(region, Corner::Witness, false);
            self.set_way(Corner::Witness, region, false);
        }
        if self.witness.is_none() {
            let start = || self.places.start_witness(WITNESS, &on_clock(&self.clocks[1]));
            self.witness = Some(self.hosts(Corner::Witness)[0].run(start));
        }
    }

    /// Kills a node and starts it again at once.
    pub(super) fn crash(&mut self, corner: Corner, place: usize) {
        let region = self.region_mut(corner);
        let node = &mut region.nodes[place];
        node.kill();
        region.hosts[place].run(|| node.launch());
    }

    /// Destroys the primary region, with its disks and its bucket.
    pub(super) fn destroy_primary(&mut self) {
        self.world.cut_off(&self.hosts(Corner::Primary));
        let nodes = &mut self.region_mut(Corner::Primary).nodes;
        nodes.iter_mut().for_each(TestServer::kill);
        nodes.iter().for_each(|node| fs::remove_dir_all(node.data()).expect("its folder"));
        self.bucket(Corner::Primary).empty();
    }

    /// Joins new machines in the place of the destroyed region.
    pub(super) fn rebuild_primary(&mut self) {
        self.heal();
        let join = self.region(Corner::Standby).on(0, |node| join_command(node, 3));
        self.region_mut(Corner::Primary).on_all(|_, node| start_joined(node, &join));
    }

    /// Returns whether all nodes of the region say that it is the primary one.
    pub(super) fn serves(&self, corner: Corner) -> bool {
        (0..3).all(|place| self.region(corner).on(place, is_primary))
    }

    /// Returns whether all nodes of the region have a vote in both groups.
    fn votes(&self, corner: Corner) -> bool {
        let status =
            self.region(corner).on(0, |node| run(&mut node.command(&["cluster", "status", "--json"])));
        let status: serde_json::Value = serde_json::from_str(&status.stdout).unwrap_or_default();
        let has_three =
            |group: &serde_json::Value| group["voters"].as_array().is_some_and(|it| it.len() == 3);
        status["groups"].as_array().is_some_and(|groups| groups.iter().all(has_three))
    }

    /// Waits until one region is the primary one, and the other its standby with all mail, ready to take over.
    /// Returns whether the regions have changed their roles.
    pub(super) fn settle(&mut self) -> bool {
        let mut since = None;
        let has_changed = wait_within(8 * TIMEOUT, "a primary region and its standby", || {
            // Each look starts three processes, which would take CPU time from the servers.
            std::thread::park_timeout(Duration::from_secs(1));
            let is_swapped = [false, true].into_iter().find(|is_swapped| {
                self.serves(if *is_swapped { Corner::Standby } else { Corner::Primary })
            })?;
            let standby = self.region(if is_swapped { Corner::Primary } else { Corner::Standby });
            let lags: Option<Vec<_>> = (0..3).map(|place| standby.on(place, lag_when_ready)).collect();
            let Some(lag) = lags.and_then(|lags| lags.into_iter().max()) else {
                since = None;
                return None;
            };
            (lag + Duration::from_secs(1) < since.get_or_insert_with(Instant::now).elapsed())
                .then_some(is_swapped)
        });
        self.is_south ^= has_changed;
        wait_within(2 * TIMEOUT, "three voters", || self.votes(Corner::Primary).then_some(()));
        has_changed
    }
}

/// Returns the stated lag of a standby that has merged its past, holds back no mail, and would take over.
pub(super) fn lag_when_ready(node: &TestServer) -> Option<Duration> {
    let is_past = |entry: fs::DirEntry| entry.file_name().to_string_lossy().starts_with("removed-");
    if !node.is_ready() || fs::read_dir(node.data()).ok()?.flatten().any(is_past) {
        return None;
    }
    let status = run(&mut node.command(&["region", "status", "--json"])).stdout;
    let status: serde_json::Value = serde_json::from_str(&status).ok()?;
    let (backup, failover) = (&status["backup"], &status["failover"]);
    let is_ready = status["is_changing"] == false
        && status["switching_to"].is_null()
        && backup["primary_available"] == true
        && failover["obstacle"].is_null();
    let lag = backup["copy_age_seconds"].as_u64()?.max(backup["bodies"]["age_seconds"].as_u64()?);
    is_ready.then_some(Duration::from_secs(lag))
}
