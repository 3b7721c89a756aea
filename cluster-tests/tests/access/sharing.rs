//! Mailboxes that several people use: a team's mailbox, and a colleague's mailbox that is accessed through
//! another node.

use sterna_cluster_tests::cluster::TestCluster;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::server::{Service, TestServer, address};
use sterna_cluster_tests::{needs, require};

use crate::clients::curl::curl;
use crate::support::mail;

/// Sends a message as `sender` with the login of `account`. Returns the reply to MAIL or to the message.
fn send_as(server: &TestServer, account: &str, sender: &str) -> String {
    let mut wire = mail::log_in_to_submit(server, account);
    wire.send_line(&format!("MAIL FROM:<{sender}>"));
    let reply = wire.line().expect("a reply");
    if !reply.starts_with("250") {
        return reply;
    }
    wire.ask(&format!("RCPT TO:<{}>", address("bob")), "250");
    wire.ask("DATA", "354");
    wire.send_line(&format!("From: {sender}\r\nSubject: from the team\r\n\r\nHello.\r\n."));
    wire.line().expect("a reply")
}

#[test]
fn team_reads_and_sends_from_its_mailbox() {
    require!(needs::program("curl"));
    let server = TestServer::start(&["ann", "bob"]);
    let team = address("support");
    server.cli(&["account", "add", &team, "--shared"]);
    server.cli(&["account", "share", &team, "--with", &address("ann")]);
    let shares = server.cli(&["account", "shares", &team]);
    assert!(shares.stdout.contains("ann@example.test  lrswipkxte"), "{}", shares.stdout);

    mail::deliver(&server, "support", "help");
    let read = |path: &str, arguments: &[&str]| {
        let url = format!("imaps://localhost:{}/{path}", server.port(Service::Imaps));
        curl(&server, "ann", &[arguments, &[&url]].concat(), "").succeeded().stdout
    };
    let listed = read("", &["--request", "LIST \"\" Shared/*"]);
    assert!(listed.contains("\"Shared/support@example.test/INBOX\""), "{listed}");
    let message = read("Shared%2Fsupport%40example.test%2FINBOX;MAILINDEX=1", &[]);
    assert!(message.contains("Subject: help"), "{message}");

    assert!(send_as(&server, "ann", &team).starts_with("250"));
    assert!(send_as(&server, "bob", &team).starts_with("550"), "bob is not a member of the team");
    assert!(mail::wait_for_messages(&server, "bob", 1)[0].contains("From: support@example.test"));
    let mut ann = mail::log_in(&server, "ann");
    let sent = "STATUS Shared/support@example.test/Sent (MESSAGES UNSEEN)";
    let expected = "* STATUS \"Shared/support@example.test/Sent\" (MESSAGES 1 UNSEEN 0)";
    wait_for("the copy in Sent", || {
        mail::command(&mut ann, sent).contains(&expected.to_owned()).then_some(())
    });

    // The mail program appends its own copy of the sent message. This must not create a duplicate.
    mail::command(&mut ann, "SELECT Shared/support@example.test/Sent");
    let fetched = mail::command(&mut ann, "FETCH 1 BODY.PEEK[HEADER.FIELDS (MESSAGE-ID)]");
    let id = fetched.iter().find(|line| line.starts_with("Message-ID")).expect("a Message-ID");
    let text = format!("{id}\r\n\r\nHello.\r\n");
    let append = format!("APPEND Shared/support@example.test/Sent {{{}+}}\r\n{text}", text.len());
    mail::command(&mut ann, &append);
    assert!(mail::command(&mut ann, sent).contains(&expected.to_owned()));

    server.cli(&["account", "share", &team, "--with", &address("ann"), "--remove"]);
    ann.send_line("t NOOP");
    ann.expect("* BYE The open mailbox is no longer shared");
    let mut ann = mail::log_in(&server, "ann");
    assert!(mail::command(&mut ann, "LIST \"\" Shared/*").is_empty());
    assert!(send_as(&server, "ann", &team).starts_with("550"));
}

#[test]
fn shared_mailbox_is_current_on_every_node() {
    let cluster = TestCluster::start(&["ann", "bob"]);
    let [one, two, three] = &cluster.nodes;
    let mut ann = mail::log_in(one, "ann");
    mail::command(&mut ann, "SETACL INBOX bob lr");
    let mut bob = mail::log_in(two, "bob");
    mail::command(&mut bob, "SELECT \"Other Users/ann@example.test/INBOX\"");
    bob.send_line("t IDLE");
    bob.expect("+ idling");
    mail::deliver(three, "ann", "for both");
    bob.expect("* 1 EXISTS");
    let mut ann = mail::log_in(three, "ann");
    mail::command(&mut ann, "DELETEACL INBOX bob");
    // The client's timeout is far below the interval at which IDLE wakes up by itself.
    bob.expect_after("* BYE The open mailbox is no longer shared");
}
