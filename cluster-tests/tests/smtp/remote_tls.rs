//! Delivery to Postfix and Exim when the host's certificate is valid, expired, wrong or missing. The
//! certificate matters only if MTA-STS, DANE or the sender (REQUIRETLS) requires TLS.

use std::fs;
use std::net::Ipv4Addr;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use serde_json::Value;
use sterna_cluster_tests::certificates::{self, Authority, Certificates};
use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::exim::Exim;
use sterna_cluster_tests::host::{free_port, loopback_address, wait_for};
use sterna_cluster_tests::mail_host::MailHost;
use sterna_cluster_tests::policy_host::PolicyHost;
use sterna_cluster_tests::relay_host::RelayHost;
use sterna_cluster_tests::server::{Options, PASSWORD, Service, TestServer, address};
use sterna_cluster_tests::signed_dns::SignedDns;
use sterna_cluster_tests::smtp_sink::Sink;
use sterna_cluster_tests::{needs, require};

use crate::support::mail;

/// Expected results of a delivery, for each kind of host certificate. The three results are: without a
/// policy, with MTA-STS, and with DANE.
const EXPECTED: [(&str, [&str; 3]); 4] = [
    (
        "valid",
        [
            "certificate not verified",
            "certificate verified as MTA-STS requires",
            "certificate verified by DANE",
        ],
    ),
    ("expired", ["certificate not verified", "certificate expired", "invalid peer certificate"]),
    ("wrong", ["certificate not verified", "not valid for name", "invalid peer certificate"]),
    ("missing", ["none: not offered", "offers no STARTTLS", "offers no STARTTLS"]),
];
const POLICIES: [&str; 3] = ["none", "sts", "dane"];

/// Creates a certificate of the given `kind` for the host `names`. Returns `None` for the kind `missing`.
fn certificate(authority: &Authority, folder: &Path, kind: &str, names: &[&str]) -> Option<Certificates> {
    fs::create_dir(folder).expect("a writable folder");
    let files = match kind {
        "valid" => authority.issue(folder, names),
        "expired" => authority.issue_expired(folder, names),
        "wrong" => authority.issue(folder, &["other.test"]),
        _ => return None,
    };
    // The host must also send the CA's certificate, because DANE verifies that certificate.
    let chain = [&files.certificate, &files.authority].map(|path| fs::read(path).expect("just written"));
    fs::write(&files.certificate, chain.concat()).expect("our own file");
    Some(files)
}

/// Waits for the first delivery attempt to `recipient`. Returns its TLS state, or its error.
fn result(server: &TestServer, recipient: &str) -> String {
    wait_for(&format!("an attempt for {recipient}"), || {
        let found = server.cli(&["trace", "--json", "--recipient", recipient]).stdout;
        let found: Value = serde_json::from_str(&found).expect("JSON");
        let message = if found.is_array() { &found[0] } else { &found };
        let steps = message["steps"].as_array()?;
        let step = steps
            .iter()
            .find(|step| ["delivered", "deferred", "failed"].iter().any(|end| step["step"] == *end))?;
        let detail = if step["step"] == "delivered" { "tls" } else { "reply" };
        step["details"][detail].as_str().map(ToOwned::to_owned)
    })
}

#[test]
fn certificates_of_remote_hosts_count_where_policies_require_them() {
    require!(
        needs::program("smtp-sink"),
        needs::postfix(),
        needs::exim(),
        needs::signed_dns(),
        needs::program("openssl")
    );
    let authority = Authority::default();
    let folder = tempfile::tempdir().expect("a temporary folder");
    // Exim runs as a different user, which must be able to read the files.
    fs::set_permissions(folder.path(), fs::Permissions::from_mode(0o755)).expect("our own folder");
    let port = free_port();
    let policy_address = loopback_address();
    let mut records = String::new();
    let mut hosts = Vec::new();
    let mut policy_hosts = Vec::new();
    let mut policy = "version: STSv1\nmode: enforce\nmax_age: 86400\n".to_owned();
    for program in ["postfix", "exim"] {
        let mut group = Vec::new();
        for (kind, _) in EXPECTED {
            let address = loopback_address();
            let names = POLICIES.map(|policy| format!("mx.{policy}-{kind}-{program}.test"));
            let path = folder.path().join(format!("{kind}-{program}"));
            let tls = certificate(&authority, &path, kind, &names.each_ref().map(String::as_str));
            for name in &names {
                let domain = name.trim_start_matches("mx.");
                records += &format!("{domain}. 60 MX 10 {name}.\n{name}. 60 A {address}\n");
            }
            let sts = &names[1];
            let dane = &names[2];
            let domain = sts.trim_start_matches("mx.");
            records += &format!(
                "_mta-sts.{domain}. 60 TXT \"v=STSv1; id=1\"\nmta-sts.{domain}. 60 A {policy_address}\n"
            );
            records += &format!("_{port}._tcp.{dane}. 60 TLSA 2 0 1 DIGEST\n");
            policy += &format!("mx: {sts}\n");
            policy_hosts.push(format!("mta-sts.{domain}"));
            group.push(MailHost { address, tls });
        }
        hosts.push(group);
    }
    let policy_names: Vec<&str> = policy_hosts.iter().map(String::as_str).collect();
    let files = authority.issue(folder.path(), &policy_names);
    let _policy_host = PolicyHost::start(policy_address, &files, &policy);
    let names = SignedDns::start(&records.replace("DIGEST", &certificates::digest(&files.authority)));
    let sink_port = free_port();
    let sink = Sink::accepting(Ipv4Addr::LOCALHOST, sink_port);
    let _postfix = RelayHost::start_hosts(port, &hosts[0], sink_port);
    let _exim = Exim::start_hosts(port, &hosts[1], sink_port);
    let options = Options {
        name_server: Some(names.address()),
        outbound_port: Some(port),
        settings: "dane = true\n".to_owned(),
        environment: vec![("SSL_CERT_FILE", files.authority.to_str().expect("UTF-8").to_owned().leak())],
        ..Options::default()
    };
    let server = TestServer::start_with(&["ann"], &options);
    let cases = || {
        ["postfix", "exim"].into_iter().flat_map(|program| {
            EXPECTED.into_iter().flat_map(move |(kind, expected)| {
                let recipient = move |policy: &str| format!("friend@{policy}-{kind}-{program}.test");
                POLICIES.into_iter().map(recipient).zip(expected)
            })
        })
    };
    for (recipient, _) in cases() {
        mail::submit(&server, "ann", &[&recipient], &format!("Subject: {recipient}\r\n\r\nHello.\r\n"));
    }
    let wrong: Vec<_> = cases()
        .map(|(recipient, expected)| (result(&server, &recipient), recipient, expected))
        .filter(|(result, _, expected)| !result.contains(expected))
        .collect();
    assert!(wrong.is_empty(), "{wrong:#?}");
    // Without a policy all mail arrives. With a policy only mail to hosts with a valid certificate arrives.
    assert_eq!(sink.wait_for(12).len(), 12);
}

#[test]
fn required_tls_is_kept_by_dane_and_relay_hosts() {
    require!(needs::signed_dns(), needs::program("openssl"));
    let unsigned = NameServer::start();
    unsigned.add_address("relayed.test", Ipv4Addr::LOCALHOST);
    let options = Options { name_server: Some(unsigned.address()), ..Options::default() };
    let remote = TestServer::start_with(&["ann"], &options);
    remote.cli(&["domain", "add", "far.test"]);
    remote.cli(&["alias", "add", "friend@far.test", &address("ann")]);
    let mx = remote.port(Service::Mx);
    let submission = remote.port(Service::Submission);
    let names = SignedDns::start(&format!(
        "far.test. 60 MX 10 mx.far.test.\nmx.far.test. 60 A 127.0.0.1\nmx.example.test. 60 A 127.0.0.1\n\
         _{mx}._tcp.mx.far.test. 60 TLSA 3 0 1 {}\nplain.test. 60 A 127.0.0.1\n",
        certificates::digest(remote.certificate()),
    ));
    let folder = tempfile::tempdir().expect("a temporary folder");
    let password = folder.path().join("password");
    fs::write(&password, PASSWORD).expect("a writable folder");
    let settings = format!(
        "dane = true\n[[outbound.route]]\ndomain = \"relayed.test\"\nhost = \"mx.example.test\"\nport = {submission}\n\
         login = \"{}\"\npassword_file = {password:?}\nauthority = {:?}\n",
        address("ann"),
        remote.authority(),
    );
    let options = Options {
        name_server: Some(names.address()),
        outbound_port: Some(mx),
        settings,
        ..Options::default()
    };
    let server = TestServer::start_with(&["ann"], &options);
    let send = |recipient: &str| {
        let text = format!("Subject: to {recipient}\r\n\r\nHello.\r\n");
        mail::submit_with(&server, "ann", "REQUIRETLS", &[recipient], &text);
        result(&server, recipient)
    };
    let far = send("friend@far.test");
    assert!(far.contains("certificate verified by DANE"), "{far}");
    let plain = send("friend@plain.test");
    assert!(plain.contains("the sender requires TLS"), "{plain}");
    // The relay host itself looks up the domain's mail servers, and requires TLS from them.
    let sent = send("friend@relayed.test");
    assert!(sent.contains("certificate verified"), "{sent}");
    let relayed = result(&remote, "friend@relayed.test");
    assert!(relayed.contains("requires TLS"), "{relayed}");
}
