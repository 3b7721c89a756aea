//! Compares Sterna with Postfix and Dovecot: starts each server in turn, applies the same load from the same
//! client, checks that all mail arrived, and prints the figures and how they compare. `docs/performance.md`
//! explains the figures.

mod client;
mod host;
mod metrics;
mod options;
mod report;
mod results;
mod scenarios;
mod server;

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::{Instant, SystemTime, UNIX_EPOCH};

use anyhow::{Result, bail};
use serde_json::{Value, json};

use crate::client::text::MessageGenerator;
use crate::options::Options;
use crate::results::{BASELINE, BenchResults};
use crate::scenarios::{BenchContext, GROUPS};
use crate::server::{Cluster, Peer, PeerKind, Server, SternaServer, missing_packages};

fn main() -> Result<ExitCode> {
    let options = Options::parse(std::env::args().skip(1))?;
    let missing = missing_packages();
    if !options.peers.is_empty() && !missing.is_empty() {
        bail!("install these Debian packages, or pass --peers none: {}", missing.join(" "));
    }
    let folder = tempfile::Builder::new().prefix("sterna-bench-").tempdir_in(&options.folder)?;
    // Postfix and Dovecot run as users of their own, which must be able to enter the folder.
    std::fs::set_permissions(folder.path(), std::os::unix::fs::PermissionsExt::from_mode(0o755))?;
    let began = Instant::now();
    let (library, mut book) = (MessageGenerator::new(), BenchResults::default());
    let path = options.report.clone().unwrap_or_else(default_report);
    for start in servers(&options) {
        // The data of all servers is deleted only at the end, because deleting one server's data now would
        // disturb the measurement of the next server.
        let server = start(folder.path(), options.sizes.users)?;
        let mut stage = BenchContext {
            server,
            options: &options,
            library: &library,
            book: &mut book,
            began,
            small_octets: 0,
        };
        scenarios::measure_all(&mut stage);
        // Stops the server.
        drop(stage);
        // Write the report after each server, so that no figures are lost if a later measurement crashes.
        report::write(&book, &about(&options, began), &path)?;
    }
    report::print(&book);
    report::progress(began, &format!("report written to {}", path.display()));
    Ok(if book.failures.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

type Start = Box<dyn Fn(&std::path::Path, usize) -> Result<Box<dyn Server>>>;

/// Returns a start function for each server that the selected groups of figures (`--rows`) need. Sterna is
/// always included, and runs last.
fn servers(options: &Options) -> Vec<Start> {
    let wanted = |name: &str| {
        GROUPS.iter().any(|group| options.rows.contains(&group.name) && group.servers.contains(&name))
    };
    let mut servers: Vec<Start> = Vec::new();
    for (kind, name) in
        [(PeerKind::Maildir, "maildir"), (PeerKind::Sdbox, "sdbox"), (PeerKind::Hibernating, "hibernating")]
    {
        if options.peers.contains(&kind) && wanted(name) {
            servers.push(Box::new(move |folder, users| Ok(Box::new(Peer::start(folder, kind, users)?))));
        }
    }
    if wanted("cluster") {
        servers.push(Box::new(|folder, users| Ok(Box::new(Cluster::start(folder, users)?))));
    }
    if let Some(binary) = options.baseline.clone().filter(|_| wanted(BASELINE)) {
        servers.push(Box::new(move |folder, users| {
            Ok(Box::new(SternaServer::start(folder, Some(&binary), users)?))
        }));
    }
    servers.push(Box::new(|folder, users| Ok(Box::new(SternaServer::start(folder, None, users)?))));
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
        "ratio": "median of Sterna divided by the median of what `against` names",
    })
}

/// Returns `target/bench/peers.json`. The program itself is in `target/<profile>/deps`.
fn default_report() -> PathBuf {
    let program = std::env::current_exe().unwrap_or_default();
    let target = program.ancestors().nth(3).map_or_else(PathBuf::new, PathBuf::from);
    target.join("bench/peers.json")
}
