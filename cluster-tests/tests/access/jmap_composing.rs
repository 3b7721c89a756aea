//! The messages that `Email/set` creates (RFC 8621 §4.6).

use serde_json::{Value, json};
use sterna_cluster_tests::jmap_client::JmapClient;
use sterna_cluster_tests::server::TestServer;

struct Author {
    _server: TestServer,
    client: JmapClient,
    inbox: String,
}

impl Author {
    fn start() -> Self {
        let server = TestServer::start(&["ann"]);
        let client = JmapClient::log_in(&server, "ann").expect("a session");
        let inbox = client.inbox().expect("an inbox");
        Self { _server: server, client, inbox }
    }

    /// Creates an Email whose parts can name the text `t`. Returns the response of `Email/set`.
    fn create(&self, mut email: Value) -> Value {
        email["mailboxIds"] = json!({&self.inbox: true});
        email["bodyValues"] = json!({"t": {"value": "Text\n"}, "cut": {"value": "T", "isTruncated": true}});
        self.client.call("Email/set", json!({"create": {"a": email}})).expect("a response")
    }

    /// Creates an Email. Returns the same properties as `Email/get` shows them, and the message.
    fn write(&self, email: &Value) -> (Value, String) {
        let response = self.create(email.clone());
        assert!(response["notCreated"].is_null(), "{email}: {response}");
        let created = &response["created"]["a"];
        let properties: Vec<_> = email.as_object().expect("an object").keys().collect();
        let arguments = json!({"ids": [created["id"]], "properties": properties});
        let mut read = self.client.call("Email/get", arguments).expect("a response")["list"][0].take();
        read.as_object_mut().expect("an Email").remove("id");
        let message = String::from_utf8(self.download(created)).expect("UTF-8");
        let is_line = |line: &str| line.len() <= 998 && !line.contains(['\r', '\n', '\0']);
        assert!(message.split("\r\n").all(is_line), "{message:?}");
        (read, message)
    }

    fn upload(&self, file: &[u8]) -> String {
        self.client.upload(file).expect("stored")
    }

    fn download(&self, object: &Value) -> Vec<u8> {
        self.client.download(object["blobId"].as_str().expect("a blob id")).1
    }
}

fn each(parts: &Value, property: &str) -> Value {
    parts.as_array().expect("parts").iter().map(|part| part[property].clone()).collect()
}

#[test]
fn jmap_header_values_are_read_back_unchanged() {
    let author = Author::start();
    let word = "=?utf-8?q?hello?=";
    for email in [
        json!({"subject": word}),
        json!({"subject": format!("ü {word}")}),
        json!({"subject": " a\u{20}\u{20}b "}),
        json!({"subject": "a\tb"}),
        json!({"subject": "long ".repeat(300) + &"x".repeat(2000)}),
        json!({"to": [{"name": word, "email": "a@x"}]}),
        json!({"header:To:asGroupedAddresses": [{"name": word, "addresses": []}]}),
        json!({"header:Comments:asText:all": ["a", "b"]}),
        json!({"header:Resent-To:asAddresses:all": [[{"name": null, "email": "a@x"}], [{"name": "B", "email": "b@x"}]]}),
        json!({"header:X-Folded": " a\r\n\tb"}),
        json!({"header:MIME-Version:all": [" 1.0"]}),
    ] {
        assert_eq!(author.write(&email).0, email);
    }
    let (read, _) = author.write(&json!({"attachments": [{"partId": "t", "name": word}]}));
    assert_eq!(read["attachments"][0]["name"], word);
}

#[test]
fn jmap_empty_lists_write_no_fields() {
    let author = Author::start();
    let (_, message) = author.write(&json!({
        "cc": [], "bcc": [], "replyTo": [], "references": [], "inReplyTo": [], "messageId": [],
        "header:List-Help:asURLs": [],
        "header:To:asGroupedAddresses": [{"name": null, "addresses": []}],
        "textBody": [{"partId": "t", "language": []}],
    }));
    let mut names: Vec<_> = message.lines().filter_map(|line| Some(line.split_once(':')?.0)).collect();
    names.sort_unstable();
    assert_eq!(names, ["Content-Transfer-Encoding", "Content-Type", "Date", "MIME-Version", "Message-ID"]);
    assert!(message.contains("Message-ID: <"), "{message}");
}

#[test]
fn jmap_embedded_pictures_stay_attachments() {
    let author = Author::start();
    let blob = author.upload(b"\x89PNG");
    let picture = json!({"blobId": blob, "type": "image/png", "cid": "p@x", "disposition": "inline"});
    let attachments = json!([picture, {"blobId": blob, "type": "image/gif"}, {"partId": "t"}]);
    let text = json!([{"partId": "t"}]);
    for (plain, shown) in [(Value::Null, "text/html"), (text.clone(), "text/plain")] {
        let (read, message) =
            author.write(&json!({"textBody": plain, "htmlBody": text, "attachments": attachments}));
        assert_eq!(each(&read["attachments"], "type"), json!(["image/png", "image/gif", "text/plain"]));
        assert_eq!(each(&read["htmlBody"], "type"), json!(["text/html"]));
        assert_eq!(each(&read["textBody"], "type"), json!([shown]));
        assert!(message.contains("multipart/related; type=\"text/html\""), "{message}");
    }
}

#[test]
fn jmap_parts_take_fields_with_parameters() {
    let author = Author::start();
    let calendar = "text/calendar; method=REPLY; charset=latin1";
    for part in [
        json!({"partId": "t", "header:Content-Type": calendar}),
        json!({"partId": "t", "type": "text/calendar", "header:content-type:asText": calendar}),
        json!({"partId": "t", "type": calendar}),
    ] {
        let (read, message) = author.write(&json!({"bodyStructure": part}));
        assert!(message.contains("text/calendar; method=\"REPLY\"; charset=\"utf-8\"\r\n"), "{message}");
        assert_eq!(read["bodyStructure"]["type"], "text/calendar");
    }
    let part = json!({"partId": "t", "header:Content-Disposition": " inline; filename*=UTF-8''%C3%BC"});
    let signed =
        json!({"header:Content-Type": "multipart/signed; boundary=Text; micalg=x", "subParts": [part]});
    let (read, message) = author.write(&json!({"bodyStructure": signed}));
    assert_eq!(each(&read["bodyStructure"]["subParts"], "name"), json!(["ü"]));
    assert!(message.contains("micalg=\"x\"") && !message.contains("--Text"), "{message}");
    let (_, message) =
        author.write(&json!({"bodyStructure": {"partId": "t", "header:Message-ID": " <a@x>"}}));
    assert_eq!(message.matches("Message-ID").count(), 1);
}

#[test]
fn jmap_attached_files_keep_valid_lines() {
    let author = Author::start();
    for (kind, file, expected) in [
        ("message/rfc822", &b"Subject: a\n\nb\0\n"[..], &b"Subject: a\r\n\r\nb\r\n"[..]),
        ("text/plain", b"a\rb", b"a\rb"),
        ("text/plain", b"a\nb\0", b"a\nb\0"),
        ("", b"a\nb", b"a\nb"),
    ] {
        let (read, _) =
            author.write(&json!({"attachments": [{"blobId": author.upload(file), "type": kind}]}));
        assert_eq!(author.download(&read["attachments"][0]), expected, "{kind}");
    }
}

#[test]
fn jmap_refusals_of_drafts_name_their_causes() {
    let author = Author::start();
    let part = |mut part: Value| {
        part["partId"] = "t".into();
        json!({"bodyStructure": part})
    };
    let subject = json!({"partId": "t", "header:Subject": "b"});
    for (email, properties) in [
        (json!({"subject": "a", "bodyStructure": subject}), &["subject", "bodyStructure"][..]),
        (json!({"subject": "a", "textBody": [subject]}), &["subject", "textBody"]),
        (json!({"subject": "a", "header:subject": "b"}), &["subject", "header:subject"]),
        (json!({"header:X-A": "a", "header:x-a:asText": "b"}), &["header:X-A", "header:x-a:asText"]),
        (
            json!({"to": 5, "subject": 5, "header:Content-Type": "a/b"}),
            &["to", "subject", "header:Content-Type"],
        ),
        (json!({"textBody": [{"partId": "cut"}]}), &["bodyValues"]),
        (part(json!({"cid": "a", "header:Content-ID": "<b>"})), &["header:Content-ID", "cid"]),
        (part(json!({"type": "a/b", "header:Content-Type": "c/d"})), &["type", "header:Content-Type"]),
        (part(json!({"header:Content-Transfer-Encoding": "7bit"})), &["header:Content-Transfer-Encoding"]),
        (part(json!({"type": "multipart/mixed"})), &["type"]),
        (part(json!({"disposition": "in line"})), &["disposition"]),
        (part(json!({"name": 5})), &["name"]),
    ] {
        assert_eq!(
            author.create(email.clone())["notCreated"]["a"]["properties"],
            json!(properties),
            "{email}"
        );
    }
    let parameters: String = (0..100).map(|number| format!(";p{number}=1")).collect();
    let parts = vec![json!({"partId": "t", "type": format!("a/b{parameters}")}); 101];
    assert_eq!(author.create(json!({"attachments": parts}))["notCreated"]["a"]["type"], "tooLarge");
    let files = ["U1-998", &author.upload(b"a"), "U1-999", "U1-998"].map(|blob| json!({"blobId": blob}));
    let error = &author.create(json!({"attachments": files}))["notCreated"]["a"];
    assert_eq!((&error["type"], &error["notFound"]), (&json!("blobNotFound"), &json!(["U1-998", "U1-999"])));
}
