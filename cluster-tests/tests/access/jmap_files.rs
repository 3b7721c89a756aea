//! What counts as a file, and what JMAP shows of signed mail and of attached cards.

use std::process::Command;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde_json::{Value, json};
use sterna_cluster_tests::server::{Options, TestServer, address};

use super::search_index::wait_for_index;
use crate::support::jmap_objects::{call, client};

/// Returns a multipart with a text and one further part.
fn multipart(subtype: &str, text: &str, fields: &str) -> String {
    format!(
        "Content-Type: multipart/{subtype}; boundary=b\r\n\r\n--b\r\nContent-Type: text/html\r\n\r\n{text}\r\n\
         --b\r\nContent-Type: {fields}\r\n\r\ncontent\r\n--b--\r\n"
    )
}

/// Returns an entity that OpenSSL has signed opaquely, with indefinite lengths.
fn signed(entity: &str) -> String {
    let folder = tempfile::tempdir().expect("a temporary folder");
    std::fs::write(folder.path().join("entity"), entity).expect("written");
    let openssl = |arguments: &str| {
        let output = Command::new("openssl").args(arguments.split(' ')).current_dir(folder.path()).output();
        let output = output.expect("openssl runs");
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        output.stdout
    };
    openssl("req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=a -keyout key -out cert");
    let file = openssl("cms -sign -nodetach -stream -binary -in entity -signer cert -inkey key -outform DER");
    let lines: Vec<String> = file.chunks(57).map(|octets| BASE64_STANDARD.encode(octets)).collect();
    format!(
        "Content-Type: application/x-pkcs7-mime; name=smime.p7m\r\nContent-Transfer-Encoding: base64\r\n\r\n{}\r\n",
        lines.join("\r\n")
    )
}

#[test]
fn files_are_counted_found_and_unwrapped() {
    let settings = "[search]\ndocuments = false\n[public]\ndav = true\n".to_owned();
    let server = TestServer::start_with(&["ann"], &Options { settings, ..Options::default() });
    let ann = client(&server, "ann");
    let pdf = multipart("mixed", "Hello", "application/pdf\r\nContent-Disposition: inline; filename=inv.pdf");
    let messages = [
        ("mention", multipart("mixed", "See inv.pdf", "application/zip; name=other.zip")),
        ("logo", multipart("related", "<img src=cid:a@b>", "image/png; name=inv.png\r\nContent-ID: <a@b>")),
        ("clear", multipart("signed", "Hello", "application/pgp-signature; name=inv.asc")),
        ("opaque", signed("Content-Type: text/plain\r\n\r\nSee inv.pdf")),
        ("wrapped", signed(&pdf)),
        // So few messages are indexed only with a document. The indexer may already have taken the first ones.
        ("inline", pdf),
    ];
    let ids = messages.each_ref().map(|(subject, entity)| {
        ann.import(format!("Subject: {subject}\r\n{entity}").as_bytes()).expect("stored")["id"].take()
    });
    let subjects = |filter: Value| {
        let found = call(&ann, "Email/query", json!({ "filter": filter }));
        let found = found["ids"].as_array().expect("ids");
        let kept = messages.iter().zip(&ids).filter(|(_, id)| found.contains(id));
        kept.map(|((subject, _), _)| *subject).collect::<Vec<_>>()
    };
    assert_eq!(subjects(json!({"hasAttachment": true})), ["mention", "wrapped", "inline"]);
    assert_eq!(subjects(json!({"fileName": "INV."})), ["wrapped", "inline"]);
    server.cli(&["search", "rebuild", &address("ann")]);
    wait_for_index(&server);
    assert_eq!(subjects(json!({"fileName": "INV."})), ["wrapped", "inline"]);

    let get = |unwrap: bool| {
        let arguments = json!({"ids": [ids[4]], "fetchHTMLBodyValues": true, "unwrap": unwrap});
        call(&ann, "Email/get", arguments)["list"][0].take()
    };
    assert_eq!(get(false)["attachments"][0]["name"], "smime.p7m");
    let email = get(true);
    let text = email["htmlBody"][0]["partId"].as_str().expect("a text");
    assert_eq!(email["bodyValues"][text]["value"], "Hello");
    assert_eq!(email["subject"], "wrapped");
    assert_eq!(email["preview"], "Hello");
    let file = email["attachments"][0]["blobId"].as_str().expect("a file");
    assert_eq!(ann.download(file), (200, b"content".to_vec()));

    // The second file is in GBK, and names no charset.
    let cards = b"BEGIN:VCARD\r\nVERSION:2.1\r\nFN;CHARSET=ISO-8859-1;ENCODING=QUOTED-PRINTABLE:J=F6rg\r\nEND:VCARD\r\n";
    let chinese =
        b"BEGIN:VCARD\r\nVERSION:3.0\r\nFN:\xd5\xc5\xce\xb0\r\nORG:\xb1\xb1\xbe\xa9\xbf\xc6\xbc\xbc\
        \xd3\xd0\xcf\xde\xb9\xab\xcb\xbe\r\nEND:VCARD\r\n";
    for (file, name) in [(&cards[..], "Jörg"), (&chinese[..], "张伟")] {
        let blob = ann.upload(&file.repeat(2)).expect("stored");
        let parsed = call(&ann, "ContactCard/parse", json!({"blobIds": [blob]}))["parsed"][&blob].take();
        assert_eq!(parsed[0]["name"]["full"], name);
        assert!(parsed[0]["uid"].is_string() && parsed[0]["uid"] == parsed[1]["uid"], "{parsed}");
    }
}
