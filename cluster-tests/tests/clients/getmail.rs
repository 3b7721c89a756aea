//! getmail6 over IMAP and POP3: fetches each message once, and deletes it on the server if asked to.

use std::fs;
use std::process::Command;

use sterna_cluster_tests::programs::run;
use sterna_cluster_tests::server::{PASSWORD, Service, TestServer, address};
use sterna_cluster_tests::{needs, require};

use crate::support::mail;

#[test]
fn getmail_collects_mail_over_imap_and_pop3() {
    require!(needs::program("getmail"));
    let server = TestServer::start(&["ann"]);
    let folder = tempfile::tempdir().expect("a temporary folder");
    let taken = folder.path().join("taken");
    let get = |retriever: &str, service, delete: bool| {
        let settings = format!(
            "[retriever]\ntype = {retriever}\nserver = localhost\nport = {}\nusername = {}\npassword = {PASSWORD}\n\
             ca_certs = {}\n[destination]\ntype = MDA_external\nallow_root_commands = true\npath = /usr/bin/tee\n\
             arguments = (\"--append\", {taken:?})\n[options]\nread_all = false\ndelete = {delete}\n",
            server.port(service),
            address("ann"),
            server.authority().display(),
        );
        fs::write(folder.path().join("getmailrc"), settings).expect("a writable folder");
        run(Command::new("getmail").arg("--getmaildir").arg(folder.path())).succeeded();
        fs::read_to_string(&taken).expect("getmail wrote it").matches("\nSubject: ").count()
    };
    mail::deliver(&server, "ann", "first");
    assert_eq!(get("SimpleIMAPSSLRetriever", Service::Imaps, false), 1);
    assert_eq!(get("SimpleIMAPSSLRetriever", Service::Imaps, false), 1, "the message was fetched twice");
    mail::deliver(&server, "ann", "second");
    assert_eq!(get("SimpleIMAPSSLRetriever", Service::Imaps, true), 2);
    assert_eq!(mail::count(&server, "ann"), 0);
    mail::deliver(&server, "ann", "third");
    assert_eq!(get("SimplePOP3SSLRetriever", Service::Pop3s, true), 3);
    assert_eq!(mail::count(&server, "ann"), 0);
}
