//! Compares Sterna with Postfix and Dovecot: applies the same load from the same client to each server in
//! turn, checks that all mail arrived, and prints the figures and how they compare.
//! `docs/develop/performance.md#running-the-benchmarks` explains the figures.

mod client;
mod host;
mod metrics;
mod options;
mod report;
mod results;
mod scenarios;
mod server;
mod turns;

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::{Instant, SystemTime, UNIX_EPOCH};

use anyhow::{Result, anyhow, bail};
use parking_lot::Mutex;
use serde_json::{Value, json};

use crate::client::text::MessageGenerator;
use crate::options::Options;
use crate::results::{BASELINE, BenchResults, CLUSTER, OWN};
use crate::scenarios::Bench;
use crate::server::{Cluster, Peer, PeerKind, Server, SternaServer, missing_packages};
use crate::turns::Turns;

fn main() -> Result<ExitCode> {
    let options = Options::parse(std::env::args().skip(1))?;
    let missing = missing_packages(&options.peers);
    if !options.peers.is_empty() && !missing.is_empty() {
        bail!("install these Debian packages, or pass --peers none: {}", missing.join(" "));
    }
    let folder = tempfile::Builder::new().prefix("sterna-bench-").tempdir_in(&options.folder)?;
    // Postfix and Dovecot run as users of their own, which must be able to enter the folder.
    std::fs::set_permissions(folder.path(), std::os::unix::fs::PermissionsExt::from_mode(0o755))?;
    let began = Instant::now();
    let library = MessageGenerator::new();
    let book = Mutex::new(BenchResults::default());
    let turns = Turns::default();
    let servers = servers(&options);
    let bench = Bench { options: &options, library: &library, book: &book, began };
    // The data of all servers is deleted only at the end, because deleting one server's data earlier would
    // disturb the measurement of another server.
    let data = folder.path();
    let path = options.report.clone().unwrap_or_else(default_report);
    let save = || report::write(&book.lock(), &about(&options, began), &path);
    std::thread::scope(|scope| {
        let threads: Vec<_> = (servers.iter().zip(turns.join(servers.len())))
            .map(|((name, start), turn)| {
                let start = move || start(data, bench.options.sizes.users);
                (*name, scope.spawn(move || scenarios::measure_all(bench, name, start, turn, save)))
            })
            .collect();
        for (name, thread) in threads {
            if let Err(error) = thread.join().unwrap_or_else(|_| Err(anyhow!("the measurement panicked"))) {
                book.lock().failures.push((name, "all", format!("{error:#}")));
            }
        }
    });
    scenarios::day::measure(bench, data, &save);
    save()?;
    let book = book.into_inner();
    report::print(&book);
    report::progress(began, &format!("report written to {}", path.display()));
    Ok(if book.failures.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

type Start = Box<dyn Fn(&std::path::Path, usize) -> Result<Box<dyn Server>> + Sync>;

/// Returns the name and the start function of each server that the options select.
fn servers(options: &Options) -> Vec<(&'static str, Start)> {
    let mut servers: Vec<(_, Start)> = Vec::new();
    for (kind, name) in [
        (PeerKind::Maildir, "maildir"),
        (PeerKind::Sdbox, "sdbox"),
        (PeerKind::Hibernating, "hibernating"),
        (PeerKind::Indexing, "indexing"),
    ] {
        if options.peers.contains(&kind) {
            let start: Start = Box::new(move |folder, users| Ok(Box::new(Peer::start(folder, kind, users)?)));
            servers.push((name, start));
        }
    }
    servers.push((CLUSTER, Box::new(|folder, users| Ok(Box::new(Cluster::start(folder, users)?)))));
    if let Some(binary) = options.baseline.clone() {
        let start: Start =
            Box::new(move |folder, users| Ok(Box::new(SternaServer::start(folder, Some(&binary), users)?)));
        servers.push((BASELINE, start));
    }
    servers.push((OWN, Box::new(|folder, users| Ok(Box::new(SternaServer::start(folder, None, users)?)))));
    servers
}

/// Returns a description of the machine and of the benchmark's options, for the machine-readable report.
fn about(options: &Options, began: Instant) -> Value {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |time| time.as_secs());
    let kernel = std::fs::read_to_string("/proc/sys/kernel/osrelease").unwrap_or_default();
    json!({
        "unix_time": now,
        "took_seconds": began.elapsed().as_secs(),
        "cores": std::thread::available_parallelism().map_or(0, usize::from),
        "kernel": kernel.trim(),
        "rows": options.rows,
        "runs": options.runs,
        "seconds": options.seconds,
        "quick": options.is_quick,
        "company": options.day.accounts,
        "pace": options.day.pace,
        "frontends": options.day.frontends,
        "ratio": "median of Sterna divided by the median of what `against` names",
    })
}

/// Returns `target/bench/peers.json`. The program itself is in `target/<profile>/deps`.
fn default_report() -> PathBuf {
    let program = std::env::current_exe().unwrap_or_default();
    let target = program.ancestors().nth(3).map_or_else(PathBuf::new, PathBuf::from);
    target.join("bench/peers.json")
}
