//! DMARC and TLS reports from other mail systems arrive by mail, and `sterna report` prints them as tables.

use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::server::{Options, TestServer, address};

use super::groups::send;
use crate::support::incoming::own_machine;
use crate::support::mail;
use crate::support::signer::Signer;

#[test]
fn received_reports_appear_in_tables() {
    let server = TestServer::start_with(&["ann"], &own_machine());
    let send = |text: &str| {
        let mut wire = mail::greet(&server);
        wire.ask("MAIL FROM:<reports@receiver.example>", "250");
        wire.ask("RCPT TO:<Sterna-Reports@example.test>", "250");
        wire.ask("DATA", "354");
        wire.send(format!("Subject: Report Domain: example.test\r\n{text}\r\n.\r\n").as_bytes());
        wire.line().expect("a reply")
    };
    let dmarc = include_str!("../../../gateway/delivery/tests/data/dmarc-report.xml").replace('\n', "\r\n");
    let dmarc = dmarc.replace("example.com", "example.test");
    let tls = include_str!("../../../gateway/delivery/tests/data/tls-report.json").replace('\n', "\r\n");
    assert!(send(&format!("Content-Type: text/xml\r\n\r\n{dmarc}")).starts_with("250"));
    assert!(send(&format!("Content-Type: application/tlsrpt+json\r\n\r\n{tls}")).starts_with("250"));
    let reply = send("\r\nHello.");
    assert!(reply.starts_with("554 5.6.0"), "{reply}");

    let shown = server.cli(&["report", "dmarc", "example.test"]).stdout;
    let row = shown.lines().find(|line| line.starts_with("192.0.2.123")).expect("the source");
    assert!(row.contains("130") && row.contains("receiver.example"), "{shown}");
    let shown = server.cli(&["report", "tls"]).stdout;
    let row = shown.lines().find(|line| line.starts_with("certificate-expired")).expect("the result");
    assert!(row.contains("mx1.mail.company-y.example") && row.contains("100"), "{shown}");
}

#[test]
fn whole_reports_count_for_domain_they_name() {
    let server = TestServer::start_with(&[], &own_machine());
    server.cli(&["domain", "add", "b.test"]);
    for (domain, sources) in
        [("B.test", 0..2_300), ("news.b.test", 2_300..2_301), ("foreign.test", 2_301..2_302)]
    {
        let row = |number| {
            format!(
                "<record><row><source_ip>2001:db8::{number}</source_ip><count>1</count></row></record>\r\n"
            )
        };
        let rows: String = sources.map(row).collect();
        let report = format!(
            "\r\n<feedback><report_metadata></report_metadata>\
             <policy_published><domain>{domain}</domain></policy_published>{rows}</feedback>"
        );
        assert!(send(&server, "r@far.test", &address("sterna-reports"), &report).starts_with("250"));
    }
    let shown = |domain: &[&str]| {
        server.cli(&[&["report", "dmarc"][..], domain].concat()).stdout.matches("2001:db8::").count()
    };
    assert_eq!([shown(&["example.test"]), shown(&["b.test"]), shown(&[])], [0, 2_301, 2_302]);
}

#[test]
fn key_for_tls_reports_confirms_only_reports() {
    let names = NameServer::start();
    let settings = "[policy]\nunchecked_networks = []\nunknown_sender_score = 0\n".to_owned();
    let options = Options { name_server: Some(names.address()), settings, ..Options::default() };
    let server = TestServer::start_with(&["ann"], &options);
    let report = Signer::publish(&names, "far.test", "tlsrpt")
        .sign("From", "From: r@far.test\r\n\r\n{\"policies\": []}");
    for recipient in ["sterna-reports", "ann"] {
        let reply = send(&server, "r@far.test", &address(recipient), &report);
        assert!(reply.starts_with("250"), "{reply}");
    }
    assert!(mail::wait_for_messages(&server, "ann", 1)[0].contains("dkim=permerror"));
}

#[test]
fn report_with_same_id_replaces_no_other() {
    let server = TestServer::start_with(&[], &own_machine());
    for (source, count) in [(1, 5_000), (1, 5_000), (2, 1)] {
        let report = format!(
            "\r\n<feedback><report_metadata><org_name>a</org_name><report_id>9</report_id></report_metadata>\
             <record><row><source_ip>192.0.2.{source}</source_ip><count>{count}</count></row></record></feedback>"
        );
        assert!(send(&server, "r@far.test", &address("sterna-reports"), &report).starts_with("250"));
    }
    let shown = server.cli(&["report", "dmarc"]).stdout;
    assert!(shown.contains("5000") && shown.contains("192.0.2.2"), "{shown}");
}

#[test]
fn passing_reports_bring_advice_to_leave_none() {
    let names = NameServer::start();
    names.add_text("_dmarc.example.test", "v=DMARC1; p=none; rua=mailto:sterna-reports@example.test");
    names.add_text("_dmarc.silent.test", "v=DMARC1; p=none");
    let server =
        TestServer::start_with(&[], &Options { name_server: Some(names.address()), ..own_machine() });
    server.cli(&["domain", "add", "silent.test"]);
    for (domain, count, result, is_advised) in [
        ("silent.test", 500, "pass", false),
        ("example.test", 99, "pass", false),
        ("example.test", 101, "pass", true),
        ("example.test", 3, "fail", false),
    ] {
        let report = format!(
            "\r\n<feedback><report_metadata></report_metadata><policy_published><domain>{domain}</domain>\
             </policy_published><record><row><source_ip>192.0.2.1</source_ip><count>{count}</count>\
             <policy_evaluated><dkim>{result}</dkim></policy_evaluated></row></record></feedback>"
        );
        assert!(send(&server, "r@far.test", &address("sterna-reports"), &report).starts_with("250"));
        let shown = server.cli(&["domain", "dns", "example.test"]).stdout;
        assert_eq!(shown.contains("change p=none to p=quarantine"), is_advised, "{count}: {shown}");
        assert!(shown.contains("\"v=DMARC1; p=none;"), "{shown}");
        let findings = ApiCaller::token(&server).get("/domains/example.test/checks").to_string();
        assert_eq!(findings.contains("200 of 200 reported"), is_advised, "{count}: {findings}");
    }
    assert!(
        server
            .cli(&["domain", "dns", "silent.test"])
            .stdout
            .contains("add rua=mailto:sterna-reports@silent.test")
    );
}
