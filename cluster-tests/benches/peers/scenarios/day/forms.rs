//! The groups on small stores. All servers that the options select run at once, and take turns.

use std::path::Path;

use anyhow::{Result, ensure};
use rand::SeedableRng as _;
use rand::rngs::SmallRng;

use super::backup;
use super::clients::each;
use super::company::Company;
use super::cost::CostMeter;
use super::figures::{DayFigure, Recorder};
use super::internet::Internet;
use super::office::Office;
use super::options::Form;
use super::run::{Offer, run};
use super::site::{Blueprint, HASHED_ACCOUNTS, Site};
use crate::client::office_mail::Shape;
use crate::host::meter::wait_for_lull;
use crate::host::process::cpu_seconds;
use crate::metrics::Goal;
use crate::results::{BASELINE, OWN};
use crate::scenarios::Bench;
use crate::server::PeerKind;

/// Messages in a run of `day-delivery`, their lines, which give 3 kB, and how many are sent at once.
const DELIVERIES: usize = 400;
const DELIVERY_LINES: usize = 33;
const SENDERS: usize = 4;
/// Logins in a run of `day-login`.
const LOGINS: usize = 20;

/// A server in one form. A single Sterna also takes the load of [`Form::Plain`].
struct Contestant<'a> {
    recorder: Recorder<'a>,
    form: Form,
    office: Office<'a>,
}

pub(super) fn measure(bench: Bench<'_>, folder: &Path, internet: &Internet, save: &dyn Fn()) {
    let options = bench.options;
    let wants = |group| options.rows.contains(&group);
    // With `--store`, backups are measured there.
    let wants_backup = wants("day-backup") && options.day.store.is_none();
    if !(wants("day") || wants("day-delivery") || wants("day-login") || wants_backup) {
        return;
    }
    let mut contestants = start_all(bench, folder, internet);
    for number in 0..options.runs {
        if wants("day") {
            for form in &options.day.forms {
                run_day(&contestants, *form, internet, number);
            }
        }
        if wants("day-delivery") {
            compare_deliveries(&contestants, number);
        }
        for one in contestants.iter().filter(|one| wants("day-login") && one.form == Form::One) {
            one.recorder.attempt("day-login", || hashed_logins(one, number));
        }
        save();
    }
    for one in contestants.iter_mut().filter(|one| wants_backup && one.form == Form::One) {
        one.recorder.attempt("day-backup", || backup::measure(one.recorder, &mut one.office, internet));
    }
}

/// Compares the CPU time of the voters' day with that of one server, which is the baseline if there is one.
pub(super) fn compare_days(bench: Bench<'_>) {
    let median = |key, server| bench.book.lock().spread(key, server).map(|spread| spread.median);
    let Some(single_ms) = median("day-one-cpu", BASELINE).or_else(|| median("day-one-cpu", OWN)) else {
        return;
    };
    for server in [OWN, BASELINE] {
        let Some(cpu_ms) = median("day-voters-cpu", server) else { continue };
        let figure =
            DayFigure("cpu-ratio", "CPU per operation against one server", "times", Goal::AtMost(1.7));
        Recorder { bench, server, form: Form::Voters.name() }.record(figure, cpu_ms / single_ms);
    }
}

/// Starts and fills the servers. One that fails is left out.
fn start_all<'a>(bench: Bench<'a>, folder: &Path, internet: &Internet) -> Vec<Contestant<'a>> {
    let options = bench.options;
    let wants = |form| options.day.forms.contains(&form);
    let mut contestants = Vec::new();
    let mut add = |server, form: Form, start: &dyn Fn() -> Result<Site>| {
        let recorder = Recorder { bench, server, form: form.name() };
        let office = recorder.attempt("set-up", || Office::with_small_store(bench, start()?));
        contestants.extend(office.map(|office| Contestant { recorder, form, office }));
    };
    let baseline = options.baseline.as_deref().map(|binary| (BASELINE, Some(binary)));
    for form in [Form::One, Form::Voters, Form::FoundationDb] {
        let binaries = [(OWN, None)].into_iter().chain(baseline);
        for (server, binary) in binaries.filter(|_| wants(form) || (form == Form::One && wants(Form::Plain)))
        {
            let folder = folder.join(format!("{server}-{}", form.name()));
            let blueprint = Blueprint { internet, folder, binary, bodies: "" };
            add(server, form, &|| {
                let mut site = match form {
                    Form::One | Form::Plain => blueprint.one(),
                    Form::Voters => blueprint.voters(options.day.frontends),
                    Form::FoundationDb => blueprint.on_foundationdb(),
                }?;
                site.run();
                Ok(site)
            });
        }
    }
    if wants(Form::Plain) && options.rows.contains(&"day") {
        if options.peers.contains(&PeerKind::Indexing) {
            add("indexing", Form::Plain, &|| {
                Site::indexing(folder, Company::of(options.day.accounts), internet)
            });
        }
        if let Some(target) = &options.day.target {
            add(target.name.clone().leak(), Form::Plain, &|| Site::target(target));
        }
    }
    contestants
}

/// Gives each server of a form one run.
fn run_day(contestants: &[Contestant<'_>], form: Form, internet: &Internet, number: usize) {
    let is_plain = form == Form::Plain;
    for one in contestants.iter().filter(|one| one.form == form || (is_plain && one.form == Form::One)) {
        let options = one.recorder.bench.options;
        let seed = 2 * number as u64 + u64::from(is_plain);
        let offer = Offer { seconds: options.seconds, pace: options.day.pace, has_jmap: !is_plain, seed };
        let recorder = Recorder { form: form.name(), ..one.recorder };
        recorder.attempt("day", || run(&one.office, internet, offer).map(|outcome| outcome.record(recorder)));
    }
}

/// Measures deliveries to each Sterna, and compares a cluster with the single server of the same binary.
fn compare_deliveries(contestants: &[Contestant<'_>], number: usize) {
    let mut singles = Vec::new();
    for one in contestants.iter().filter(|one| one.office.site.is_sterna()) {
        let recorder = one.recorder;
        let Some(cpu_ms) = recorder.attempt("day-delivery", || deliveries(one, number)) else { continue };
        recorder.record(
            DayFigure("delivery", "CPU of all nodes per delivery of 3 kB", "ms", Goal::Stated),
            cpu_ms,
        );
        if one.form == Form::One {
            singles.push((recorder.server, cpu_ms));
        } else if let Some((_, single_ms)) = singles.iter().find(|(server, _)| *server == recorder.server) {
            let goal = if one.form == Form::Voters { Goal::AtMost(2.5) } else { Goal::Stated };
            recorder.record(
                DayFigure("delivery-ratio", "the same, against one server", "times", goal),
                cpu_ms / single_ms,
            );
        }
    }
}

/// Returns the milliseconds of CPU time for a short message from another server to one recipient.
fn deliveries(one: &Contestant<'_>, number: usize) -> Result<f64> {
    let Office { clients, site } = &one.office;
    let count = if one.recorder.bench.options.is_quick { DELIVERIES / 10 } else { DELIVERIES };
    wait_for_lull(&site.roots());
    let meter = CostMeter::start(site.roots());
    each(count, SENDERS, |at| {
        let random = &mut SmallRng::seed_from_u64((number * count + at) as u64);
        clients.deliver(&clients.company.recipients(1, random), Shape::text(DELIVERY_LINES), random)
    })?;
    let cost = meter.finish();
    ensure!(cost.is_complete, "the server stays busy");
    Ok(cost.each_ms(count))
}

/// Measures the first logins of accounts with a hash of the default cost.
fn hashed_logins(one: &Contestant<'_>, number: usize) -> Result<()> {
    let Office { clients, site } = &one.office;
    ensure!((number + 1) * LOGINS <= HASHED_ACCOUNTS, "too many runs");
    let first = clients.company.accounts() + number * LOGINS;
    wait_for_lull(&site.roots());
    let before = cpu_seconds(&site.roots());
    each(LOGINS, SENDERS, |at| clients.log_in(first + at)?.command("LOGOUT"))?;
    let cpu_ms = (cpu_seconds(&site.roots()) - before) * 1_000.0 / LOGINS as f64;
    one.recorder.record(DayFigure("login", "CPU per login with a password hash", "ms", Goal::Stated), cpu_ms);
    Ok(())
}
