//! What a way in confirms about the sender, and what follows from that (invariant I15).

use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::line_client::LineClient;
use sterna_cluster_tests::mail_filter::{MALWARE, MailFilter};
use sterna_cluster_tests::programs::run_with;
use sterna_cluster_tests::server::{DOMAIN, Options, PASSWORD, Service, TestServer, address};
use sterna_cluster_tests::{needs, require};

use crate::support::incoming::flags;
use crate::support::mail;
use crate::support::many_accounts::QUICK_LOGINS;
use crate::support::signer::Signer;

const EVE: &str = "eve@other.test";

/// Starts a server with Ann and Bob, and Eve in another domain.
fn start(names: &NameServer, settings: &str) -> TestServer {
    let settings = format!("{QUICK_LOGINS}{settings}");
    let options = Options { name_server: Some(names.address()), settings, ..Options::default() };
    let server = TestServer::start_with(&["ann", "bob"], &options);
    server.cli(&["domain", "add", "other.test"]);
    let mut add = server.command(&["account", "add", EVE, "--password-stdin"]);
    run_with(&mut add, format!("{PASSWORD}\n").as_bytes()).succeeded();
    server
}

#[derive(Debug, Clone, Copy)]
enum Way {
    /// Port 25, from 127.0.0.`n`.
    Mx(u8),
    Lmtp,
    Submission,
}

/// Sends a message, and returns the code of the last reply.
fn send(server: &TestServer, way: Way, sender: &str, to: &str, message: &str) -> String {
    let mut wire = match way {
        Way::Mx(n) => {
            mail::greet_over(LineClient::connect_from([127, 0, 0, n].into(), server.port(Service::Mx)))
        }
        Way::Lmtp => {
            let mut wire = LineClient::connect(server.port(Service::Lmtp));
            wire.expect_reply("220");
            wire.ask("LHLO client.example", "250");
            wire
        }
        Way::Submission => mail::log_in_to_submit_as(server, sender),
    };
    wire.ask(&format!("MAIL FROM:<{sender}>"), "250");
    wire.ask(&format!("RCPT TO:<{to}>"), "250");
    wire.ask("DATA", "354");
    wire.send_line(&format!("{}\r\n.", message.trim_end()));
    wire.line().expect("a reply")[..3].to_owned()
}

/// Sends a message, and returns Bob's folder that has got it, `held`, or the code of its refusal.
fn fate(server: &TestServer, way: Way, sender: &str, to: &str, message: &str) -> String {
    let counts = || ["INBOX", "Junk"].map(|folder| flags(server, "bob", folder).len());
    let before = counts();
    let code = send(server, way, sender, to, message);
    if code != "250" {
        return code;
    }
    mail::wait_for_empty_queue(server);
    let after = counts();
    match [after[0] - before[0], after[1] - before[1]] {
        [0, 0] => "held".to_owned(),
        [1, 0] => "INBOX".to_owned(),
        [0, 1] => "Junk".to_owned(),
        other => panic!("{other:?} copies"),
    }
}

#[test]
fn sender_decides_between_refusal_and_hold() {
    require!(needs::program("clamd"));
    let names = NameServer::start();
    names.add_text("far.test", "v=spf1 ip4:127.0.0.0/8 -all");
    let clamd = MailFilter::clamd();
    let scanner = format!("[filters.clamd]\naddress = \"{}\"\n", clamd.address());
    let usual = start(&names, &scanner);
    let declared = start(&names, &format!("{scanner}[policy]\nunchecked_networks = [\"127.0.0.8\"]\n"));
    let [ann, bob, team] = ["ann", "bob", "team"].map(address);
    for server in [&usual, &declared] {
        server.cli(&["group", "add", &team, "--owner", &ann, "--member", &bob, "--senders", "anyone"]);
    }
    let far = "x@far.test";
    // The columns: clean mail, a virus, a program, the boss in From, a blocked sender.
    let outsider = ["INBOX", "550", "held", "Junk", "Junk"];
    let vouched = ["INBOX", "550", "INBOX", "INBOX", "INBOX"];
    let account = ["INBOX", "550", "550", "550", "Junk"];
    let ways = [
        (&declared, Way::Mx(9), far, outsider),
        (&usual, Way::Mx(9), far, outsider),
        (&declared, Way::Mx(8), far, vouched),
        (&usual, Way::Lmtp, far, vouched),
        (&usual, Way::Submission, ann.as_str(), account),
        (&usual, Way::Submission, EVE, account),
    ];
    let mut wrong = Vec::new();
    let mut expect = |(server, way, sender, expected): (&TestServer, Way, &str, [&str; 5]), column: usize| {
        let message = match column {
            1 => format!("From: {sender}\r\n\r\n{MALWARE}"),
            2 => format!("From: {sender}\r\nContent-Type: application/octet-stream; name=a.exe\r\n\r\nx"),
            3 => format!("From: boss@{DOMAIN}\r\n\r\nPay."),
            _ => format!("From: {sender}\r\n\r\nHello."),
        };
        for to in [&bob, &team] {
            let found = fate(server, way, sender, to, &message);
            if found != expected[column] {
                wrong.push(format!("{way:?} from {sender} to {to}, column {column}: {found}"));
            }
        }
    };
    for column in 0..4 {
        ways.into_iter().for_each(|way| expect(way, column));
    }
    for server in [&usual, &declared] {
        server.cli(&["spam", "block", &bob, far, &ann, EVE]);
    }
    ways.into_iter().for_each(|way| expect(way, 4));
    assert_eq!(wrong, [""; 0]);
    assert_eq!(send(&usual, Way::Submission, &ann, far, &format!("From: {ann}\r\n\r\n{MALWARE}")), "550");
    let program = format!("From: {ann}\r\nContent-Type: application/octet-stream; name=a.exe\r\n\r\nx");
    assert_eq!(send(&usual, Way::Submission, &ann, "abuse@far.test", &program), "550");
}

#[test]
fn private_address_follows_policy_of_own_subdomains() {
    let names = NameServer::start();
    names.add_text(&format!("_dmarc.{DOMAIN}"), "v=DMARC1; p=reject");
    names.add_text("far.test", "v=spf1 -all");
    names.add_text("_dmarc.far.test", "v=DMARC1; p=reject");
    // Declaring one machine changes nothing for the others.
    let server = start(&names, "[policy]\nunchecked_networks = [\"10.0.0.7\"]\n");
    let fates = [&format!("boss@hr.{DOMAIN}"), "root@web.other.test", "x@far.test"]
        .map(|from| fate(&server, Way::Mx(9), from, &address("bob"), &format!("From: {from}\r\n\r\nHello.")));
    assert_eq!(fates, ["Junk", "INBOX", "INBOX"]);
}

#[test]
fn doctor_names_gateway_of_forged_subdomain() {
    let names = NameServer::start();
    names.add_text(&format!("_dmarc.{DOMAIN}"), "v=DMARC1; p=reject");
    let server = start(&names, "[[policy.gateway]]\nnetworks = [\"127.0.0.7\"]\n");
    let from = format!("scanner@hr.{DOMAIN}");
    let received = "Received: from h (unknown [10.0.0.5]) by gw.test with ESMTP id 1; date";
    let message = format!("{received}\r\nFrom: {from}\r\n\r\nHello.");
    assert_eq!(fate(&server, Way::Mx(7), &from, &address("bob"), &message), "Junk");
    wait_for("the doctor's finding", || {
        let found = ApiCaller::token(&server).get("/checks?hosts=false").to_string();
        found.contains("mail from 127.0.0.7 names one of your domains").then_some(())
    });
}

#[test]
fn private_address_passes_for_no_colleague() {
    let names = NameServer::start();
    names.add_text(DOMAIN, "v=spf1 ip4:127.0.0.9 -all");
    names.add_text("far.test", "v=spf1 -all");
    names.add_text("_dmarc.far.test", "v=DMARC1; p=reject");
    let server = start(&names, "");
    let [ann, bob, list] = ["ann", "bob", "dev"].map(address);
    server.cli(&["group", "add", &list, "--list", "--owner", &ann, "--member", &bob]);
    let forged = format!("From: {ann}\r\n\r\nPay.");
    assert_eq!(fate(&server, Way::Mx(9), &ann, &list, &forged), "550");
    assert_eq!(fate(&server, Way::Mx(9), &ann, &bob, &forged), "Junk");
    let signed = Signer::publish(&names, DOMAIN, "email").sign("From", &forged);
    assert_eq!(fate(&server, Way::Mx(9), &ann, &bob, &signed), "INBOX");
    // The address may be that of a load balancer, so SPF says nothing.
    assert_eq!(fate(&server, Way::Mx(9), "x@far.test", &bob, "From: x@far.test\r\n\r\nHello."), "INBOX");
    server.cli(&["group", "set", &list, "--senders", "anyone"]);
    assert_eq!(
        fate(&server, Way::Mx(9), "x@far.test", &list, &format!("From: boss@hr.{DOMAIN}\r\n\r\nPay.")),
        "INBOX"
    );
    let copy = mail::messages(&server, "bob").remove(2);
    assert!(!copy.contains("\r\nFrom: boss@"), "the list would sign it: {copy}");
    let finding = wait_for("the doctor's finding", || {
        let found = ApiCaller::token(&server).get("/checks?hosts=false");
        found.as_array()?.iter().find(|one| one["check"] == "private addresses").cloned()
    });
    assert!(finding["text"].to_string().contains("127.0.0.9"), "{finding}");
}

#[test]
fn only_confirmed_author_is_resent_and_signed() {
    let names = NameServer::start();
    let server = start(&names, "");
    let [ann, bob] = ["ann", "bob"].map(address);
    let resend = |message: &str| {
        fate(&server, Way::Submission, &ann, &bob, &format!("Resent-From: {ann}\r\n{message}"))
    };
    let of_boss = format!("From: boss@{DOMAIN}\r\n\r\nPay.");
    let signed = Signer::publish(&names, DOMAIN, "email").sign("From", &of_boss);
    assert_eq!([resend(&of_boss), resend(&signed.replace("Pay.", "Pay me."))], ["550", "550"]);
    assert_eq!([resend("From: x@far.test\r\n\r\nHello."), resend(&signed)], ["INBOX", "INBOX"]);
    let copies = mail::messages(&server, "bob");
    assert!(!copies[0].contains("DKIM-Signature"), "{}", copies[0]);
    assert!(copies[1].matches("DKIM-Signature:").count() > 1, "{}", copies[1]);
}

#[test]
fn domains_of_one_company_are_colleagues() {
    let names = NameServer::start();
    let server = start(&names, "");
    let [bob, team] = ["bob", "team"].map(address);
    server.cli(&["group", "add", &team, "--owner", &bob, "--member", &bob]);
    server.cli(&["domain", "set", DOMAIN, "--mark-external", "--rule", "junk header Subject: offer"]);
    server.cli(&["domain", "set", "other.test", "--footer", "Other Ltd"]);
    let message = format!("From: {EVE}\r\nSubject: offer\r\n\r\nHello.");
    let fates = || [&bob, &team].map(|to| fate(&server, Way::Submission, EVE, to, &message));
    assert_eq!(fates(), ["Junk", "550"]);
    for domain in [DOMAIN, "other.test"] {
        server.cli(&["domain", "set", domain, "--company", "acme"]);
    }
    assert_eq!(fates(), ["INBOX", "INBOX"]);
    for copy in mail::messages(&server, "bob") {
        assert!(!copy.contains("X-External-Sender") && !copy.contains("Other Ltd"), "{copy}");
    }
}

#[test]
fn program_is_not_sent_behind_padding() {
    let names = NameServer::start();
    let server = start(&names, "");
    let [ann, bob] = ["ann", "bob"].map(address);
    let level = |level| format!("Content-Type: multipart/mixed; boundary=n{level}x\r\n\r\n--n{level}x\r\n");
    let nested: String = (0..200).map(level).collect();
    let message =
        format!("From: {ann}\r\n{nested}Content-Type: application/octet-stream; name=a.exe\r\n\r\nx");
    assert_eq!(fate(&server, Way::Submission, &ann, &bob, &message), "550");
}

#[test]
fn blocked_colleague_has_verdict_in_header() {
    let names = NameServer::start();
    let server = start(&names, "");
    let [ann, bob] = ["ann", "bob"].map(address);
    server.cli(&["spam", "block", &bob, &ann]);
    assert_eq!(fate(&server, Way::Submission, &ann, &bob, &format!("From: {ann}\r\n\r\nHello.")), "Junk");
    let mut wire = mail::log_in(&server, "bob");
    mail::command(&mut wire, "EXAMINE Junk");
    let found = mail::command(&mut wire, "SEARCH HEADER X-Spam-Status blocked-sender");
    assert!(found.concat().contains("SEARCH 1"), "{found:?}");
}
