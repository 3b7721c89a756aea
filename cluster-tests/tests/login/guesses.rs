//! Wrong passwords for one account from many networks.

use std::net::Ipv4Addr;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde_json::json;
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::cluster::TestCluster;
use sterna_cluster_tests::line_client::LineClient;
use sterna_cluster_tests::server::{PASSWORD, Service, TestServer, address};

const HOME: u8 = 1;
const CAFE: u8 = 2;
const NEW: u8 = 3;

fn connect(server: &TestServer, network: u8, service: Service) -> LineClient {
    LineClient::connect_from(Ipv4Addr::new(127, 1, network, 1), server.port(service))
}

fn imap(server: &TestServer, network: u8, name: &str, password: &str) -> String {
    let mut wire = connect(server, network, Service::Imaps).start_tls(server.authority());
    wire.expect("* OK");
    wire.send_line(&format!("t LOGIN {} \"{password}\"", address(name)));
    wire.expect_after("t ").pop().expect("a tagged line")
}

/// Returns the status of the response.
fn http(server: &TestServer, network: u8, head: &str, body: &str) -> String {
    let mut wire = connect(server, network, Service::Http);
    let fields =
        format!("Host: localhost\r\nContent-Type: application/json\r\nContent-Length: {}", body.len());
    wire.send(format!("{head}\r\n{fields}\r\n\r\n{body}").as_bytes());
    wire.until_closed().split(' ').nth(1).expect("a status").to_owned()
}

fn console(server: &TestServer, network: u8, name: &str, password: &str) -> String {
    let body = json!({ "login": address(name), "password": password });
    http(server, network, "POST /v1/session HTTP/1.0", &body.to_string())
}

fn jmap(server: &TestServer, network: u8, name: &str, password: &str) -> String {
    let login = BASE64_STANDARD.encode(format!("{}:{password}", address(name)));
    http(server, network, &format!("GET /jmap/session HTTP/1.0\r\nAuthorization: Basic {login}"), "")
}

/// Sends one wrong password from each of 36 networks, a third of them in each protocol.
fn guess(server: &TestServer, name: &str) {
    std::thread::scope(|scope| {
        for (network, log_in) in (100..136).zip([imap, console, jmap].into_iter().cycle()) {
            scope.spawn(move || log_in(server, network, name, &format!("guess {network}")));
        }
    });
}

#[test]
fn guesses_lock_account_except_for_known_networks() {
    let mut server = TestServer::start(&["ann", "bob"]);
    assert!(imap(&server, HOME, "ann", PASSWORD).starts_with("t OK"));
    assert_eq!(console(&server, CAFE, "ann", PASSWORD), "201");
    server.stop();
    server.run();
    guess(&server, "ann");
    guess(&server, "nobody");

    let replies = |name: &str| [imap, console, jmap].map(|log_in| log_in(&server, NEW, name, PASSWORD));
    let refusals = replies("ann");
    assert!(
        refusals[0].contains("UNAVAILABLE") && refusals[1] == "429" && refusals[2] != "200",
        "{refusals:?}"
    );
    assert_eq!(refusals, replies("nobody"));
    assert!(imap(&server, NEW, "bob", PASSWORD).starts_with("t OK"));
    assert_eq!(
        [jmap(&server, HOME, "ann", PASSWORD), console(&server, CAFE, "ann", PASSWORD)],
        ["200", "201"]
    );

    let next_door = LineClient::connect_from(Ipv4Addr::new(127, 1, HOME, 2), server.port(Service::Imaps));
    let mut next_door = next_door.start_tls(server.authority());
    next_door.send_line(&format!("t LOGIN {} \"{PASSWORD}\"", address("ann")));
    next_door.expect("* OK");
    next_door.expect("t OK");

    let path = format!("/accounts/{}/app-passwords", address("ann"));
    let made = ApiCaller::token(&server).ok("POST", &path, &json!({ "name": "phone" }));
    assert!(
        imap(&server, NEW + 1, "ann", made["password"].as_str().expect("a password")).starts_with("t OK")
    );
    assert!(imap(&server, NEW, "ann", PASSWORD).contains("UNAVAILABLE"), "the owner's logins end no lock");
    server.cli(&["account", "unlock", &address("ann")]);
    assert!(imap(&server, NEW, "ann", PASSWORD).starts_with("t OK"));
}

#[test]
fn equal_passwords_from_many_networks_count_once() {
    let server = TestServer::start(&["ann"]);
    let from_all = |password: &str, first: u8| {
        let head = |network| connect(&server, network, Service::Imaps).start_tls(server.authority());
        let mut wires: Vec<LineClient> = (first..first + 40).map(head).collect();
        let login = format!("t LOGIN {} \"{password}\"", address("ann"));
        wires.iter_mut().for_each(|wire| wire.send_line(&login));
        let replies = wires.iter_mut().map(|wire| wire.expect_after("t ").pop().expect("a tagged line"));
        replies.filter(|reply| reply.starts_with("t OK")).count()
    };
    assert_eq!(from_all("an old password", 100), 0);
    assert_eq!(from_all(PASSWORD, 150), 40);
}

#[test]
fn guesses_on_three_nodes_lock_account_together() {
    let cluster = TestCluster::start(&["ann"]);
    let [first, second, _] = &cluster.nodes;
    assert!(imap(first, HOME, "ann", PASSWORD).starts_with("t OK"));
    // No node gets 30 of them. On a busy machine, some calls come too late to count.
    std::thread::scope(|scope| {
        for (network, node) in (100..160).zip(cluster.nodes.iter().cycle()) {
            scope.spawn(move || imap(node, network, "ann", &format!("guess {network}")));
        }
    });
    assert!(cluster.nodes.iter().any(|node| imap(node, NEW, "ann", PASSWORD).contains("UNAVAILABLE")));
    assert!(imap(first, HOME, "ann", PASSWORD).starts_with("t OK"));
    first.cli(&["account", "unlock", &address("ann")]);
    assert!(imap(second, NEW + 1, "ann", PASSWORD).starts_with("t OK"));
}
