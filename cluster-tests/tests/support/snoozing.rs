//! Snoozes mail as the webmail does.

use serde_json::{Value, json};
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::jmap_client::JmapClient;
use sterna_storage_types::Timestamp;
use sterna_storage_types::calendar::Day;

use super::jmap_objects::{call, create, get};

/// Seconds after which a message is due that must not return during a test.
pub(crate) const LATER: i64 = 86_400;

/// Returns the id of the folder for snoozed mail. Creates it if necessary.
pub(crate) fn folder(client: &JmapClient) -> String {
    // A new cluster refuses it until its nodes have agreed on the data format.
    wait_for("the folder for snoozed mail", || {
        let found = call(client, "Mailbox/query", json!({"filter": {"role": "snoozed"}}));
        if let Some(id) = found["ids"][0].as_str() {
            return Some(id.to_owned());
        }
        let created = create(client, "Mailbox", json!({"name": "Snoozed", "role": "snoozed"})).ok()?;
        created["id"].as_str().map(str::to_owned)
    })
}

/// Returns the patch that marks an Email as read, and snoozes it for so many seconds.
pub(crate) fn patch(client: &JmapClient, seconds: i64) -> Value {
    let mailboxes = json!({folder(client): true});
    let time = Timestamp::now().as_secs() + seconds;
    let Day { year, month, day } = Day::from_timestamp(Timestamp::from_secs(time));
    let fields = [
        ("year", i64::from(year)),
        ("month", month.into()),
        ("day", day.into()),
        ("hour", time / 3600 % 24),
        ("minute", time / 60 % 60),
        ("second", time % 60),
    ];
    let mut keywords = json!({"$seen": true});
    for (name, number) in fields {
        keywords[format!("$snooze-{name}-{number:02}")] = true.into();
    }
    json!({"mailboxIds": mailboxes, "keywords": keywords})
}

/// Stores a message with these header fields in INBOX, and returns its id.
pub(crate) fn store(client: &JmapClient, fields: &str) -> String {
    let email = client.import(format!("{fields}\r\n\r\nHello.\r\n").as_bytes()).expect("stored");
    email["id"].as_str().expect("an id").to_owned()
}

/// Stores a message, snoozes it, and returns its id.
pub(crate) fn snooze_new(client: &JmapClient, subject: &str, seconds: i64) -> String {
    let id = store(client, &format!("Subject: {subject}"));
    let response = call(client, "Email/set", json!({"update": {id.clone(): patch(client, seconds)}}));
    assert!(response["notUpdated"].is_null(), "{response}");
    id
}

/// Waits until the Email with this subject is in INBOX only, unread and marked as returned.
pub(crate) fn await_return(client: &JmapClient, subject: &str) {
    let id = wait_for("the snoozed message", || {
        let found = client.call("Email/query", json!({"filter": {"subject": subject, "hasKeyword": "$new"}}));
        found.ok()?["ids"][0].as_str().map(str::to_owned)
    });
    let email = get(client, "Email", &id);
    assert_eq!(email["mailboxIds"], json!({client.inbox().expect("an inbox"): true}));
    assert_eq!(email["keywords"], json!({"$new": true}));
}
