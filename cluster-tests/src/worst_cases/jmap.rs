//! Worst cases of JMAP. A case that needs a message uses the newest one of the account.

use std::time::Duration;

use serde_json::{Map, Value, json};

use super::case::{SENDER, WorstCase};
use crate::bulk_mail;
use crate::host::wait_within;
use crate::jmap_client::{JmapClient, reference, request_text};
use crate::server::TestServer;

macro_rules! cases {
    ($($name:literal: $prepare:ident, $send:ident;)*) => {
        &[$(WorstCase { name: $name, prepare: $prepare, send: |server| outcome(server, $send) }),*]
    };
}

/// The cases.
pub const CASES: &[WorstCase] = cases! {
    "JMAP references that double": nothing, doubling_references;
    "JMAP references that double, by WebSocket": nothing, doubling_references_by_socket;
    "JMAP request of empty names": nothing, empty_names;
    "JMAP request of JSON inside a string": nothing, json_inside_string;
    "JMAP request of the most values": nothing, most_values;
    "JMAP request of the longest text": nothing, longest_text;
    "JMAP request of the deepest nesting": nothing, deepest_nesting;
    "JMAP properties repeated": long_header, repeated_properties;
    "JMAP properties in 2,000 spellings": long_header, too_many_spellings;
    "JMAP properties in 256 spellings": long_header, most_spellings;
    "JMAP properties of 10,000 parts": many_parts, part_properties;
    "JMAP properties of the longest texts": long_texts, body_values;
    "JMAP sizes of 10,000 encoded parts": encoded_parts, part_sizes;
    "JMAP draft that repeats a text": nothing, repeated_text;
    "JMAP draft that repeats a file": long_subject, repeated_file;
    "JMAP draft that repeats a field name": nothing, repeated_field_name;
    "JMAP blob with a padded id": many_parts, padded_blob_id;
    "JMAP blob of the deepest nesting": nested_messages, deepest_blob;
    "JMAP blob of the most sources": long_subject, most_sources;
    "JMAP query of four million words": nothing, million_words;
    "JMAP query of the most conditions": long_subject, most_conditions;
    "JMAP query of 50,000 comparators": nothing, many_comparators;
    "JMAP query of mailboxes with 50,000 conditions": nothing, many_mailbox_conditions;
    "JMAP query for snippets of the longest terms": long_subject, longest_snippet_terms;
    "JMAP Thread of 100,000 Emails": long_thread, whole_thread;
    "JMAP Thread of 100,000 Emails, queried by its keywords": long_thread, most_conditions;
    "JMAP patch of 100,000 keywords": long_subject, many_keywords;
};

/// The refusal of a request or the error of a call, unless all is well.
type Outcome<T = ()> = Result<T, String>;

fn outcome(server: &TestServer, send: fn(&JmapClient) -> Outcome) -> String {
    let outcome = JmapClient::log_in(server, SENDER).and_then(|client| send(&client));
    let outcome = outcome.err().unwrap_or_else(|| "OK".to_owned());
    assert!(!["serverFail", "500"].contains(&outcome.as_str()), "the server has failed");
    outcome
}

fn store(server: &TestServer, message: &str) {
    JmapClient::log_in(server, SENDER).and_then(|client| client.import(message.as_bytes())).expect("stored");
}

fn nothing(_: &TestServer) {}

fn long_header(server: &TestServer) {
    let to = vec!["a@b"; 5_000].join(",\r\n ");
    let long = format!(" {}\r\n", "x".repeat(900)).repeat(500);
    store(server, &format!("To: {to}\r\nX-Abcdefghijkl:{long}\r\nText\r\n"));
}

fn many_parts(server: &TestServer) {
    let parts = "--b\r\n\r\nx\r\n".repeat(9_999);
    store(server, &format!("Content-Type: multipart/mixed; boundary=b\r\n\r\n{parts}--b--\r\n"));
}

/// The size and the type of each part are known only after it has been read.
fn encoded_parts(server: &TestServer) {
    let header = "Content-Type: application/octet-stream\r\nContent-Transfer-Encoding: quoted-printable";
    let parts = format!("--b\r\n{header}\r\n\r\n{}\r\n", "=3D".repeat(100)).repeat(9_999);
    store(server, &format!("Content-Type: multipart/mixed; boundary=b\r\n\r\n{parts}--b--\r\n"));
}

/// JSON needs six octets for each of these characters.
fn long_texts(server: &TestServer) {
    let part = format!("--b\r\n\r\n{}", format!("{}\r\n", "\u{1}".repeat(998)).repeat(4_000));
    store(server, &format!("Content-Type: multipart/mixed; boundary=b\r\n\r\n{}--b--\r\n", part.repeat(3)));
}

fn long_subject(server: &TestServer) {
    let text = "a".repeat(200_000);
    store(server, &format!("Subject: {text}\r\n\r\n{text}\r\n"));
}

fn nested_messages(server: &TestServer) {
    let text = format!("{}\r\n", "x".repeat(998)).repeat(2_000);
    store(server, &format!("{}\r\n{text}", "Content-Type: message/rfc822\r\n\r\n".repeat(9)));
}

/// Returns the id of the newest Email, and its blob id.
fn newest(client: &JmapClient) -> Outcome<(String, String)> {
    let found = client.call("Email/query", json!({"limit": 1}))?;
    let id = found["ids"][0].as_str().expect("a stored message");
    Ok((id.to_owned(), id.replacen('M', "B", 1)))
}

fn first_error(responses: &[Value]) -> Outcome {
    responses
        .iter()
        .find_map(|response| response["type"].as_str())
        .map_or(Ok(()), |kind| Err(kind.to_owned()))
}

fn doubling_request() -> String {
    let echo =
        |at: usize| json!({"#a": reference(at, "Core/echo", ""), "#b": reference(at, "Core/echo", "")});
    let arguments = [json!({"a": "x".repeat(100)})].into_iter().chain((0..63).map(echo));
    request_text(&arguments.map(|arguments| ("Core/echo", arguments)).collect::<Vec<_>>())
}

fn doubling_references(client: &JmapClient) -> Outcome {
    first_error(&client.request(&doubling_request())?)
}

fn doubling_references_by_socket(client: &JmapClient) -> Outcome {
    first_error(&client.open_socket()?.request(&doubling_request())?)
}

/// Sends a request that has this JSON in a member that the server ignores.
fn with_ignored(client: &JmapClient, json: &str) -> Outcome {
    client.request(&format!(r#"{{"using":[],"methodCalls":[],"ignored":{json}}}"#)).map(drop)
}

fn empty_names(client: &JmapClient) -> Outcome {
    with_ignored(client, &format!("[{}0]", r#"{"":0},"#.repeat(1_400_000)))
}

fn json_inside_string(client: &JmapClient) -> Outcome {
    let inner = r#"{\"\":0},"#.repeat(1_100_000);
    with_ignored(client, &format!(r#"{{"$serde_json::private::RawValue":"[{inner}0]"}}"#))
}

fn most_values(client: &JmapClient) -> Outcome {
    with_ignored(client, &format!("[{}0]", r#"{"":0},"#.repeat(95_000)))
}

fn longest_text(client: &JmapClient) -> Outcome {
    with_ignored(client, &format!(r#""{}""#, "x".repeat((10 << 20) - 100)))
}

fn deepest_nesting(client: &JmapClient) -> Outcome {
    with_ignored(client, &"[".repeat(5 << 20))
}

fn with_properties(client: &JmapClient, properties: Vec<String>) -> Outcome {
    client.call("Email/get", json!({"ids": [newest(client)?.0], "properties": properties})).map(drop)
}

/// Returns properties that name one field, with different letters in upper case.
fn spellings(count: usize) -> Vec<String> {
    let spelling = |number: usize| {
        let letter = |(at, letter): (usize, char)| {
            if number >> at & 1 == 1 { letter.to_ascii_uppercase() } else { letter }
        };
        format!("header:x-{}", "abcdefghijkl".chars().enumerate().map(letter).collect::<String>())
    };
    (0..count).map(spelling).collect()
}

fn repeated_properties(client: &JmapClient) -> Outcome {
    with_properties(client, vec!["to".to_owned(); 2_000])
}

fn too_many_spellings(client: &JmapClient) -> Outcome {
    with_properties(client, spellings(2_000))
}

fn most_spellings(client: &JmapClient) -> Outcome {
    with_properties(client, spellings(256))
}

fn part_properties(client: &JmapClient) -> Outcome {
    let properties: Vec<String> = (0..256).map(|number| format!("header:{number:0250}")).collect();
    let arguments = json!({"blobIds": [newest(client)?.1], "properties": ["bodyStructure"], "bodyProperties": properties});
    client.call("Email/parse", arguments).map(drop)
}

fn part_sizes(client: &JmapClient) -> Outcome {
    client.call("Email/get", json!({"ids": [newest(client)?.0], "properties": ["attachments"]})).map(drop)
}

fn body_values(client: &JmapClient) -> Outcome {
    let arguments =
        json!({"ids": [newest(client)?.0], "properties": ["bodyValues"], "fetchAllBodyValues": true});
    client.call("Email/get", arguments).map(drop)
}

/// Creates one object with a `/set` or `/upload` method.
fn create(client: &JmapClient, method: &str, object: Value) -> Outcome {
    let response = client.call(method, json!({"create": {"new": object}}))?;
    first_error(std::slice::from_ref(&response["notCreated"]["new"]))
}

fn create_draft(client: &JmapClient, mut email: Value) -> Outcome {
    email["mailboxIds"] = json!({client.inbox()?: true});
    create(client, "Email/set", email)
}

fn repeated_text(client: &JmapClient) -> Outcome {
    let parts = vec![json!({"partId": "a"}); 1_000];
    create_draft(client, json!({"attachments": parts, "bodyValues": {"a": {"value": "x".repeat(1 << 20)}}}))
}

fn repeated_file(client: &JmapClient) -> Outcome {
    create_draft(client, json!({"attachments": vec![json!({"blobId": newest(client)?.1}); 5_000]}))
}

fn repeated_field_name(client: &JmapClient) -> Outcome {
    create_draft(client, json!({format!("header:X-{}:all", "x".repeat(100_000)): vec![""; 9_000]}))
}

/// The blob id of each part begins with that of the message.
fn padded_blob_id(client: &JmapClient) -> Outcome {
    let (_, blob) = newest(client)?;
    let padded = format!("{blob}_{}", "0".repeat(100_000));
    let response = client.call("Email/parse", json!({"blobIds": [padded], "properties": ["textBody"]}))?;
    if response["notFound"].is_null() { Ok(()) } else { Err("notFound".to_owned()) }
}

fn deepest_blob(client: &JmapClient) -> Outcome {
    let id = format!("{}{}", newest(client)?.1, "_0".repeat(8));
    let response = client.call("Blob/get", json!({"ids": [id], "properties": ["digest:sha-512"]}))?;
    assert_eq!(response["notFound"], json!([]));
    Ok(())
}

/// The last source is refused, so that the limit of a day's uploads does not end the work early.
fn most_sources(client: &JmapClient) -> Outcome {
    let mut data = vec![json!({"blobId": newest(client)?.1}); 63];
    data.push(json!({"data:asBase64": "?"}));
    create(client, "Blob/upload", json!({"data": data}))
}

fn million_words(client: &JmapClient) -> Outcome {
    client.call("Email/query", json!({"filter": {"subject": "a ".repeat(4_000_000)}})).map(drop)
}

fn most_conditions(client: &JmapClient) -> Outcome {
    let mut conditions = vec![json!({"someInThreadHaveKeyword": "none"}); 135];
    conditions.extend(vec![json!({"subject": format!("{}b", "a".repeat(4_095))}); 64]);
    let sort = vec![json!({"property": "subject"}); 16];
    client
        .call("Email/query", json!({"filter": {"operator": "NOT", "conditions": conditions}, "sort": sort}))
        .map(drop)
}

fn long_thread(server: &TestServer) {
    bulk_mail::append(server, SENDER, "INBOX", 0..100_000, u64::MAX);
    let client = JmapClient::log_in(server, SENDER).expect("a session");
    wait_within(Duration::from_secs(600), "the index", || client.call("Mailbox/get", json!({})).ok());
}

fn whole_thread(client: &JmapClient) -> Outcome {
    client.call("Thread/get", json!({})).map(drop)
}

fn many_comparators(client: &JmapClient) -> Outcome {
    let sort = r#"{"property":"size"},"#.repeat(50_000);
    let call = format!(
        r#"["Email/query",{{"accountId":"{}","sort":[{sort}{{"property":"to"}}]}},"0"]"#,
        client.account
    );
    first_error(
        &client.request(&format!(r#"{{"using":["urn:ietf:params:jmap:mail"],"methodCalls":[{call}]}}"#))?,
    )
}

fn many_mailbox_conditions(client: &JmapClient) -> Outcome {
    let filter = json!({"operator": "OR", "conditions": vec![json!({}); 50_000]});
    client.call("Mailbox/query", json!({"filter": filter})).map(drop)
}

fn longest_snippet_terms(client: &JmapClient) -> Outcome {
    let conditions = vec![json!({"text": format!("{}b", "a".repeat(4_095))}); 16];
    let filter = json!({"operator": "OR", "conditions": conditions});
    client.call("SearchSnippet/get", json!({"filter": filter, "emailIds": [newest(client)?.0]})).map(drop)
}

fn many_keywords(client: &JmapClient) -> Outcome {
    let (id, _) = newest(client)?;
    let keywords: Map<String, Value> =
        (0..100_000).map(|number| (format!("k{number}"), true.into())).collect();
    let response = client.call("Email/set", json!({"update": {&id: {"keywords": keywords}}}))?;
    first_error(std::slice::from_ref(&response["notUpdated"][&id]))
}
