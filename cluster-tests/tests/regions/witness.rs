//! When a standby with a witness must not take over. `two_regions/takeover.rs` tests the takeover.

use std::fs;
use std::net::{Ipv4Addr, SocketAddr};

use sterna_cluster_tests::cluster::node_behind;
use sterna_cluster_tests::host::{TIMEOUT, free_port, wait_for, wait_within};
use sterna_cluster_tests::network_faults::{LinkFault, Network};
use sterna_cluster_tests::server::{DOMAIN, Service, TestServer};

use super::backup_mx::{found, join, status};
use super::pair::{Places, await_copies, await_subjects, is_primary, send};
use super::promotion::await_merge;
use crate::support::mail::send_text;

pub(super) fn await_obstacle(standby: &TestServer, text: &str) {
    let has_it = || status(standby)["failover"]["obstacle"].as_str().is_some_and(|it| it.contains(text));
    wait_for(text, || has_it().then_some(()));
    let is_blocked = |(_, metrics): &(u16, String)| metrics.contains("\nsterna_failover_blocked 1");
    wait_for("the metric", || standby.get(Service::Monitoring, "/metrics").filter(is_blocked));
}

/// Waits until the node answers an unknown account and an unknown domain with this code.
fn await_refusals(node: &TestServer, code: &str) {
    for recipient in [format!("new@{DOMAIN}"), "ann@new.test".to_owned()] {
        let refusal = || send_text(node.port(Service::Mx), &recipient, "unknown", "Hello.").err();
        wait_for(code, || refusal().filter(|reply| reply.starts_with(code)));
    }
}

#[test]
fn lagging_standby_leaves_takeover_to_operator() {
    let places = Places::new();
    let address = SocketAddr::from((Ipv4Addr::LOCALHOST, free_port()));
    let network = Network::default();
    let [mut south, mut north] = [(0, "south"), (1, "north")].map(|(place, region)| {
        let mut options = places.options(region);
        options.settings += "[policy]\nunknown_recipients = 0\n";
        places.add_witness(&mut options, address, 30);
        node_behind(&options, |port| network.add_proxy(place, port))
    });
    found(&mut south);
    join(&mut north, &south);
    network.set_process(0, south.pid());
    network.set_process(1, north.pid());
    await_copies(&north);
    await_obstacle(&north, "the witness does not answer");
    send(&south, "without the witness").expect("the standby renews the lease");
    await_refusals(&south, "550");

    [(0, 1), (1, 0)].into_iter().for_each(|(from, to)| network.trouble(from, to, LinkFault::Cut));
    wait_for("the lease to run out", || (!is_primary(&south)).then_some(()));
    let reply = send(&south, "without a lease").expect_err("it reaches neither witness nor standby");
    assert!(!reply.starts_with('5'), "{reply}");
    let reason = || south.get(Service::Monitoring, "/health/ready").map(|(_, reason)| reason);
    wait_for("the reason", || reason().filter(|reason| reason.contains("no lease")));
    // The other region may have taken over, and created them.
    await_refusals(&south, "451");

    // With witness and standby lost, removing `[failover]` restores service.
    let configuration = fs::read_to_string(south.configuration()).expect("its configuration");
    let failover = configuration.split("\n[").find(|part| part.starts_with("failover]")).expect("a section");
    south.stop();
    south.reconfigure(&format!("[{failover}"), "");
    south.launch();
    network.set_process(0, south.pid());
    wait_for("service without a lease", || is_primary(&south).then_some(()));
    south.stop();
    fs::write(south.configuration(), configuration).expect("a writable folder");
    south.launch();
    network.set_process(0, south.pid());

    let _witness = places.start_witness(address, &[]);
    wait_for("the witness's lease", || is_primary(&south).then_some(()));
    send(&south, "without the standby").expect("the witness renews the lease");
    await_obstacle(&north, "failover.max_lag_seconds is 30");
    south.kill();
    let promote =
        || sterna_cluster_tests::programs::run(&mut north.command(&["region", "promote", "--accept-loss"]));
    let shown = promote().failed().all();
    assert!(shown.contains("lease at the witness has not run out"), "{shown}");
    let is_due = || promote().all().contains("is the primary one now");
    wait_within(2 * TIMEOUT, "the lease to run out", || is_due().then_some(()));
    assert!(!north.log().contains("taking over"));

    network.heal();
    south.launch();
    network.set_process(0, south.pid());
    await_merge(&south);
    await_subjects(&north, &["without the witness", "without the standby"]);
}
