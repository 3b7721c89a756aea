//! Searches in lists, and personal aliases.

use super::*;
use crate::http::api::people::personal_alias::PERSONAL_ALIAS_NAME_OCTETS;

/// Returns a field of each item.
fn column(page: &Value, field: &str) -> Value {
    page["items"].as_array().expect("a list").iter().map(|item| item[field].clone()).collect()
}

#[tokio::test]
async fn domains_aliases_and_groups_are_searched() {
    let server = Server::with_roles().await;
    for (name, target) in
        [("help", "x@sales.example"), ("info", "user@a.example"), ("Sales", "user@a.example")]
    {
        let new = json!({ "address": format!("{name}@a.example"), "targets": [target] });
        server.ok(Method::POST, "/aliases", new).await;
    }
    for address in ["dev@a.example", "ops@a.example"] {
        server.ok(Method::POST, "/groups", json!({ "address": address, "owners": ["user@a.example"] })).await;
    }
    server.ok(Method::PATCH, "/groups/ops@a.example", json!({ "name": "Night Shift" })).await;
    let get = async |path: &str| server.ok(Method::GET, path, Value::Null).await;
    assert_eq!(column(&get("/domains?search=B.EX").await, "name"), json!(["b.example"]));
    assert_eq!(
        column(&get("/domains/a.example/groups?search=shift").await, "address"),
        json!(["ops@a.example"])
    );
    let first = get("/domains/a.example/aliases?search=sales&limit=1").await;
    assert_eq!((column(&first, "address"), &first["next"]), (json!(["help@a.example"]), &json!("help")));
    let second = get("/domains/a.example/aliases?search=sales&limit=1&after=help").await;
    assert_eq!((column(&second, "address"), second.get("next")), (json!(["Sales@a.example"]), None));
    let admin = server.log_in("admin@a.example").await;
    let (_, own) = server.call_as(&admin, Method::GET, "/domains?search=b.ex", Value::Null).await;
    assert_eq!(own["items"], json!([]));
}

#[tokio::test]
async fn user_creates_and_deletes_personal_aliases() {
    let server = Server::with_roles().await;
    let user = server.log_in("user@a.example").await;
    let path = "/accounts/user@a.example/personal-aliases";
    let create = async |body: Value| server.call_as(&user, Method::POST, path, body).await;
    assert_eq!(create(json!({})).await.0, 403, "personal aliases are off by default");
    server.ok(Method::PATCH, "/domains/a.example", json!({ "personal_aliases": 1 })).await;
    let long = "x".repeat(PERSONAL_ALIAS_NAME_OCTETS + 1);
    for (field, wrong) in
        [("name", json!("admin+x")), ("name", json!(long)), ("days", json!(0)), ("days", json!(3651))]
    {
        let (status, answer) = create(json!({ field: wrong })).await;
        assert_eq!((status.as_u16(), &answer["error"]["field"]), (400, &json!(field)));
    }
    let (status, made) = create(json!({ "name": "Postmaster", "days": 7 })).await;
    let alias = made["address"].as_str().unwrap_or_default();
    assert!(alias.starts_with("postmaster.") && made["expires"].is_i64(), "{status} {made}");
    assert_eq!(create(json!({})).await.0, 413);
    let route = server.ok(Method::GET, &format!("/resolve/{alias}"), Value::Null).await;
    assert_eq!(route["accounts"], json!(["user@a.example"]));

    server
        .ok(Method::POST, "/aliases", json!({ "address": "info@a.example", "targets": ["user@a.example"] }))
        .await;
    let all = server.ok(Method::GET, "/domains/a.example/aliases", Value::Null).await;
    assert_eq!(
        (column(&all, "personal"), column(&all, "expires")),
        (json!([null, true]), json!([null, made["expires"]]))
    );
    let delete = async |alias: &str| {
        server.call_as(&user, Method::DELETE, &format!("{path}/{alias}"), Value::Null).await.0
    };
    assert_eq!(delete("info@a.example").await, 404, "users cannot delete an administrator's alias");
    assert_eq!(delete(alias).await, 200);
    assert_eq!(server.ok(Method::GET, path, Value::Null).await, json!({ "items": [], "allowed": 1 }));
}
