//! After login, a connection counts towards the connection limit of its account instead of the limit of the
//! client's IP address.

use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::line_client::LineClient;
use sterna_cluster_tests::server::{Options, PASSWORD, Service, TestServer, address};

use crate::support::mail;

#[test]
fn connections_count_for_account_after_login() {
    let settings = "[login]\ntrusted_networks = [\"127.0.0.0/8\"]\n".into();
    let options = Options { settings, imap: "connections_per_source = 5\n".into(), ..Options::default() };
    let server = TestServer::start_with(&["ann", "bob"], &options);
    let connect = || LineClient::connect(server.port(Service::Imap));
    let log_in = |account: &str, answer: &str| {
        let mut wire = connect();
        wire.expect("* OK");
        wire.send_line(&format!("a LOGIN {} \"{PASSWORD}\"", address(account)));
        wire.expect(answer);
        wire
    };
    // The first hundred connections use up the account's limit. The next four therefore keep counting towards
    // the IP address's limit of five.
    let _of_ann: Vec<_> = (0..104).map(|_| log_in("ann", "a OK")).collect();
    assert!(log_in("ann", "a NO [LIMIT]").until_closed().starts_with("* BYE"));
    let mut of_bob = wait_for("the refused connection to end", || {
        let mut wire = connect();
        wire.line()?.starts_with("* OK").then_some(wire)
    });
    mail::command(&mut of_bob, &format!("LOGIN {} \"{PASSWORD}\"", address("bob")));
    let _more: Vec<_> = (0..10).map(|_| log_in("bob", "a OK")).collect();
    mail::command(&mut of_bob, "UNAUTHENTICATE");
    connect().expect("* BYE [UNAVAILABLE]");
}
