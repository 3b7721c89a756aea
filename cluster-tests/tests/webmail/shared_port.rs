//! Follows the manual's recipe by which Sterna and the proxy of other web programs share port 443.

use std::fs;
use std::io::Read as _;
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::process::Command;

use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::background::Background;
use sterna_cluster_tests::host::{TIMEOUT, free_port, wait_for};
use sterna_cluster_tests::programs::run;
use sterna_cluster_tests::server::{Options, PASSWORD, TestServer, address};
use sterna_cluster_tests::{needs, require};

use super::client::at;

const PAGE: &str = include_str!("../../../docs/admin/console.md");
/// What the recipe's lines follow in the file that Debian installs.
const DEFAULTS: &str = "defaults\n mode http\n option httplog\n timeout connect 60s\n";
/// The first octet that a TLS client sends (RFC 8446 §5.1).
const HANDSHAKE: u8 = 22;

/// Returns the page's block of code that contains `word`, with other ports or addresses.
fn block(word: &str, replacements: &[(&str, String)]) -> String {
    let mut blocks = PAGE.split("```").skip(1).step_by(2);
    let text = blocks.find(|block| block.contains(word)).expect("the block").trim_start_matches("toml");
    let replace = |line: &str| {
        let found = replacements.iter().find(|(old, _)| line.contains(old));
        found.map_or(line.to_owned(), |(old, new)| line.replace(old, new)) + "\n"
    };
    text.lines().map(replace).collect()
}

#[test]
fn haproxy_of_manual_shares_https_port_by_name() {
    require!(needs::program("haproxy"), needs::program("curl"));
    let [public, own] = [free_port(), free_port()];
    let caddy = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("a free port");
    caddy.set_nonblocking(true).expect("a socket");
    let replacements = [
        (":::443 v4v6", format!("127.0.0.1:{public}")),
        ("8443", own.to_string()),
        ("9443", caddy.local_addr().expect("bound").port().to_string()),
        ("[public]", "[public]\njmap = true".to_owned()),
        // A busy machine may hold back a client for longer.
        ("inspect-delay 5s", "inspect-delay 60s".to_owned()),
    ];
    let settings = block("[proxy_protocol]", &replacements);
    let server = TestServer::start_with(&["ann"], &Options { settings, ..Options::default() });
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("haproxy.cfg");
    fs::write(&file, DEFAULTS.to_owned() + &block("frontend https", &replacements)).expect("written");
    let _haproxy = Background::start(Command::new("haproxy").args(["-db", "-f"]).arg(file), folder.path());
    wait_for("haproxy", || TcpStream::connect((Ipv4Addr::LOCALHOST, public)).ok());
    let curl = |host: &str| {
        let mut curl = Command::new("curl");
        curl.args(["--fail", "--noproxy", "*", "--interface", "127.0.0.7", "--cacert"])
            .arg(server.authority());
        curl.args(["--resolve", &format!("{host}:{public}:127.0.0.1")]);
        curl.args(["--user", &format!("{}:{PASSWORD}", address("ann"))]);
        curl.arg(format!("https://{host}:{public}/jmap/session"));
        curl
    };

    run(&mut curl("localhost")).succeeded();
    let admin = ApiCaller::token(&server);
    let login = wait_for("the login", || admin.get(&at("ann", "/logins"))["items"].get(0).cloned());
    assert_eq!(login["source"], "127.0.0.7");

    for host in ["webmail.example.org", "calendar.example.org"] {
        let _client = Background::start(&mut curl(host), folder.path());
        let (mut stream, _) = wait_for(host, || caddy.accept().ok());
        stream.set_read_timeout(Some(TIMEOUT)).expect("a socket");
        let mut first = [0];
        stream.read_exact(&mut first).expect("an octet");
        assert_eq!(first, [HANDSHAKE], "Caddy expects no PROXY header");
    }
}
