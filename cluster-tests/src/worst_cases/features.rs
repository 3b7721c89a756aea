//! Worst cases of the features that need settings, a role or many stored objects, and start no job.

use std::ops::Range;
use std::sync::atomic::{AtomicUsize, Ordering};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Map, Value, json};

use super::case::SENDER;
use super::delivery::submit_with;
use super::imap_client::Client;
use super::jobs::words;
use super::stage::{FeatureCase, Stage, outcome};
use crate::admin_api::ApiCaller;
use crate::bulk_mail;
use crate::jmap_client::{JmapClient, request_text};
use crate::programs::run_with;
use crate::server::{DOMAIN, PASSWORD, address};

const NONE: &Value = &Value::Null;
/// The mailboxes of the cases that keep snapshots.
const OPEN_MAILBOXES: usize = 100;

/// The cases.
pub const CASES: &[FeatureCase] = &[
    FeatureCase {
        name: "feature: sorted lists, lookup and statistics with 10,000 accounts",
        routes: &[],
        prepare: many_accounts,
        send: lists,
    },
    FeatureCase {
        name: "feature: JMAP principals among 10,000 accounts",
        routes: &[],
        prepare: many_accounts,
        send: |stage| jmap(stage, |client| client.call("Principal/query", json!({"filter": {"text": "zz"}}))),
    },
    FeatureCase {
        name: "feature: JMAP sessions with 200 shared accounts",
        routes: &[],
        prepare: shared_accounts,
        send: |stage| jmap(stage, |client| client.call("Principal/get", json!({"ids": null}))),
    },
    FeatureCase {
        name: "feature: JMAP check of a script with 3,000 regular expressions",
        routes: &[],
        prepare: |_| {},
        send: |stage| jmap(stage, validate_script),
    },
    FeatureCase {
        name: "feature: longest messages on WebSockets",
        routes: &[],
        prepare: |_| {},
        send: |stage| jmap(stage, longest_socket_messages),
    },
    FeatureCase {
        name: "feature: 100 open mailboxes with 4,096 sets of keywords",
        routes: &[],
        prepare: |stage| mailboxes_with_keywords(stage, stage.scaled(OPEN_MAILBOXES)),
        send: |stage| keep_open(stage, next_number() % stage.scaled(OPEN_MAILBOXES)),
    },
    FeatureCase {
        name: "feature: export of 20,000 messages",
        routes: &[],
        prepare: |stage| bulk_mail::append(&stage.server, SENDER, "INBOX", 0..stage.scaled(20_000) as u64, 5),
        send: |stage| stage.ask("GET", &format!("/accounts/{}/export", address(SENDER)), NONE),
    },
    FeatureCase {
        name: "feature: deletion and undelete of an account with 20,000 messages",
        routes: &[],
        prepare: |stage| {
            stage.server.add_account("leaver");
            bulk_mail::append(&stage.server, "leaver", "INBOX", 0..stage.scaled(20_000) as u64, 5);
        },
        send: |stage| {
            stage.ask("DELETE", &format!("/accounts/{}", address("leaver")), NONE);
            stage.ask("POST", &format!("/deleted-accounts/{}/restore", address("leaver")), NONE)
        },
    },
    FeatureCase {
        name: "feature: explanation of a message with most words",
        routes: &[],
        prepare: |_| {},
        send: |stage| {
            let message = STANDARD.encode(format!("Subject: x\r\n\r\n{}{}", words(0), words(1)));
            let path = format!("/accounts/{}/spam/explain", address(SENDER));
            stage.ask("POST", &path, &json!({ "message_base64": message }))
        },
    },
    FeatureCase {
        name: "feature: 1,000 blocked senders",
        routes: &[],
        prepare: |_| {},
        send: |stage| {
            let block: Vec<String> = (0..1000).map(|number| format!("{number:050}@away.test")).collect();
            stage.ask("PATCH", &format!("/accounts/{}/senders", address(SENDER)), &json!({ "block": block }))
        },
    },
    FeatureCase { name: "feature: 100 rules of an account", routes: &[], prepare: |_| {}, send: most_rules },
    FeatureCase {
        name: "feature: 100 rules, phishing checks and 1 MB of links",
        routes: &[],
        prepare: all_checks,
        send: most_links,
    },
    FeatureCase {
        name: "feature: 100 scheduled messages of 4 MB",
        routes: &[],
        prepare: |_| {},
        send: |stage| {
            let text = format!("{:998}\r\n", "x").repeat(stage.scaled(4000));
            submit_with(&stage.server, " HOLDFOR=1", &[address(SENDER)], &text)
        },
    },
    FeatureCase {
        name: "feature: events for 10 webhooks that do not answer",
        routes: &[],
        prepare: silent_webhooks,
        send: |stage| {
            let sent = stage.deliver(&stage.accounts(DOMAIN, 100), "Subject: x\r\n\r\nx");
            sent.err().unwrap_or_else(|| "250".to_owned())
        },
    },
    FeatureCase {
        name: "feature: SCIM group with 2,000 members",
        routes: &[],
        prepare: scim_users,
        send: scim_group,
    },
    FeatureCase {
        name: "feature: rotation and check of DKIM keys",
        routes: &[],
        prepare: |_| {},
        send: |stage| {
            stage.ask("POST", &format!("/domains/{DOMAIN}/dkim-rotation"), NONE);
            stage.ask("POST", &format!("/domains/{DOMAIN}/dkim-check"), NONE)
        },
    },
];

/// Returns a number that no other connection gets.
pub(super) fn next_number() -> usize {
    static NEXT: AtomicUsize = AtomicUsize::new(0);
    NEXT.fetch_add(1, Ordering::Relaxed)
}

fn many_accounts(stage: &mut Stage) {
    stage.create_accounts(DOMAIN, 10_000);
}

fn lists(stage: &Stage) -> String {
    let paths = [
        "/accounts?limit=1000&sort=storage",
        "/accounts?limit=1000&search=zz",
        "/lookup?search=zz",
        "/domain-summaries",
        "/statistics?period=month",
    ];
    let mut outcomes = paths.into_iter().map(|path| stage.ask("GET", path, NONE));
    outcomes.find(|outcome| outcome != "200").unwrap_or_else(|| "200".to_owned())
}

fn jmap(stage: &Stage, send: fn(&JmapClient) -> Result<Value, String>) -> String {
    let outcome = JmapClient::log_in(&stage.server, SENDER).and_then(|client| send(&client));
    let outcome = outcome.err().unwrap_or_else(|| "OK".to_owned());
    assert!(!["serverFail", "500"].contains(&outcome.as_str()), "the server has failed");
    outcome
}

/// Each client reads the session object, which lists these accounts.
fn shared_accounts(stage: &mut Stage) {
    for number in 0..stage.scaled(200) {
        let team = address(&format!("team{number}"));
        stage.server.cli(&["account", "add", &team, "--shared"]);
        stage.server.cli(&["account", "share", &team, "--with", &address(SENDER)]);
    }
}

fn validate_script(client: &JmapClient) -> Result<Value, String> {
    let keys: Vec<String> = (0..3000).map(|number| format!("\"(a|b){{9}}{number}\"")).collect();
    let script = format!("require \"regex\"; if header :regex \"a\" [{}] {{ stop; }}", keys.join(","));
    client.call("SieveScript/validate", json!({ "blobId": client.upload(script.as_bytes())? }))
}

fn longest_socket_messages(client: &JmapClient) -> Result<Value, String> {
    let request = request_text(&[("Core/echo", json!({ "text": "x".repeat((1 << 20) - 1000) }))]);
    let mut socket = client.open_socket()?;
    (0..3).try_for_each(|_| socket.request(&request).map(drop)).map(|()| Value::Null)
}

/// Creates the mailboxes `Box0` and so on. Each message has another set of about 100 keywords, which is what
/// makes a snapshot largest.
fn mailboxes_with_keywords(stage: &Stage, mailboxes: usize) {
    let mut client = Client::log_in(&stage.server);
    client.run("CREATE Box0");
    let messages = stage.scaled(4096);
    for first in (0..messages).step_by(512) {
        client.run(&append_with_keywords("Box0", first..messages.min(first + 512)));
    }
    client.run("EXAMINE Box0");
    for number in 1..mailboxes {
        client.run(&format!("CREATE Box{number}"));
        client.run(&format!("COPY 1:* Box{number}"));
    }
}

/// Returns an APPEND of messages. Each number below 4,096 gives another set of 88 to 100 keywords.
pub fn append_with_keywords(mailbox: &str, numbers: Range<usize>) -> String {
    let message = |number: usize| {
        let bits = (0..100usize).filter(|bit| *bit >= 12 || (number >> *bit) & 1 == 1);
        format!(" ({}) {{6+}}\r\nA: b\r\n", bits.map(|bit| format!("k{bit}")).collect::<Vec<_>>().join(" "))
    };
    format!("APPEND {mailbox}{}", numbers.map(message).collect::<String>())
}

/// Opens a mailbox, and leaves its connection open.
fn keep_open(stage: &Stage, number: usize) -> String {
    let mut client = Client::log_in(&stage.server);
    let outcome = client.ask(&format!("EXAMINE Box{number}"));
    stage.keep(client.0);
    outcome
}

fn most_rules(stage: &Stage) -> String {
    let rule = |number: usize| {
        let condition =
            json!({ "field": "subject", "comparison": "contains", "value": format!("{number:060}") });
        let actions = json!([{ "kind": "move", "value": "Junk" }]);
        json!({ "name": "", "enabled": true, "any": false, "conditions": [condition], "actions": actions })
    };
    let rules: Vec<Value> = (0..100).map(rule).collect();
    stage.ask("PATCH", &format!("/accounts/{}/filter", address(SENDER)), &json!({ "rules": rules }))
}

fn all_checks(stage: &mut Stage) {
    stage.configure("[policy]\nunchecked_networks = [\"127.0.0.200\"]");
    stage.create_accounts(DOMAIN, 1000);
    let mut command =
        stage.server.command(&["domain", "set", DOMAIN, "--phishing-checks", "--mark-external"]);
    for number in 0..100 {
        command.arg("--rule").arg(format!("junk header X-Long: {}{number}", "a".repeat(300)));
    }
    run_with(&mut command, b"").succeeded();
}

fn most_links(stage: &Stage) -> String {
    let long = format!("X-Long: {}\r\n", "a".repeat(900)).repeat(stage.scaled(500));
    let link = |number| format!("<a href=\"https://examp{number}e.test/\">https://{DOMAIN}/</a>\r\n");
    let links: String = (0..stage.scaled(16_000)).map(link).collect();
    let message = format!("{long}Content-Type: text/html\r\n\r\n{links}");
    stage.deliver(&[address(SENDER)], &message).err().unwrap_or_else(|| "250".to_owned())
}

fn silent_webhooks(stage: &mut Stage) {
    stage.configure("[webhooks]\ndomain_private_networks = [\"127.0.0.1\"]");
    stage.create_accounts(DOMAIN, 100);
    let url = format!("https://{}/", stage.silent_peer.local_addr().expect("bound"));
    for _ in 0..10 {
        stage.token.ok("POST", "/webhooks", &json!({ "url": url, "domain": DOMAIN }));
    }
}

fn scim(stage: &Stage, method: &str, path: &str, body: &Value) -> (u16, String) {
    stage.admin.send_to(method, &format!("/scim/v2/{DOMAIN}{path}"), &body.to_string())
}

/// Creates users, and hands their ids to the clients as the members of a group.
fn scim_users(stage: &mut Stage) {
    let new = json!({ "name": "provider", "password": PASSWORD, "mail_access": true });
    let created = stage.admin.ok("POST", &format!("/accounts/{}/tokens", address(SENDER)), &new);
    let token = created["token"].as_str().expect("a token");
    stage.admin = ApiCaller::with_credentials(&stage.server, format!("Authorization: Bearer {token}\r\n"));
    let member = |address: String| {
        let user = json!({ "schemas": ["urn:ietf:params:scim:schemas:core:2.0:User"], "userName": address });
        let (status, body) = scim(stage, "POST", "/Users", &user);
        assert_eq!(status, 201, "{body}");
        let user: Map<String, Value> = serde_json::from_str(&body).expect("JSON");
        json!({ "value": user["id"] })
    };
    let members: Value = stage.accounts(DOMAIN, 2000).into_iter().map(member).collect();
    stage.prepared = members.to_string();
}

fn scim_group(stage: &Stage) -> String {
    let group = json!({
        "schemas": ["urn:ietf:params:scim:schemas:core:2.0:Group"],
        "displayName": address(&format!("group{}", next_number())),
        "members": serde_json::from_str::<Value>(&stage.prepared).expect("JSON"),
    });
    outcome(&scim(stage, "POST", "/Groups", &group))
}
