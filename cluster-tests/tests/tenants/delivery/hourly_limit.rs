//! The hourly limit, which holds the mail of a stolen account.

use std::thread;

use serde_json::{Value, json};
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::cluster::TestCluster;
use sterna_cluster_tests::dav_client::{DavClient, event};
use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::host::{free_port, loopback_address, wait_for};
use sterna_cluster_tests::jmap_client::JmapClient;
use sterna_cluster_tests::server::{DOMAIN, Options, Service, TestServer, address};
use sterna_cluster_tests::smtp_sink::Sink;
use sterna_cluster_tests::worst_cases::delivery::put_script;
use sterna_cluster_tests::{needs, require};

use super::customers::{Customers, EVE, entries, outsiders};
use crate::support::mail;

const MESSAGE: &str = "Subject: offer\r\n\r\nHello.\r\n";
const REDIRECT: &str = "require \"variables\"; if header :matches \"subject\" \"*\" { redirect \"${1}\"; }";

fn submit(server: &TestServer, account: &str, parameters: &str, to: &[String]) {
    let to: Vec<&str> = to.iter().map(String::as_str).collect();
    mail::submit_with(server, account, parameters, &to, MESSAGE);
}

/// Waits until the queue has this many entries, all on hold. Returns them.
fn wait_for_held(server: &TestServer, count: usize) -> Vec<Value> {
    wait_for(&format!("{count} held messages"), || {
        let entries = entries(server);
        (entries.len() == count && entries.iter().all(|entry| entry["state"] == "held")).then_some(entries)
    })
}

fn is_held(server: &TestServer, account: &str) -> bool {
    ApiCaller::token(server).get(&format!("/accounts/{}", address(account)))["sending_held"] == true
}

fn is_named_by_doctor(server: &TestServer, account: &str) -> bool {
    let findings = ApiCaller::token(server).get("/checks?hosts=false");
    let is_hold = |one: &&Value| one["check"] == "hourly limit" && one["state"] == "problem";
    let mut holds = findings.as_array().expect("a list").iter().filter(is_hold);
    holds.any(|one| one["text"].to_string().contains(&address(account)))
}

#[test]
fn stolen_account_reaches_300_on_all_nodes() {
    require!(needs::program("smtp-sink"));
    let names = NameServer::start();
    let remote = loopback_address();
    let port = free_port();
    names.add_address("away.test", remote);
    let sink = Sink::accepting(remote, port);
    let reached = || sink.each_message().map(|text| text.matches("X-Rcpt-Args:").count()).sum::<usize>();
    let bodies = tempfile::tempdir().expect("a temporary folder");
    let options = Options {
        name_server: Some(names.address()),
        outbound_port: Some(port),
        settings: format!("[bodies]\nfolder = {:?}\n", bodies.path()),
        environment: vec![("STERNA_TEST_INTERVALS", "limit_notices=1")],
        ..Options::default()
    };
    let cluster = TestCluster::start_with(&["ann", "bob", "boss", "root"], &options);
    let server = &cluster.nodes[0];
    server.cli(&["account", "role", &address("boss"), "--domains", DOMAIN]);
    server.cli(&["account", "role", &address("root"), "--whole-server"]);
    let ann = address("ann");
    // The thief uses up the daily limit too.
    server.cli(&["account", "set", &ann, "--recipients-per-day", "450"]);
    thread::scope(|scope| {
        for node in cluster.nodes.iter().cycle().take(6) {
            scope.spawn(move || (0..3).for_each(|_| submit(node, "ann", "", &outsiders(25))));
        }
    });
    wait_for_held(server, 6);
    assert_eq!(reached(), 300);
    for admin in ["boss", "root"] {
        let notice = mail::wait_for_messages(server, admin, 1).remove(0);
        assert!(notice.contains(&format!("Subject: The mail of {ann} is on hold")), "{notice}");
        assert!(notice.contains(&format!("password '{ann}' --generate --revoke-all")), "{notice}");
    }
    submit(server, "ann", "", &[address("bob")]);
    wait_for_held(server, 7);
    assert!(is_held(server, "ann") && is_named_by_doctor(server, "ann") && !is_held(server, "bob"));
    assert!(server.cli(&["account", "show", &ann]).stdout.contains("held"));

    server.cli(&["queue", "cancel", "--yes", "--state", "held", "--sender", &ann]);
    assert!(!is_held(server, "ann") && !is_named_by_doctor(server, "ann"));
    submit(&cluster.nodes[1], "ann", "", &outsiders(2));
    mail::wait_for_empty_queue(server);
    assert_eq!(reached(), 302);
    assert_eq!(["bob", "boss", "root"].map(|account| mail::count(server, account)), [0, 1, 1]);
}

#[test]
fn hold_lasts_until_last_message_is_released() {
    require!(needs::program("smtp-sink"));
    let mut customers = Customers::start(&["ann", "bob"], "");
    let server = &customers.server;
    let ann = address("ann");
    submit(server, "ann", "", &outsiders(299));
    // Another customer is an outsider too.
    submit(server, "ann", "", &[EVE.to_owned()]);
    mail::wait_for_empty_queue(server);
    submit(server, "ann", "", &outsiders(1));
    let first = wait_for_held(server, 1).remove(0);
    server.cli(&["config", "set", "public.dav", "true"]);
    customers.server.stop();
    customers.server.run();
    let server = &customers.server;
    submit(server, "ann", "", &[address("bob")]);
    server.cli(&["queue", "release", first["id"].as_str().expect("an id")]);
    wait_for_held(server, 1);
    assert_eq!(customers.reached(), 300);

    let client = JmapClient::log_in(server, "ann").expect("a session");
    let email = client.import(format!("From: {ann}\r\nTo: x@away.test\r\n{MESSAGE}").as_bytes());
    let account = client.call("Mailbox/get", json!({ "ids": [] })).expect("listed")["accountId"].clone();
    let call = |name: &str, mut arguments: Value| {
        arguments["accountId"] = account.clone();
        let using = ["core", "mail", "submission"].map(|name| format!("urn:ietf:params:jmap:{name}"));
        let request = json!({ "using": using, "methodCalls": [[name, arguments, "0"]] });
        client.request(&request.to_string()).expect("answered").remove(0)
    };
    let identity = call("Identity/get", json!({}))["list"][0]["id"].take();
    let new = json!({ "emailId": email.expect("imported")["id"], "identityId": identity });
    assert!(call("EmailSubmission/set", json!({ "create": { "new": new } }))["created"]["new"].is_object());
    let calendar = DavClient::new(server, "ann");
    let meeting =
        event("x", &format!("DTSTART:20980301T090000Z\nORGANIZER:mailto:{ann}\nATTENDEE:mailto:x@away.test"));
    calendar.put(&calendar.calendars("calendar/x.ics"), &meeting).expect(201);
    wait_for_held(server, 3);
    assert_eq!((customers.reached(), mail::count(server, "bob")), (300, 0));

    server.cli(&["queue", "release", "--sender", &ann]);
    submit(server, "ann", "", &outsiders(300));
    mail::wait_for_empty_queue(server);
    assert_eq!((customers.reached(), mail::count(server, "bob")), (602, 1));
}

#[test]
fn scheduled_mail_counts_when_it_leaves() {
    require!(needs::program("smtp-sink"));
    let customers = Customers::start(&["ann"], "");
    let server = &customers.server;
    submit(server, "ann", "HOLDFOR=3600", &outsiders(200));
    submit(server, "ann", "", &outsiders(200));
    submit(server, "ann", "HOLDFOR=1", &outsiders(200));
    mail::wait_for_queue(server, 2);
    wait_for("the hold", || is_held(server, "ann").then_some(()));
    assert_eq!(customers.reached(), 200);
    server.cli(&["queue", "release", "--state", "held"]);
    mail::wait_for_queue(server, 1);
    assert_eq!(customers.reached(), 400);
}

#[test]
fn own_limit_raises_and_newsletter_passes() {
    require!(needs::program("smtp-sink"));
    let customers = Customers::start(&["ann", "bob"], "");
    let server = &customers.server;
    customers.add_group(&address("news"), &outsiders(400), &[]);
    submit(server, "ann", "", &[address("news")]);
    server.cli(&["account", "set", &address("bob"), "--recipients-per-day", "2200"]);
    submit(server, "bob", "", &outsiders(330));
    submit(server, "bob", "", &outsiders(1));
    wait_for_held(server, 1);
    assert_eq!((customers.reached(), is_held(server, "ann")), (730, false));
}

#[test]
fn newsletter_reaches_5000_outsiders_by_default() {
    require!(needs::program("smtp-sink"));
    let customers = Customers::start(&["ann"], "");
    let server = &customers.server;
    let news = address("news");
    customers.add_group(&news, &outsiders(1), &[]);
    for members in outsiders(5000).chunks(500) {
        ApiCaller::token(server).ok("PATCH", &format!("/groups/{news}/members"), &json!({ "add": members }));
    }
    customers.submit(&address("ann"), &[&news], "news");
    assert_eq!((customers.reached(), is_held(server, "ann")), (5000, false));
}

#[test]
fn second_newsletter_in_an_hour_is_held() {
    require!(needs::program("smtp-sink"));
    let customers = Customers::start(&["ann", "boss"], "recipients_per_hour = 4\n");
    let server = &customers.server;
    server.cli(&["account", "role", &address("boss"), "--whole-server"]);
    let [ann, news] = ["ann", "news"].map(address);
    customers.add_group(&news, &outsiders(5), &["--list"]);
    customers.submit(&ann, &[&news], "news");
    let notice = mail::wait_for_messages(server, "boss", 1).remove(0);
    assert!(notice.contains(&format!("Subject: A newsletter of {ann} is being sent")), "{notice}");
    assert_eq!((customers.reached(), is_held(server, "ann")), (5, false));

    submit(server, "ann", "", std::slice::from_ref(&news));
    let notices = mail::wait_for_messages(server, "boss", 2).concat();
    assert!(notices.contains(&format!("Subject: The mail of {ann} is on hold")), "{notices}");
    submit(server, "ann", "", &outsiders(1));
    wait_for_held(server, 2);
    assert_eq!(customers.reached(), 5);
    server.cli(&["queue", "release", "--sender", &ann]);
    mail::wait_for_empty_queue(server);
    assert_eq!((customers.reached(), is_held(server, "ann")), (11, false));
}

#[test]
fn stolen_owner_adds_members_within_its_limit() {
    require!(needs::program("smtp-sink"));
    let customers = Customers::start(&["ann", "bob"], "");
    let server = &customers.server;
    let [ann, bob, club, news] = ["ann", "bob", "club", "news"].map(address);
    customers.add_group(&club, &["kept@away.test".to_owned()], &[]);
    customers.add_group(&news, &outsiders(301), &[]);
    let thief = ApiCaller::log_in(server, &ann);
    let group = format!("/groups/{club}");
    let add =
        |members: &[String]| thief.call("PATCH", &format!("{group}/members"), &json!({ "add": members })).0;
    assert_eq!([add(&outsiders(301)), add(&[news]), add(&outsiders(200))], [403, 403, 200]);
    assert_eq!([add(&outsiders(301)), add(std::slice::from_ref(&bob))], [403, 200]);
    submit(server, "ann", "", &outsiders(101));
    wait_for_held(server, 1);
    assert_eq!(thief.call("PATCH", &group, &json!({ "owners": [ann, "thief@away.test"] })).0, 403);
    thief.ok("PATCH", &group, &json!({ "owners": [bob] }));

    let shown = server.cli(&["account", "password", &ann, "--generate", "--revoke-all"]).stdout;
    assert!(shown.contains(&club) && !shown.contains("kept@"), "{shown}");
    server.cli(&["queue", "cancel", "--yes", "--state", "held", "--sender", &ann]);
    customers.deliver("thief@away.test", &club, "paused");
    assert!(customers.reached() == 1 && customers.subjects("bob").contains(&"paused".to_owned()));
    let again = json!({ "add": outsiders(301) });
    let (status, _) = ApiCaller::log_in(server, &bob).call("PATCH", &format!("{group}/members"), &again);
    assert_eq!(status, 403, "paused members count again");
    let admin = ApiCaller::token(server);
    let path = format!("/accounts/{ann}/paused");
    for (item, confirm) in admin.get(&path)["items"].as_array().expect("a list").iter().zip([true, false]) {
        admin.ok("POST", &path, &json!({ "id": item["id"], "confirm": confirm }));
    }
    customers.deliver("x@away.test", &club, "confirmed");
    assert_eq!((customers.reached(), admin.get(&path)["items"].take()), (1 + 101, json!([])));
}

#[test]
fn internal_mail_has_hourly_limit() {
    let customers = Customers::start(&["ann", "bob"], "");
    let server = &customers.server;
    // The postmaster stands in for the administrators.
    server.cli(&["alias", "add", &address("postmaster"), &address("bob")]);
    let to: Vec<String> = (0..1000).map(|number| address(&format!("ann+{number}"))).collect();
    (0..3).for_each(|_| submit(server, "ann", "", &to));
    submit(server, "ann", "", &[address("bob")]);
    let notice = mail::wait_for_messages(server, "bob", 1).remove(0);
    assert!(notice.contains("is on hold"), "{notice}");
    wait_for_held(server, 1);
    assert_eq!(mail::count(server, "ann"), 3);
}

#[test]
fn redirects_count_towards_hourly_limit() {
    require!(needs::program("smtp-sink"));
    let customers = Customers::start(&["ann", "bob", "boss"], "");
    let server = &customers.server;
    server.cli(&["account", "role", &address("boss"), "--whole-server"]);
    let [ann, bob] = ["ann", "bob"].map(address);
    for (alias, targets) in ["many", "more"].into_iter().zip(outsiders(300).chunks(150)) {
        let targets: Vec<&str> = targets.iter().map(String::as_str).collect();
        server.cli(&[&["alias", "add", &address(alias)], &targets[..]].concat());
    }
    for account in [&ann, &bob] {
        put_script(server, account, REDIRECT);
    }
    let to_self =
        |subject: &str| mail::submit(server, "ann", &[&ann], &format!("Subject: {subject}\r\n\r\nx\r\n"));
    ["many", "more"].into_iter().for_each(|alias| to_self(&address(alias)));
    mail::wait_for_empty_queue(server);
    to_self("x@away.test");
    wait_for_held(server, 1);
    assert_eq!(customers.reached(), 300);

    // For mail from others an address counts once, and half of the limit is left to Bob.
    let from_outside = |target: &str| {
        mail::send_text(server.port(Service::Mx), &bob, target, "x").expect("accepted");
    };
    (0..2).for_each(|_| from_outside(&address("many")));
    wait_for_held(server, 1);
    from_outside("x@away.test");
    let notices = mail::wait_for_messages(server, "boss", 2).concat();
    assert!(notices.contains(&format!("Subject: The mail filter of {bob} sends too much")), "{notices}");
    assert!(notices.contains(&format!("password '{bob}' --generate --revoke-all")), "{notices}");
    submit(server, "bob", "", &outsiders(150));
    mail::wait_for_queue(server, 2);
    assert_eq!((customers.reached(), is_held(server, "bob")), (750, false));
    assert!(entries(server)[1].to_string().contains("hourly limit"));
    server.cli(&["queue", "release", "--sender", &ann]);
    mail::wait_for_queue(server, 1);
    assert_eq!(customers.reached(), 751);
}

#[test]
fn senders_cannot_use_up_limit_of_forward() {
    require!(needs::program("smtp-sink"));
    let customers = Customers::start(&["bob"], "recipients_per_hour = 4\n");
    let bob = address("bob");
    put_script(&customers.server, &bob, REDIRECT);
    outsiders(3).iter().for_each(|target| customers.deliver("x@away.test", &bob, target));
    assert_eq!(customers.reached(), 2);
    put_script(&customers.server, &bob, "redirect \"home@away.test\";");
    customers.deliver("x@away.test", &bob, "forwarded");
    assert_eq!(customers.reached(), 3);
}

#[test]
fn scripts_count_other_customers_and_members() {
    require!(needs::program("smtp-sink"));
    let customers = Customers::start(&["ann", "bob", "cid"], "recipients_per_hour = 4\n");
    let server = &customers.server;
    let [bob, cid, news] = ["bob", "cid", "news"].map(address);
    put_script(server, &bob, REDIRECT);
    let targets = [1, 2, 3, 1].map(|number| format!("eve+{number}@other.test"));
    targets.iter().for_each(|target| customers.deliver("x@away.test", &bob, target));
    assert_eq!(ApiCaller::token(server).get(&format!("/accounts/{EVE}"))["messages"], 3);
    assert!(customers.subjects("bob").contains(&targets[2]), "the message is kept instead");
    // A script that names its addresses has the other half of the limit too.
    let notify = "notify \"mailto:eve+4@other.test,eve+5@other.test,eve+6@other.test\";";
    put_script(server, &bob, &format!("require \"enotify\"; {notify}"));
    customers.deliver("x@away.test", &bob, "notified");
    wait_for("the trace of the third notification", || {
        let traced = server.cli(&["trace", "--recipient", &bob, "--json"]).stdout;
        (traced.contains("no automatic message") && traced.contains("eve+6@other.test")).then_some(())
    });

    customers.add_group(&news, &outsiders(3), &[]);
    put_script(server, &cid, REDIRECT);
    customers.deliver("x@away.test", &cid, &news);
    assert_eq!((customers.reached(), is_held(server, "cid")), (2, false));
}

#[test]
fn replies_to_confirmed_senders_count_apart() {
    require!(needs::program("smtp-sink"));
    let customers = Customers::start(&["bob"], "recipients_per_hour = 4\n");
    // SPF is not checked for this machine by default.
    customers.server.cli(&["config", "set", "policy.unchecked_networks", "[]"]);
    let bob = address("bob");
    put_script(&customers.server, &bob, "require \"vacation\"; vacation \"Away.\";");
    customers.names.add_text("away.test", "v=spf1 ip4:127.0.0.0/8 -all");
    outsiders(5).iter().for_each(|sender| customers.deliver(sender, &bob, "question"));
    wait_for("the reply that waits", || {
        (customers.settle().len() == 1 && customers.reached() == 4).then_some(())
    });
    submit(&customers.server, "bob", "", &outsiders(4));
    wait_for("the account's own mail", || (customers.reached() == 8).then_some(()));
}

#[test]
fn forwarder_is_not_sender_of_redirected_mail() {
    require!(needs::program("smtp-sink"));
    let customers = Customers::start(&["ann", "bob"], "group_recipients_per_day = 1\n");
    let server = &customers.server;
    let [bob, team] = ["bob", "team"].map(address);
    customers.add_group(&team, &outsiders(2), &[]);
    put_script(server, &bob, &format!("redirect \"{team}\";"));
    customers.deliver("x@away.test", &bob, "order");
    server.cli(&["account", "password", &bob, "--generate", "--revoke-all"]);
    let held = || entries(server).iter().filter(|entry| entry["state"] == "held").count();
    assert_eq!(held(), 1);
    let listed = |sender: &str| server.cli(&["queue", "list", "--json", "--sender", sender]).stdout;
    assert!(listed("x@away.test").contains("m1@away.test") && !listed(&bob).contains("m1@away.test"));
}
