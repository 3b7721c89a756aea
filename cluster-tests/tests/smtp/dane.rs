//! DANE: mail goes to a host with TLSA records only if its certificate matches them. Postfix is the host.

use std::fs;
use std::net::Ipv4Addr;
use std::path::Path;
use std::process::Command;

use sterna_cluster_tests::certificates::Certificates;
use sterna_cluster_tests::host::{free_port, loopback_address, wait_for};
use sterna_cluster_tests::mail_host::MailHost;
use sterna_cluster_tests::programs::run;
use sterna_cluster_tests::relay_host::RelayHost;
use sterna_cluster_tests::server::{Options, TestServer};
use sterna_cluster_tests::signed_dns::SignedDns;
use sterna_cluster_tests::smtp_sink::Sink;
use sterna_cluster_tests::{certificates, needs, require};

use crate::support::mail;

#[test]
fn mail_goes_only_to_hosts_with_matching_certificate() {
    require!(needs::program("smtp-sink"), needs::postfix(), needs::signed_dns(), needs::program("openssl"));
    let sink_port = free_port();
    let sink = Sink::accepting(Ipv4Addr::LOCALHOST, sink_port);
    let postfix = RelayHost::start_sender(sink_port, sink_port);
    let digest = certificates::digest(postfix.certificate());
    let port = postfix.starttls_port;
    let wrong = "00".repeat(32);
    let names = SignedDns::start(&format!(
        "good.test. 60 MX 10 mx.good.test.\nmx.good.test. 60 A 127.0.0.1\n\
         _{port}._tcp.mx.good.test. 60 TLSA 3 0 1 {digest}\n\
         bad.test. 60 MX 10 mx.bad.test.\nmx.bad.test. 60 A 127.0.0.1\n\
         _{port}._tcp.mx.bad.test. 60 TLSA 3 0 1 {wrong}\n"
    ));
    let options =
        Options { name_server: Some(names.address()), outbound_port: Some(port), ..Options::default() };
    let mut server = TestServer::start_with(&["ann"], &options);
    for domain in ["bad.test", "good.test"] {
        let text = format!("Subject: to {domain}\r\n\r\nHello.\r\n");
        mail::submit(&server, "ann", &[&format!("friend@{domain}")], &text);
    }
    assert!(sink.wait_for(1)[0].contains("Subject: to good.test"));
    wait_for("the trace of the delivery", || {
        let traced = server.cli(&["trace", "--recipient", "friend@good.test", "--json"]).stdout;
        traced.contains("certificate verified by DANE").then_some(())
    });
    let waiting = wait_for("a failed attempt", || {
        let id = mail::queue(&server).pop()?;
        let shown = server.cli(&["queue", "show", &id]).stdout;
        shown.contains("TLS handshake failed").then_some(shown)
    });
    assert!(waiting.contains("friend@bad.test") && sink.messages().len() == 1, "{waiting}");

    // The second address leads to the same name server, but is no loopback address.
    let alone = "\"]\n[outbound]\n";
    let with_other = format!("\", \"0.0.0.0:{}{alone}", names.address().port());
    let turned_off = format!("{alone}dane = false\n");
    for (from, to, subject) in
        [(alone, with_other.as_str(), "not local"), (with_other.as_str(), turned_off.as_str(), "turned off")]
    {
        server.restart_with(from, to);
        mail::submit(&server, "ann", &["friend@bad.test"], &format!("Subject: {subject}\r\n\r\nHello.\r\n"));
        wait_for(subject, || sink.messages().iter().any(|one| one.contains(subject)).then_some(()));
    }
}

/// Makes a certificate with `openssl`, followed by that of the authority in `folder`. It is of X.509 version 1 if it
/// has no extensions.
fn issue(folder: &Path, file: &str, common_name: &str, extensions: &str) -> Certificates {
    let openssl =
        |line: &str| run(Command::new("openssl").current_dir(folder).args(line.split(' '))).succeeded();
    let key = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes";
    if !folder.join("ca.pem").exists() {
        openssl(&format!("req -x509 {key} -keyout ca.key -out ca.pem -subj /CN=Authority"));
    }
    openssl(&format!("req {key} -keyout {file}.key -out request -subj /CN={common_name}"));
    fs::write(folder.join("extensions"), extensions).expect("written");
    let options = if extensions.is_empty() { "" } else { " -extfile extensions" };
    let own = openssl(&format!("x509 -req -in request -CA ca.pem -CAkey ca.key{options}")).stdout;
    let [authority, certificate, key] =
        ["ca.pem", file, &format!("{file}.key")].map(|name| folder.join(name));
    fs::write(&certificate, own + &fs::read_to_string(&authority).expect("read")).expect("written");
    Certificates { authority, certificate, key }
}

#[test]
fn trust_anchor_accepts_common_name_without_dns_names() {
    require!(needs::program("smtp-sink"), needs::postfix(), needs::signed_dns(), needs::program("openssl"));
    let folder = tempfile::tempdir().expect("a folder");
    let (port, sink_port) = (free_port(), free_port());
    let cases = [
        ("plain", "mx.plain.test", "basicConstraints=CA:FALSE", true),
        ("old", "MX.old.test", "", true),
        ("wild", "*.wild.test", "subjectAltName=email:a@wild.test", true),
        ("other", "mx.plain.test", "", false),
        ("both", "mx.both.test", "subjectAltName=DNS:www.both.test", false),
    ];
    let mut zone = String::new();
    let hosts = cases.map(|(name, common_name, extensions, _)| {
        let files = issue(folder.path(), name, common_name, extensions);
        let (address, digest) = (loopback_address(), certificates::digest(&files.authority));
        zone += &format!(
            "{name}.test. 60 MX 10 mx.{name}.test.\nmx.{name}.test. 60 A {address}\n\
             _{port}._tcp.mx.{name}.test. 60 TLSA 2 0 1 {digest}\n"
        );
        MailHost { address, tls: Some(files) }
    });
    let _sink = Sink::accepting(Ipv4Addr::LOCALHOST, sink_port);
    let _postfix = RelayHost::start_hosts(port, &hosts, sink_port);
    let names = SignedDns::start(&zone);
    let settings = "dane = true\n".to_owned();
    let options = Options {
        name_server: Some(names.address()),
        outbound_port: Some(port),
        settings,
        ..Options::default()
    };
    let server = TestServer::start_with(&["ann"], &options);
    for (name, ..) in cases {
        mail::submit(&server, "ann", &[&format!("friend@{name}.test")], "Subject: hello\r\n\r\nHello.\r\n");
    }
    for (name, _, _, is_accepted) in cases {
        let traced = wait_for("the first attempt", || {
            let traced = server.cli(&["trace", "--recipient", &format!("{name}.test"), "--json"]).stdout;
            (traced.contains("\"delivered\"") || traced.contains("\"deferred\"")).then_some(traced)
        });
        let expected = if is_accepted { "certificate verified by DANE" } else { "TLS handshake failed" };
        assert!(traced.contains(expected), "{traced}");
    }
}
