//! Searches find the names of the files in a `winmail.dat`, with and without the index.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde_json::json;
use sterna_cluster_tests::server::{Options, TestServer, address};

use super::search_index::wait_for_index;
use crate::support::{jmap_objects, mail};

/// Returns TNEF with a large file and a small one. Each has its name behind its content, as Outlook writes it.
fn winmail() -> Vec<u8> {
    let mut file = b"\x78\x9f\x3e\x22\x01\x00".to_vec();
    for (name, octets) in [("film.mp4", 700_000), ("Übersicht Q3.pdf", 10)] {
        let name: Vec<u8> = name.encode_utf16().chain([0]).flat_map(u16::to_le_bytes).collect();
        let mut properties = [1, 0x3707_001f, 1, name.len() as u32].map(u32::to_le_bytes).concat();
        properties.extend(name);
        properties.resize(properties.len().next_multiple_of(4), 0);
        let attributes =
            [(0x0006_9002_u32, vec![0_u8; 14]), (0x0006_800f, vec![0; octets]), (0x0006_9005, properties)];
        for (id, value) in attributes {
            let checksum = value.iter().fold(0_u16, |sum, octet| sum.wrapping_add(u16::from(*octet)));
            file.push(2);
            file.extend(id.to_le_bytes());
            file.extend((value.len() as u32).to_le_bytes());
            file.extend(value);
            file.extend(checksum.to_le_bytes());
        }
    }
    file
}

#[test]
fn names_in_winmail_are_found_at_once() {
    let settings = "[search]\ndocuments = false\n".to_owned();
    let server = TestServer::start_with(&["ann"], &Options { settings, ..Options::default() });
    let client = jmap_objects::client(&server, "ann");
    let lines: Vec<String> = winmail().chunks(57).map(|octets| BASE64_STANDARD.encode(octets)).collect();
    // The declared file comes last. If the indexer ran between the two, the other one alone would not be due.
    for media_type in ["application/octet-stream; name=ATT1.bin", "application/ms-tnef; name=winmail.dat"] {
        let message = format!(
            "Subject: files\r\nContent-Type: multipart/mixed; boundary=b\r\n\r\n--b\r\n\r\nHello.\r\n--b\r\n\
             Content-Type: {media_type}\r\nContent-Transfer-Encoding: base64\r\n\r\n{}\r\n--b--\r\n",
            lines.join("\r\n")
        );
        client.import(message.as_bytes()).expect("stored");
    }
    let assert_found = || {
        let mut imap = mail::log_in(&server, "ann");
        mail::command(&mut imap, "SELECT INBOX");
        for (key, expected) in [("TEXT \"ubersicht q3.pdf\"", "* SEARCH 1 2"), ("TEXT q4.pdf", "* SEARCH")] {
            let answer = mail::command(&mut imap, &format!("SEARCH {key}"));
            assert!(answer.iter().any(|line| line == expected), "{key}: {answer:?}");
        }
        let filter = json!({ "text": "übersicht", "hasAttachment": true });
        let found = jmap_objects::call(&client, "Email/query", json!({ "filter": filter }));
        assert_eq!(found["ids"].as_array().map(Vec::len), Some(2), "{found}");
        // The webmail unwraps only the file that is declared as TNEF.
        let found =
            jmap_objects::call(&client, "Email/query", json!({ "filter": {"fileName": "übersicht"} }));
        assert_eq!(found["ids"].as_array().map(Vec::len), Some(1), "{found}");
    };
    assert_found();
    server.cli(&["search", "rebuild", &address("ann")]);
    wait_for_index(&server);
    assert_found();
}
