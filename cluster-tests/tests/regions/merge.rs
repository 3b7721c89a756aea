//! The primary region is cut off and keeps accepting mail. Meanwhile the other region is promoted. The mail
//! of the former primary region is merged later.

use sterna_cluster_tests::cluster::node_behind;
use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::garage::Garage;
use sterna_cluster_tests::host::{free_port, wait_for};
use sterna_cluster_tests::needs;
use sterna_cluster_tests::network_faults::{LinkFault, Network};
use sterna_cluster_tests::server::{Service, TestServer, address};

use super::backup_mx::{found, in_region, join};
use super::loss::stated_lag;
use crate::support::mail::{self, send_text};

/// Returns the subjects in the INBOX of `ann`, sorted.
fn subjects(node: &TestServer) -> Vec<String> {
    let messages = mail::messages_now(node, "ann").unwrap_or_default();
    let subject = |message: &String| {
        message.lines().find_map(|line| line.strip_prefix("Subject: ")).expect("a subject").to_owned()
    };
    let mut subjects: Vec<_> = messages.iter().map(subject).collect();
    subjects.sort_unstable();
    subjects
}

#[test]
fn mail_of_former_primary_region_is_merged_once() {
    let [south, north] = [(); 2].map(|()| tempfile::tempdir().expect("a folder"));
    let network = Network::default();
    let zone = NameServer::start();
    zone.add_address("elsewhere.test", std::net::Ipv4Addr::LOCALHOST);
    let mut options = in_region("south", &south);
    // Nothing listens at the outbound port, so mail to other domains waits in the queue.
    (options.name_server, options.outbound_port) = (Some(zone.address()), Some(free_port()));
    let mut primary = node_behind(&options, |port| network.add_proxy(0, port));
    found(&mut primary);
    options.cluster = "region = \"north\"\nstandby = true\n".into();
    // Use a real S3 service if Garage is installed.
    let garage = needs::program("garage").is_ok().then(|| Garage::start("north"));
    let own = garage.as_ref().map(|garage| garage.bodies("north"));
    let own = own.unwrap_or_else(|| format!("{{ folder = {:?} }}", north.path()));
    options.settings += &format!("[standby]\nbodies = {own}\n");
    let mut standby = node_behind(&options, |port| network.add_proxy(1, port));
    join(&mut standby, &primary);
    let deliver = |node: &TestServer, subject: &str, text: &str| {
        send_text(node.port(Service::Mx), &address("ann"), subject, text)
    };
    // This message is too long to be stored with the metadata.
    let long = "A line of a long message.\r\n".repeat(12_000);
    deliver(&primary, "before", &long).expect("accepted");
    mail::submit(&primary, "bob", &["one@elsewhere.test"], "Subject: queued before\r\n\r\nHello.\r\n");
    network.set_process(0, primary.pid());
    network.set_process(1, standby.pid());
    let copied = std::time::Instant::now();
    wait_for("complete copies", || {
        stated_lag(&standby).filter(|lag| *lag + std::time::Duration::from_secs(1) < copied.elapsed())
    });

    [(0, 1), (1, 0)].into_iter().for_each(|(from, to)| network.trouble(from, to, LinkFault::Cut));
    deliver(&primary, "alone", "Hello.").expect("accepted");
    deliver(&primary, "long", &long).expect("accepted");
    mail::submit(&primary, "bob", &["two@elsewhere.test"], "Subject: queued alone\r\n\r\nHello.\r\n");
    primary.add_account("eve");
    mail::deliver(&primary, "eve", "for a new account");
    wait_for("the standby to hold mail", || deliver(&standby, "held", "Hello.").ok());
    primary.kill();
    standby.terminate();
    standby.wait();
    // Healing delivers what the link has held back. A running standby would receive the next log entries.
    network.heal();
    standby.cli(&["region", "promote", "--accept-loss"]);
    standby.run();
    wait_for("held mail", || (subjects(&standby) == ["before", "held"]).then_some(()));
    mail::wait_for_queue(&standby, 1);

    let data = primary.data().to_str().expect("a path").to_owned();
    let shown = standby.cli(&["region", "merge", &data, "--dry-run"]).all();
    let would_add = "Messages: 2 would be added, 0 known here, 0 failed.";
    assert!(shown.contains(would_add) && shown.contains("Queue:    1 would be added, 1 known"), "{shown}");
    assert_eq!(subjects(&standby), ["before", "held"]);
    let merge = || sterna_cluster_tests::cluster::refused(&standby, &["region", "merge", &data]);
    let shown = merge();
    assert!(shown.contains("eve@example.test does not exist here: 1 messages"), "{shown}");
    standby.add_account("eve");
    standby.cli(&["alias", "add", "merge-eve@example.test", "eve@example.test"]);
    let shown = standby.cli(&["region", "merge", &data]).all();
    assert!(
        shown.contains("Messages: 1 added, 2 known here") && shown.contains("Queue:    0 added"),
        "{shown}"
    );
    assert_eq!(subjects(&standby), ["alone", "before", "held", "long"]);
    assert_eq!(mail::queue(&standby).len(), 2);
    mail::wait_for_messages(&standby, "eve", 1);

    primary.launch();
    assert!(!primary.wait().success(), "a server must not start from a merged data folder");
}
