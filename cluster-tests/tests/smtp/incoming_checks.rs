//! Tests the checks of incoming mail, using a real name server. SPF and DMARC decide between INBOX and Junk.

use std::net::Ipv4Addr;

use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::line_client::LineClient;
use sterna_cluster_tests::server::{DOMAIN, Options, Service, TestServer, address};

use crate::support::mail;

/// Starts a server that checks mail from this machine too.
fn server(names: &NameServer, policy: &str) -> TestServer {
    let settings = format!("[policy]\nunchecked_networks = []\nunknown_sender_score = 0\n{policy}");
    let options = Options { name_server: Some(names.address()), settings, ..Options::default() };
    TestServer::start_with(&["ann"], &options)
}

/// Sends a message to `ann` from a domain. Returns the last reply.
fn send(server: &TestServer, domain: &str, header: &str) -> String {
    send_from(Ipv4Addr::LOCALHOST, server, domain, header)
}

fn send_from(client: Ipv4Addr, server: &TestServer, domain: &str, header: &str) -> String {
    let mut wire = mail::greet_over(LineClient::connect_from(client, server.port(Service::Mx)));
    wire.ask(&format!("MAIL FROM:<bob@{domain}>"), "250");
    wire.ask(&format!("RCPT TO:<{}>", address("ann")), "250");
    wire.ask("DATA", "354");
    wire.send(format!("From: Bob <bob@{domain}>\r\n{header}Subject: x\r\n\r\nHello.\r\n.\r\n").as_bytes());
    wire.line().expect("a reply")
}

/// Returns the only message in a mailbox.
fn message_in(server: &TestServer, mailbox: &str) -> String {
    let mut wire = mail::log_in(server, "ann");
    mail::command(&mut wire, &format!("EXAMINE {mailbox}"));
    wait_for("a message", || {
        let lines = mail::command(&mut wire, "FETCH 1:* BODY.PEEK[HEADER]");
        (!lines.is_empty()).then(|| lines.join("\r\n"))
    })
}

#[test]
fn forged_mail_is_filed_into_junk() {
    let names = NameServer::start();
    names.add_text("good.test", "v=spf1 ip4:127.0.0.1 -all");
    names.add_text("_dmarc.good.test", "v=DMARC1; p=reject");
    names.add_text("bank.test", "v=spf1 -all");
    names.add_text("_dmarc.bank.test", "v=DMARC1; p=reject");
    let server = server(&names, "");

    let forged =
        format!("Authentication-Results: {}; dmarc=pass\r\n", sterna_cluster_tests::server::HOST_NAME);
    let forged = forged + "X-Spam-Status: Yes\r\nX-Spam-Flag: YES\r\n";
    assert!(send(&server, "good.test", &forged).starts_with("250"));
    let good = message_in(&server, "INBOX");
    assert!(good.contains("spf=pass smtp.mailfrom=good.test"), "{good}");
    assert!(good.contains("dmarc=pass (p=reject) header.from=good.test"), "{good}");
    assert!(good.contains("X-Spam-Status: No"), "{good}");
    assert_eq!((good.matches("X-Spam-").count(), good.matches("X-Original-Spam-").count()), (1, 2), "{good}");
    assert_eq!(good.matches("Authentication-Results:").count(), 1, "{good}");

    assert!(send(&server, "bank.test", "").starts_with("250"));
    let bad = message_in(&server, "Junk");
    assert!(bad.contains("X-Spam-Status: Yes") && bad.contains("dmarc-fail=5.0"), "{bad}");
    assert!(bad.contains("X-Spam-Flag: YES"), "{bad}");
    assert!(server.log().contains("dmarc-fail"));
}

#[test]
fn strict_policy_refuses_forged_mail() {
    let names = NameServer::start();
    names.add_text("bank.test", "v=spf1 -all");
    names.add_text("_dmarc.bank.test", "v=DMARC1; p=reject");
    // The client is also on a block list. The client's address, 127.0.0.2, doubles as the test entry that
    // RFC 5782 requires in the list.
    names.add_address("2.0.0.127.list.test", Ipv4Addr::new(127, 0, 0, 2));
    let list = "[[policy.dnsbl]]\nzone = \"list.test\"\nlisted = [\"127.0.0.2\"]\nscore = 4\n";
    let settings = "dmarc_fail = \"refuse\"\ngreylisting = \"suspicious\"\nunknown_recipients = 3\n";
    let server = server(&names, &format!("{settings}{list}"));
    let reply = send_from(Ipv4Addr::new(127, 0, 0, 2), &server, "bank.test", "");
    assert!(reply.starts_with("550 5.7.1 Message refused by policy (dmarc-fail)"), "{reply}");
    // A domain without records fails no check.
    assert!(send(&server, "plain.test", "").starts_with("250"));
    message_in(&server, "INBOX");
    // This message is suspicious, but not junk.
    names.add_text("odd.test", "v=spf1 -all");
    let reply = send(&server, "odd.test", "");
    assert!(reply.starts_with("451 4.7.1 Greylisted"), "{reply}");
    let mut prober =
        mail::greet_over(LineClient::connect_from(Ipv4Addr::new(127, 0, 0, 9), server.port(Service::Mx)));
    prober.ask("MAIL FROM:<>", "250");
    for guess in ["a", "b", "c"] {
        prober.ask(&format!("RCPT TO:<{}>", address(guess)), "550");
    }
    prober.ask(&format!("RCPT TO:<{}>", address("ann")), "450");
}

#[test]
fn domains_judge_one_message_differently() {
    let names = NameServer::start();
    names.add_text("bank.test", "v=spf1 -all");
    names.add_text("_dmarc.bank.test", "v=DMARC1; p=reject");
    let server = server(&names, "");
    server.cli(&["domain", "add", "lax.test"]);
    server.cli(&["account", "add", "bob@lax.test", "--generate"]);
    server.cli(&["domain", "set", "lax.test", "--dmarc-fail", "accept", "--junk-score", "8"]);
    let mut wire = mail::greet(&server);
    wire.ask("MAIL FROM:<x@bank.test>", "250");
    wire.ask(&format!("RCPT TO:<{}>", address("ann")), "250");
    wire.ask("RCPT TO:<bob@lax.test>", "250");
    wire.ask("DATA", "354");
    wire.send(b"From: x@bank.test\r\nSubject: x\r\n\r\nHello.\r\n.\r\n");
    let reply = wire.line().expect("a reply");
    assert!(reply.starts_with("250"), "{reply}");
    let shown = wait_for("both copies", || {
        let shown = server.cli(&["trace", "--sender", "bank.test", "--json"]).stdout;
        (shown.matches("\"folder\"").count() == 2).then_some(shown)
    });
    assert!(shown.contains("\"folder\": \"Junk\"") && shown.contains("\"folder\": \"INBOX\""), "{shown}");
    let junk = message_in(&server, "Junk");
    assert!(junk.contains("X-Spam-Status: Yes, score=7.0 required=5.0"), "{junk}");
}

#[test]
fn rules_of_domain_decide_in_order() {
    let names = NameServer::start();
    names.add_text("partner.test", "v=spf1 ip4:127.0.0.1 -all");
    let server = server(&names, "");
    let rules = ["refuse attachment .exe", "accept sender partner.test", "junk header X-Bulk"];
    server.cli(&["domain", "set", DOMAIN, "--rule", rules[0], "--rule", rules[1], "--rule", rules[2]]);
    // Changing another setting keeps the rules.
    server.cli(&["domain", "set", DOMAIN, "--junk-score", "6"]);
    assert!(server.cli(&["domain", "show", DOMAIN]).stdout.contains(&rules.join(", ")));

    let program = "Content-Type: application/octet-stream; name=bill.EXE\r\n";
    let reply = send(&server, "partner.test", program);
    assert!(reply.starts_with("550 5.7.1 Message refused by policy (attachment-rule-1)"), "{reply}");
    assert!(send(&server, "partner.test", "X-Bulk: 1\r\n").starts_with("250"));
    assert!(message_in(&server, "INBOX").contains("tests=sender-rule-2=0.0"));
    // SPF does not pass for this client address, so the rule for the sender does not apply.
    assert!(
        send_from(Ipv4Addr::new(127, 0, 0, 9), &server, "partner.test", "X-Bulk: 1\r\n").starts_with("250")
    );
    assert!(message_in(&server, "Junk").contains("tests=header-rule-3=6.0"));
    server.cli(&["domain", "set", DOMAIN, "--no-rules"]);
    assert!(send(&server, "partner.test", program).starts_with("250"));
}

#[test]
fn allow_list_and_rate_limit_are_reported() {
    let names = NameServer::start();
    let client = Ipv4Addr::new(127, 0, 0, 2);
    names.add_text("bank.test", "v=spf1 -all");
    names.add_text("_dmarc.bank.test", "v=DMARC1; p=reject");
    names.add_address("2.0.0.127.good.test", client);
    // The second allow list lacks the test address of RFC 5782.
    let list = |zone| format!("[[policy.dnswl]]\nzone = \"{zone}\"\nlisted = [\"127.0.0.2\"]\nscore = 4\n");
    let lists = list("good.test") + &list("gone.test");
    let server = server(&names, &format!("[policy.messages_per_hour]\nclient = 2\n{lists}"));
    assert!(send_from(client, &server, "bank.test", "").starts_with("250"));
    let message = message_in(&server, "INBOX");
    assert!(message.contains("dmarc-fail=5.0") && message.contains("dnswl-good.test=-4.0"), "{message}");

    let mut wire = mail::greet_over(LineClient::connect_from(client, server.port(Service::Mx)));
    // The counter starts again if a new hour begins meanwhile, so allow extra attempts.
    let refusal = (0..5).find_map(|_| {
        wire.ask("MAIL FROM:<>", "250");
        wire.send_line(&format!("RCPT TO:<{}>", address("ann")));
        let reply = wire.line().expect("a reply");
        if !reply.starts_with("250") {
            return Some(reply);
        }
        wire.ask("DATA", "354");
        wire.ask("Subject: x\r\n\r\nHello.\r\n.", "250");
        None
    });
    let reason = "450 4.7.1 Rate limit of 2 messages an hour from this client";
    assert!(refusal.as_ref().is_some_and(|reply| reply.starts_with(reason)), "{refusal:?}");
    assert!(send(&server, "plain.test", "").starts_with("250"), "the limit must not affect other clients");
    wait_for("the refusal in the trace", || {
        server.cli(&["trace", "--recipient", &address("ann"), "--json"]).stdout.contains(reason).then_some(())
    });
    let (_, page) = server.get(Service::Monitoring, "/metrics").expect("the port is open");
    for line in ["sterna_dns_lists_off 1\n", "sterna_rate_limit_refusals_total{limit=\"client\"} 1\n"] {
        assert!(page.contains(line), "{page}");
    }
}

#[test]
fn mail_is_accepted_without_name_server() {
    // By default a test server is configured with a name server that does not answer.
    let options = Options {
        settings: "[policy]\nunchecked_networks = []\nunknown_sender_score = 0\n".into(),
        ..Options::default()
    };
    let server = TestServer::start_with(&["ann"], &options);
    assert!(send(&server, "bank.test", "").starts_with("250"));
    let message = message_in(&server, "INBOX");
    assert!(message.contains("spf=temperror") && message.contains("dmarc=temperror"), "{message}");
}

#[test]
fn unconfirmed_mail_waits_for_its_authors_policy() {
    let names = NameServer::start();
    names.add_text("good.test", "v=spf1 ip4:127.0.0.1 -all");
    let options = Options {
        name_server: Some(names.failing_for("_dmarc")),
        settings: "[policy]\nunchecked_networks = []\nunknown_sender_score = 0\n".into(),
        ..Options::default()
    };
    let server = TestServer::start_with(&["ann"], &options);
    let reply = send(&server, "bank.test", "");
    assert!(reply.starts_with("451"), "{reply}");
    // No policy could count against this one.
    assert!(send(&server, "good.test", "").starts_with("250"));
    assert!(message_in(&server, "INBOX").contains("dmarc=temperror header.from=good.test"));
}

#[test]
fn key_of_block_list_is_never_shown() {
    let names = NameServer::start();
    let client = Ipv4Addr::new(127, 0, 0, 2);
    names.add_address("2.0.0.127.secretkey.zen.list.test", client);
    let list =
        |kind, zone| format!("[[policy.{kind}]]\nzone = \"{zone}\"\nlisted = [\"{client}\"]\nscore = 4\n");
    // The allow list fails its test, which is logged.
    let lists = list("dnsbl", "secretkey.zen.list.test") + &list("dnswl", "secretkey.broken.test");
    let doctor = "[doctor]\ndaily = false\noutbound_domain = \"other.test\"\n";
    let options = Options {
        name_server: Some(names.address()),
        log_filter: Some("debug".to_owned()),
        settings: format!(
            "public_addresses = [\"{client}\"]\n{doctor}[policy]\nunchecked_networks = []\nunknown_sender_score = 0\n{lists}"
        ),
        ..Options::default()
    };
    let mut server = TestServer::prepare(&options);
    server.direct_doctor_here();
    server.run();
    server.cli(&["domain", "add", DOMAIN]);
    server.add_account("ann");

    assert!(send_from(client, &server, "plain.test", "").starts_with("250"));
    let header = message_in(&server, "INBOX");
    server.cli(&["domain", "set", DOMAIN, "--listed-clients", "refuse"]);
    let reply = send_from(client, &server, "plain.test", "");
    let trace = wait_for("the trace", || {
        let shown = server.cli(&["trace", "--sender", "plain.test", "--json"]).stdout;
        shown.contains("dnsbl-").then_some(shown)
    });
    let doctor = sterna_cluster_tests::programs::run(&mut server.command(&["doctor"])).stdout;
    let (_, metrics) = server.get(Service::Monitoring, "/metrics").expect("metrics");
    for shown in [&header, &reply, &trace, &doctor, &metrics, &server.log()] {
        let line = shown.lines().find(|line| line.contains("secretkey"));
        assert_eq!(line, None);
    }
    assert!(header.contains("dnsbl-list.test=4.0") && reply.contains("(dnsbl-list.test)"), "{header}{reply}");
    assert!(doctor.contains("127.0.0.2 in list.test") && server.log().contains("broken.test"), "{doctor}");
}

#[test]
fn other_codes_leave_block_list_on() {
    let names = NameServer::start();
    for (client, code) in [(2, 2), (2, 10), (7, 10), (8, 10), (8, 3)] {
        names.add_address(&format!("{client}.0.0.127.list.test"), Ipv4Addr::new(127, 0, 0, code));
    }
    let list = "[[policy.dnsbl]]\nzone = \"list.test\"\nlisted = [\"127.0.0.3\"]\nscore = 4\n";
    let server = server(&names, list);
    server.cli(&["domain", "set", DOMAIN, "--listed-clients", "refuse"]);
    for (client, code) in [(7, "250"), (8, "550")] {
        let reply = send_from(Ipv4Addr::new(127, 0, 0, client), &server, "far.test", "");
        assert!(reply.starts_with(code), "{client}: {reply}");
    }
}
