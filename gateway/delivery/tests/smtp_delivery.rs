//! Tests of the inbound roles over real sockets, including mailboxes and the queue.

use sterna_gateway_delivery::deliver::Envelope;
use sterna_gateway_delivery::deliver::envelope::{DeliveryTarget, RecipientState};
use sterna_storage_bodies::VerifyOptions;
use sterna_storage_directory::Account;
use sterna_storage_kv::record::Record;

use crate::server::TestServer;

const MESSAGE: &str = "From: Ann <ann@a.example>\r\nTo: x\r\nSubject: hi\r\n\r\n..a line\r\nlast";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn single_recipient_mail_is_stored_before_reply() {
    let server = TestServer::new().await;
    let mut client = server.connect(server.mx).await;
    client.hello("EHLO").await;
    let reply = client.mail("s@far.example", &["BOB@a.example"], MESSAGE).await;
    let id = reply.strip_prefix("250 2.0.0 OK, queued as ").expect("the queue id");
    assert_eq!(id.len(), 16);

    let inbox = server.inbox("bob@a.example").await;
    let [message] = inbox.as_slice() else { panic!("expected 1 message, got {}", inbox.len()) };
    let head = "Return-Path: <s@far.example>\r\nDelivered-To: BOB@a.example\r\n\
                Received: from client.example ([127.0.0.1])\r\n\tby mail.a.example with ESMTP id ";
    assert!(message.starts_with(&format!("{head}{id}\r\n\tfor <BOB@a.example>;")), "{message}");
    assert!(message.ends_with("Subject: hi\r\n\r\n.a line\r\nlast\r\n"), "{message}");
    assert_eq!(server.queue.counts().await.expect("readable").entries, 0);

    client.ask("QUIT", "221").await;
    assert_eq!(client.reply().await, "");
    server.shut_down().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn recipient_over_quota_is_rejected() {
    let server = TestServer::new().await;
    let bob = server.account("bob@a.example").await.id;
    let limited = server.directory.update_account(bob, |account| {
        account.quota_octets = Some(100);
        Ok(())
    });
    limited.await.expect("changed");
    let mut client = server.connect(server.mx).await;
    client.hello("EHLO").await;
    let reply = client.mail("s@far.example", &["bob@a.example"], MESSAGE).await;
    assert!(reply.starts_with("250 2.0.0"), "an accepted message may exceed the quota: {reply}");
    for told in ["", " SIZE=1"] {
        client.ask(&format!("MAIL FROM:<s@far.example>{told}"), "250").await;
        client.ask("RCPT TO:<bob@a.example>", "452 4.2.2").await;
        client.ask("RSET", "250").await;
    }
    server.shut_down().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn message_for_many_is_stored_once_each() {
    let server = TestServer::new().await;
    let mut client = server.connect(server.mx).await;
    client.hello("EHLO").await;
    let reply = client.mail("", &["all@a.example", "ann@a.example", "Postmaster"], MESSAGE).await;
    assert!(reply.starts_with("250 2.0.0"), "{reply}");
    client.ask("QUIT", "221").await;
    server.shut_down().await;
    for account in ["ann@a.example", "bob@a.example", "eve@b.example"] {
        let inbox = server.inbox(account).await;
        assert_eq!(inbox.len(), 1, "{account}");
        assert!(inbox[0].starts_with("Return-Path: <>\r\nDelivered-To: all@a.example\r\n"), "{}", inbox[0]);
    }
    assert_eq!(server.queue.counts().await.expect("readable").entries, 0, "the queue is empty");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn recipients_of_one_domain_share_one_body() {
    let server = TestServer::new().await;
    let mut client = server.connect(server.mx).await;
    client.hello("EHLO").await;
    // The small body is stored with the metadata, the large one as an object of its own.
    for octets in [1_000, 700_000] {
        let text = "0123456789abcdef\r\n".repeat(octets / 18);
        let to = ["eve@b.example", "ann@a.example", "zoe@b.example", "bob@a.example"];
        let reply = client.mail("s@far.example", &to, &format!("{MESSAGE}\r\n{text}")).await;
        assert!(reply.starts_with("250 2.0.0"), "{reply}");
    }
    client.ask("QUIT", "221").await;
    server.shut_down().await;
    for account in ["ann@a.example", "bob@a.example", "eve@b.example", "zoe@b.example"] {
        assert_eq!(server.inbox(account).await.len(), 2, "{account}");
    }
    let verified = server.bodies.verify(VerifyOptions { read_bodies: true }, |_| ()).await.expect("walks");
    assert_eq!((verified.bodies, verified.problems), (4, vec![]), "two bodies for each message");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn port_25_rejects_relaying_and_unknown_recipients() {
    let server = TestServer::new().await;
    let mut client = server.connect(server.mx).await;
    client.hello("EHLO").await;
    client.ask("AUTH PLAIN AGFubgBh", "502").await;
    for sender in ["", "ann@a.example", "postmaster@a.example", "x@away.example"] {
        client.ask(&format!("MAIL FROM:<{sender}>"), "250").await;
        for denied in [
            "x@away.example",
            "x@[127.0.0.1]",
            "@a.example:x@away.example",
            "\"x@a.example\"@away.example",
            "x%away.example@away.example",
            "a.example!x@away.example",
            "x@mail.a.example",
        ] {
            client.ask(&format!("RCPT TO:<{denied}>"), "550 5.7.1").await;
        }
        for unknown in ["nobody@a.example", "x%away.example@a.example", "\"x@away.example\"@a.example"] {
            client.ask(&format!("RCPT TO:<{unknown}>"), "550 5.1.1").await;
        }
        client.ask("RCPT TO:<full@a.example>", "250").await;
        client.ask("RSET", "250").await;
    }
    client.ask("MAIL FROM:<> SIZE=11", "250").await;
    client.ask("RCPT TO:<full@a.example>", "452 4.2.2").await;
    for role in ["abuse@b.example", "postmaster@mail.a.example", "MAILER-DAEMON@MAIL.a.example"] {
        client.ask(&format!("RCPT TO:<{role}>"), "250").await;
    }
    client.ask("QUIT", "221").await;
    server.shut_down().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn looping_message_is_rejected() {
    let server = TestServer::new().await;
    let mut client = server.connect(server.mx).await;
    client.hello("EHLO").await;
    let circles = format!("{}\r\ntext", "Received: from x\r\n".repeat(101));
    let reply = client.mail("s@far.example", &["ann@a.example"], &circles).await;
    assert!(reply.starts_with("554 5.4.6"), "{reply}");
    assert!(server.inbox("ann@a.example").await.is_empty());
    client.ask("QUIT", "221").await;
    server.shut_down().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn submission_rejects_foreign_sender_addresses() {
    let server = TestServer::new().await;
    let mut client = server.connect(server.submission).await;
    client.hello("EHLO").await;
    client.ask("MAIL FROM:<ann@a.example>", "530 5.7.0 STARTTLS").await;
    let mut client = server.start_tls(client).await;
    client.ask("MAIL FROM:<ann@a.example>", "503 5.5.1").await;
    client.ask("EHLO client.example", "250").await;
    client.log_in("bob@a.example").await;
    client.ask("MAIL FROM:<bob@a.example>", "250").await;
    client.ask("QUIT", "221").await;
    let mut client = server.connect(server.submissions).await;
    client.hello("EHLO").await;
    client.ask("MAIL FROM:<ann@a.example>", "530 5.7.0 Auth").await;
    client.log_in("ann@a.example").await;
    for wrong in ["bob@a.example", "ann@b.example", "ann@away.example", "ann@[127.0.0.1]"] {
        client.ask(&format!("MAIL FROM:<{wrong}>"), "550 5.7.1").await;
    }
    let forged = MESSAGE.replace("ann@a.example", "bob@a.example");
    let reply = client.mail("ann@a.example", &["bob@a.example"], &forged).await;
    assert!(reply.starts_with("550 5.7.1"), "{reply}");
    let redirected = format!("Resent-From: ann@a.example\r\n{forged}");
    let reply = client.mail("ann@a.example", &["bob@a.example"], &redirected).await;
    assert!(reply.starts_with("250"), "{reply}");
    let reply = client.mail("ann@a.example", &["bob@a.example"], &redirected.replace("ann@", "bob@")).await;
    assert!(reply.starts_with("550 5.7.1"), "{reply}");
    let without = MESSAGE.replace("From:", "X-From:");
    let reply = client.mail("", &["bob@a.example"], &without).await;
    assert!(reply.starts_with("554 5.6.0"), "{reply}");
    let reply = client.mail("", &["bob@a.example"], MESSAGE).await;
    assert!(reply.starts_with("250"), "{reply}");
    client.ask("MAIL FROM:<ann@a.example>", "250").await;
    client.ask("RCPT TO:<nobody@a.example>", "550 5.1.1").await;
    client.ask("QUIT", "221").await;
    server.shut_down().await;
    assert_eq!(server.inbox("bob@a.example").await.len(), 2);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn revoked_account_cannot_submit_mail() {
    let server = TestServer::new().await;
    let ann = server.account("ann@a.example").await.id;
    let change = async |apply: fn(&mut Account)| {
        let apply = |account: &mut Account| {
            apply(account);
            Ok(())
        };
        server.directory.update_account(ann, apply).await.expect("changed");
    };
    let revocations: [fn(&mut Account); 2] = [|ann| ann.enabled = false, |ann| ann.password_hash = None];
    for revoke in revocations {
        change(|ann| ann.enabled = true).await;
        let mut client = server.connect(server.submissions).await;
        client.hello("EHLO").await;
        client.log_in("ann@a.example").await;
        change(|ann| ann.name.push_str(" what concerns no login ends nothing")).await;
        let reply = client.mail("ann@a.example", &["bob@a.example"], MESSAGE).await;
        assert!(reply.starts_with("250 2.0.0"), "{reply}");
        change(revoke).await;
        client.ask("MAIL FROM:<ann@a.example>", "421 4.7.0").await;
        assert_eq!(client.reply().await, "", "the connection is closed");
    }
    server.shut_down().await;
    assert_eq!(server.inbox("bob@a.example").await.len(), 2);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn submitted_mail_is_completed_signed_and_queued() {
    let server = TestServer::new().await;
    let mut client = server.connect(server.submissions).await;
    client.hello("EHLO").await;
    client.log_in("ann").await;
    let message = "From: ann@a.example\nBcc: secret@a.example\nSubject: bare LF\n\ntext";
    let to = ["bob@a.example", "x@away.example", "out@a.example"];
    let reply = client.mail("ann@a.example", &to, message).await;
    assert!(reply.starts_with("250 2.0.0"), "{reply}");
    client.ask("QUIT", "221").await;
    server.shut_down().await;

    let inbox = server.inbox("bob@a.example").await;
    let message = &inbox[0];
    for expected in
        ["\r\nMessage-ID: <", "\r\nDate: ", "\r\nDKIM-Signature: ", "with ESMTPSA id", "\r\n\r\ntext\r\n"]
    {
        assert!(message.contains(expected), "{expected:?} in {message}");
    }
    assert!(!message.contains("secret") && !message.contains("127.0.0.1"), "{message}");
    assert_eq!(message.matches('\n').count(), message.matches("\r\n").count());

    let listed = server.queue.list(None, 10).await.expect("readable");
    let [entry] = listed.as_slice() else { panic!("expected 1 entry, got {}", listed.len()) };
    assert!(!entry.claimed, "the worker can claim the entry");
    let envelope = Envelope::decode(&entry.entry.payload).expect("an envelope");
    let states: Vec<(String, bool)> = envelope
        .recipients
        .iter()
        .map(|one| (one.address.to_string(), one.state == RecipientState::Delivered))
        .collect();
    let expected = [("bob@a.example", true), ("x@away.example", false), ("far@away.example", false)];
    assert_eq!(states, expected.map(|(address, done)| (address.to_owned(), done)));
    assert!(matches!(envelope.recipients[1].target, DeliveryTarget::Remote));
    let body = server.bodies.open_body(entry.entry.body).await.expect("a body");
    let body = body.read_all(0..body.len()).await.expect("readable");
    assert!(
        !body.starts_with(b"Received") && envelope.added_header.starts_with("Received: by mail.a.example")
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn dkim_signature_names_domain_of_from_address() {
    let server = TestServer::new().await;
    let alias = "other.example".parse().expect("valid");
    let domain = "a.example".parse().expect("valid");
    server.directory.create_alias_domain(&alias, &domain).await.expect("an alias");
    let mut client = server.connect(server.submissions).await;
    client.hello("EHLO").await;
    client.log_in("ann").await;
    for from in ["ann@a.example", "ann@Other.Example", "ann@a.example"] {
        let reply = client.mail(from, &["bob@a.example"], &MESSAGE.replace("ann@a.example", from)).await;
        assert!(reply.starts_with("250 2.0.0"), "{reply}");
    }
    client.ask("QUIT", "221").await;
    server.shut_down().await;
    let signed = |message: &String| message.split("; d=").nth(1)?.split(';').next().map(str::to_owned);
    let signers: Vec<_> = server.inbox("bob@a.example").await.iter().map(signed).collect();
    assert_eq!(signers, ["a.example", "other.example", "a.example"].map(|name| Some(name.to_owned())));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn long_lines_of_submitted_mail_are_reencoded() {
    let server = TestServer::new().await;
    let mut client = server.connect(server.submissions).await;
    client.hello("EHLO").await;
    client.log_in("ann").await;
    let html = format!("<p>{}</p>", "word ".repeat(800));
    let message = format!("From: ann@a.example\r\nContent-Type: text/html\r\n\r\n{html}\r\nshort");
    let reply = client.mail("ann@a.example", &["bob@a.example"], &message).await;
    assert!(reply.starts_with("250 2.0.0"), "{reply}");
    client.ask("QUIT", "221").await;
    server.shut_down().await;
    let inbox = server.inbox("bob@a.example").await;
    assert!(inbox[0].lines().all(|line| line.len() <= 998), "{}", inbox[0]);
    assert!(inbox[0].contains("Content-Transfer-Encoding: quoted-printable\r\n"), "{}", inbox[0]);
    assert!(inbox[0].replace("=\r\n", "").ends_with(&format!("\r\n\r\n{html}\r\nshort\r\n")), "{}", inbox[0]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn lmtp_server_replies_per_recipient() {
    let server = TestServer::new().await;
    let mut client = server.connect(server.lmtp).await;
    client.hello("LHLO").await;
    let first = client.mail("s@far.example", &["ann@a.example", "eve@b.example"], MESSAGE).await;
    assert!(first.starts_with("250 2.1.5 <ann@a.example> OK"), "{first}");
    let second = client.reply().await;
    assert!(second.starts_with("250 2.1.5 <eve@b.example> OK"), "{second}");
    client.ask("QUIT", "221").await;
    server.shut_down().await;
    assert_eq!(server.inbox("eve@b.example").await.len(), 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn interrupted_transaction_stores_nothing() {
    let server = TestServer::new().await;
    let script = [
        "EHLO x\r\n",
        "MAIL FROM:<s@far.example>\r\n",
        "RCPT TO:<ann@a.example>\r\n",
        "DATA\r\n",
        "Subject: x\r\n\r\nhalf a mess",
        "age\r\n.",
        "\r",
    ];
    for cut in 0..=script.len() {
        let mut client = server.connect(server.mx).await;
        client.send(&script[..cut].concat()).await;
    }
    server.shut_down().await;
    assert!(server.inbox("ann@a.example").await.is_empty());
    assert_eq!(server.queue.counts().await.expect("readable").entries, 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn drain_lets_current_message_finish() {
    let server = TestServer::new().await;
    let mut idle = server.connect(server.mx).await;
    idle.hello("EHLO").await;
    let mut busy = server.connect(server.mx).await;
    busy.hello("EHLO").await;
    busy.ask("MAIL FROM:<s@far.example>", "250").await;
    busy.ask("RCPT TO:<ann@a.example>", "250").await;
    let drain = server.drain.clone();
    let ending = tokio::spawn(async move { drain.shut_down(crate::server::TIMEOUT).await });
    assert!(idle.reply().await.starts_with("421 4.3.2"));
    assert_eq!(idle.reply().await, "");
    busy.ask("DATA", "354").await;
    busy.send(&format!("{MESSAGE}\r\n.\r\n")).await;
    assert!(busy.reply().await.starts_with("250 2.0.0"));
    assert!(busy.reply().await.starts_with("421 4.3.2"));
    assert!(ending.await.expect("no panic"), "all sessions ended before the timeout");
    assert_eq!(server.inbox("ann@a.example").await.len(), 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn message_over_memory_budget_returns_452() {
    let server = TestServer::with_budget(256 * 1024).await;
    let mut client = server.connect(server.mx).await;
    client.hello("EHLO").await;
    let large = format!("Subject: x\r\n\r\n{}", "0123456789\r\n".repeat(100_000));
    let reply = client.mail("s@far.example", &["ann@a.example"], &large).await;
    assert!(reply.starts_with("452 4.3.1"), "{reply}");
    let reply = client.mail("s@far.example", &["ann@a.example"], MESSAGE).await;
    assert!(reply.starts_with("250"), "{reply}");
    client.ask("MAIL FROM:<> SIZE=99999999", "552 5.3.4").await;
    client.ask("QUIT", "221").await;
    server.shut_down().await;
}

/// A footer takes seven times the size of the text, and one request may use 10 MiB of this budget.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn footer_beyond_memory_budget_returns_552() {
    let server = TestServer::with_budget(16 << 20).await;
    let name = "a.example".parse().expect("a name");
    let changed = server.directory.update_domain(&name, |domain| {
        domain.footer = Some("Regards".to_owned());
        Ok(())
    });
    changed.await.expect("changed");
    let mut client = server.connect(server.submissions).await;
    client.hello("EHLO").await;
    client.log_in("ann@a.example").await;
    let large = format!("{MESSAGE}{}", "\r\n0123456789".repeat(150_000));
    for (to, message, expected) in [
        ("x@away.example", large.as_str(), "552 5.3.4"),
        ("x@away.example", MESSAGE, "250"),
        // Mail within the domain gets no footer.
        ("bob@a.example", large.as_str(), "250"),
    ] {
        let reply = client.mail("ann@a.example", &[to], message).await;
        assert!(reply.starts_with(expected), "{to}: {reply}");
    }
    client.ask("QUIT", "221").await;
    server.shut_down().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn failed_handshake_withdraws_starttls_offer() {
    let server = TestServer::new().await;
    let offers_tls = async |port| {
        let mut client = server.connect(port).await;
        client.reply().await;
        client.send("EHLO client.example\r\n").await;
        let offers = client.reply_lines().await;
        assert!(offers[0].starts_with("250"), "{offers:?}");
        (offers.iter().any(|line| line.ends_with("STARTTLS")), client)
    };
    let (is_offered, mut client) = offers_tls(server.mx).await;
    assert!(is_offered);
    client.ask("STARTTLS", "220").await;
    client.send("this is no handshake\r\n").await;
    let refused = async {
        loop {
            if let (false, client) = offers_tls(server.mx).await {
                break client;
            }
        }
    };
    let mut client = tokio::time::timeout(crate::server::TIMEOUT, refused).await.expect("no timeout");
    client.ask("STARTTLS", "502").await;
    let reply = client.mail("s@far.example", &["ann@a.example"], MESSAGE).await;
    assert!(reply.starts_with("250"), "{reply}");
    assert!(offers_tls(server.submission).await.0, "the submission port still offers TLS");
    server.shut_down().await;
}
