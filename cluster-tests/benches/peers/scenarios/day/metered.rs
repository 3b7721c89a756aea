//! Fresh installations for the groups `costs` and `overload`, with meters of CPU time, packets and syncs. Only
//! one of them runs at a time.

use std::net::{Ipv4Addr, TcpListener};
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use rustls::ClientConfig;
use serde_json::Value;
use sterna_cluster_tests::counts::{SyncCounter, packets};
use sterna_cluster_tests::host::{free_port, wait_for};
use sterna_cluster_tests::server::{DOMAIN, Service, TestServer};

use super::figures::{DayFigure, Recorder};
use super::internet::Internet;
use super::options::Form;
use super::site::{Blueprint, DEFAULT_HASH, Entrance, Site};
use crate::client::imap::Imap;
use crate::client::smtp::Smtp;
use crate::client::text::{Kind, MessageGenerator, MessageSpec, random};
use crate::client::wire::{Wire, trusting};
use crate::client::workers::run_workers;
use crate::host::meter::{pause, wait_for_lull};
use crate::host::process::cpu_seconds;
use crate::metrics::Goal;
use crate::results::{BASELINE, OWN};
use crate::scenarios::Bench;
use crate::server::{PASSWORD, address};

/// Accounts of an installation. Their passwords have hashes of the default cost.
pub(super) const ACCOUNTS: usize = 1_000;
/// A domain with a server that never greets, and one with a closed port.
pub(super) const SILENT: &str = "silent.test";
pub(super) const REFUSING: &str = "refusing.test";
const SENDING_HOST: &str = "client.sender.test";
const CONNECTIONS: &str = "connections = 10000\nconnections_per_source = 10000\n";

/// A running installation.
pub(super) struct Metered<'a> {
    pub(super) recorder: Recorder<'a>,
    pub(super) site: Site,
    pub(super) internet: &'a Internet,
    pub(super) programs: Programs<'a>,
    group: &'static str,
    syncs: SyncCounter,
    /// The server of [`SILENT`]. The kernel accepts its connections.
    _silent: TcpListener,
}

/// Opens connections with TLS, to the frontends in turn.
pub(super) struct Programs<'a> {
    entrances: Vec<(Entrance, Arc<ClientConfig>)>,
    pub(super) library: &'a MessageGenerator,
}

/// What an installation has used within some time.
pub(super) struct Usage {
    pub(super) seconds: f64,
    /// CPU time of each node.
    pub(super) cpu_ms: Vec<f64>,
    pub(super) packets: f64,
    /// Syncs of all nodes together.
    pub(super) syncs: f64,
}

/// Lets the generated mail pass the checks of SPF and DMARC.
pub(super) fn add_sender(internet: &Internet) {
    let names = &internet.names;
    names.add_text("sender.test", "v=spf1 ip4:127.0.0.0/8 -all");
    names.add_text("_dmarc.sender.test", "v=DMARC1; p=reject");
    names.add_mx("sender.test", 10, SENDING_HOST);
    names.add_address(SENDING_HOST, Ipv4Addr::LOCALHOST);
    names.add_host_name(Ipv4Addr::LOCALHOST, SENDING_HOST);
}

/// Calls `measure` with each installation, if the group is selected. In each run, the single server of the
/// baseline comes first, or else that of this binary.
pub(super) fn each_site(
    bench: Bench<'_>,
    group: &'static str,
    folder: &Path,
    internet: &Internet,
    mut measure: impl FnMut(usize, &mut Metered<'_>) -> Result<()>,
) {
    let options = bench.options;
    if !options.rows.contains(&group) {
        return;
    }
    let baseline = options.baseline.as_deref().map(|binary| (BASELINE, Some(binary)));
    for run in 0..options.runs {
        for form in [Form::One, Form::Voters].into_iter().filter(|form| options.day.forms.contains(form)) {
            let baseline = baseline.filter(|_| form == Form::One || !options.is_short);
            for (server, binary) in baseline.into_iter().chain([(OWN, None)]) {
                let recorder = Recorder { bench, server, form: form.name() };
                let folder = folder.join(format!("{group}-{run}-{server}-{}", form.name()));
                let blueprint = Blueprint { internet, folder, binary, bodies: "" };
                recorder.attempt(group, || {
                    let site = match form {
                        Form::One => blueprint.one(),
                        _ => blueprint.voters(options.day.frontends),
                    }?;
                    measure(run, &mut Metered::start(recorder, group, site, internet)?)
                });
            }
        }
    }
}

impl<'a> Metered<'a> {
    fn start(
        recorder: Recorder<'a>,
        group: &'static str,
        mut site: Site,
        internet: &'a Internet,
    ) -> Result<Self> {
        let syncs = SyncCounter::compile();
        let silent = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        let route = |domain: &str, port: u16| {
            format!("[[outbound.route]]\ndomain = \"{domain}\"\nhost = \"127.0.0.1\"\nport = {port}\n")
        };
        let routes = route(SILENT, silent.local_addr()?.port()) + &route(REFUSING, free_port());
        for node in &mut site.nodes {
            node.reconfigure("hash_memory_kib = 8192\nhash_passes = 1\n", "");
            node.reconfigure("[smtp]\n", &format!("[smtp]\nrecipients_per_day = 1000000000\n{CONNECTIONS}"));
            node.reconfigure("[[outbound.route]]\n", &format!("{routes}[[outbound.route]]\n"));
            syncs.watch(node);
        }
        site.run();
        site.command(&["domain", "add", DOMAIN])?;
        let lines: Vec<_> = (0..ACCOUNTS).map(|user| format!("{};{DEFAULT_HASH}\n", address(user))).collect();
        let table = tempfile::NamedTempFile::new()?;
        std::fs::write(&table, format!("address;password_hash\n{}", lines.concat()))?;
        site.command(&["account", "import", &table.path().to_string_lossy()])?;
        if site.nodes.len() > 1 {
            await_shards(&site.nodes);
        }
        let entrance =
            |(entrance, node): (&Entrance, &TestServer)| anyhow::Ok((*entrance, trusting(node.authority())?));
        let serving = &site.nodes[site.nodes.len() - site.entrances.len()..];
        let entrances = site.entrances.iter().zip(serving).map(entrance).collect::<Result<_>>()?;
        let programs = Programs { entrances, library: recorder.bench.library };
        Ok(Self { recorder, site, internet, programs, group, syncs, _silent: silent })
    }

    pub(super) fn is_cluster(&self) -> bool {
        self.site.nodes.len() > 1
    }

    /// Returns `--seconds` times `factor`.
    pub(super) fn time(&self, factor: f64) -> Duration {
        Duration::from_secs_f64(self.recorder.bench.options.seconds * factor)
    }

    /// Returns `full`, or a twentieth of it with `--quick`.
    pub(super) fn size(&self, full: usize) -> usize {
        if self.recorder.bench.options.is_quick { full.div_ceil(20) } else { full }
    }

    /// Records a figure of a row. The targets are those of a cluster.
    pub(super) fn record(&self, row: &str, (what, unit, goal): (&str, &'static str, Goal), value: f64) {
        let goal = if self.is_cluster() { goal } else { Goal::Stated };
        let key = format!("{row}-{}", what.replace(", ", " ").replace(' ', "-").to_lowercase());
        self.recorder.record_in(
            self.group,
            DayFigure(&key, &format!("{row}: {what}"), unit, goal),
            value,
            None,
        );
    }

    /// Returns the place of the voter that leads the group `mail`.
    pub(super) fn leader(&self) -> Result<usize> {
        let leads = |node: &TestServer| {
            let status = node.cli(&["cluster", "status", "--json"]).stdout;
            let status: Value = serde_json::from_str(&status).unwrap_or_default();
            let mut groups = status["groups"].as_array().into_iter().flatten();
            groups.any(|group| {
                group["name"] == "mail" && group["leader"].is_u64() && group["leader"] == status["node"]
            })
        };
        self.site.nodes.iter().position(leads).context("no node leads")
    }

    /// Calls `work`, and returns what the nodes have used meanwhile.
    pub(super) fn meter<T>(&self, work: impl FnOnce() -> Result<T>) -> Result<(T, Usage)> {
        let nodes = &self.site.nodes;
        let read = || {
            let cpu_s: Vec<f64> = nodes.iter().map(|node| cpu_seconds(&[node.pid()])).collect();
            (Instant::now(), cpu_s, packets(nodes), self.syncs.total(nodes))
        };
        let before = read();
        let result = work()?;
        let after = read();
        let usage = Usage {
            seconds: (after.0 - before.0).as_secs_f64(),
            cpu_ms: after.1.iter().zip(&before.1).map(|(after, before)| (after - before) * 1_000.0).collect(),
            packets: after.2.checked_sub(before.2).context("a connection between nodes has closed")? as f64,
            syncs: (after.3 - before.3) as f64,
        };
        Ok((result, usage))
    }

    /// Returns what the nodes use in a second without any request, averaged over `time`.
    pub(super) fn second(&self, time: Duration) -> Result<Usage> {
        let ((), usage) = self.meter(|| {
            pause(time);
            Ok(())
        })?;
        Ok(usage.divided_by(usage.seconds))
    }

    /// As [`Self::second`], when the background work has ended. The time covers the intervals of most workers.
    pub(super) fn idle_second(&self) -> Result<Usage> {
        wait_for_lull(&self.site.roots());
        let least = Duration::from_secs(self.size(5) as u64);
        self.second(self.time(2.5).max(least))
    }
}

/// Waits until each node owns shards of the background work, and together they own all.
fn await_shards(nodes: &[TestServer]) {
    let owned = |node: &TestServer| {
        let (_, text) = node.get(Service::Monitoring, "/metrics")?;
        let series = "sterna_background_shards{kind=\"packing\"} ";
        text.lines()
            .find_map(|line| line.strip_prefix(series)?.parse::<u64>().ok())
            .filter(|count| *count > 0)
    };
    wait_for("owners of all shards", || {
        nodes.iter().map(owned).sum::<Option<u64>>().filter(|all| *all == 256)
    });
}

impl Usage {
    /// Subtracts what idle nodes use in the same time. `idle` is that of one second.
    pub(super) fn beyond(&self, idle: &Self) -> Self {
        let less = |used: f64, rate: f64| (used - rate * self.seconds).max(0.0);
        Self {
            seconds: self.seconds,
            cpu_ms: self.cpu_ms.iter().zip(&idle.cpu_ms).map(|(used, rate)| less(*used, *rate)).collect(),
            packets: less(self.packets, idle.packets),
            syncs: less(self.syncs, idle.syncs),
        }
    }

    pub(super) fn divided_by(&self, count: f64) -> Self {
        Self {
            seconds: self.seconds / count,
            cpu_ms: self.cpu_ms.iter().map(|used| used / count).collect(),
            packets: self.packets / count,
            syncs: self.syncs / count,
        }
    }

    pub(super) fn all_cpu_ms(&self) -> f64 {
        self.cpu_ms.iter().sum()
    }
}

impl Programs<'_> {
    fn entrance(&self, number: usize) -> &(Entrance, Arc<ClientConfig>) {
        &self.entrances[number % self.entrances.len()]
    }

    /// Logs in by IMAP. Each user has its own IP address, and `number` chooses the frontend.
    pub(super) fn imap(&self, user: usize, number: usize) -> Result<Imap> {
        let (entrance, tls) = self.entrance(number);
        let source = Ipv4Addr::new(127, 3, (user / 250) as u8, (user % 250) as u8 + 1);
        Imap::log_in_over(
            Wire::connect_from(source, entrance.imaps)?.start_tls(tls)?,
            &address(user),
            PASSWORD,
        )
    }

    /// Logs in, appends `count` messages of the mix to INBOX, and selects it.
    pub(super) fn reader(&self, user: usize, count: usize) -> Result<Imap> {
        let mut session = self.imap(user, user)?;
        let mut random = random(user as u64);
        let messages: Vec<_> = (0..count).map(|_| self.library.mixed(&address(user), &mut random)).collect();
        session.append("INBOX", &messages)?;
        session.select("INBOX")?;
        Ok(session)
    }

    /// Connects as another mail server.
    pub(super) fn sender(&self, number: usize) -> Result<Smtp> {
        let (entrance, tls) = self.entrance(number);
        Smtp::connect(entrance.mx)?.start_tls(tls)
    }

    /// Logs these users in for submission.
    pub(super) fn submitters(&self, users: Range<usize>) -> Result<Vec<(usize, Smtp)>> {
        let log_in = |user: usize| {
            let (entrance, tls) = self.entrance(user);
            let mut smtp = Smtp::over(Wire::connect(entrance.submissions, Some(tls))?, SENDING_HOST)?;
            smtp.authenticate(&address(user), PASSWORD).map(|()| (user, smtp))
        };
        users.map(log_in).collect()
    }

    /// Submits messages of 4 kB on all connections at once, as long as `recipient` returns an address for the
    /// number of a message. Returns how many were sent.
    pub(super) fn submit(
        &self,
        submitters: Vec<(usize, Smtp)>,
        recipient: impl Fn(usize) -> Option<String> + Sync,
    ) -> Result<usize> {
        let step = submitters.len();
        let sent = run_workers(submitters, |first, (user, mut smtp)| {
            let (from, mut random, mut message, mut sent) =
                (address(user), random(user as u64), Vec::new(), 0_usize);
            while let Some(to) = recipient(first + sent * step) {
                let order = MessageSpec { kind: Kind::Text, octets: 4_096, to: &to, number: sent as u64 };
                self.library.write_from(&from, &order, &mut random, &mut message);
                smtp.send_from(&from, &[to], &message)?;
                sent += 1;
            }
            Ok(sent)
        })?;
        Ok(sent.told.iter().sum())
    }
}
