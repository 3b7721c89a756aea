//! Logins of accounts, and what each role may do on each route.

use std::collections::BTreeSet;

use hyper::header::{COOKIE, SET_COOKIE};
use sterna_gateway_login::LOGIN_FAILURES;
use sterna_storage_auxiliary::trace::{Step, Term, TracedSteps};
use sterna_storage_mail::queue::HEARTBEATS;
use sterna_storage_types::QueueId;

use super::*;
use crate::http::routes;

pub(super) const PASSWORD: &str = "correct horse battery";

/// A login of an account.
pub(super) struct Session {
    pub(super) cookie: String,
    pub(super) csrf: String,
}

impl Server {
    /// Creates two domains, and accounts with each role.
    pub(super) async fn with_roles() -> Self {
        let server = Self::start().await;
        for domain in ["a.example", "b.example"] {
            server.ok(Method::POST, "/domains", json!({ "name": domain })).await;
        }
        for address in ["root@b.example", "admin@a.example", "user@a.example", "other@b.example"] {
            let new = json!({ "address": address, "password": PASSWORD });
            server.ok(Method::POST, "/accounts", new).await;
        }
        server
            .ok(Method::PUT, "/accounts/root@b.example/role", json!({ "server": true, "mail_access": true }))
            .await;
        let role = json!({ "domains": ["a.example"], "mail_access": true });
        server.ok(Method::PUT, "/accounts/admin@a.example/role", role).await;
        server
    }

    /// Logs in with the password, or by a link if the account would need a second factor.
    pub(super) async fn log_in(&self, login: &str) -> Session {
        let session = self.log_in_with_password(login).await;
        let (_, shown) = self.call_once(&session, Method::GET, "/session", Value::Null).await;
        if shown["second_factor_needed"] != true {
            return session;
        }
        let link = self.ok(Method::POST, &format!("/accounts/{login}/login-link"), Value::Null).await;
        let token = link["path"].as_str().and_then(|path| path.rsplit('/').next()).expect("a token");
        self.open_session("/login/link", json!({ "token": token })).await
    }

    pub(super) async fn log_in_with_password(&self, login: &str) -> Session {
        self.open_session("/session", json!({ "login": login, "password": PASSWORD })).await
    }

    async fn open_session(&self, path: &str, body: Value) -> Session {
        let request =
            Request::post(format!("{}/v1{path}", self.base)).header("Content-Type", "application/json");
        let request = request.body(Full::from(body.to_string())).expect("request");
        let response = self.client.request(request).await.expect("an answer");
        assert_eq!(response.status(), StatusCode::CREATED);
        let cookie = response.headers()[SET_COOKIE].to_str().expect("text").to_owned();
        assert!(cookie.contains("; HttpOnly; SameSite=Strict"), "{cookie}");
        let body = response.into_body().collect().await.expect("a whole answer").to_bytes();
        let body: Value = serde_json::from_slice(&body).expect("JSON");
        let cookie = cookie.split(';').next().expect("a value").to_owned();
        Session { cookie, csrf: body["csrf_token"].as_str().expect("text").to_owned() }
    }

    /// Sends a request as the console does: if the server asks for it, confirms the session and repeats the request.
    pub(super) async fn call_as(
        &self,
        session: &Session,
        method: Method,
        path: &str,
        body: Value,
    ) -> (StatusCode, Value) {
        let answer = self.call_once(session, method.clone(), path, body.clone()).await;
        if answer.1["error"]["kind"] != "confirmation_needed" {
            return answer;
        }
        self.call_once(session, Method::POST, "/session/confirmation", json!({ "password": PASSWORD })).await;
        self.call_once(session, method, path, body).await
    }

    pub(super) async fn call_once(
        &self,
        session: &Session,
        method: Method,
        path: &str,
        body: Value,
    ) -> (StatusCode, Value) {
        let request = Request::builder().method(method).uri(format!("{}/v1{path}", self.base));
        let request = request.header(COOKIE, &session.cookie).header("X-CSRF-Token", &session.csrf);
        let body = if body.is_null() { String::new() } else { body.to_string() };
        let request = request.header("Content-Type", "application/json").body(Full::from(body));
        let response = self.client.request(request.expect("request")).await.expect("an answer");
        let status = response.status();
        let body = response.into_body().collect().await.expect("a whole answer").to_bytes();
        (status, serde_json::from_slice(&body).unwrap_or_default())
    }
}

/// Routes that an account without a role may use. The test calls them for `user@a.example`.
const OWN: &[&str] = &[
    "GET /session",
    "DELETE /session",
    "DELETE /session/token",
    "POST /session/confirmation",
    "GET /accounts/{address}",
    "GET /accounts/{address}/aliases",
    "GET /accounts/{address}/personal-aliases",
    "POST /accounts/{address}/personal-aliases",
    "DELETE /accounts/{address}/personal-aliases/{alias}",
    "GET /accounts/{address}/groups",
    "GET /accounts/{address}/role",
    "GET /accounts/{address}/app-passwords",
    "GET /accounts/{address}/tokens",
    "DELETE /accounts/{address}/tokens/{id}",
    "GET /accounts/{address}/sessions",
    "DELETE /accounts/{address}/sessions",
    "DELETE /accounts/{address}/sessions/{id}",
    "GET /accounts/{address}/logins",
    "GET /accounts/{address}/client-setup",
    "GET /accounts/{address}/brand",
    "DELETE /accounts/{address}/credentials",
    "GET /accounts/{address}/paused",
    "POST /accounts/{address}/paused",
    "GET /accounts/{address}/identity",
    "GET /accounts/{address}/second-factor",
    "DELETE /accounts/{address}/second-factor",
    "GET /accounts/{address}/recovery-address",
    "DELETE /accounts/{address}/recovery-address",
    "DELETE /accounts/{address}/app-passwords/{id}",
    "GET /accounts/{address}/scripts",
    "GET /accounts/{address}/scripts/{name}",
    "PUT /accounts/{address}/scripts/{name}",
    "DELETE /accounts/{address}/scripts/{name}",
    "PUT /accounts/{address}/active-script",
    "GET /accounts/{address}/filter",
    "PATCH /accounts/{address}/filter",
    "GET /accounts/{address}/spam",
    "PATCH /accounts/{address}/spam",
    "DELETE /accounts/{address}/spam",
    "POST /accounts/{address}/spam/learn",
    "POST /accounts/{address}/spam/explain",
    "POST /accounts/{address}/import/files",
    "POST /accounts/{address}/collections",
    "POST /accounts/{address}/collections/{id}/import",
    "GET /accounts/{address}/senders",
    "PATCH /accounts/{address}/senders",
    "GET /trace",
    "GET /audit",
    "GET /trace/{id}",
];

/// Routes that are for the account itself only, such as those that show its mail.
const PRIVATE: &[&str] = &[
    "POST /accounts/{address}/login-link",
    "PUT /accounts/{address}/password",
    "POST /accounts/{address}/app-passwords",
    "POST /accounts/{address}/tokens",
    "POST /accounts/{address}/second-factor",
    "PUT /accounts/{address}/second-factor",
    "POST /accounts/{address}/recovery-address",
    "PUT /accounts/{address}/recovery-address",
    "GET /accounts/{address}/mailboxes",
    "GET /accounts/{address}/search",
    "GET /accounts/{address}/mailboxes/{mailbox}/messages/{id}/spam",
    "GET /accounts/{address}/shares",
    "PUT /accounts/{address}/shares",
    "POST /accounts/{address}/shares/repair",
    "POST /accounts/{address}/mailboxes",
    "GET /accounts/{address}/mailboxes/{mailbox}/messages",
    "POST /accounts/{address}/mailboxes/{mailbox}/messages",
    "GET /accounts/{address}/import",
    "DELETE /accounts/{address}/import",
    "POST /accounts/{address}/import/lookup",
    "POST /accounts/{address}/import/steps",
    "GET /accounts/{address}/export",
    "GET /accounts/{address}/export/settings",
    "GET /accounts/{address}/quarantine",
    "POST /accounts/{address}/quarantine/{id}/release",
    "POST /accounts/{address}/quarantine/{id}/request",
    "GET /accounts/{address}/deleted",
    "GET /accounts/{address}/deleted/{mailbox}",
    "GET /accounts/{address}/deleted/{mailbox}/messages",
    "POST /accounts/{address}/deleted/{mailbox}/restore",
    "GET /accounts/{address}/collections",
    "PUT /accounts/{address}/collections/{id}/shares",
    "POST /accounts/{address}/collections/{id}/restore",
    "GET /accounts/{address}/collections/{id}/export",
    "GET /accounts/{address}/deleted-objects",
    "GET /accounts/{address}/deleted-objects/export",
    "POST /accounts/{address}/deleted-objects/{id}/restore",
];

/// Additional routes that administrators of a domain may use for that domain.
const DOMAIN: &[&str] = &[
    "GET /webhooks",
    "POST /webhooks",
    "GET /webhooks/{id}",
    "PATCH /webhooks/{id}",
    "DELETE /webhooks/{id}",
    "POST /webhooks/{id}/test",
    "GET /domains",
    "GET /domain-summaries",
    "GET /domains/{name}",
    "PATCH /domains/{name}",
    "GET /domains/{name}/dns",
    "POST /domains/{name}/dkim",
    "GET /domains/{name}/dkim",
    "GET /domains/{name}/dns/changes",
    "POST /domains/{name}/dkim-check",
    "POST /domains/{name}/dkim-rotation",
    "POST /domains/{name}/dkim/{selector}/activate",
    "POST /domains/{name}/dkim/{selector}/retire",
    "POST /domains/{name}/dns/changes",
    "DELETE /domains/{name}/dkim/{selector}",
    "GET /domains/{name}/accounts",
    "GET /domains/{name}/forwardings",
    "GET /domains/{name}/aliases",
    "GET /alias-domains",
    "POST /imports",
    "GET /domains/{name}/checks",
    "POST /domains/{name}/move",
    "GET /domains/{name}/move",
    "GET /domains/{name}/move/accounts",
    "GET /domains/{name}/move/report",
    "PUT /domains/{name}/move/credentials",
    "POST /domains/{name}/move/password-file",
    "POST /domains/{name}/move/switch",
    "POST /domains/{name}/move/back",
    "POST /domains/{name}/move/passes",
    "POST /domains/{name}/move/pause",
    "POST /domains/{name}/move/resume",
    "POST /domains/{name}/move/end",
    "POST /searches",
    "GET /searches",
    "GET /searches/{id}",
    "DELETE /searches/{id}",
    "GET /searches/{id}/messages",
    "POST /recalls",
    "POST /recalls/restore",
    "GET /recalls",
    "GET /domains/{name}/recalls",
    "GET /quarantine",
    "GET /quarantine/counts",
    "GET /domains/{name}/quarantine",
    "DELETE /domains/{name}/quarantine/{id}",
    "GET /quarantine/{id}",
    "POST /quarantine/{id}/release",
    "POST /quarantine/{id}/decline",
    "GET /domains/{name}/logo",
    "PUT /domains/{name}/logo",
    "DELETE /domains/{name}/logo",
    "GET /domains/{name}/scripts",
    "GET /domains/{name}/scripts/{script}",
    "PUT /domains/{name}/scripts/{script}",
    "DELETE /domains/{name}/scripts/{script}",
    "PATCH /domains/{name}/active-scripts",
    "GET /domains/{name}/spam",
    "DELETE /domains/{name}/spam",
    "POST /domains/{name}/spam/learn",
    "GET /domains/{name}/recipients",
    "PATCH /domains/{name}/recipients",
    "POST /accounts/{address}/search/rebuild",
    "POST /accounts/{address}/import/imap",
    "GET /accounts",
    "GET /lookup",
    "POST /accounts",
    "PATCH /accounts/{address}",
    "DELETE /accounts/{address}/identity",
    "DELETE /accounts/{address}",
    "POST /accounts/{address}/rename",
    "POST /accounts/{address}/secure",
    "POST /accounts/{address}/password-link",
    "POST /password-links",
    "POST /accounts/{address}/reset-link",
    "POST /accounts/{address}/unlock",
    "GET /domains/{name}/logins",
    "GET /domains/{name}/deleted-accounts",
    "POST /deleted-accounts/{address}/restore",
    "DELETE /deleted-accounts/{address}",
    "PUT /accounts/{address}/role",
    "POST /aliases",
    "POST /aliases/import",
    "GET /aliases/{address}",
    "PUT /aliases/{address}",
    "PUT /aliases/{address}/send-as",
    "DELETE /aliases/{address}",
    "GET /resolve/{address}",
    "GET /domains/{name}/groups",
    "POST /groups",
    "GET /groups/{address}",
    "PATCH /groups/{address}",
    "DELETE /groups/{address}",
    "GET /groups/{address}/members",
    "PATCH /groups/{address}/members",
    "GET /queue",
    "POST /queue/actions/{action}",
    "GET /queue/{id}",
    "DELETE /queue/{id}",
    "POST /queue/{id}/hold",
    "POST /queue/{id}/release",
    "POST /queue/{id}/retry",
    "GET /queue/matches",
    "GET /statistics",
    "GET /reports/dmarc",
    "GET /reports/tls",
];

/// Routes that only administrators of the server may use.
const SERVER: &[&str] = &[
    "POST /domains",
    "DELETE /domains/{name}",
    "GET /deleted-domains",
    "POST /deleted-domains/{name}/restore",
    "DELETE /deleted-domains/{name}",
    "POST /alias-domains",
    "DELETE /alias-domains/{name}",
    "POST /accounts/import",
    "GET /remains/{address}",
    "GET /holds",
    "GET /searches/{id}/export",
    "POST /searches/{id}/hold",
    "GET /accounts/{address}/hold",
    "PUT /accounts/{address}/hold",
    "DELETE /accounts/{address}/hold",
    "GET /administrators",
    "GET /queue/counts",
    "POST /queue/redirect/{to}",
    "GET /settings",
    "PATCH /settings",
    "GET /applied/{set}",
    "PATCH /applied/{set}",
    "GET /config",
    "PATCH /config",
    "GET /config/history",
    "POST /config/rollback",
    "GET /checks",
    "GET /checks/last",
    "GET /checks/last/findings",
    "POST /checks/runs",
    "GET /checks/accepted",
    "POST /checks/accepted",
    "DELETE /checks/accepted/{id}",
    "GET /sync/sources",
    "GET /sync/sources/{source}",
    "GET /sync/sources/{source}/preview",
    "POST /sync/sources/{source}/runs",
    "POST /sync/sources/{source}/approval",
    "DELETE /sync/sources/{source}",
    "DELETE /accounts/{address}/source",
    "GET /backups",
    "POST /backups",
    "POST /backups/verify",
    "POST /backups/restore",
    "POST /accounts/{address}/import/settings",
    "POST /region/merge",
    "GET /region/merges",
    "POST /region/merges/{id}/confirm",
    "GET /search",
    "POST /search/rebuild",
    "GET /bodies",
    "POST /bodies/verify",
    "GET /bodies/repack",
    "POST /bodies/repack",
    "DELETE /bodies/repack",
    "GET /metadata/size",
    "GET /damage",
    "POST /damage/accepted",
    "GET /scrubs",
    "POST /scrubs/bodies",
    "DELETE /scrubs/bodies",
    "POST /scrubs/metadata",
    "GET /region",
    "GET /region/drill",
    "POST /region/promote",
    "POST /region/switch",
    "GET /region/held",
    "DELETE /region/held/{id}",
    "POST /region/held/{id}/retry",
    "GET /cluster",
    "POST /cluster/tokens",
    "DELETE /cluster/tokens",
    "POST /cluster/key/rotate",
    "GET /move",
    "POST /move",
    "DELETE /move",
    "DELETE /cluster/nodes/{id}",
    "POST /cluster/nodes/{id}/voter",
    "POST /cluster/nodes/{id}/copy",
    "POST /cluster/nodes/{id}/lead",
];

/// The routes that limited roles may use in their domains. Add one for `helpdesk` or `auditor` only if it neither shows
/// mail, leads it elsewhere nor helps to log in as another account.
const LIMITED: &[(&str, &str)] = &[
    ("GET /accounts", "helpdesk password-links auditor legal"),
    ("GET /accounts/{address}", "helpdesk password-links auditor legal"),
    ("GET /accounts/{address}/role", "helpdesk password-links auditor"),
    ("GET /accounts/{address}/identity", "helpdesk password-links auditor"),
    ("GET /accounts/{address}/logins", "helpdesk auditor"),
    ("GET /accounts/{address}/second-factor", "helpdesk auditor"),
    ("GET /domains", "helpdesk auditor"),
    ("GET /trace", "helpdesk auditor"),
    ("GET /trace/{id}", "helpdesk auditor"),
    ("GET /accounts/{address}/recovery-address", "helpdesk"),
    ("POST /accounts/{address}/reset-link", "helpdesk"),
    ("POST /accounts/{address}/unlock", "helpdesk"),
    ("GET /accounts/{address}/sessions", "helpdesk"),
    ("DELETE /accounts/{address}/sessions", "helpdesk"),
    ("DELETE /accounts/{address}/sessions/{id}", "helpdesk"),
    ("GET /quarantine", "helpdesk"),
    ("GET /quarantine/counts", "helpdesk"),
    ("POST /quarantine/{id}/release", "helpdesk"),
    ("POST /quarantine/{id}/decline", "helpdesk"),
    ("POST /accounts/{address}/password-link", "password-links"),
    ("GET /audit", "auditor"),
    ("GET /settings", "auditor"),
    ("GET /config", "auditor"),
    ("GET /config/history", "auditor"),
    ("GET /administrators", "auditor"),
    ("GET /domains/{name}", "auditor"),
    ("GET /domains/{name}/accounts", "auditor"),
    ("GET /domains/{name}/aliases", "auditor"),
    ("GET /domains/{name}/dkim", "auditor"),
    ("GET /domains/{name}/groups", "auditor"),
    ("GET /groups/{address}", "auditor"),
    ("GET /groups/{address}/members", "auditor"),
    ("POST /searches", "legal"),
    ("GET /searches", "legal"),
    ("GET /searches/{id}", "legal"),
    ("DELETE /searches/{id}", "legal"),
    ("GET /searches/{id}/messages", "legal"),
    ("GET /searches/{id}/export", "legal"),
    ("POST /searches/{id}/hold", "legal"),
    ("GET /holds", "legal"),
    ("GET /accounts/{address}/hold", "legal"),
    ("PUT /accounts/{address}/hold", "legal"),
    ("DELETE /accounts/{address}/hold", "legal"),
];

/// Returns the path of a route for a domain and an address. Its ids are invalid.
fn path_of(route: &str, domain: &str, address: &str) -> String {
    let path = route.replace("{address}", address).replace("{selector}", "none");
    let is_script = path.starts_with("/accounts/") && path.contains("/scripts/");
    path.replace("{name}", if is_script { "none" } else { domain })
        .replace("{script}", "none")
        .replace("{to}", "none.example")
        .replace("{alias}", "none@a.example")
        .replace("{id}", "99")
        .replace("{mailbox}", "99")
        .replace("{action}", "none")
}

#[tokio::test]
#[ignore = "slow: .ci/test runs it"]
async fn limited_role_opens_only_its_routes() {
    let server = Server::with_roles().await;
    server.ok(Method::POST, "/accounts", json!({ "address": "desk@a.example", "password": PASSWORD })).await;
    let first = json!({ "limited": { "roles": ["auditor"], "server": true } });
    server.ok(Method::PUT, "/accounts/desk@a.example/role", first).await;
    let session = server.log_in("desk@a.example").await;
    let mut wrong = Vec::new();
    for role in ["helpdesk", "password-links", "auditor", "legal"] {
        for (is_of_server, domain, address) in [
            (true, "b.example", "other@b.example"),
            (true, "a.example", "admin@a.example"),
            (false, "a.example", "user@a.example"),
            (false, "b.example", "other@b.example"),
        ] {
            let limited = json!({ "roles": [role], "server": is_of_server, "domains": ["a.example"] });
            server.ok(Method::PUT, "/accounts/desk@a.example/role", json!({ "limited": limited })).await;
            for route in routes::table() {
                let name = format!("{} {}", route.method, route.path);
                if name == "DELETE /session" {
                    continue;
                }
                let is_granted = LIMITED.iter().any(|(one, roles)| *one == name && roles.contains(role));
                let takes_object = route.path.contains("{name}") || route.path.contains("{address}");
                let is_in_reach = match takes_object {
                    true => is_of_server || domain == "a.example",
                    false => {
                        is_of_server
                            || !SERVER.contains(&&*name)
                            || name == "GET /holds"
                            || name.contains(" /searches/")
                    }
                };
                let changes_administrator = route.method != Method::GET
                    && takes_object
                    && address.starts_with("admin")
                    && role != "legal";
                let is_allowed = (is_granted && is_in_reach && !changes_administrator)
                    || (OWN.contains(&&*name) && !takes_object);
                let path = path_of(route.path, domain, address);
                let (status, answer) = server.call_as(&session, route.method, &path, json!("none")).await;
                assert_ne!(status, StatusCode::UNAUTHORIZED, "{name} {answer}");
                if (status != StatusCode::FORBIDDEN) != is_allowed {
                    wrong.push(format!("{limited} {name} {address}: {status} {answer}"));
                }
            }
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[tokio::test]
async fn limited_role_is_guarded_like_any_role() {
    let server = Server::with_roles().await;
    let (user, role) = ("/accounts/user@a.example", "/accounts/user@a.example/role");
    let limited = |name: &str, server: bool| json!({ "limited": { "roles": [name], "server": server, "domains": ["a.example"] } });
    let admin = server.log_in("admin@a.example").await;
    for (given, expected) in [
        (limited("auditor", true), 403),
        (limited("legal", false), 403),
        (json!({ "limited": { "roles": ["helpdesk"] } }), 400),
        (json!({ "domains": ["a.example"], "limited": limited("helpdesk", false)["limited"] }), 400),
        (limited("helpdesk", false), 200),
    ] {
        assert_eq!(server.call_as(&admin, Method::PUT, role, given.clone()).await.0, expected, "{given}");
    }
    let holder = server.log_in("user@a.example").await;
    let (_, accounts) = server.call_as(&holder, Method::GET, "/accounts", Value::Null).await;
    let accounts = accounts.to_string();
    assert!(accounts.contains("admin@a.example") && !accounts.contains("b.example"), "{accounts}");

    server.ok(Method::PUT, role, limited("auditor", true)).await;
    let shown = server.ok(Method::GET, role, Value::Null).await;
    assert_eq!((&shown["server"], &shown["domains"]), (&json!(false), &json!([])), "what 1.1 knows");
    let password = json!({ "password": "a new password" });
    assert_eq!(server.call_as(&admin, Method::PATCH, user, password).await.0, 403);
    let root = server.log_in("root@b.example").await;
    let (status, answer) =
        server.call_as(&root, Method::PUT, "/accounts/root@b.example/role", json!({})).await;
    assert!(status == 400 && answer.to_string().contains("last administrator"), "{answer}");

    let status = async || server.call_as(&holder, Method::GET, "/settings", Value::Null).await.0;
    assert_eq!(status().await, 200);
    server.ok(Method::PUT, role, json!({ "server": false, "domains": [] })).await;
    assert_eq!(status().await, 403, "a client that knows no limited roles removes them");

    server.ok(Method::PUT, role, limited("helpdesk", false)).await;
    server.ok(Method::POST, &format!("{user}/rename"), json!({ "address": "user@b.example" })).await;
    let moved = server.ok(Method::GET, "/accounts/user@b.example/role", Value::Null).await;
    assert_eq!(moved.get("limited"), None, "the role stays with the former domain");
}

#[tokio::test]
#[ignore = "slow: .ci/test runs it"]
async fn each_route_requires_its_role() {
    let listed = [OWN, PRIVATE, DOMAIN, SERVER].concat();
    let routes: BTreeSet<String> =
        routes::table().iter().map(|route| format!("{} {}", route.method, route.path)).collect();
    assert_eq!(listed.len(), routes.len(), "each route is in one list");
    let listed: BTreeSet<String> = listed.into_iter().map(str::to_owned).collect();
    let wrong: Vec<&String> = routes.symmetric_difference(&listed).collect();
    assert!(wrong.is_empty(), "routes in no list, or listed ones that do not exist: {wrong:#?}");
    let server = Server::with_roles().await;
    let token = server.raw(Method::GET, "/v1/session", Some(TOKEN), String::new()).await;
    assert_eq!(token.0, StatusCode::BAD_REQUEST, "the token has no session: {}", token.1);
    let mut wrong = Vec::new();
    for (login, domain, address) in [
        ("root@b.example", "a.example", "user@a.example"),
        ("admin@a.example", "a.example", "user@a.example"),
        ("admin@a.example", "b.example", "other@b.example"),
        ("admin@a.example", "b.example", "root@b.example"),
        ("user@a.example", "a.example", "user@a.example"),
        ("user@a.example", "a.example", "admin@a.example"),
    ] {
        for route in routes::table() {
            let name = format!("{} {}", route.method, route.path);
            let is_own = login == address;
            let is_root = login.starts_with("root");
            let is_admin = login.starts_with("admin");
            let takes_object = route.path.contains("{name}") || route.path.contains("{address}");
            let is_allowed = match &*name {
                name if PRIVATE.contains(&name) => is_own,
                name if OWN.contains(&name) => {
                    is_root || is_own || !takes_object || (is_admin && domain == "a.example")
                }
                name if DOMAIN.contains(&name) => {
                    is_root || (is_admin && (domain == "a.example" || !takes_object))
                }
                _ => is_root,
            };
            // The body and the ids are invalid for every route, so the test sees only the result of the role
            // check.
            let path = path_of(route.path, domain, address);
            if ["DELETE /accounts/{address}", "DELETE /domains/{name}"].contains(&&*name) && is_allowed {
                continue;
            }
            let session = server.log_in(login).await;
            let (status, answer) = server.call_as(&session, route.method, &path, json!("none")).await;
            assert_ne!(status, StatusCode::UNAUTHORIZED, "{name} {answer}");
            if (status != StatusCode::FORBIDDEN) != is_allowed {
                wrong.push(format!("{login} {name} {address}: {status} {answer}"));
            }
            let (status, _) = server.raw(Method::GET, &format!("/v1{path}"), None, String::new()).await;
            assert!([401, 405].contains(&status.as_u16()), "{name} without login: {status}");
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[tokio::test]
async fn token_has_only_rights_of_scope_and_account() {
    let server = Server::with_roles().await;
    let tokens = "/accounts/root@b.example/tokens";
    let create = async |scope: Value| {
        let made = server.ok(Method::POST, tokens, scope).await;
        (made["token"].as_str().expect("text").to_owned(), made["id"].as_str().expect("text").to_owned())
    };
    let status = async |token: &str, method: Method, path: &str| {
        let body = if method == Method::GET { String::new() } else { json!({ "name": "new" }).to_string() };
        server.raw(method, &format!("/v1{path}"), Some(token), body).await.0.as_u16()
    };
    let (whole, id) = create(json!({ "name": "all" })).await;
    let (reader, _) = create(json!({ "name": "reader", "read_only": true })).await;
    let (scoped, _) = create(json!({ "name": "one domain", "domains": ["a.example"] })).await;
    for (method, path, expected) in [
        (Method::GET, "/settings", [200, 200, 403]),
        (Method::GET, "/accounts/user@a.example", [200, 200, 200]),
        (Method::PATCH, "/accounts/user@a.example", [200, 403, 200]),
        (Method::PATCH, "/accounts/other@b.example", [200, 403, 403]),
        (Method::GET, "/accounts/root@b.example/scripts", [200, 200, 403]),
        (Method::GET, "/accounts/root@b.example/mailboxes", [403; 3]),
        (Method::POST, "/accounts/root@b.example/app-passwords", [403; 3]),
        (Method::POST, "/accounts/user@a.example/import/settings", [403; 3]),
        (Method::POST, tokens, [403; 3]),
    ] {
        for (token, expected) in [&whole, &reader, &scoped].into_iter().zip(expected) {
            assert_eq!(status(token, method.clone(), path).await, expected, "{method} {path}");
        }
    }
    let listed = server.ok(Method::GET, tokens, Value::Null).await.to_string();
    assert!(listed.contains("one domain") && !listed.contains(&whole), "{listed}");

    server.ok(Method::DELETE, &format!("{tokens}/{id}"), Value::Null).await;
    assert_eq!(status(&whole, Method::GET, "/settings").await, 401);
    server.ok(Method::PUT, "/accounts/root@b.example/role", json!({ "domains": ["b.example"] })).await;
    assert_eq!(status(&scoped, Method::GET, "/accounts/user@a.example").await, 403);
    assert_eq!(status(&reader, Method::GET, "/accounts/other@b.example").await, 200);
    server.ok(Method::PATCH, "/accounts/root@b.example", json!({ "enabled": false })).await;
    assert_eq!(status(&reader, Method::GET, "/accounts/other@b.example").await, 401);
}

#[tokio::test]
async fn expired_token_is_refused() {
    let server = Server::with_roles().await;
    let root = "root@b.example".parse().expect("an address");
    let root = server.state.directory.account_by_address(&root).await.expect("read").expect("exists");
    let now = sterna_storage_types::Timestamp::now();
    for (expires, expected) in [(now, 401), (now.plus(std::time::Duration::from_secs(3600)), 200)] {
        let (text, id) = crate::http::api_token::generate(root.id);
        let token = sterna_storage_directory::ApiToken {
            id,
            name: "one".into(),
            created: now,
            expires,
            is_read_only: false,
            domains: None,
            lacks_mail_access: false,
            provider: None,
            limit: None,
            ends_with_password: false,
        };
        server.state.directory.put_api_token(root.id, &token).await.expect("stored");
        assert_eq!(server.raw(Method::GET, "/v1/settings", Some(&text), String::new()).await.0, expected);
    }
}

#[tokio::test]
async fn domain_administrator_stays_in_own_domain() {
    let server = Server::with_roles().await;
    let admin = server.log_in("admin@a.example").await;
    let call =
        async |method: Method, path: &str, body: Value| server.call_as(&admin, method, path, body).await;
    let refused = |answer: (StatusCode, Value)| assert_eq!(answer.0, StatusCode::FORBIDDEN, "{}", answer.1);
    let done = |answer: (StatusCode, Value)| {
        assert!(answer.0.is_success(), "{} {}", answer.0, answer.1);
        answer.1
    };
    let domains = done(call(Method::GET, "/domains", Value::Null).await);
    assert_eq!(domains["items"].as_array().map(Vec::len), Some(1));
    done(call(Method::GET, "/reports/dmarc?domain=a.example", Value::Null).await);
    refused(call(Method::GET, "/reports/dmarc?domain=b.example", Value::Null).await);
    let alias = |address: &str, target: &str| json!({ "address": address, "targets": [target] });
    done(call(Method::POST, "/aliases", alias("sales@a.example", "x@elsewhere.example")).await);
    refused(call(Method::POST, "/aliases", alias("into@a.example", "other@b.example")).await);
    refused(call(Method::POST, "/aliases", alias("from@b.example", "user@a.example")).await);
    refused(call(Method::PUT, "/aliases/sales@a.example", json!(["other@b.example"])).await);
    // A domain administrator may keep an alias target in another domain if a server administrator has set it.
    server.ok(Method::PUT, "/aliases/sales@a.example", json!(["other@b.example"])).await;
    done(call(Method::PUT, "/aliases/sales@a.example", json!(["other@b.example", "user@a.example"])).await);
    let user = "/accounts/user@a.example";
    refused(call(Method::PATCH, user, json!({ "forward": ["other@b.example"] })).await);
    refused(call(Method::PATCH, user, json!({ "recipients_per_day": 100_000 })).await);
    done(call(Method::PATCH, user, json!({ "quota_octets": 5 })).await);
    let domain = "/domains/a.example";
    let script = |text: &str| json!({ "text": text });
    let path = format!("{domain}/scripts/main");
    done(call(Method::PUT, &path, script("require \"fileinto\"; fileinto \"Junk\";")).await);
    done(call(Method::PATCH, &format!("{domain}/active-scripts"), json!({ "before": "main" })).await);
    // A domain administrator may not read the mail of others, and therefore cannot store a domain script that
    // redirects mail.
    let redirect = "redirect \"admin@a.example\";";
    let (status, answer) = call(Method::PUT, &path, script(redirect)).await;
    assert_eq!(status, StatusCode::BAD_REQUEST, "{answer}");
    server.ok(Method::PUT, &path, script(redirect)).await;
    let listed = done(call(Method::GET, &format!("{domain}/scripts"), Value::Null).await);
    assert_eq!((&listed[0]["active"], &listed[0]["active_after"]), (&json!(true), &json!(false)), "{listed}");
    refused(call(Method::PATCH, domain, json!({ "catch_all": "other@b.example" })).await);
    refused(call(Method::PATCH, domain, json!({ "quota_octets": null })).await);
    refused(call(Method::PATCH, domain, json!({ "relay_to": null })).await);
    refused(call(Method::POST, "/accounts", json!({ "address": "new@b.example" })).await);
    refused(call(Method::PUT, &format!("{user}/role"), json!({ "server": true })).await);
    refused(call(Method::PUT, &format!("{user}/role"), json!({ "domains": ["b.example"] })).await);
    done(call(Method::PUT, &format!("{user}/role"), json!({ "domains": ["a.example"] })).await);
    // A domain administrator must not be able to take over an account with more rights, even in their own
    // domain.
    server.ok(Method::PUT, &format!("{user}/role"), json!({ "server": true })).await;
    refused(call(Method::PATCH, user, json!({ "password": "a new password" })).await);
    refused(call(Method::DELETE, user, Value::Null).await);
}

#[tokio::test]
async fn account_finds_only_own_mail_in_trace() {
    let server = Server::with_roles().await;
    let mut traced = Vec::new();
    for (login, recipient, message_id) in [
        ("user", "x@elsewhere.example", "sent"),
        ("admin", "user@a.example", "received"),
        ("admin", "x@b.example", "other"),
    ] {
        let details = [("login", format!("{login}@a.example")), ("recipients", recipient.to_owned())];
        let details = details.map(|(name, value)| (name.to_owned(), value)).to_vec();
        let step = Step { at: Timestamp::now(), name: "accepted".into(), details };
        let terms = vec![Term::MessageId(message_id.into()), Term::Recipient(recipient.into())];
        traced.push(TracedSteps { id: QueueId::new(Timestamp::now()), steps: vec![step], terms });
    }
    server.state.logs.trace.add(&traced).await.expect("stored");
    let user = server.log_in("user@a.example").await;
    for (query, expected) in
        [("?message_id=sent", 1), ("?message_id=received", 1), ("?message_id=other", 0), ("", 1)]
    {
        let (status, found) =
            server.call_as(&user, Method::GET, &format!("/trace{query}"), Value::Null).await;
        assert_eq!(
            (status, found["items"].as_array().map(Vec::len)),
            (StatusCode::OK, Some(expected)),
            "{query}: {found}"
        );
    }
}

#[tokio::test]
async fn session_ends_with_logout_and_new_password() {
    let server = Server::with_roles().await;
    let first = server.log_in("user").await;
    let second = server.log_in("user@a.example").await;
    let status =
        async |session: &Session| server.call_as(session, Method::GET, "/session", Value::Null).await.0;
    assert_eq!((status(&first).await, status(&second).await), (StatusCode::OK, StatusCode::OK));
    let forged = Session { csrf: "forged".into(), cookie: first.cookie.clone() };
    assert_eq!(status(&forged).await, StatusCode::OK, "GET needs no CSRF token");
    let logout =
        async |session: &Session| server.call_as(session, Method::DELETE, "/session", Value::Null).await.0;
    assert_eq!(logout(&forged).await, StatusCode::FORBIDDEN);
    assert_eq!(logout(&first).await, StatusCode::OK);
    assert_eq!((status(&first).await, status(&second).await), (StatusCode::UNAUTHORIZED, StatusCode::OK));
    server.ok(Method::PATCH, "/accounts/user@a.example", json!({ "password": "another password" })).await;
    assert_eq!(status(&second).await, StatusCode::UNAUTHORIZED);
    let root = server.log_in("root@b.example").await;
    server.ok(Method::PATCH, "/accounts/root@b.example", json!({ "enabled": false })).await;
    assert_eq!(status(&root).await, StatusCode::UNAUTHORIZED);
}

#[tokio::test]
async fn wrong_passwords_lock_web_logins() {
    let server = Server::with_roles().await;
    let login = async |password: String| {
        let body = json!({ "login": "user@a.example", "password": password }).to_string();
        server.raw(Method::POST, "/v1/session", None, body).await.0
    };
    for number in 0..LOGIN_FAILURES {
        assert_eq!(login(number.to_string()).await, StatusCode::UNAUTHORIZED);
    }
    assert_eq!(login(PASSWORD.into()).await, StatusCode::TOO_MANY_REQUESTS);
    server.ok(Method::POST, "/accounts/user@a.example/unlock", Value::Null).await;
    for number in 0..LOGIN_FAILURES {
        assert_eq!(login(number.to_string()).await, StatusCode::UNAUTHORIZED);
    }
    assert_eq!(login(PASSWORD.into()).await, StatusCode::TOO_MANY_REQUESTS, "an unlock works once");
    server.ok(Method::POST, "/accounts/user@a.example/unlock", Value::Null).await;
    assert_eq!(login(PASSWORD.into()).await, StatusCode::CREATED);
}

#[tokio::test]
async fn unlocks_without_mail_access_are_bounded() {
    let server = Server::with_roles().await;
    let (role, unlock) = ("/accounts/admin@a.example/role", "/accounts/user@a.example/unlock");
    let helpdesk = json!({ "limited": { "roles": ["helpdesk"], "server": true } });
    let session = server.log_in("admin@a.example").await;
    for (given, expected) in [
        (helpdesk.clone(), 200),
        (helpdesk, 400),
        (json!({ "server": true, "mail_access": false }), 400),
        (json!({ "server": true, "mail_access": true }), 200),
    ] {
        server.ok(Method::PUT, role, given.clone()).await;
        assert_eq!(server.call_as(&session, Method::POST, unlock, Value::Null).await.0, expected, "{given}");
    }
}

#[tokio::test]
async fn limited_roles_wait_for_upgrade() {
    let server = Server::with_roles().await;
    let root = server.log_in("root@b.example").await;
    let key = [&HEARTBEATS.all().begin[..], &[1; 16]].concat();
    // The lengths of the heartbeats of 1.1 and of 2.0, each without and with a lag.
    for (octets, expected) in [(9, 400), (18, 400), (10, 200), (19, 200)] {
        let beat = server.database.run_idempotent(async |tx| {
            tx.set(key.clone(), vec![20_u8; octets]);
            Ok(())
        });
        beat.await.expect("written");
        let role = json!({ "limited": { "roles": ["auditor"], "server": true } });
        let (status, answer) =
            server.call_as(&root, Method::PUT, "/accounts/user@a.example/role", role).await;
        assert_eq!(status, expected, "{octets} {answer}");
    }
}
