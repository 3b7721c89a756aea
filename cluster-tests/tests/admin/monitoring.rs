//! Tests health checks and metrics. A node must be ready only while commits work, and must otherwise report
//! the reason. The metrics must count what happened. The alerts and the dashboard may use only metrics that
//! exist.

use std::collections::BTreeSet;
use std::fs;
use std::net::{Ipv4Addr, TcpStream};
use std::path::Path;

use sterna_cluster_tests::cluster::TestCluster;
use sterna_cluster_tests::faulty_disk::Disk;
use sterna_cluster_tests::host::{TIMEOUT, wait_for, wait_within};
use sterna_cluster_tests::server::{Options, Service, TestServer, address};
use sterna_cluster_tests::trace_collector::TraceCollector;
use sterna_cluster_tests::{needs, require};

use crate::support::mail;

/// Returns why the node is not ready, as reported on the monitoring port, or `None` if it is ready.
fn obstacle(server: &TestServer) -> Option<String> {
    let (status, body) = server.get(Service::Monitoring, "/health/ready").expect("the port is open");
    let body: serde_json::Value = serde_json::from_str(&body).expect("JSON");
    match status {
        200 => assert_eq!(body, serde_json::json!({ "status": "ready" })),
        503 => assert_eq!(body["status"], "not ready"),
        status => panic!("{status}: {body}"),
    }
    body["reason"].as_str().map(str::to_owned)
}

fn wait_for_obstacle(server: &TestServer, expected: &str) {
    wait_for(expected, || obstacle(server).filter(|reason| reason.contains(expected)));
}

fn is_open(server: &TestServer, service: Service) -> bool {
    TcpStream::connect((Ipv4Addr::LOCALHOST, server.port(service))).is_ok()
}

#[test]
fn starting_node_names_missing_quorum() {
    let mut cluster = TestCluster::start(&["ann"]);
    cluster.nodes.iter_mut().for_each(TestServer::kill);
    let [first, second, _] = &mut cluster.nodes;
    first.launch();
    wait_for("the monitoring port", || first.get(Service::Monitoring, "/health/live"));
    wait_for_obstacle(first, "waiting for a quorum of the Raft group config");
    let live = first.get(Service::Monitoring, "/health/live").expect("open");
    assert_eq!(live, (200, r#"{"status":"live"}"#.to_owned()));
    assert!(!is_open(first, Service::Http) && !is_open(first, Service::Mx));
    second.launch();
    first.await_ready();
    assert_eq!(obstacle(first), None);
    mail::deliver(first, "ann", "after the start");
}

#[test]
fn mx_port_is_closed_without_quorum() {
    let mut cluster = TestCluster::start(&["ann"]);
    let [first, second, third] = &mut cluster.nodes;
    assert_eq!(obstacle(first), None);
    second.kill();
    third.kill();
    wait_for("a node without a quorum to become not ready", || obstacle(first));
    assert!(
        is_open(first, Service::Mx),
        "port 25 must stay open at first, so that senders get a temporary error"
    );
    wait_within(2 * TIMEOUT, "port 25 to close", || (!is_open(first, Service::Mx)).then_some(()));
    assert!(is_open(first, Service::Submission) && is_open(first, Service::Imap));
    second.launch();
    wait_for("port 25 to open", || is_open(first, Service::Mx).then_some(()));
    first.await_ready();
    mail::deliver(first, "ann", "two are enough");
}

#[test]
fn leader_with_frozen_disk_is_not_ready() {
    require!(needs::fuse());
    let disk = Disk::mount().expect("a faulty disk");
    let bodies = tempfile::tempdir().expect("a temporary folder");
    let options = |place| Options {
        data: (place == 0).then(|| disk.path().join("data")),
        settings: format!("[bodies]\nfolder = {:?}\n", bodies.path()),
        ..Options::default()
    };
    let cluster = TestCluster::start_each(&["ann"], options);
    let [first, second, _] = &cluster.nodes;
    first.cli(&["cluster", "transfer", "1"]);
    let frozen = disk.freeze();
    wait_for_obstacle(first, "the disk has confirmed no write for ");
    wait_for("another leader", || (cluster.leader("mail", 1) != 0).then_some(()));
    mail::deliver(second, "ann", "by the others");
    assert!(obstacle(first).is_some());
    drop(frozen);
    wait_for("the node to become ready again", || obstacle(first).is_none().then_some(()));
    mail::deliver(first, "ann", "by the first again");
}

#[test]
fn ports_stay_open_for_closing_delay() {
    let options = Options { server: "closing_delay_seconds = 3600\n".into(), ..Options::default() };
    let mut server = TestServer::start_with(&["ann"], &options);
    server.terminate();
    wait_for_obstacle(&server, "shutting down");
    assert!(!server.is_ready());
    mail::deliver(&server, "ann", "from a balancer that does not know yet");
    assert_eq!(mail::count(&server, "ann"), 1);
    server.terminate();
    assert_eq!(server.wait().code(), Some(0), "a second signal ends the delay");
}

/// Names and values of labels.
type Labels<'a> = &'a [(&'a str, &'a str)];

/// Returns the value of a series on the metrics page. The name and the labels must be given as the page
/// prints them.
fn metric(page: &str, name: &str, labels: Labels) -> Option<f64> {
    let has_labels =
        |series: &str| labels.iter().all(|(key, value)| series.contains(&format!("{key}=\"{value}\"")));
    let line = page.lines().find(|line| {
        let series = line.rsplit_once(' ').map_or("", |(series, _)| series);
        series.split('{').next() == Some(name) && has_labels(series)
    });
    line.and_then(|line| line.rsplit_once(' ')?.1.parse().ok())
}

fn scrape(server: &TestServer) -> String {
    let (status, page) = server.get(Service::Monitoring, "/metrics").expect("the port is open");
    assert_eq!(status, 200);
    page
}

#[test]
fn metrics_count_mail_logins_and_commands() {
    let server = TestServer::start(&["ann"]);
    mail::deliver(&server, "ann", "one");
    mail::deliver(&server, "ann", "two");
    let mut wire = mail::greet(&server);
    wire.ask("MAIL FROM:<someone@elsewhere.test>", "250");
    wire.ask("RCPT TO:<private-name@example.test>", "550");
    assert_eq!(mail::messages(&server, "ann").len(), 2);
    let page = scrape(&server);
    let expected: [(&str, Labels, f64); 8] = [
        ("sterna_ready", &[], 1.0),
        ("sterna_messages_accepted_total", &[("service", "mx")], 2.0),
        ("sterna_messages_accepted_total", &[("service", "submission")], 0.0),
        ("sterna_smtp_refusals_total", &[("service", "mx"), ("reason", "unknown_recipient")], 1.0),
        ("sterna_deliveries_total", &[("destination", "local"), ("result", "delivered")], 2.0),
        ("sterna_logins_total", &[("protocol", "imap"), ("result", "ok")], 1.0),
        ("sterna_command_duration_seconds_count", &[("protocol", "imap"), ("command", "fetch")], 1.0),
        ("sterna_command_duration_seconds_count", &[("protocol", "smtp"), ("command", "message")], 2.0),
    ];
    for (name, labels, value) in expected {
        assert_eq!(metric(&page, name, labels), Some(value), "{name} {labels:?}\n{page}");
    }
    // The connections of the two deliveries may still be closing.
    wait_for("one open connection", || {
        (metric(&scrape(&server), "sterna_connections", &[("service", "mx")]) == Some(1.0)).then_some(())
    });
    assert!(metric(&page, "sterna_commit_duration_seconds_count", &[("result", "ok")]) > Some(2.0));
    assert!(metric(&page, "process_resident_memory_bytes", &[]) > Some(1e6));
    for private in ["private-name", "elsewhere", "ann"] {
        assert!(!page.contains(&format!("\"{private}")), "{private} is in the metrics\n{page}");
    }
}

/// Returns the words in `text` that begin like metric names.
fn metric_names(text: &str) -> BTreeSet<&str> {
    let words = text.split(|character: char| !character.is_ascii_alphanumeric() && character != '_');
    let names = words.filter(|word| word.starts_with("sterna_") || word.starts_with("process_"));
    names.collect()
}

#[test]
fn alerts_and_dashboard_use_existing_metrics() {
    let cluster = TestCluster::start(&["ann"]);
    let [node, ..] = &cluster.nodes;
    mail::deliver(node, "ann", "one");
    mail::count(node, "ann");
    let page = wait_for("the queue to be counted", || {
        Some(scrape(node)).filter(|page| page.contains("sterna_queue_messages "))
    });
    let known = metric_names(&page);
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("the package is in the workspace");
    let read = |path: &str| fs::read_to_string(root.join(path)).expect(path);
    let runbook = read("docs/operate/monitoring.md");
    for path in ["helm/sterna/files/alerts.yaml", "helm/sterna/files/dashboard.json"] {
        let text = read(path);
        let unknown: Vec<_> = metric_names(&text).difference(&known).copied().collect();
        assert!(unknown.is_empty(), "{path} uses metrics that do not exist: {unknown:?}\n{page}");
        for alert in text.lines().filter_map(|line| line.trim().strip_prefix("- alert: ")) {
            assert!(
                runbook.contains(&format!("| `{alert}` |")),
                "docs/operate/monitoring.md does not explain {alert}"
            );
        }
    }
    let reference = read("docs/reference/metrics.md");
    let undocumented: Vec<_> = page
        .lines()
        .filter_map(|line| line.strip_prefix("# TYPE ")?.split(' ').next())
        .filter(|name| !reference.contains(&format!("`{name}`")))
        .collect();
    assert!(undocumented.is_empty(), "`metrics::describe` lacks {undocumented:?}");
}

#[test]
fn traces_show_where_time_went() {
    let collector = TraceCollector::start();
    let settings = format!("[monitoring.opentelemetry]\nendpoint = {:?}\n", collector.endpoint());
    let server = TestServer::start_with(&["ann"], &Options { settings, ..Options::default() });
    mail::deliver(&server, "ann", "traced");
    let message = collector.wait_for("smtp message", |_| true);
    let id = message.attributes.iter().find(|attribute| attribute.key == "message.id").expect("an id");
    let id = format!("{:?}", id.value);
    wait_for("the same id in the message trace", || {
        let found = server.cli(&["trace", "--recipient", &address("ann"), "--json"]).stdout;
        let found: serde_json::Value = serde_json::from_str(&found).expect("JSON");
        found[0]["id"].as_str().is_some_and(|shown| id.contains(shown)).then_some(())
    });
    let commit = collector.wait_for("metadata commit", |span| span.trace_id == message.trace_id);
    assert!(commit.start_time_unix_nano >= message.start_time_unix_nano);
    assert!(commit.end_time_unix_nano <= message.end_time_unix_nano);
    mail::count(&server, "ann");
    collector.wait_for("imap list", |span| span.parent_span_id.is_empty());
}
