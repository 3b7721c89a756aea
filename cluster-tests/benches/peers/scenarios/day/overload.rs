//! The group `overload`: what users notice beside too many logins, senders or queued messages.

use std::ops::Range;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, anyhow, ensure};
use rand::Rng as _;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::process::Process;

use super::internet::Internet;
use super::metered::{ACCOUNTS, Metered, Programs, REFUSING, SILENT, each_site};
use crate::client::smtp::Smtp;
use crate::client::text::random;
use crate::client::workers::run_workers;
use crate::host::meter::{pause, wait_for_lull};
use crate::host::process::cpu_seconds;
use crate::metrics::Goal::{AtMost, Stated};
use crate::results::percentile;
use crate::scenarios::Bench;
use crate::server::{address, restart};

type Measure = fn(&mut Metered<'_>) -> Result<()>;

/// The rows, in the order in which they run: the first needs empty caches, and the last two leave a queue.
pub(super) static ROWS: [(&str, Measure); 6] = [
    ("logins", logins),
    ("restart", logins_after_restart),
    ("senders", senders),
    ("failover", failover),
    ("silent", silent),
    ("backlog", backlog),
];

/// Time after which a program gives up logging in.
const LOGIN_TIMEOUT: Duration = Duration::from_secs(180);

pub(super) fn measure(bench: Bench<'_>, folder: &Path, internet: &Internet, save: &dyn Fn()) {
    let options = bench.options;
    each_site(bench, "overload", folder, internet, |_, metered| {
        let recorder = metered.recorder;
        for &(name, measure) in &ROWS {
            if options.names(name) || (options.wants(name) && name != "backlog") {
                wait_for_lull(&metered.site.roots());
                recorder.attempt(name, || measure(metered));
                save();
            }
        }
        Ok(())
    });
}

fn logins(metered: &mut Metered<'_>) -> Result<()> {
    record_logins(metered, "logins")
}

fn logins_after_restart(metered: &mut Metered<'_>) -> Result<()> {
    if !metered.recorder.bench.options.wants("logins") {
        log_in_all(metered)?;
    }
    restart(metered.site.nodes.last_mut().context("no node")?)?;
    record_logins(metered, "restart")
}

fn record_logins(metered: &Metered<'_>, row: &str) -> Result<()> {
    let before_s = cpu_seconds(&metered.site.roots());
    let (refusals, took) = log_in_all(metered)?;
    metered.record(row, ("3,000 logins at once", "refusals", AtMost(0.0)), refusals as f64);
    metered.record(row, ("until all are in", "s", Stated), took.as_secs_f64());
    metered.record(row, ("CPU", "s", Stated), cpu_seconds(&metered.site.roots()) - before_s);
    Ok(())
}

/// Logs each account in three times at once. A refused login is retried after a second. Returns the number of
/// refusals, and the time until all are in.
fn log_in_all(metered: &Metered<'_>) -> Result<(usize, Duration)> {
    let programs = &metered.programs;
    let sessions = run_workers(vec![(); 3 * metered.size(ACCOUNTS)], |number, ()| {
        let (began, mut refusals) = (Instant::now(), 0_usize);
        loop {
            match programs.imap(number / 3, number) {
                Ok(session) => return Ok((refusals, session.into_stream())),
                Err(error) if began.elapsed() > LOGIN_TIMEOUT => return Err(error),
                Err(_) => refusals += 1,
            }
            pause(Duration::from_secs(1));
        }
    })?;
    Ok((sessions.told.iter().map(|(refusals, _)| refusals).sum(), sessions.took))
}

/// The result of [`flood`].
struct Flood {
    accepted: u64,
    refused: u64,
    seconds: f64,
}

/// Delivers to `users` on all connections for `time`. A sender connects again after a failure.
fn flood(programs: &Programs<'_>, senders: Vec<Smtp>, users: Range<usize>, time: Duration) -> Result<Flood> {
    let sent = run_workers(senders, |number, mut sender| {
        let (began, mut random, mut accepted, mut refused) =
            (Instant::now(), random(number as u64), 0_u64, 0_u64);
        while began.elapsed() < time {
            let to = [address(random.random_range(users.clone()))];
            if sender.send(&to, &programs.library.mixed(&to[0], &mut random)).is_ok() {
                accepted += 1;
            } else {
                refused += 1;
                pause(Duration::from_secs(1));
                sender = programs.sender(number)?;
            }
        }
        Ok((accepted, refused))
    })?;
    let (accepted, refused) = sent.told.iter().fold((0, 0), |sum, one| (sum.0 + one.0, sum.1 + one.1));
    Ok(Flood { accepted, refused, seconds: sent.took.as_secs_f64() })
}

fn connect(metered: &Metered<'_>, count: usize) -> Result<Vec<Smtp>> {
    (0..metered.size(count)).map(|number| metered.programs.sender(number)).collect()
}

/// Measures a user's STORE and FETCH beside 32 senders, which saturate the nodes, and beside 2,000.
fn senders(metered: &mut Metered<'_>) -> Result<()> {
    let programs = &metered.programs;
    let mut session = programs.reader(0, 20)?;
    let mut worst = Vec::new();
    for count in [32, 2_000] {
        let (senders, time) =
            (connect(metered, count)?, metered.time(2.5).max(Duration::from_secs(metered.size(8) as u64)));
        let mut times = Vec::new();
        let flood = std::thread::scope(|scope| -> Result<Flood> {
            let load = scope.spawn(move || flood(programs, senders, 100..ACCOUNTS, time));
            while !load.is_finished() {
                let (number, sign) = (times.len() % 20 + 1, ["+", "-"][times.len() / 20 % 2]);
                let began = Instant::now();
                session.command(&format!("STORE {number} {sign}FLAGS (\\Flagged)"))?;
                session.command(&format!("FETCH {number} BODY.PEEK[]"))?;
                times.push(began.elapsed().as_secs_f64() * 1_000.0);
                pause(Duration::from_millis(20));
            }
            load.join().map_err(|_| anyhow!("a sender panicked"))?
        })?;
        session.command("STORE 1:* -FLAGS (\\Flagged)")?;
        let (row, p99) = (format!("{count} senders"), percentile(&mut times, 0.99).context("no command")?);
        metered.record(&row, ("accepted", "messages/s", Stated), flood.accepted as f64 / flood.seconds);
        metered.record(&row, ("refused", "messages", AtMost(0.0)), flood.refused as f64);
        metered.record(&row, ("STORE and FETCH, p99", "ms", Stated), p99);
        worst.push(p99);
        wait_for_lull(&metered.site.roots());
    }
    metered.record("senders", ("p99 beside 2,000 against 32", "times", AtMost(2.0)), worst[1] / worst[0]);
    let peak = metered.site.roots().into_iter().map(|pid| Process(pid).peak_octets()).max().unwrap_or(0);
    metered.record("senders", ("peak memory of a node", "MiB", Stated), peak as f64 / 1_048_576.0);
    Ok(())
}

/// Kills the leader while 1,000 senders deliver, and counts the messages afterwards.
fn failover(metered: &mut Metered<'_>) -> Result<()> {
    const USERS: Range<usize> = 50..100;
    if metered.site.nodes.len() == metered.site.entrances.len() {
        // Without frontends, the senders would lose their server.
        return Ok(());
    }
    let (senders, leader, time) = (connect(metered, 1_000)?, metered.leader()?, metered.time(2.5));
    let (programs, node) = (&metered.programs, &mut metered.site.nodes[leader]);
    let flood = std::thread::scope(|scope| {
        let load = scope.spawn(move || flood(programs, senders, USERS, time));
        pause(time / 3);
        node.kill();
        load.join().map_err(|_| anyhow!("a sender panicked"))
    });
    node.run();
    let flood = flood??;
    let stored = USERS.map(|user| programs.imap(user, user)?.count("INBOX")).sum::<Result<u64>>()?;
    metered.record("failover", ("accepted", "messages/s", Stated), flood.accepted as f64 / flood.seconds);
    metered.record("failover", ("refused", "messages", AtMost(0.0)), flood.refused as f64);
    // A message with a failed reply may have been stored.
    let expected = flood.accepted..=flood.accepted + flood.refused;
    ensure!(expected.contains(&stored), "{stored} messages are stored instead of {expected:?}");
    Ok(())
}

fn silent(metered: &mut Metered<'_>) -> Result<()> {
    queue(metered, "silent", 3_000, &[SILENT])
}

fn backlog(metered: &mut Metered<'_>) -> Result<()> {
    queue(metered, "backlog", 50_000, &[SILENT, REFUSING])
}

/// Queues mail that cannot leave. Measures the nodes beside it, other mail, and the commands for the queue.
fn queue(metered: &Metered<'_>, row: &str, count: usize, domains: &[&str]) -> Result<()> {
    let idle_ms = metered.idle_second()?.all_cpu_ms();
    let (programs, count) = (&metered.programs, metered.size(count));
    let recipient =
        |number: usize| (number < count).then(|| format!("p{number}@{}", domains[number % domains.len()]));
    programs.submit(programs.submitters(0..32)?, recipient)?;
    // The bodies are packed first.
    pause(Duration::from_secs(metered.size(5) as u64));
    let busy = metered.second(metered.time(5.0))?;
    metered.record(row, ("CPU of an idle second before", "ms", Stated), idle_ms);
    metered.record(row, ("CPU of a second", "ms", Stated), busy.all_cpu_ms());
    if metered.is_cluster() {
        metered.record(row, ("CPU against idle", "times", AtMost(1.5)), busy.all_cpu_ms() / idle_ms);
        metered.record(row, ("between nodes in a second", "packets", Stated), busy.packets);
    }

    let sink = &metered.internet.sink;
    let (submitter, before, began) = (programs.submitters(0..1)?, sink.messages()?, Instant::now());
    programs.submit(submitter, |number| (number == 0).then(|| "friend@far.test".to_owned()))?;
    wait_for("the other mail", || sink.messages().ok().filter(|arrived| *arrived > before));
    metered.record(row, ("until other mail arrives", "s", Stated), began.elapsed().as_secs_f64());
    for (what, arguments) in [
        ("queue list", &["queue", "list"][..]),
        ("queue list without a match", &["queue", "list", "--sender", "absent@example.test"][..]),
        ("queue retry", &["queue", "retry", "--all"][..]),
    ] {
        let began = Instant::now();
        metered.site.command(arguments)?;
        metered.record(row, (what, "s", Stated), began.elapsed().as_secs_f64());
    }
    Ok(())
}
