//! sieve-connect, a ManageSieve client that uses STARTTLS and verifies the certificate.

use std::process::Command;

use sterna_cluster_tests::programs::{Run, run_with};
use sterna_cluster_tests::server::{PASSWORD, Service, TestServer, address};
use sterna_cluster_tests::{needs, require};

use crate::support::mail;

fn sieve_connect(server: &TestServer, arguments: &[&str]) -> Run {
    let mut command = Command::new("sieve-connect");
    let port = server.port(Service::ManageSieve).to_string();
    command.args(["--server", "localhost", "--port", &port, "--user", &address("ann")]);
    command.arg("--tlscafile").arg(server.authority()).args(["--passwordfd", "0"]).args(arguments);
    run_with(&mut command, format!("{PASSWORD}\n").as_bytes())
}

#[test]
fn sieve_connect_uploads_and_activates_script() {
    require!(needs::program("sieve-connect"));
    let server = TestServer::start(&["ann"]);
    let script = server.authority().with_file_name("rules");
    let file = script.to_str().expect("a UTF-8 path");
    let text = "require \"fileinto\";\n# rule:[all]\nfileinto \"Archive\";\n";
    std::fs::write(&script, "fileinto \"Archive\";\n").expect("a writable folder");
    let refused = sieve_connect(&server, &["--upload", "--localsieve", file, "--remotesieve", "rules"]);
    assert!(refused.all().contains("line 1: fileinto: require"), "{}", refused.all());
    std::fs::write(&script, text).expect("a writable folder");
    sieve_connect(&server, &["--upload", "--localsieve", file, "--remotesieve", "rules"]).succeeded();
    sieve_connect(&server, &["--activate", "--remotesieve", "rules"]).succeeded();
    let listed = sieve_connect(&server, &["--list"]).succeeded();
    assert!(listed.stdout.contains("\"rules\" ACTIVE"), "{}", listed.stdout);
    mail::deliver(&server, "ann", "hello");
    assert_eq!(mail::count(&server, "ann"), 0, "the script must file the message into Archive");
}
