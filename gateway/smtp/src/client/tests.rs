//! Client sessions as transcripts: server lines and the client's expected output.

use bytes::BytesMut;
use proptest::prelude::*;
use sterna_storage_types::Secret;

use super::*;

fn config(tls: TlsUse, lmtp: bool) -> ClientConfig {
    ClientConfig { helo_name: "us.example".into(), lmtp, tls, login: None }
}

fn request(recipients: &[&str]) -> OutgoingTransaction {
    let recipient = |address: &&str| OutgoingRecipient {
        address: address.parse().expect("valid"),
        notify: Some(super::super::codec::parameter::Notify::NEVER),
        original: Some("rfc822;x".into()),
    };
    OutgoingTransaction {
        sender: Some("a@us.example".parse().expect("valid")),
        size_octets: 12,
        envelope_id: Some("id".into()),
        recipients: recipients.iter().map(recipient).collect(),
        ..OutgoingTransaction::default()
    }
}

/// Feeds the server's lines one by one; returns what the client sent, the results, and the error, if any.
fn play(
    mut client: Client,
    mut requests: Vec<OutgoingTransaction>,
    server: &[&str],
) -> (String, Vec<Vec<u16>>, Option<ClientError>) {
    let mut sent = Vec::new();
    let mut outcomes = Vec::new();
    let mut input = BytesMut::new();
    let mut lines = server.iter();
    loop {
        let step = client.handle(&mut input);
        sent.extend(client.take_output());
        match step {
            Ok(Step::NeedMore) => match lines.next() {
                Some(line) => input.extend_from_slice(format!("{line}\r\n").as_bytes()),
                None => return (String::from_utf8(sent).expect("text"), outcomes, None),
            },
            Ok(Step::StartTls) => {
                sent.extend(b"[TLS]\r\n");
                client.tls_started();
            }
            Ok(Step::Ready) if requests.is_empty() => client.quit(),
            Ok(Step::Ready) => client.begin(requests.remove(0)),
            Ok(Step::SendBody) => {
                client.encode_body(b".a\r\n", &mut sent);
                client.end_body(&mut sent);
            }
            Ok(Step::Done(outcome)) => outcomes.push(outcome.recipients.iter().map(code).collect()),
            Ok(Step::Closed) => return (String::from_utf8(sent).expect("text"), outcomes, None),
            Err(error) => return (String::from_utf8(sent).expect("text"), outcomes, Some(error)),
        }
    }
}

fn code(outcome: &RecipientReply) -> u16 {
    match outcome {
        RecipientReply::Accepted(reply)
        | RecipientReply::Refused(reply)
        | RecipientReply::Deferred(reply) => reply.code,
    }
}

#[test]
fn client_without_pipelining_waits_for_each_reply() {
    let client = Client::open(config(TlsUse::IfOffered, false), false);
    let server = [
        "220 hi",
        "502 what?",
        "250 hi",
        "250 ok",
        "250 ok",
        "550 5.1.1 no",
        "354 go",
        "250 taken",
        "250 reset",
        "451 later",
        "221 bye",
    ];
    let requests = vec![request(&["b@x.org", "c@x.org"]), request(&["b@x.org"])];
    let (sent, outcomes, error) = play(client, requests, &server);
    assert_eq!(
        sent,
        "EHLO us.example\r\nHELO us.example\r\nMAIL FROM:<a@us.example>\r\nRCPT TO:<b@x.org>\r\n\
         RCPT TO:<c@x.org>\r\nDATA\r\n..a\r\n.\r\nRSET\r\nMAIL FROM:<a@us.example>\r\nQUIT\r\n"
    );
    assert_eq!((outcomes, error), (vec![vec![250, 550], vec![451]], None));
}

#[test]
fn client_pipelines_commands_after_starttls() {
    let client = Client::open(config(TlsUse::Required, false), false);
    let server = [
        "220 hi",
        "250-x",
        "250 STARTTLS",
        "220 go",
        "250-x",
        "250-PIPELINING",
        "250-SIZE 100",
        "250 DSN",
        "250 ok",
        "250 ok",
        "354 go",
        "250 taken",
        "250 reset",
        "550 no",
        "503 no",
        "503 no",
        "221 bye",
    ];
    let (sent, outcomes, error) = play(client, vec![request(&["b@x.org"]), request(&["b@x.org"])], &server);
    let transaction = "MAIL FROM:<a@us.example> SIZE=12 ENVID=id\r\nRCPT TO:<b@x.org> NOTIFY=NEVER ORCPT=rfc822;x\r\nDATA\r\n";
    assert_eq!(
        sent,
        format!(
            "EHLO us.example\r\nSTARTTLS\r\n[TLS]\r\nEHLO us.example\r\n{transaction}..a\r\n.\r\n\
             RSET\r\n{transaction}QUIT\r\n"
        )
    );
    assert_eq!((outcomes, error), (vec![vec![250], vec![550]], None));
}

#[test]
fn client_sends_empty_message_without_accepted_recipients() {
    let client = Client::open(config(TlsUse::Never, false), false);
    let server =
        ["220 hi", "250-x", "250 PIPELINING", "250 ok", "450 later", "354 go", "554 nobody", "221 bye"];
    let (sent, outcomes, _) = play(client, vec![request(&["b@x.org"])], &server);
    assert!(sent.ends_with("DATA\r\n.\r\nQUIT\r\n"), "{sent}");
    assert_eq!(outcomes, [[450]]);
}

#[test]
fn lmtp_client_reads_reply_per_recipient() {
    let client = Client::open(config(TlsUse::Never, true), false);
    let server = [
        "220 hi",
        "250-x",
        "250 PIPELINING",
        "250 ok",
        "250 ok",
        "550 no",
        "250 ok",
        "354 go",
        "250 one",
        "452 three",
        "221 bye",
    ];
    let (sent, outcomes, _) = play(client, vec![request(&["b@x.org", "c@x.org", "d@x.org"])], &server);
    assert!(sent.starts_with("LHLO us.example\r\n"));
    assert_eq!(outcomes, [[250, 550, 452]]);
}

#[test]
fn client_closes_on_missing_tls_or_421() {
    let open = |tls| Client::open(config(tls, false), false);
    let (_, _, error) = play(open(TlsUse::Required), vec![], &["220 hi", "250 x"]);
    assert_eq!(error, Some(ClientError::NoTls));
    let (_, _, error) = play(open(TlsUse::Never), vec![], &["554 go away"]);
    assert!(matches!(error, Some(ClientError::Refused(_))));
    let (_, _, error) =
        play(open(TlsUse::Never), vec![request(&["b@x.org"])], &["220 hi", "250 x", "421 busy"]);
    assert!(matches!(error, Some(ClientError::Closing(_))));
    let (sent, _, error) =
        play(open(TlsUse::IfOffered), vec![], &["220 hi", "250-x", "250 STARTTLS", "454 no", "221 bye"]);
    assert_eq!((sent.as_str(), error), ("EHLO us.example\r\nSTARTTLS\r\nQUIT\r\n", None));
}

#[test]
fn client_logs_in_by_plain_or_login() {
    let log_in = |password: &str, server: &[&str]| {
        let login = ClientCredentials { login: "us".into(), password: Secret::new(password.to_owned()) };
        let config = ClientConfig { login: Some(login), ..config(TlsUse::Never, false) };
        let (sent, _, error) = play(Client::open(config, false), vec![], server);
        (sent.replace("EHLO us.example\r\n", ""), error)
    };
    let plain = "AUTH PLAIN AHVzAHdvcmQ=\r\n";
    let done = format!("{plain}QUIT\r\n");
    let both = ["220 hi", "250-x", "250 AUTH LOGIN PLAIN", "235 2.7.0 in", "221 bye"];
    assert_eq!(log_in("word", &both), (done.clone(), None));
    let old = ["220 hi", "250-x", "250 AUTH=PLAIN", "235 in", "221 bye"];
    assert_eq!(log_in("word", &old), (done, None));
    let named = ["220 hi", "250-x", "250 AUTH LOGIN", "334 VXNlcm5hbWU6", "334 UGFzc3dvcmQ6", "235 in"];
    assert_eq!(log_in("word", &named).0, "AUTH LOGIN\r\ndXM=\r\nd29yZA==\r\nQUIT\r\n");
    // A command line has at most 512 octets, so the response is sent in a line of its own.
    let long = ["220 hi", "250-x", "250 AUTH PLAIN", "334 ", "235 in"];
    let (sent, _) = log_in(&"x".repeat(400), &long);
    assert!(sent.starts_with("AUTH PLAIN\r\nAHVzAHh4") && sent.ends_with("eHg=\r\nQUIT\r\n"), "{sent}");
    for refusal in ["535 5.7.8 wrong", "454 4.7.0 later", "334 more?"] {
        let (sent, error) = log_in("word", &["220 hi", "250-x", "250 AUTH PLAIN", refusal]);
        assert_eq!(sent, plain);
        assert!(matches!(error, Some(ClientError::LoginRefused(_))), "{error:?}");
    }
    for server in [["220 hi", "250 AUTH GSSAPI", ""], ["220 hi", "502 what?", "250 hi"]] {
        assert_eq!(log_in("word", &server).1, Some(ClientError::LoginNotOffered));
    }
}

proptest! {
    #[test]
    fn arbitrary_server_replies_never_panic(
        codes in proptest::collection::vec((200u16..600, "[ -]x?"), 0..30), pipelining: bool, lmtp: bool,
    ) {
        let mut server = vec!["220 x".to_owned(), "250-x".to_owned()];
        server.push(if pipelining { "250 PIPELINING".into() } else { "250 HELP".into() });
        server.extend(codes.iter().map(|(code, rest)| format!("{code}{rest}")));
        let lines: Vec<&str> = server.iter().map(String::as_str).collect();
        let client = Client::open(config(TlsUse::IfOffered, lmtp), false);
        play(client, vec![request(&["b@x.org", "c@x.org"]), request(&["b@x.org"])], &lines);
    }
}
