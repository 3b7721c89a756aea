//! App passwords that work in some protocols only.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use sterna_cluster_tests::line_client::LineClient;
use sterna_cluster_tests::server::{Options, Service, TestServer, address};

const PROTOCOLS: [&str; 6] = ["imap", "pop3", "smtp", "managesieve", "jmap", "dav"];

/// Returns whether a login with `password` succeeds over `protocol`.
fn logs_in(server: &TestServer, protocol: &str, password: &str) -> bool {
    let plain = BASE64_STANDARD.encode(format!("\0{}\0{password}", address("ann")));
    let basic = BASE64_STANDARD.encode(format!("{}:{password}", address("ann")));
    let request =
        format!("GET /.well-known/jmap HTTP/1.1\r\nHost: localhost\r\nAuthorization: Basic {basic}\r\n");
    let (service, greeting, login, accepted, refused) = match protocol {
        "imap" => (Service::Imap, "* OK", format!("t AUTHENTICATE PLAIN {plain}"), "t OK", "app password"),
        "pop3" => (Service::Pop3, "+OK", format!("AUTH PLAIN {plain}"), "+OK", "app password"),
        "smtp" => (Service::Submission, "220", format!("AUTH PLAIN {plain}"), "235", "app password"),
        "jmap" => (Service::Http, "", request, "HTTP/1.1 200", "403"),
        "dav" => {
            let request = request.replace("GET /.well-known/jmap", "PROPFIND /dav/") + "Depth: 0\r\n";
            (Service::Http, "", request, "HTTP/1.1 207", "403")
        }
        _ => {
            (Service::ManageSieve, "OK", format!("AUTHENTICATE \"PLAIN\" \"{plain}\""), "OK", "app password")
        }
    };
    let mut wire = LineClient::connect(server.port(service));
    if !greeting.is_empty() {
        wire.expect_after(greeting);
    }
    if service == Service::Submission {
        wire.ask("EHLO client.example", "250");
    }
    wire.send_line(&login);
    let answer = wire.line().expect("an answer");
    assert!(answer.starts_with(accepted) || answer.contains(refused), "{protocol}: {answer}");
    answer.starts_with(accepted)
}

#[test]
fn app_password_opens_only_its_protocols() {
    let settings = "[login]\ntrusted_networks = [\"127.0.0.0/8\"]\n".to_owned();
    let server = TestServer::start_with(&["ann"], &Options { settings, ..Options::default() });
    let ann = address("ann");
    let cli =
        |arguments: &[&str]| server.cli(&[&["account", "app-password", &ann], arguments].concat()).stdout;
    for own in PROTOCOLS {
        let password = cli(&["--add", "Program", "--protocols", own, "--days", "1"]);
        let opened = PROTOCOLS.into_iter().filter(|protocol| logs_in(&server, protocol, password.trim()));
        assert_eq!(opened.collect::<Vec<_>>(), [own]);
    }
    let list = cli(&[]);
    let line = list.lines().find(|line| line.contains("pop3")).expect("listed");
    cli(&["--remove", line.split(' ').next().expect("an id")]);
    assert!(!cli(&[]).contains("pop3"));
}
