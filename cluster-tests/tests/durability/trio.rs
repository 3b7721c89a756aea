//! Three nodes with a shared folder of bodies under SMTP and IMAP load, followed by an audit of every
//! message.

use std::path::Path;
use std::time::{Duration, Instant};

use sterna_cluster_tests::cluster::TestCluster;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::programs;
use sterna_cluster_tests::server::Options;
use sterna_cluster_tests::test_env::print_uncaptured;

use super::audit;
use super::message::ACCOUNTS;
use super::shared::SharedState;
use super::workload::{Crowd, Far};
use crate::support::mail;

pub(super) const CROWD: Crowd = Crowd { mx_senders: 8, submitters: 3, appenders: 4, idlers: 3 };
/// Number of lines that all clients together send and receive between two events.
pub(super) const STEPS: u64 = 800;
/// Pause of each client between two messages or edits. Without the pause there would be so many messages that
/// the audit would take most of the test's time.
pub(super) const PACE: Duration = Duration::from_millis(300);

/// Starts a cluster with this binary, runs `meanwhile` while clients work, and checks that every acknowledged
/// message is there.
pub(super) fn keeps_all_mail(binary: &Path, meanwhile: impl FnOnce(&mut TestCluster, &SharedState)) {
    let far = Far::start();
    let bodies = tempfile::tempdir().expect("a temporary folder");
    let options = far.options();
    let settings =
        options.settings.replace("[bodies]\n", &format!("[bodies]\nfolder = {:?}\n", bodies.path()));
    let options = Options { settings, binary: Some(binary.to_owned()), ..options };
    let mut trio = TestCluster::start_with(&ACCOUNTS, &options);
    let mut world = SharedState::new(&trio.nodes, 1);
    world.pace = PACE;
    let ((), editors) = CROWD.around(&world, || {
        meanwhile(&mut trio, &world);
        world.after_steps(STEPS);
    });
    let nodes = &trio.nodes;
    mail::wait_for_empty_queue(&nodes[0]);
    let found = audit::mailboxes(&world, 0);
    for at in 1..nodes.len() {
        assert_eq!(audit::mailboxes(&world, at), found, "nodes 0 and {at} do not agree");
    }
    let counts = audit::attempts(&world.ledger, &found, &audit::far(&far.sink), &editors);
    wait_for("`bodies verify` to succeed", || {
        let verified = programs::run(&mut nodes[1].command(&["bodies", "verify", "--read"]));
        verified.status.success().then_some(())
    });
    say(&format!(
        "{} messages acknowledged; {} attempts in doubt, of which {} were stored; \
         {} messages in mailboxes, {} at the remote server",
        counts.promised, counts.doubtful, counts.doubtful_there, counts.messages, counts.far,
    ));
}

/// Restarts a node with another binary while clients work.
pub(super) fn restart(trio: &mut TestCluster, place: usize, binary: &Path, world: &SharedState) {
    world.fault_started("a restart");
    let begin = Instant::now();
    let node = &mut trio.nodes[place];
    node.stop();
    node.install(binary);
    node.run();
    world.recovered();
    say(&format!("node {} runs {} after {} ms", place + 1, binary.display(), begin.elapsed().as_millis()));
}

fn say(text: &str) {
    print_uncaptured(&format!("three nodes: {text}"));
}
