//! What the public HTTPS port demands of browsers (HSTS), and of other mail servers (MTA-STS).

use std::process::Command;

use sterna_cluster_tests::host::free_port;
use sterna_cluster_tests::programs::run;
use sterna_cluster_tests::server::{HOST_NAME, Options, TestServer};
use sterna_cluster_tests::{needs, require};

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
