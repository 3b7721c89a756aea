//! A deleted domain waits 14 days, and can be undeleted. Its accounts lose what a deleted account loses.

use std::time::Duration;

use serde_json::json;
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::jmap_client::JmapClient;
use sterna_cluster_tests::programs::run;
use sterna_cluster_tests::server::{DOMAIN, Options, Service, TestServer, address};
use sterna_cluster_tests::store_clock;

use crate::support::mail;

const DAY: Duration = Duration::from_secs(24 * 60 * 60);

fn cli(server: &TestServer, line: &str) -> String {
    server.cli(&Vec::from_iter(line.split(' '))).stdout
}

fn refusal(server: &TestServer, line: &str) -> String {
    run(&mut server.command(&Vec::from_iter(line.split(' ')))).failed().stderr
}

fn pass(server: &mut TestServer, time: Duration) {
    server.stop();
    store_clock::advance(server, time);
    server.shorten_intervals("domain_purges=1");
    server.run();
}

#[test]
fn undeleted_domain_has_all_but_what_was_taken() {
    let mut server = TestServer::start(&["ann", "bob"]);
    let ann = address("ann");
    mail::deliver(&server, "ann", "before");
    mail::wait_for_messages(&server, "ann", 1);
    for line in [
        "domain add other.test",
        "account add eve@other.test --generate",
        "domain add-name alias.test example.test",
        "alias add info@example.test ann@example.test eve@other.test",
        "alias add sales@other.test ann@example.test",
        "group add team@example.test --owner ann@example.test",
        "group add-member team@example.test ann@example.test",
        "account role bob@example.test --domains example.test",
        "account token bob@example.test --add script",
        "account app-password ann@example.test --add phone",
    ] {
        cli(&server, line);
    }
    let paths = ["/domains/example.test", "/alias-domains", "/groups/team@example.test/members", "/settings"];
    let state = |server: &TestServer| paths.map(|path| ApiCaller::token(server).get(path));
    let before = state(&server);
    assert!(refusal(&server, "domain delete example.test").contains("still has accounts"));
    cli(&server, "domain delete example.test --with-accounts");

    assert!(!cli(&server, "domain list").contains(DOMAIN));
    assert!(cli(&server, "domain list --deleted").contains(DOMAIN));
    for recipient in [ann.as_str(), "ann@alias.test", "sales@other.test"] {
        let reply =
            mail::send_text(server.port(Service::Mx), recipient, "meanwhile", "Text").expect_err("refused");
        assert!(reply.contains("550"), "{recipient}: {reply}");
    }
    for name in [DOMAIN, "alias.test"] {
        assert!(refusal(&server, &format!("domain add {name}")).contains("undelete or purge"));
    }
    for line in ["domain set example.test --enable", "account rename eve@other.test eve@example.test"] {
        assert!(refusal(&server, line).contains("not found"), "{line}");
    }
    cli(&server, "account set bob@example.test --disable");
    cli(&server, "account delete eve@other.test");
    cli(&server, "account add eve@other.test --generate");

    pass(&mut server, DAY * 13);
    cli(&server, "domain undelete example.test");
    assert_eq!(state(&server), before);
    mail::deliver(&server, "info", "after");
    mail::wait_for_messages(&server, "ann", 2);
    let api = ApiCaller::token(&server);
    assert!(!api.get("/resolve/info@example.test").to_string().contains("eve@"), "the newcomer gets no mail");
    assert_eq!(api.get("/accounts/bob@example.test")["enabled"], false);
    assert!(!cli(&server, "account role").contains("bob@"), "the role has returned");
    for path in ["/accounts/bob@example.test/tokens", "/accounts/ann@example.test/app-passwords"] {
        assert_eq!(api.get(path)["items"], json!([]), "{path}");
    }
}

#[test]
fn deleted_domain_is_foreign_and_admits_no_login() {
    let server = TestServer::start(&["ann"]);
    cli(&server, "domain add other.test");
    let api = ApiCaller::token(&server);
    api.ok("POST", "/accounts", &json!({ "address": "eve@other.test" }));
    assert!(JmapClient::log_in(&server, "ann").is_ok());
    cli(&server, "domain delete other.test --with-accounts");
    // The domain may be at another provider now.
    mail::submit(&server, "ann", &["eve@other.test"], "Subject: moved\r\n\r\nText\r\n");
    let queue = || api.get("/queue")["items"][0]["recipients"][0]["last_failure"]["status"].clone();
    let status = wait_for("an attempt to send it out", || queue().as_str().map(str::to_owned));
    assert!(status.starts_with("4.4."), "{status}");
    cli(&server, "domain delete example.test --with-accounts");
    run(&mut server.command(&["domain", "show", DOMAIN])).failed();
    assert_eq!(api.get("/domains")["items"], json!([]));
    assert!(JmapClient::log_in(&server, "ann").is_err());
}

#[test]
fn expired_domain_is_purged_unless_held() {
    let mut server = TestServer::start(&["ann"]);
    cli(&server, "domain delete example.test --with-accounts");
    cli(&server, "account hold ann@example.test --reason case");
    assert!(refusal(&server, "domain purge example.test --yes").contains("legal hold"));
    pass(&mut server, DAY * 15);
    wait_for("the attempt", || server.log().contains("cannot purge a deleted domain").then_some(()));
    cli(&server, "account hold ann@example.test --release --yes");
    let api = ApiCaller::token(&server);
    wait_for("the purge", || (api.get("/deleted-domains")["items"] == json!([])).then_some(()));
    cli(&server, "domain add example.test");
    assert_eq!(api.get("/domains/example.test/accounts")["items"], json!([]));
}

#[test]
fn renamed_account_keeps_aliases_without_old_domain() {
    let options = Options { settings: "[sharing]\nacross_domains = true\n".into(), ..Options::default() };
    let server = TestServer::start_with(&["ann"], &options);
    for line in [
        "domain add new.test",
        "alias add sales@new.test ann@example.test",
        "account rename ann@example.test ann@new.test",
        "domain delete example.test",
    ] {
        cli(&server, line);
    }
    assert_eq!(ApiCaller::token(&server).get("/resolve/sales@new.test")["accounts"], json!(["ann@new.test"]));
}

#[test]
fn groups_skip_deleted_domain_and_forget_purged_one() {
    let server = TestServer::start(&["ann"]);
    for line in [
        "domain add other.test",
        "account add eve@other.test --generate",
        "alias add info@example.test ann@example.test eve@other.test",
        "group add team@example.test --owner ann@example.test",
        "group add-member team@example.test ann@example.test eve@other.test",
        "domain delete other.test --with-accounts",
    ] {
        cli(&server, line);
    }
    for recipient in ["info@example.test", "team@example.test"] {
        mail::submit(&server, "ann", &[recipient], &format!("Subject: to {recipient}\r\n\r\nText\r\n"));
    }
    mail::wait_for_messages(&server, "ann", 2);
    mail::wait_for_empty_queue(&server);
    assert_eq!(mail::count(&server, "ann"), 2, "no bounce, as for a deleted account");
    let api = ApiCaller::token(&server);
    assert_eq!(api.get("/groups/team@example.test/members")["items"][1]["bounces"], 0);

    cli(&server, "domain purge other.test --yes");
    cli(&server, "domain add other.test");
    let warnings = server.cli(&["account", "add", "eve@other.test", "--generate"]).stderr;
    assert!(!warnings.contains("already"), "{warnings}");
}
