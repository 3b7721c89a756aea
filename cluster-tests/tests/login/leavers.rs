//! Access that derives from a directory ends with it.

use serde_json::{Value, json};
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::fake_clock::FakeClock;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::identity_provider::IdentityProvider;
use sterna_cluster_tests::line_client::LineClient;
use sterna_cluster_tests::openldap::{BASE, OpenLdap, READER, READER_PASSWORD};
use sterna_cluster_tests::server::{DOMAIN, Options, PASSWORD, Service, TestServer, address};
use sterna_cluster_tests::{needs, require};

use super::identity_provider;
use super::ldap::{add_app_password, log_in};
use crate::support::mail;

const DAY: i64 = 24 * 60 * 60;

fn start(accounts: &[&str], settings: String) -> (TestServer, FakeClock) {
    let clock = FakeClock::default();
    let options = Options { settings, environment: clock.environment(), ..Options::default() };
    (TestServer::start_with(accounts, &options), clock)
}

fn opens(server: &TestServer, name: &str, password: &str) -> bool {
    log_in(server, name, password).starts_with("t OK")
}

/// Creates an account without a password, and returns its app password.
fn add_user(server: &TestServer, name: &str) -> String {
    server.cli(&["account", "add", &address(name), "--no-password"]);
    add_app_password(server, name)
}

/// Makes the account an administrator of the domain, and returns a caller with its new token.
fn add_token(server: &TestServer, name: &str, days: u32) -> ApiCaller {
    let admin = ApiCaller::token(server);
    let path = format!("/accounts/{}", address(name));
    admin.ok("PUT", &format!("{path}/role"), &json!({ "domains": [DOMAIN] }));
    let made = admin.ok("POST", &format!("{path}/tokens"), &json!({ "name": "tool", "days": days }));
    let token = made["token"].as_str().expect("a token");
    ApiCaller::with_credentials(server, format!("Authorization: Bearer {token}\r\n"))
}

fn provider_table(provider: &IdentityProvider) -> String {
    let issuer = provider.issuer();
    format!(
        "[[login.oidc]]\nissuer = {issuer:?}\nauthority = {:?}\naudience = [\"mail\"]\n",
        provider.authority()
    )
}

fn signs_on(server: &TestServer, provider: &IdentityProvider, name: &str) -> bool {
    identity_provider::log_in(server, &provider.token(&address(name), 100 * DAY)).starts_with("t OK")
}

#[test]
fn ldap_without_search_confirms_by_password() {
    require!(needs::program("slapd"), needs::faketime());
    let mut ldap = OpenLdap::start(&address("ann"), "ldap word");
    let user = format!("uid={{local}},ou=people,{BASE}");
    let table = format!("[[login.ldap]]\nservers = [{:?}]\ntls = \"off\"\nuser = {user:?}\n", ldap.url());
    let (server, clock) = start(&["scanner"], table);
    let [ann, leaver] = ["ann", "leaver"].map(|name| add_user(&server, name));
    let script = add_token(&server, "leaver", 366);
    let has_access =
        || [opens(&server, "leaver", &leaver), script.call("GET", "/session", &Value::Null).0 == 200];

    // As after an upgrade, these credentials are old, and their users were never confirmed.
    clock.set(40 * DAY);
    assert!(opens(&server, "ann", &ann));
    assert_eq!(has_access(), [true; 2]);
    clock.set(60 * DAY);
    assert!(opens(&server, "ann", "ldap word"));
    ldap.kill();
    assert_eq!(has_access(), [true; 2]);
    clock.set(71 * DAY);
    assert_eq!(has_access(), [false; 2]);
    assert!(opens(&server, "ann", &ann) && opens(&server, "scanner", PASSWORD));
}

#[test]
fn sign_on_renews_app_passwords_after_warning() {
    require!(needs::program("openssl"), needs::faketime());
    let mut provider = IdentityProvider::create();
    provider.start();
    let (mut server, clock) = start(&[], provider_table(&provider));
    let [ann, scanner] = ["ann", "scanner"].map(|name| add_user(&server, name));
    assert!(signs_on(&server, &provider, "ann"));

    server.stop();
    clock.set(25 * DAY);
    server.shorten_intervals("upkeep=1");
    server.run();
    let mut session = LineClient::connect_tls(server.port(Service::Imaps), server.authority());
    session.expect("* OK");
    session.send_line(&format!("t LOGIN {} {ann}", address("ann")));
    session.expect_after("t OK");
    wait_for("the warning", || {
        session.send_line("t SELECT INBOX");
        session.expect_after("t OK").contains(&"* 1 EXISTS".to_owned()).then_some(())
    });
    session.send_line("t FETCH 1 ENVELOPE");
    assert!(session.expect_after("t OK").concat().contains("Your access to mail pauses on"));

    clock.set(31 * DAY);
    assert!(!opens(&server, "ann", &ann) && opens(&server, "scanner", &scanner));
    session.send_line("t NOOP");
    session.expect_after("* BYE");
    assert!(signs_on(&server, &provider, "ann") && opens(&server, "ann", &ann));

    server.restart_with(&provider_table(&provider), "");
    clock.set(62 * DAY);
    assert!(!opens(&server, "ann", &ann), "the provider's removal confirms nobody");
}

#[test]
fn users_of_scim_expire_after_its_token() {
    require!(needs::faketime());
    let (server, clock) = start(&["scim", "ann"], String::new());
    let send = |caller: &ApiCaller, request: &str, body: &str| {
        let mut wire = LineClient::connect(server.port(Service::Http));
        let fields = format!("{}Content-Type: application/scim+json", caller.credentials);
        wire.send(
            format!("{request} HTTP/1.0\r\n{fields}\r\nContent-Length: {}\r\n\r\n{body}", body.len())
                .as_bytes(),
        );
        let response = wire.until_closed();
        assert!(response.starts_with("HTTP/1.0 20"), "{response}");
    };
    let user =
        json!({ "schemas": ["urn:ietf:params:scim:schemas:core:2.0:User"], "userName": address("ann") });
    send(&add_token(&server, "scim", 50), &format!("POST /scim/v2/{DOMAIN}/Users"), &user.to_string());
    let phone = add_app_password(&server, "ann");
    for (day, has_access) in [(45, true), (70, true), (76, false)] {
        clock.set(day * DAY);
        assert_eq!(
            [opens(&server, "ann", &phone), opens(&server, "ann", PASSWORD)],
            [has_access; 2],
            "day {day}"
        );
    }
    send(&add_token(&server, "scim", 50), &format!("GET /scim/v2/{DOMAIN}/Users"), "");
    assert!(opens(&server, "ann", &phone) && opens(&server, "ann", PASSWORD));
}

#[test]
fn password_of_adopted_account_ends_with_entry() {
    require!(needs::program("slapd"));
    let mut ldap = OpenLdap::start(&address("ann"), "ldap word");
    let settings = format!(
        "[[login.ldap]]\ndomains = [{DOMAIN:?}]\nservers = [{:?}]\ntls = \"off\"\nsearch_base = {BASE:?}\n\
         search_filter = \"(mail={{address}})\"\nsearch_login = {READER:?}\nsearch_password = {READER_PASSWORD:?}\n\
         [login.ldap.sync]\ninterval_seconds = 0\n",
        ldap.url()
    );
    let mut server = TestServer::start_with(&["ann", "scanner"], &Options { settings, ..Options::default() });
    server.cli(&["sync", "run"]);
    let phone = add_app_password(&server, "ann");
    let mut has_access = || {
        // The node forgets the answer of LDAP.
        server.stop();
        server.run();
        [opens(&server, "ann", PASSWORD), opens(&server, "ann", &phone), opens(&server, "scanner", PASSWORD)]
    };
    assert_eq!(has_access(), [true; 3]);
    ldap.kill();
    assert_eq!(has_access(), [true; 3], "an outage locks nobody out");
    ldap.restart();
    ldap.replace_user(&address("bob"), "other word");
    assert_eq!(has_access(), [false, false, true]);
}

#[test]
fn first_sign_on_opens_no_abandoned_account() {
    require!(needs::program("openssl"), needs::faketime());
    let mut provider = IdentityProvider::create();
    provider.start();
    let (server, clock) = start(&["ann", "leaver"], provider_table(&provider));
    clock.set(40 * DAY);
    add_user(&server, "new");
    assert_eq!(["ann", "leaver", "new"].map(|name| signs_on(&server, &provider, name)), [false, false, true]);
    drop(mail::log_in(&server, "ann"));
    assert!(signs_on(&server, &provider, "ann"));
    server.cli(&["account", "identity", &address("leaver"), "--reset"]);
    assert!(signs_on(&server, &provider, "leaver"));
}

#[test]
fn plain_reset_names_remaining_credentials() {
    let server = TestServer::start(&["ann"]);
    add_app_password(&server, "ann");
    let warning = server.cli(&["account", "password", &address("ann"), "--generate"]).stderr;
    assert!(warning.contains("\"phone\"") && warning.contains("--revoke-all"), "{warning}");
}
