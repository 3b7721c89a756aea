//! A backup region holds mail while the primary region is unavailable, and later hands each message over
//! exactly once.

use std::net::Ipv4Addr;
use std::time::{Duration, Instant};

use serde_json::Value;
use sterna_cluster_tests::cluster::{TestCluster, add, join_command, node, node_behind};
use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::host::{TIMEOUT, free_port, loopback_address, wait_for, wait_within};
use sterna_cluster_tests::network_faults::{LinkFault, Network};
use sterna_cluster_tests::relay_host::RelayHost;
use sterna_cluster_tests::server::{DOMAIN, Options, Service, TestServer, address};
use sterna_cluster_tests::smtp_sink::Sink;
use sterna_cluster_tests::test_env::setting;
use sterna_cluster_tests::{needs, require};
use tempfile::TempDir;

use crate::support::load::{Load, subject, subjects};
use crate::support::mail::{self, send_text};

/// Returns options for the nodes of a region. All share a folder of bodies.
pub(crate) fn in_region(region: &str, bodies: &TempDir) -> Options {
    Options {
        server: format!("public_names = [\"mx.{region}.test\"]\n"),
        cluster: format!("region = \"{region}\"\n"),
        settings: format!("[bodies]\nfolder = {:?}\n", bodies.path()),
        ..Options::default()
    }
}

/// Initializes a cluster on this prepared node, starts the node and adds two accounts.
pub(crate) fn found(primary: &mut TestServer) {
    primary.cli(&["cluster", "init"]);
    primary.run();
    primary.cli(&["domain", "add", DOMAIN]);
    ["ann", "bob"].into_iter().for_each(|account| primary.add_account(account));
}

/// Joins a prepared node to the cluster of `member` and starts it.
pub(crate) fn join(backup: &mut TestServer, member: &TestServer) {
    backup.cli(&join_command(member, 1).iter().map(String::as_str).collect::<Vec<_>>());
    backup.run();
}

pub(crate) fn status(node: &TestServer) -> Value {
    serde_json::from_str(&node.cli(&["region", "status", "--json"]).stdout).expect("JSON")
}

/// Returns how many messages a backup node holds. Asks the node's monitoring port, which stays open while the
/// primary region is unavailable.
pub(crate) fn held(backup: &TestServer) -> Option<u64> {
    let (_, page) = backup.get(Service::Monitoring, "/metrics")?;
    let line = page.lines().find_map(|line| line.strip_prefix("sterna_held_messages "))?;
    line.trim().parse().ok()
}

/// Sends one message as another mail server does. Returns its queue id, or the reply that refused it.
fn send(port: u16, recipient: &str, subject: &str) -> Result<String, String> {
    send_text(port, recipient, subject, "Hello.")
}

/// Index of the backup node in the network. The nodes of the primary region are 0 to 2.
const BACKUP: usize = 3;

/// Delays data between the backup node and the others by `STERNA_REGION_DELAY_MS`. Call it after each start
/// of a node.
fn delay_link(network: &Network, cluster: &TestCluster, backup: &TestServer) {
    let nodes = cluster.nodes.iter().chain([backup]).enumerate();
    nodes.for_each(|(place, node)| network.set_process(place, node.pid()));
    let delay = Duration::from_millis(setting("STERNA_REGION_DELAY_MS").unwrap_or(0));
    if !delay.is_zero() {
        for node in 0..BACKUP {
            network.trouble(node, BACKUP, LinkFault::Slow(delay));
            network.trouble(BACKUP, node, LinkFault::Slow(delay));
        }
    }
}

#[test]
fn mail_arrives_once_after_loss_of_primary_region() {
    require!(needs::postfix());
    let bodies = tempfile::tempdir().expect("a temporary folder");
    let network = Network::default();
    let mut cluster = TestCluster::start_over(&network, &["ann"], |_| in_region("south", &bodies));
    let mut backup = node_behind(&in_region("north", &bodies), |port| network.add_proxy(BACKUP, port));
    join(&mut backup, &cluster.nodes[0]);
    delay_link(&network, &cluster, &backup);
    let mx = |node: &TestServer| node.port(Service::Mx);
    let sender = RelayHost::start_sender(mx(&cluster.nodes[0]), mx(&backup));
    let load = Load::start(sender.plain_port);
    load.wait_for_more(20);

    cluster.nodes.iter_mut().for_each(TestServer::kill);
    wait_for("held mail", || held(&backup).filter(|held| *held >= 20));
    backup.kill();
    load.wait_for_more(5);
    backup.launch();
    network.set_process(BACKUP, backup.pid());
    let before = wait_for("the backup region", || held(&backup).filter(|held| *held > 0));
    wait_for("more held mail", || held(&backup).filter(|held| *held > before));
    assert_eq!(status(&backup)["backup"]["primary_available"], false, "outage not reported");

    cluster.nodes.iter_mut().for_each(TestServer::launch);
    delay_link(&network, &cluster, &backup);
    cluster.nodes.iter_mut().for_each(TestServer::await_ready);
    let is_back = || backup.log().matches("primary region available").count() > 1;
    wait_for("the hand-over to begin", || is_back().then_some(()));
    backup.kill();
    backup.run();
    delay_link(&network, &cluster, &backup);
    load.wait_for_more(20);
    let count = load.stop().len();

    wait_within(5 * TIMEOUT, "all mail", || (subjects(&cluster.nodes[1]).len() >= count).then_some(()));
    wait_for("an empty holding store", || {
        (status(&backup)["backup"]["messages"]["entries"] == 0).then_some(())
    });
    wait_for("an empty queue", || mail::queue(&cluster.nodes[0]).is_empty().then_some(()));
    let arrived = subjects(&cluster.nodes[1]);
    let log = sender.log();
    let missing = (0..count).find(|number| !arrived.contains_key(&subject(*number)));
    assert_eq!((missing, arrived.len()), (None, count));
    // Postfix sends a message again if a node was killed before it replied.
    let repeated = arrived.values().sum::<usize>() - count;
    let without_reply = log.matches("message may be sent more than once").count();
    assert!(repeated <= without_reply, "{repeated} duplicates, {without_reply} lost replies");
    assert!(!log.contains("status=bounced"), "{log}");
}

/// Starts a primary region and a backup region of one node each.
fn two_regions(network: &Network, options: impl Fn(&str) -> Options) -> (TestServer, TestServer) {
    let door = |place| {
        let network = network.clone();
        move |port| network.add_proxy(place, port)
    };
    let mut primary = node_behind(&options("south"), door(0));
    found(&mut primary);
    let mut backup = node_behind(&options("north"), door(1));
    join(&mut backup, &primary);
    network.set_process(0, primary.pid());
    network.set_process(1, backup.pid());
    (primary, backup)
}

/// Cuts the link between the regions until the network heals.
fn cut_off(network: &Network, backup: &TestServer) {
    [(0, 1), (1, 0)].into_iter().for_each(|(from, to)| network.trouble(from, to, LinkFault::Cut));
    wait_for("the outage", || backup.log().contains("directory database unavailable").then_some(()));
}

#[test]
fn scrub_reports_damaged_held_mail() {
    let bodies = tempfile::tempdir().expect("a temporary folder");
    let mut primary = node(&in_region("south", &bodies));
    found(&mut primary);
    let usual = in_region("north", &bodies);
    let settings = format!("{}[scrub]\ninterval_seconds = 1\n", usual.settings);
    let mut backup = node(&Options { settings, ..usual });
    backup.shorten_intervals("body_scrub=1");
    join(&mut backup, &primary);
    primary.stop();
    let text = crate::disk::full::incompressible(600_000);
    send_text(backup.port(Service::Mx), &address("ann"), "long", &text).expect("held");
    let mut objects = std::fs::read_dir(backup.data().join("holding/bodies/bodies")).expect("a folder");
    let object = objects.next().expect("an object").expect("an entry").path();
    let mut octets = std::fs::read(&object).expect("reads");
    octets[100_000] ^= 4;
    std::fs::write(&object, octets).expect("writes");
    wait_for("the scrub", || backup.log().contains("held mail is damaged").then_some(()));
    primary.run();
    let findings = || primary.cli(&["damage", "list", "--json"]).stdout;
    wait_for("the finding", || findings().contains("holding/bodies").then_some(()));
}

#[test]
fn primary_region_reports_dead_backup_node() {
    let bodies = tempfile::tempdir().expect("a temporary folder");
    let mut primary = node(&in_region("south", &bodies));
    primary.shorten_intervals("node_metrics=1");
    found(&mut primary);
    let mut backup = node(&in_region("north", &bodies));
    join(&mut backup, &primary);
    let await_unreachable = |count: u64| {
        let line = format!("\nsterna_unreachable_nodes {count}\n");
        wait_for(&line, || {
            primary.get(Service::Monitoring, "/metrics").filter(|(_, page)| page.contains(&line))
        });
    };
    backup.kill();
    await_unreachable(1);
    backup.run();
    await_unreachable(0);
}

/// Sends `ann` a message with a forged sender at `bank.test`.
fn send_forged(node: &TestServer) {
    let mut wire = mail::greet(node);
    wire.ask("MAIL FROM:<bob@bank.test>", "250");
    wire.ask(&format!("RCPT TO:<{}>", address("ann")), "250");
    wire.ask("DATA", "354");
    wire.ask("From: Bob <bob@bank.test>\r\nSubject: urgent\r\n\r\nHello.\r\n.", "250");
}

#[test]
fn both_regions_judge_spam_alike() {
    let bodies = tempfile::tempdir().expect("a temporary folder");
    let network = Network::default();
    let names = NameServer::start();
    names.add_text("bank.test", "v=spf1 -all");
    names.add_text("_dmarc.bank.test", "v=DMARC1; p=reject");
    let (primary, backup) = two_regions(&network, |region| {
        let usual = in_region(region, &bodies);
        let settings =
            format!("{}[policy]\nunchecked_networks = []\nunknown_sender_score = 0\n", usual.settings);
        Options { name_server: Some(names.address()), settings, ..usual }
    });
    primary.cli(&["domain", "set", DOMAIN, "--rule", "junk header Subject: urgent"]);
    // Junk stays in the account, although the account is set to forward mail without keeping a copy.
    primary.cli(&["account", "set", &address("ann"), "--forward", "ann@far.test", "--no-copy"]);
    send_forged(&primary);
    send_forged(&backup);
    cut_off(&network, &backup);
    send_forged(&backup);
    network.heal();
    let mut wire = mail::log_in(&primary, "ann");
    mail::command(&mut wire, "EXAMINE Junk");
    let verdicts = wait_for("three messages in Junk", || {
        let lines = mail::command(&mut wire, "FETCH 1:* BODY.PEEK[HEADER]");
        let verdicts = lines.into_iter().filter(|line| line.starts_with("X-Spam-Status: Yes"));
        let verdicts: Vec<String> = verdicts.collect();
        (verdicts.len() == 3).then_some(verdicts)
    });
    assert!(verdicts.iter().all(|verdict| *verdict == verdicts[0]), "{verdicts:?}");
    // The domain's rule has added its score.
    assert!(verdicts[0].contains("score=12.0"), "{verdicts:?}");
}

#[test]
fn held_mail_keeps_its_facts_and_causes_no_report() {
    let bodies = tempfile::tempdir().expect("a temporary folder");
    let network = Network::default();
    let names = NameServer::start();
    names.add_address("far.test", Ipv4Addr::LOCALHOST);
    let (primary, backup) = two_regions(&network, |region| Options {
        name_server: Some(names.address()),
        ..in_region(region, &bodies)
    });
    primary.cli(&["alias", "add", &address("away"), "friend@far.test"]);
    let records = backup.cli(&["domain", "dns", DOMAIN]).stdout;
    assert!(
        records.contains("MX 10 mx.south.test.") && records.contains("MX 20 mx.north.test."),
        "{records}"
    );

    let mx = backup.port(Service::Mx);
    let unknown = || send(mx, &address("nobody"), "x").expect_err("no such account");
    assert!(unknown().starts_with("550"));
    send(mx, &address("ann"), "direct").expect("accepted");
    mail::wait_for_messages(&primary, "ann", 1);

    cut_off(&network, &backup);
    let id = send(mx, &address("ann"), "held").expect("accepted");
    send(mx, &address("bob"), "undeliverable").expect("accepted");
    let mut wire = mail::greet(&backup);
    wire.ask("STARTTLS", "220");
    let mut wire = wire.start_tls(backup.authority());
    wire.ask("EHLO client.example", "250");
    wire.ask("MAIL FROM:<someone@elsewhere.test> REQUIRETLS", "250");
    wire.ask(&format!("RCPT TO:<{}>", address("away")), "250");
    wire.ask("DATA", "354");
    wire.ask("Subject: protected\r\n\r\nHello.\r\n.", "250");
    assert!(unknown().starts_with("451"), "expected a temporary error, because the account may be new");
    wait_for("held mail", || (status(&backup)["backup"]["messages"]["entries"] == 3).then_some(()));
    assert!(backup.is_ready());
    primary.cli(&["account", "delete", &address("bob")]);
    network.heal();

    let messages = mail::wait_for_messages(&primary, "ann", 2);
    let arrived = messages.iter().find(|message| message.contains("Subject: held")).expect("delivered");
    assert!(arrived.contains("client.example") && arrived.contains(&id), "{arrived}");
    let queued = wait_for("the other messages to be put on hold", || {
        let listed = primary.cli(&["queue", "list", "--json"]).stdout;
        let listed: Value = serde_json::from_str(&listed).expect("JSON");
        let entries = listed.as_array().expect("a list").clone();
        let held = entries.iter().filter(|entry| entry["state"] == "held").count();
        (held == 2).then_some(entries)
    });
    assert_eq!(queued.len(), 2, "no delivery report may be queued: {queued:?}");
    let shown = queued.iter().map(|entry| entry["id"].as_str().expect("an id"));
    let shown: String = shown.map(|id| primary.cli(&["queue", "show", id]).stdout).collect();
    assert!(shown.contains("the sender requires TLS"), "{shown}");
    assert_eq!(status(&backup)["backup"]["messages"]["entries"], 0);
}

#[test]
fn backup_mail_is_archived_and_forwarded_with_srs() {
    require!(needs::program("smtp-sink"));
    let bodies = tempfile::tempdir().expect("a temporary folder");
    let network = Network::default();
    let names = NameServer::start();
    let remote = loopback_address();
    let port = free_port();
    names.add_address("far.test", remote);
    let sink = Sink::accepting(remote, port);
    let (primary, backup) = two_regions(&network, |region| Options {
        name_server: Some(names.address()),
        outbound_port: Some(port),
        ..in_region(region, &bodies)
    });
    primary.cli(&["alias", "add", &address("away"), "friend@far.test"]);
    primary.cli(&["domain", "set", DOMAIN, "--journal", &address("bob")]);
    let mx = backup.port(Service::Mx);
    send(mx, &address("away"), "direct").expect("accepted");
    mail::wait_for_messages(&primary, "bob", 1);
    cut_off(&network, &backup);
    send(mx, &address("away"), "held").expect("accepted");
    network.heal();

    let copies = mail::wait_for_messages(&primary, "bob", 2);
    let to = format!("X-Envelope-To: <{}>", address("away"));
    assert!(
        copies.iter().all(|copy| copy.contains(&to)) && copies[1].contains("Subject: held"),
        "{copies:?}"
    );
    for sent in sink.wait_for(2) {
        assert!(sent.contains("SRS0=") && !sent.contains("X-Envelope"), "{sent}");
    }
}

#[test]
fn archive_gets_backup_mail_that_is_redirected() {
    let bodies = tempfile::tempdir().expect("a temporary folder");
    let network = Network::default();
    let (primary, backup) = two_regions(&network, |region| in_region(region, &bodies));
    primary.add_account("archive");
    primary.cli(&["domain", "add", "other.test"]);
    primary.cli(&["alias", "add", "info@other.test", &address("bob")]);
    primary.cli(&["domain", "set", "other.test", "--journal", &address("archive")]);
    let script = primary.data().join("script");
    std::fs::write(&script, r#"redirect "info@other.test";"#).expect("a writable folder");
    primary.cli(&["sieve", "put", &address("ann"), "main", script.to_str().expect("a path"), "--activate"]);

    send(backup.port(Service::Mx), &address("ann"), "order").expect("accepted");
    mail::wait_for_messages(&primary, "bob", 1);
    mail::wait_for_empty_queue(&primary);
    let [copy] = &mail::wait_for_messages(&primary, "archive", 1)[..] else { panic!("one copy") };
    assert!(copy.contains("X-Envelope-To: <info@other.test>"), "{copy}");
    assert_eq!(copy.matches("X-Envelope-To:").count(), 1, "{copy}");
}

/// Returns UID and flags of each message in the INBOX of `ann`.
fn uids_and_flags(node: &TestServer) -> Vec<String> {
    let mut wire = mail::log_in(node, "ann");
    mail::command(&mut wire, "EXAMINE INBOX");
    mail::command(&mut wire, "FETCH 1:* (UID FLAGS)")
}

/// Starts a primary region of one node with three messages for `ann`, and a standby with the additional
/// `settings`.
fn with_standby(bodies: &TempDir, settings: &str) -> (TestServer, TestServer) {
    let mut primary = node(&in_region("south", bodies));
    found(&mut primary);
    let mut options = in_region("north", bodies);
    options.cluster += "standby = true\n";
    options.settings += settings;
    let mut standby = node(&options);
    join(&mut standby, &primary);
    (0..3).for_each(|number| mail::deliver(&primary, "ann", &format!("before {number}")));
    (primary, standby)
}

#[test]
fn standby_takes_over_after_loss_of_primary_region() {
    let bodies = tempfile::tempdir().expect("a temporary folder");
    let (mut primary, mut standby) = with_standby(&bodies, "");
    let mut wire = mail::log_in(&primary, "ann");
    mail::command(&mut wire, "SELECT INBOX");
    mail::command(&mut wire, "STORE 2 +FLAGS (\\Flagged)");
    let before = uids_and_flags(&primary);
    let changed = Instant::now();
    wait_for("a complete copy", || {
        let age = status(&standby)["backup"]["copy_age_seconds"].as_u64()?;
        (age + 1 < changed.elapsed().as_secs()).then_some(())
    });

    primary.kill();
    // The standby refuses mail temporarily until it has noticed the loss of the primary region.
    wait_for("the standby", || send(standby.port(Service::Mx), &address("ann"), "held").ok());
    wait_for("held mail", || held(&standby).filter(|held| *held == 1));
    standby.terminate();
    standby.wait();
    assert!(standby.cli(&["region", "promote"]).stdout.contains("--accept-loss"));
    standby.cli(&["region", "promote", "--accept-loss"]);
    standby.run();
    let messages = mail::wait_for_messages(&standby, "ann", 4);
    assert!(messages[3].contains("Subject: held"), "{messages:?}");
    assert_eq!(uids_and_flags(&standby)[..3], before);
    assert_eq!(status(&standby)["primary_region"], "north");
    standby.add_account("eve");
    mail::deliver(&standby, "eve", "after");
    mail::wait_for_messages(&standby, "eve", 1);

    primary.launch();
    assert!(!primary.wait().success(), "the former primary node must refuse to start");
    assert!(primary.log().contains("was removed from the cluster"), "{}", primary.log());
}

#[test]
fn running_region_is_switched_without_loss() {
    let [bodies, own] = [(); 2].map(|()| tempfile::tempdir().expect("a temporary folder"));
    let settings = format!("[standby]\nbodies = {{ folder = {:?} }}\n", own.path());
    let (mut primary, mut standby) = with_standby(&bodies, &settings);
    let before = uids_and_flags(&primary);
    add(&primary, 2);
    standby.cli(&["cluster", "remove", "--yes", "1"]);
    primary.wait();
    mail::deliver(&standby, "ann", "between");
    standby.terminate();
    standby.wait();
    standby.run();
    mail::wait_for_messages(&standby, "ann", 4);
    assert_eq!(uids_and_flags(&standby)[..3], before);
    assert_eq!(status(&standby)["primary_region"], "north");

    // The bodies move to the region's own bucket.
    let long = "A line of a long message.\r\n".repeat(12_000);
    send_text(standby.port(Service::Mx), &address("ann"), "long", &long).expect("accepted");
    wait_for("a complete copy", || {
        standby.terminate();
        standby.wait();
        let is_complete =
            standby.cli(&["region", "promote"]).stdout.contains("The bodies of all messages are in");
        if !is_complete {
            standby.run();
        }
        is_complete.then_some(())
    });
    standby.cli(&["region", "promote", "--accept-loss"]);
    std::fs::remove_dir_all(bodies.path()).expect("the old body folder is removable");
    standby.run();
    assert!(
        mail::wait_for_messages(&standby, "ann", 5).iter().any(|message| message.contains("Subject: long"))
    );
}
