//! The primary region and its bucket are destroyed under load. The standby in the other region takes over,
//! using its own bucket.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use serde_json::Value;
use sterna_cluster_tests::cluster::node_behind;
use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::host::{wait_for, wait_within};
use sterna_cluster_tests::line_client::LineClient;
use sterna_cluster_tests::network_faults::{LinkFault, Network};
use sterna_cluster_tests::programs::run;
use sterna_cluster_tests::server::{HOST_NAME, Service, TestServer, address};
use sterna_cluster_tests::test_env::{print_uncaptured, setting};

use super::backup_mx::{found, held, in_region, join, status};
use crate::support::mail::{self, send_text};

/// Pause between two messages.
const PACE: Duration = Duration::from_millis(50);
/// One in this many messages is too long to be stored with the metadata.
const LONG_EVERY: usize = 20;
/// The recovery point objective (RPO): the longest period for which mail may be lost. The recovery time
/// objective (RTO) is the longest allowed time without service.
const RPO: Duration = Duration::from_secs(10);
const RTO: Duration = Duration::from_secs(60);

/// Sends numbered messages to `ann` until the server is gone.
struct Load {
    sent: Arc<AtomicUsize>,
    thread: thread::JoinHandle<Vec<Instant>>,
}

impl Load {
    fn start(port: u16) -> Self {
        let sent = Arc::<AtomicUsize>::default();
        let count = sent.clone();
        let thread = thread::spawn(move || {
            let long = "A line of a long message.\r\n".repeat(12_000);
            let mut acknowledged = Vec::new();
            loop {
                let number = acknowledged.len();
                let text = if number % LONG_EVERY == 7 { &long } else { "Hello." };
                if send_text(port, &address("ann"), &format!("load {number}"), text).is_err() {
                    return acknowledged;
                }
                acknowledged.push(Instant::now());
                count.store(number + 1, Ordering::Relaxed);
                thread::park_timeout(PACE);
            }
        });
        Self { sent, thread }
    }

    /// Waits until the load has ended, and returns the time at which each message was acknowledged.
    fn finish(self) -> Vec<Instant> {
        self.thread.join().expect("the load thread does not panic")
    }
}

/// Returns the UID of each message in the INBOX of `ann`, by subject. Does not read message bodies.
fn uids(wire: &mut LineClient) -> BTreeMap<String, u32> {
    let is_subject = |text: &&str| text.starts_with("load ") || ["held", "after"].contains(text);
    let message = |line: String| {
        let (uid, envelope) = line.split_once("(UID ")?.1.split_once(" ENVELOPE ")?;
        Some((envelope.split('"').find(is_subject)?.to_owned(), uid.parse().ok()?))
    };
    mail::command(wire, "EXAMINE INBOX");
    mail::command(wire, "FETCH 1:* (UID ENVELOPE)").into_iter().filter_map(message).collect()
}

fn is_readable(wire: &mut LineClient, uid: u32) -> bool {
    wire.send_line(&format!("t UID FETCH {uid} BODY.PEEK[TEXT]"));
    let lines = wire.expect_after("t ");
    lines.len() > 2 && lines.last().is_some_and(|line| line.starts_with("t OK"))
}

/// Returns how old the standby's copies are, as the standby reports it. Returns `None` until the standby has
/// completed its first full copy.
pub(crate) fn stated_lag(standby: &TestServer) -> Option<Duration> {
    let status = status(standby);
    let age = |value: &Value| value.as_u64().map(Duration::from_secs);
    let backup = &status["backup"];
    Some(age(&backup["copy_age_seconds"])?.max(age(&backup["bodies"]["age_seconds"])?))
}

/// Rehearses the promotion. Returns the estimated duration of a real promotion in seconds.
fn drill(standby: &TestServer, primary: &TestServer) -> u64 {
    let authority = primary.authority().to_str().expect("a path");
    let arguments = ["region", "drill", "--json", "--authority", authority];
    // The drill checks two host names. Both resolve to the primary region, but the region's certificate is
    // valid for only one of the names. So the drill reports one problem.
    let report = run(&mut standby.command(&arguments)).failed().stdout;
    let report: Value = serde_json::from_str(&report).expect("JSON");
    let findings = report["findings"].as_array().expect("a list");
    let problems = findings.iter().filter(|finding| finding["state"] == "problem").collect::<Vec<_>>();
    assert!(problems.len() == 1 && problems[0]["subject"] == "mx.north.test", "{report}");
    assert!(findings.iter().any(|finding| finding["subject"] == HOST_NAME && finding["state"] == "ok"));
    assert!(report["rpo_seconds"].as_u64().is_some_and(|seconds| seconds <= RPO.as_secs()), "{report}");
    report["rto_seconds"].as_u64().expect("a number")
}

#[test]
fn destroyed_region_loses_no_mail_older_than_lag() {
    let south = tempfile::tempdir().expect("a folder");
    let north = tempfile::tempdir().expect("a folder");
    let network = Network::default();
    let mut options = in_region("south", &south);
    options.server = format!("public_names = [{HOST_NAME:?}]\n");
    // Bodies are packed into the bucket while the load runs.
    options.settings += "segment_age_seconds = 1\n";
    let mut primary = node_behind(&options, |port| network.add_proxy(0, port));
    found(&mut primary);
    let zone = NameServer::start();
    [HOST_NAME, "mx.north.test"].into_iter().for_each(|host| zone.add_address(host, Ipv4Addr::LOCALHOST));
    options.name_server = Some(zone.address());
    options.outbound_port = Some(primary.port(Service::Mx));
    options.server = "public_names = [\"mx.north.test\"]\n".into();
    options.cluster = "region = \"north\"\nstandby = true\n".into();
    options.settings += &format!("[standby]\nbodies = {{ folder = {:?} }}\n", north.path());
    let mut standby = node_behind(&options, |port| network.add_proxy(1, port));
    join(&mut standby, &primary);
    network.set_process(0, primary.pid());
    network.set_process(1, standby.pid());
    let delay = LinkFault::Slow(Duration::from_millis(setting("STERNA_REGION_DELAY_MS").unwrap_or(0)));
    [(0, 1), (1, 0)].into_iter().for_each(|(from, to)| network.trouble(from, to, delay));
    wait_for("complete copies", || stated_lag(&standby));
    let promised = drill(&standby, &primary);

    let load = Load::start(primary.port(Service::Mx));
    let duration = Duration::from_secs(setting("STERNA_REGION_LOAD_SECONDS").unwrap_or(8));
    let begun = Instant::now();
    wait_within(duration * 2, "the load", || {
        (begun.elapsed() >= duration && load.sent.load(Ordering::Relaxed) > 2 * LONG_EVERY).then_some(())
    });
    let before = uids(&mut mail::log_in(&primary, "ann"));
    let lag = stated_lag(&standby).expect("the standby reports its lag");

    primary.kill();
    let destroyed = Instant::now();
    std::fs::remove_dir_all(south.path()).expect("destroyed");
    std::fs::remove_dir_all(primary.data()).expect("destroyed");
    let acknowledged = load.finish();
    let accepted = || send_text(standby.port(Service::Mx), &address("ann"), "held", "Hello.").ok();
    wait_for("the standby to hold mail", accepted);
    wait_for("held mail", || held(&standby).filter(|held| *held >= 1));

    standby.terminate();
    standby.wait();
    let shown = standby.cli(&["region", "promote"]).stdout;
    assert!(shown.contains("--accept-loss") && shown.contains("bodies"), "{shown}");
    standby.cli(&["region", "promote", "--accept-loss"]);
    standby.run();
    let mut wire = mail::log_in(&standby, "ann");
    let after =
        wait_for("held mail in INBOX", || Some(uids(&mut wire)).filter(|uids| uids.contains_key("held")));
    let outage = destroyed.elapsed();

    let mut is_there =
        |number: &usize| after.get(&format!("load {number}")).is_some_and(|uid| is_readable(&mut wire, *uid));
    let lost: Vec<usize> = (0..acknowledged.len()).filter(|number| !is_there(number)).collect();
    let age = |number: &usize| destroyed.saturating_duration_since(acknowledged[*number]);
    let loss = lost.first().map_or(Duration::ZERO, age);
    print_uncaptured(&format!(
        "{} messages acknowledged, {} lost; stated lag {lag:?}, RPO {loss:?}, RTO {outage:?} (drill: {promised} s)",
        acknowledged.len(),
        lost.len()
    ));
    // Allow two extra seconds, because the lag is reported in whole seconds and was read before the region
    // was lost.
    assert!(loss <= lag + Duration::from_secs(2), "messages {lost:?} are lost\n{shown}");
    assert!(loss <= RPO && outage <= RTO);
    let moved = before.iter().find(|(subject, uid)| after.get(*subject).is_some_and(|now| now != *uid));
    assert_eq!(moved, None, "the promotion changed a UID");
    mail::deliver(&standby, "ann", "after");
    wait_for("new mail", || uids(&mut mail::log_in(&standby, "ann")).contains_key("after").then_some(()));
}
