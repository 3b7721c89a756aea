//! Accounts that are deleted and restored, move to another domain, or give up their role.

use serde_json::{Value, json};
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::programs::run;
use sterna_cluster_tests::server::{DOMAIN, Service, TestServer, address};

use super::customers::{self, ANN, BOSS, EVE, NONE, items};
use crate::support::mail;

const TEAM: &str = "/groups/team@example.test";

fn sees(server: &TestServer, user: &str, owner: &str) -> bool {
    mail::command(&mut mail::log_in(server, user), "LIST \"\" *").concat().contains(owner)
}

#[test]
fn deleted_account_returns_with_mail_and_groups() {
    let (mut server, token) = customers::start();
    token.ok("POST", "/groups", &json!({ "address": address("team"), "owners": [ANN] }));
    server.open_group(&address("team"));
    token.ok("PATCH", &format!("{TEAM}/members"), &json!({ "add": [ANN] }));
    token.ok("PATCH", &format!("/domains/{DOMAIN}"), &json!({ "personal_aliases": 1 }));
    let own = |rest: &str| format!("/accounts/{ANN}/{rest}");
    let alias = token.ok("POST", &own("personal-aliases"), &json!({}));
    token.ok("PUT", &own("scripts/main"), &json!({ "text": "keep;" }));
    token.ok("PUT", &own("role"), &json!({ "server": true, "mail_access": true }));
    server.cli(&["account", "share", ANN, "--with", BOSS]);
    mail::deliver(&server, "ann", "before");
    let session = ApiCaller::log_in(&server, ANN);

    server.cli(&["account", "delete", ANN, "--yes"]);
    assert!(!sees(&server, "boss", "ann"));
    assert!(
        mail::send_text(server.port(Service::Mx), ANN, "a", "b").expect_err("refused").starts_with("550")
    );
    server.kill();
    server.run();
    server.cli(&["account", "undelete", ANN]);

    mail::deliver(&server, "team", "after");
    mail::wait_for_messages(&server, "ann", 2);
    assert!(sees(&server, "boss", "ann"));
    assert_eq!(token.get(TEAM)["owners"], json!([ANN]));
    assert_eq!(token.get(&own("personal-aliases"))["items"][0]["address"], alias["address"]);
    assert_eq!(token.get(&own("scripts/main"))["text"], "keep;");
    assert_eq!(token.get(&own("role"))["server"], false);
    assert_eq!(session.call("GET", "/session", NONE).0, 401);
}

#[test]
fn reused_address_keeps_both_deleted_accounts() {
    let (server, token) = customers::start();
    let boss = ApiCaller::log_in(&server, BOSS);
    token.ok("POST", "/groups", &json!({ "address": "board@other.test", "owners": [EVE, ANN] }));
    let account = format!("/accounts/{ANN}");
    let first = boss.get(&account)["id"].clone();
    let restore = format!("/deleted-accounts/{ANN}/restore?id={first}");
    boss.ok("DELETE", &account, NONE);
    let second = boss.ok("POST", "/accounts", &json!({ "address": ANN }))["id"].clone();
    assert_eq!(boss.call("POST", &restore, NONE).0, 409);
    boss.ok("DELETE", &account, NONE);

    let list = format!("/domains/{DOMAIN}/deleted-accounts?limit=1");
    let page = boss.get(&list);
    let next = boss.get(&format!("{list}&after={}", page["next"].as_str().expect("a cursor")));
    assert_eq!([&items(&page)[0]["id"], &items(&next)[0]["id"]], [&first, &second]);
    server.cli(&["account", "purge", ANN, "--yes"]);
    assert_eq!(server.cli(&["account", "list", "--deleted"]).stdout.matches(ANN).count(), 1);
    assert_eq!(boss.ok("POST", &restore, NONE)["id"], first);
    assert_eq!(token.get("/groups/board@other.test")["owners"], json!([EVE]), "the group is not the boss's");
}

#[test]
fn account_moves_between_administered_domains() {
    let (server, token) = customers::start();
    let boss = ApiCaller::log_in(&server, BOSS);
    let eve = address("eve");
    token.ok("POST", "/groups", &json!({ "address": address("team"), "owners": [EVE] }));
    server.open_group(&address("team"));
    token.ok("PATCH", &format!("{TEAM}/members"), &json!({ "add": [EVE] }));
    token.ok("POST", "/aliases", &json!({ "address": address("sales"), "targets": [EVE] }));
    server.cli(&["account", "share", EVE, "--with", "anyone"]);
    server.cli(&["account", "share", BOSS, "--with", "anyone"]);
    mail::send_text(server.port(Service::Mx), EVE, "before", "old text").expect("accepted");
    let rename = |caller: &ApiCaller, old: &str, new: &str| {
        caller.call("POST", &format!("/accounts/{old}/rename"), &json!({ "address": new })).0
    };
    assert_eq!([rename(&boss, EVE, &eve), rename(&boss, ANN, "ann@other.test")], [403, 403]);
    token.ok("PATCH", &format!("/domains/{DOMAIN}"), &json!({ "quota_octets": 9 }));
    assert_eq!(rename(&token, EVE, &eve), 507);
    token.ok("PATCH", &format!("/domains/{DOMAIN}"), &json!({ "quota_octets": null }));

    let warnings = server.cli(&["account", "rename", EVE, &eve]).stderr;
    assert!(warnings.contains("the alias sales@example.test"), "{warnings}");
    assert_eq!(rename(&token, EVE, &eve), 200, "it can be repeated");
    assert!(sees(&server, "eve", "boss") && !sees(&server, "ann", "eve"));
    assert_eq!(token.get(TEAM)["owners"], json!([eve]));
    mail::deliver(&server, "sales", "by the old address");
    let audit = server.cli(&["audit"]).stdout;
    assert!(audit.contains(&format!("{EVE} -> {eve}")), "{audit}");
    server.cli(&["account", "role", &eve, "--domains", "other.test", "--mail-access"]);
    server.cli(&["domain", "delete", "--yes", "other.test"]);
    server.cli(&["domain", "purge", "--yes", "other.test"]);
    assert!(!server.cli(&["account", "role"]).stdout.contains(&eve));
    boss.ok("PATCH", &format!("/accounts/{eve}"), &json!({ "name": "Eve" }));
    mail::deliver(&server, "team", "after");
    mail::wait_for_messages(&server, "eve", 3);
    let mut session = mail::log_in(&server, "eve");
    mail::command(&mut session, "SELECT INBOX");
    assert!(mail::command(&mut session, "FETCH 1 BODY[]").concat().contains("old text"));
}

#[test]
fn new_holder_of_address_sees_no_earlier_entries() {
    let (server, token) = customers::start();
    let account = format!("/accounts/{ANN}");
    let restore = format!("/deleted-accounts/{ANN}/restore?id={}", token.get(&account)["id"]);
    for (path, body) in
        [(restore, json!(null)), (format!("/accounts/{EVE}/rename"), json!({ "address": ANN }))]
    {
        token.ok("DELETE", &account, NONE);
        token.ok("POST", "/accounts", &json!({ "address": ANN }));
        token.ok("PATCH", &account, &json!({ "name": "Another holder" }));
        token.ok("DELETE", &account, NONE);
        token.ok("POST", &path, &body);
        let audit = ApiCaller::log_in(&server, ANN).get("/audit").to_string();
        assert!(!audit.contains("Another holder"), "{path}: {audit}");
    }
    assert!(token.get("/audit").to_string().contains("Another holder"));
}

#[test]
fn last_administrator_cannot_lock_itself_out() {
    let (server, token) = customers::start();
    let [ann, boss, eve] = [ANN, BOSS, EVE].map(|one| format!("/accounts/{one}"));
    let domain = format!("/domains/{DOMAIN}");
    let whole = json!({ "server": true, "mail_access": true });
    token.ok("POST", "/domains", &json!({ "name": "off.test" }));
    token.ok("PATCH", "/domains/off.test", &json!({ "enabled": false }));
    let assert_refused = |caller: &ApiCaller, ways: &[(&str, String, Value)]| {
        for (method, path, body) in ways {
            let (status, reply) = caller.call(method, path, body);
            let is_refused = status == 400 && reply.to_string().contains("the last administrator");
            assert!(is_refused, "{method} {path} {body}: {status} {reply}");
        }
    };
    // So far, the only administrator is that of a domain.
    let as_boss = ApiCaller::log_in(&server, BOSS);
    assert_refused(&as_boss, &[("PUT", format!("{boss}/role"), json!({}))]);

    token.ok("PUT", &format!("{ann}/role"), &whole);
    let as_ann = ApiCaller::log_in(&server, ANN);
    let ways = [
        ("PATCH", domain.clone(), json!({ "enabled": false })),
        ("DELETE", format!("{domain}?accounts=true"), Value::Null),
        ("PUT", format!("{ann}/role"), json!({})),
        ("PUT", format!("{ann}/role"), json!({ "domains": [DOMAIN] })),
        ("PUT", format!("{ann}/role"), json!({ "server": true, "mail_access": false })),
        ("PATCH", ann.clone(), json!({ "enabled": false })),
        ("PATCH", ann.clone(), json!({ "shared": true })),
        ("POST", format!("{ann}/rename"), json!({ "address": "ann@off.test" })),
        ("DELETE", ann.clone(), Value::Null),
    ];
    assert_refused(&as_ann, &ways);
    // An administrator that cannot log in does not count, nor does one that would go with the domain.
    token.ok("PUT", &format!("{eve}/role"), &whole);
    for path in [&*eve, "/domains/other.test"] {
        token.ok("PATCH", path, &json!({ "enabled": false }));
        assert_refused(&as_ann, &ways);
        token.ok("PATCH", path, &json!({ "enabled": true }));
    }
    as_ann.ok("PUT", &format!("{eve}/role"), &json!({}));
    token.ok("PUT", &format!("{boss}/role"), &whole);
    assert_refused(&as_ann, &ways[..2]);
    as_ann.ok("PUT", &format!("{ann}/role"), &json!({}));

    let warns = |command: &[&str]| server.cli(command).stderr.contains("no administrator of the server");
    assert!(warns(&["account", "set", BOSS, "--disable"]));
    assert!(!warns(&["account", "set", BOSS, "--enable"]));
    assert!(!warns(&["account", "set", ANN, "--disable"]));
    assert!(warns(&["account", "role", BOSS, "--none"]));
}

#[test]
fn dry_run_foresees_refusal_to_last_administrator() {
    let (server, token) = customers::start();
    let whole = json!({ "server": true, "mail_access": true });
    token.ok("PUT", &format!("/accounts/{ANN}/role"), &whole);
    let made =
        token.ok("POST", &format!("/accounts/{ANN}/tokens"), &json!({ "name": "Tool", "mail_access": true }));
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("server.toml");
    // Returns whether the command names the guard.
    let is_refused = |domain: &str, account: &str, options: &[&str]| {
        let text = format!("[domains.\"{DOMAIN}\"]\n{domain}\n[accounts.\"{ANN}\"]\n{account}\n");
        std::fs::write(&file, text).expect("written");
        let mut command = server.command(&["apply", "--force", "-f", file.to_str().expect("UTF-8")]);
        command.args(options).env("STERNA_TOKEN", made["token"].as_str().expect("a token"));
        let printed = run(&mut command);
        assert!(printed.stdout.contains("change"), "{}", printed.all());
        printed.stderr.contains("the last administrator")
    };
    let role = "role = { server = true, mail_access = true }";
    let suspended = format!("{role}\nenabled = false");
    assert!(!is_refused("", role, &["--dry-run"]));
    assert!(is_refused("", &suspended, &["--dry-run"]));
    assert!(is_refused("", "", &["--dry-run"]));
    assert!(is_refused("enabled = false", role, &["--dry-run"]));
    assert!(is_refused("", &suspended, &[]));
    token.ok("PUT", &format!("/accounts/{EVE}/role"), &whole);
    assert!(!is_refused("", &suspended, &["--dry-run"]));
}

#[test]
fn moved_account_leaves_role_and_groups() {
    let (mut server, token) = customers::start();
    token.ok("POST", "/groups", &json!({ "address": address("team"), "owners": [ANN, BOSS] }));
    token.ok("PATCH", &format!("{TEAM}/members"), &json!({ "add": [ANN, BOSS] }));
    server.cli(&["account", "role", ANN, "--domains", DOMAIN, "--mail-access"]);
    let warnings = server.cli(&["account", "rename", ANN, "ann@other.test"]).stderr;
    assert!(warnings.contains("no longer a member of team@"), "{warnings}");
    server.restart_with("[smtp]\n", "[sharing]\nacross_domains = true\n[smtp]\n");
    server.cli(&["account", "rename", BOSS, "chief@other.test"]);

    let token = ApiCaller::token(&server);
    for listed in [
        token.get(TEAM)["owners"].to_string(),
        token.get(&format!("{TEAM}/members")).to_string(),
        server.cli(&["account", "role"]).stdout,
    ] {
        assert!(!listed.contains("ann@") && listed.contains("chief@other.test"), "{listed}");
    }
}
