//! More connections than the system has file descriptors for.

use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::many_connections::{Batch, ManyConnections};
use sterna_cluster_tests::process::Process;
use sterna_cluster_tests::server::{Options, Service, TestServer};

use crate::support::mail;

#[test]
fn connection_flood_leaves_descriptors_for_stores() {
    let options = Options { open_files: Some((200, 600)), ..Options::default() };
    let server = TestServer::start_with(&["ann"], &options);
    let process = Process(server.pid());
    assert!(server.log().contains("the limit of open files allows fewer connections"), "no warning");
    // Half of the 600 descriptors are available for connections. Two connections are opened before the flood.
    let mut early = mail::greet(&server);
    let mut reader = mail::log_in(&server, "ann");
    let mut crowd = ManyConnections::default();
    crowd.join(server.port(Service::Imap), Batch { count: 500, sources: 0..10 }, true, &[]);
    crowd.join(server.port(Service::Mx), Batch { count: 500, sources: 0..10 }, true, &[]);
    let served = crowd.greeted_with("* OK") + crowd.greeted_with("220");
    let refused = crowd.greeted_with("* BYE [UNAVAILABLE]") + crowd.greeted_with("421 4.3.2");
    // More clients can be greeted than the connection limit allows at once. At the limit, the server makes
    // room for a new client by evicting an idle connection from a source that has more connections open.
    assert!(served >= 298 && served + refused == 1000, "{served} served, {refused} refused");
    assert!(process.descriptors() < 600);
    // The open connections exceed the server's initial soft limit of 200 descriptors, and mail can still be
    // delivered and read.
    for number in 0..20 {
        early.ask("MAIL FROM:<a@elsewhere.test>", "250");
        early.ask("RCPT TO:<ann@example.test>", "250");
        early.ask("DATA", "354");
        early.ask(&format!("Subject: {number}\r\n\r\nHello.\r\n."), "250");
    }
    let status = mail::command(&mut reader, "STATUS INBOX (MESSAGES)");
    assert!(status[0].ends_with("(MESSAGES 20)"), "{status:?}");
    assert!(server.is_ready(), "the health check must answer despite the connection limit");
    drop(crowd);
    wait_for("the server to accept connections again", || {
        let mut wire = sterna_cluster_tests::line_client::LineClient::connect(server.port(Service::Mx));
        wire.line().is_some_and(|greeting| greeting.starts_with("220")).then_some(())
    });
    assert_eq!(mail::count(&server, "ann"), 20);
}
