//! What a server catches before any training, without block lists or external filters.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::io::{Cursor, Write as _};
use std::{env, fs};

use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde_json::{Value, json};
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::server::{PASSWORD, TestServer, address};
use zip::ZipWriter;
use zip::write::SimpleFileOptions;

use crate::support::incoming::{checking_server, send};
use crate::support::mail::{self, command};
use crate::support::spam::{self, OFFICE, STRANGER};

const ANN: &str = "ann@acme.example";
pub(super) const SCAM: &str = "Dear friend, I am a barrister and my late client has left 8 million dollars without an heir. \
    I need a trustworthy foreign partner to claim the funds, and you will receive 40 percent. Kindly send your \
    full name, bank details and a copy of your passport, and keep this strictly confidential.";
const CHINESE_SCAM: &str = "尊敬的用户，您的账户已被冻结，请立即点击链接填写银行卡号和密码完成认证，即可免费领取补贴，逾期将被永久注销。";

/// Starts a server with Ann Miller in a domain of the company Acme, and Tom Baker in another.
fn start(names: &NameServer) -> TestServer {
    let server = checking_server(names, &[], "");
    let token = ApiCaller::token(&server);
    for (address, name) in [(ANN, "Ann Miller"), ("tom@roadrunner.example", "Tom Baker")] {
        let (_, domain) = address.split_once('@').expect("an address");
        token.ok("POST", "/domains", &json!({ "name": domain }));
        server.cli(&["domain", "set", domain, "--company", "acme"]);
        token.ok("POST", "/accounts", &json!({ "address": address, "name": name, "password": PASSWORD }));
    }
    server
}

/// Empties Ann's INBOX and Junk, and returns the field X-Spam-Status of each message that they had.
fn take(server: &TestServer) -> [Vec<String>; 2] {
    mail::wait_for_empty_queue(server);
    let mut wire = mail::log_in_as(server, ANN);
    ["INBOX", "Junk"].map(|folder| {
        command(&mut wire, &format!("SELECT {folder}"));
        let fetched = command(&mut wire, "UID FETCH 1:* BODY.PEEK[HEADER.FIELDS (X-Spam-Status)]").concat();
        command(&mut wire, "UID STORE 1:* +FLAGS.SILENT (\\Deleted)");
        command(&mut wire, "EXPUNGE");
        fetched.split(" FETCH (").skip(1).map(str::to_owned).collect()
    })
}

/// Returns the codes that have a score in such a field.
fn codes(status: &str) -> Vec<&str> {
    let tests = status.split_once("tests=").map_or("", |(_, tests)| tests);
    tests.split(',').filter_map(|test| Some(test.split_once('=')?.0.trim())).collect()
}

fn encoded(text: &str) -> String {
    if text.is_ascii() { text.to_owned() } else { format!("=?utf-8?b?{}?=", BASE64_STANDARD.encode(text)) }
}

fn part(fields: &str, content: &[u8]) -> String {
    let lines: Vec<String> = content.chunks(57).map(|line| BASE64_STANDARD.encode(line)).collect();
    format!("Content-Type: {fields}\r\nContent-Transfer-Encoding: base64\r\n\r\n{}\r\n", lines.join("\r\n"))
}

fn multipart(subtype: &str, parts: &[String]) -> String {
    if let [only] = parts {
        return only.clone();
    }
    let parts = parts.join(&format!("--{subtype}\r\n"));
    format!(
        "Content-Type: multipart/{subtype}; boundary={subtype}\r\n\r\n--{subtype}\r\n{parts}--{subtype}--\r\n"
    )
}

fn attachment(file: &Value) -> String {
    let name = file["name"].as_str().expect("a name");
    let mut content = file["text"].as_str().unwrap_or("content").as_bytes().to_vec();
    if let Some(files) = file["files"].as_array().filter(|_| name.ends_with(".zip")) {
        let mut archive = ZipWriter::new(Cursor::new(Vec::new()));
        for name in files.iter().filter_map(Value::as_str) {
            archive.start_file(name, SimpleFileOptions::default()).expect("a new name");
            archive.write_all(b"content").expect("written");
        }
        content = archive.finish().expect("an archive").into_inner();
    }
    let media_type = file["type"].as_str().unwrap_or("application/octet-stream");
    part(
        &format!("{media_type}\r\nContent-Disposition: attachment; filename=\"{}\"", encoded(name)),
        &content,
    )
}

/// Sends Ann the message that a line of `untrained.jsonl` describes.
fn send_described(server: &TestServer, names: &NameServer, described: &Value) {
    let mut header =
        format!("To: {ANN}\r\nSubject: {}\r\n", encoded(described["subject"].as_str().unwrap_or("a")));
    let mut sender = "bounce@unconfirmed.test".to_owned();
    for (key, field) in [("from", "From"), ("reply_to", "Reply-To")] {
        let Some(mailbox) = described[key].as_str() else { continue };
        let (name, address) = mailbox.trim_end_matches('>').rsplit_once('<').unwrap_or(("", mailbox));
        header += &format!("{field}: =?utf-8?b?{}?= <{address}>\r\n", BASE64_STANDARD.encode(name.trim()));
        if let Some((_, domain)) = address.rsplit_once('@').filter(|_| key == "from" && address.is_ascii()) {
            names.add_text(domain, "v=spf1 ip4:127.0.0.1 -all");
            names.add_text(&format!("_dmarc.{domain}"), "v=DMARC1; p=none");
            if described["authenticated"] != false {
                sender = format!("bounce@{domain}");
            }
        }
    }
    if described["unsubscribe"] == true {
        header += "List-Unsubscribe: <mailto:leave@lists.test>\r\n";
    }
    let text = |(key, subtype): (&str, &str)| {
        Some(part(&format!("text/{subtype}; charset=utf-8"), described[key].as_str()?.as_bytes()))
    };
    let texts: Vec<String> = [("text", "plain"), ("html", "html")].into_iter().filter_map(text).collect();
    let mut parts =
        vec![if texts.is_empty() { "\r\nHello.\r\n".to_owned() } else { multipart("alternative", &texts) }];
    parts.extend(described["attachments"].as_array().into_iter().flatten().map(attachment));
    send(server, &sender, &[ANN], &(header + &multipart("mixed", &parts)));
}

/// Asserts for each message its folder, and the codes in its verdict.
fn assert_verdicts(cases: &[(Value, &str)]) {
    let names = NameServer::start();
    let server = start(&names);
    let verdict = |(described, _): &(Value, &str)| {
        let mut described = described.clone();
        described.as_object_mut().expect("an object").entry("from").or_insert("Zed <zed@far.test>".into());
        send_described(&server, &names, &described);
        let [inbox, junk] = take(&server);
        let folder = if junk.is_empty() { "INBOX" } else { "Junk" };
        [vec![folder], codes(inbox.iter().chain(&junk).next().expect("a message"))].concat().join(" ")
    };
    let found: Vec<String> = cases.iter().map(verdict).collect();
    assert_eq!(found, cases.iter().map(|(_, expected)| *expected).collect::<Vec<_>>());
}

#[test]
fn harmful_files_are_signs() {
    let zip = |files: &[&str]| json!({ "attachments": [{ "name": "a.zip", "files": files }] });
    let file = |name: &str, text: &str| json!({ "attachments": [{ "name": name, "text": text }] });
    assert_verdicts(&[
        (zip(&["a.txt", "b/Setup.EXE"]), "Junk archived-program"),
        (zip(&["label.js"]), "Junk archived-program"),
        (zip(&["index.html", "site.css", "site.js", "logo.png"]), "INBOX"),
        (zip(&["a.iso"]), "Junk disk-image"),
        (file("a.zip", "PK\u{1}\u{2}"), "INBOX"),
        (file("a.rar", ""), "INBOX closed-archive"),
        (file("a.ISO. ", ""), "Junk disk-image"),
        (file("a.docm", ""), "INBOX macro-document"),
        (file("a.htm", "<form><INPUT type=Password>"), "Junk password-form active-page"),
        (file("a.html", "<script></script>"), "INBOX active-page"),
        (file("a.html", "<p>A report"), "INBOX"),
        (file("a.svg", "<svg onload=''/>"), "Junk active-image"),
        (file("a.svg", "<svg><circle/></svg>"), "INBOX"),
        (file("a.pdf.html", ""), "Junk disguised-file"),
        (file("a\u{202e}fdp.txt", ""), "Junk disguised-file"),
        (file("a.pdf.zip", ""), "INBOX"),
    ]);
}

#[test]
fn misleading_links_and_senders_are_signs() {
    let from = |from: &str| json!({ "from": from });
    assert_verdicts(&[
        (json!({ "html": "<input type='password'>" }), "Junk password-form"),
        (json!({ "text": "http://192.0.2.7/a" }), "INBOX link-disguised"),
        (json!({ "text": "http://www.bank.com@evil.test/" }), "INBOX link-disguised"),
        (json!({ "text": "http://p\u{430}ypal.com/" }), "INBOX link-disguised"),
        (json!({ "text": "http://10.0.0.7/ http://müller.test/ http://zed.fox@far.test/" }), "INBOX"),
        (json!({ "reply_to": "x@gmail.com" }), "INBOX reply-elsewhere"),
        (json!({ "reply_to": "sales@near.test" }), "INBOX"),
        (json!({ "from": "Acme <wordpress@far.test>", "reply_to": "x@gmail.com" }), "INBOX company-name"),
        (from("PayPal Customer Service <a@far.test>"), "INBOX brand-name"),
        (from("a@paypa1-secure.test"), "INBOX brand-name"),
        (from("支付宝安全中心 <a@far.test>"), "INBOX brand-name"),
        (from("PayPal <service@mail.paypal.co.uk>"), "INBOX"),
        (from("Apple Tree Nursery <a@far.test>"), "INBOX"),
        (from("Acme IT Support <a@far.test>"), "INBOX company-name"),
        (from("Acme Support <a@acme.zendesk.com>"), "INBOX"),
        (
            json!({ "from": "DHL <a@far.test>", "text": "http://192.0.2.7/" }),
            "Junk brand-name link-disguised",
        ),
    ]);
}

#[test]
fn domains_of_company_share_their_names() {
    assert_verdicts(&[
        (json!({ "from": "Tom Baker <a@far.test>" }), "INBOX colleague-name"),
        (json!({ "from": "a@roadruner.example" }), "INBOX lookalike-domain"),
        (json!({ "from": "Tom Baker <tom@roadrunner.example>" }), "INBOX"),
    ]);
}

#[test]
fn short_domain_has_lookalikes() {
    assert_verdicts(&[
        (json!({ "from": "a@acme-helpdesk.example" }), "INBOX lookalike-domain"),
        (json!({ "from": "a@acmelogin.test" }), "INBOX lookalike-domain"),
        (json!({ "from": "a@acne.example" }), "INBOX"),
        (json!({ "from": "a@acme-gardens.example" }), "INBOX"),
    ]);
}

#[test]
fn starting_model_sees_past_padding() {
    let padding = "Καλημέρα σας, στέλνουμε τα πρακτικά. ".repeat(300);
    assert_verdicts(&[
        (json!({ "text": SCAM }), "Junk suspect-wording"),
        (json!({ "text": format!("{padding}{SCAM} {padding}") }), "Junk suspect-wording"),
        (json!({ "text": padding }), "INBOX"),
        (json!({ "text": format!("{padding}{CHINESE_SCAM}") }), "Junk suspect-wording"),
    ]);
}

#[test]
fn starting_model_holds_no_mail_of_outside_members() {
    let names = NameServer::start();
    let server = checking_server(&names, &["ann"], "");
    let team = address("team");
    let members = format!("{},x@away.test", address("ann"));
    server.cli(&[
        "group",
        "add",
        &team,
        "--owner",
        &address("ann"),
        "--member",
        &members,
        "--senders",
        "anyone",
    ]);
    let filed = spam::send(&server, STRANGER, &["team"], &format!("\r\n{SCAM}")).filed(&server, "ann");
    assert!(filed.is_junk, "{filed:?}");
    let attempt = wait_for("the attempt for the outside member", || {
        server
            .log()
            .lines()
            .find(|line| line.contains("not delivered") || line.contains("on hold"))
            .map(str::to_owned)
    });
    assert!(attempt.contains("x@away.test"), "{attempt}");
}

#[test]
fn own_training_replaces_starting_model() {
    let names = NameServer::start();
    let server = checking_server(&names, &["ann"], "");
    let scam = format!("\r\n{SCAM}");
    assert!(spam::send(&server, STRANGER, &["ann"], &scam).filed(&server, "ann").is_junk);
    spam::fill_enough(&server, "ann", OFFICE, SCAM);
    server.cli(&["spam", "learn", &address("ann")]);
    let filed = spam::await_reason(&server, STRANGER, "ann", &scam, "classifier");
    assert!(!filed.status.contains("suspect-wording"), "{filed:?}");
}

/// Prints how many of the messages that were sent have missed INBOX, and why. Returns their share in percent.
#[allow(clippy::print_stdout, reason = "a measurement prints its results")]
fn missed_percent(server: &TestServer, label: &str, sent: usize) -> f64 {
    let [inbox, junk] = take(server);
    let mut reasons: BTreeMap<&str, usize> = BTreeMap::new();
    junk.iter().flat_map(|status| codes(status)).for_each(|code| *reasons.entry(code).or_default() += 1);
    let missed = sent - inbox.len();
    println!("{label}: {missed} of {sent} missed INBOX, {} are in Junk: {reasons:?}", junk.len());
    100.0 * missed as f64 / sent as f64
}

/// Sends Ann the messages in a list of folders, and returns their number.
fn send_files(server: &TestServer, folders: &OsStr) -> usize {
    let mut sent = 0;
    for folder in env::split_paths(folders) {
        let paths = fs::read_dir(folder).expect("a folder").map(|entry| entry.expect("an entry").path());
        for path in paths.filter(|path| path.extension().is_none_or(|ending| ending != "json")) {
            let file = fs::read(path).expect("readable");
            let mut message = Vec::new();
            for line in file.split(|octet| *octet == b'\n').skip(usize::from(file.starts_with(b"From "))) {
                message.extend(line.first().filter(|first| **first == b'.'));
                message.extend(line.iter().filter(|octet| !b"\r\0".contains(octet)));
                message.extend(b"\r\n");
            }
            let mut wire = mail::greet(server);
            wire.ask("MAIL FROM:<bounce@unconfirmed.test>", "250");
            wire.ask(&format!("RCPT TO:<{ANN}>"), "250");
            wire.ask("DATA", "354");
            wire.send(&message);
            // A refusal counts as a miss.
            wire.ask(".", "");
            sent += 1;
        }
    }
    sent
}

/// With `STERNA_GOOD_MAIL`, it measures the real mail in those folders instead
/// (docs/develop/performance.md#running-the-benchmarks).
#[test]
fn untrained_server_meets_its_rates() {
    let names = NameServer::start();
    let server = start(&names);
    if let Some(folders) = env::var_os("STERNA_GOOD_MAIL") {
        let sent = send_files(&server, &folders);
        assert!(missed_percent(&server, "good", sent) <= 0.3);
        return;
    }
    let lines = fs::read_to_string("tests/smtp/untrained.jsonl").expect("readable");
    let all: Vec<Value> = lines.lines().map(|line| serde_json::from_str(line).expect("JSON")).collect();
    let [junk, good] = ["junk", "good"].map(|label| {
        let of_label: Vec<&Value> = all.iter().filter(|one| one["label"] == label).collect();
        of_label.iter().for_each(|one| send_described(&server, &names, one));
        missed_percent(&server, label, of_label.len())
    });
    assert!(junk >= 60.0 && good <= 1.0, "{junk:.1} % of junk, {good:.1} % of good mail");
}

#[test]
fn archived_program_passes_no_outside_alias() {
    let names = NameServer::start();
    let server = checking_server(&names, &["ann"], "");
    let away = address("away");
    server.cli(&["alias", "add", &away, "away@far.test"]);
    let archive = attachment(&json!({ "name": "bill.zip", "files": ["bill.exe"] }));
    let id = send(&server, STRANGER, &[&away], &format!("From: {STRANGER}\r\n{archive}\r\n"));
    let shown = server.cli(&["queue", "show", &id]).stdout;
    assert!(shown.contains("junk is not forwarded"), "{shown}");
}
