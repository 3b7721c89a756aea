//! The installation and the faults of a seed with salvages.

use std::time::Duration;

use rand::Rng;
use rand::rngs::StdRng;

use super::draw::{Fault, Plan};
use super::kinds::Kind;
use super::periods::Periods;
use super::shape::{Shape, Topology, one_of};

/// The cases of damage that share one load.
const CASES: usize = 6;
const LONGEST_LOAD: Duration = Duration::from_secs(30);
const PACE: Duration = Duration::from_millis(800);

/// Changes the installation to one server with small tables, and without a backup.
pub(super) fn adapt(shape: &mut Shape, random: &mut StdRng) {
    shape.become_cluster();
    shape.topology = Topology::Server;
    shape.nodes = [1, 0];
    shape.has_backups = false;
    shape.has_bucket = random.random_bool(0.25);
    shape.periods = Periods {
        memtable_octets: Some(one_of(random, &[32 << 10, 64 << 10, 256 << 10])),
        ..Periods::default()
    };
}

/// Replaces the faults of a plan by cases of damage.
pub(super) fn apply(plan: &mut Plan, random: &mut StdRng) {
    plan.length = plan.length.min(LONGEST_LOAD);
    plan.pace = PACE;
    // The first salvaged server changes the bucket, which then no longer fits the original.
    let cases = if plan.shape.has_bucket { 1 } else { CASES };
    let case = |number| Fault {
        number,
        at: plan.length,
        kind: Kind::Salvage,
        seed: random.random(),
        is_aimed: false,
        has_rush: false,
    };
    plan.faults = (1..=cases).map(case).collect();
}
