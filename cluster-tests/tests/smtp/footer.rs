//! The footer of a domain's outgoing mail.

use serde_json::{Value, json};
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::jmap_client::JmapClient;
use sterna_cluster_tests::server::{DOMAIN, TestServer, address};

use crate::support::incoming::{checking_server, json, send};
use crate::support::mail;

const FOOTER: &str = "-- \nMüller & <Söhne> 公司";
/// A group in another domain. Bob is its member.
const CUSTOMER: &str = "customer@other.test";

fn start(names: &NameServer) -> TestServer {
    let server = checking_server(names, &["ann", "bob"], "");
    let token = ApiCaller::token(&server);
    token.ok("POST", "/domains", &json!({ "name": "other.test" }));
    token.ok("POST", "/groups", &json!({ "address": CUSTOMER, "owners": [address("bob")] }));
    token.ok("PATCH", &format!("/groups/{CUSTOMER}"), &json!({ "senders": "anyone" }));
    token.ok("PATCH", &format!("/groups/{CUSTOMER}/members"), &json!({ "add": [address("bob")] }));
    server.cli(&["domain", "set", DOMAIN, "--footer", FOOTER]);
    server
}

/// Submits a message, and returns Bob's copy.
fn sent(server: &TestServer, recipient: &str, message: &str) -> String {
    let before = mail::count(server, "bob");
    mail::submit(server, "ann", &[recipient], message);
    mail::wait_for_messages(server, "bob", before + 1).remove(before)
}

/// Returns a part of Bob's newest message, without its transfer encoding.
fn decoded(server: &TestServer, part: &str) -> String {
    let mut wire = mail::log_in(server, "bob");
    mail::command(&mut wire, "EXAMINE INBOX");
    mail::command(&mut wire, &format!("FETCH * BINARY.PEEK[{part}]"))[1..].join("\n")
}

#[test]
fn footer_reaches_each_alternative_and_is_signed() {
    let names = NameServer::start();
    let server = start(&names);
    for record in json(&server, &["domain", "dns", DOMAIN]).as_array().expect("records") {
        let [name, value] = ["name", "value"].map(|field| record[field].as_str().expect("text"));
        if name.starts_with("ed1.") {
            names.add_text(name, value);
        }
    }
    let attachment =
        "--m\r\nContent-Type: text/plain\r\nContent-Disposition: attachment\r\n\r\nfile\r\n--m--\r\n";
    let message = format!(
        "Content-Type: multipart/mixed; boundary=m\r\n\r\n--m\r\n\
         Content-Type: multipart/alternative; boundary=a\r\n\r\n--a\r\n\
         Content-Type: text/plain; charset=iso-8859-1; format=flowed\r\n\
         Content-Transfer-Encoding: quoted-printable\r\n\r\nGr=FC=DFe\r\n--a\r\n\
         Content-Type: text/html\r\nContent-Transfer-Encoding: base64\r\n\r\nPGJvZHk+SGk8L0JPRFk+\r\n--a--\r\n{attachment}"
    );
    let copy = sent(&server, CUSTOMER, &message);
    assert!(copy.ends_with(attachment) && copy.contains("charset=utf-8; format=flowed"), "{copy}");
    assert_eq!(decoded(&server, "1.1"), format!("Grüße\n\n{FOOTER}\n)"));
    let html = "<body>Hi\n<p>-- <br>\nM&#252;ller &#38; &#60;S&#246;hne&#62; &#20844;&#21496;</p>\n</BODY>)";
    assert_eq!(decoded(&server, "1.2"), html);
    send(&server, "x@far.test", &[&address("ann")], &copy);
    let checked = mail::messages(&server, "ann").remove(0);
    assert!(checked.contains("dkim=pass"), "{checked}");

    for message in ["Subject: plain\r\n\r\nHello.\r\n", "Subject: no body\r\n"] {
        let copy = sent(&server, CUSTOMER, message);
        assert!(copy.contains("MIME-Version: 1.0") && copy.ends_with("\r\n"), "{copy}");
        assert!(decoded(&server, "1").ends_with(&format!("\n{FOOTER}\n)")), "{copy}");
    }
}

#[test]
fn protected_and_internal_mail_gets_no_footer() {
    let names = NameServer::start();
    let server = start(&names);
    let multipart = |kind: &str| {
        format!("Content-Type: multipart/{kind}; boundary=s\r\n\r\n--s\r\n\r\nHello.\r\n--s--\r\n")
    };
    let nested = format!(
        "Content-Type: multipart/mixed; boundary=m\r\n\r\n--m\r\n\r\nHi.\r\n--m\r\n{}--m--\r\n",
        multipart("signed")
    );
    for (recipient, message) in [
        (address("bob").as_str(), "Subject: internal\r\n\r\nHello.\r\n"),
        (CUSTOMER, &multipart("signed")),
        (CUSTOMER, &multipart("encrypted")),
        (CUSTOMER, &nested),
        (CUSTOMER, "Content-Type: application/pkcs7-mime\r\n\r\nMIAG\r\n"),
        (CUSTOMER, "Subject: inline\r\n\r\n-----BEGIN PGP SIGNED MESSAGE-----\r\nHello.\r\n"),
        (CUSTOMER, "Content-Type: text/calendar\r\n\r\nBEGIN:VCALENDAR\r\n"),
    ] {
        let copy = sent(&server, recipient, message);
        assert_eq!(
            copy.split_once("\r\n\r\n").map(|parts| parts.1),
            message.split_once("\r\n\r\n").map(|parts| parts.1)
        );
    }
}

#[test]
fn footer_is_added_on_every_way_out() {
    let names = NameServer::start();
    let server = start(&names);
    server.cli(&["domain", "set", DOMAIN, "--footer", "Example Ltd"]);
    let token = ApiCaller::token(&server);
    let [bob, cid, dan, eve] = [address("bob"), address("cid"), address("dan"), "eve@other.test".to_owned()];
    for account in [&cid, &dan, &eve] {
        token.ok("POST", "/accounts", &json!({ "address": account }));
    }
    token.ok("PATCH", &format!("/accounts/{cid}"), &json!({ "forward": [eve] }));
    let script = format!("if header :is \"subject\" \"invoice\" {{ redirect \"{eve}\"; }}");
    token.ok("PUT", &format!("/accounts/{dan}/scripts/main"), &json!({ "text": script }));
    token.ok("PUT", &format!("/accounts/{dan}/active-script"), &json!({ "name": "main" }));
    token.ok("POST", "/aliases", &json!({ "address": address("both"), "targets": [bob, eve] }));
    for (group, member) in [("team", eve.clone()), ("all", address("team")), ("staff", bob.clone())] {
        token.ok("POST", "/groups", &json!({ "address": address(group), "owners": [address("ann")] }));
        token.ok("PATCH", &format!("/groups/{}/members", address(group)), &json!({ "add": [member] }));
    }
    for (name, subject, leaves) in [
        ("team", "lunch", true),
        ("all", "lunch", true),
        ("both", "lunch", true),
        ("cid", "lunch", true),
        ("dan", "invoice", true),
        ("dan", "lunch", false),
        ("staff", "lunch", false),
    ] {
        mail::wait_for_empty_queue(&server);
        // All recipients get the same text, so Bob's copy shows what leaves.
        let before = mail::count(&server, "bob");
        mail::submit(
            &server,
            "ann",
            &[&address(name), &bob],
            &format!("Subject: {subject}\r\n\r\nHello.\r\n"),
        );
        let copy = mail::wait_for_messages(&server, "bob", before + 1).remove(before);
        assert_eq!(copy.ends_with("Example Ltd\r\n"), leaves, "{name} {subject}: {copy}");
    }

    let ann = address("ann");
    let script = "require \"vacation\"; vacation \"Away.\";";
    token.ok("PUT", &format!("/accounts/{ann}/scripts/main"), &json!({ "text": script }));
    token.ok("PUT", &format!("/accounts/{ann}/active-script"), &json!({ "name": "main" }));
    token.ok("POST", "/aliases", &json!({ "address": "pat@other.test", "targets": [bob] }));
    mail::wait_for_empty_queue(&server);
    let before = mail::count(&server, "bob");
    names.add_text("other.test", "v=spf1 ip4:127.0.0.1 -all");
    send(&server, "pat@other.test", &[&ann], &format!("From: pat@other.test\r\nTo: {ann}\r\n\r\nHello.\r\n"));
    mail::wait_for_messages(&server, "bob", before + 1);
    let note = decoded(&server, "1");
    assert!(note.starts_with("Away.") && note.contains("Example Ltd"), "{note}");
}

#[test]
fn reply_has_the_footer_once() {
    let names = NameServer::start();
    let server = start(&names);
    server.cli(&["domain", "set", DOMAIN, "--footer", "Example Ltd, London"]);
    let html = |text: &str| format!("Content-Type: text/html\r\n\r\nYes.<blockquote>{text}</blockquote>\r\n");
    for message in [
        "\r\nYes.\r\n> -----BEGIN PGP SIGNED MESSAGE-----\r\n> Hello.\r\n".to_owned(),
        html("-----BEGIN PGP SIGNED MESSAGE-----<br>Hello."),
        "\r\nYes.\r\n> > Hello.\r\n> >\r\n> > Example Ltd,\r\n> > London\r\n".to_owned(),
        html("<p>Hello.</p><p>Example Ltd,\r\n<b>London</b></p>"),
    ] {
        let copy = sent(&server, CUSTOMER, &message);
        assert_eq!(copy.matches("Example Ltd").count(), 1, "{copy}");
    }
}

#[test]
fn jmap_submission_gets_footer() {
    let names = NameServer::start();
    let server = start(&names);
    server.cli(&["domain", "set", DOMAIN, "--footer", "Example Ltd"]);
    let client = JmapClient::log_in(&server, "ann").expect("a session");
    let message = format!("From: {}\r\nTo: {CUSTOMER}\r\n\r\nHello.\r\n", address("ann"));
    let email = client.import(message.as_bytes()).expect("imported");
    let account = client.call("Mailbox/get", json!({ "ids": [] })).expect("listed")["accountId"].clone();
    let call = |name: &str, mut arguments: Value| {
        arguments["accountId"] = account.clone();
        let using = ["core", "mail", "submission"].map(|name| format!("urn:ietf:params:jmap:{name}"));
        let request = json!({ "using": using, "methodCalls": [[name, arguments, "0"]] });
        client.request(&request.to_string()).expect("answered").remove(0)
    };
    let identities = call("Identity/get", json!({}));
    let new = json!({ "emailId": email["id"], "identityId": identities["list"][0]["id"] });
    let done = call("EmailSubmission/set", json!({ "create": { "new": new } }));
    assert!(done["created"]["new"].is_object(), "{done}");
    let copy = mail::wait_for_messages(&server, "bob", 1).remove(0);
    assert!(copy.ends_with("\r\n\r\nHello.\r\n\r\nExample Ltd\r\n"), "{copy}");
}

#[test]
fn footer_follows_the_last_text() {
    let names = NameServer::start();
    let server = start(&names);
    let message = "Content-Type: multipart/mixed; boundary=m\r\n\r\n--m\r\n\r\nfirst\r\n--m\r\n\
         Content-Type: image/png\r\nContent-Disposition: inline\r\n\r\nxx\r\n--m\r\n\r\nlast\r\n--m\r\n\
         Content-Disposition: inline; filename=a.txt\r\n\r\nfile\r\n--m--\r\n";
    sent(&server, CUSTOMER, message);
    let texts = ["1", "3", "4"].map(|part| decoded(&server, part));
    assert_eq!(texts, ["first)", &format!("last\n\n{FOOTER}\n)"), "file)"]);
}

#[test]
fn bogus_signature_does_not_suppress_footer() {
    let names = NameServer::start();
    let server = start(&names);
    for (value, has_footer) in
        [("x", true), ("b=; bh=; d=", true), ("v=1; d=a.test;\r\n bh=eA==; b = eA==", false)]
    {
        sent(&server, CUSTOMER, &format!("DKIM-Signature: {value}\r\n\r\nHello.\r\n"));
        assert_eq!(decoded(&server, "1").contains(FOOTER), has_footer, "{value}");
    }
}

#[test]
fn footer_changes_no_file() {
    let names = NameServer::start();
    let server = start(&names);
    let files = [
        "Content-Type: text/plain; name=\"orders.csv\"",
        "Content-Type: text/html\r\nContent-Disposition: inline; filename=report.html",
        "Content-Type: text/plain; name*0=orders; name*1=.csv",
    ];
    for fields in files {
        let part = format!("{fields}\r\n\r\n1;2;3\r\n");
        let within =
            |kind| format!("Content-Type: multipart/{kind}; boundary=m\r\n\r\n--m\r\n{part}--m--\r\n");
        for message in [part.clone(), within("mixed"), within("alternative"), within("related")] {
            let copy = sent(&server, CUSTOMER, &message);
            let body = message.split_once("\r\n\r\n").expect("a body").1;
            assert!(copy.ends_with(&format!("\r\n\r\n{body}")), "{copy}");
        }
    }
}
