//! Tests of the right to access the mail of other accounts.

use super::roles::PASSWORD;
use super::*;
use crate::http::describe::BodyKind;
use crate::http::mail_access::MailAccess;
use crate::http::routes;

const USER: &str = "/accounts/user@a.example";
const SCRIPT: &str = "/accounts/user@a.example/scripts/main";
const REDIRECT: &str = "redirect \"x@elsewhere.example\";";

/// The changes that need no `mail_access`, at least for some values. Add a route only if it can neither destroy
/// mail, lead it elsewhere nor help to log in as another account.
const WITHOUT_RIGHT: &[&str] = &[
    "DELETE /session",
    "DELETE /session/token",
    "POST /session/confirmation",
    "POST /domains",
    "PATCH /domains/{name}",
    "PUT /domains/{name}/logo",
    "DELETE /domains/{name}/logo",
    "POST /domains/{name}/dkim",
    "POST /domains/{name}/dkim-check",
    "POST /domains/{name}/dkim-rotation",
    "POST /domains/{name}/dkim/{selector}/activate",
    "POST /domains/{name}/dkim/{selector}/retire",
    "POST /domains/{name}/dns/changes",
    "DELETE /domains/{name}/dkim/{selector}",
    "POST /accounts",
    "PATCH /accounts/{address}",
    "DELETE /accounts/{address}/sessions",
    "DELETE /accounts/{address}/sessions/{id}",
    "POST /accounts/{address}/reset-link",
    "POST /accounts/{address}/unlock",
    "PATCH /groups/{address}",
    "DELETE /domains/{name}/spam",
    "POST /domains/{name}/spam/learn",
    "POST /accounts/{address}/spam/learn",
    "POST /queue/actions/{action}",
    "POST /queue/{id}/hold",
    "POST /queue/{id}/release",
    "POST /queue/{id}/retry",
    "POST /searches",
    "DELETE /searches/{id}",
    "POST /recalls",
    "POST /recalls/restore",
    "POST /webhooks",
    "PATCH /webhooks/{id}",
    "DELETE /webhooks/{id}",
    "POST /webhooks/{id}/test",
    "POST /quarantine/{id}/release",
    "POST /quarantine/{id}/decline",
    "POST /sync/sources/{source}/runs",
    "POST /sync/sources/{source}/approval",
    "POST /backups",
    "POST /backups/verify",
    "POST /search/rebuild",
    "POST /bodies/verify",
    "POST /bodies/repack",
    "DELETE /bodies/repack",
    "POST /damage/accepted",
    "POST /scrubs/bodies",
    "DELETE /scrubs/bodies",
    "POST /scrubs/metadata",
    "POST /checks/runs",
    "POST /checks/accepted",
    "DELETE /checks/accepted/{id}",
    "POST /region/promote",
    "POST /region/switch",
    "POST /region/held/{id}/retry",
    "DELETE /cluster/tokens",
    "POST /move",
    "DELETE /move",
    "DELETE /cluster/nodes/{id}",
    "POST /cluster/nodes/{id}/voter",
    "POST /cluster/nodes/{id}/copy",
    "POST /cluster/nodes/{id}/lead",
];

#[tokio::test]
async fn every_account_route_is_classified() {
    let server = Server::with_roles().await;
    server
        .ok(Method::PUT, "/accounts/root@b.example/role", json!({ "server": true, "mail_access": false }))
        .await;
    let root = server.log_in("root@b.example").await;
    let mut exempt = Vec::new();
    for route in routes::table().into_iter().filter(|route| route.method != Method::GET) {
        let name = format!("{} {}", route.method, route.path);
        let deletes = route.mail_access == MailAccess::ToDelete && route.method == Method::DELETE;
        if !deletes && !matches!(route.mail_access, MailAccess::Always | MailAccess::ForOthers) {
            exempt.push(name);
            continue;
        }
        let path = route.path.replace("{address}", "user@a.example").replace(['{', '}'], "");
        let (status, answer) = server.call_as(&root, route.method, &path, json!({})).await;
        assert_eq!(status, 403, "{name}: {answer}");
    }
    let mut listed = WITHOUT_RIGHT.to_vec();
    listed.sort_unstable();
    exempt.sort_unstable();
    assert_eq!(exempt, listed);
}

#[test]
fn route_frees_only_its_harmless_settings() {
    let is_free = |path: &str, field: &'static str| {
        let mut table = routes::table().into_iter();
        let route = table.find(|route| route.method == Method::PATCH && route.path == path).expect("a route");
        route.mail_access.free_fields().contains(&field)
    };
    assert!(is_free("/domains/{name}", "phishing_checks"));
    assert!(!is_free("/domains/{name}", "trash_days"));
    assert!(!is_free("/domains/{name}", "catch_all"));
    assert!(!is_free("/accounts/{address}", "phishing_checks"));
}

#[test]
fn only_imports_reserve_their_own_body() {
    let routes = routes::table().into_iter().filter(|route| route.body == BodyKind::Messages);
    let paths: Vec<&str> = routes.map(|route| route.path).collect();
    let messages = "/accounts/{address}/mailboxes/{mailbox}/messages";
    let objects = "/accounts/{address}/collections/{id}/import";
    let steps = "/accounts/{address}/import/steps";
    let passwords = "/domains/{name}/move/password-file";
    assert_eq!(paths, [passwords, "/imports", messages, steps, "/accounts/{address}/import/files", objects]);
}

#[tokio::test]
async fn administrator_without_right_opens_no_mail() {
    let server = Server::with_roles().await;
    let role = "/accounts/root@b.example/role";
    server.ok(Method::PUT, role, json!({ "server": true, "mail_access": false })).await;
    let kept = server.ok(Method::PUT, role, json!({ "server": true })).await;
    assert_eq!(kept["mail_access"], false, "a client that does not know the field grants nothing");
    server.ok(Method::PATCH, USER, json!({ "forward": ["known@elsewhere.example"] })).await;
    let root = server.log_in("root@b.example").await;
    let note = json!({ "text": "require \"vacation\"; vacation \"Away\";" });
    for (method, path, body, expected) in [
        (Method::PATCH, USER, json!({ "password": PASSWORD }), 403),
        (Method::PATCH, USER, json!({ "temporary_password": PASSWORD }), 403),
        (Method::PATCH, USER, json!({ "forward": ["x@elsewhere.example"] }), 403),
        (Method::PUT, SCRIPT, json!({ "text": REDIRECT }), 403),
        (Method::PUT, "/domains/a.example/scripts/main", json!({ "text": REDIRECT }), 403),
        (Method::PATCH, "/domains/a.example", json!({ "journal": "x@elsewhere.example" }), 403),
        (Method::POST, "/queue/redirect/x@elsewhere.example?all=true", Value::Null, 403),
        (Method::POST, "/backups/restore?account=user@a.example", Value::Null, 403),
        (Method::POST, "/cluster/tokens", json!({ "uses": 1, "lifetime_seconds": 60 }), 403),
        (Method::PUT, role, json!({ "server": true, "mail_access": true }), 403),
        (Method::PATCH, "/accounts/admin@a.example", json!({ "name": "Has the right" }), 403),
        (Method::PATCH, USER, json!({ "name": "Ann", "forward": ["known@elsewhere.example"] }), 200),
        (Method::PATCH, USER, json!({ "password": null }), 403),
        (
            Method::PATCH,
            USER,
            json!({ "keep_copy": true, "recipients_per_day": null, "quota_octets": 9 }),
            200,
        ),
        (Method::PATCH, USER, json!({ "shared": true }), 403),
        (Method::PATCH, "/domains/a.example", json!({ "junk_score": 5, "catch_all": null }), 200),
        (Method::PATCH, "/domains/a.example", json!({ "relay_to": "mx.elsewhere.example:25" }), 403),
        (Method::PUT, SCRIPT, note, 403),
        (Method::POST, "/accounts", json!({ "address": "new@a.example", "password": PASSWORD }), 201),
        (Method::PATCH, "/accounts/root@b.example", json!({ "forward": ["x@elsewhere.example"] }), 200),
    ] {
        let (status, answer) = server.call_as(&root, method, path, body.clone()).await;
        assert_eq!(status, expected, "{path} {body}: {answer}");
    }
    let appointed = json!({ "domains": ["a.example"] });
    let (status, _) = server.call_as(&root, Method::PUT, &format!("{USER}/role"), appointed).await;
    assert_eq!(status, 403);
    let token = server.ok(Method::POST, "/accounts/root@b.example/tokens", json!({ "name": "one" })).await;
    let change = json!({ "temporary_password": PASSWORD }).to_string();
    let (status, _) =
        server.raw(Method::PATCH, "/v1/accounts/root@b.example", token["token"].as_str(), change).await;
    assert_eq!(status, 403, "an API token lacks the personal rights of its owner");
}

#[tokio::test]
async fn owner_sees_each_use_of_right() {
    let server = Server::with_roles().await;
    server.ok(Method::POST, "/alias-domains", json!({ "name": "old.example", "target": "a.example" })).await;
    let admin = server.log_in("admin@a.example").await;
    let user = server.log_in("user@a.example").await;
    let password = json!({ "password": PASSWORD });
    assert_eq!(server.call_as(&admin, Method::POST, "/session/confirmation", password).await.0, 200);
    // The use of the right is recorded even if the request has a domain alias in its path, or a media type
    // other than `application/json`.
    let headers =
        [("Cookie", &*admin.cookie), ("X-CSRF-Token", &*admin.csrf), ("Content-Type", "application/x+json")];
    let change = json!({ "temporary_password": PASSWORD }).to_string();
    assert_eq!(server.send(Method::PATCH, "/v1/accounts/USER@old.example", &headers, change).await.0, 200);
    for (session, method, path, body) in [
        (&admin, Method::PUT, SCRIPT, json!({ "text": REDIRECT })),
        (&admin, Method::PATCH, USER, json!({ "name": "Ann" })),
        (&user, Method::PUT, SCRIPT, json!({ "text": REDIRECT })),
    ] {
        assert_eq!(server.call_as(session, method, path, body).await.0, 200);
    }
    server.ok(Method::POST, &format!("{USER}/app-passwords"), json!({ "name": "One" })).await;
    let (_, found) = server.call_as(&user, Method::GET, "/audit", Value::Null).await;
    let uses = found["items"].as_array().expect("a list").iter().filter(|entry| entry["mail_access"] == true);
    let mut uses: Vec<&Value> = uses.collect();
    uses.sort_by_key(|entry| entry["action"].as_str());
    let actors: Vec<&Value> = uses.iter().map(|entry| &entry["actor"]).collect();
    assert_eq!(actors, ["admin@a.example", "admin token", "admin@a.example"], "{found}");
    assert_eq!(
        uses[0]["changes"][0],
        json!({ "field": "temporary_password", "old": null, "new": "(hidden)" })
    );
}
