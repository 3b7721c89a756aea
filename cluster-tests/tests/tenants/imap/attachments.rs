//! Attached files come back with the octets that were sent.

use serde_json::json;
use sterna_cluster_tests::jmap_client::JmapClient;
use sterna_cluster_tests::line_client::LineClient;
use sterna_cluster_tests::server::TestServer;

use super::support::append;
use crate::support::mail;

/// Returns the decoded first part of the newest message, after comparing its length with BINARY.SIZE.
fn newest_file(wire: &mut LineClient) -> Vec<u8> {
    wire.send_line("t FETCH * (BINARY.SIZE[1] BINARY.PEEK[1])");
    let line = wire.expect("* ");
    let octets = line.trim_end_matches('}').rsplit('{').next().and_then(|octets| octets.parse().ok());
    let octets: usize = octets.unwrap_or_else(|| panic!("no literal in {line}"));
    assert!(line.contains(&format!("BINARY.SIZE[1] {octets} ")), "{line}");
    let file = wire.octets(octets);
    wire.expect_after("t OK");
    file
}

fn header(media_type: &str, encoding: &str) -> String {
    format!("Content-Type: {media_type}\r\nContent-Transfer-Encoding: {encoding}\r\n\r\n")
}

#[test]
fn binary_returns_encoded_files_unchanged() {
    let server = TestServer::start(&["ann"]);
    let mut wire = mail::log_in(&server, "ann");
    mail::command(&mut wire, "SELECT INBOX");
    for (encoding, encoded, file) in [
        ("base64", "//5hAA0ACgA=", &b"\xff\xfea\0\r\0\n\0"[..]),
        ("base64", "YQpiCg==", b"a\nb\n"),
        ("quoted-printable", "a=0Ab\r\n", b"a\nb\r\n"),
    ] {
        mail::command(&mut wire, &append("INBOX", &(header("text/csv", encoding) + encoded)));
        assert_eq!(newest_file(&mut wire), file, "{encoded}");
    }
}

#[test]
fn append_keeps_octets_of_unencoded_files() {
    let server = TestServer::start(&["ann"]);
    let mut wire = mail::log_in(&server, "ann");
    mail::command(&mut wire, "SELECT INBOX");
    let header = header("image/png", "binary");
    let text = |text: &str| format!("TEXT {{{}+}}\r\n{text}", text.len());
    for file in ["PNG\r\n\u{1a}\n", "a\0\0b\n\r"] {
        let in_two_texts = format!("APPEND INBOX CATENATE ({} {})", text(&header), text(file));
        let whole = append("INBOX", &format!("{header}{file}"));
        for command in [whole.replace('{', "~{"), in_two_texts.replace('{', "~{"), whole, in_two_texts] {
            mail::command(&mut wire, &command);
            assert_eq!(newest_file(&mut wire), file.as_bytes(), "{command:?}");
        }
    }
    // A line end that two texts share stays one line end, and text is still repaired.
    mail::command(
        &mut wire,
        &format!("APPEND INBOX CATENATE ({} {})", text("A: b\r\n\r\nc\r"), text("\nd\n")),
    );
    assert_eq!(newest_file(&mut wire), b"c\r\nd\r\n");
}

#[test]
fn jmap_keeps_octets_of_files() {
    const FILE: &str = "a\nb\r\nc\n";
    let server = TestServer::start(&["ann"]);
    let client = JmapClient::log_in(&server, "ann").expect("a session");
    let mut wire = mail::log_in(&server, "ann");
    let mut newest = || {
        mail::command(&mut wire, "SELECT INBOX");
        newest_file(&mut wire)
    };
    client.import((header("image/png", "binary") + FILE).as_bytes()).expect("stored");
    let imported = newest();
    let blob = client.upload(FILE.as_bytes()).expect("stored");
    let part = json!({"blobId": blob, "type": "text/csv", "name": "a.csv", "disposition": "inline"});
    let email = json!({"mailboxIds": {client.inbox().expect("an id"): true}, "bodyStructure": part});
    let set = client.call("Email/set", json!({"create": {"a": email}})).expect("a response");
    assert!(set["created"]["a"].is_object(), "{set}");
    assert_eq!([imported, newest()], [FILE.as_bytes(); 2]);
}
