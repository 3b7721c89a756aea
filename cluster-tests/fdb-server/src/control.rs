//! The faults to inject, given as a text such as `seed=7 conflict=5 behind=2`.
//!
//! | setting | effect |
//! | --- | --- |
//! | `seed=N` | seed for random faults |
//! | `life=MS` | for how many milliseconds versions can be read; default 5000 |
//! | `conflict`, `old`, `unknown-applied`, `unknown-lost`, `busy` `=P` | percentage of commits affected |
//! | `behind=P` | percentage of reads that fail because the storage server lags |
//! | `commits=WORD,…` | outcomes of the next commits, in order, before any random ones |
//! | `transactions=N` | how many transactions may exist at the same time; default: any number |
//! | `throttled=P` | percentage of read versions that are refused |
//! | `no-batch` | transactions with batch priority get no read version |
//! | `delay=MS` | added to each round trip |
//! | `upgraded` | the cluster has version 7.4, which the client library does not speak |
//! | `away` | no request gets a response |
//! | `blind` | commits are not checked for conflicts: a bug that the test suite must find |
//!
//! Each word in `commits` is one of `ok`, `conflict`, `old`, `unknown-applied`, `unknown-lost`, `busy`,
//! `too-large`, `hangs-applied` and `hangs-lost`.

use std::collections::VecDeque;
use std::time::Duration;

use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};

use crate::errors::{self, Code};

/// Outcome of a commit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Outcome {
    /// Whether the commit is applied. A commit that has a real conflict is not applied, even if this is
    /// `true`.
    pub(crate) applied: bool,
    /// The result that the client gets.
    pub(crate) told: Told,
}

/// The result that a client gets for its commit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Told {
    /// The client gets the real result.
    Truth,
    /// The client gets this error.
    Error(Code),
    /// The client never gets a result.
    Nothing,
}

impl Outcome {
    const OK: Self = Self { applied: true, told: Told::Truth };

    fn named(word: &str) -> Option<Self> {
        let lost = |code| Some(Self { applied: false, told: Told::Error(code) });
        match word {
            "ok" => Some(Self::OK),
            "conflict" => lost(errors::NOT_COMMITTED),
            "old" => lost(errors::TRANSACTION_TOO_OLD),
            "busy" => lost(errors::COMMIT_PROXY_MEMORY),
            "too-large" => lost(errors::TRANSACTION_TOO_LARGE),
            "unknown-lost" => lost(errors::COMMIT_UNKNOWN_RESULT),
            "unknown-applied" => {
                Some(Self { applied: true, told: Told::Error(errors::COMMIT_UNKNOWN_RESULT) })
            }
            "hangs-lost" => Some(Self { applied: false, told: Told::Nothing }),
            "hangs-applied" => Some(Self { applied: true, told: Told::Nothing }),
            _ => None,
        }
    }
}

/// The faults.
#[derive(Debug)]
pub(crate) struct Control {
    /// Added to each round trip.
    pub(crate) delay: Duration,
    /// The cluster has another protocol.
    pub(crate) upgraded: bool,
    no_batch: bool,
    throttled: f64,
    /// How long a version stays readable.
    pub(crate) life: Duration,
    /// How many transactions of a connection may exist at the same time.
    pub(crate) transactions: usize,
    /// No request gets a response.
    pub(crate) away: bool,
    /// Conflicts are ignored.
    pub(crate) blind: bool,
    behind: f64,
    chances: Vec<(Outcome, f64)>,
    script: VecDeque<Outcome>,
    random: StdRng,
}

impl Control {
    /// Parses the settings. Returns `None` if one is unknown or wrong.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let mut control = Self {
            delay: Duration::ZERO,
            upgraded: false,
            no_batch: false,
            throttled: 0.0,
            life: Duration::from_secs(5),
            transactions: usize::MAX,
            away: false,
            blind: false,
            behind: 0.0,
            chances: Vec::new(),
            script: VecDeque::new(),
            random: StdRng::seed_from_u64(1),
        };
        text.split_whitespace().try_for_each(|setting| control.set(setting))?;
        Some(control)
    }

    fn set(&mut self, setting: &str) -> Option<()> {
        let (name, value) = setting.split_once('=').unwrap_or((setting, ""));
        match name {
            "away" => self.away = true,
            "blind" => self.blind = true,
            "upgraded" => self.upgraded = true,
            "no-batch" => self.no_batch = true,
            "throttled" => self.throttled = percent(value)?,
            "delay" => self.delay = Duration::from_millis(value.parse().ok()?),
            "seed" => self.random = StdRng::seed_from_u64(value.parse().ok()?),
            "life" => self.life = Duration::from_millis(value.parse().ok()?),
            "transactions" => self.transactions = value.parse().ok()?,
            "behind" => self.behind = percent(value)?,
            "commits" => self.script = value.split(',').map(Outcome::named).collect::<Option<_>>()?,
            name => self.chances.push((Outcome::named(name)?, percent(value)?)),
        }
        Some(())
    }

    /// Returns the outcome for the next commit.
    pub(crate) fn next_commit(&mut self) -> Outcome {
        if let Some(outcome) = self.script.pop_front() {
            return outcome;
        }
        let random = &mut self.random;
        let drawn = self.chances.iter().find(|(_, chance)| random.random_bool(*chance));
        drawn.map_or(Outcome::OK, |(outcome, _)| *outcome)
    }

    /// Returns why the next read version is refused, if it is.
    pub(crate) fn next_throttling(&mut self, is_batch: bool) -> Option<Code> {
        if is_batch && self.no_batch {
            return Some(errors::BATCH_THROTTLED);
        }
        self.random.random_bool(self.throttled).then_some(errors::GRV_PROXY_MEMORY)
    }

    /// Returns whether the next read fails with `PROCESS_BEHIND`.
    pub(crate) fn next_read_is_behind(&mut self) -> bool {
        self.random.random_bool(self.behind)
    }
}

fn percent(text: &str) -> Option<f64> {
    let value: f64 = text.parse().ok()?;
    (0.0..=100.0).contains(&value).then_some(value / 100.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scripted_commits_come_before_random_ones() {
        let mut control = Control::parse("away commits=ok,old conflict=100").expect("valid");
        assert!(control.away);
        for word in ["ok", "old", "conflict"] {
            assert_eq!(Some(control.next_commit()), Outcome::named(word));
        }
        for wrong in ["sunny", "conflict=101", "commits=fine"] {
            assert!(Control::parse(wrong).is_none(), "{wrong}");
        }
    }
}
