//! Sorted lists of accounts, and the search for any address.

use super::*;

/// Returns these fields of each item, as one line of text.
fn lines(page: &Value, fields: &[&str]) -> Vec<String> {
    let line = |item: &Value| {
        fields.iter().map(|field| item[field].as_str().unwrap_or_default()).collect::<Vec<_>>().join(" ")
    };
    page["items"].as_array().unwrap_or_else(|| panic!("no list: {page}")).iter().map(line).collect()
}

#[tokio::test]
async fn sorted_accounts_stay_within_callers_domains() {
    let server = Server::with_roles().await;
    server.ok(Method::PATCH, "/accounts/other@b.example", json!({ "enabled": false })).await;
    let admin = server.log_in("admin@a.example").await;
    let first = server.ok(Method::GET, "/accounts?sort=address&descending=true&limit=3", Value::Null).await;
    assert_eq!(lines(&first, &["address"]), ["user@a.example", "root@b.example", "other@b.example"]);
    assert_eq!((&first["total"], &first["counts"]["suspended"]), (&json!(4), &json!(1)));
    let next = first["next"].as_str().expect("a cursor");
    let rest = server.ok(Method::GET, &format!("/accounts?descending=true&after={next}"), Value::Null).await;
    assert!(rest["items"][0]["last_login"].is_i64() && rest["items"][0]["administrator"] == true, "{rest}");

    let get = async |path: &str| server.call_as(&admin, Method::GET, path, Value::Null).await;
    let (_, own) = get("/accounts?state=unused").await;
    assert_eq!(lines(&own, &["address"]), ["user@a.example"]);
    let counts = json!({
        "all": 2, "active": 2, "suspended": 0, "shared": 0, "administrators": 1, "unused": 1, "used_octets": 0,
    });
    assert_eq!((&own["total"], &own["counts"]), (&json!(1), &counts));
    assert_eq!(get("/accounts?sort=storage&search=root").await.1["total"], 0);
    assert_eq!(get("/accounts?sort=storage&domain=b.example").await.0, 403);
    for cursor in [next, "0", "zz", "%C3%A4"] {
        assert_eq!(get(&format!("/accounts?sort=storage&after={cursor}")).await.0, 400, "{cursor}");
    }
    assert_eq!(get(&format!("/accounts?sort=storage&search={}", "a".repeat(401))).await.0, 413);
}

#[tokio::test]
async fn lookup_finds_each_kind_within_callers_domains() {
    let server = Server::with_roles().await;
    let user = "user@a.example";
    server.ok(Method::PATCH, "/accounts/user@a.example", json!({ "name": "Jo Sáles" })).await;
    for domain in ["a.example", "b.example"] {
        server
            .ok(Method::POST, "/aliases", json!({ "address": format!("sales@{domain}"), "targets": [user] }))
            .await;
        server
            .ok(Method::POST, "/alias-domains", json!({ "name": format!("sal.{domain}"), "target": domain }))
            .await;
    }
    server.ok(Method::POST, "/groups", json!({ "address": "salsa@a.example", "owners": [user] })).await;
    server.ok(Method::POST, "/accounts", json!({ "address": "sally@a.example" })).await;
    server.ok(Method::DELETE, "/accounts/sally@a.example", Value::Null).await;
    let admin = server.log_in("admin@a.example").await;
    let find = async |text: &str| {
        let (_, found) =
            server.call_as(&admin, Method::GET, &format!("/lookup?search={text}"), Value::Null).await;
        lines(&found, &["kind", "name"])
    };
    let own = [
        "account user@a.example",
        "alias sales@a.example",
        "group salsa@a.example",
        "deleted_account sally@a.example",
        "domain_alias sal.a.example",
    ];
    assert_eq!(find("SAL").await, own);
    assert_eq!(find("user@sal.a.example").await, ["account user@a.example"]);
    for hidden in ["sales@b.example", "b.example", "other"] {
        assert_eq!(find(hidden).await, [""; 0], "{hidden}");
    }
    let all = server.ok(Method::GET, "/lookup?search=b.example", Value::Null).await;
    assert_eq!(lines(&all, &["kind", "name"]), ["domain b.example", "domain_alias sal.b.example"]);
}

#[tokio::test]
async fn check_names_unknown_targets_of_callers_domains() {
    let server = Server::with_roles().await;
    let targets = ["user@a.example", "gone@a.example", "gone@b.example", "far@c.example"];
    server.ok(Method::POST, "/aliases", json!({ "address": "info@a.example", "targets": targets })).await;
    let path = "/domains/a.example/aliases?check=true";
    let all = server.ok(Method::GET, path, Value::Null).await;
    assert_eq!(all["items"][0]["unknown_targets"], json!(targets[1..3]));
    let admin = server.log_in("admin@a.example").await;
    let (_, own) = server.call_as(&admin, Method::GET, path, Value::Null).await;
    assert_eq!(own["items"][0]["unknown_targets"], json!(targets[1..2]));
}
