//! Reads the cluster file, which names the database. A comment line in the file lists the faults to inject.
//! For example:
//!
//! ```text
//! # double: seed=7 conflict=5 unknown-applied=3 unknown-lost=3 behind=2
//! mail:test1@127.0.0.1:4500
//! ```
//!
//! | setting | effect |
//! | --- | --- |
//! | `seed=N` | seed for random faults |
//! | `life=MS` | for how many milliseconds versions can be read; default 5000 |
//! | `conflict`, `old`, `unknown-applied`, `unknown-lost`, `busy` `=P` | percentage of commits affected |
//! | `behind=P` | percentage of reads that fail because the storage server lags |
//! | `commits=WORD,…` | outcomes of the next commits, in order, before any random ones |
//! | `transactions=N` | how many transactions may exist at the same time; default: any number |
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

/// Content of a cluster file.
#[derive(Debug)]
pub(crate) struct Control {
    /// Name of the database, in the form `description:id`.
    pub(crate) database: String,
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
    /// Parses a cluster file.
    pub(crate) fn parse(text: &str) -> Result<Self, Code> {
        let lines = || text.lines().map(str::trim).filter(|line| !line.is_empty());
        let connection =
            lines().find(|line| !line.starts_with('#')).ok_or(errors::CONNECTION_STRING_INVALID)?;
        let (database, _) = connection.split_once('@').ok_or(errors::CONNECTION_STRING_INVALID)?;
        let mut control = Self {
            database: database.to_owned(),
            life: Duration::from_secs(5),
            transactions: usize::MAX,
            away: false,
            blind: false,
            behind: 0.0,
            chances: Vec::new(),
            script: VecDeque::new(),
            random: StdRng::seed_from_u64(1),
        };
        let settings = lines().filter_map(|line| line.strip_prefix("# double:"));
        for setting in settings.flat_map(str::split_whitespace) {
            control.set(setting).ok_or(errors::CONNECTION_STRING_INVALID)?;
        }
        Ok(control)
    }

    fn set(&mut self, setting: &str) -> Option<()> {
        let (name, value) = setting.split_once('=').unwrap_or((setting, ""));
        match name {
            "away" => self.away = true,
            "blind" => self.blind = true,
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
    fn cluster_file_sets_database_and_faults() {
        let text = "# double: away commits=ok,unknown-lost conflict=100\n\nmail:one@127.0.0.1:4500\n";
        let mut control = Control::parse(text).expect("valid");
        assert_eq!((control.database.as_str(), control.away), ("mail:one", true));
        assert_eq!(control.next_commit(), Outcome::OK);
        assert_eq!(control.next_commit().told, Told::Error(errors::COMMIT_UNKNOWN_RESULT));
        assert_eq!(control.next_commit().told, Told::Error(errors::NOT_COMMITTED));
        for wrong in ["", "mail:one", "# double: conflict=101\na:b@c", "# double: commits=none\na:b@c"] {
            assert_eq!(Control::parse(wrong).err(), Some(errors::CONNECTION_STRING_INVALID), "{wrong}");
        }
    }
}
