//! Two regions and a witness under faults, with Postfix as sender. No two primaries acknowledge at once, a
//! destroyed region is replaced without a command, and only a destruction loses mail.
//!
//! With `STERNA_FAILOVER_SECONDS`, all kinds of fault follow each other in random order for that long.

use std::ops::Range;
use std::process::Stdio;
use std::thread;
use std::time::{Duration, Instant};

use rand::rngs::StdRng;
use rand::seq::SliceRandom as _;
use rand::{Rng as _, SeedableRng as _};
use sterna_cluster_tests::host::{TIMEOUT, wait_for, wait_within};
use sterna_cluster_tests::server::TestServer;
use sterna_cluster_tests::test_env::{brief_or_thorough, print_uncaptured, setting};
use sterna_cluster_tests::{needs, require};

use super::history::{History, readable_subjects};
use super::triangle::Corner::{self, Primary, Standby, Witness};
use super::triangle::{Triangle, lag_when_ready};
use crate::support::load::{Load, subject};
use crate::support::mail;

/// IMAP must be back this long after a destruction.
const RTO: Duration = Duration::from_secs(90);
/// Seconds for which a fault lasts. The lease runs out after 15, and a standby may take over after 20.
const FAULT_SECONDS: Range<u64> = 12..45;
/// A lag is stated in whole seconds, and is read a moment before the destruction.
const LAG_ERROR: Duration = Duration::from_secs(2);

#[derive(Debug, Clone, Copy)]
enum Fault {
    WitnessAway,
    /// From the first corner to the second only.
    OneWay(Corner, Corner),
    Cut(Corner, Corner),
    Flapping(Corner, Corner),
    /// Both links of the primary region are cut. Its clients and Postfix still reach it.
    Isolated,
    /// The same, and a standby is killed during its promotion.
    KilledPromotion,
    PausedRegion,
    PausedNode,
    /// A node is killed meanwhile, and afterwards the old bucket is away.
    Switch,
    Destruction,
}

fn all_faults() -> Vec<Fault> {
    use Fault::*;
    let links = [(Primary, Standby), (Primary, Witness), (Standby, Witness)];
    let of_links =
        links.into_iter().flat_map(|(a, b)| [OneWay(a, b), OneWay(b, a), Cut(a, b), Flapping(a, b)]);
    let others = [WitnessAway, Isolated, KilledPromotion, PausedRegion, PausedNode, Switch];
    of_links.chain(others).chain([Destruction; 3]).collect()
}

struct Run {
    triangle: Triangle,
    history: History,
    dice: StdRng,
    /// The periods whose mail a destruction may have lost.
    losses: Vec<Range<Instant>>,
}

impl Run {
    /// Lets a fault last for a random time.
    fn endure(&mut self, seconds: Range<u64>) {
        #[expect(clippy::disallowed_methods, reason = "the sleep is the length of the fault")]
        thread::sleep(Duration::from_millis(
            self.dice.random_range(1000 * seconds.start..1000 * seconds.end),
        ));
    }

    fn set_link(&self, a: Corner, b: Corner, is_cut: bool) {
        self.triangle.set_way(a, b, is_cut);
        self.triangle.set_way(b, a, is_cut);
    }

    fn await_takeover(&self) {
        wait_within(2 * TIMEOUT, "the takeover", || self.triangle.serves(Standby).then_some(()));
        let now = Instant::now();
        wait_for("a write to the new primary", || self.history.first_after(now));
    }

    fn apply(&mut self, fault: Fault) {
        let place = self.dice.random_range(0..3);
        match fault {
            Fault::WitnessAway => self.triangle.kill_witness(),
            Fault::OneWay(from, to) => self.triangle.set_way(from, to, true),
            Fault::Cut(a, b) => self.set_link(a, b, true),
            Fault::Flapping(a, b) => {
                for is_cut in [true, false].repeat(4) {
                    self.set_link(a, b, is_cut);
                    self.endure(if is_cut { 1..12 } else { 0..3 });
                }
                return;
            }
            Fault::Isolated | Fault::KilledPromotion => {
                self.set_link(Primary, Standby, true);
                self.set_link(Primary, Witness, true);
                if matches!(fault, Fault::KilledPromotion) {
                    self.crash_during_promotion(place);
                }
                return self.await_takeover();
            }
            Fault::PausedRegion => {
                self.triangle.region(Primary).nodes.iter().for_each(TestServer::pause);
                self.await_takeover();
                return self.triangle.region(Primary).nodes.iter().for_each(TestServer::resume);
            }
            Fault::PausedNode => {
                self.triangle.region(Primary).nodes[place].pause();
                self.endure(20..40);
                return self.triangle.region(Primary).nodes[place].resume();
            }
            Fault::Switch => self.switch(place),
            Fault::Destruction => return self.destroy(),
        }
        self.endure(FAULT_SECONDS);
        let now = Instant::now();
        wait_for("writes despite the fault", || self.history.first_after(now));
    }

    fn crash_during_promotion(&mut self, place: usize) {
        let begun = |node: &TestServer| node.log().matches("promoting this region").count();
        let before = begun(&self.triangle.region(Standby).nodes[place]);
        wait_for("the promotion", || {
            (begun(&self.triangle.region(Standby).nodes[place]) > before).then_some(())
        });
        self.endure(0..6);
        self.triangle.crash(Standby, place);
    }

    fn switch(&mut self, place: usize) {
        let switch = |node: &TestServer| node.command(&["region", "switch"]).stdout(Stdio::null()).spawn();
        let paused = |node: &TestServer| node.log().matches("the primary region is being switched").count();
        let before = paused(&self.triangle.region(Primary).nodes[0]);
        let mut command = self.triangle.region(Primary).on(0, switch).expect("the binary runs");
        wait_for("the switch", || (paused(&self.triangle.region(Primary).nodes[0]) > before).then_some(()));
        self.endure(0..10);
        let corner = if self.dice.random() { Primary } else { Standby };
        self.triangle.crash(corner, place);
        let ended = wait_within(3 * TIMEOUT, "the command", || command.try_wait().expect("a child"));
        assert!(ended.success(), "the switch failed");
        self.await_takeover();
        self.triangle.world.isolate(&self.triangle.bucket(Primary).host);
    }

    fn destroy(&mut self) {
        let standby = self.triangle.region(Standby);
        let read = Instant::now();
        let lags = (0..3).map(|place| wait_for("the lag", || standby.on(place, lag_when_ready)));
        let lag = lags.max().expect("three nodes");
        self.triangle.destroy_primary();
        let destroyed = Instant::now();
        self.losses.push(read - lag - LAG_ERROR..destroyed + LAG_ERROR);
        let back = wait_within(2 * RTO, "IMAP", || self.history.first_after(destroyed)) - destroyed;
        print_uncaptured(&format!("  stated lag {lag:?}, IMAP back after {back:.1?}"));
        assert!(back <= RTO, "IMAP was back after {back:?}");
        self.await_takeover();
        self.triangle.rebuild_primary();
    }

    /// Applies a fault and removes it. Then waits until all mail has arrived and is copied.
    fn survive(&mut self, fault: Fault, load: &Load) {
        let offsets = [(); 2].map(|()| 60 * self.dice.random_range(-1..=1));
        self.triangle.clocks.iter().zip(offsets).for_each(|(clock, seconds)| clock.set(seconds));
        let begun = Instant::now();
        print_uncaptured(&format!("{fault:?}, clocks of north and witness {offsets:?}"));
        self.apply(fault);
        self.triangle.heal();
        self.await_postfix(load.count());
        let has_changed = self.triangle.settle();
        self.history.checked();
        let outcome = if has_changed { "roles changed" } else { "roles kept" };
        print_uncaptured(&format!("  {outcome}, settled after {:.0?}", begun.elapsed()));
    }

    fn await_postfix(&self, count: usize) {
        let delivered = || self.triangle.world.postfix.log().matches(": removed").count();
        wait_within(4 * TIMEOUT, "Postfix to deliver all mail", || (delivered() >= count).then_some(()));
    }

    /// Checks that an account has each of these messages, unless a destruction may have lost it. Returns the numbers
    /// of lost and of repeated messages.
    fn compare(&self, account: &str, sent: &[(String, Instant)]) -> (usize, usize) {
        let primary = self.triangle.region(Primary);
        let (found, repeated) = primary.on(0, |node| readable_subjects(node, account));
        let lost: Vec<_> = sent.iter().filter(|(subject, _)| !found.contains(subject)).collect();
        let is_covered = |at: &Instant| self.losses.iter().any(|period| period.contains(at));
        let uncovered: Vec<_> = lost.iter().filter(|(_, at)| !is_covered(at)).map(|it| &it.0).collect();
        assert!(uncovered.is_empty(), "lost outside the stated lags: {uncovered:?}");
        (lost.len(), repeated.len())
    }
}

#[test]
fn witness_replaces_lost_region() {
    require!(needs::network_namespaces(), needs::postfix(), needs::knot(), needs::faketime());
    let seed = setting("STERNA_FAILOVER_SEED").unwrap_or(5321);
    print_uncaptured(&format!("STERNA_FAILOVER_SEED={seed}"));
    let dice = StdRng::seed_from_u64(seed);
    let mut run = Run { triangle: Triangle::start(), history: History::default(), dice, losses: Vec::new() };
    let world = &run.triangle.world;
    [&world.south, &world.north].into_iter().for_each(|region| run.history.add_clients(region));
    let pace = Duration::from_secs(brief_or_thorough(3, 1));
    let load = world.outside.run(|| Load::start_with_pace(world.postfix.plain_port, pace));
    assert!(!run.triangle.settle(), "a takeover without a fault");

    let begun = Instant::now();
    let duration = Duration::from_secs(setting("STERNA_FAILOVER_SECONDS").unwrap_or(0));
    let mut faults = vec![Fault::Destruction, Fault::Isolated];
    while let Some(fault) = faults.pop() {
        run.survive(fault, &load);
        if faults.is_empty() && begun.elapsed() < duration {
            faults = all_faults();
            faults.shuffle(&mut run.dice);
        } else if !duration.is_zero() && begun.elapsed() >= duration {
            break;
        }
    }

    run.history.stop();
    let sent: Vec<_> =
        load.stop().into_iter().enumerate().map(|(number, at)| (subject(number), at)).collect();
    run.await_postfix(sent.len());
    wait_within(2 * TIMEOUT, "the held mail", || (run.triangle.region(Standby).held() == 0).then_some(()));
    run.triangle.region(Primary).on(0, mail::wait_for_empty_queue);
    let writes: Vec<_> = run.history.checked().into_iter().map(|it| (it.subject, it.acknowledged)).collect();
    let (lost, repeated) = run.compare("ann", &sent);
    let (lost_writes, repeated_writes) = run.compare("bob", &writes);
    print_uncaptured(&format!(
        "{:.0?}, {} destructions: {} messages from Postfix, {lost} lost, {repeated} twice; {} APPENDs, \
         {lost_writes} lost, {repeated_writes} twice",
        begun.elapsed(),
        run.losses.len(),
        sent.len(),
        writes.len()
    ));
    // Postfix sends a message again if it got no reply, or a temporary refusal because the outcome was unknown.
    let log = run.triangle.world.postfix.log();
    let unknown = ["may be sent more than once", "in reply to end of DATA"].map(|it| log.matches(it).count());
    assert!(repeated <= unknown.iter().sum() && repeated_writes == 0, "{unknown:?} unknown outcomes");
    assert!(!log.contains("status=bounced"), "{log}");
}
