//! DKIM keys change their states as Knot DNS or BIND shows them.

use std::fs;
use std::net::{Ipv4Addr, SocketAddr};
use std::process::Command;
use std::time::{SystemTime, UNIX_EPOCH};

use serde_json::{Value, json};
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::bind::Bind;
use sterna_cluster_tests::cluster::refused;
use sterna_cluster_tests::fake_clock::FakeClock;
use sterna_cluster_tests::host::{free_port, loopback_address, wait_for};
use sterna_cluster_tests::knot::Knot;
use sterna_cluster_tests::programs::{python, run};
use sterna_cluster_tests::server::{DOMAIN, Options, PASSWORD, Service, TestServer, address};
use sterna_cluster_tests::{needs, require};

use crate::console::script;
use crate::support::incoming::json;
use crate::support::mail;

const ALIAS: &str = "alias.example.test";

/// Returns a zone with these name servers, whose absent names may be cached for `negative_seconds`.
fn zone(servers: &[Ipv4Addr], negative_seconds: u32) -> String {
    let server = |(number, address)| format!("@ 60 NS ns{number}\nns{number} 60 A {address}\n");
    let servers: String = servers.iter().enumerate().map(server).collect();
    format!("@ 3600 SOA ns0 admin 1 3600 600 86400 {negative_seconds}\n{servers}")
}

/// Starts Knot, and a server that may change its zone. `dkim` are further lines of `[dkim]`.
fn start_with_zone(dkim: &str) -> (Knot, TestServer) {
    let at: SocketAddr = (Ipv4Addr::LOCALHOST, free_port()).into();
    let knot = Knot::start_at(at, DOMAIN, &zone(&[Ipv4Addr::LOCALHOST], 2));
    let settings = format!(
        "[[dns.zone]]\nnames = [\"{DOMAIN}\"]\nserver = \"{at}\"\nkey_file = {:?}\n\
         [dkim]\nname_server_port = {}\n{dkim}",
        knot.key(),
        at.port()
    );
    let options = Options { name_server: Some(at), settings, ..Options::default() };
    let server = TestServer::start_with(&["ann", "bob"], &options);
    (knot, server)
}

/// Lets the server look at DNS, and returns the keys.
fn check(server: &TestServer) -> Value {
    json(server, &["domain", "keys", DOMAIN, "--check"])
}

fn in_state(keys: &Value, state: &str) -> Vec<Value> {
    keys["keys"].as_array().expect("keys").iter().filter(|key| key["state"] == state).cloned().collect()
}

/// Returns the TXT records that Knot serves for a selector of a name.
fn served(knot: &Knot, selector: &str, name: &str) -> String {
    let mut kdig = Command::new("kdig");
    kdig.args(["@127.0.0.1", "-p", &knot.address().port().to_string(), "+short", "+tcp"]);
    run(kdig.args([&format!("{selector}._domainkey.{name}"), "TXT"])).succeeded().stdout
}

fn is_published(knot: &Knot, selector: &str, name: &str) -> bool {
    served(knot, selector, name).contains("v=DKIM1")
}

/// Returns the sorted selectors with which a new message is signed.
fn signing(server: &TestServer) -> Vec<String> {
    let before = mail::count(server, "bob");
    mail::submit(server, "ann", &[&address("bob")], "Subject: signed\r\n\r\nHello.\r\n");
    let message = mail::wait_for_messages(server, "bob", before + 1).remove(before);
    let selectors = message.split(';').filter_map(|tag| tag.trim().strip_prefix("s="));
    let mut selectors: Vec<String> = selectors.map(str::to_owned).collect();
    selectors.sort();
    selectors
}

#[test]
fn first_keys_sign_before_dns_shows_them() {
    let server = TestServer::start(&["ann", "bob"]);
    assert_eq!(signing(&server), ["ed1", "rsa1"]);
    server.cli(&["domain", "add-key", DOMAIN, "rsa2"]);
    assert_eq!(signing(&server), ["ed1", "rsa1"], "a further key waits");
    for selector in ["rsa1", "rsa2"] {
        server.cli(&["domain", "delete-key", "--yes", DOMAIN, selector]);
    }
    server.cli(&["domain", "add-key", DOMAIN, "rsa3"]);
    assert_eq!(signing(&server), ["ed1", "rsa3"]);
}

#[test]
fn updates_read_the_view_that_they_change() {
    require!(needs::program("named"), needs::program("tsig-keygen"));
    let bind = Bind::with_views(DOMAIN, "@ 60 TXT \"v=spf1 ip4:10.0.0.1 -all\"\n");
    let at = bind.address();
    let settings = format!(
        "[[dns.zone]]\nnames = [\"{DOMAIN}\"]\nserver = \"{at}\"\nkey_file = {:?}\n[dkim]\nname_server_port = {}\n",
        bind.key(),
        at.port()
    );
    let server =
        TestServer::start_with(&[], &Options { name_server: Some(at), settings, ..Options::default() });
    let publish = || {
        let mut command =
            server.command(&["domain", "publish", DOMAIN, "--yes", "--name-server", &at.to_string()]);
        run(command.arg("--key-file").arg(bind.key()))
    };
    // The server publishes its keys at the same time, which can outdate an attempt.
    wait_for("the records", || publish().status.success().then_some(()));
    assert!(publish().succeeded().stdout.contains("nothing to change"));
    server.cli(&["domain", "add-key", DOMAIN, "rsa2"]);
    wait_for("the new key", || {
        in_state(&check(&server), "active").iter().any(|key| key["selector"] == "rsa2").then_some(())
    });
}

#[test]
fn keys_rotate_in_knot_while_dkimpy_verifies() {
    require!(needs::knot(), needs::python_module("dkim"));
    let (knot, server) = start_with_zone("rotation_seconds = 8\nretired_seconds = 8\n");
    wait_for("the first keys", || (in_state(&check(&server), "active").len() == 2).then_some(()));
    server.cli(&["domain", "add-name", ALIAS, DOMAIN]);
    let api = ApiCaller::token(&server);
    wait_for("the keys of the alias", || {
        let changes = api.get(&format!("/domains/{ALIAS}/dns/changes")).to_string();
        (!changes.contains("_domainkey")).then_some(())
    });
    let ports = [server.port(Service::Submissions), server.port(Service::Imaps), knot.address().port()];
    let mut script = python("dkim_rotation.py");
    script.args(ports.map(|port| port.to_string())).arg(server.authority());
    let output = run(script.args([&address("ann"), PASSWORD, ALIAS])).succeeded().stdout;
    let old = output.lines().find_map(|line| line.strip_prefix("removed ")).expect("a selector");
    wait_for("the deletion of the key", || (!check(&server).to_string().contains(old)).then_some(()));
    wait_for("the audit log", || {
        let log = json(&server, &["audit"]).to_string();
        [old, "pending", "retired", "deleted"].iter().all(|part| log.contains(part)).then_some(())
    });
}

#[test]
fn only_wrongly_dated_keys_rotate_early() {
    require!(needs::faketime(), needs::knot());
    let knot =
        Knot::start_at((Ipv4Addr::LOCALHOST, free_port()).into(), DOMAIN, &zone(&[Ipv4Addr::LOCALHOST], 2));
    let name_server = Some(knot.address());
    let clock = FakeClock::default();
    let settings = format!(
        "[dkim]\nname_server_port = {}\nrotate_without_zone = true\nrotation_seconds = 86400\n",
        knot.address().port()
    );
    let options = Options { name_server, settings, environment: clock.environment(), ..Options::default() };
    let server = TestServer::start_with(&[], &options);
    let pending =
        |name: &str| in_state(&json(&server, &["domain", "keys", name, "--check"]), "pending").len();
    let before = pending(DOMAIN);
    clock.set(-365 * 86_400);
    assert_eq!(pending(DOMAIN), before, "the clock is behind");

    let other = "other.example.test";
    clock.set(365 * 86_400);
    server.cli(&["domain", "add", other]);
    let before = pending(other);
    clock.set(0);
    wait_for("the rotation", || (pending(other) > before).then_some(()));
}

#[test]
fn new_key_waits_for_servers_aliases_and_caches() {
    require!(needs::knot());
    let port = free_port();
    let hosts = [loopback_address(), loopback_address()];
    let knots = hosts.map(|host| Knot::start_at((host, port).into(), DOMAIN, &zone(&hosts, 3600)));
    let settings = format!("[dkim]\nname_server_port = {port}\n");
    let options = Options { name_server: Some(knots[0].address()), settings, ..Options::default() };
    let server = TestServer::start_with(&["ann", "bob"], &options);
    let publish = |name: &str, knot: &Knot| {
        let mut command = server.command(&["domain", "publish", name, "--yes"]);
        command.arg("--name-server").arg(knot.address().to_string());
        run(command.arg("--key-file").arg(knot.key())).succeeded();
    };
    server.cli(&["domain", "add-key", DOMAIN, "rsa2"]);
    publish(DOMAIN, &knots[0]);
    let usable_at = || in_state(&check(&server), "pending")[0]["until"].as_u64();
    assert_eq!(usable_at(), None, "one name server lacks the key");
    publish(DOMAIN, &knots[1]);
    wait_for("the key on both name servers", usable_at);
    assert_eq!(signing(&server), ["ed1", "rsa1"]);
    server.cli(&["domain", "delete-key", "--yes", DOMAIN, "rsa2"]);
    for alias in [ALIAS, "unpublished.example.test", "without-name-servers.test"] {
        server.cli(&["domain", "add-name", alias, DOMAIN]);
    }
    knots.iter().for_each(|knot| publish(ALIAS, knot));

    server.cli(&["domain", "rotate-keys", DOMAIN]);
    assert!(refused(&server, &["domain", "rotate-keys", DOMAIN]).contains("has begun already"));
    let new = in_state(&check(&server), "pending").remove(0);
    let [selector, name, value] =
        ["selector", "record_name", "record_value"].map(|field| new[field].as_str().expect("text"));
    let findings = ApiCaller::token(&server).get(&format!("/domains/{DOMAIN}/checks"));
    let cure = format!("publish {name}. TXT \"{value}\"");
    assert!(findings.as_array().expect("a list").iter().any(|one| one["cure"] == cure), "{findings:#}");
    knots.iter().for_each(|knot| publish(DOMAIN, knot));
    // The server's own look, which began earlier, may store its result later.
    let keys = wait_for("only the alias to be missing", || {
        Some(check(&server)).filter(|keys| keys["missing"].as_array().is_some_and(|names| names.len() == 2))
    });
    assert_eq!(keys["missing"][0], format!("{selector}._domainkey.{ALIAS}"));
    assert!(in_state(&keys, "pending")[0]["until"].is_null(), "{keys:#}");

    knots.iter().for_each(|knot| publish(ALIAS, knot));
    let until = wait_for("the wait for caches", usable_at);
    let now = SystemTime::now().duration_since(UNIX_EPOCH).expect("after 1970").as_secs();
    assert!((3000..=3601).contains(&(until / 1000 - now)), "{until} at {now}");
    assert_eq!(signing(&server), ["ed1", "rsa1"]);
    server.cli(&["domain", "activate-key", DOMAIN, selector]);
    assert_eq!(signing(&server), ["ed1", selector]);
    assert_eq!(in_state(&check(&server), "retired")[0]["selector"], "rsa1");
    assert!(refused(&server, &["domain", "retire-key", DOMAIN, selector]).contains("last active RSA"));
    server.cli(&["domain", "retire-key", DOMAIN, "ed1"]);
    assert!(refused(&server, &["domain", "retire-key", DOMAIN, selector]).contains("last active"));
}

#[test]
fn customer_publishes_only_own_reviewed_records() {
    require!(needs::knot());
    let (_knot, server) = start_with_zone("");
    wait_for("the first keys", || (in_state(&check(&server), "active").len() == 2).then_some(()));
    let token = ApiCaller::token(&server);
    token.ok(
        "PUT",
        &format!("/accounts/{}/role", address("ann")),
        &json!({ "domains": [DOMAIN], "mail_access": true }),
    );
    server.cli(&["domain", "add", "other.example.test"]);
    let ann = ApiCaller::log_in(&server, &address("ann"));
    server.cli(&["domain", "add-name", ALIAS, "other.example.test"]);
    let aliases =
        |caller: &ApiCaller| caller.get("/alias-domains?target=other.example.test")["items"].clone();
    assert_eq!((&aliases(&token)[0]["name"], aliases(&ann)), (&json!(ALIAS), json!([])));
    assert!(!ann.get("/domain-summaries").to_string().contains("other"));
    let path = format!("/domains/{DOMAIN}/dns/changes");
    let added = |caller: &ApiCaller| -> Vec<Value> {
        let records = caller.get(&path)["records"].as_array().expect("a list").clone();
        records.iter().filter(|one| one["action"] == "add").map(|one| one["name"].clone()).collect()
    };
    assert!(added(&ann).contains(&json!("_dmarc.example.test")));
    assert_eq!(ann.call("POST", &path, &json!({ "id": "other changes" })).0, 412);
    ann.ok("POST", &path, &json!({ "id": ann.get(&path)["id"] }));
    assert!(added(&ann).is_empty());
    assert_eq!(added(&token), ["mx.example.test"], "the server's own record is left out");
    assert_eq!(ann.call("POST", "/domains/other.example.test/dns/changes", &json!({})).0, 403);
    let keys = format!("/domains/{DOMAIN}/dkim");
    for selector in ["a._domainkey.other.example.test.", "*", "a b", "ü"] {
        let key = json!({ "selector": selector, "algorithm": "ed25519" });
        assert_eq!(ann.call("POST", &keys, &key).0, 400, "{selector}");
    }
    let import = json!({ "selector": "own", "private_key": format!("{}=", "A".repeat(43)) });
    assert_eq!(ann.call("POST", &keys, &import).0, 403);
    token.ok("POST", &keys, &import);
}

#[test]
fn deleted_key_loses_record_after_failed_update() {
    require!(needs::knot(), needs::program("kdig"));
    let (knot, server) = start_with_zone("");
    wait_for("the first keys", || (in_state(&check(&server), "active").len() == 2).then_some(()));
    let tsig_key = fs::read(knot.key()).expect("a key");
    fs::write(knot.key(), "hmac-sha256:sterna:d3Jvbmc=").expect("written");
    server.cli(&["domain", "delete-key", "--yes", DOMAIN, "rsa1"]);
    assert_eq!(signing(&server), ["ed1"]);
    assert!(is_published(&knot, "rsa1", DOMAIN));
    wait_for("the finding", || {
        let findings = ApiCaller::token(&server).get(&format!("/domains/{DOMAIN}/checks")).to_string();
        findings.contains("the zone cannot be changed").then_some(())
    });
    wait_for("the finding of the command", || {
        let printed = run(&mut server.command(&["doctor"])).stdout;
        printed.contains("DKIM rotation: the zone cannot be changed").then_some(())
    });
    fs::write(knot.key(), tsig_key).expect("written");
    wait_for("the deletion", || (!check(&server)["keys"].to_string().contains("rsa1")).then_some(()));
    assert!(!is_published(&knot, "rsa1", DOMAIN));

    // Ed25519 does not stand in for RSA, so this key does not wait for caches.
    server.cli(&["domain", "add-key", DOMAIN, "rsa2"]);
    assert!(in_state(&check(&server), "pending").is_empty());
}

#[test]
fn key_of_customer_stays_out_of_later_zone() {
    require!(needs::knot(), needs::program("kdig"));
    let (knot, server) = start_with_zone("");
    let token = ApiCaller::token(&server);
    token.ok("POST", "/domains", &json!({ "name": "customer.test" }));
    token.ok(
        "PUT",
        &format!("/accounts/{}/role", address("ann")),
        &json!({ "domains": ["customer.test"], "mail_access": true }),
    );
    let ann = ApiCaller::log_in(&server, &address("ann"));
    let key = json!({ "selector": "own", "private_key": format!("{}=", "A".repeat(43)), "activate": true });
    ann.ok("POST", "/domains/customer.test/dkim", &key);
    server.cli(&["domain", "add-name", ALIAS, "customer.test"]);
    server.cli(&["domain", "keys", "customer.test", "--check"]);
    ann.ok("POST", &format!("/domains/{ALIAS}/dns/changes"), &json!({}));
    assert_eq!(["ed1", "own"].map(|selector| is_published(&knot, selector, ALIAS)), [true, false]);
}

#[test]
fn deleted_name_loses_records_or_causes_finding() {
    require!(needs::knot(), needs::program("kdig"));
    let (knot, server) = start_with_zone("");
    let other = "other.example.test";
    let record_after = |command: &[&str], domain: &str| {
        server.cli(command);
        server.cli(&["domain", "keys", domain, "--check"]);
        served(&knot, "ed1", ALIAS)
    };
    server.cli(&["domain", "add", other]);
    let of_first = record_after(&["domain", "add-name", ALIAS, DOMAIN], DOMAIN);
    assert_eq!(of_first, served(&knot, "ed1", DOMAIN));
    let api = ApiCaller::token(&server);
    api.ok("DELETE", &format!("/alias-domains/{ALIAS}"), &Value::Null);
    let of_other = record_after(&["domain", "add-name", ALIAS, other], other);
    assert!(of_other != of_first && of_other == served(&knot, "ed1", other), "{of_other}");
    api.ok("DELETE", &format!("/domains/{other}"), &Value::Null);
    api.ok("DELETE", &format!("/deleted-domains/{other}"), &Value::Null);
    assert_eq!([other, ALIAS].map(|name| is_published(&knot, "ed1", name)), [false, false]);

    record_after(&["domain", "add", ALIAS], ALIAS);
    let tsig_key = fs::read(knot.key()).expect("a key");
    fs::write(knot.key(), "hmac-sha256:sterna:d3Jvbmc=").expect("written");
    api.ok("DELETE", &format!("/domains/{ALIAS}"), &Value::Null);
    api.ok("DELETE", &format!("/deleted-domains/{ALIAS}"), &Value::Null);
    fs::write(knot.key(), tsig_key).expect("written");
    server.cli(&["domain", "add", ALIAS]);
    let keys = json(&server, &["domain", "keys", ALIAS, "--check"]);
    assert!(keys["update_error"].to_string().contains("has another record"), "{keys:#}");
}

#[test]
fn restored_key_is_published_again() {
    require!(needs::knot(), needs::program("kdig"));
    let folder = tempfile::tempdir().expect("a temporary folder");
    let backup =
        format!("[backup]\nstore = \"folder\"\nfolder = {:?}\ninterval_seconds = 0\n", folder.path());
    let (knot, mut server) = start_with_zone(&backup);
    wait_for("the first keys", || (in_state(&check(&server), "active").len() == 2).then_some(()));
    // After this look, the next one is at the rotation.
    check(&server);
    server.cli(&["backup", "run"]);
    server.cli(&["domain", "delete-key", "--yes", DOMAIN, "rsa1"]);
    assert!(!is_published(&knot, "rsa1", DOMAIN));

    let key = fs::read(server.data().join("cluster.key")).expect("a key");
    server.stop();
    fs::remove_dir_all(server.data()).expect("removed");
    fs::create_dir(server.data()).expect("created");
    fs::write(server.data().join("cluster.key"), key).expect("written");
    server.cli(&["backup", "restore", "--all"]);
    server.run();
    wait_for("the record", || is_published(&knot, "rsa1", DOMAIN).then_some(()));
}

#[test]
fn console_previews_and_publishes_records() {
    require!(needs::knot(), script::needs());
    let (_knot, server) = start_with_zone("");
    script::run(&server, "zone");
}
