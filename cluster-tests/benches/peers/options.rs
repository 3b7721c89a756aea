//! Command-line options of the benchmark.

use std::path::PathBuf;

use anyhow::{Context as _, Result, bail};

use crate::scenarios::{GROUPS, INTERFACES, day};
use crate::server::PeerKind;

/// Help text, printed with each error in the arguments.
pub(crate) const USAGE: &str = "\
cargo bench -p sterna-cluster-tests --bench peers -- [options]
  --rows A,B      groups of figures to measure: disk smtp checks outgoing append fetch store search idle memory
                  cluster config written rss
                  attack crowd queue folder million directory growth growth-mail growth-rebuild growth-engines
                  features costs overload day day-delivery day-login day-backup day-fill day-large day-purge
                  (default: all before attack)
  --only A,B      rows of costs: watchers noop select list fetch store move append paced saturated outgoing
                  rows of overload: logins restart senders failover silent backlog
                  interfaces of features: smtp submission imap pop3 sieve jmap dav api command
  --short         one run of 1.5 s; costs and overload leave out the baseline's cluster, and the row watchers
  --runs N        runs of each figure (default 3)
  --peers A,B     servers to compare with: none, or maildir sdbox hibernating indexing
                  (default: the first three)
  --baseline PATH an earlier Sterna binary to compare with
  --seconds S     duration of each run that is limited by time (default 4)
  --accounts N    number of accounts for --rows directory (default 1000000)
  --quick         one short run with little data: tests the benchmark itself, not the speed
  --folder PATH   folder for all data, on the disk to measure (default: the system's temporary folder)
  --report PATH   file for the machine-readable report (default: target/bench/peers.json)
For the groups of the day:
  --forms A,B     one, plain (one server without JMAP, beside --peers indexing and --target), voters, foundationdb
                  (default: all)
  --frontends N   frontends of the three voters (default 2)
  --company N     accounts, a multiple of 500; the load grows with them (default 10000)
  --pace X        multiplies the rate of the load (default 1)
  --target FILE   describes another server that is running already, see docs/develop/performance.md#running-the-benchmarks
  --store PATH    folder of the large store, which is kept (default: a temporary one)
  --messages N    messages in the large store (default 5000000)
  --fill-seconds S  stops filling after this time; the next call continues
  --memory MIB    limit of the server's memory for day-large, page cache included (default 1024)
The environment variable STERNA_BIN names the server's binary (default: the one of this build).";

/// What to measure, and how.
#[derive(Debug, Clone)]
pub(crate) struct Options {
    /// Names of the groups to measure, see [`GROUPS`].
    pub(crate) rows: Vec<&'static str>,
    /// Rows that are selected within these groups; empty for all.
    pub(crate) only: Vec<String>,
    /// Whether to leave out what takes long and seldom changes.
    pub(crate) is_short: bool,
    /// Number of times that each figure is measured.
    pub(crate) runs: usize,
    /// Servers to compare with.
    pub(crate) peers: Vec<PeerKind>,
    /// An earlier Sterna binary to compare with.
    pub(crate) baseline: Option<PathBuf>,
    /// Duration of each run that is limited by time.
    pub(crate) seconds: f64,
    /// Whether to use short runs and little data. This mode only checks that the benchmark works.
    pub(crate) is_quick: bool,
    /// Folder for the data of all servers.
    pub(crate) folder: PathBuf,
    /// File for the machine-readable report; `None`: `bench/peers.json` in Cargo's target folder.
    pub(crate) report: Option<PathBuf>,
    pub(crate) sizes: Sizes,
    pub(crate) day: day::DayOptions,
}

/// Amounts of data and connections.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Sizes {
    /// Messages in the smaller mailbox.
    pub(crate) small: usize,
    /// Messages in the larger mailbox: a multiple of `small`.
    pub(crate) big: usize,
    /// Number of users on each server.
    pub(crate) users: usize,
    /// Number of users over which the delivery measurements spread their messages.
    pub(crate) spread: usize,
    /// Number of connections in IDLE for the memory measurement.
    pub(crate) idle: usize,
    /// Messages in the mailbox of the group `folder`: a multiple of `small`.
    pub(crate) folder: usize,
    /// Messages in each mailbox of the group `million`.
    pub(crate) million_each: usize,
    /// Accounts in the group `directory`.
    pub(crate) accounts: usize,
    /// Messages in the queue of the group `queue`.
    pub(crate) queued: usize,
}

const FULL: Sizes = Sizes {
    small: 10_000,
    big: 100_000,
    users: 1_000,
    spread: 200,
    idle: 2_000,
    folder: 1_000_000,
    million_each: 1_000,
    accounts: 1_000_000,
    queued: 1_000_000,
};
const QUICK: Sizes = Sizes {
    small: 200,
    big: 600,
    users: 40,
    spread: 20,
    idle: 40,
    folder: 1_000,
    million_each: 10,
    accounts: 1_000,
    queued: 1_000,
};

/// Groups that run only if `--rows` names them, because they take long.
const ON_REQUEST: [&str; 11] = [
    "features",
    "attack",
    "crowd",
    "queue",
    "folder",
    "million",
    "directory",
    "growth",
    "growth-mail",
    "growth-rebuild",
    "growth-engines",
];

impl Options {
    /// Parses the program's arguments.
    pub(crate) fn parse(arguments: impl Iterator<Item = String>) -> Result<Self> {
        let mut options = Self {
            rows: GROUPS.iter().map(|group| group.name).filter(|name| !ON_REQUEST.contains(name)).collect(),
            only: Vec::new(),
            is_short: false,
            runs: 3,
            peers: vec![PeerKind::Maildir, PeerKind::Sdbox, PeerKind::Hibernating],
            baseline: None,
            seconds: 4.0,
            is_quick: false,
            folder: std::env::temp_dir(),
            report: None,
            sizes: FULL,
            day: day::DayOptions::default(),
        };
        let mut arguments = arguments;
        while let Some(argument) = arguments.next() {
            let mut value = || arguments.next().with_context(|| format!("{argument} needs a value\n{USAGE}"));
            match argument.as_str() {
                // Cargo passes this to every benchmark.
                "--bench" => {}
                "--rows" => options.rows = value()?.split(',').map(group_named).collect::<Result<_>>()?,
                "--only" => options.only = value()?.split(',').map(row_named).collect::<Result<_>>()?,
                "--short" => (options.is_short, options.runs, options.seconds) = (true, 1, 1.5),
                "--runs" => options.runs = value()?.parse()?,
                "--peers" => options.peers = peers_named(&value()?)?,
                "--baseline" => {
                    let path = value()?;
                    let binary =
                        std::fs::canonicalize(&path).with_context(|| format!("--baseline {path}"))?;
                    options.baseline = Some(binary);
                }
                "--seconds" => options.seconds = value()?.parse()?,
                "--accounts" => options.sizes.accounts = value()?.parse()?,
                "--folder" => options.folder = value()?.into(),
                "--report" => options.report = Some(value()?.into()),
                "--quick" => {
                    options.is_quick = true;
                    (options.runs, options.seconds, options.sizes) = (1, 0.3, QUICK);
                    options.day.shrink();
                }
                name if day::DayOptions::NAMES.contains(&name) => {
                    options.day.set(name, &value()?).with_context(|| format!("{name}\n{USAGE}"))?;
                }
                _ => bail!("unknown option {argument}\n{USAGE}"),
            }
        }
        Ok(options)
    }

    /// Returns whether `--only` names this row.
    pub(crate) fn names(&self, row: &str) -> bool {
        self.only.iter().any(|named| named == row)
    }

    /// Returns whether `--only` names this row, or is absent.
    pub(crate) fn wants(&self, row: &str) -> bool {
        self.only.is_empty() || self.names(row)
    }
}

fn row_named(name: &str) -> Result<String> {
    let found = day::rows().chain(INTERFACES).find(|known| *known == name);
    found.map(str::to_owned).with_context(|| format!("--only: unknown row {name:?}\n{USAGE}"))
}

fn group_named(name: &str) -> Result<&'static str> {
    let found = GROUPS.iter().map(|group| group.name).chain(day::GROUPS).find(|known| *known == name);
    found.with_context(|| format!("--rows: unknown group {name:?}\n{USAGE}"))
}

fn peers_named(names: &str) -> Result<Vec<PeerKind>> {
    let named = |name: &str| match name {
        "maildir" => Ok(PeerKind::Maildir),
        "sdbox" => Ok(PeerKind::Sdbox),
        "hibernating" => Ok(PeerKind::Hibernating),
        "indexing" => Ok(PeerKind::Indexing),
        _ => bail!("--peers: unknown server {name:?}\n{USAGE}"),
    };
    if names == "none" { Ok(Vec::new()) } else { names.split(',').map(named).collect() }
}
