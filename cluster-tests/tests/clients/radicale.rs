//! Radicale: calendars and contacts, with logins that Sterna checks.

use std::process::Command;

use sterna_cluster_tests::programs::run;
use sterna_cluster_tests::server::{PASSWORD, TestServer, address};
use sterna_cluster_tests::webmail::WebProgram;
use sterna_cluster_tests::{needs, require};

const EVENT: &str = "BEGIN:VCALENDAR\r\nVERSION:2.0\r\nPRODID:test\r\nBEGIN:VEVENT\r\nUID:1\r\nDTSTAMP:20260101T000000Z\r\n\
                     DTSTART:20260102T100000Z\r\nSUMMARY:Lunch\r\nEND:VEVENT\r\nEND:VCALENDAR\r\n";

#[test]
fn radicale_checks_passwords_by_imap() {
    require!(needs::python_module("radicale"), needs::program("curl"));
    let server = TestServer::start(&["ann", "bob"]);
    let radicale = WebProgram::radicale(&server);
    let request = |login: &str, password: &str, arguments: &[&str], path: &str| {
        let mut command = Command::new("curl");
        command.args(["--silent", "--show-error", "--write-out", "%{http_code}", "--user"]);
        command.arg(format!("{login}:{password}")).args(arguments).arg(radicale.url() + path);
        run(&mut command).succeeded().stdout
    };
    let ann = address("ann");
    let collections =
        request(&ann, PASSWORD, &["--request", "PROPFIND", "--header", "Depth: 1"], &format!("{ann}/"));
    assert!(collections.contains("Calendar") && collections.ends_with("207"), "{collections}");
    let event = format!("{ann}/calendar/1.ics");
    assert_eq!(request(&ann, PASSWORD, &["--request", "PUT", "--data-binary", EVENT], &event), "201");
    // A login name in different letter case leads to the same account and the same calendar.
    assert!(request("Ann@Example.TEST", PASSWORD, &[], &event).contains("SUMMARY:Lunch"));
    assert!(request(&address("bob"), PASSWORD, &[], &event).ends_with("403"));
    assert!(request(&ann, "wrong password", &[], &event).ends_with("401"));
}
