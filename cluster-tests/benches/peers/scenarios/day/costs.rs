//! The group `costs`: CPU time, packets between nodes, and syncs for one operation of each kind.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::Result;
use rand::Rng as _;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::wide_cluster::VOTERS;

use super::internet::Internet;
use super::metered::{ACCOUNTS, Metered, Usage, each_site};
use super::site::PACKING_SECONDS;
use crate::client::imap::Imap;
use crate::client::text::random;
use crate::client::workers::run_workers;
use crate::host::meter::{pause, wait_for_lull};
use crate::metrics::Goal::{self, AtMost, Stated};
use crate::scenarios::Bench;
use crate::server::address;

/// Users that send the commands, and the messages in the INBOX of each. With those of APPEND, they are too few
/// to be indexed.
const READERS: usize = 10;
const MESSAGES: usize = 100;
/// Connections of a saturating load.
const SENDERS: usize = 32;
/// Time until the bodies of a load are packed.
const PACKED: Duration = Duration::from_millis(PACKING_SECONDS * 1_000 + 700);

/// An operation, with the targets of a cluster.
pub(super) struct CostRow {
    pub(super) name: &'static str,
    work: Work,
    packets: Goal,
    /// CPU time, divided by that of one server.
    ratio: Goal,
}

#[derive(Clone, Copy)]
enum Work {
    /// A command that can be repeated. `#` stands for the number of a message.
    Read(&'static str),
    /// A command that is sent once for each message at most.
    Write(&'static str),
    Append,
    /// Deliveries over this many connections, each with this interval.
    Deliver(usize, Duration),
    Submit,
    /// A second with 3,000 connections in IDLE.
    Watch,
}

const fn row(name: &'static str, work: Work, packets: Goal, ratio: Goal) -> CostRow {
    CostRow { name, work, packets, ratio }
}

/// The rows, in the order in which they run.
pub(super) static ROWS: [CostRow; 11] = [
    row("noop", Work::Read("NOOP"), Stated, Stated),
    row("select", Work::Read("SELECT INBOX"), AtMost(4.0), Stated),
    row("list", Work::Read("LIST \"\" * RETURN (STATUS (MESSAGES UNSEEN))"), Stated, Stated),
    row("fetch", Work::Read("FETCH # BODY.PEEK[]"), Stated, Stated),
    row("store", Work::Write("STORE # +FLAGS (\\Flagged)"), AtMost(6.0), Stated),
    row("move", Work::Write("MOVE 1 Done"), AtMost(6.0), Stated),
    row("append", Work::Append, AtMost(6.0), Stated),
    row("paced", Work::Deliver(1, Duration::from_millis(10)), Stated, Stated),
    row("saturated", Work::Deliver(SENDERS, Duration::ZERO), Stated, AtMost(1.5)),
    row("outgoing", Work::Submit, Stated, AtMost(2.0)),
    row("watchers", Work::Watch, Stated, Stated),
];

pub(super) fn measure(bench: Bench<'_>, folder: &Path, internet: &Internet, save: &dyn Fn()) {
    let options = bench.options;
    // CPU time of the first single server, by run and row.
    let mut singles = BTreeMap::new();
    each_site(bench, "costs", folder, internet, |run, metered| {
        let reader = |user| {
            let mut session = metered.programs.reader(user, MESSAGES)?;
            session.command("CREATE Done").map(|()| session)
        };
        let mut readers = (0..READERS).map(reader).collect::<Result<Vec<_>>>()?;
        pause(PACKED);
        let idle = metered.idle_second()?;
        record(metered, "idle second", &idle, AtMost(40_000.0), Stated)?;
        for row in ROWS.iter().filter(|row| options.wants(row.name)) {
            if matches!(row.work, Work::Watch) && options.is_short && !options.names(row.name) {
                continue;
            }
            metered.recorder.attempt(row.name, || {
                wait_for_lull(&metered.site.roots());
                let usage = measure_row(metered, row.work, &mut readers, &idle)?;
                record(metered, row.name, &usage, Stated, row.packets)?;
                if !metered.is_cluster() {
                    singles.entry((run, row.name)).or_insert(usage.all_cpu_ms());
                } else if let Some(single_ms) = singles.get(&(run, row.name)) {
                    let figure = ("CPU against one server", "times", row.ratio);
                    metered.record(row.name, figure, usage.all_cpu_ms() / single_ms);
                }
                Ok(())
            });
        }
        save();
        Ok(())
    });
}

fn record(metered: &Metered<'_>, row: &str, usage: &Usage, cpu: Goal, packets: Goal) -> Result<()> {
    metered.record(row, ("CPU", "µs", cpu), usage.all_cpu_ms() * 1_000.0);
    if !metered.is_cluster() {
        metered.record(row, ("syncs", "calls", Stated), usage.syncs);
        return Ok(());
    }
    let leader_ms = usage.cpu_ms[metered.leader()?];
    let voters_ms: f64 = usage.cpu_ms[..VOTERS].iter().sum();
    for (what, ms) in [
        ("CPU of the leader", leader_ms),
        ("CPU of the followers", voters_ms - leader_ms),
        ("CPU of the frontends", usage.all_cpu_ms() - voters_ms),
    ] {
        metered.record(row, (what, "µs", Stated), ms * 1_000.0);
    }
    // The idle rate varies, so more digits would be noise.
    metered.record(row, ("between nodes", "packets", packets), (usage.packets * 10.0).round() / 10.0);
    metered.record(row, ("syncs of each voter", "calls", Stated), usage.syncs / VOTERS as f64);
    Ok(())
}

/// Returns the usage of one operation.
fn measure_row(metered: &Metered<'_>, work: Work, readers: &mut [Imap], idle: &Usage) -> Result<Usage> {
    let programs = &metered.programs;
    let (count, usage) = match work {
        Work::Read(text) | Work::Write(text) => {
            let most = if matches!(work, Work::Read(_)) { usize::MAX } else { READERS * MESSAGES };
            let send =
                |session: &mut Imap, number: usize| session.command(&text.replace('#', &number.to_string()));
            metered.meter(|| commands(readers, metered.time(0.5), most, send))?
        }
        Work::Append => {
            let mut random = random(0);
            let send = |session: &mut Imap, _: usize| {
                session.append("INBOX", &[programs.library.mixed(&address(0), &mut random)])
            };
            // Without the later packing, which the deliveries include.
            let measured =
                metered.meter(|| commands(readers, metered.time(0.5), READERS * MESSAGES, send))?;
            pause(PACKED);
            measured
        }
        Work::Deliver(connections, interval) => deliver(metered, connections, interval)?,
        Work::Submit => submit(metered)?,
        Work::Watch => return watch(metered),
    };
    Ok(usage.beyond(idle).divided_by(count as f64))
}

/// Sends one command at a time, in the sessions in turn. `send` gets the number of a message. Returns how many
/// were sent.
fn commands(
    readers: &mut [Imap],
    time: Duration,
    most: usize,
    mut send: impl FnMut(&mut Imap, usize) -> Result<()>,
) -> Result<usize> {
    let began = Instant::now();
    let mut sent = 0;
    while sent < most && began.elapsed() < time {
        send(&mut readers[sent % READERS], sent / READERS % MESSAGES + 1)?;
        sent += 1;
    }
    Ok(sent)
}

fn deliver(metered: &Metered<'_>, connections: usize, interval: Duration) -> Result<(usize, Usage)> {
    let programs = &metered.programs;
    let senders = (0..connections).map(|number| programs.sender(number)).collect::<Result<Vec<_>>>()?;
    let time = metered.time(1.0);
    metered.meter(|| {
        let sent = run_workers(senders, |number, mut sender| {
            let (began, mut random, mut sent) = (Instant::now(), random(number as u64), 0_u32);
            while began.elapsed() < time {
                let to = [address(random.random_range(READERS..ACCOUNTS))];
                sender.send(&to, &programs.library.mixed(&to[0], &mut random))?;
                sent += 1;
                pause((interval * sent).saturating_sub(began.elapsed()));
            }
            Ok(sent as usize)
        })?;
        pause(PACKED);
        Ok(sent.told.iter().sum::<usize>())
    })
}

fn submit(metered: &Metered<'_>) -> Result<(usize, Usage)> {
    let submitters = metered.programs.submitters(0..SENDERS)?;
    let sink = &metered.internet.sink;
    let before = sink.messages()?;
    metered.meter(|| {
        let deadline = Instant::now() + metered.time(1.0);
        let recipient =
            |number: usize| (Instant::now() < deadline).then(|| format!("friend@d{}.far.test", number % 100));
        let sent = metered.programs.submit(submitters, recipient)?;
        wait_for("the outgoing mail", || {
            sink.messages().ok().filter(|arrived| *arrived >= before + sent as u64)
        });
        pause(PACKED);
        Ok(sent)
    })
}

fn watch(metered: &Metered<'_>) -> Result<Usage> {
    let programs = &metered.programs;
    let open = |user: usize, number: usize| {
        let mut session = programs.imap(user, number)?;
        session.select("INBOX")?;
        session.idle().map(|()| session.into_stream())
    };
    let each = metered.size(30);
    let _open = run_workers((100..200).collect(), |_, user: usize| {
        (0..each).map(|number| open(user, number)).collect::<Result<Vec<_>>>()
    })?;
    metered.idle_second()
}
