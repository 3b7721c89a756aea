//! Python's own mail libraries, and the package imapclient.

use sterna_cluster_tests::programs::{python, run};
use sterna_cluster_tests::server::{PASSWORD, Service, TestServer, address};
use sterna_cluster_tests::{needs, require};

#[test]
fn python_mail_libraries_send_and_read_mail() {
    require!(needs::program("python3"));
    let server = TestServer::start(&["ann", "bob"]);
    let port = |service| server.port(service).to_string();
    let authority = server.authority();

    let mut smtp = python("smtplib_session.py");
    smtp.args([port(Service::Submission), port(Service::Submissions)]).arg(authority);
    run(smtp.args([&address("ann"), PASSWORD, &address("bob")])).succeeded();

    let mut imap = python("imaplib_session.py");
    imap.args([port(Service::Imap), port(Service::Imaps)]).arg(authority);
    run(imap.args([&address("bob"), PASSWORD, "smtplib over STARTTLS"])).succeeded();

    let mut pop3 = python("poplib_session.py");
    pop3.args([port(Service::Pop3), port(Service::Pop3s)]).arg(authority);
    run(pop3.args([&address("bob"), PASSWORD])).succeeded();
}

#[test]
fn imapclient_uses_extensions() {
    require!(needs::python_module("imapclient"));
    let server = TestServer::start(&["ann", "bob"]);
    let mut session = python("imapclient_session.py");
    session.arg(server.port(Service::Imaps).to_string()).arg(server.authority());
    run(session.args([&address("ann"), PASSWORD, &address("bob")])).succeeded();
}
