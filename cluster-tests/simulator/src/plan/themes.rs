//! What a seed concentrates on. A theme changes the installation and the faults that were drawn for it.

use std::time::Duration;

use rand::Rng;
use rand::rngs::StdRng;

use super::draw::{Fault, Plan};
use super::kinds::{Class, Kind};
use super::shape::{Shape, Topology, one_of};

/// Longer than a long fault with the retries after it, so that only mail expires that is always deferred.
const QUEUE_SECONDS: u64 = 170;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Theme {
    /// Many faults at once.
    Mixed,
    /// Damage of files and objects under a light load, with few other faults.
    Damage,
    /// One long fault.
    Quiet,
    /// Faults that build on each other.
    Chain,
    /// Damage in the store of a single server without a backup, and nothing else.
    Salvage,
}

impl Theme {
    /// Returns the theme by the last digit of a seed.
    pub(super) fn of(seed: u64) -> Self {
        match seed % 10 {
            4 | 8 => Self::Damage,
            6 => Self::Quiet,
            0 => Self::Chain,
            9 if seed % 20 == 19 => Self::Salvage,
            _ => Self::Mixed,
        }
    }

    /// Adapts an installation before its faults are drawn.
    pub(super) fn adapt(self, shape: &mut Shape, random: &mut StdRng) {
        if self == Self::Chain || self == Self::Damage && random.random_bool(0.3) {
            shape.become_cluster();
        }
        let periods = &mut shape.periods;
        match self {
            Self::Mixed => {}
            Self::Salvage => return super::salvage::adapt(shape, random),
            Self::Quiet => {
                periods.queue_seconds = one_of(random, &[None, Some(QUEUE_SECONDS)]);
                shape.moves = false;
            }
            Self::Damage | Self::Chain => {
                periods.scrub_seconds = Some(one_of(random, &[5, 10, 20]));
                periods.memtable_octets = Some(one_of(random, &[32 << 10, 64 << 10]));
            }
        }
        if self == Self::Damage {
            // Nothing repairs garbage, so it must be deleted soon.
            periods.has_frequent_backups = true;
            periods.upload_seconds = periods.upload_seconds.or(Some(45));
            shape.grace_seconds = 60;
            shape.has_backups = !shape.has_standby_bucket || random.random_bool(0.85);
            shape.staging_octets = 4096;
            shape.segment_age_seconds = one_of(random, &[1, 1, 5]);
            shape.octets_per_second = 50_000_000;
        }
    }

    /// Adds this theme's faults to a plan, and removes those that would hide them.
    pub(super) fn apply(self, plan: &mut Plan, random: &mut StdRng) {
        let shape = plan.shape.clone();
        match self {
            Self::Mixed => {
                if random.random_bool(0.25) {
                    plan.repeat(Kind::ClockYear, 40.0, random);
                }
                if random.random_bool(0.5) {
                    plan.rotate_in_gap(random);
                }
            }
            Self::Salvage => super::salvage::apply(plan, random),
            Self::Quiet | Self::Chain => {
                plan.faults.clear();
                plan.length = plan.length.min(Duration::from_secs(20));
                let kind = if self == Self::Quiet { Kind::LongFault } else { Kind::Chain };
                for _ in 0..if self == Self::Chain { 2 } else { 1 } {
                    plan.add(kind, plan.length.mul_f64(random.random_range(0.3..1.0)), random);
                }
            }
            Self::Damage => {
                let share = one_of(random, &[0.0, 0.1, 0.3]);
                plan.faults
                    .retain(|fault| fault.kind.class() != Class::Disturbance || random.random_bool(share));
                plan.pace = Duration::from_secs(5);
                plan.times_takeover = false;
                plan.repeat(Kind::ObjectDamage, 4.0, random);
                let has_raft =
                    matches!(shape.topology, Topology::Cluster | Topology::Regions) && !shape.moves;
                if has_raft && shape.nodes.iter().any(|nodes| *nodes >= 3) {
                    plan.repeat(Kind::FileDamage, 10.0, random);
                }
            }
        }
        plan.faults.sort_by_key(|fault| fault.at);
        plan.faults.iter_mut().zip(1..).for_each(|(fault, number)| fault.number = number);
    }
}

impl Plan {
    fn add(&mut self, kind: Kind, at: Duration, random: &mut StdRng) {
        let is_aimed = kind != Kind::LongFault && random.random_bool(0.15);
        self.faults.push(Fault { number: 0, at, kind, seed: random.random(), is_aimed, has_rush: false });
    }

    /// Adds a rotation of the cluster key just after the first isolation, when the primary region usually still has its
    /// lease. After a takeover, the merge then needs a key that only that region has.
    fn rotate_in_gap(&mut self, random: &mut StdRng) {
        if let Some(isolation) = self.faults.iter().find(|fault| fault.kind == Kind::Isolation) {
            let at = isolation.at + Duration::from_secs_f64(random.random_range(0.5..3.0));
            self.add(Kind::Rotation, at, random);
        }
    }

    fn repeat(&mut self, kind: Kind, mean_seconds: f64, random: &mut StdRng) {
        for _ in 0..(self.length.as_secs_f64() / mean_seconds).ceil() as usize {
            self.add(kind, self.length.mul_f64(random.random_range(0.1..1.0)), random);
        }
    }
}
