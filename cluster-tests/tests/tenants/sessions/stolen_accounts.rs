//! The reset of a stolen account, the pause after a given password, and the notice of a new forward.

use std::net::TcpListener;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde_json::{Value, json};
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::host::{free_port, loopback_address, wait_for};
use sterna_cluster_tests::line_client::LineClient;
use sterna_cluster_tests::server::{DOMAIN, Options, PASSWORD, Service, TestServer, address};
use sterna_cluster_tests::smtp_sink::Sink;
use sterna_cluster_tests::worst_cases::delivery::put_script;
use sterna_cluster_tests::{needs, require};

use super::steps::{QUICK_LOGINS, at, text};
use crate::support::mail;
use crate::support::second_factor::add_second_factor;

const REDIRECT: &str = r#"require "copy"; redirect :copy "thief@far.test";"#;
const PAUSED: &str = "Subject: Forwards, filters or shares are paused";

fn start(options: Options) -> (TestServer, ApiCaller) {
    let server =
        TestServer::start_with(&["ann", "bob", "cid"], &Options { settings: QUICK_LOGINS.into(), ..options });
    let admin = ApiCaller::token(&server);
    (server, admin)
}

/// Sends commands to ManageSieve as Ann.
fn manage_sieve(server: &TestServer, commands: &[&str]) {
    let plain = BASE64_STANDARD.encode(format!("\0{}\0{PASSWORD}", address("ann")));
    let mut wire = LineClient::connect(server.port(Service::ManageSieve));
    wire.expect_after("OK");
    for command in [&[&*format!("AUTHENTICATE \"PLAIN\" \"{plain}\"")], commands].concat() {
        wire.send_line(command);
        wire.expect("OK");
    }
}

fn put(script: &str) -> String {
    format!("PUTSCRIPT \"main\" {script:?}")
}

fn share(server: &TestServer, user: &str) {
    mail::command(&mut mail::log_in(server, "ann"), &format!("SETACL INBOX {} lr", address(user)));
}

fn reads_inbox_of_ann(server: &TestServer, user: &str) -> bool {
    mail::command(&mut mail::log_in(server, user), "LIST \"\" *").concat().contains("ann@")
}

/// Returns Ann's messages that have this text, once there are so many.
fn wait_for_notices(server: &TestServer, wanted: &str, count: usize) -> Vec<String> {
    wait_for(wanted, || {
        let found =
            Vec::from_iter(mail::messages(server, "ann").into_iter().filter(|one| one.contains(wanted)));
        Some(found).filter(|found| found.len() >= count)
    })
}

fn paused(admin: &ApiCaller) -> Vec<Value> {
    admin.get(&at("ann", "/paused"))["items"].as_array().expect("a list").clone()
}

fn set_password(admin: &ApiCaller, password: &str) {
    admin.ok("PATCH", &at("ann", ""), &json!({ "password": password }));
}

#[test]
fn nothing_leaves_stolen_account_after_one_command() {
    require!(needs::program("smtp-sink"));
    require!(needs::program("python3"));
    let names = NameServer::start();
    let host = loopback_address();
    let port = free_port();
    names.add_address("far.test", host);
    let (server, admin) = start(Options {
        name_server: Some(names.address()),
        outbound_port: Some(port),
        ..Options::default()
    });
    let ann = address("ann");
    server.cli(&["account", "set", &ann, "--forward", "home@far.test", "--keep-copy"]);
    server.cli(&["calendar", "share", &ann, "--with", &address("bob"), "--level", "read"]);
    manage_sieve(&server, &[&put(REDIRECT), "SETACTIVE \"main\""]);
    share(&server, "bob");
    // Nothing listens at far.test yet, so all of this waits in the queue.
    mail::submit(&server, "ann", &["victim@far.test"], "Subject: spam\r\n\r\nBuy.\r\n");
    mail::submit_with(&server, "ann", "HOLDFOR=3600", &["victim@far.test"], "Subject: spam\r\n\r\nBuy.\r\n");
    mail::deliver(&server, "ann", "earlier");
    mail::submit(&server, "bob", &["friend@far.test"], "Subject: of bob\r\n\r\nHello.\r\n");
    add_second_factor(&ApiCaller::log_in(&server, &ann), "ann", &json!({ "password": PASSWORD }));
    admin.ok("POST", &at("ann", "/app-passwords"), &json!({ "name": "Backdoor" }));

    let shown = server.cli(&["account", "password", &ann, "--generate", "--revoke-all"]).stdout;
    let sink = Sink::accepting(host, port);
    mail::deliver(&server, "ann", "later");
    let states = || {
        let queue = admin.get("/queue");
        Vec::from_iter(queue["items"].as_array().expect("a list").iter().map(|one| text(&one["state"])))
    };
    let unheld = wait_for("the end of the deliveries", || {
        server.cli(&["queue", "retry", "--all"]);
        Some(sink.messages()).filter(|sent| sent.len() > 1 || (sent.len() == 1 && states() == ["held"; 3]))
    });
    assert!(unheld.len() == 1 && unheld[0].contains("of bob"), "{unheld:?}");
    assert!(!reads_inbox_of_ann(&server, "bob"));
    for found in ["Backdoor", "second factor", "home@far.test", "thief@far.test", "INBOX", "on hold: 3"] {
        assert!(shown.contains(found), "no {found} in {shown}");
    }

    set_password(&admin, PASSWORD);
    let notice = wait_for_notices(&server, PAUSED, 1).remove(0);
    assert!(notice.contains("thief@far.test") && notice.contains("bob@"), "{notice}");
    let owner = ApiCaller::log_in(&server, &ann);
    let items = paused(&admin);
    assert_eq!(
        json!(Vec::from_iter(items.iter().map(|one| &one["kind"]))),
        json!(["forward", "filter", "folder", "collection"])
    );
    let decide = |item: &Value, confirm: bool| {
        owner.call("POST", &at("ann", "/paused"), &json!({ "id": item["id"], "confirm": confirm })).0
    };
    assert_eq!(decide(&items[0], false), 403, "an administrator has set the forward");
    for item in &items {
        assert_eq!(decide(item, item["kind"] != "filter"), 200, "{item}");
    }
    assert!(paused(&admin).is_empty() && reads_inbox_of_ann(&server, "bob"));
    assert!(admin.get(&at("ann", "/collections")).to_string().contains("bob@"));
    mail::deliver(&server, "ann", "confirmed");
    let sent = sink.wait_for(2).concat();
    assert!(sent.contains("<home@far.test>") && !sent.contains("thief@"), "{sent}");
}

#[test]
fn held_scheduled_message_leaves_when_released() {
    let (server, admin) = start(Options::default());
    mail::submit_with(&server, "ann", "HOLDFOR=4", &[&address("bob")], "Subject: hers\r\n\r\nHello.\r\n");
    server.cli(&["account", "password", &address("ann"), "--generate", "--revoke-all"]);
    let entry = admin.get("/queue")["items"][0].take();
    assert_eq!(entry["state"], "held");
    server.cli(&["queue", "release", &text(&entry["id"])]);
    mail::wait_for_messages(&server, "bob", 1);
}

#[test]
fn given_password_pauses_what_was_made_with_it() {
    let (server, admin) = start(Options::default());
    let ann = address("ann");
    put_script(&server, &address("cid"), "keep;");
    server.cli(&["account", "share", &ann, "--with", &address("cid")]);
    let redirect = put(&format!("require \"copy\"; redirect :copy \"{}\";", address("bob")));
    manage_sieve(&server, &[&redirect, "SETACTIVE \"main\""]);
    share(&server, "bob");
    let change = |name: &str| {
        let session = ApiCaller::log_in(&server, &address(name));
        for (current, new) in [(PASSWORD, "a password of my own"), ("a password of my own", PASSWORD)] {
            session.ok("PUT", &at(name, "/password"), &json!({ "current": current, "new": new }));
        }
    };
    let forwards = || {
        let before = mail::count(&server, "bob");
        mail::deliver(&server, "ann", "news");
        mail::wait_for_empty_queue(&server);
        mail::count(&server, "bob") > before
    };
    change("ann");
    change("cid");
    assert!(!forwards() && !reads_inbox_of_ann(&server, "bob"));
    assert!(reads_inbox_of_ann(&server, "cid"), "an administrator has made this share");
    assert_eq!(admin.get(&at("cid", "/scripts"))[0]["active"], true, "and has set this script");
    wait_for_notices(&server, PAUSED, 1);

    // Saving them again confirms them. They then outlast the reset of a forgotten password.
    manage_sieve(&server, &[&redirect]);
    share(&server, "bob");
    set_password(&admin, PASSWORD);
    change("ann");
    assert!(paused(&admin).is_empty() && forwards() && reads_inbox_of_ann(&server, "bob"));
}

#[test]
fn new_outside_forward_tells_owner_in_inbox() {
    const FORWARDED: &str = "Subject: Your mail is forwarded";
    // The notice is not sent on, so this name server is never asked.
    let names = NameServer::start();
    let (server, admin) = start(Options { name_server: Some(names.address()), ..Options::default() });
    let is_told = |count: usize, target: &str| {
        let notices = wait_for_notices(&server, FORWARDED, count);
        let last = &notices[count - 1];
        assert!(notices.len() == count && last.contains(target) && !last.contains("bob@"), "{notices:?}");
    };
    let script = put(&format!("redirect \"thief@far.test\"; redirect \"{}\"; discard;", address("bob")));
    manage_sieve(&server, &[&script, "SETACTIVE \"main\""]);
    is_told(1, "thief@far.test");
    manage_sieve(&server, &[&script]);
    let forwarding = json!({ "forwarding": { "to": ["second@far.test"], "keep_copy": false } });
    ApiCaller::log_in(&server, &address("ann")).ok("PATCH", &at("ann", "/filter"), &forwarding);
    is_told(2, "second@far.test");
    admin.ok("PATCH", &at("ann", ""), &json!({ "forward": ["third@far.test"], "keep_copy": false }));
    is_told(3, "third@far.test");
    mail::wait_for_empty_queue(&server);
    assert_eq!(mail::count(&server, "bob"), 0);
}

#[test]
fn securing_stops_list_mail_under_way() {
    require!(needs::program("smtp-sink"));
    let names = NameServer::start();
    let port = free_port();
    let [first, second] = [(10, "first.far.test"), (20, "second.far.test")].map(|(preference, name)| {
        let host = loopback_address();
        names.add_mx("far.test", preference, name);
        names.add_address(name, host);
        host
    });
    // The deliveries wait for a greeting until this listener is dropped, and then turn to the sink.
    let silent = TcpListener::bind((first, port)).expect("a free port");
    let sink = Sink::accepting(second, port);
    let (server, admin) = start(Options {
        name_server: Some(names.address()),
        outbound_port: Some(port),
        ..Options::default()
    });
    let [ann, bob, news] = ["ann", "bob", "news"].map(address);
    server.cli(&["account", "role", &bob, "--domains", DOMAIN]);
    server.cli(&["group", "add", &news, "--list", "--owner", &ann]);
    let members = Vec::from_iter((0..60).map(|number| format!("m{number}@far.test")));
    ApiCaller::log_in(&server, &ann).ok(
        "PATCH",
        &format!("/groups/{news}/members"),
        &json!({ "add": members }),
    );
    mail::submit(&server, "ann", &[&news], "Subject: spam\r\n\r\nBuy.\r\n");
    let listed = |caller: &ApiCaller, query: &str| {
        caller.get(&format!("/queue?{query}"))["items"].as_array().expect("a list").clone()
    };
    let has_batches = |state: &str| {
        let count = |query: &str| listed(&admin, query).len();
        let batches = count(&format!("state={state}&destination=far.test"));
        (batches == 2 && count("recipient=example.test") == 0).then_some(())
    };
    wait_for("the attempts", || has_batches("active"));
    std::thread::scope(|scope| {
        scope.spawn(|| server.cli(&["account", "password", &ann, "--generate", "--revoke-all"]));
        wait_for("the hold", || has_batches("held"));
        drop(silent);
    });
    assert_eq!(sink.messages().len(), 0);

    // The copies name the list's owners as their sender, and the members are paused by now.
    let held = listed(&ApiCaller::log_in(&server, &bob), &format!("state=held&sender={ann}"));
    assert_eq!(held.len(), 2);
    server.cli(&["queue", "release", "--state", "held", "--sender", &ann]);
    mail::wait_for_empty_queue(&server);
    assert_eq!(sink.messages().len(), 60);
}

#[test]
fn notices_of_many_pauses_wait_together() {
    let (server, admin) = start(Options::default());
    let names = Vec::from_iter((0..20).map(|number| format!("user{number}")));
    for name in &names {
        admin.ok("POST", "/accounts", &json!({ "address": address(name) }));
        admin.ok("PATCH", &at(name, ""), &json!({ "forward": [address("bob")] }));
    }
    std::thread::scope(|scope| {
        for name in &names {
            let admin = ApiCaller::token(&server);
            scope.spawn(move || admin.ok("DELETE", &at(name, "/credentials"), &Value::Null));
        }
    });
    let start = std::time::Instant::now();
    let sent = || server.log().matches("automatic message queued").count();
    wait_for("the notices", || (sent() >= names.len()).then_some(()));
    assert!(start.elapsed().as_secs() < 10, "each notice has waited a second");
}

#[test]
fn doctor_lists_forward_set_during_suspension() {
    let (server, admin) = start(Options::default());
    let [ann, bob] = ["ann", "bob"].map(address);
    server.cli(&["account", "set", &bob, "--forward", "home@far.test"]);
    for account in [&ann, &bob] {
        server.cli(&["account", "set", account, "--disable"]);
    }
    server.cli(&["account", "set", &ann, "--forward", "home@far.test"]);
    let findings = admin.get("/domains/example.test/checks?records=false");
    let found = findings.as_array().expect("a list").iter().find(|one| one["check"] == "forwarding");
    let listed = text(&found.expect("a finding")["text"]);
    assert!(listed.ends_with(&format!("(1): {ann}")), "{listed}");
}
