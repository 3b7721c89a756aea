//! The settings that the cluster stores.

use sterna_storage_directory::ConfigOrigin;
use sterna_storage_mail::queue::NodeSettings;

use super::*;

const SECRET: &str = "never-to-be-shown";

fn route(host: &str, password: &str) -> Value {
    let route =
        json!({ "domain": "far.test", "host": host, "tls": "required", "login": "me", "password": password });
    json!({ "set": { "outbound.route": [route] } })
}

impl Server {
    async fn set_config(&self, key: &str, value: Value) -> Value {
        self.ok(Method::PATCH, "/config", json!({ "set": { key: value } })).await
    }

    async fn stored_config(&self) -> String {
        self.state
            .directory
            .configuration()
            .await
            .expect("reads")
            .text
            .as_ref()
            .expect("readable")
            .expose()
            .clone()
    }
}

#[tokio::test]
async fn secret_is_stored_and_never_shown() {
    let server = Server::with_roles().await;
    let root = server.log_in("root@b.example").await;
    let mut shown = Vec::new();
    for (method, path, body, expected) in [
        (Method::PATCH, "/config", route("relay.test", &format!("{SECRET}-1")), 200),
        (Method::PATCH, "/config", route("relay.test", &format!("{SECRET}-2")), 200),
        (Method::PATCH, "/config", route("relay.test", "(sealed)"), 200),
        (Method::PATCH, "/config", route("other.test", "(sealed)"), 400),
        (Method::PATCH, "/config", route("not a host", SECRET), 400),
        (Method::POST, "/config/rollback", json!({}), 200),
        (Method::GET, "/config", Value::Null, 200),
        (Method::GET, "/config/history", Value::Null, 200),
        (Method::GET, "/audit?kind=changes&limit=3", Value::Null, 200),
    ] {
        let (status, answer) = server.call_as(&root, method, path, body).await;
        assert_eq!(status, expected, "{path} {answer}");
        assert!(!answer.to_string().contains(SECRET), "{path} {answer}");
        shown.push(answer);
    }
    assert!(server.stored_config().await.contains(&format!("{SECRET}-1")));
    assert_eq!((&shown[2]["revision"], &shown[2]["changes"]), (&json!(2), &json!([])));
    let history = shown[7]["items"].as_array().expect("a page");
    assert_eq!((history.len(), &history[0]["author"]), (3, &json!("root@b.example")));
    assert_eq!(history[2]["changes"][0]["new"][0]["password"], "(sealed)");
    let entries = shown[8]["items"].as_array().expect("a page");
    let actions: Vec<_> = entries.iter().map(|entry| entry["action"].as_str().expect("text")).collect();
    assert_eq!(actions, ["POST /config/rollback", "PATCH /config", "PATCH /config"]);
    for entry in entries {
        let action = entry["action"].as_str().expect("text");
        let is_its_route =
            |route: &crate::http::routes::Route| format!("{} {}", route.method, route.path) == action;
        assert_eq!(
            entry["summary"],
            crate::http::routes::table().into_iter().find(is_its_route).expect("a route").summary
        );
        assert_eq!(
            (&entry["actor"], &entry["changes"][0]["field"]),
            (&json!("root@b.example"), &json!("outbound.route"))
        );
        assert!(entry["changes"][0]["new"].as_str().is_some_and(|new| new.contains("(sealed)")), "{entry}");
    }
}

#[tokio::test]
async fn paths_and_invalid_values_are_not_stored() {
    let server = Server::start().await;
    for (key, value) in [
        ("server.data", json!("/srv/mail")),
        ("webhooks.authority", json!("ca.pem")),
        ("filters.clamd", json!({ "address": "/run/clamd" })),
        ("outbound.route", json!([{ "domain": "*", "host": "a.test", "login": "me", "password_file": "p" }])),
        ("smtp.recipients", json!(1)),
        ("smtp.recipients", json!("many")),
        ("smtp.recipients", Value::Null),
        ("smtp.nothing", json!(1)),
    ] {
        let body = json!({ "set": { "smtp.connections": 500, key: value } });
        let (status, answer) = server.call(Method::PATCH, "/config", body).await;
        assert_eq!((status.as_u16(), &answer["error"]["field"]), (400, &json!(key)), "{answer}");
    }
    let long = route("relay.test", &"x".repeat(65 << 10));
    server.fails(Method::PATCH, "/config", long, (413, "too_large")).await;
    let dry = json!({ "set": { "smtp.recipients": 300 }, "dry_run": true });
    let dry = server.ok(Method::PATCH, "/config", dry).await;
    assert_eq!(dry["changes"], json!([{ "key": "smtp.recipients", "old": null, "new": 300 }]));
    assert_eq!(server.ok(Method::GET, "/config", Value::Null).await["revision"], 0);
    assert_eq!(server.ok(Method::GET, "/audit", Value::Null).await["items"], json!([]));
}

#[tokio::test]
async fn only_token_changes_guarded_setting() {
    let server = Server::with_roles().await;
    let root = server.log_in("root@b.example").await;
    server.set_config("audit.days", json!(500)).await;
    for (method, path, body, expected) in [
        (Method::PATCH, "/config", json!({ "set": { "audit.days": 0 } }), 403),
        (Method::PATCH, "/config", json!({ "unset": ["audit.days"] }), 403),
        (Method::POST, "/config/rollback", json!({}), 403),
        (Method::PATCH, "/config", json!({ "set": { "audit.days": 500, "smtp.recipients": 300 } }), 200),
        (Method::POST, "/config/rollback", json!({ "revision": 0 }), 403),
        (Method::POST, "/config/rollback", json!({}), 200),
    ] {
        let (status, answer) = server.call_as(&root, method, path, body.clone()).await;
        assert_eq!(status, expected, "{body} {answer}");
    }
    assert_eq!(server.stored_config().await, "\"audit.days\" = 500\n");
}

#[tokio::test]
async fn rollback_replaces_invalid_revision() {
    let server = Server::start().await;
    server.set_config("smtp.recipients", json!(300)).await;
    let invalid = Secret::new("'smtp.recipients' = 'many'\n'of.later_release' = 1".to_owned());
    server
        .state
        .directory
        .store_configuration(1, "a later release", ConfigOrigin::Change, &invalid)
        .await
        .expect("stored");
    assert_eq!(server.ok(Method::POST, "/config/rollback", json!({})).await["revision"], 3);
    assert_eq!(server.stored_config().await, "\"smtp.recipients\" = 300\n");
    server.fails(Method::POST, "/config/rollback", json!({}), (400, "invalid")).await;
    server.fails(Method::POST, "/config/rollback", json!({ "revision": 4 }), (404, "not_found")).await;
    server.ok(Method::POST, "/config/rollback", json!({ "revision": 0 })).await;
    assert_eq!(server.stored_config().await, "");

    let first = server.ok(Method::GET, "/config/history?limit=3", Value::Null).await;
    assert_eq!(first["items"][0]["changes"], json!([{ "key": "smtp.recipients", "old": 300, "new": null }]));
    assert_eq!((&first["items"][2]["changes"][1]["old"], &first["next"]), (&json!(300), &json!("2")));
    let second = server.ok(Method::GET, "/config/history?limit=3&after=2", Value::Null).await;
    assert_eq!((&second["items"][0]["author"], &second["next"]), (&json!("admin token"), &Value::Null));
}

#[tokio::test]
async fn concurrent_changes_of_other_keys_all_stay() {
    let server = Server::start().await;
    let keys = ["smtp.recipients", "smtp.connections", "imap.connections", "outbound.port", "audit.days"];
    futures::future::join_all(keys.map(|key| server.set_config(key, json!(321)))).await;
    assert_eq!(server.stored_config().await.matches("= 321").count(), keys.len());

    let based_on = |revision: u64, key: &str| json!({ "set": { key: 400 }, "based_on": revision });
    server.ok(Method::PATCH, "/config", based_on(5, "smtp.recipients")).await;
    server.fails(Method::PATCH, "/config", based_on(5, "smtp.recipients"), (412, "changed")).await;
    assert_eq!(server.ok(Method::PATCH, "/config", based_on(5, "smtp.connections")).await["revision"], 7);
}

#[tokio::test]
async fn reply_names_nodes_that_do_not_follow() {
    let server = Server::start().await;
    let following =
        |name: &str| NodeSettings { name: name.to_owned(), seen: 1, running: 1, ..NodeSettings::default() };
    let in_file = |key: &str, text: &str| [(key.to_owned(), text.to_owned())].into();
    for status in [
        NodeSettings { in_file: in_file("smtp.recipients", "300"), ..following("agrees") },
        NodeSettings { seen: 0, running: 0, ..following("behind") },
        NodeSettings { running: 0, problem: Some("no such file".to_owned()), ..following("fails") },
        NodeSettings { in_file: in_file("outbound.port", "26"), ..following("has other key") },
        NodeSettings { in_file: in_file("smtp.recipients", "200"), ..following("overrides") },
        NodeSettings { awaiting_restart: vec!["queue.entries".to_owned()], ..following("restarts") },
    ] {
        let queue = Queue::open(server.database.clone(), server.state.bodies.clone(), QueueConfig::default());
        queue.await.expect("opens").publish_settings(&status).await.expect("stored");
    }
    let body = json!({ "set": { "smtp.recipients": 300, "queue.entries": 5000 } });
    let reply = server.ok(Method::PATCH, "/config", body).await;
    let named: Vec<_> =
        reply["exceptions"].as_array().expect("a list").iter().map(|node| node["name"].clone()).collect();
    assert_eq!(
        (&reply["of_nodes"], json!(named)),
        (&json!(6), json!(["behind", "fails", "overrides", "restarts"]))
    );

    let view = server.ok(Method::GET, "/config", Value::Null).await;
    assert_eq!(view["differences"][1]["values"][1], json!({ "value": "200", "nodes": ["overrides"] }));
    let findings = server.ok(Method::GET, "/checks?hosts=false", Value::Null).await;
    let findings = findings.as_array().expect("a list").iter().filter(|one| one["check"] == "configuration");
    assert_eq!(findings.count(), 4);
}
