//! The devices of many accounts log in at once.

use sterna_cluster_tests::line_client::LineClient;
use sterna_cluster_tests::many_connections::source;
use sterna_cluster_tests::process::raise_descriptors;
use sterna_cluster_tests::server::{Options, PASSWORD, Service, TestServer, address};

use super::shared_cache::hashes;
use crate::support::many_accounts;

#[test]
fn burst_of_logins_is_not_refused_and_hashes_each_password_once() {
    const ACCOUNTS: usize = 400;
    raise_descriptors();
    let settings =
        format!("{}hash_threads = 1\ntrusted_networks = [\"127.0.0.0/8\"]\n", many_accounts::QUICK_LOGINS);
    let server = TestServer::start_with(&[], &Options { settings, ..Options::default() });
    let names = many_accounts::create(&server, ACCOUNTS);
    // One device of each account is in the office, and one has an address of its own.
    let mut devices = Vec::new();
    for (number, name) in names.iter().enumerate() {
        for place in [0, 1 + number] {
            let mut wire = LineClient::connect_from(source(place), server.port(Service::Imap));
            wire.expect("* OK");
            devices.push((name, wire));
        }
    }
    let before = hashes(&server);
    // The server finds all commands at once when it continues.
    server.pause();
    for (name, wire) in &mut devices {
        wire.send_line(&format!("a LOGIN {} \"{PASSWORD}\"", address(name)));
    }
    server.resume();
    for (_, wire) in &mut devices {
        wire.expect("a OK");
    }
    assert_eq!(hashes(&server) - before, ACCOUNTS as u64);
}
