//! The groups on a large store: the day with limited memory, backups, and the space that a purge frees.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use serde_json::Value;
use sterna_cluster_tests::admin_api::ApiCaller;

use super::backup;
use super::clients::{HELPERS, each};
use super::company::{ADDRESS, Company};
use super::figures::{DayFigure, Recorder};
use super::internet::Internet;
use super::office::Office;
use super::run::{Offer, run};
use super::site::{Blueprint, Site};
use super::store::{CATCH_UP, Store};
use crate::host::cgroup::MemoryLimit;
use crate::host::disk::{drop_from_cache, taken_octets};
use crate::host::meter::{pause, wait_until_quiet};
use crate::metrics::Goal;
use crate::results::OWN;
use crate::scenarios::Bench;

/// The parts of the data folder. Segments and long bodies include the search index. The log comes last.
const PARTS: [(&str, &str); 4] = [
    ("tables", "metadata/tree"),
    ("segments", "bodies/segments"),
    ("long-bodies", "bodies/bodies"),
    ("log", "metadata/log"),
];
/// Time in which a server with a grace period of a minute deletes older garbage, which must not count as freed.
const OLD_GARBAGE: Duration = Duration::from_secs(150);
/// Longest wait for space after a purge.
const PURGE_PATIENCE: Duration = Duration::from_secs(60 * 60);

pub(super) fn measure(bench: Bench<'_>, folder: &Path, internet: &Internet, save: &dyn Fn()) {
    let options = bench.options;
    let wants = |group| options.rows.contains(&group);
    let wants_backup = wants("day-backup") && options.day.store.is_some();
    let needs_all = wants("day-large") || wants("day-purge") || wants_backup;
    if !needs_all && !wants("day-fill") {
        return;
    }
    let recorder = Recorder { bench, server: OWN, form: "large" };
    let kept = options.day.store.clone().unwrap_or_else(|| folder.join("large"));
    let large = Blueprint { internet, folder: kept, binary: None, bodies: "" };
    let fill = || {
        let mut store = Store::open(&large.folder, options.day.accounts)?;
        store.fill(recorder, &large)?;
        ensure!(!needs_all || store.progress.messages >= options.day.messages, "the store is not full yet");
        Ok(store)
    };
    let Some(mut store) = recorder.attempt("day-fill", fill) else { return };
    save();
    if wants("day-large") {
        let small = Blueprint { folder: folder.join("small"), ..large };
        recorder.attempt("day-large", || compare(recorder, &large, &small));
        save();
    }
    if wants_backup {
        recorder.attempt("day-backup", || {
            let mut office = Office::new(bench, start(&large)?)?;
            office.clients.connect_all()?;
            backup::measure(recorder, &mut office, internet)?;
            stop(office);
            Ok(())
        });
        save();
    }
    if wants("day-purge") {
        let hasty = Blueprint { bodies: "grace_seconds = 60\n", ..large };
        recorder.attempt("day-purge", || purge(recorder, &mut store, &hasty));
    }
}

/// Starts a single server, and waits for the background work that is left from its filling.
fn start(blueprint: &Blueprint<'_>) -> Result<Site> {
    let mut site = blueprint.one()?;
    site.run();
    pause(Duration::from_secs(3));
    wait_until_quiet(&site.roots(), CATCH_UP);
    Ok(site)
}

/// Closes the connections, and shuts the server down.
fn stop(Office { clients, mut site }: Office<'_>) -> Site {
    drop(clients);
    site.nodes[0].stop();
    site
}

/// A server with limited memory, and its clients.
struct Capped<'a> {
    // Declared first, so that the server ends before its control group is removed.
    office: Office<'a>,
    limit: MemoryLimit,
}

impl<'a> Capped<'a> {
    /// Starts a stopped server with limited memory and an empty page cache, and connects the programs.
    fn start(bench: Bench<'a>, mut site: Site) -> Result<Self> {
        let limit = MemoryLimit::create(bench.options.day.memory_mib << 20)?;
        let node = &mut site.nodes[0];
        drop_from_cache(&node.data())?;
        let binary = node.binary().to_owned();
        let starter = node.configuration().with_file_name("limited");
        limit.write_starter(&binary, &starter)?;
        let mut capped = Self { office: Office::new(bench, site)?, limit };
        let Office { clients, site } = &mut capped.office;
        site.nodes[0].install(&starter);
        site.run();
        site.nodes[0].install(&binary);
        clients.connect_all()?;
        wait_until_quiet(&site.roots(), CATCH_UP);
        Ok(capped)
    }
}

/// Runs the day on the large store and on a small one in turn, each with limited memory.
fn compare(recorder: Recorder<'_>, large: &Blueprint<'_>, small: &Blueprint<'_>) -> Result<()> {
    let bench = recorder.bench;
    let options = bench.options;
    let mut caught_up = start(large)?;
    caught_up.nodes[0].stop();
    recorder.progress("the background work is done");
    let mut site = small.one()?;
    site.run();
    let servers = [
        (
            Recorder { form: "small", ..recorder },
            Capped::start(bench, stop(Office::with_small_store(bench, site)?))?,
        ),
        (recorder, Capped::start(bench, caught_up)?),
    ];
    for _ in 0..options.runs {
        // The store is kept, so the jobs of an earlier call must not be repeated.
        let offer =
            Offer { seconds: options.seconds, pace: options.day.pace, has_jmap: true, seed: rand::random() };
        let mut cpu_ms = Vec::new();
        for (recorder, server) in &servers {
            recorder.progress("day-large");
            let outcome = run(&server.office, large.internet, offer)?;
            outcome.record(*recorder);
            cpu_ms.push(outcome.cpu_ms());
        }
        recorder.record(
            DayFigure("ratio", "CPU against the small store", "times", Goal::AtMost(1.5)),
            cpu_ms[1] / cpu_ms[0],
        );
    }
    for (recorder, server) in servers {
        let peak_mib = server.limit.peak_octets()? as f64 / f64::from(1 << 20);
        recorder
            .record(DayFigure("memory", "most memory, with the page cache", "MiB", Goal::Stated), peak_mib);
        stop(server.office);
    }
    Ok(())
}

/// Purges the active accounts of a third of the domains, and waits until half of their space is back. Their
/// space is taken to be their share of the tables and bodies.
fn purge(recorder: Recorder<'_>, store: &mut Store, blueprint: &Blueprint<'_>) -> Result<()> {
    let options = recorder.bench.options;
    let company = Company::of(options.day.accounts);
    let domains = company.domains.div_ceil(3);
    let mut site = start(blueprint)?;
    if !options.is_quick {
        pause(OLD_GARBAGE);
    }
    let data = site.nodes[0].data();
    let sizes = || PARTS.map(|(_, folder)| taken_octets(&data.join(folder)) as f64);
    let before = sizes();
    let back = |now: &[f64], before: &[f64]| {
        let left = now.iter().sum::<f64>() / before.iter().sum::<f64>();
        100.0 * (1.0 - left) * company.domains as f64 / domains as f64
    };
    store.progress.is_purged = true;
    store.save()?;
    let began = Instant::now();
    let api = ApiCaller::token(&site.nodes[0]);
    each(company.actives(), HELPERS, |user| {
        for list in ["accounts", "deleted-accounts"].into_iter().filter(|_| user % company.domains < domains)
        {
            let path = format!("/{list}/{}", company.address(ADDRESS, user));
            let (status, answer) = api.call("DELETE", &path, &Value::Null);
            ensure!(status / 100 == 2, "DELETE {path}: {status} {answer}");
        }
        Ok(())
    })?;
    let patience = if options.is_quick { Duration::from_secs(10) } else { PURGE_PATIENCE };
    let (now, percent) = loop {
        pause(patience.min(Duration::from_secs(30)));
        let now = sizes();
        let percent = back(&now[..3], &before[..3]);
        recorder.progress(&format!(
            "{percent:.0} % of the space is back; MB {:?}",
            now.map(|octets| (octets / 1e6).round())
        ));
        if percent >= 50.0 || began.elapsed() >= patience {
            break (now, percent);
        }
    };
    recorder.record(
        DayFigure("back", "space back after a purge, without the log", "%", Goal::AtLeast(50.0)),
        percent,
    );
    recorder
        .record(DayFigure("back-time", "time until then", "s", Goal::Stated), began.elapsed().as_secs_f64());
    for (at, (name, _)) in PARTS.into_iter().enumerate() {
        for (when, octets) in [("before", before[at]), ("after", now[at])] {
            recorder.record(
                DayFigure(&format!("{name}-{when}"), &format!("{name} {when} the purge"), "MB", Goal::Stated),
                octets / 1e6,
            );
        }
    }
    site.nodes[0].stop();
    Ok(())
}
