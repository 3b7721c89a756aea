//! Logins with tokens of an identity provider.

use std::process::Command;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde_json::json;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::identity_provider::IdentityProvider;
use sterna_cluster_tests::line_client::LineClient;
use sterna_cluster_tests::programs::{Run, run_with};
use sterna_cluster_tests::server::{Options, Service, TestServer, address};
use sterna_cluster_tests::{needs, require};

const HOUR: i64 = 3600;

/// Logs in with curl.
fn curl(server: &TestServer, service: Service, token: &str, mechanism: &str) -> Run {
    let (scheme, path) = match service {
        Service::Imaps => ("imaps", "/"),
        Service::Pop3s => ("pop3s", "/"),
        _ => ("smtps", "/client.example"),
    };
    let mut command = Command::new("curl");
    command.args(["--silent", "--show-error", "--cacert"]).arg(server.authority());
    command.args(["--user", &format!("{}:", address("ann")), "--oauth2-bearer", token]);
    command.args(["--login-options", &format!("AUTH={mechanism}")]);
    if scheme == "smtps" {
        command.args(["--mail-from", &address("ann"), "--mail-rcpt", &address("ann"), "--upload-file", "-"]);
    }
    command.arg(format!("{scheme}://localhost:{}{path}", server.port(service)));
    run_with(&mut command, format!("From: {}\r\n\r\nHello.\r\n", address("ann")).as_bytes())
}

fn response(token: &str) -> String {
    BASE64_STANDARD.encode(format!("n,,\u{1}auth=Bearer {token}\u{1}\u{1}"))
}

/// Sends a token over IMAP, and returns the tagged response.
pub(crate) fn log_in(server: &TestServer, token: &str) -> String {
    let mut wire = LineClient::connect_tls(server.port(Service::Imaps), server.authority());
    wire.expect("* OK");
    wire.send_line(&format!("t AUTHENTICATE OAUTHBEARER {}", response(token)));
    let line = wire.line().expect("a response");
    let Some(reason) = line.strip_prefix("+ ") else { return line };
    let reason = BASE64_STANDARD.decode(reason).expect("base64");
    assert_eq!(
        serde_json::from_slice::<serde_json::Value>(&reason).expect("JSON")["status"],
        "invalid_token"
    );
    wire.send_line("AQ==");
    wire.line().expect("a response")
}

#[test]
fn tokens_of_identity_provider_log_in() {
    require!(needs::program("openssl"), needs::program("curl"));
    let mut provider = IdentityProvider::create();
    let table = format!(
        "[[login.oidc]]\nissuer = {:?}\nauthority = {:?}\naudience = [\"mail\"]\ndomains = [\"example.test\"]\n",
        provider.issuer(),
        provider.authority()
    );
    let server = TestServer::start_with(&["ann"], &Options { settings: table, ..Options::default() });
    let ann = provider.token(&address("ann"), HOUR);
    assert!(log_in(&server, &ann).contains("UNAVAILABLE"), "an outage must cause a temporary error");
    provider.start();
    wait_for("the keys of the provider", || log_in(&server, &ann).starts_with("t OK").then_some(()));
    provider.stop();

    for service in [Service::Imaps, Service::Pop3s, Service::Submissions] {
        for mechanism in ["OAUTHBEARER", "XOAUTH2"] {
            curl(&server, service, &ann, mechanism).succeeded();
            let denied = curl(&server, service, &provider.token(&address("ann"), -HOUR), mechanism).failed();
            assert!(denied.stderr.contains("denied"), "{}", denied.stderr);
        }
    }
    for claims in [
        json!({"email": address("ann"), "email_verified": true, "azp": "wiki"}),
        json!({"email": address("ann"), "aud": "mail", "email_verified": false}),
        json!({"email": address("bob"), "email_verified": true, "aud": ["mail"]}),
        json!({"name": address("ann"), "aud": "mail"}),
    ] {
        let refused = log_in(&server, &provider.sign(claims.clone(), HOUR));
        assert!(refused.contains("AUTHENTICATIONFAILED"), "{claims}: {refused}");
    }
    let stranger = IdentityProvider::create().token(&address("ann"), HOUR);
    assert!(log_in(&server, &stranger).contains("AUTHENTICATIONFAILED"));

    let mut sieve = LineClient::connect(server.port(Service::ManageSieve));
    sieve.expect_after("OK");
    sieve.send_line("STARTTLS");
    sieve.expect_after("OK");
    let mut sieve = sieve.start_tls(server.authority());
    assert!(sieve.expect_after("OK").iter().any(|line| line.contains("OAUTHBEARER XOAUTH2")));
    for (token, expected) in [("x.y.z", "NO"), (ann.as_str(), "OK")] {
        sieve.send_line(&format!("AUTHENTICATE \"OAUTHBEARER\" \"{}\"", response(token)));
        if expected == "NO" {
            sieve.expect("\"ey");
            sieve.send_line("\"AQ==\"");
        }
        sieve.expect(expected);
    }
}
