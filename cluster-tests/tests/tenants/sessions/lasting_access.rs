//! Short-lived access creates no lasting credential or role.

use serde_json::{Value, json};
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::openldap::OpenLdap;
use sterna_cluster_tests::server::{DOMAIN, Options, PASSWORD, Service, TestServer, address};
use sterna_cluster_tests::{needs, require};

use super::steps::{QUICK_LOGINS, TEMPORARY_PASSWORD, add_account, at, text, with_token};
use crate::login::ldap::{log_in, start_searching};
use crate::support::second_factor::add_second_factor;

/// Starts a server with the administrator ann, and the user bob.
fn start(settings: &str) -> (TestServer, ApiCaller) {
    let options = Options { settings: format!("{QUICK_LOGINS}{settings}"), ..Options::default() };
    let server = TestServer::start_with(&[], &options);
    let admin = ApiCaller::token(&server);
    add_account(&admin, "ann");
    add_account(&admin, "bob");
    admin.ok("PUT", &at("ann", "/role"), &json!({ "server": true, "mail_access": true }));
    (server, admin)
}

/// Fails unless each of these requests gets the status 403.
#[track_caller]
fn assert_forbidden(client: &ApiCaller, requests: &[(&str, String, Value)]) {
    let statuses = requests
        .iter()
        .map(|(method, path, body)| (client.call(method, path, body).0, path, body.to_string()));
    let wrong: Vec<_> = statuses.filter(|(status, ..)| *status != 403).collect();
    assert!(wrong.is_empty(), "{wrong:?}");
}

/// Returns requests that create each kind of credential for ann, with these additional fields.
fn creations(fields: &Value) -> [(&'static str, String, Value); 3] {
    let mut named = fields.clone();
    named["name"] = "New".into();
    [
        ("POST", at("ann", "/app-passwords"), named.clone()),
        ("POST", at("ann", "/tokens"), named),
        ("POST", at("ann", "/second-factor"), fields.clone()),
    ]
}

#[test]
fn temporary_password_creates_no_credential() {
    let (server, admin) = start("");
    admin.ok("PATCH", &at("ann", ""), &json!({ "temporary_password": TEMPORARY_PASSWORD }));
    let tool = ApiCaller::log_in_with(&server, &address("ann"), TEMPORARY_PASSWORD);
    assert_forbidden(&tool, &creations(&json!({})));
    assert_forbidden(&tool, &creations(&json!({ "password": TEMPORARY_PASSWORD })));
    assert_forbidden(
        &tool,
        &[
            ("PUT", at("bob", "/role"), json!({ "server": true })),
            ("PATCH", at("bob", ""), json!({ "password": "a lasting password" })),
            ("POST", "/accounts".into(), json!({ "address": address("new"), "password": PASSWORD })),
            (
                "PUT",
                at("ann", "/password"),
                json!({ "current": TEMPORARY_PASSWORD, "new": "a lasting password" }),
            ),
        ],
    );
}

#[test]
fn temporary_password_skips_no_second_factor() {
    require!(needs::program("python3"));
    let (server, admin) = start("");
    admin.ok("PATCH", &at("bob", ""), &json!({ "temporary_password": TEMPORARY_PASSWORD }));
    add_second_factor(&admin, "bob", &Value::Null);
    let answer = log_in(&server, "bob", TEMPORARY_PASSWORD);
    assert!(answer.contains("app password"), "{answer}");
}

#[test]
fn new_credential_needs_password_and_code() {
    require!(needs::program("python3"));
    let (server, _) = start("");
    let ann = ApiCaller::log_in_with(&server, &address("ann"), PASSWORD);
    assert_forbidden(&ann, &creations(&json!({})));
    assert_forbidden(&ann, &creations(&json!({ "password": "wrong" })));
    let codes = add_second_factor(&ann, "ann", &json!({ "password": PASSWORD }));
    assert_forbidden(&ann, &creations(&json!({}))[..2]);
    assert_forbidden(&ann, &creations(&json!({ "password": "wrong", "code": codes[0] }))[..2]);
    assert_forbidden(&ann, &creations(&json!({ "password": PASSWORD }))[..2]);
    assert_forbidden(&ann, &creations(&json!({ "code": codes[0] }))[..2]);
    for kind in 0..2 {
        let (method, path, body) = &creations(&json!({ "password": PASSWORD, "code": codes[kind] }))[kind];
        assert_eq!([ann.call(method, path, body).0, ann.call(method, path, body).0], [201, 403], "{path}");
    }
    let audit = ann.ok("GET", "/audit", &Value::Null).to_string();
    assert!(audit.contains("(hidden)") && !audit.contains(PASSWORD) && !audit.contains(&text(&codes[0])));
}

#[test]
fn lasting_changes_need_confirmed_session() {
    require!(needs::program("python3"));
    let webhooks = "[webhooks]\nprivate_networks = [\"127.0.0.1\"]\n";
    let (server, admin) = start(webhooks);
    add_account(&admin, "cid");
    admin.ok("PUT", &at("cid", "/role"), &json!({ "domains": [DOMAIN], "mail_access": true }));
    add_second_factor(&admin, "bob", &Value::Null);
    let url = format!("https://127.0.0.1:{}/", server.port(Service::Http));
    let webhook = format!("/webhooks/{}", text(&admin.ok("POST", "/webhooks", &json!({ "url": url }))["id"]));
    let changes = [
        ("PATCH", at("bob", ""), json!({ "password": "a lasting password" })),
        ("PATCH", at("bob", ""), json!({ "temporary_password": TEMPORARY_PASSWORD })),
        ("POST", at("bob", "/password-link"), Value::Null),
        ("DELETE", at("bob", "/second-factor"), Value::Null),
        ("DELETE", at("bob", "/identity"), Value::Null),
        ("PUT", at("bob", "/role"), json!({ "server": true })),
        ("POST", at("cid", "/rename"), json!({ "address": address("new") })),
        ("POST", "/webhooks".into(), json!({ "url": url })),
        ("PATCH", webhook.clone(), json!({ "url": url })),
        ("PATCH", webhook.clone(), json!({ "paused": false })),
        ("PATCH", "/config".into(), json!({ "set": { "smtp.recipients": 300 } })),
    ];
    let codes = add_second_factor(&admin, "ann", &Value::Null);
    let log_in = |code: &Value| {
        let mut session = ApiCaller::log_in_with_code(&server, &address("ann"), code);
        session.password = None;
        session
    };
    let confirm = |session: &ApiCaller, password: &str, code: &Value| {
        session.call("POST", "/session/confirmation", &json!({ "password": password, "code": code })).0
    };
    let ann = log_in(&codes[0]);
    assert_forbidden(&ann, &changes);
    // What takes access away needs no confirmation.
    ann.ok("PATCH", &webhook, &json!({ "paused": true }));
    ann.ok("DELETE", &at("bob", "/credentials"), &Value::Null);
    ann.ok("POST", "/webhooks", &json!({ "url": url, "password": PASSWORD, "code": codes[1] }));
    assert_eq!(confirm(&ann, "wrong", &codes[2]), 403);
    assert_forbidden(&ann, &changes);
    assert_eq!(confirm(&ann, PASSWORD, &codes[2]), 200);
    assert_forbidden(&log_in(&codes[3]), &changes);
    for (method, path, body) in &changes {
        ann.ok(method, path, body);
    }
    assert_eq!(confirm(&ann, "", &codes[4]), 403, "a confirmed session must not prolong its confirmation");
}

#[test]
fn token_grants_no_role() {
    let (server, admin) = start("");
    admin.ok("PUT", &at("bob", "/role"), &json!({ "domains": [DOMAIN], "mail_access": false }));
    let create = |body: Value| with_token(&server, &admin.ok("POST", &at("ann", "/tokens"), &body));
    let grants = [
        ("PUT", at("new", "/role"), json!({ "domains": [DOMAIN] })),
        ("PUT", at("bob", "/role"), json!({ "server": true })),
        ("PUT", at("bob", "/role"), json!({ "domains": [DOMAIN], "mail_access": true })),
    ];
    let token = create(json!({ "name": "Script", "days": 1 }));
    add_account(&token, "new");
    assert_forbidden(&token, &grants);
    let token = create(json!({ "name": "Script", "mail_access": true }));
    assert_forbidden(&token, &grants);
    token.ok("PUT", &at("bob", "/role"), &json!({ "domains": [DOMAIN] }));
    token.ok("PUT", &at("bob", "/role"), &json!({}));
}

#[test]
fn token_has_mail_access_only_if_asked() {
    let (server, _) = start("");
    for (flags, expected) in [(&[][..], 403), (&["--mail-access"], 200)] {
        let made = server
            .cli(&[&["account", "token", &address("ann"), "--add", "Script", "--json"], flags].concat());
        let made: Value = serde_json::from_str(&made.stdout).expect("JSON");
        let token = with_token(&server, &made);
        assert_eq!(token.call("PATCH", &at("bob", ""), &json!({ "password": PASSWORD })).0, expected);
        assert_eq!(made["mail_access"], expected == 200);
    }
}

#[test]
fn administrator_cannot_be_reset_by_token_or_itself() {
    require!(needs::program("python3"));
    let (server, admin) = start("");
    admin.ok("PUT", &at("bob", "/role"), &json!({ "server": true, "mail_access": true }));
    let resets = |name: &str| {
        let changes = [
            json!({ "password": "a lasting password" }),
            json!({ "temporary_password": PASSWORD }),
            json!({ "password": null }),
        ];
        changes.map(|change| ("PATCH", at(name, ""), change))
    };
    assert_forbidden(&ApiCaller::log_in(&server, &address("ann")), &resets("ann"));
    let made = admin.ok("POST", &at("ann", "/tokens"), &json!({ "name": "Script", "mail_access": true }));
    let token = with_token(&server, &made);
    add_second_factor(&admin, "bob", &Value::Null);
    assert_forbidden(&token, &resets("ann"));
    assert_forbidden(&token, &resets("bob"));
    assert_forbidden(
        &token,
        &[
            ("PATCH", at("bob", ""), json!({ "shared": true })),
            ("POST", at("bob", "/rename"), json!({ "address": address("new") })),
        ],
    );
    assert_forbidden(
        &token,
        &["/second-factor", "/identity"].map(|rest| ("DELETE", at("bob", rest), Value::Null)),
    );
}

#[test]
fn reset_can_revoke_all_credentials() {
    let (server, admin) = start("");
    let create = |rest: &str| admin.ok("POST", &at("ann", rest), &json!({ "name": "One" }));
    let password = text(&create("/app-passwords")["password"]);
    let token = with_token(&server, &create("/tokens"));
    admin.ok("PATCH", &at("ann", ""), &json!({ "temporary_password": TEMPORARY_PASSWORD }));
    for (flags, still_works) in [(&[][..], true), (&["--revoke-all"], false)] {
        server.cli(&[&["account", "password", &address("ann"), "--generate"], flags].concat());
        let logins =
            [&*password, TEMPORARY_PASSWORD].map(|one| log_in(&server, "ann", one).starts_with("t OK"));
        assert_eq!(logins, [still_works; 2]);
        assert_eq!(token.call("GET", "/domains", &Value::Null).0 == 200, still_works);
    }
}

#[test]
fn user_removed_from_ldap_loses_app_passwords() {
    require!(needs::program("python3"));
    require!(needs::program("slapd"));
    let mut ldap = OpenLdap::start(&address("ann"), "ldap word");
    let mut server = start_searching(&ldap, "");
    let admin = ApiCaller::token(&server);
    admin.ok("POST", "/accounts", &json!({ "address": address("cid") }));
    admin.ok("PUT", &at("ann", "/role"), &json!({ "server": true, "mail_access": true }));
    let create = |name: &str, rest: &str| admin.ok("POST", &at(name, rest), &json!({ "name": "One" }));
    let passwords =
        ["ann", "bob", "cid"].map(|name| (name, text(&create(name, "/app-passwords")["password"])));
    let token = with_token(&server, &create("ann", "/tokens"));
    let session = ApiCaller::log_in_with(&server, &address("ann"), "ldap word");
    let codes = add_second_factor(&session, "ann", &json!({ "password": "ldap word" }));
    let logins = |server: &TestServer| {
        passwords.each_ref().map(|(name, password)| log_in(server, name, password).starts_with("t OK"))
    };

    ldap.replace_user(&address("cid"), "ldap word");
    assert_eq!(logins(&server), [false, true, true], "bob has his password in Sterna, and cid is in LDAP");
    assert_eq!(token.call("GET", "/domains", &Value::Null).0, 401);
    assert_forbidden(&session, &creations(&json!({}))[..2]);
    assert_forbidden(&session, &creations(&json!({ "password": "ldap word", "code": codes[0] }))[..2]);
    assert_forbidden(&session, &[("PUT", at("bob", "/role"), json!({ "server": true }))]);
    assert_eq!(session.call("GET", "/domains", &Value::Null).0, 200);
    session.ok("DELETE", &at("ann", &format!("/second-factor?code={}", text(&codes[1]))), &Value::Null);
    assert_forbidden(&session, &creations(&json!({}))[2..]);
    assert_forbidden(&session, &creations(&json!({ "password": "ldap word" }))[2..]);

    // The restarted node has not seen the login of this session.
    session.get("/session");
    server.kill();
    server.run();
    assert_eq!(session.call("GET", "/domains", &Value::Null).0, 401);
}
