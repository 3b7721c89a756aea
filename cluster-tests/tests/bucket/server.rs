//! Whole servers that store their bodies in a bucket.

use std::fs;
use std::process::ExitStatus;
use std::time::{Duration, Instant};

use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::line_client::LineClient;
use sterna_cluster_tests::s3::{ACCESS_KEY, Fault, S3Server, SECRET_KEY};
use sterna_cluster_tests::server::{Options, TestServer, address};
use sterna_cluster_tests::test_env::print_uncaptured;
use sterna_storage_bodies::RequestKind;

use super::support::{BUCKET, noise};
use crate::support::mail;

/// Returns the options of a server that stores its bodies on `s3`. `more` contains additional lines for the
/// configuration section `[bodies]`.
pub(crate) fn options(s3: &S3Server, more: &str) -> Options {
    let bodies = format!(
        "[bodies]\nstore = \"s3\"\nbucket = \"{BUCKET}\"\nendpoint = \"{}\"\nplain_http = true\n\
         segment_age_seconds = 1\n{more}",
        s3.endpoint()
    );
    let environment = vec![("AWS_ACCESS_KEY_ID", ACCESS_KEY), ("AWS_SECRET_ACCESS_KEY", SECRET_KEY)];
    Options { settings: bodies, environment, ..Options::default() }
}

/// Returns a message of about this size that hardly compresses.
pub(super) fn message(number: usize, octets: usize) -> String {
    use base64::Engine as _;
    let text = base64::engine::general_purpose::STANDARD.encode(noise(number as u64, octets * 3 / 4));
    let lines: Vec<&str> =
        text.as_bytes().chunks(76).map(|line| std::str::from_utf8(line).expect("base64")).collect();
    format!("Subject: number {number}\r\n\r\n{}\r\n", lines.join("\r\n"))
}

/// Delivers one message over an open connection. Returns the reply to the final dot.
fn hand_in(wire: &mut LineClient, text: &str) -> String {
    wire.ask("MAIL FROM:<someone@elsewhere.test>", "250");
    wire.ask(&format!("RCPT TO:<{}>", address("ann")), "250");
    wire.ask("DATA", "354");
    wire.send(text.as_bytes());
    wire.send_line(".");
    wire.line().expect("a reply")
}

pub(crate) fn deliver(server: &TestServer, numbers: std::ops::Range<usize>, octets: usize) {
    let mut wire = mail::greet(server);
    for number in numbers {
        let reply = hand_in(&mut wire, &message(number, octets));
        assert!(reply.starts_with("250"), "{reply}");
    }
}

fn status(server: &TestServer) -> serde_json::Value {
    serde_json::from_str(&server.cli(&["bodies", "status", "--json"]).stdout).expect("JSON")
}

/// Returns the number of bodies that are waiting to be packed into the bucket.
pub(crate) fn staged(server: &TestServer) -> u64 {
    status(server)["staged"].as_u64().expect("a number")
}

/// Waits until all bodies are packed into the bucket.
pub(crate) fn wait_until_packed(server: &TestServer) {
    wait_for("packing", || (staged(server) == 0).then_some(()));
}

fn verify(server: &TestServer) {
    server.cli(&["bodies", "verify", "--read"]);
}

/// Checks that INBOX contains exactly these messages, each complete.
pub(super) fn assert_messages(server: &TestServer, expected: impl Iterator<Item = (usize, usize)>) {
    let mut found = mail::messages(server, "ann");
    for (number, octets) in expected {
        let text = message(number, octets);
        let at = found.iter().position(|message| message.ends_with(&text));
        found.swap_remove(at.unwrap_or_else(|| panic!("message {number} is missing")));
    }
    assert_eq!(found.len(), 0, "INBOX has duplicate or unexpected messages");
}

#[test]
fn mail_survives_random_bucket_faults() {
    let seed = 7;
    print_uncaptured(&format!("seed {seed}"));
    let s3 = S3Server::start(&[BUCKET]);
    let server = TestServer::start_with(&["ann"], &options(&s3, ""));
    let faults = Fault::common(Duration::from_millis(50));
    s3.plan().chance(seed, 0.2, &faults);
    deliver(&server, 0..100, 20_000);
    deliver(&server, 100..104, 1_000_000);
    deliver(&server, 104..105, 9_000_000);
    wait_until_packed(&server);
    let expected = || (0..100).map(|number| (number, 20_000)).chain((100..104).map(|n| (n, 1_000_000)));
    let expected = || expected().chain([(104, 9_000_000)]);
    assert_messages(&server, expected());
    assert!(s3.plan().failed() > 3, "only {} requests failed", s3.plan().failed());
    s3.plan().clear();
    verify(&server);
}

#[test]
fn bucket_outage_accepts_mail_and_rejects_reads() {
    let s3 = S3Server::start(&[BUCKET]);
    let server = TestServer::start_with(&["ann"], &options(&s3, "away_octets = 2500000\n"));
    // The indexer would bring 16 or more into the cache.
    deliver(&server, 0..10, 20_000);
    wait_until_packed(&server);
    s3.plan().set_away(true);
    let start = Instant::now();
    deliver(&server, 10..320, 20_000);
    print_uncaptured(&format!("310 messages of 20 kB during the bucket outage: {:?}", start.elapsed()));
    deliver(&server, 320..321, 1_500_000);
    let mut wire = mail::greet(&server);
    let refused = hand_in(&mut wire, &message(321, 2_500_000));
    assert!(refused.starts_with("452 4.3.1"), "{refused}");

    let mut reader = mail::log_in(&server, "ann");
    mail::command(&mut reader, "SELECT INBOX");
    assert_eq!(fetch(&mut reader, "1 BODY[]"), "t NO [UNAVAILABLE]");
    let unseen = mail::command(&mut reader, "SEARCH 1 UNSEEN").concat();
    assert!(unseen.contains("* SEARCH 1"), "the failed FETCH must not set \\Seen: {unseen}");
    let start = Instant::now();
    for _ in 0..20 {
        assert_eq!(fetch(&mut reader, "2 BODY[]"), "t NO [UNAVAILABLE]");
    }
    print_uncaptured(&format!("20 reads of packed bodies during the bucket outage: {:?}", start.elapsed()));
    assert_eq!(fetch(&mut reader, "100 BODY[]"), "t OK", "a staged body needs no bucket");
    assert_eq!(fetch(&mut reader, "1 (FLAGS ENVELOPE)"), "t OK", "FLAGS and ENVELOPE need no body");
    assert_eq!(status(&server)["away"], true);

    let before = s3.plan().asked(RequestKind::Put);
    s3.plan().set_away(false);
    wait_until_packed(&server);
    let puts = s3.plan().asked(RequestKind::Put) - before;
    assert!(puts <= 6, "{puts} PUTs for the messages that were staged during the outage");
    assert_messages(&server, (0..320).map(|number| (number, 20_000)).chain([(320, 1_500_000)]));
    verify(&server);
}

/// Runs a FETCH. Returns its tag, status and response code.
fn fetch(wire: &mut LineClient, what: &str) -> String {
    wire.send_line(&format!("t FETCH {what}"));
    loop {
        let line = wire.line().expect("the connection stays open");
        if let Some((_, octets)) = line.rsplit_once('{') {
            wire.octets(octets.trim_end_matches('}').parse().expect("a literal's length"));
        } else if line.starts_with("t ") {
            let end = line.find("] ").map_or(4, |at| at + 1);
            return line[..end].to_owned();
        }
    }
}

#[test]
fn server_starts_while_bucket_is_unavailable() {
    let s3 = S3Server::start(&[BUCKET]);
    s3.plan().set_away(true);
    let server = TestServer::start_with(&["ann"], &options(&s3, "timeout_seconds = 1\n"));
    deliver(&server, 0..30, 20_000);
    assert_messages(&server, (0..30).map(|number| (number, 20_000)));
    s3.plan().set_away(false);
    wait_until_packed(&server);
    assert!(fs::read_to_string(s3.folder(BUCKET).join("cluster")).is_ok(), "the cluster marker is missing");
    verify(&server);
}

#[test]
fn wrong_bucket_prevents_start() {
    let s3 = S3Server::start(&[BUCKET, "empty", "anothers"]);
    let mut first = TestServer::start_with(&["ann"], &options(&s3, ""));
    deliver(&first, 0..1, 1000);
    let other = "sterna cluster 00000000000000000000000000000000\n";
    fs::write(s3.folder("anothers").join("cluster"), other).expect("written");
    for (from, to, said) in [
        ("bucket = \"mail\"", "bucket = \"absent\"", "S3 bucket \"absent\" does not exist"),
        ("bucket = \"mail\"", "bucket = \"anothers\"", "belongs to another cluster"),
        ("bucket = \"mail\"", "bucket = \"empty\"", "is not where this cluster keeps bodies"),
        (
            "store = \"s3\"",
            "store = \"s3\"\ncredentials = \"file\"\ncredentials_file = \"keys\"",
            "with these credentials",
        ),
    ] {
        first.kill();
        let path = first.configuration();
        let right = fs::read_to_string(&path).expect("a configuration");
        let keys = path.with_file_name("keys");
        fs::write(keys, "aws_access_key_id = nobody\naws_secret_access_key = hush-hush\n").expect("written");
        fs::write(&path, right.replace(from, to)).expect("written");
        first.launch();
        let status: ExitStatus = first.wait();
        assert!(!status.success(), "{to}: {status}");
        assert!(first.log().contains(said), "{to}: {}", first.log());
        assert!(!first.log().contains("hush-hush"), "a secret is in the log");
        fs::write(&path, right).expect("written");
        first.run();
    }
    assert_eq!(mail::count(&first, "ann"), 1);
}

#[test]
fn kill_during_packing_keeps_each_message_once() {
    let s3 = S3Server::start(&[BUCKET]);
    let mut server = TestServer::start_with(&["ann"], &options(&s3, "segment_octets = 1048576\n"));
    for round in 0..4 {
        let slow = [Fault::Slow(Duration::from_millis(300)), Fault::LostAnswer, Fault::Truncated];
        s3.plan().chance(round, 0.7, &slow);
        let before = s3.plan().asked(RequestKind::Put);
        let first = round as usize * 60;
        deliver(&server, first..first + 60, 50_000);
        wait_for("an upload of a segment to begin", || {
            (s3.plan().asked(RequestKind::Put) > before).then_some(())
        });
        server.kill();
        s3.plan().clear();
        server.run();
    }
    wait_until_packed(&server);
    assert_messages(&server, (0..240).map(|number| (number, 50_000)));
    verify(&server);
}

#[test]
fn small_messages_share_bucket_writes() {
    let s3 = S3Server::start(&[BUCKET]);
    // With a longer segment age the server writes only full segments, plus one last segment for the remaining
    // bodies. The index writes more objects the longer the deliveries take.
    let mut options = options(&s3, "[search]\nindex = false\n");
    options.settings = options.settings.replace("segment_age_seconds = 1", "segment_age_seconds = 20");
    let server = TestServer::start_with(&["ann"], &options);
    let writes = || {
        let kinds = [RequestKind::Put, RequestKind::Part, RequestKind::Multipart];
        kinds.into_iter().map(|kind| s3.plan().asked(kind)).sum::<u64>()
    };
    let before = writes();
    deliver(&server, 0..1000, 20_000);
    wait_until_packed(&server);
    let puts = writes() - before;
    print_uncaptured(&format!("1,000 messages of 20 kB: {puts} PUTs; {}", status(&server)));
    assert!(puts <= 10, "{puts} PUTs");
}

#[test]
fn refused_public_endpoint_stops_start_with_remedy() {
    let s3 = S3Server::start(&[BUCKET]);
    s3.plan().chance(0, 1.0, &[Fault::Refused(400, "PublicEndpointForbidden")]);
    let said = TestServer::prepare(&options(&s3, "")).try_run().expect_err("the server has become ready");
    assert!(said.contains("internal endpoint") && said.contains("endpoint_is_bucket"), "{said}");
}

#[test]
fn endpoint_can_be_the_bucket() {
    let s3 = S3Server::start(&[BUCKET]);
    let mut options = options(&s3, "endpoint_is_bucket = true\n");
    options.settings = options.settings.replace(&s3.endpoint(), &format!("{}/{BUCKET}", s3.endpoint()));
    let server = TestServer::start_with(&["ann"], &options);
    deliver(&server, 0..1, 600_000);
    assert_eq!(fs::read_dir(s3.folder(BUCKET).join("bodies")).expect("a folder").count(), 1);
    verify(&server);
}
