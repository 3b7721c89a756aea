//! `ETag` and `If-Match`.

use super::*;

fn tag_in(headers: &HeaderMap) -> String {
    headers["etag"].to_str().expect("text").to_owned()
}

async fn tag_of(server: &Server, path: &str) -> String {
    tag_in(&server.call_with(("Accept", "*/*"), Method::GET, path, &Value::Null).await.1)
}

#[tokio::test]
async fn outdated_tag_changes_and_deletes_nothing() {
    let server = Server::with_roles().await;
    let one = |name: &str| json!([format!("{name}@a.example")]);
    server.ok(Method::POST, "/aliases", json!({ "address": "all@a.example", "targets": one("user") })).await;
    server.ok(Method::POST, "/groups", json!({ "address": "dev@a.example", "owners": one("user") })).await;
    server.ok(Method::PATCH, "/groups/dev@a.example/members", json!({ "add": one("user") })).await;
    let named = |name: &str| json!({ "name": name });
    let quota = |octets: u64| json!({ "quota_octets": octets });
    for (method, path, first, second) in [
        (Method::PATCH, "/settings", json!({ "postmaster": "x@a.example" }), json!({ "postmaster": null })),
        (Method::PUT, "/aliases/all@a.example", one("admin"), one("user")),
        (Method::PATCH, "/groups/dev@a.example", named("One"), named("Two")),
        (Method::PATCH, "/accounts/user@a.example", named("One"), named("Two")),
        (Method::PATCH, "/domains/a.example", quota(1), quota(2)),
    ] {
        let old = tag_of(&server, path).await;
        let (status, headers, _) = server.call_with(("If-Match", &old), method.clone(), path, &first).await;
        let new = tag_in(&headers);
        assert!(status == 200 && new != old, "{path}: {status}");
        for wrong in [old.clone(), format!("W/{new}"), new.replace('"', ""), String::new()] {
            let (status, _, answer) =
                server.call_with(("If-Match", &wrong), method.clone(), path, &second).await;
            assert_eq!((status, &answer["error"]["kind"]), (412, &json!("changed")), "{path} {wrong}");
        }
        if path == "/settings" {
            continue;
        }
        let deletion =
            if path.starts_with("/domains") { format!("{path}?accounts=true") } else { path.into() };
        for path in [path, &deletion] {
            assert_eq!(
                server.call_with(("If-Match", &old), Method::DELETE, path, &Value::Null).await.0,
                412,
                "{path}"
            );
        }
        assert_eq!(tag_of(&server, path).await, new, "{path}");
        let both = format!("{old}, {new}");
        assert_eq!(
            server.call_with(("If-Match", &both), Method::DELETE, &deletion, &Value::Null).await.0,
            200
        );
        assert_eq!(
            server.call_with(("If-Match", "*"), Method::DELETE, path, &Value::Null).await.0,
            404,
            "{path}"
        );
    }
}

#[tokio::test]
async fn conditional_rename_reaches_groups() {
    let server = Server::with_roles().await;
    server
        .ok(Method::POST, "/groups", json!({ "address": "dev@a.example", "owners": ["user@a.example"] }))
        .await;
    let path = "/accounts/user@a.example/rename";
    let new = json!({ "address": "anna@a.example" });
    assert_eq!(server.call_with(("If-Match", "\"other\""), Method::POST, path, &new).await.0, 412);
    let tag = tag_of(&server, "/accounts/user@a.example").await;
    assert_eq!(server.call_with(("If-Match", &tag), Method::POST, path, &new).await.0, 200);
    let group = server.ok(Method::GET, "/groups/dev@a.example", Value::Null).await;
    assert_eq!(group["owners"], json!(["anna@a.example"]));
}
