//! Commands that reach a server as the chart's Jobs do: at a port of `http.tls_listen`, with only the admin token.

use std::io::{Read as _, Write as _};
use std::net::{Ipv4Addr, Shutdown, TcpListener, TcpStream};
use std::process::Command;
use std::{fs, io, thread};

use sterna_cluster_tests::host::{free_port, wait_for};
use sterna_cluster_tests::programs::{Run, run};
use sterna_cluster_tests::server::{DOMAIN, Options, Service, TestServer};

/// Starts a server, and returns it with its port of `http.tls_listen` and its admin token.
fn start() -> (TestServer, u16, String) {
    let mut server = TestServer::prepare(&Options::default());
    let port = free_port();
    server.reconfigure("[http]\n", &format!("[http]\ntls_listen = [\"127.0.0.1:{port}\"]\n"));
    server.run();
    let token = fs::read_to_string(server.data().join("admin.token")).expect("created at the start");
    (server, port, token.trim().to_owned())
}

/// Passes a connection on to `port`, and returns what the client has sent.
fn relay(mut client: TcpStream, port: u16) -> Vec<u8> {
    let mut server = TcpStream::connect((Ipv4Addr::LOCALHOST, port)).expect("a server");
    let mut from = server.try_clone().expect("a socket");
    let mut to = client.try_clone().expect("a socket");
    thread::spawn(move || io::copy(&mut from, &mut to));
    let mut sent = Vec::new();
    let mut buffer = [0; 4096];
    while let Ok(read @ 1..) = client.read(&mut buffer) {
        sent.extend(&buffer[..read]);
        let _ = server.write_all(&buffer[..read]);
    }
    let _ = server.shutdown(Shutdown::Both);
    sent
}

/// Adds a domain through a relay to `port`. Returns the run, and all that the command has sent.
fn add_domain(server: &TestServer, scheme: &str, port: u16, token: &str) -> (Run, String) {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("a port");
    let address = listener.local_addr().expect("bound");
    let mut command = Command::new(server.binary());
    command.args(["domain", "add", &format!("{scheme}.{DOMAIN}")]);
    command.env("STERNA_SERVER", format!("{scheme}://{address}")).env("STERNA_TOKEN", token);
    let running = thread::spawn(move || {
        let done = run(&mut command);
        // Ends the loop below. Neither HTTP nor TLS begins with this byte.
        TcpStream::connect(address).and_then(|mut last| last.write_all(&[0])).expect("the relay");
        done
    });
    let mut relays = Vec::new();
    for client in listener.incoming() {
        let client = client.expect("a client");
        let mut first = [1];
        if client.peek(&mut first).is_ok() && first == [0] {
            break;
        }
        relays.push(thread::spawn(move || relay(client, port)));
    }
    let sent: Vec<u8> = relays.into_iter().flat_map(|relay| relay.join().expect("ends")).collect();
    (running.join().expect("ends"), String::from_utf8_lossy(&sent).into_owned())
}

#[test]
fn admin_token_crosses_tls_port_unreadable() {
    let (server, port, token) = start();
    let (done, sent) = add_domain(&server, "https", port, &token);
    done.succeeded();
    assert!(server.cli(&["domain", "list"]).all().contains(&format!("https.{DOMAIN}")));
    assert!(!sent.is_empty() && !sent.contains(&token) && !sent.contains(DOMAIN), "{sent:?}");

    // The same relay reads both on the port without TLS.
    let (done, sent) = add_domain(&server, "http", server.port(Service::Http), &token);
    done.succeeded();
    assert!(sent.contains(&token) && sent.contains(DOMAIN), "{sent:?}");
}

#[test]
fn server_with_other_token_gets_no_request() {
    let (server, port, _) = start();
    let (done, _) = add_domain(&server, "https", port, "the-token-of-another-server");
    let said = done.failed().all();
    assert!(said.contains("nothing was sent") && said.contains("admin token of its server"), "{said}");
    wait_for("the failed handshake", || server.log().contains("TLS handshake failed").then_some(()));
    assert!(!server.log().contains("admin request refused"));
}
