//! The machines and settings of an installation.

use std::fmt;

use clap::ValueEnum;
use rand::Rng;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;

use super::periods::Periods;

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Topology {
    /// One server with the engine `local`.
    Server,
    /// Three or five voters in one region.
    Cluster,
    /// Two or three nodes on FoundationDB's test double.
    Foundationdb,
    /// A primary and a backup region.
    Regions,
}

#[derive(Debug, Clone)]
pub(crate) struct Shape {
    pub(crate) topology: Topology,
    /// The nodes of each region, without frontends. The first region begins as the primary one.
    pub(crate) nodes: [usize; 2],
    pub(crate) frontends: usize,
    pub(crate) has_standby: bool,
    pub(crate) has_standby_bucket: bool,
    pub(crate) has_witness: bool,
    /// Whether the bodies are in a bucket, and not in the data folder.
    pub(crate) has_bucket: bool,
    pub(crate) has_backups: bool,
    /// Whether the nodes are prepared for a move to the other engine.
    pub(crate) moves: bool,
    pub(crate) staging_octets: usize,
    pub(crate) segment_octets: usize,
    pub(crate) segment_age_seconds: u64,
    pub(crate) grace_seconds: u64,
    pub(crate) has_caches: bool,
    /// The limit for backups and for the standby's copy.
    pub(crate) octets_per_second: u64,
    pub(crate) periods: Periods,
    pub(crate) administration: Option<Administration>,
}

/// What only the seeds with `--administration` have.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Administration {
    /// Whether a domain moves here from a second installation.
    pub(crate) has_old_server: bool,
    pub(crate) kept_backups: usize,
}

pub(super) fn one_of<T: Copy>(random: &mut StdRng, choices: &[T]) -> T {
    *choices.choose(random).expect("a choice")
}

impl Shape {
    pub(super) fn draw(random: &mut StdRng) -> Self {
        use Topology::{Cluster, Foundationdb, Regions, Server};
        let topology = one_of(
            random,
            &[
                Server,
                Server,
                Server,
                Cluster,
                Cluster,
                Foundationdb,
                Regions,
                Regions,
                Regions,
                Regions,
                Regions,
            ],
        );
        let nodes = match topology {
            Server => [1, 0],
            Cluster => [one_of(random, &[3, 3, 3, 3, 3, 3, 3, 5]), 0],
            Foundationdb => [one_of(random, &[2, 3]), 0],
            Regions => one_of(
                random,
                &[
                    [1, 1],
                    [1, 1],
                    [1, 1],
                    [1, 1],
                    [1, 1],
                    [1, 1],
                    [1, 1],
                    [1, 2],
                    [1, 3],
                    [1, 3],
                    [1, 3],
                    [1, 3],
                    [3, 1],
                    [3, 3],
                ],
            ),
        };
        let has_standby = topology == Regions && random.random_bool(0.9);
        let moves = match topology {
            Server | Cluster => random.random_bool(0.25),
            Foundationdb => nodes[0] == 3 && random.random_bool(0.6),
            Regions => false,
        };
        Self {
            topology,
            nodes,
            frontends: usize::from(topology == Cluster && !moves && random.random_bool(0.5)),
            has_standby,
            has_standby_bucket: has_standby && random.random_bool(0.7),
            has_witness: has_standby && random.random_bool(0.7),
            has_bucket: topology != Server || moves || random.random_bool(0.6),
            has_backups: random.random_bool(0.5),
            moves,
            staging_octets: one_of(random, &[4096, 4096, 16_384, 262_144]),
            segment_octets: one_of(random, &[1 << 20, 8 << 20]),
            segment_age_seconds: one_of(random, &[1, 1, 5, 20, 60]),
            grace_seconds: one_of(random, &[60, 60, 600, 2_592_000]),
            has_caches: random.random_bool(0.5),
            octets_per_second: one_of(random, &[200_000, 50_000_000]),
            periods: Periods::default(),
            administration: None,
        }
    }

    /// Changes the machines to three voters.
    pub(super) fn become_cluster(&mut self) {
        *self = Self {
            topology: Topology::Cluster,
            nodes: [3, 0],
            frontends: 0,
            has_standby: false,
            has_standby_bucket: false,
            has_witness: false,
            has_bucket: true,
            moves: false,
            ..self.clone()
        };
    }

    pub(crate) fn uses_foundationdb(&self) -> bool {
        self.moves || self.topology == Topology::Foundationdb
    }
}

impl fmt::Display for Shape {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.topology {
            Topology::Server => write!(out, "one server")?,
            Topology::Cluster => write!(out, "{} voters", self.nodes[0])?,
            Topology::Foundationdb => write!(out, "{} nodes on FoundationDB", self.nodes[0])?,
            Topology::Regions => write!(out, "regions of {} and {} nodes", self.nodes[0], self.nodes[1])?,
        }
        let parts = [
            (self.frontends > 0, "a frontend"),
            (self.has_standby, "standby"),
            (self.has_witness, "witness"),
            (self.has_bucket, if self.has_standby_bucket { "two buckets" } else { "one bucket" }),
            (self.has_backups, "backups"),
            (self.moves, "a move"),
            (self.administration.is_some_and(|it| it.has_old_server), "an old server"),
            (self.periods.memtable_octets.is_some(), "small tables"),
            (self.periods.scrub_seconds.is_some(), "scrubs"),
            (self.periods.repack_seconds.is_some(), "repacking"),
        ];
        parts.iter().filter(|(is_there, _)| *is_there).try_for_each(|(_, name)| write!(out, ", {name}"))
    }
}
