//! Tests the built-in spam filter: what it learns from, and whom that affects.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::jmap_client::JmapClient;
use sterna_cluster_tests::programs::run_with;
use sterna_cluster_tests::server::{DOMAIN, Options, PASSWORD, TestServer, address};
use sterna_cluster_tests::store_clock::pass_days;
use sterna_cluster_tests::worst_cases::delivery::log_in;

use crate::support::mail;
use crate::support::spam::{
    CHECKED, OFFERS, OFFICE, STRANGER, await_reason, body, fill, fill_enough, send, status, text,
};

pub(super) fn start(names: &NameServer, accounts: &[&str]) -> TestServer {
    names.add_text("signed.test", "v=spf1 ip4:127.0.0.1 -all");
    let options =
        Options { name_server: Some(names.address()), settings: CHECKED.into(), ..Options::default() };
    TestServer::start_with(accounts, &options)
}

pub(super) fn await_status(server: &TestServer, account: &str, expected: &Value) {
    let caller = ApiCaller::token(server);
    let expected = expected.as_object().expect("fields");
    wait_for(&format!("{expected:?}"), || {
        let status = caller.get(&format!("/accounts/{}/spam", address(account)));
        expected.iter().all(|(name, value)| status[name] == *value).then_some(())
    });
}

pub(super) fn imap(server: &TestServer, account: &str, commands: &[&str]) {
    let mut wire = mail::log_in(server, account);
    for command in commands {
        mail::command(&mut wire, command);
    }
}

/// Returns the details of `accepted` as a recipient sees them, and all that it sees of the trace.
fn trace_as(server: &TestServer, login: &str, id: &str) -> (Value, String) {
    let caller = ApiCaller::log_in(server, login);
    wait_for("the trace", || {
        let (_, trace) = caller.call("GET", &format!("/trace/{id}"), &Value::Null);
        let step = |name: &str| trace["steps"].as_array()?.iter().find(|step| step["step"] == name);
        step("filed")?;
        Some((step("accepted")?["details"].clone(), trace.to_string()))
    })
}

#[test]
fn trace_shows_each_recipient_its_own_verdict() {
    let names = NameServer::start();
    let server = start(&names, &["dan"]);
    let (dan, fay) = (address("dan"), "fay@other.test");
    server.cli(&["domain", "add", "other.test"]);
    let mut add = server.command(&["account", "add", fay, "--password-stdin"]);
    run_with(&mut add, format!("{PASSWORD}\n").as_bytes()).succeeded();
    server.cli(&["domain", "set", DOMAIN, "--rule", "junk header Subject: offer"]);
    server.cli(&["spam", "block", &dan, "shop.test"]);
    for (from, subject, reason) in
        [("a@shop.test", "news", "blocked-sender"), (STRANGER, "offer", "header-rule-1")]
    {
        for recipients in [[dan.as_str(), fay], [fay, dan.as_str()]] {
            let mut wire = mail::greet(&server);
            wire.ask(&format!("MAIL FROM:<{from}>"), "250");
            for recipient in recipients {
                wire.ask(&format!("RCPT TO:<{recipient}>"), "250");
            }
            wire.ask("DATA", "354");
            wire.send(format!("From: {from}\r\nSubject: {subject}\r\n\r\nHello.\r\n.\r\n").as_bytes());
            let reply = wire.expect("250");
            let id = reply.rsplit(' ').next().expect("an id");
            let (arrival, all) = trace_as(&server, fay, id);
            assert!(arrival["verdict"] == "accept" && !all.contains(reason) && !all.contains(&dan), "{all}");
            let (arrival, all) = trace_as(&server, &dan, id);
            assert!(arrival["verdict"] == "junk" && arrival["reason"] == reason, "{all}");
        }
    }
}

#[test]
fn blocked_senders_apply_to_submitted_mail() {
    let names = NameServer::start();
    let server = start(&names, &["dan", "eve", "fay"]);
    server.cli(&["spam", "block", &address("dan"), &address("eve")]);
    mail::submit(&server, "eve", &[&address("dan"), &address("fay")], "Subject: x\r\n\r\nHello.\r\n");
    let copy = mail::wait_for_messages(&server, "fay", 1).concat();
    assert!(!copy.contains("X-Spam"), "{copy}");
    mail::wait_for_empty_queue(&server);
    let status = mail::command(&mut mail::log_in(&server, "dan"), "STATUS Junk (MESSAGES)").concat();
    assert!(status.contains("MESSAGES 1") && mail::count(&server, "dan") == 0, "{status}");
}

#[test]
fn blocked_sender_is_recognized_behind_encoded_name() {
    let names = NameServer::start();
    let server = start(&names, &["ann"]);
    server.cli(&["spam", "block", &address("ann"), "a@shop.test"]);
    let authors = [
        "=?utf-8?q?J=C3=BCrgen?= <a@shop.test>",
        "=?utf-8?q?M=C3=BCller,_Hans?= <a@shop.test>",
        "a@shop.test (=?utf-8?b?5byg5LiJ?=)",
        "a@shop.test, a@shop.test",
    ];
    for author in authors {
        let mut wire = mail::greet(&server);
        wire.ask("MAIL FROM:<bounces@shop.test>", "250");
        wire.ask(&format!("RCPT TO:<{}>", address("ann")), "250");
        wire.ask("DATA", "354");
        wire.ask(&format!("From: {author}\r\nSubject: x\r\n\r\nHello.\r\n."), "250");
        assert_eq!(mail::count(&server, "ann"), 0, "{author}");
    }
    let status = mail::command(&mut mail::log_in(&server, "ann"), "STATUS Junk (MESSAGES)").concat();
    assert!(status.contains("MESSAGES 4"), "{status}");
}

#[test]
fn submitted_results_give_no_bad_name() {
    let names = NameServer::start();
    let server = start(&names, &["ann"]);
    let eve = "eve@other.test";
    server.cli(&["domain", "add", "other.test"]);
    let mut add = server.command(&["account", "add", eve, "--password-stdin"]);
    run_with(&mut add, format!("{PASSWORD}\n").as_bytes()).succeeded();
    for number in 0..2 {
        let mut wire = log_in(&server, eve).expect("a login");
        wire.ask(&format!("MAIL FROM:<{eve}>"), "250");
        wire.ask(&format!("RCPT TO:<{}>", address("ann")), "250");
        wire.ask("DATA", "354");
        let forged = "Authentication-Results: mx.far.test; dmarc=pass header.from=signed.test";
        let fields = format!("{forged}\r\nResent-From: {eve}\r\nFrom: boss@signed.test");
        wire.ask(&format!("{fields}\r\n\r\n{}\r\n.", text(OFFERS, number)), "250");
    }
    // Real junk of another address shows when the node has learned from these moves.
    for number in 2..4 {
        send(&server, "spammer@signed.test", &["ann"], &format!("\r\n{}", text(OFFERS, number)));
    }
    mail::wait_for_messages(&server, "ann", 4);
    imap(&server, "ann", &["SELECT INBOX", "MOVE 1:4 Junk"]);
    await_status(&server, "ann", &json!({ "junk": 4 }));
    await_reason(&server, "spammer@signed.test", "ann", &body(OFFICE), "junk-address");
    let filed = send(&server, "boss@signed.test", &["ann"], &body(OFFICE)).filed(&server, "ann");
    assert!(!filed.is_junk && !filed.status.contains("junk-"), "{filed:?}");
}

#[test]
fn moves_teach_and_moves_back_unteach() {
    let names = NameServer::start();
    let server = start(&names, &["ann", "bob"]);
    fill(&server, "ann", "INBOX", OFFERS, 49);
    fill(&server, "ann", "INBOX", OFFICE, 220);
    imap(&server, "ann", &["SELECT INBOX", "MOVE 1:49 Junk"]);
    await_status(&server, "ann", &json!({ "junk": 49, "good": 220, "classifying": false }));
    assert!(!send(&server, STRANGER, &["ann"], &body(OFFERS)).filed(&server, "ann").is_junk);

    let jmap = JmapClient::log_in(&server, "ann").expect("logged in");
    let found = jmap.call("Email/query", json!({ "filter": { "notKeyword": "$seen" } })).expect("listed");
    let junk = jmap.call("Mailbox/query", json!({ "filter": { "role": "junk" } })).expect("listed");
    let [email, junk] = [found, junk].map(|found| found["ids"][0].as_str().expect("an id").to_owned());
    jmap.call("Email/set", json!({ "update": { email: { "mailboxIds": { junk: true } } } })).expect("moved");
    await_status(&server, "ann", &json!({ "junk": 50, "classifying": true }));
    assert!(await_reason(&server, STRANGER, "ann", &body(OFFERS), "classifier=5.0").is_junk);
    assert!(!send(&server, STRANGER, &["ann"], &body(OFFICE)).filed(&server, "ann").is_junk);

    let both = send(&server, STRANGER, &["ann", "bob"], &body(OFFERS));
    assert_eq!(["ann", "bob"].map(|account| both.filed(&server, account).is_junk), [true, false]);
    let trace = wait_for("the trace", || {
        let output = server.command(&["trace", &both.queue_id]).output().expect("runs");
        Some(String::from_utf8_lossy(&output.stdout).into_owned())
            .filter(|trace| trace.contains("judged as junk") && trace.contains("accepted"))
    });
    let features = trace.lines().find(|line| line.contains("features: ")).expect("features");
    assert!(
        trace.contains("classifier=5.0") && OFFERS.split(' ').any(|word| features.contains(word)),
        "{trace}"
    );
    let (arrival, all) = trace_as(&server, &address("bob"), &both.queue_id);
    assert!(
        arrival["verdict"] == "accept" && !all.contains("features") && !all.contains("classifier"),
        "{all}"
    );
    let (arrival, all) = trace_as(&server, &address("ann"), &both.queue_id);
    assert!(arrival["verdict"] == "junk" && arrival["features"].is_string(), "{all}");
    let explained =
        server.cli(&["spam", "explain", &address("ann"), "--mailbox", "Junk", "--uid", "51"]).stdout;
    assert_eq!(explained.matches("classifier=5.0").count(), 2, "now and on arrival: {explained}");
    let file = server.data().join("message.eml");
    std::fs::write(&file, "Subject: x\n\nagenda minutes casino\n").expect("written");
    let explained =
        server.cli(&["spam", "explain", &address("ann"), &file.to_string_lossy(), "--json"]).stdout;
    let explained: Value = serde_json::from_str(&explained).expect("JSON");
    let features = explained["features"].as_array().expect("a list");
    let weight =
        |word: &str| features.iter().find(|one| one["name"] == word).and_then(|one| one["weight"].as_f64());
    assert!(
        explained["junk"] == false
            && weight("casino") > Some(0.0)
            && weight("agenda").is_some_and(|it| it < 0.0),
        "{explained}"
    );

    imap(&server, "ann", &["SELECT Junk", "MOVE 1:49 Archive"]);
    await_status(&server, "ann", &json!({ "junk": 1, "good": 269, "classifying": false }));
    assert!(!await_reason(&server, STRANGER, "ann", &body(OFFERS), "Status: No").is_junk);
}

#[test]
fn contacts_replies_and_lists_come_before_content() {
    let names = NameServer::start();
    let server = start(&names, &["ann"]);
    let ann = address("ann");
    fill_enough(&server, "ann", OFFICE, OFFERS);
    let old = "To: old@signed.test\r\n\r\nHello.";
    imap(&server, "ann", &[&format!("APPEND Sent {{{}+}}\r\n{old}", old.len())]);
    assert!(server.cli(&["spam", "learn", &ann]).stdout.contains("yes"));
    let written = "Message-ID: <question@ann.test>\r\n\r\nHello again.\r\n";
    mail::submit(&server, "ann", &["friend@signed.test", "friend@unsigned.test"], written);
    server.cli(&["spam", "allow", &ann, "Shop@signed.test", "unsigned.test", "gone@signed.test"]);
    server.cli(&["spam", "block", &ann, "*@bore.test"]);
    server.cli(&["spam", "unlist", &ann, "gone@signed.test"]);
    let own = ApiCaller::log_in(&server, &ann);
    let path = format!("/accounts/{ann}/senders");
    assert_eq!(
        own.get(&path),
        json!({ "allowed": ["shop@signed.test", "unsigned.test"], "blocked": ["bore.test"] })
    );
    assert_eq!(own.call("PATCH", &path, &json!({ "block": ["no domain"] })).0, 400);
    await_status(&server, "ann", &json!({ "sent": 2 }));

    let offer = body(OFFERS);
    for (from, rest, reason, is_junk) in [
        ("friend@signed.test", &offer, "known-sender", false),
        ("old@signed.test", &offer, "known-sender", false),
        ("shop@signed.test", &offer, "allowed-sender", false),
        (STRANGER, &format!("In-Reply-To: <question@ann.test>\r\n{offer}"), "reply", false),
        (STRANGER, &format!("In-Reply-To: <other@ann.test>\r\n{offer}"), "classifier", true),
        ("friend@unsigned.test", &offer, "classifier", true),
        ("gone@signed.test", &offer, "classifier", true),
        ("news@mail.bore.test", &body(OFFICE), "blocked-sender", true),
    ] {
        assert_eq!(await_reason(&server, from, "ann", rest, reason).is_junk, is_junk, "{from} {reason}");
    }
    // The filter does not learn its own verdicts.
    server.cli(&["spam", "learn", &ann]);
    assert_eq!(status(&server, &ann)["junk"], 50);
}

#[test]
fn reputation_follows_what_the_user_did() {
    let names = NameServer::start();
    let server = start(&names, &["ann"]);
    // The reputation must not reach a sender through forgeries of its address.
    names.add_text("forged.test", "v=spf1 ?all");
    for from in ["news@signed.test", "news@signed.test", "bank@forged.test", "bank@forged.test"] {
        assert!(!send(&server, from, &["ann"], &body(OFFICE)).filed(&server, "ann").is_junk);
    }
    imap(&server, "ann", &["SELECT INBOX", "MOVE 1:4 Junk"]);
    assert!(await_reason(&server, "news@signed.test", "ann", &body(OFFICE), "junk-address=5.0").is_junk);
    assert!(!await_reason(&server, "bank@forged.test", "ann", &body(OFFICE), "junk-network=1.0").is_junk);
    imap(&server, "ann", &["SELECT Junk", "MOVE 1 INBOX"]);
    assert!(!await_reason(&server, "news@signed.test", "ann", &body(OFFICE), "good-address").is_junk);
}

#[test]
fn one_user_cannot_poison_the_domain() {
    let names = NameServer::start();
    let mut server = start(&names, &["ann", "bob", "eve", "new"]);
    fill(&server, "eve", "Archive", OFFERS, 200);
    fill(&server, "eve", "INBOX", OFFICE, 700);
    imap(&server, "eve", &["SELECT INBOX", "MOVE 1:* Junk"]);
    await_status(&server, "eve", &json!({ "junk": 500 }));
    server.cli(&["spam", "learn", &address("eve")]);
    assert_eq!(status(&server, DOMAIN)["classifying"], false);
    ["ann", "bob"].into_iter().for_each(|account| fill_enough(&server, account, OFFICE, OFFERS));
    server.cli(&["spam", "learn"]);
    let learned = status(&server, DOMAIN);
    assert_eq!((&learned["accounts"], &learned["classifying"]), (&json!(3), &json!(true)), "{learned}");

    server.cli(&["cluster", "key", "rotate"]);
    server.stop();
    server.run();
    assert!(await_reason(&server, STRANGER, "new", &body(OFFERS), "classifier").is_junk);
    assert!(!send(&server, STRANGER, &["new"], &body(OFFICE)).filed(&server, "new").is_junk);

    ["bob", "eve"]
        .into_iter()
        .for_each(|account| drop(server.cli(&["spam", "forget", "--yes", &address(account)])));
    assert!(!await_reason(&server, STRANGER, "new", &body(OFFERS), "Status: No").is_junk);
}

#[test]
fn language_of_junk_is_no_sign_of_junk() {
    let names = NameServer::start();
    let server = start(&names, &["ann"]);
    let offers = "您好，我们公司 如果您有需要， 请与我们联系。 谢谢您的支持。 代开发票";
    fill_enough(&server, "ann", "meeting agenda minutes budget review draft thanks tomorrow", offers);
    server.cli(&["spam", "learn", &address("ann")]);
    assert!(await_reason(&server, STRANGER, "ann", &body(offers), "classifier=5.0").is_junk);
    let letter = "\r\n您好，我们公司下周开会，议程稍后寄出。如果您有需要，请与我们联系。谢谢您的支持。";
    assert!(!send(&server, STRANGER, &["ann"], letter).filed(&server, "ann").is_junk);
}

#[test]
fn hidden_text_and_padding_do_not_save_junk() {
    let names = NameServer::start();
    let server = start(&names, &["ann"]);
    // A new domain would hold the last message, which has more parts than are searched for executables.
    server.cli(&["domain", "set", DOMAIN, "--no-hold-executables"]);
    fill_enough(&server, "ann", OFFICE, OFFERS);
    server.cli(&["spam", "learn", &address("ann")]);
    let offer = text(OFFERS, 1000);
    let hidden = format!("{}\r\n", text(OFFICE, 1000)).repeat(100);
    let parts = "--b\r\nContent-Type: image/png\r\n\r\n\r\n".repeat(30_000);
    for rest in [
        format!("Content-Type: text/html\r\n\r\n<div style=\"font-size:0\">{hidden}</div>{offer}"),
        format!("Content-Type: text/html\r\n\r\n<div title='>' hidden>{hidden}</div>{offer}"),
        format!("Content-Type: text/html\r\n\r\n<div style='mso-hide:all'>{hidden}</div>{offer}"),
        format!("Content-Type: multipart/mixed; boundary=b\r\n\r\n--b\r\n\r\n{offer}\r\n{parts}--b--"),
    ] {
        assert!(send(&server, STRANGER, &["ann"], &rest).filed(&server, "ann").is_junk);
    }
}

#[test]
fn explanation_hides_senders_of_colleagues() {
    use base64::Engine as _;
    let names = NameServer::start();
    let server = start(&names, &["ann", "bob", "eve"]);
    send(&server, "lawyer@signed.test", &["ann", "bob"], &body(OFFICE));
    for account in ["ann", "bob"] {
        mail::wait_for_messages(&server, account, 1);
    }
    server.cli(&["spam", "learn", DOMAIN]);
    let eve = ApiCaller::log_in(&server, &address("eve"));
    let own = format!("/accounts/{}", address("eve"));
    let made_up =
        "Authentication-Results: mx; dmarc=pass header.from=signed.test\r\nFrom: lawyer@signed.test\r\n\r\nx";
    let request = json!({ "message_base64": base64::engine::general_purpose::STANDARD.encode(made_up) });
    let tells = |reply: Value| reply["reasons"].to_string().contains("good-address-for-others");
    let explain = format!("{own}/spam/explain");
    wait_for("the reputation", || {
        tells(ApiCaller::token(&server).ok("POST", &explain, &request)).then_some(())
    });
    assert!(!tells(eve.ok("POST", &explain, &request)));

    imap(&server, "eve", &[&format!("APPEND INBOX {{{}+}}\r\n{made_up}", made_up.len())]);
    send(&server, "lawyer@signed.test", &["eve"], &body(OFFICE)).filed(&server, "eve");
    let mailboxes = eve.get(&format!("{own}/mailboxes"));
    let inbox = mailboxes["items"].as_array().expect("a list").iter().find(|one| one["name"] == "INBOX");
    let inbox = &inbox.expect("INBOX")["id"];
    let stored = |uid: u32| tells(eve.get(&format!("{own}/mailboxes/{inbox}/messages/{uid}/spam")));
    assert_eq!([stored(1), stored(2)], [false, true]);
}

#[test]
fn greek_padding_hides_no_junk() {
    let server = TestServer::start(&["ann"]);
    let message = |from: &str, words: &str| {
        format!(
            "From: {from}\r\nSubject: hello\r\nContent-Type: text/plain; charset=utf-8\r\n\r\n{words}\r\n"
        )
    };
    // Only the header tells the classes apart.
    for (mailbox, from, count) in
        [("INBOX", "Colleague <colleague@office", 200), ("Junk", "Prize Desk <winner@casino", 50)]
    {
        let literal = |number: u64| {
            let one = message(&format!("{from}{number}.test>"), &text(OFFICE, number));
            format!(" (\\Seen) {{{}+}}\r\n{one}", one.len())
        };
        let literals: String = (0..count).map(literal).collect();
        mail::command(&mut mail::log_in(&server, "ann"), &format!("APPEND {mailbox}{literals}"));
    }
    let ann = address("ann");
    server.cli(&["spam", "learn", &ann]);
    let is_junk = |from: &str, padding: &str| {
        let words = format!("{padding} {} {padding}", text(OFFICE, 1000));
        let body = json!({ "message_base64": STANDARD.encode(message(from, &words)) });
        let explained = ApiCaller::token(&server).ok("POST", &format!("/accounts/{ann}/spam/explain"), &body);
        explained["margin"].as_f64().expect("a model") > 0.0
    };
    for padding in [String::new(), "Καλημέρα σας, στέλνουμε τα πρακτικά της συνάντησης. ".repeat(40)]
    {
        let found = ["Prize Desk <winner@casino99.test>", "Colleague <colleague@office999.test>"]
            .map(|from| is_junk(from, &padding));
        assert_eq!(found, [true, false], "{padding}");
    }
}

#[test]
fn examples_of_deleted_mail_expire() {
    let settings = "[metadata]\nengine = \"local\"\n".to_owned();
    let mut server = TestServer::start_with(&["ann"], &Options { settings, ..Options::default() });
    let ann = address("ann");
    fill(&server, "ann", "INBOX", OFFICE, 3);
    fill(&server, "ann", "Junk", OFFERS, 2);
    server.cli(&["spam", "learn", &ann]);
    let examples = |server: &TestServer| {
        let learned = status(server, &ann);
        ["good", "junk"].map(|class| learned[class].as_u64().expect("a number"))
    };
    assert_eq!(examples(&server), [3, 2]);
    let mut session = mail::log_in(&server, "ann");
    for line in ["SELECT Junk", "STORE 1:2 +FLAGS (\\Deleted)", "EXPUNGE"] {
        mail::command(&mut session, line);
    }
    drop(session);
    server.shorten_intervals("upkeep=1");
    pass_days(&mut server, 140);
    wait_for("the expiry of the examples", || (examples(&server)[1] == 0).then_some(()));
    assert_eq!(examples(&server), [3, 0]);
}
