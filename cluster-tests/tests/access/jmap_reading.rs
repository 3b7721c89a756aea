//! What JMAP shows of a message's header and body (RFC 8621 §4.1, §4.8, §4.9).

use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde_json::{Value, json};
use sterna_cluster_tests::jmap_client::JmapClient;
use sterna_cluster_tests::server::TestServer;

fn start() -> (TestServer, JmapClient) {
    let server = TestServer::start(&["ann"]);
    let client = JmapClient::log_in(&server, "ann").expect("a session");
    (server, client)
}

/// Stores a message, and returns it as `Email/get` shows it. `Email/parse` must show the same.
fn read(client: &JmapClient, message: &[u8], mut arguments: Value) -> Value {
    let stored = client.import(message).expect("stored");
    arguments["ids"] = json!([stored["id"]]);
    let mut email = client.call("Email/get", arguments.clone()).expect("a response")["list"][0].take();
    email.as_object_mut().expect("an Email").remove("id");
    arguments["blobIds"] = json!([stored["blobId"]]);
    let parsed = client.call("Email/parse", arguments).expect("a response");
    assert_eq!(parsed["parsed"][stored["blobId"].as_str().expect("an id")], email);
    email
}

/// Headers, each with a property and its value.
fn header_cases() -> Vec<(String, &'static str, Value)> {
    let ids: Vec<String> = (0..60).map(|number| format!("{number}@x")).collect();
    let address = |name: Value, email: &str| json!([{"name": name, "email": email}]);
    let cases = [
        ("Subject: quarterly\r\n\treport", "subject", json!("quarterly\treport")),
        ("Subject: =?utf-8?q?a=00=07b?=\t=?utf-8?q?c?=\td", "subject", json!("abc\td")),
        ("Subject: =?utf-8?q?Cafe=CC=81?= cre\u{300}me", "subject", json!("Caf\u{e9} cr\u{e8}me")),
        ("Subject: =?utf-8?q?=C3?= =?utf-8?q?=BC?=", "subject", json!("ü")),
        ("Subject: a=?utf-8?q?b?= =?x-none?q?c?=", "subject", json!("a=?utf-8?q?b?= =?x-none?q?c?=")),
        ("Subject: first\r\nSubject: last", "subject", json!("last")),
        ("To: a@x\r\nTo: b@x", "to", address(Value::Null, "b@x")),
        ("From: a@x\r\nFrom: =?utf-8?q?e=CC=81?= <b@x>", "from", address("\u{e9}".into(), "b@x")),
        ("Cc:", "cc", json!([])),
        (
            "Date: 1 Jan 2020 10:00 +0000\r\nDate: 2 Jan 2020 10:00 +0000",
            "sentAt",
            json!("2020-01-02T10:00:00Z"),
        ),
        ("In-Reply-To: <a@x>", "references", Value::Null),
        ("In-Reply-To: <a@x>\r\nReferences: <a@x>", "references", json!(["a@x"])),
        ("References: <a@x> (not <b@x>) <c@x>", "references", json!(["a@x", "c@x"])),
        (&format!("References: <{}>", ids.join(">\r\n <")), "references", json!(ids)),
        ("In-Reply-To: <a@x> (from <b@x>)", "inReplyTo", json!(["a@x"])),
        ("List-Help: (see <this>) <http://x/a(b)>", "header:List-Help:asURLs", json!(["http://x/a(b)"])),
        ("List-Post: NO (ask <the owner>)", "header:List-Post:asURLs", Value::Null),
    ];
    cases.into_iter().map(|(header, property, value)| (header.to_owned(), property, value)).collect()
}

#[test]
fn jmap_shows_header_fields_in_their_forms() {
    let (_server, client) = start();
    let shown = |(header, property, expected): (String, &str, Value)| {
        let email = read(&client, format!("{header}\r\n\r\n").as_bytes(), json!({"properties": [property]}));
        (email[property] != expected).then(|| format!("{header}: {email}"))
    };
    assert_eq!(header_cases().into_iter().filter_map(shown).collect::<Vec<_>>(), [""; 0]);
}

#[test]
fn jmap_part_sizes_equal_their_downloads() {
    let (_server, client) = start();
    let base64 = |octets: usize, line_octets: usize, line_end: &str| {
        let file: Vec<u8> = (0..octets).map(|at| at as u8).collect();
        let lines: Vec<String> = file.chunks(line_octets).map(|line| BASE64_STANDARD.encode(line)).collect();
        ("base64", lines.join(line_end))
    };
    let parts = [
        ("base64", "QUJDRA==".to_owned()),
        ("quoted-printable", "Gr=C3=BC=\r\n=C3=9Fe  \r\n".to_owned()),
        base64(400_001, 57, "\r\n"),
        ("base64", base64(300_000, 57, "\r\n").1 + "\r\n" + &base64(100_001, 45, " \r\n").1 + "\r\n\r\n"),
        ("base64", "\r\n".repeat(200_000)),
        ("quoted-printable", "=3D=\r\n".repeat(100_000)),
        ("x-unknown", "QUJDRA==".to_owned()),
    ];
    let part = |(encoding, text): &(&str, String)| {
        format!(
            "--b\r\nContent-Type: application/x\r\nContent-Transfer-Encoding: {encoding}\r\n\r\n{text}\r\n"
        )
    };
    let parts: String = parts.iter().map(part).collect();
    let message = format!("Content-Type: multipart/mixed; boundary=b\r\n\r\n{parts}--b--\r\n");
    for (property, path) in [("attachments", "/attachments"), ("bodyStructure", "/bodyStructure/subParts")] {
        let email = read(&client, message.as_bytes(), json!({"properties": [property]}));
        let shown = email.pointer(path).and_then(Value::as_array).expect("parts");
        let sizes: Vec<_> = shown.iter().map(|part| part["size"].as_u64().expect("a size")).collect();
        let download = |part: &Value| client.download(part["blobId"].as_str().expect("an id")).1.len() as u64;
        assert_eq!(sizes, [4, 9, 400_001, 400_001, 0, 100_000, 8]);
        assert_eq!(sizes, shown.iter().map(download).collect::<Vec<_>>());
    }
}

#[test]
fn jmap_reports_problems_of_encodings() {
    let (_server, client) = start();
    for (charset, text, is_problem) in [
        ("x-none", &b"text"[..], true),
        ("utf-8", b"a\xff", true),
        ("us-ascii", b"a\xe9", true),
        ("utf-8", "a\u{fffd}".as_bytes(), false),
        ("iso-8859-1", b"a\xe9", false),
        ("utf-7", b"+AOk-", false),
    ] {
        let message =
            [format!("Content-Type: text/plain; charset={charset}\r\n\r\n").as_bytes(), text].concat();
        let email =
            read(&client, &message, json!({"properties": ["bodyValues"], "fetchAllBodyValues": true}));
        assert_eq!(email["bodyValues"]["0"]["isEncodingProblem"], is_problem, "{charset}: {email}");
    }
}

#[test]
fn jmap_shows_all_requested_part_properties() {
    let (_server, client) = start();
    let message = b"Content-ID: (a <b>) <c@x>\r\nContent-Language: en (English), de\r\n\
                    Content-Location: http://x/a\r\n b\r\n\r\n";
    let wanted = ["subParts", "cid", "language", "location"];
    let email = read(
        &client,
        message,
        json!({"properties": ["bodyStructure", "textBody"], "bodyProperties": wanted}),
    );
    let part = json!({"subParts": null, "cid": "c@x", "language": ["en", "de"], "location": "http://x/ab"});
    assert_eq!(email, json!({"bodyStructure": part, "textBody": [part]}));
}

#[test]
fn jmap_neither_parses_nor_imports_other_files() {
    let (_server, client) = start();
    let inbox = json!({client.inbox().expect("an inbox"): true});
    let import = |email: Value| {
        client.call("Email/import", json!({"emails": {"a": email}})).expect("a response")["notCreated"]["a"]
            .take()
    };
    for file in [&b"\x89PNG\r\n\x1a\n\0\0\0\rIHDR"[..], b"just a text", b"{\"a\": 1}", b""] {
        let blob = client.upload(file).expect("stored");
        let response = client.call("Email/parse", json!({"blobIds": [blob, blob]})).expect("a response");
        assert_eq!((&response["parsed"], &response["notParsable"]), (&Value::Null, &json!([blob])));
        assert_eq!(import(json!({"blobId": blob, "mailboxIds": inbox}))["type"], "invalidEmail");
    }
    client.import(b"From a@x Thu Jan  1 00:00:00 2020\nSubject: mbox\n\n").expect("stored");
    assert_eq!(import(json!({"blobId": 5, "mailboxIds": inbox}))["properties"], json!(["blobId"]));
    let all = import(json!({"keywords": [], "receivedAt": 5}));
    assert_eq!(all["properties"], json!(["blobId", "mailboxIds", "keywords", "receivedAt"]));
}

#[test]
fn jmap_shows_type_of_encoded_attached_message() {
    let (_server, client) = start();
    let part = |kind: &str| {
        let content = BASE64_STANDARD.encode("Subject: inner\r\n\r\n");
        format!("--b\r\nContent-Type: {kind}\r\nContent-Transfer-Encoding: base64\r\n\r\n{content}\r\n")
    };
    let parts = ["Message/Global; name=a", "application/octet-stream"].map(part).concat();
    let message = format!("Content-Type: multipart/mixed; boundary=b\r\n\r\n{parts}--b--\r\n");
    let email =
        read(&client, message.as_bytes(), json!({"properties": ["attachments"], "bodyProperties": ["type"]}));
    assert_eq!(
        email["attachments"],
        json!([{"type": "message/global"}, {"type": "application/octet-stream"}])
    );
}
