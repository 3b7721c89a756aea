//! `sterna recall` removes a message from all mailboxes, and restores it.

use std::time::{Duration, SystemTime};
use std::{env, fs};

use serde_json::{Value, json};
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::fake_clock::FakeClock;
use sterna_cluster_tests::host::{TIMEOUT, wait_for, wait_within};
use sterna_cluster_tests::programs::run;
use sterna_cluster_tests::server::{DOMAIN, Options, PASSWORD, TestServer, address};
use sterna_cluster_tests::{needs, require};

use crate::support::incoming::{flags, json, send, trace_with};
use crate::support::mail::{self, command};
use crate::support::many_accounts::QUICK_LOGINS;

const PHISHER: &str = "it@phish.test";
const MESSAGE: &str =
    "From: it@phish.test\r\nMessage-ID: <1@phish.test>\r\nSubject: Password\r\n\r\nClick.\r\n";
const EVE: &str = "eve@other.test";

pub(super) fn start(accounts: &[&str]) -> (TestServer, ApiCaller) {
    let settings = format!("{QUICK_LOGINS}[sharing]\nacross_domains = true\n");
    let options = Options { settings, log_filter: Some("warn".into()), ..Options::default() };
    let server = TestServer::start_with(accounts, &options);
    let token = ApiCaller::token(&server);
    (server, token)
}

fn count(token: &ApiCaller, account: &str) -> u64 {
    token.get(&format!("/accounts/{account}"))["messages"].as_u64().expect("a number")
}

/// Creates the group `all` with these members, which are new accounts.
pub(super) fn create_group(token: &ApiCaller, members: &[String]) {
    token.ok("POST", "/groups", &json!({ "address": address("all"), "owners": [address("ann")] }));
    token.ok("PATCH", &format!("/groups/{}", address("all")), &json!({ "senders": "anyone" }));
    for some in members.chunks(250) {
        let accounts: Vec<Value> = some.iter().map(|member| json!({ "address": member })).collect();
        token.ok("POST", "/accounts/import", &json!(accounts));
        token.ok("PATCH", &format!("/groups/{}/members", address("all")), &json!({ "add": some }));
    }
}

fn run_imap(server: &TestServer, account: &str, lines: &[&str]) {
    let mut wire = mail::log_in(server, account);
    for line in lines {
        command(&mut wire, line);
    }
}

/// `STERNA_RECALL_RECIPIENTS` sets the number of recipients.
#[test]
fn message_is_recalled_everywhere_and_restored() {
    let recipients: usize =
        env::var("STERNA_RECALL_RECIPIENTS").map_or(20, |text| text.parse().expect("a number"));
    let (mut server, token) = start(&["ann", "bob", "cid"]);
    let members: Vec<String> = (3..recipients).map(|number| address(&format!("user{number}"))).collect();
    create_group(&token, &members);
    let [ann, bob, cid, all] = ["ann", "bob", "cid", "all"].map(address);
    let id = send(&server, PHISHER, &[&ann, &bob, &cid, &all], MESSAGE);
    let timeout = TIMEOUT + Duration::from_millis(100) * recipients as u32;
    wait_within(timeout, "all deliveries", || (token.get("/queue/counts")["entries"] == 0).then_some(()));
    let original = mail::messages(&server, "ann");
    mail::deliver(&server, "ann", "harmless");
    let moves =
        ["CREATE Work", "SELECT INBOX", "STORE 1 +FLAGS (\\Flagged $Label1)", "COPY 1 Work", "MOVE 1 Trash"];
    run_imap(&server, "ann", &moves);
    run_imap(&server, "bob", &["SELECT INBOX", "STORE 1 +FLAGS (\\Deleted)", "EXPUNGE"]);
    run_imap(&server, "cid", &["CREATE Old", "SELECT INBOX", "MOVE 1 Old"]);
    let mut reader = mail::log_in(&server, "ann");
    command(&mut reader, "SELECT Work");
    let of_members = |token: &ApiCaller| members.iter().map(|member| count(token, member)).sum::<u64>();
    assert_eq!(of_members(&token), members.len() as u64);

    // Ann has two copies, and Bob none.
    let expected = json!({ "messages": 1, "copies": recipients, "failed": 0, "over_quota": 0 });
    let mut preview = json(&server, &["recall", "--message-id", "<1@phish.test>", "--dry-run"]);
    let listed = preview.as_object_mut().and_then(|fields| fields.remove("selected")).expect("a list");
    assert_eq!(preview, expected);
    assert_eq!([&listed[0]["id"], &listed[0]["from"], &listed[0]["subject"]], [&id[..], PHISHER, "Password"]);
    assert!(server.cli(&["recall", &id, "--dry-run"]).stdout.contains("Password"));
    assert!(token.get("/audit").to_string().contains("Sees subjects"));
    token.ok("PUT", &format!("/accounts/{cid}/role"), &json!({ "domains": [DOMAIN], "mail_access": false }));
    let request = json!({ "sender": PHISHER, "dry_run": true });
    let seen = ApiCaller::log_in(&server, &cid).ok("POST", "/recalls", &request).to_string();
    assert!(seen.contains(&id) && !seen.contains("Password"), "{seen}");
    assert_eq!(count(&token, &ann), 3);
    assert_eq!(json(&server, &["recall", "--sender", "phish.test", "--reason", "case 7"]), expected);
    assert_eq!([of_members(&token), count(&token, &ann), count(&token, &cid)], [0, 1, 0]);
    assert!(command(&mut reader, "NOOP").contains(&"* 1 EXPUNGE".to_owned()));
    assert_eq!(json(&server, &["recall", &id])["copies"], 0);
    for account in [&ann, &bob] {
        assert_eq!(
            ApiCaller::log_in(&server, account).get(&format!("/accounts/{account}/deleted"))["items"],
            json!([])
        );
        assert_eq!(json(&server, &["account", "undelete", account, "--since", "1h"])["restored"], 0);
    }
    trace_with(&server, &id, "recalled");
    run_imap(&server, "cid", &["DELETE Old"]);

    server.kill();
    server.run();
    let listed = json(&server, &["recall", "--list"]);
    assert_eq!([&listed[0]["id"], &listed[0]["from"], &listed[0]["reason"]], [&id[..], PHISHER, "case 7"]);
    assert_eq!(json(&server, &["recall", "--restore", &id]), expected);
    assert_eq!([of_members(&token), count(&token, &ann), count(&token, &bob)], [members.len() as u64, 3, 0]);
    for folder in ["Work", "Trash"] {
        let flags = flags(&server, "ann", folder).concat();
        assert!(flags.contains("\\Flagged") && flags.contains("$Label1"), "{folder}: {flags}");
    }
    assert_eq!(mail::messages(&server, "cid"), [original[0].replace(&ann, &cid)], "its folder is deleted");
    assert_eq!(json(&server, &["account", "undelete", &bob, "--since", "1h"])["restored"], 1);
    assert_eq!(json(&server, &["recall", "--list"]), json!([]));
    run(&mut server.command(&["recall", "--restore", &id])).failed();
}

#[test]
fn recall_stays_within_administered_domains() {
    let (server, token) = start(&["ann", "boss"]);
    token.ok("POST", "/domains", &json!({ "name": "other.test" }));
    token.ok("POST", "/accounts", &json!({ "address": EVE, "password": PASSWORD }));
    token.ok(
        "PUT",
        &format!("/accounts/{}/role", address("boss")),
        &json!({ "domains": [DOMAIN], "mail_access": true }),
    );
    let ann = address("ann");
    let both = send(&server, PHISHER, &[&ann, EVE], MESSAGE);
    let foreign = send(&server, PHISHER, &[EVE], MESSAGE);
    mail::wait_for_empty_queue(&server);
    let boss = ApiCaller::log_in(&server, &address("boss"));
    for (caller, request, status) in [
        (&boss, json!({ "ids": [foreign] }), 404),
        (&boss, json!({ "ids": [both], "domain": "other.test" }), 403),
        (&boss, json!({}), 400),
        (&boss, json!({ "sender": " " }), 400),
        (&boss, json!({ "ids": [both], "sender": PHISHER }), 400),
        (&boss, json!({ "ids": [both], "reason": "a\nb" }), 400),
        (&boss, json!({ "ids": vec![&both; 10_001] }), 413),
        (&ApiCaller::log_in(&server, &ann), json!({ "ids": [both] }), 403),
    ] {
        assert_eq!(caller.call("POST", "/recalls", &request).0, status, "{:.100}", request.to_string());
    }
    let done = boss.ok("POST", "/recalls", &json!({ "ids": [both, foreign], "reason": "case 7" }));
    assert_eq!(done["result"], json!({ "messages": 1, "copies": 1, "failed": 0, "over_quota": 0 }));
    assert_eq!([count(&token, &ann), count(&token, EVE)], [0, 2]);
    let audit = boss.get("/audit").to_string();
    assert!(audit.contains("POST /recalls") && audit.contains("case 7") && audit.contains(&both), "{audit}");

    assert_eq!(json(&server, &["recall", &both])["copies"], 1);
    assert_eq!(boss.ok("POST", "/recalls/restore", &json!({ "ids": [both] }))["result"]["copies"], 1);
    assert_eq!([count(&token, &ann), count(&token, EVE)], [1, 1]);
}

#[test]
fn recall_by_sender_needs_no_trace() {
    let settings = format!("{QUICK_LOGINS}[trace]\ndays = 0\n");
    // Each search counts as a long one.
    let environment = vec![("STERNA_TEST_LIMITS", "recall_wait_ms=0")];
    let options = Options { settings, environment, ..Options::default() };
    let server = TestServer::start_with(&["ann", "boss"], &options);
    let token = ApiCaller::token(&server);
    let [ann, boss] = ["ann", "boss"].map(address);
    token.ok("POST", "/domains", &json!({ "name": "other.test" }));
    token.ok("POST", "/accounts", &json!({ "address": EVE, "password": PASSWORD }));
    send(&server, PHISHER, &[&ann, EVE], MESSAGE);
    send(&server, PHISHER, &[EVE], MESSAGE);
    mail::wait_for_empty_queue(&server);
    let preview = |caller: &ApiCaller, sender: &str| {
        let done = caller.ok("POST", "/recalls", &json!({ "sender": sender, "dry_run": true }));
        json!(["from", "to", "subject"].map(|field| &done["result"]["selected"][0][field]))
    };
    assert_eq!(preview(&token, PHISHER), json!([PHISHER, EVE, "Password"]));
    let log_in_with = |mail_access: bool| {
        let role = json!({ "domains": [DOMAIN], "mail_access": mail_access });
        token.ok("PUT", &format!("/accounts/{boss}/role"), &role);
        ApiCaller::log_in(&server, &boss)
    };
    assert_eq!(preview(&log_in_with(true), PHISHER), json!([PHISHER, ann, "Password"]));
    let boss = log_in_with(false);
    assert_eq!(preview(&boss, PHISHER), json!([PHISHER, ann, null]));
    let done = boss.ok("POST", "/recalls", &json!({ "sender": PHISHER }));
    assert_eq!(done["result"], json!({ "messages": 1, "copies": 1, "failed": 0, "over_quota": 0 }));
    assert_eq!([count(&token, &ann), count(&token, EVE)], [0, 2]);
    assert!(boss.get("/audit").to_string().contains("Removes messages from all mailboxes"));
    assert_eq!(json(&server, &["recall", "--restore", "--message-id", "<1@phish.test>"])["copies"], 1);

    schedule(&server, &["friend@far.test"], 3600);
    let refused = run(&mut server.command(&["recall", "--sender", &ann])).failed();
    assert!(refused.stderr.contains("sterna queue cancel"), "{}", refused.stderr);
    schedule(&server, &[&address("boss")], 3600);
    assert_eq!(preview(&token, &ann), json!([ann, address("boss"), "later"]));
    assert_eq!(preview(&boss, &ann), json!([ann, address("boss"), null]));
}

#[test]
fn recall_by_sender_reaches_members_of_list() {
    let (server, token) = start(&["ann", "bob"]);
    let [ann, bob, list] = ["ann", "bob", "news"].map(address);
    server.cli(&["group", "add", &list, "--list", "--owner", &ann, "--member", &bob]);
    server.open_group(&list);
    send(&server, "bounces@bulk.test", &[&list], MESSAGE);
    mail::wait_for_empty_queue(&server);
    assert_eq!(json(&server, &["recall", "--sender", PHISHER, "--dry-run"])["copies"], 1);
    assert_eq!(
        ApiCaller::token(&server).get("/searches")["items"],
        json!([]),
        "the recall has left its search"
    );
    assert_eq!(json(&server, &["recall", "--sender", "bulk.test"])["copies"], 1);
    assert_eq!(count(&token, &bob), 0);
}

#[test]
fn recall_follows_copy_to_another_domain() {
    let (server, token) = start(&["ann"]);
    token.ok("POST", "/domains", &json!({ "name": "other.test" }));
    token.ok("POST", "/accounts", &json!({ "address": EVE, "password": PASSWORD }));
    server.cli(&["account", "share", EVE, "--with", &address("ann"), "--rights", "lri"]);
    let id = send(&server, PHISHER, &[&address("ann")], MESSAGE);
    run_imap(&server, "ann", &["SELECT INBOX", &format!("COPY 1 \"Other Users/{EVE}/INBOX\"")]);
    assert_eq!(json(&server, &["recall", &id])["copies"], 2);
    assert_eq!(count(&token, EVE), 0);
}

#[test]
fn recall_and_its_end_reach_deleted_accounts() {
    let (server, token) = start(&["ann", "bob", "cid"]);
    let [ann, bob, cid] = ["ann", "bob", "cid"].map(address);
    let id = send(&server, PHISHER, &[&ann, &bob, &cid], MESSAGE);
    mail::wait_for_empty_queue(&server);
    for account in [&bob, &cid] {
        server.cli(&["account", "delete", account, "--yes"]);
    }
    server.cli(&["recall", &id]);
    server.cli(&["account", "undelete", &bob]);
    assert_eq!(count(&token, &bob), 0);
    server.cli(&["recall", "--restore", &id]);
    server.cli(&["account", "undelete", &cid]);
    assert_eq!([&ann, &bob, &cid].map(|account| count(&token, account)), [1, 1, 1]);
}

#[test]
fn recall_keeps_archive_and_held_mail() {
    let (server, token) = start(&["ann", "archive"]);
    let ann = address("ann");
    server.cli(&["domain", "set", DOMAIN, "--journal", &address("archive")]);
    server.cli(&["account", "hold", &ann, "--reason", "case 17"]);
    let id = send(&server, PHISHER, &[&ann], MESSAGE);
    mail::wait_for_empty_queue(&server);
    assert_eq!(json(&server, &["recall", &id])["copies"], 1);
    assert_eq!([count(&token, &ann), count(&token, &address("archive"))], [0, 1]);
    let folder = tempfile::tempdir().expect("a folder");
    server.cli(&["export", &ann, folder.path().to_str().expect("UTF-8"), "--deleted"]);
    let exported = fs::read_dir(folder.path().join(".Deleted.INBOX/cur")).expect("written");
    let texts: Vec<_> =
        exported.map(|file| fs::read_to_string(file.expect("listed").path()).expect("read")).collect();
    assert!(texts.len() == 1 && texts[0].contains("Subject: Password"), "{texts:?}");
}

#[test]
fn notification_is_traced_and_recalled() {
    let (server, token) = start(&["ann", "bob"]);
    let [ann, bob] = ["ann", "bob"].map(address);
    let script = format!("require \"enotify\"; notify \"mailto:{ann}\";");
    token.ok("PUT", &format!("/accounts/{bob}/scripts/main"), &json!({ "text": script }));
    token.ok("PUT", &format!("/accounts/{bob}/active-script"), &json!({ "name": "main" }));
    send(&server, PHISHER, &[&bob], MESSAGE);
    let copy = mail::wait_for_messages(&server, "ann", 1).remove(0);
    let message_id = copy.lines().find_map(|line| line.strip_prefix("Message-ID: ")).expect("an id");
    wait_for("the notification in the trace", || {
        let found = server.command(&["trace", "--recipient", &ann, "--json"]).output().expect("runs");
        String::from_utf8_lossy(&found.stdout).contains(message_id.trim_matches(['<', '>'])).then_some(())
    });
    assert_eq!(json(&server, &["recall", "--message-id", message_id, "--dry-run"])["copies"], 1);
    assert_eq!(json(&server, &["recall", "--sender", &bob])["copies"], 1);
    assert_eq!([count(&token, &ann), count(&token, &bob)], [0, 1]);
}

#[test]
fn recall_window_begins_with_arrival() {
    require!(needs::faketime());
    let clock = FakeClock::default();
    let names = NameServer::start();
    let options = Options {
        environment: clock.environment(),
        name_server: Some(names.address()),
        settings: format!("{QUICK_LOGINS}[policy]\nunchecked_networks = []\nunknown_sender_score = 0\n"),
        ..Options::default()
    };
    let server = TestServer::start_with(&["ann", "bob", "cid", "dan"], &options);
    let token = ApiCaller::token(&server);
    let [ann, bob, cid, dan] = ["ann", "bob", "cid", "dan"].map(address);
    server.cli(&["domain", "set", DOMAIN, "--rule", "quarantine header Subject: Password"]);
    clock.set(-31 * 86_400);
    let old = send(&server, PHISHER, &[&dan], "From: it@phish.test\r\n\r\nHello.\r\n");
    let quarantined = send(&server, PHISHER, &[&cid], MESSAGE);
    mail::wait_for_empty_queue(&server);
    mail::submit_with(&server, "ann", "HOLDFOR=8", &[&bob], "Subject: later\r\n\r\nHello.\r\n");
    clock.set(0);
    token.ok("POST", &format!("/quarantine/{quarantined}/release"), &json!({}));
    wait_for("both arrivals", || ([&bob, &cid].map(|one| count(&token, one)) == [1, 1]).then_some(()));

    assert_eq!(token.call("POST", "/recalls", &json!({ "ids": [old] })).0, 404);
    let by_id = token.ok("POST", "/recalls", &json!({ "ids": [quarantined], "dry_run": true }));
    assert_eq!(by_id["result"]["copies"], 1);
    let hour_ago = SystemTime::UNIX_EPOCH.elapsed().expect("after 1970").as_millis() as u64 - 3_600_000;
    for sender in [&ann[..], PHISHER] {
        let request = json!({ "sender": sender, "since": hour_ago });
        wait_for("the arrival in the trace", || {
            (token.call("POST", "/recalls", &request).0 == 200).then_some(())
        });
    }
    assert_eq!([&bob, &cid, &dan].map(|one| count(&token, one)), [0, 0, 1]);
    assert_eq!(token.ok("POST", "/recalls/restore", &json!({ "sender": ann }))["result"]["copies"], 1);
}

/// Schedules a message of Ann, and puts it on hold so that it waits for the test. Returns its id.
pub(super) fn schedule(server: &TestServer, recipients: &[&str], seconds: u32) -> String {
    let mut wire = mail::log_in_to_submit(server, "ann");
    wire.ask(&format!("MAIL FROM:<{}> HOLDFOR={seconds}", address("ann")), "250");
    for recipient in recipients {
        wire.ask(&format!("RCPT TO:<{recipient}>"), "250");
    }
    wire.ask("DATA", "354");
    let reply = wire.ask(&format!("From: {}\r\nSubject: later\r\n\r\nHello.\r\n.", address("ann")), "250");
    let id = reply[0].rsplit(' ').next().expect("a queue id").to_owned();
    server.cli(&["queue", "hold", &id]);
    id
}

#[test]
fn recall_since_finds_mail_scheduled_earlier() {
    let (server, token) = start(&["ann", "bob"]);
    let [ann, bob] = ["ann", "bob"].map(address);
    let [early, late, _held, _waiting] = [4, 4, 4, 3600].map(|seconds| schedule(&server, &[&bob], seconds));
    server.cli(&["queue", "release", &early]);
    trace_with(&server, &early, "filed");
    mail::wait_for_queue(&server, 3);
    let since = SystemTime::UNIX_EPOCH.elapsed().expect("after 1970").as_millis() as u64;
    server.cli(&["queue", "release", &late]);
    trace_with(&server, &late, "filed");
    mail::wait_for_queue(&server, 2);
    wait_for("the trace", || {
        (json(&server, &["recall", "--sender", &ann, "--dry-run"])["messages"] == 4).then_some(())
    });
    let done = token.ok("POST", "/recalls", &json!({ "sender": ann, "since": since }));
    assert_eq!(count(&token, &bob), 1, "{done}");
    assert_eq!(json(&server, &["recall", "--list"]).as_array().map(Vec::len), Some(3));
}

#[test]
fn mail_that_waits_in_queue_is_recalled() {
    let (server, token) = start(&["ann", "bob"]);
    let (bob, member) = (address("bob"), address("member"));
    create_group(&token, std::slice::from_ref(&member));
    let folder = tempfile::tempdir().expect("a folder");
    let script = folder.path().join("forward.sieve");
    fs::write(&script, format!("redirect \"{EVE}\"; keep;")).expect("written");
    server.cli(&["domain", "add", "other.test"]);
    server.cli(&["account", "add", EVE, "--generate"]);
    for owner in [&bob, &member] {
        server.cli(&["sieve", "put", owner, "main", script.to_str().expect("a path"), "--activate"]);
    }
    let recalled = schedule(&server, &[&bob, &address("all")], 4);
    let restored = schedule(&server, &[&bob], 4);
    for id in [&recalled, &restored] {
        let done = json(&server, &["recall", id]);
        assert_eq!([&done["messages"], &done["waiting"]], [1, 1]);
    }
    server.cli(&["recall", "--restore", &restored]);
    server.cli(&["queue", "release", "--all"]);
    mail::wait_for_empty_queue(&server);
    // Each also has the notice of its forward.
    assert_eq!([count(&token, &bob), count(&token, &member)], [2, 1]);
    assert_eq!(count(&token, EVE), 1, "only the restored message is forwarded");
    wait_for("the withheld copy in the trace", || {
        token.get(&format!("/trace?recipient={bob}")).to_string().contains("\"withheld\"").then_some(())
    });
    assert_eq!(json(&server, &["recall", "--restore", &recalled])["copies"], 2);

    let outside = schedule(&server, &["friend@far.test"], 3600);
    let refused = run(&mut server.command(&["recall", &outside])).failed();
    assert!(refused.stderr.contains("sterna queue cancel"), "{}", refused.stderr);
    let days = 25;
    let both = schedule(&server, &[&bob, "friend@far.test"], days * 86_400);
    assert!(server.cli(&["recall", &both]).stderr.contains("sterna queue cancel"));
    let listed = json(&server, &["recall", "--list"]);
    let lasts = listed[0]["expires"].as_u64().zip(listed[0]["at"].as_u64()).map(|(end, start)| end - start);
    assert!(lasts > Some(u64::from(days) * 86_400_000), "{listed}");
}

/// The console recalls by these ids, so that it takes no mail that arrives after its preview.
#[test]
fn preview_has_ids_of_all_messages() {
    const MESSAGES: u64 = 1002;
    let names = NameServer::start();
    let options = Options { name_server: Some(names.address()), ..Options::default() };
    let server = TestServer::start_with(&["ann"], &options);
    let token = ApiCaller::token(&server);
    let ann = address("ann");
    for number in 0..MESSAGES {
        send(&server, PHISHER, &[&ann], &MESSAGE.replace("<1@", &format!("<{number}@")));
    }
    let preview = wait_within(TIMEOUT * 4, "all messages in the trace", || {
        let (_, mut line) = token.call("POST", "/recalls", &json!({ "sender": PHISHER, "dry_run": true }));
        let preview = line["result"].take();
        (preview["copies"] == MESSAGES).then_some(preview)
    });
    send(&server, PHISHER, &[&ann], &MESSAGE.replace("<1@", "<later@"));
    wait_for("the later message", || (count(&token, &ann) == MESSAGES + 1).then_some(()));
    let listed = preview["selected"].as_array().expect("a list").iter().map(|one| &one["id"]);
    let ids: Vec<&Value> = listed.chain(preview["older_ids"].as_array().into_iter().flatten()).collect();
    token.ok("POST", "/recalls", &json!({ "ids": ids }));
    assert_eq!(count(&token, &ann), 1);
}
