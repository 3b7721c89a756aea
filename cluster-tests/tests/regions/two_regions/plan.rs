//! What happens to two regions until the primary one is destroyed. A seed determines the plan.

use std::time::Duration;

use rand::rngs::StdRng;
use rand::{Rng as _, SeedableRng as _};

/// A fault of the link between the regions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Outage {
    /// No packet arrives.
    Cut,
    /// No packet arrives in the backup region.
    CutToNorth,
    /// No packet arrives in the primary region.
    CutToSouth,
    /// A firewall drops the primary region's connections to the standby, but not those of the standby.
    FirewallOfStandby,
    /// A firewall drops the backup region's connections to the primary region's node.
    FirewallOfPrimary,
    /// A firewall drops the backup region's connections to the primary region's bucket.
    FirewallOfBucket,
    /// The link carries 8 Mbit/s.
    Slow,
}

/// What follows the outage.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Heal {
    Never,
    /// The link carries 8 Mbit/s.
    Slow,
    Fast,
}

/// When the standby is killed and started again.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Restart {
    Never,
    BeforeHeal,
    BeforeDestruction,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Plan {
    /// Whether the bucket is destroyed with the primary region. The standby then has its own copy.
    pub(super) has_own_bodies: bool,
    /// Whether the backup region has a second node, which is no standby and gets half of the mail.
    pub(super) has_second_node: bool,
    pub(super) outage: Outage,
    /// Messages of 250 kB that the primary region accepts during the outage.
    pub(super) backlog: usize,
    pub(super) heal: Heal,
    pub(super) restart: Restart,
    /// After the heal, the destruction waits until the primary region has delivered this share of the mail
    /// that the backup region has acknowledged.
    pub(super) delivered_percent: usize,
    /// The destruction then waits for this time, while more mail arrives.
    pub(super) delay: Duration,
}

impl Plan {
    pub(super) fn draw(seed: u64) -> Self {
        use Outage::*;
        let mut dice = StdRng::seed_from_u64(seed);
        let outages =
            [Cut, CutToNorth, CutToSouth, FirewallOfStandby, FirewallOfPrimary, FirewallOfBucket, Slow];
        let outage = pick(&mut dice, &outages);
        let hands_over = matches!(outage, FirewallOfStandby | FirewallOfBucket | Slow);
        let heals = [Heal::Slow, Heal::Slow, Heal::Fast, if hands_over { Heal::Never } else { Heal::Slow }];
        let longest_delay_ms = pick(&mut dice, &[300, 3_000, 12_000]);
        Self {
            has_own_bodies: outage == FirewallOfBucket || dice.random_ratio(2, 3),
            has_second_node: dice.random_ratio(1, 4),
            outage,
            backlog: pick(&mut dice, &[0, 8, 12, 16]),
            heal: pick(&mut dice, &heals),
            restart: pick(
                &mut dice,
                &[Restart::Never, Restart::Never, Restart::BeforeHeal, Restart::BeforeDestruction],
            ),
            delivered_percent: pick(&mut dice, &[0, 10, 50, 100]),
            delay: Duration::from_millis(dice.random_range(0..longest_delay_ms)),
        }
    }
}

pub(super) fn pick<T: Copy>(dice: &mut StdRng, choices: &[T]) -> T {
    choices[dice.random_range(0..choices.len())]
}
