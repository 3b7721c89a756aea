//! An administrator without the right `mail_access`.

use serde_json::json;
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::server::{DOMAIN, PASSWORD, address};

use super::customers::{self, ANN, BOSS};

#[test]
fn administrator_without_mail_access_redirects_no_mail() {
    let (server, token) = customers::start();
    token.ok("PUT", &format!("/accounts/{BOSS}/role"), &json!({ "domains": [DOMAIN], "mail_access": false }));
    token.ok("POST", "/aliases", &json!({ "address": address("sales"), "targets": [ANN, address("gone")] }));
    token.ok("POST", "/groups", &json!({ "address": address("team"), "owners": [ANN] }));
    let boss = ApiCaller::log_in(&server, BOSS);
    let ann = format!("/accounts/{ANN}");
    let domain = format!("/domains/{DOMAIN}");
    let team = format!("/groups/{}", address("team"));
    let accounts = "/accounts".to_owned();
    let script = json!({ "text": "require [\"fileinto\", \"copy\"]; fileinto :copy \"Shared\";" });
    let account = |name: &str| json!({ "address": address(name), "password": PASSWORD });
    let mut allowed = Vec::new();
    for (method, path, body) in [
        ("DELETE", format!("{ann}/second-factor"), json!(null)),
        ("PATCH", ann.clone(), json!({ "password": null })),
        ("PATCH", ann.clone(), json!({ "name": "Ann", "shared": true })),
        ("PUT", format!("{ann}/scripts/copy"), script.clone()),
        ("GET", format!("{ann}/scripts/copy"), json!(null)),
        ("PUT", format!("{ann}/active-script"), json!({ "name": "copy" })),
        ("PUT", format!("{domain}/scripts/copy"), script),
        ("PATCH", format!("{domain}/active-scripts"), json!({ "before": "copy" })),
        ("PATCH", domain.clone(), json!({ "catch_all": BOSS })),
        ("PUT", format!("/aliases/{}", address("sales")), json!([ANN, BOSS, address("gone")])),
        ("POST", "/aliases".into(), json!({ "address": address("ann+shop"), "targets": [BOSS] })),
        ("PATCH", format!("{team}/members"), json!({ "add": [BOSS] })),
        ("PATCH", team.clone(), json!({ "owners": [BOSS] })),
        ("POST", accounts.clone(), account("ann+bank")),
        ("POST", accounts.clone(), account("team-owner")),
        ("POST", accounts.clone(), account("postmaster")),
        ("POST", accounts.clone(), account("gone")),
        ("POST", format!("{ann}/rename"), json!({ "address": address("anna") })),
        ("DELETE", ann.clone(), json!(null)),
        ("POST", format!("/accounts/{BOSS}/rename"), json!({ "address": address("ann+tax") })),
    ] {
        let (status, answer) = boss.call(method, &path, &body);
        if status != 403 || !answer.to_string().contains("mail_access") {
            allowed.push(format!("{method} {path} {body}: {status}"));
        }
    }
    assert!(allowed.is_empty(), "{allowed:#?}");

    boss.ok("PATCH", &ann, &json!({ "name": "Ann", "quota_octets": 5_000_000, "forward": [] }));
    boss.ok("PATCH", &ann, &json!({ "enabled": false }));
    boss.ok("DELETE", &format!("{ann}/sessions"), &json!(null));
    boss.ok("POST", &accounts, &account("new"));
    boss.ok("PUT", &format!("/accounts/{BOSS}/scripts/own"), &json!({ "text": "keep;" }));
}
