//! DMARC and TLS reports from other mail systems arrive by mail, and `sterna report` prints them as tables.

use sterna_cluster_tests::server::TestServer;

use crate::support::mail;

#[test]
fn received_reports_appear_in_tables() {
    let server = TestServer::start(&["ann"]);
    let send = |text: &str| {
        let mut wire = mail::greet(&server);
        wire.ask("MAIL FROM:<reports@receiver.example>", "250");
        wire.ask("RCPT TO:<Sterna-Reports@example.test>", "250");
        wire.ask("DATA", "354");
        wire.send(format!("Subject: Report Domain: example.test\r\n{text}\r\n.\r\n").as_bytes());
        wire.line().expect("a reply")
    };
    let dmarc = include_str!("../../../gateway/delivery/tests/data/dmarc-report.xml").replace('\n', "\r\n");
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
