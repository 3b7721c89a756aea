//! DANE: mail goes to a host with TLSA records only if its certificate matches them. Postfix is the host.

use std::net::Ipv4Addr;

use sterna_cluster_tests::host::{free_port, wait_for};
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
    let options = Options {
        name_server: Some(names.address()),
        outbound_port: Some(port),
        // The section [outbound] comes last in the configuration, so this line becomes part of that section.
        settings: "dane = true\n".to_owned(),
        ..Options::default()
    };
    let server = TestServer::start_with(&["ann"], &options);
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
}
