//! Certificates of a running server: chosen by the requested name, and renewed without a restart.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use sterna_cluster_tests::certificates::{self, Certificates};
use sterna_cluster_tests::host::wait_within;
use sterna_cluster_tests::programs::{Run, run};
use sterna_cluster_tests::server::{HOST_NAME, INTERVALS, Options, Service, TestServer};
use sterna_cluster_tests::{needs, require};

/// Timeout for a renewal. The server normally reads its certificates every minute.
const RENEWAL: Duration = Duration::from_secs(150);

/// Connects with OpenSSL, which requests `name` and checks the certificate against that name and `authority`.
fn connect(server: &TestServer, name: &str, authority: &Path) -> Run {
    let mut client = Command::new("openssl");
    client.args([
        "s_client",
        "-brief",
        "-verify_return_error",
        "-servername",
        name,
        "-verify_hostname",
        name,
    ]);
    client.arg("-connect").arg(format!("127.0.0.1:{}", server.port(Service::Imaps)));
    run(client.arg("-CAfile").arg(authority))
}

fn certificates(folder: &Path, name: &str, names: &[&str]) -> Certificates {
    let folder = folder.join(name);
    fs::create_dir(&folder).expect("a writable folder");
    certificates::generate(&folder, names)
}

fn errors(server: &TestServer) -> Vec<String> {
    let log = server.log();
    log.lines().filter(|line| line.contains(" ERROR ")).map(str::to_owned).collect()
}

#[test]
fn renewed_certificates_are_used_without_restart() {
    require!(needs::program("openssl"));
    let folder = tempfile::tempdir().expect("a temporary folder");
    let domain = certificates(folder.path(), "domain", &["example.net", "*.example.net"]);
    let Certificates { certificate, key, authority } = &domain;
    let settings = format!("[[tls.domain]]\ncertificate = {certificate:?}\nkey = {key:?}\n");
    let environment = vec![(INTERVALS, "certificate_files=2")];
    let mut server = TestServer::start_with(&[], &Options { settings, environment, ..Options::default() });

    for name in ["example.net", "imap.example.net"] {
        connect(&server, name, authority).succeeded();
    }
    connect(&server, HOST_NAME, server.authority()).succeeded();
    // A client that requests any other name gets the default certificate. The client trusts the CA of that
    // certificate, but the certificate is not valid for the requested name.
    let other = connect(&server, "example.com", server.authority()).failed();
    assert!(other.all().contains("hostname mismatch"), "{}", other.all());

    // Renew the default certificate. Give the certificate of `example.net` a key that does not match it.
    let renewed = certificates(folder.path(), "renewed", &[HOST_NAME]);
    let default = server.authority().with_file_name("certificate.pem");
    // The server would log an error for a half-written pair of files.
    server.pause();
    fs::copy(&renewed.key, key).expect("a writable folder");
    fs::copy(&renewed.key, default.with_file_name("key.pem")).expect("a writable folder");
    fs::copy(&renewed.certificate, &default).expect("a writable folder");
    server.resume();
    wait_within(RENEWAL, "the renewed certificate", || {
        connect(&server, HOST_NAME, &renewed.authority).status.success().then_some(())
    });
    wait_within(RENEWAL, "the error", || (!errors(&server).is_empty()).then_some(()));
    connect(&server, "imap.example.net", authority).succeeded();
    let errors = errors(&server);
    let is_expected = |line: &String| {
        line.contains("cannot load the certificate") && line.contains(&certificate.display().to_string())
    };
    assert!(errors.len() == 1 && errors.iter().all(is_expected), "{errors:#?}");

    // After SIGHUP the server reads the certificates at once, long before its usual interval is over.
    server.restart_in(Vec::new());
    let next = certificates(folder.path(), "next", &["example.net", "*.example.net"]);
    fs::copy(&next.certificate, certificate).expect("a writable folder");
    fs::copy(&next.key, key).expect("a writable folder");
    server.reload();
    wait_within(Duration::from_secs(30), "the reload", || {
        connect(&server, "imap.example.net", &next.authority).status.success().then_some(())
    });
}
