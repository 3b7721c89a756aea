//! Tests accounts that are still on the old server of their domain. A second Sterna is that server.

use serde_json::{Value, json};
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::dav_client::{DavClient, event};
use sterna_cluster_tests::host::{free_port, wait_for};
use sterna_cluster_tests::programs::{run, run_with};
use sterna_cluster_tests::server::{DOMAIN, Service, TestServer, address};

use crate::support::calendars::{find, people, query};
use crate::support::{mail, old_server};

/// Makes `from` relay the domain to `to`.
fn relay(from: &TestServer, to: &TestServer, options: &[&str]) {
    let target = format!("127.0.0.1:{}", to.port(Service::Mx));
    from.cli(&[&["domain", "set", DOMAIN, "--relay-to", &target], options].concat());
}

fn set(server: &TestServer, account: &str, options: &[&str]) {
    server.cli(&[&["account", "set", &address(account)], options].concat());
}

/// Waits until an entry shows `status`, and returns its id.
fn waiting_with(server: &TestServer, status: &str) -> String {
    let has_status = |id: &String| run(&mut server.command(&["queue", "show", id])).stdout.contains(status);
    wait_for(status, || mail::queue(server).into_iter().find(has_status))
}

/// Returns the old server and the new one. Bob is on the old one, and Ann has moved.
fn half_moved() -> [TestServer; 2] {
    let old = old_server::start(&["bob"]);
    let new = TestServer::start(&["ann", "bob"]);
    relay(&new, &old, &[]);
    set(&new, "bob", &["--on-old-server"]);
    [old, new]
}

#[test]
fn colleagues_on_old_server_use_no_daily_limit() {
    let [old, new] = half_moved();
    set(&new, "ann", &["--recipients-per-day", "1"]);
    for _ in 0..3 {
        mail::submit(&new, "ann", &[&address("bob")], "Subject: x\r\n\r\nHello.\r\n");
    }
    mail::wait_for_empty_queue(&new);
    assert_eq!([&old, &new].map(|server| mail::count(server, "bob")), [3, 0]);
}

#[test]
fn old_export_undoes_no_later_switch() {
    let new = TestServer::start(&["ann", "bob"]);
    let target = format!("127.0.0.1:{}", free_port());
    new.cli(&["domain", "set", DOMAIN, "--relay-to", &target, "--new-accounts-on-old-server"]);
    set(&new, "bob", &["--on-old-server"]);
    let exported = new.cli(&["export", "--directory"]).stdout;
    let as_json = new.cli(&["export", "--directory", "--json"]).stdout;
    let mut edited: Value = serde_json::from_str(&as_json).expect("JSON");
    let stated = ["ann", "bob"].map(|name| edited["accounts"][address(name)]["on_old_server"].as_bool());
    assert_eq!(stated, [Some(false), Some(true)]);
    set(&new, "bob", &["--no-on-old-server"]);
    // The same entries still create accounts where the exported ones were.
    let renamed = exported.replace("ann@", "cai@").replace("bob@", "dan@");
    // So does the default of a domain that does not exist yet, even if its settings are refused at first.
    let elsewhere = exported.replace(DOMAIN, "moved.test").replace("\non_old_server = true", "");
    let looping = elsewhere.replace(&target, &format!("127.0.0.1:{}", new.port(Service::Mx)));
    let apply = |file: &str| run_with(&mut new.command(&["apply", "-f", "-"]), file.as_bytes());
    apply(&exported).succeeded();
    apply(&renamed).succeeded();
    apply(&looping).failed();
    apply(&elsewhere).succeeded();
    let admin = ApiCaller::token(&new);
    let is_there = |address: &str| admin.get(&format!("/accounts/{address}"))["on_old_server"] == true;
    assert_eq!(
        ["ann", "bob", "cai", "dan"].map(|name| is_there(&address(name))),
        [false, false, false, true]
    );
    assert_eq!(["ann@moved.test", "bob@moved.test"].map(is_there), [false, true]);

    // An edited value switches its account.
    edited["accounts"][address("ann")]["on_old_server"] = true.into();
    apply(&edited.to_string()).succeeded();
    assert_eq!(["ann", "bob"].map(|name| is_there(&address(name))), [true, false]);
}

#[test]
fn invitation_goes_to_old_server_as_mail() {
    let [old, new] = half_moved();
    let [ann, bob] = ["ann", "bob"].map(|name| DavClient::new(&new, name));
    wait_for("bob's calendar", || query(&bob, &bob.calendars("calendar/")));
    let meeting =
        event("plan", &format!("DTSTART:20980104T090000Z\nDURATION:PT1H\n{}", people("ann", "bob")));
    ann.put(&ann.calendars("calendar/plan.ics"), &meeting).expect(201);
    let invitation = mail::wait_for_messages(&old, "bob", 1).remove(0);
    assert!(invitation.contains("text/calendar") && invitation.contains("REQUEST"), "{invitation}");
    mail::wait_for_empty_queue(&new);
    assert_eq!([&old, &new].map(|server| mail::count(server, "bob")), [1, 0]);
    assert!(find(&bob, "plan").is_none());
}

#[test]
fn scheduled_mail_follows_switches_in_both_directions() {
    let [old, new] = half_moved();
    old.add_account("cai");
    new.add_account("cai");
    let [bob, cai] = ["bob", "cai"].map(address);
    mail::submit_with(&new, "ann", "HOLDFOR=8", &[&bob, &cai], "Subject: later\r\n\r\nHello.\r\n");
    // The hold keeps the message until the switches are made.
    let id = mail::queue(&new).remove(0);
    new.cli(&["queue", "hold", &id]);
    set(&new, "bob", &["--no-on-old-server"]);
    set(&new, "cai", &["--on-old-server"]);
    new.cli(&["queue", "release", &id]);
    mail::wait_for_empty_queue(&new);
    let counts = ["bob", "cai"].map(|name| [&old, &new].map(|server| mail::count(server, name)));
    assert_eq!(counts, [[0, 1], [1, 0]]);
}

#[test]
fn imported_account_stays_until_it_is_switched() {
    let old = old_server::start(&["ann", "cai"]);
    let new = TestServer::start(&["bob"]);
    let [ann, bob, cai, info, team] = ["ann", "bob", "cai", "info", "team"].map(address);
    relay(&new, &old, &[]);
    new.cli(&["domain", "add-recipient", &ann, &cai, &info]);
    let imported = run_with(&mut new.command(&["account", "import", "-"]), format!("{ann}\n").as_bytes());
    assert!(imported.succeeded().stderr.contains("still goes to the old server"));
    mail::deliver(&new, "ann", "direct");
    mail::wait_for_messages(&old, "ann", 1);

    // Neither its forward nor an alias or a group leads to its mailbox here, or to a second copy.
    set(&new, "ann", &["--forward", &bob]);
    assert!(new.cli(&["alias", "add", &info, &ann]).stderr.contains("same members"));
    new.cli(&["group", "add", &team, "--owner", &bob]);
    new.open_group(&team);
    new.cli(&["group", "add-member", &team, &ann]);
    mail::deliver(&new, "ann+shop", "detail");
    mail::submit(&new, "bob", &[&team], "Subject: group\r\n\r\nHello.\r\n");
    mail::submit(&new, "bob", &[&address("Ann"), &info], "Subject: twice\r\n\r\nHello.\r\n");
    mail::wait_for_empty_queue(&new);
    assert_eq!(mail::wait_for_messages(&old, "ann", 4).len(), 4);
    assert_eq!(mail::count(&new, "bob"), 0);
    let stored = || {
        let shown = new.cli(&["account", "show", &ann, "--json"]).stdout;
        serde_json::from_str::<Value>(&shown).expect("JSON")["messages"].as_u64()
    };
    assert_eq!(stored(), Some(0));
    assert!(new.cli(&["resolve", &info, "--json"]).stdout.contains("on_old_server"));
    let refused = run(&mut new.command(&["domain", "set", DOMAIN, "--no-relay"]));
    assert!(
        !refused.status.success() && refused.stderr.contains("still on the old server"),
        "{}",
        refused.stderr
    );

    // An account with a password stays there too.
    assert!(new.cli(&["account", "add", &cai, "--generate"]).stderr.contains("still goes to the old server"));
    set(&new, "ann", &["--no-on-old-server", "--no-forward"]);
    mail::deliver(&new, "ann", "switched");
    assert_eq!((stored(), mail::count(&old, "ann")), (Some(1), 4));

    // Queued mail follows a switch back.
    ApiCaller::token(&new).ok("PATCH", &format!("/accounts/{ann}"), &json!({ "quota_octets": 1 }));
    mail::submit(&new, "bob", &[&team], "Subject: over quota\r\n\r\nHello.\r\n");
    let id = waiting_with(&new, "4.2.2");
    set(&new, "ann", &["--on-old-server"]);
    new.cli(&["queue", "retry", &id]);
    mail::wait_for_messages(&old, "ann", 5);
    assert_eq!(stored(), Some(1));
}

#[test]
fn returned_mail_waits_and_arrives_once() {
    let old = old_server::start(&["cai"]);
    let new = TestServer::start(&["ann", "bob"]);
    relay(&old, &new, &["--any-recipient"]);
    relay(&new, &old, &["--any-recipient"]);
    set(&old, "cai", &["--forward", &address("bob")]);
    mail::deliver(&new, "cai", "forwarded back");
    mail::wait_for_messages(&new, "bob", 1);

    let folder = tempfile::tempdir().expect("a folder");
    let script = folder.path().join("script");
    std::fs::write(&script, format!("redirect \"{}\"; keep;", address("bob"))).expect("written");
    new.cli(&["sieve", "put", &address("ann"), "main", script.to_str().expect("a path"), "--activate"]);
    set(&new, "ann", &["--on-old-server"]);
    mail::deliver(&new, "ann", "circles");
    let id = waiting_with(&new, "4.4.6");
    assert_eq!((mail::count(&new, "ann"), mail::count(&new, "bob")), (0, 1));

    set(&new, "ann", &["--no-on-old-server"]);
    new.cli(&["queue", "retry", &id]);
    mail::wait_for_empty_queue(&new);
    assert_eq!((mail::count(&new, "ann"), mail::count(&new, "bob")), (1, 2));

    mail::deliver(&new, "unknown", "on neither server");
    waiting_with(&new, "4.4.6");
    mail::wait_for_empty_queue(&old);
}

#[test]
fn new_account_leaves_relayed_mail_there() {
    let server = TestServer::start(&["ann"]);
    let target = format!("127.0.0.1:{}", free_port());
    let mut relay = server.command(&["domain", "set", DOMAIN, "--relay-to", &target, "--recipients", "-"]);
    run_with(&mut relay, ["bob", "cai"].map(address).join("\n").as_bytes()).succeeded();
    let starts_there = |name: &str| {
        let warnings = server.cli(&["account", "add", &address(name), "--generate"]).stderr;
        // Only Cai's mail is taken from the old server.
        assert_eq!(warnings.contains("delivered here from now on"), name == "cai", "{name}: {warnings}");
        ApiCaller::token(&server).get(&format!("/accounts/{}", address(name)))["on_old_server"] == true
    };
    assert!(starts_there("bob"));
    assert!(!starts_there("dan"), "the old server does not have this address");
    server.cli(&["domain", "set", DOMAIN, "--new-accounts-here"]);
    assert!(!starts_there("cai"));
    server.cli(&["domain", "set", DOMAIN, "--new-accounts-on-old-server"]);
    assert!(starts_there("eli"));
}
