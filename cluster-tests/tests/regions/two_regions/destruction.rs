//! The primary region is destroyed during or after an outage of the link. Each message that the backup region
//! has acknowledged must arrive exactly once after the promotion (invariant I11).
//!
//! `STERNA_DESTRUCTIONS` sets the number of random plans, `STERNA_DESTRUCTION_SEED` the seed of the first
//! one, and `STERNA_DESTRUCTIONS_PARALLEL` how many run at once.

use std::collections::BTreeMap;
use std::sync::{LazyLock, Mutex};
use std::thread;
use std::time::{Duration, Instant};

use sterna_cluster_tests::host::{TIMEOUT, wait_for, wait_within};
use sterna_cluster_tests::programs::run;
use sterna_cluster_tests::server::{Service, TestServer, address};
use sterna_cluster_tests::{needs, require};

use super::plan::{Heal, Outage, Plan, Restart};
use super::seeds::Seeds;
use super::small_installation::SmallInstallation;
use crate::disk::full::incompressible;
use crate::support::mail::{self, send_text};

/// Messages that the backup region gets during the outage.
const MESSAGES: usize = 8;
/// Pause between the messages that it gets afterwards.
const PACE: Duration = Duration::from_secs(1);

/// A text that is stored with the metadata, and so travels in the Raft log.
static BACKLOG: LazyLock<String> = LazyLock::new(|| incompressible(250_000));
/// A text that gets an object of its own.
static LONG: LazyLock<String> = LazyLock::new(|| incompressible(300_000));

/// The mail for `ann` that was sent to the backup region: for each subject the text, and whether the message
/// was acknowledged.
#[derive(Default)]
struct Sent(Mutex<BTreeMap<String, (&'static str, bool)>>);

impl Sent {
    /// Sends the message with this number until a node acknowledges it. Each attempt has its own subject.
    fn send(&self, nodes: &[TestServer], number: usize) {
        let text = if number % 7 == 2 || number == 3 { LONG.as_str() } else { "Hello." };
        let port = nodes[number % nodes.len()].port(Service::Mx);
        let mut attempt = 0;
        wait_within(2 * TIMEOUT, "the backup region to accept a message", || {
            attempt += 1;
            let subject = format!("message {number}, attempt {attempt}");
            let is_acknowledged = send_text(port, &address("ann"), &subject, text).is_ok();
            self.0.lock().expect("no panic").insert(subject, (text, is_acknowledged));
            is_acknowledged.then_some(())
        });
    }

    /// Checks the INBOX of the promoted node. Returns the number of acknowledged messages.
    fn audit(self, node: &TestServer) -> usize {
        let sent = self.0.into_inner().expect("no panic");
        let arrived = readable_messages(node);
        let mut lost = Vec::new();
        let mut doubled = Vec::new();
        for (subject, (text, is_acknowledged)) in &sent {
            let end = format!("Subject: {subject}\r\n\r\n{text}\r\n");
            match arrived.iter().filter(|message| message.ends_with(&end)).count() {
                0 if *is_acknowledged => lost.push(subject),
                0 | 1 => {}
                _ => doubled.push(subject),
            }
        }
        let acknowledged = sent.values().filter(|(_, is_acknowledged)| *is_acknowledged).count();
        assert!(
            lost.is_empty() && doubled.is_empty(),
            "of {acknowledged} acknowledged messages {} are lost and {} doubled: {lost:?}, {doubled:?}",
            lost.len(),
            doubled.len()
        );
        acknowledged
    }
}

/// Returns the messages in the INBOX of `ann`, without those that cannot be read.
pub(super) fn readable_messages(node: &TestServer) -> Vec<String> {
    let mut wire = mail::log_in(node, "ann");
    let opened = mail::command(&mut wire, "EXAMINE INBOX");
    let count = opened.iter().find_map(|line| line.strip_prefix("* ")?.strip_suffix(" EXISTS")?.parse().ok());
    let mut messages = Vec::new();
    for number in 1..=count.unwrap_or(0_usize) {
        wire.send_line(&format!("t FETCH {number} BODY.PEEK[]"));
        while let Some(line) = wire.line().filter(|line| !line.starts_with("t ")) {
            let Some((_, octets)) = line.rsplit_once('{') else { continue };
            let octets = octets.trim_end_matches('}').parse().expect("a literal's length");
            messages.push(String::from_utf8_lossy(&wire.octets(octets)).into_owned());
        }
    }
    messages
}

/// Waits until the nodes have handed over and delivered all mail that they held before the promotion.
pub(super) fn wait_for_held_mail(nodes: &[TestServer]) {
    // Each node deletes its holding store once the store is empty.
    let is_empty = |node: &TestServer| !node.data().join("holding").exists();
    wait_within(2 * TIMEOUT, "the held mail", || nodes.iter().all(is_empty).then_some(()));
    // An entry whose body is missing would stay in the queue, and the audit then reports it.
    let begun = Instant::now();
    wait_within(3 * TIMEOUT, "the queue", || {
        (mail::queue(&nodes[0]).is_empty() || begun.elapsed() > 2 * TIMEOUT).then_some(())
    });
}

/// Sends mail to both regions at once.
fn send_during_outage(world: &SmallInstallation, plan: &Plan, sent: &Sent) {
    thread::scope(|scope| {
        let backlog = || {
            for _ in 0..plan.backlog {
                let port = world.primary.port(Service::Mx);
                wait_for("the backlog", || send_text(port, &address("bob"), "backlog", &BACKLOG).ok());
            }
        };
        // While hand-overs work, the backlog must come first, so that they overtake it.
        let backlog = scope.spawn(move || world.south.run(backlog));
        if matches!(plan.outage, Outage::Slow) {
            backlog.join().expect("the primary region accepts mail");
        }
        for number in 1..=MESSAGES {
            scope.spawn(move || world.north.run(|| sent.send(&world.backups, number)));
        }
    });
}

/// Waits until the primary region has delivered this many messages to `ann`.
fn wait_for_deliveries(primary: &TestServer, count: usize) {
    let mut wire = mail::log_in(primary, "ann");
    let mut delivered = || {
        let status = mail::command(&mut wire, "STATUS INBOX (MESSAGES)");
        status[0].rsplit_once(' ')?.1.strip_suffix(')')?.parse::<usize>().ok()
    };
    let begun = Instant::now();
    // The backlog may arrive within a second, so this loop keeps a short interval.
    while delivered().expect("a number") < count {
        assert!(begun.elapsed() < 3 * TIMEOUT, "timed out waiting for the hand-over");
        thread::park_timeout(Duration::from_millis(200));
    }
}

/// Carries out a plan, and calls `inspect` on the standby before the destruction. Returns the number of
/// acknowledged messages.
fn destroy(plan: &Plan, inspect: impl FnOnce(&TestServer) + Send) -> usize {
    let mut world = SmallInstallation::start(plan);
    let sent = Sent::default();
    world.north.run(|| sent.send(&world.backups, 0));
    world.begin(plan.outage);
    send_during_outage(&world, plan, &sent);
    if plan.restart == Restart::BeforeHeal {
        world.restart_standby();
    }
    world.heal(plan.heal);
    if plan.delivered_percent > 0 {
        let count = 1 + (MESSAGES * plan.delivered_percent).div_ceil(100);
        world.south.run(|| wait_for_deliveries(&world.primary, count));
    }
    if plan.restart == Restart::BeforeDestruction {
        world.restart_standby();
    }
    world.north.run(|| {
        let end = Instant::now() + plan.delay;
        for number in (MESSAGES + 1..).take_while(|_| Instant::now() < end) {
            sent.send(&world.backups, number);
            // The moment of the destruction is part of the plan.
            thread::park_timeout(PACE.min(end.saturating_duration_since(Instant::now())));
        }
        inspect(&world.backups[0]);
    });
    world.destroy_and_promote();
    world.north.run(|| {
        wait_for_held_mail(&world.backups);
        sent.audit(&world.backups[0])
    })
}

#[test]
fn random_destructions_lose_no_acknowledged_mail() {
    require!(needs::network_namespaces());
    let seeds = Seeds { variable: "STERNA_DESTRUCTION", first: 5321, test: "random_destructions" };
    seeds.run(Plan::draw, |plan| destroy(plan, |_| ()));
}

/// The primary region gets all held mail, and none of it reaches the standby's replica.
const BEHIND_FIREWALL: Plan = Plan {
    has_own_bodies: false,
    has_second_node: false,
    outage: Outage::FirewallOfStandby,
    backlog: 0,
    heal: Heal::Never,
    restart: Restart::Never,
    delivered_percent: 100,
    delay: Duration::ZERO,
};

#[test]
fn hand_over_that_overtakes_backlog_is_not_lost() {
    require!(needs::network_namespaces());
    let plan = Plan { outage: Outage::Cut, backlog: 60, heal: Heal::Slow, ..BEHIND_FIREWALL };
    destroy(&plan, |_| ());
}

#[test]
fn both_backup_nodes_keep_mail_for_unreached_standby() {
    require!(needs::network_namespaces());
    destroy(&Plan { has_second_node: true, ..BEHIND_FIREWALL }, |_| ());
}

#[test]
fn unreached_standby_says_so() {
    require!(needs::network_namespaces());
    destroy(&BEHIND_FIREWALL, |standby| {
        let status = standby.cli(&["region", "status"]).stdout;
        assert!(status.contains("Primary region:  DOES NOT REACH THIS NODE"), "{status}");
        let held =
            status.lines().find_map(|line| line.strip_prefix("Held messages:")?.trim().split(',').next());
        assert!(
            held.and_then(|held| held.parse().ok()).is_some_and(|held: usize| held >= MESSAGES),
            "{status}"
        );
        let drill = run(&mut standby.command(&["region", "drill"])).failed().stdout;
        assert!(drill.contains("problem   replication: the leader does not reach this node"), "{drill}");
    });
}
