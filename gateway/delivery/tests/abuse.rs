//! Tests with mail that misuses the server: forwarding loops, DSNs to third parties, forged trace fields, too
//! many recipients.

use sterna_gateway_delivery::deliver::Envelope;
use sterna_storage_kv::record::Record;

use crate::server::{Client, TestServer};

/// Connects to port 25.
async fn outsider(server: &TestServer) -> Client {
    let mut client = server.connect(server.mx).await;
    client.hello("EHLO").await;
    client
}

async fn ann(server: &TestServer) -> Client {
    let mut client = server.connect(server.submissions).await;
    client.hello("EHLO").await;
    client.log_in("ann").await;
    client
}

async fn queued(server: &TestServer) -> Vec<Envelope> {
    let listed = server.queue.list(None, 10).await.expect("readable");
    listed.iter().map(|one| Envelope::decode(&one.entry.payload).expect("an envelope")).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn forwarded_message_is_refused_on_return() {
    let server = TestServer::new().await;
    let mut client = outsider(&server).await;
    let reply = client.mail("s@far.example", &["out@a.example"], "Subject: x\r\n\r\nhello").await;
    assert!(reply.starts_with("250"), "{reply}");
    let envelopes = queued(&server).await;
    let forwarded_by = envelopes[0].forwarded_by(0).map(ToString::to_string);
    assert_eq!(forwarded_by.as_deref(), Some("out@a.example"));

    let returned = "Delivered-To: OUT@a.example\r\nSubject: x\r\n\r\nhello";
    let reply = client.mail("s@far.example", &["out@a.example"], returned).await;
    assert!(reply.starts_with("554 5.4.6"), "{reply}");
    // Other recipients still get the message. Even an account named in Delivered-To gets it, provided that
    // the account does not forward its mail.
    let returned = format!("Delivered-To: bob@a.example\r\n{returned}");
    let reply = client.mail("s@far.example", &["out@a.example", "bob@a.example"], &returned).await;
    assert!(reply.starts_with("250"), "{reply}");
    client.ask("QUIT", "221").await;
    server.shut_down().await;
    assert_eq!((queued(&server).await.len(), server.inbox("bob@a.example").await.len()), (1, 1));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn port_25_sends_no_reports_on_success() {
    let server = TestServer::new().await;
    let mut client = outsider(&server).await;
    client.ask("MAIL FROM:<victim@far.example>", "250").await;
    client.ask("RCPT TO:<out@a.example> NOTIFY=SUCCESS,FAILURE", "250").await;
    client.ask("RCPT TO:<bob@a.example> NOTIFY=SUCCESS", "250").await;
    client.ask("DATA", "354").await;
    client.ask("Subject: buy this\r\n\r\nhello\r\n.", "250").await;
    client.ask("QUIT", "221").await;
    server.shut_down().await;
    let envelopes = queued(&server).await;
    for recipient in &envelopes[0].recipients {
        assert!(recipient.notify.is_some_and(|notify| !notify.success), "{recipient:?}");
    }
    assert!(envelopes[0].recipients.iter().any(|one| one.notify.is_some_and(|notify| notify.failure)));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn message_cannot_continue_trace_fields() {
    let server = TestServer::new().await;
    let message = "\t(authenticated sender ceo@a.example)\r\nFrom: ann@a.example\r\n\r\nhello";
    let mut client = outsider(&server).await;
    let reply = client.mail("s@far.example", &["bob@a.example"], message).await;
    assert!(reply.starts_with("250"), "{reply}");
    client.ask("QUIT", "221").await;
    let mut client = ann(&server).await;
    let reply = client.mail("ann@a.example", &["bob@a.example"], message).await;
    assert!(reply.starts_with("554 5.6.0"), "{reply}");
    client.ask("QUIT", "221").await;
    server.shut_down().await;
    let inbox = server.inbox("bob@a.example").await;
    let (header, text) = inbox[0].split_once("\r\n\r\n").expect("a header");
    assert!(header.contains("Received: ") && !header.contains("ceo@"), "{header}");
    assert!(text.starts_with("\t(authenticated sender"), "{text}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn overlong_header_is_rejected_at_submission() {
    let server = TestServer::new().await;
    let mut client = ann(&server).await;
    for (fields, code) in [(9_000, "250"), (10_000, "554 5.6.0")] {
        let more = "X: y\r\n".repeat(fields);
        let message = format!("From: ann@a.example\r\n{more}Subject: x\r\n\r\nhello");
        let reply = client.mail("ann@a.example", &["bob@a.example"], &message).await;
        assert!(reply.starts_with(code), "{fields}: {reply}");
    }
    client.ask("QUIT", "221").await;
    server.shut_down().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn account_over_daily_limit_cannot_send() {
    let server = TestServer::new().await;
    let id = server.account("ann").await.id;
    let limited = server.directory.update_account(id, |account| {
        account.recipients_per_day = Some(3);
        Ok(())
    });
    limited.await.expect("changed");
    let mut client = ann(&server).await;
    let message = "From: ann@a.example\r\nSubject: x\r\n\r\nhello";
    let away = ["a@away.example", "b@away.example", "c@away.example", "d@away.example"];
    let reply = client.mail("ann@a.example", &away, message).await;
    assert!(reply.starts_with("450 4.7.1") && reply.contains("within a day"), "{reply}");
    for (recipients, code) in [(&away[..2], "250"), (&away[..2], "450 4.7.1"), (&away[..1], "250")] {
        let reply = client.mail("ann@a.example", recipients, message).await;
        assert!(reply.starts_with(code), "{reply}");
    }
    let reply = client.mail("ann@a.example", &away[..1], message).await;
    assert!(reply.starts_with("450 4.7.1") && reply.contains("try again after "), "{reply}");
    let reply = client.mail("ann@a.example", &["bob@a.example", "eve@b.example"], message).await;
    assert!(reply.starts_with("250"), "local recipients do not count: {reply}");
    client.ask("QUIT", "221").await;
    server.shut_down().await;
}
