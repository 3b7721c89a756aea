//! What the public HTTPS port demands of browsers (HSTS), and of other mail servers (MTA-STS).

use std::net::Ipv4Addr;
use std::process::Command;

use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::host::free_port;
use sterna_cluster_tests::programs::run;
use sterna_cluster_tests::server::{DOMAIN, HOST_NAME, Options, TestServer};
use sterna_cluster_tests::{certificates, needs, require};

/// Returns the header and the body of a page.
fn fetch(port: u16, host: &str, path: &str) -> String {
    let mut curl = Command::new("curl");
    curl.args([
        "--silent",
        "--include",
        "--insecure",
        "--noproxy",
        "*",
        "--header",
        &format!("Host: {host}"),
    ]);
    run(curl.arg(format!("https://127.0.0.1:{port}{path}"))).succeeded().stdout
}

#[test]
fn hsts_needs_issued_certificate_and_usual_port() {
    require!(needs::program("curl"));
    for is_self_signed in [false, true] {
        let port = free_port();
        let settings = format!("[public]\nhttps = [\"127.0.0.1:{port}\"]\n");
        let options = Options { settings, without_certificate: is_self_signed, ..Options::default() };
        let _server = TestServer::start_with(&[], &options);
        let field = |host: &str| {
            let page = fetch(port, host, "/mail/config-v1.1.xml");
            page.lines().find_map(|line| line.strip_prefix("strict-transport-security: ")).map(str::to_owned)
        };
        assert_eq!(field(HOST_NAME).as_deref(), (!is_self_signed).then_some("max-age=31536000"));
        for host in [format!("{HOST_NAME}:8443").as_str(), "other.test"] {
            assert_eq!(field(host), None, "{host}");
        }
    }
}

#[test]
fn advice_has_testing_policy_where_it_is_served() {
    require!(needs::program("curl"));
    let names = NameServer::start();
    names.add_address(HOST_NAME, Ipv4Addr::LOCALHOST);
    names.add_text("_mta-sts.foreign.test", "v=STSv1; id=1");
    names.add_address("mta-sts.foreign.test", Ipv4Addr::new(127, 0, 0, 9));
    let folder = tempfile::tempdir().expect("a temporary folder");
    let files =
        certificates::generate(folder.path(), &[HOST_NAME, "mta-sts.example.test", "mta-sts.foreign.test"]);
    let port = free_port();
    let settings = format!(
        "[public]\nhttps = [\"127.0.0.1:{port}\"]\n[tls]\ncertificate = {:?}\nkey = {:?}\n",
        files.certificate, files.key
    );
    let name_server = Some(names.address());
    let server = TestServer::start_with(
        &[],
        &Options { settings, name_server, without_certificate: true, ..Options::default() },
    );

    let shown = server.cli(&["domain", "dns", DOMAIN]).stdout;
    assert!(shown.contains("v=STSv1; id=") && shown.contains("\nmta-sts.example.test. "), "{shown}");
    assert!(fetch(port, "mta-sts.example.test", "/.well-known/mta-sts.txt").contains("mode: testing"));
    let findings = ApiCaller::token(&server).get(&format!("/domains/{DOMAIN}/checks"));
    for check in ["MTA-STS", "mta-sts"] {
        let found = findings.as_array().expect("a list").iter().find(|one| one["check"] == check);
        assert!(found.is_some_and(|one| one["state"] == "optional"), "{findings:#}");
    }
    for domain in ["foreign.test", "without-certificate.test"] {
        server.cli(&["domain", "add", domain]);
        let shown = server.cli(&["domain", "dns", domain]).stdout;
        assert!(shown.contains(" IN MX ") && !shown.contains("mta-sts."), "{shown}");
    }
}
