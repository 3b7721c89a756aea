//! Declared devices, which send as an account without a login.

use serde_json::json;
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::cluster::refused;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::line_client::LineClient;
use sterna_cluster_tests::server::{Service, TestServer, address};
use sterna_cluster_tests::{needs, require};

use super::customers::{Customers, entries};
use crate::support::mail;

/// 127.0.0.8 to 127.0.0.11 are devices, except a gateway at 9, and load balancers at 10 and 11.
const SETTINGS: &str = "recipients_per_hour = 3\n\
    [[policy.device]]\nnetworks = [\"127.0.0.8/30\"]\naccount = \"scanner@example.test\"\n\
    [[policy.gateway]]\nnetworks = [\"127.0.0.9\"]\n[proxy_protocol]\nnetworks = [\"127.0.0.10\"]\n";

fn connect(server: &TestServer, host: u8, service: Service) -> LineClient {
    LineClient::connect_from([127, 0, 0, host].into(), server.port(service))
}

/// Writes to an outsider. Returns the code of the first refusal, or `250`.
fn send(wire: LineClient, sender: &str, author: &str) -> String {
    let mut wire = mail::greet_over(wire);
    let lines = [
        format!("MAIL FROM:<{}>", address(sender)),
        "RCPT TO:<customer@away.test>".to_owned(),
        "DATA".to_owned(),
        format!("From: {}\r\nSubject: scan\r\n\r\nHello.\r\n.", address(author)),
    ];
    let mut codes = lines.iter().map(|line| {
        wire.send_line(line);
        wire.line().expect("a reply")[..3].to_owned()
    });
    codes.find(|code| code.as_str() >= "400").unwrap_or_else(|| "250".to_owned())
}

#[test]
fn device_sends_as_account_within_its_limits() {
    require!(needs::program("smtp-sink"));
    let customers = Customers::start(&["scanner", "boss"], SETTINGS);
    let server = &customers.server;
    let scan = |service| send(connect(server, 8, service), "scanner", "scanner");
    for (sender, author) in [("boss", "scanner"), ("scanner", "boss")] {
        assert!(send(connect(server, 8, Service::Mx), sender, author).starts_with("55"), "{sender}");
    }
    assert_eq!([Service::Mx, Service::Submission, Service::Mx, Service::Mx].map(scan), ["250"; 4]);
    let is_one_held = || matches!(&entries(server)[..], [only] if only["state"] == "held");
    wait_for("the hold", || is_one_held().then_some(()));
    assert_eq!(customers.reached(), 3);
    assert!(customers.sink.each_message().all(|message| message.contains("DKIM-Signature:")));

    let scanner = address("scanner");
    server.cli(&["account", "set", &scanner, "--disable"]);
    assert_eq!([Service::Mx, Service::Submission].map(scan), ["550"; 2]);
    server.cli(&["account", "set", &scanner, "--enable"]);
    assert_eq!(scan(Service::Mx), "250");
    server.cli(&["account", "delete", &scanner, "--yes"]);
    assert_eq!(scan(Service::Mx), "550");
}

#[test]
fn device_follows_account_and_pauses_when_stolen() {
    require!(needs::program("smtp-sink"));
    let customers = Customers::start(&["scanner"], SETTINGS);
    let server = &customers.server;
    let admin = ApiCaller::token(server);
    let scan = |name: &str| send(connect(server, 8, Service::Mx), name, name);
    let decide = |account: &str, confirm: bool| {
        let path = format!("/accounts/{account}/paused");
        admin.call("POST", &path, &json!({ "id": admin.get(&path)["items"][0]["id"], "confirm": confirm })).0
    };
    let [scanner, copier] = ["scanner", "copier"].map(address);
    server.cli(&["account", "rename", &scanner, &copier]);
    assert_eq!(scan("copier"), "250");

    let shown = server.cli(&["account", "password", &copier, "--generate", "--revoke-all"]).stdout;
    assert!(shown.contains("127.0.0.8/30"), "{shown}");
    assert_eq!(decide(&copier, false), 400);
    assert_eq!(scan("copier"), "550");
    assert_eq!(decide(&copier, true), 200);
    assert_eq!(scan("copier"), "250");

    server.cli(&["alias", "delete", &scanner]);
    admin.ok("POST", "/accounts", &json!({ "address": scanner }));
    assert!(scan("scanner").starts_with("55"));
    server.cli(&["account", "delete", &copier, "--yes"]);
    assert_eq!(["scanner", "copier"].map(scan), ["550"; 2]);
    assert_eq!(decide(&scanner, true), 200);
    assert_eq!(scan("scanner"), "250");
}

#[test]
fn gateway_and_balancer_are_no_devices() {
    require!(needs::program("smtp-sink"));
    let customers = Customers::start(&["scanner"], SETTINGS);
    let server = &customers.server;
    server.cli(&["config", "set", "login.shared_sources", "127.0.0.11"]);
    for (service, refusal) in [(Service::Mx, "550"), (Service::Submission, "530")] {
        let scan = |wire| send(wire, "scanner", "scanner");
        let balanced = |header: &str| {
            let mut wire = connect(server, 10, service);
            wire.send_line(header);
            scan(wire)
        };
        assert_eq!([9, 11, 12].map(|host| scan(connect(server, host, service))), [refusal; 3]);
        assert_eq!(["PROXY UNKNOWN", "PROXY TCP4 127.0.0.12 127.0.0.1 1 25"].map(balanced), [refusal; 2]);
        assert_eq!(balanced("PROXY TCP4 127.0.0.8 127.0.0.1 1 25"), "250");
    }
    let wide = "[{ networks = ['10.0.0.0/8'], account = 'scanner@example.test' }]";
    let refusal = refused(server, &["config", "set", "policy.device", wide]);
    assert!(refusal.contains("open relay"), "{refusal}");
}
