//! Logins and requests that are under way while the sessions of their account end.

use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::process::Command;
use std::{io, thread};

use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde_json::{Value, json};
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::line_client::LineClient;
use sterna_cluster_tests::openldap::OpenLdap;
use sterna_cluster_tests::programs::run;
use sterna_cluster_tests::server::{Options, PASSWORD, Service, TestServer, address};
use sterna_cluster_tests::{needs, require};

use super::steps::{QUICK_LOGINS, at};
use crate::login::ldap::start_searching;

/// Returns the client's final message of SCRAM-SHA-256 (RFC 5802 §3). It and `challenge` are in base64.
fn scram_proof(first: &str, challenge: &str) -> String {
    const SCRIPT: &str = "import base64,hashlib,hmac,sys\n\
        password,first,challenge=(text.encode() for text in sys.argv[1:])\n\
        challenge=base64.b64decode(challenge)\n\
        nonce,salt,rounds=(part[2:] for part in challenge.split(b','))\n\
        salted=hashlib.pbkdf2_hmac('sha256',password,base64.b64decode(salt),int(rounds))\n\
        key=hmac.digest(salted,b'Client Key','sha256')\n\
        final=b'c=biws,r='+nonce\n\
        signature=hmac.digest(hashlib.sha256(key).digest(),b','.join([first,challenge,final]),'sha256')\n\
        print(base64.b64encode(final+b',p='+base64.b64encode(bytes(a^b for a,b in zip(key,signature)))).decode())";
    run(Command::new("python3").args(["-c", SCRIPT, PASSWORD, first, challenge]))
        .succeeded()
        .stdout
        .trim()
        .to_owned()
}

/// Logs in with SCRAM, and calls `meanwhile` before the last, empty response. Returns whether a command then works.
fn works_after_scram(server: &TestServer, service: Service, meanwhile: &dyn Fn()) -> bool {
    let mut wire = LineClient::connect(server.port(service));
    let sender = format!("MAIL FROM:<{}>", address("ann"));
    let (greeting, verb, quote, command, success) = match service {
        Service::Imap => ("* OK", "a AUTHENTICATE", "", "b NOOP", "b OK"),
        Service::Pop3 => ("+OK", "AUTH", "", "STAT", "+OK"),
        Service::ManageSieve => ("OK", "AUTHENTICATE", "\"", "LISTSCRIPTS", "OK"),
        _ => ("220 ", "AUTH", "", sender.as_str(), "250"),
    };
    wire.expect_after(greeting);
    if matches!(service, Service::Submission) {
        wire.ask("EHLO client.example", "250");
    }
    let mut ask = |line: String| {
        wire.try_send(format!("{line}\r\n").as_bytes()).and_then(|()| wire.try_line()).unwrap_or_default()
    };
    let quoted = |text: &str| format!("{quote}{text}{quote}");
    let first = format!("n={},r=noncenoncenoncenonce", address("ann"));
    let initial = BASE64_STANDARD.encode(format!("n,,{first}"));
    let reply = ask(format!("{verb} {} {}", quoted("SCRAM-SHA-256"), quoted(&initial)));
    let challenge = reply.rsplit(' ').next().expect("a challenge").trim_matches('"');
    ask(quoted(&scram_proof(&first, challenge)));
    meanwhile();
    ask(quoted(""));
    let works = ask(command.to_owned()).starts_with(success);
    if matches!(service, Service::Pop3) {
        // Releases the lock of the maildrop.
        ask("QUIT".to_owned());
    }
    works
}

#[test]
fn scram_login_under_way_ends_with_sessions() {
    require!(needs::program("python3"));
    let settings = format!("{QUICK_LOGINS}scram = true\n");
    let server = TestServer::start_with(&["ann"], &Options { settings, ..Options::default() });
    wait_for("SCRAM to be offered", || {
        LineClient::connect(server.port(Service::Imap)).expect("* OK").contains("SCRAM").then_some(())
    });
    let end = || {
        let mut earlier = LineClient::connect(server.port(Service::Imap));
        earlier.expect("* OK");
        earlier.send_line(&format!("a LOGIN {} \"{PASSWORD}\"", address("ann")));
        earlier.expect_after("a OK");
        ApiCaller::token(&server).ok("DELETE", &at("ann", "/sessions"), &Value::Null);
        let reply = earlier.try_send(b"b NOOP\r\n").and_then(|()| earlier.try_line());
        assert!(!reply.is_ok_and(|line| line.starts_with("b OK")), "an earlier session has run a command");
    };
    let services = [Service::Imap, Service::Pop3, Service::ManageSieve, Service::Submission];
    assert_eq!(services.map(|service| works_after_scram(&server, service, &|| {})), [true; 4]);
    assert_eq!(services.map(|service| works_after_scram(&server, service, &end)), [false; 4]);
}

/// Connects a client with a port of this machine.
fn pass_on(client: &TcpStream, port: u16) {
    let server = TcpStream::connect((Ipv4Addr::LOCALHOST, port)).expect("connects");
    for pair in [[client, &server], [&server, client]] {
        let [mut from, mut to] = pair.map(|stream| stream.try_clone().expect("a socket"));
        thread::spawn(move || io::copy(&mut from, &mut to));
    }
}

#[test]
fn browser_login_under_way_gets_no_session() {
    require!(needs::program("slapd"));
    let ldap = OpenLdap::start(&address("ann"), "ldap word");
    let mut server = start_searching(&ldap, "");
    let url = ldap.url();
    let (host, port) = url.rsplit_once(':').expect("a port");
    let port: u16 = port.parse().expect("a number");
    let relay = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("a free port");
    server.restart_with(&url, &format!("{host}:{}", relay.local_addr().expect("bound").port()));
    let admin = ApiCaller::token(&server);
    // The sessions end while the server checks the first password.
    thread::spawn(move || {
        for (number, client) in relay.incoming().map_while(Result::ok).enumerate() {
            if number == 0 {
                admin.ok("DELETE", &at("ann", "/sessions"), &Value::Null);
            }
            pass_on(&client, port);
        }
    });
    let browser = ApiCaller::with_credentials(&server, String::new());
    let log_in =
        || browser.call("POST", "/session", &json!({ "login": address("ann"), "password": "ldap word" })).0;
    assert_ne!(log_in(), 201);
    wait_for("a later login", || (log_in() == 201).then_some(()));
}

#[test]
fn request_under_way_leaves_no_credential() {
    let server = TestServer::start(&["ann"]);
    let thief = ApiCaller::log_in(&server, &address("ann"));
    thief.ok("POST", "/session/confirmation", &json!({ "password": PASSWORD }));
    let path = at("ann", "/app-passwords");
    let body = r#"{"name":"Late"}"#;
    let mut wire = LineClient::connect(server.port(Service::Http));
    wire.send_line(&format!(
        "POST /v1{path} HTTP/1.1\r\nHost: localhost\r\n{}Content-Type: application/json\r\n\
         Expect: 100-continue\r\nContent-Length: {}\r\n",
        thief.credentials,
        body.len()
    ));
    wire.expect("HTTP/1.1 100");
    let admin = ApiCaller::token(&server);
    admin.ok("PATCH", &at("ann", ""), &json!({ "password": "a password after the theft" }));
    wire.send(body.as_bytes());
    wire.expect_after("HTTP/1.1 ");
    assert_eq!(admin.get(&path)["items"], json!([]));
}
