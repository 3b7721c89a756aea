//! Tests with path traversal, deeply nested JSON, malformed tokens and forged requests.

use super::*;
use crate::http::metering::ADMIN_REQUEST_OCTETS;
use crate::http::routes::{self, Route};

/// Returns the routes that change something, with paths in which each parameter is valid.
fn changing_routes() -> impl Iterator<Item = (Method, String)> {
    let value = |segment: &'static str| match segment {
        "{address}" | "{alias}" | "{to}" => "root@b.example",
        "{name}" => "b.example",
        "{action}" => "retry",
        other if other.starts_with('{') => "1",
        other => other,
    };
    let filled =
        move |route: Route| (route.method, route.path.split('/').map(value).collect::<Vec<_>>().join("/"));
    routes::table().into_iter().filter(|route| route.method != Method::GET).map(filled)
}

#[tokio::test]
async fn every_changing_route_needs_csrf_token() {
    let server = Server::with_roles().await;
    let (root, again) = (server.log_in("root@b.example").await, server.log_in("root@b.example").await);
    let mut checked = 0;
    for (method, path) in changing_routes() {
        for (prefix, csrf) in [("/v1", None), ("/api/v1", Some("")), ("/v1", Some(again.csrf.as_str()))] {
            let mut headers = vec![("Cookie", root.cookie.as_str()), ("Content-Type", "application/json")];
            headers.extend(csrf.map(|csrf| ("X-CSRF-Token", csrf)));
            let (status, _, text) =
                server.send(method.clone(), &format!("{prefix}{path}"), &headers, "{}".into()).await;
            assert!(status == 403 && text.contains("X-CSRF-Token"), "{method} {path}: {status} {text}");
        }
        checked += 1;
    }
    assert!(checked > 60, "{checked}");
    // A form on another site can send only simple media types such as `text/plain`, so the API must refuse
    // them. Other media types need a CORS preflight, which the API does not approve.
    let login = json!({ "login": "root@b.example", "password": roles::PASSWORD }).to_string();
    assert_eq!(
        server.send(Method::POST, "/v1/session", &[("Content-Type", "text/plain")], login).await.0,
        415
    );
    let preflight = [("Origin", "https://other.example"), ("Access-Control-Request-Method", "POST")];
    let (_, headers, _) = server.send(Method::OPTIONS, "/v1/session", &preflight, String::new()).await;
    assert!(!headers.contains_key("access-control-allow-origin"), "{headers:?}");
}

#[tokio::test]
async fn deeply_nested_json_is_refused() {
    let server = Server::with_roles().await;
    let described = crate::http::openapi::document();
    let takes_json = |route: &Route| {
        let operation = &described["paths"][route.path][route.method.as_str().to_lowercase()];
        operation["requestBody"]["content"]["application/json"].is_object()
    };
    let table = routes::table().into_iter().filter(|route| route.method != Method::GET);
    let routes =
        table.zip(changing_routes()).filter(|(route, _)| takes_json(route)).map(|(_, filled)| filled);
    let levels = ADMIN_REQUEST_OCTETS / 12;
    let nested = [
        format!("{}{}", "[".repeat(levels), "]".repeat(levels)),
        format!("{}1{}", "{\"name\":".repeat(levels), "}".repeat(levels)),
    ];
    for (method, path) in routes.chain([(Method::POST, "/session".into())]) {
        for body in &nested {
            let (status, text) =
                server.raw(method.clone(), &format!("/v1{path}"), Some(TOKEN), body.clone()).await;
            assert!(
                [400, 422].contains(&status.as_u16()) && text.len() < 1000,
                "{method} {path}: {status} {text}"
            );
        }
    }
    let import = "/v1/accounts/root@b.example/mailboxes/1/messages";
    assert_eq!(server.raw(Method::POST, import, Some(TOKEN), format!("{}\n", nested[1])).await.0, 400);
}

#[tokio::test]
async fn malformed_tokens_of_accounts_are_refused() {
    let server = Server::with_roles().await;
    let made = server.ok(Method::POST, "/accounts/admin@a.example/tokens", json!({ "name": "one" })).await;
    let token = made["token"].as_str().expect("text");
    let (start, secret) = token.split_once('.').expect("two parts");
    let root = server.ok(Method::GET, "/accounts/root@b.example", Value::Null).await["id"].clone();
    let status =
        async |token: &str| server.raw(Method::GET, "/v1/domains", Some(token), String::new()).await.0;
    for wrong in [
        "sterna_".to_owned(),
        "sterna_.".to_owned(),
        start.to_owned(),
        format!("{start}."),
        format!("{start}.%00/.."),
        format!("{start}.{}", "A".repeat(4000)),
        format!("{token}A"),
        format!("{token}.{secret}"),
        format!("{token} {token}"),
        format!("{token}\u{e4}"),
        token[..token.len() - 3].to_owned(),
        token.to_uppercase(),
        format!("sterna_{root}.{secret}"),
        format!("sterna_-1.{secret}"),
        format!("sterna_{}.{secret}", u64::MAX),
        format!("sterna_{}0.{secret}", u64::MAX),
    ] {
        assert_eq!(status(&wrong).await, 401, "{wrong}");
    }
    assert_eq!(status(token).await, 200);
}

#[tokio::test]
async fn dots_in_paths_lead_nowhere() {
    let server = Server::with_roles().await;
    let user = server.log_in("user@a.example").await;
    for up in [
        "../",
        "%2e%2e/",
        "%2E%2E%2F",
        "..%2f",
        "..%5c",
        "%252e%252e%252f",
        "..;/",
        "%c0%ae%c0%ae/",
        "%00../",
    ] {
        for path in [
            format!("/accounts/user@a.example/{up}admin@a.example"),
            format!("/accounts/user@a.example/{up}{up}settings"),
            format!("/accounts/user@a.example/scripts/{up}{up}admin@a.example"),
            format!("/session/{up}domains"),
            format!("/proof/{up}domains/a.example"),
        ] {
            let (status, answer) = server.call_as(&user, Method::GET, &path, Value::Null).await;
            assert!(status.is_client_error(), "{path}: {status} {answer}");
        }
        for path in [
            format!("/console/{up}files.rs"),
            format!("/console/pages/{up}app.js"),
            format!("/console/{up}v1/domains"),
            format!("/health/{up}v1/domains"),
        ] {
            assert_eq!(server.raw(Method::GET, &path, Some(TOKEN), String::new()).await.0, 404, "{path}");
        }
    }
    // Names are keys in the database, not paths.
    let script = "/accounts/user@a.example/scripts/..%2F..%2Fadmin@a.example%2Fscripts%2Fmain";
    server.call_as(&user, Method::PUT, script, json!({ "text": "discard;" })).await;
    assert_eq!(server.ok(Method::GET, "/accounts/admin@a.example/scripts", Value::Null).await, json!([]));
}
