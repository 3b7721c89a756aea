//! Under load, the primary region is cut off and reconnected. Then it is destroyed, and the other region
//! takes over.
//!
//! If `STERNA_TWO_REGIONS_SECONDS` is set, the faults in `FAULTS` are repeated for that many seconds before
//! the region is destroyed.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use sterna_cluster_tests::host::{TIMEOUT, wait_for, wait_within};
use sterna_cluster_tests::server::TestServer;
use sterna_cluster_tests::test_env::{brief_or_thorough, print_uncaptured, setting};
use sterna_cluster_tests::{needs, require};

use super::faults::{FAULTS, Fault};
use super::installation::Installation;
use super::mail_program::MailProgram;
use crate::regions::loss::stated_lag;
use crate::support::load::{Load, subject};
use crate::support::mail;

/// The recovery point objective (RPO): only mail that was sent within this period before the loss of a region
/// may be lost. The recovery time objective (RTO) is the longest allowed time without service.
const RPO: Duration = Duration::from_secs(10);
const RTO: Duration = Duration::from_secs(60);
/// Number of messages that are sent before the first fault, and again after the last fault. During a fault
/// the test waits until the backup region holds half as many messages.
const MESSAGES: usize = 20;

/// Returns how many messages Postfix gets in a second.
fn rate() -> u32 {
    brief_or_thorough(4, 10)
}

/// Applies a fault under load, removes it, and waits until all mail has arrived.
fn survive(world: &Installation, load: &Load, fault: &Fault, program: &mut MailProgram) {
    let before = load.count();
    (fault.begin)(world);
    if fault.holds_mail {
        wait_within(2 * TIMEOUT, "held mail", || (world.north.held() >= MESSAGES as u64 / 2).then_some(()));
    }
    // Keep the fault for about 20 seconds, which is longer than the timeouts between nodes. The wait for held
    // mail above is not long enough on its own: it takes less than a second if the sender is still connected
    // to the backup region.
    load.wait_for_more((before + 20 * rate() as usize).saturating_sub(load.count()));
    let held = world.north.held();
    world.heal();
    let sent = load.count();
    let healed = Instant::now();
    wait_within(3 * TIMEOUT, "all mail", || {
        world.synchronize(program, &world.south);
        let arrived: std::collections::BTreeSet<_> = program.messages.values().collect();
        (0..sent).all(|number| arrived.contains(&subject(number))).then_some(())
    });
    print_uncaptured(&format!(
        "{}: {} messages sent, {held} held at the end, all arrived {:.1?} later",
        fault.name,
        sent - before,
        healed.elapsed()
    ));
}

#[test]
fn lost_region_is_replaced_without_loss() {
    require!(needs::network_namespaces(), needs::postfix(), needs::knot());
    let mut world = Installation::start();
    let load = world
        .outside
        .run(|| Load::start_with_pace(world.postfix.plain_port, Duration::from_secs(1) / rate()));
    load.wait_for_more(MESSAGES);
    let begun = Instant::now();
    let mut program = MailProgram::default();
    let duration = Duration::from_secs(setting("STERNA_TWO_REGIONS_SECONDS").unwrap_or(0));
    for (number, fault) in FAULTS.iter().cycle().enumerate() {
        if number > 0 && begun.elapsed() >= duration {
            break;
        }
        survive(&world, &load, fault, &mut program);
    }

    // The standby's lag is relative to the arrival in the primary region, not to the time of sending. So wait
    // until the standby has copied everything that had arrived by now.
    let arrived = Instant::now();
    let is_complete = |lag: &Duration| *lag <= RPO && *lag + Duration::from_secs(2) < arrived.elapsed();
    let lag = wait_for("complete copies", || world.north.on(0, stated_lag).filter(is_complete));
    world.synchronize(&mut program, &world.south);
    let before = program.clone();
    let destroyed = Instant::now();
    world.destroy_south();
    wait_for("held mail", || (world.north.held() > 0).then_some(()));
    let decided = Instant::now();
    world.promote_north();
    let fetched = world.synchronize(&mut program, &world.north);
    let promotion = decided.elapsed();
    let outage = destroyed.elapsed();
    world.rejoin_north();
    load.wait_for_more(MESSAGES);
    let sent = load.stop();

    wait_within(3 * TIMEOUT, "Postfix to deliver all mail", || {
        (world.postfix.log().matches(": removed").count() >= sent.len()).then_some(())
    });
    // Each node deletes its holding store once the store is empty.
    let is_empty = |node: &TestServer| !node.data().join("holding").exists();
    wait_within(2 * TIMEOUT, "the held mail", || world.north.nodes.iter().all(is_empty).then_some(()));
    wait_for("an empty queue", || world.north.on(0, mail::queue).is_empty().then_some(()));
    world.synchronize(&mut program, &world.north);
    let mut arrived = BTreeMap::<&str, Vec<u32>>::new();
    program.messages.iter().for_each(|(uid, subject)| arrived.entry(subject).or_default().push(*uid));
    let readable = world.readable(&world.north);
    let is_lost = |number: &usize| {
        arrived
            .get(subject(*number).as_str())
            .is_none_or(|uids| !uids.iter().any(|uid| readable.contains(uid)))
    };
    let lost: Vec<usize> = (0..sent.len()).filter(is_lost).collect();
    let loss = lost.first().map_or(Duration::ZERO, |first| destroyed.saturating_duration_since(sent[*first]));
    print_uncaptured(&format!(
        "region destroyed: {} messages sent, {} lost; stated lag {lag:.1?}, RPO {loss:.1?}, RTO {outage:.1?} (promotion \
         {promotion:.1?}); the mail program kept {} messages and fetched {}",
        sent.len(),
        lost.len(),
        before.messages.len(),
        fetched.len(),
    ));

    // Allow two extra seconds, because the lag is reported in whole seconds and was read before the region
    // was lost.
    assert!(loss <= lag + Duration::from_secs(2), "messages {lost:?} are lost");
    assert!(loss <= RPO && outage <= RTO, "RPO {loss:?}, RTO {outage:?}");
    assert_eq!(program.uid_validity, before.uid_validity, "the promotion changed UIDVALIDITY");
    assert!(program.mod_seq > before.mod_seq);
    let moved = before
        .messages
        .iter()
        .find(|(uid, subject)| program.messages.get(uid).is_some_and(|now| now != *subject));
    assert_eq!(moved, None, "a UID was reused");
    // If a region was lost before it acknowledged a message, Postfix sends that message again. So each lost
    // reply may cause one duplicate.
    let repeated = arrived.values().map(|uids| uids.len() - 1).sum::<usize>();
    let log = world.postfix.log();
    let without_reply = log.matches("message may be sent more than once").count();
    assert!(repeated <= without_reply, "{repeated} duplicates, {without_reply} lost replies");
    assert!(!log.contains("status=bounced"), "{log}");
}
