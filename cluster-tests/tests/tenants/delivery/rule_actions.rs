//! The directions, conditions and actions of a domain's rules.

use serde_json::json;
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::server::{DOMAIN, TestServer, address};
use sterna_cluster_tests::worst_cases::delivery::put_script;
use sterna_cluster_tests::{needs, require};

use super::customers::{Customers, EVE, entries};
use crate::support::incoming::{flags, json, send, trace_with};
use crate::support::mail;

const FRIEND: &str = "friend@away.test";

fn set_rules(server: &TestServer, domain: &str, rules: &[&str]) {
    ApiCaller::token(server).ok("PATCH", &format!("/domains/{domain}"), &json!({ "rules": rules }));
}

/// Submits a message, and returns the reply.
fn submit(customers: &Customers, from: &str, to: &[&str], subject: &str) -> String {
    let reply = customers.submit_fields(from, to, &format!("From: {from}\r\nSubject: {subject}"));
    customers.settle();
    reply
}

#[test]
fn rules_refuse_only_in_their_direction() {
    require!(needs::program("smtp-sink"));
    let customers = Customers::start(&["ann", "bob"], "");
    let server = &customers.server;
    let [ann, bob] = ["ann", "bob"].map(address);
    let rules = [
        "outgoing refuse header Subject: secret and not recipient boss@away.test".to_owned(),
        format!("internal refuse sender {ann} and header Subject: gossip"),
        "refuse header Subject: offer".to_owned(),
    ];
    set_rules(server, DOMAIN, &rules.each_ref().map(String::as_str));
    let codes = |from: &str, to: &str| {
        ["secret", "gossip", "offer"].map(|subject| submit(&customers, from, &[to], subject)[..3].to_owned())
    };
    assert_eq!(codes(&ann, FRIEND), ["550", "250", "250"]);
    assert_eq!(codes(&ann, "boss@away.test"), ["250"; 3]);
    assert_eq!(codes(&ann, EVE), ["550", "250", "250"]);
    assert_eq!(codes(&ann, &bob), ["250", "550", "250"]);
    assert_eq!(codes(&bob, &ann), ["250"; 3]);
    assert_eq!(codes(EVE, &ann), ["250", "250", "550"]);
    let reply = submit(&customers, &ann, &[&bob, "boss@away.test", FRIEND], "secret");
    assert!(reply.contains("general-rule-1"), "{reply}");
    for domain in [DOMAIN, "other.test"] {
        server.cli(&["domain", "set", domain, "--company", "acme"]);
    }
    assert_eq!(codes(&ann, EVE), ["250", "550", "250"]);
}

#[test]
fn outgoing_rule_stops_every_forward() {
    require!(needs::program("smtp-sink"));
    let customers = Customers::start(&["ann", "bob", "cid"], "");
    let server = &customers.server;
    let [ann, bob, cid, away, club] = ["ann", "bob", "cid", "away", "club"].map(address);
    server.cli(&["account", "set", &bob, "--forward", FRIEND, "--no-copy"]);
    put_script(server, &cid, &format!("redirect \"{FRIEND}\";"));
    ["bob", "cid"].iter().for_each(|account| mail::remove_forward_notice(server, account));
    server.cli(&["alias", "add", &away, FRIEND]);
    customers.add_group(&club, &[FRIEND.to_owned()], &[]);
    set_rules(server, DOMAIN, &["outgoing refuse header Subject: secret"]);
    for subject in ["secret", "plain"] {
        for to in [&bob, &cid, &away, &club] {
            customers.submit(&ann, &[to], subject);
        }
    }
    assert!(!customers.sink.wait_for(4).concat().contains("secret"));
    assert_eq!([customers.subjects("bob"), customers.subjects("cid")], [["secret"]; 2]);
    for bounce in mail::wait_for_messages(server, "ann", 2) {
        assert!(bounce.contains("5.7.1") && !bounce.contains(FRIEND), "{bounce}");
    }

    // The sender may be forged, so it gets no bounce.
    customers.deliver("x@away.test", &away, "secret");
    wait_for("the hold", || (entries(server).first()?["state"] == "held").then_some(()));
    assert_eq!(customers.reached(), 4);

    mail::submit_with(server, "ann", "HOLDFOR=3", &[FRIEND], "Subject: later\r\n\r\nHello.\r\n");
    set_rules(server, DOMAIN, &["outgoing refuse header Subject: later"]);
    mail::wait_for_messages(server, "ann", 3);
    assert_eq!(customers.reached(), 4);
}

#[test]
fn copies_and_redirects_stay_hidden_from_sender() {
    require!(needs::program("smtp-sink"));
    let customers = Customers::start(&["ann", "bob", "audit"], "");
    let server = &customers.server;
    let [ann, bob, audit, team] = ["ann", "bob", "audit", "team"].map(address);
    put_script(server, &audit, "require \"vacation\"; vacation \"Away.\";");
    customers.add_group(&team, &[bob.clone(), FRIEND.to_owned(), EVE.to_owned()], &[]);
    let rules = [
        format!("outgoing redirect {audit} header Subject: review"),
        format!("outgoing copy {audit}"),
        format!("internal copy {audit} header Subject: team"),
        format!("internal copy {} header Subject: lost", address("nobody")),
    ];
    set_rules(server, DOMAIN, &rules.each_ref().map(String::as_str));
    let reply = submit(&customers, &ann, &[FRIEND, &bob], "review");
    let copy = mail::wait_for_messages(server, "audit", 1).concat();
    assert!(copy.contains(&format!("X-Rule-Recipient: <{FRIEND}>")) && !copy.contains(&bob), "{copy}");
    assert_eq!((customers.reached(), customers.subjects("bob")), (0, vec!["review".to_owned()]));
    let id = reply.rsplit(' ').next().expect("an id");
    assert!(trace_with(server, id, "rule_matched").contains(&audit));
    let own = ApiCaller::log_in(server, &ann).get(&format!("/trace/{id}")).to_string();
    assert!(own.contains("accepted") && !own.contains("audit") && !own.contains("rule_matched"), "{own}");

    // Two rules and three members make one copy.
    customers.submit(&ann, &[&team], "team");
    mail::wait_for_empty_queue(server);
    assert_eq!((customers.reached(), customers.subjects("audit")), (1, vec!["review".into(), "team".into()]));

    customers.submit(&ann, &[&bob], "lost");
    let waiting = wait_for("the copy", || entries(server).pop()).to_string();
    assert!(waiting.contains("nobody@") && !waiting.contains(&ann), "{waiting}");
    assert_eq!(mail::count(server, "ann"), 0);
}

#[test]
fn rules_stay_hidden_from_other_customer() {
    require!(needs::program("smtp-sink"));
    let mut customers = Customers::start(&["ann", "audit"], "");
    let server = &customers.server;
    let [ann, audit, team] = ["ann", "audit", "team"].map(address);
    let [away, archive] = ["away@other.test", "archive@away.test"];
    let token = ApiCaller::token(server);
    for (account, domain) in [(EVE, "other.test"), (&ann, DOMAIN)] {
        let role = json!({ "domains": [domain], "mail_access": true });
        token.ok("PUT", &format!("/accounts/{account}/role"), &role);
    }
    server.cli(&["alias", "add", away, FRIEND]);
    server.cli(&["domain", "set", "other.test", "--journal", archive]);
    customers.add_group(&team, &[EVE.to_owned()], &[]);
    let rules = [
        "outgoing refuse header Subject: secret".to_owned(),
        format!("outgoing redirect {audit} header Subject: review"),
        format!("outgoing copy {audit}"),
    ];
    set_rules(server, DOMAIN, &rules.each_ref().map(String::as_str));
    set_rules(server, "other.test", &["refuse header Subject: offer", "trial junk header Subject: plain"]);
    let codes = ["secret", "review", "offer"].map(|subject| submit(&customers, &ann, &[EVE, away], subject));
    assert_eq!(codes.each_ref().map(|reply| &reply[..3]), ["550", "250", "550"]);
    mail::wait_for_empty_queue(server);
    let mut seen = vec![customers.sink.messages().concat()];
    let reply = submit(&customers, &ann, &[away], "plain");
    seen.extend(mail::wait_for_messages(server, "audit", 2));
    customers.deliver("x@away.test", &team, "secret");
    mail::submit_with(server, "ann", "HOLDFOR=3600", &[EVE], "Subject: later\r\n\r\nHello.\r\n");
    let has_holds = || token.get("/trace?outcome=held")["items"].as_array().is_some_and(|all| all.len() == 2);
    wait_for("the holds in the trace", || has_holds().then_some(()));
    trace_with(server, reply.rsplit(' ').next().expect("an id"), "delivered");

    let of_eve = ApiCaller::log_in(server, EVE).get("/trace");
    assert_eq!(of_eve["items"].as_array().map(Vec::len), Some(2), "only `offer` and `plain`: {of_eve}");
    assert!(!of_eve.to_string().contains("audit"), "{of_eve}");
    seen.push(ApiCaller::log_in(server, &ann).get("/trace").to_string());
    let seen = seen.concat();
    assert!(seen.contains("outgoing redirect") && seen.contains(&format!("X-Rule-Recipient: <{away}>")));
    assert!([FRIEND, archive, "trial junk"].iter().all(|other| !seen.contains(other)), "{seen}");

    customers.server.stop();
    customers.server.shorten_intervals("quarantine_digests=1");
    customers.server.run();
    assert!(mail::wait_for_messages(&customers.server, "ann", 1).concat().contains(&team));
    let eve = ApiCaller::token(&customers.server).get(&format!("/accounts/{EVE}"));
    assert_eq!(eve["messages"], 0);
}

#[test]
fn junk_is_copied_only_within_company() {
    require!(needs::program("smtp-sink"));
    let customers = Customers::start(&["ann", "bob", "audit"], "");
    let server = &customers.server;
    let [ann, bob, audit] = ["ann", "bob", "audit"].map(address);
    let rules = [
        format!("incoming redirect {audit} recipient {bob}"),
        format!("incoming copy {audit}"),
        format!("incoming copy {FRIEND}"),
        format!("incoming copy {EVE}"),
        "junk header Subject: offer".to_owned(),
        "quarantine header Subject: casino".to_owned(),
    ];
    set_rules(server, DOMAIN, &rules.each_ref().map(String::as_str));
    for (to, subject) in [(&ann, "offer"), (&bob, "news"), (&ann, "casino")] {
        customers.deliver("x@away.test", to, subject);
        mail::wait_for_empty_queue(server);
    }
    let accounts = ["ann", "bob", "audit"];
    assert_eq!(accounts.map(|account| flags(server, account, "Junk").len()), [1, 0, 1]);
    assert_eq!(accounts.map(|account| mail::count(server, account)), [0, 0, 1]);
    for held in json(server, &["quarantine", "list"]).as_array().expect("a list") {
        server.cli(&["quarantine", "release", held["id"].as_str().expect("an id")]);
    }
    assert_eq!(accounts.map(|account| mail::count(server, account)), [1, 0, 2]);
    assert_eq!(customers.reached(), 0);
    assert_eq!(ApiCaller::token(server).get(&format!("/accounts/{EVE}"))["messages"], 0);
}

#[test]
fn blocked_sender_does_not_decide_about_copy() {
    require!(needs::program("smtp-sink"));
    let customers = Customers::start(&["ann", "audit"], "");
    let server = &customers.server;
    let [ann, audit] = ["ann", "audit"].map(address);
    set_rules(server, DOMAIN, &[&format!("incoming copy {audit}"), &format!("incoming copy {FRIEND}")]);
    server.cli(&["spam", "block", &ann, "x@away.test"]);
    customers.deliver("x@away.test", &ann, "news");
    mail::wait_for_empty_queue(server);
    assert_eq!(["ann", "audit"].map(|account| flags(server, account, "Junk").len()), [1, 0]);
    assert_eq!((mail::count(server, "audit"), customers.reached()), (1, 1));
}

#[test]
fn foreign_group_passes_no_junk_through_forwarders() {
    require!(needs::program("smtp-sink"));
    let customers = Customers::start(&["ann"], "");
    let server = &customers.server;
    let [team, away] = [address("team"), "away@other.test".to_owned()];
    server.cli(&["alias", "add", &away, FRIEND]);
    server.cli(&["account", "set", EVE, "--forward", "eve@away.test", "--no-copy"]);
    customers.add_group(&team, &[away, EVE.to_owned()], &[]);
    set_rules(server, "other.test", &["junk header Subject: offer"]);
    customers.deliver("x@away.test", &team, "news");
    mail::wait_for_empty_queue(server);
    let stored = || ApiCaller::token(server).get(&format!("/accounts/{EVE}"))["messages"].as_u64();
    let before = stored().expect("a number");
    send(server, "x@away.test", &[&team], "From: x@away.test\r\nSubject: offer\r\n\r\nHello.\r\n");
    wait_for("the hold", || entries(server).iter().any(|one| one["state"] == "held").then_some(()));
    wait_for("the account's copy", || (stored() == Some(before + 1)).then_some(()));
    assert!(!customers.sink.messages().concat().contains("offer"));
    assert!(customers.reached() >= 2);

    // Ann's list does not take the message from Eve, but holds for Ann.
    let [ann, desk] = ["ann", "desk"].map(address);
    server.cli(&["account", "set", &ann, "--forward", "eve@away.test", "--no-copy"]);
    server.cli(&["spam", "block", &ann, "x@away.test"]);
    customers.add_group(&desk, &[ann, EVE.to_owned()], &[]);
    send(server, "x@away.test", &[&desk], "From: x@away.test\r\nSubject: shared\r\n\r\nHello.\r\n");
    wait_for("the forward", || customers.sink.messages().concat().contains("Subject: shared").then_some(()));
    wait_for("Ann's junk", || (flags(server, "ann", "Junk").len() == 1).then_some(()));

    // It is junk for both.
    let before = stored().expect("a number");
    send(server, "x@away.test", &[&desk], "From: x@away.test\r\nSubject: offer\r\n\r\nHello.\r\n");
    wait_for("Eve's junk", || (stored() == Some(before + 1)).then_some(()));
    wait_for("Ann's junk", || (flags(server, "ann", "Junk").len() == 2).then_some(()));
    assert!(!customers.sink.messages().concat().contains("offer"));
}

#[test]
fn forwarders_rules_apply_behind_foreign_group() {
    require!(needs::program("smtp-sink"));
    let customers = Customers::start(&["ann", "audit", "bob", "cid"], "");
    let server = &customers.server;
    let [ann, audit, bob, cid, team, both] = ["ann", "audit", "bob", "cid", "team", "both"].map(address);
    let home = "home@away.test";
    server.cli(&["account", "set", EVE, "--forward", home, "--no-copy"]);
    customers.add_group(&team, &[EVE.to_owned()], &[]);
    customers.add_group(&both, &[EVE.to_owned(), home.to_owned()], &[]);
    put_script(server, &bob, &format!("redirect \"{EVE}\";"));
    set_rules(server, DOMAIN, &[&format!("outgoing copy {audit} header Subject: plain")]);
    let copy = format!("outgoing copy {cid} header Subject: plain");
    set_rules(server, "other.test", &["outgoing refuse header Subject: secret", &copy]);
    let deliver = |to: &str, subject: &str| {
        customers.submit(&ann, &[to], subject);
        mail::wait_for_empty_queue(server);
        customers.sink.messages().concat().matches(&format!("Subject: {subject}")).count()
    };
    // A member that is not behind the rule gets the message, and gets it once.
    assert_eq!([&team, &bob, &both].map(|to| deliver(to, "secret")), [0, 0, 1]);
    assert_eq!(deliver(&both, "other"), 1);
    let eve = ApiCaller::token(server).get(&format!("/accounts/{EVE}"));
    assert!(eve["messages"].as_u64() >= Some(3), "the account keeps what it may not forward: {eve}");

    assert_eq!([&team, &bob].map(|to| deliver(to, "plain")), [1, 2]);
    for (reader, named, hidden) in [("cid", home, EVE), ("audit", EVE, home)] {
        for copy in mail::wait_for_messages(server, reader, 2) {
            let names = |address: &str| copy.contains(&format!("X-Rule-Recipient: <{address}>"));
            assert!(names(named) && !names(hidden), "{copy}");
        }
    }
}

#[test]
fn only_own_archive_names_stopped_recipient() {
    require!(needs::program("smtp-sink"));
    let customers = Customers::start(&["ann", "archive", "audit"], "");
    let server = &customers.server;
    server.cli(&["domain", "set", DOMAIN, "--journal", &address("archive")]);
    server.cli(&["domain", "set", "other.test", "--journal", "archive@away.test"]);
    set_rules(server, DOMAIN, &[&format!("outgoing redirect {}", address("audit"))]);
    customers.submit(&address("ann"), &[EVE], "review");
    mail::wait_for_empty_queue(server);
    let copy = mail::wait_for_messages(server, "archive", 1).concat();
    assert!(copy.contains(&format!("X-Envelope-To: <{EVE}>")), "{copy}");
    assert_eq!(customers.reached(), 0);
}

#[test]
fn copies_do_not_loop() {
    require!(needs::program("smtp-sink"));
    let customers = Customers::start(&["ann"], "");
    let server = &customers.server;
    let ann = address("ann");
    set_rules(server, DOMAIN, &[&format!("incoming redirect {FRIEND}"), "outgoing refuse"]);
    let forged =
        format!("X-Rule-Copy: {}\r\nFrom: x@away.test\r\nMessage-ID: <1@away.test>\r\n", "0".repeat(32));
    send(server, "x@away.test", &[&ann], &format!("{forged}Subject: one\r\n\r\nHello.\r\n"));
    let copy = customers.sink.wait_for(1).concat();
    assert!(copy.contains(&format!("X-Mail-Args: <postmaster@{DOMAIN}>")), "{copy}");
    assert_eq!(mail::count(server, "ann"), 0);
    send(server, FRIEND, &[&ann], &copy.lines().map(|line| format!("{line}\r\n")).collect::<String>());
    mail::wait_for_messages(server, "ann", 1);
    send(server, "", &[&ann], "From: x@away.test\r\nSubject: two\r\n\r\nA bounce.\r\n");
    assert!(customers.sink.wait_for(2).concat().contains("X-Mail-Args: <>"));

    // Two customers copy all mail to each other. The second one's rules hold for the copy.
    server.add_account("bob");
    set_rules(server, DOMAIN, &[&format!("incoming copy {EVE}")]);
    set_rules(server, "other.test", &["quarantine header Subject: offer", &format!("incoming copy {ann}")]);
    for subject in ["news", "offer"] {
        customers.deliver("x@away.test", &address("bob"), subject);
        mail::wait_for_empty_queue(server);
    }
    assert_eq!([mail::count(server, "ann"), mail::count(server, "bob"), customers.reached()], [2, 2, 2]);
    assert_eq!(
        json(server, &["quarantine", "list", "--domain", "other.test"]).as_array().map(Vec::len),
        Some(1)
    );
}

#[test]
fn conditions_tell_recipients_apart() {
    require!(needs::program("smtp-sink"));
    let customers = Customers::start(&["ann", "bob"], "");
    let server = &customers.server;
    let [ann, bob, team] = ["ann", "bob", "team"].map(address);
    customers.add_group(&team, &[ann.clone(), bob.clone()], &[]);
    let rules = [
        "trial refuse header Subject: offer".to_owned(),
        format!("incoming refuse recipient {bob} and header Subject: offer"),
        format!("internal quarantine recipient {bob} and header Subject: offer"),
    ];
    set_rules(server, DOMAIN, &rules.each_ref().map(String::as_str));
    let counts = || {
        mail::wait_for_empty_queue(server);
        [mail::count(server, "ann"), mail::count(server, "bob"), flags(server, "bob", "Junk").len()]
    };
    let offer = "From: x@away.test\r\nSubject: offer\r\n\r\nHello.\r\n";
    let id = send(server, "x@away.test", &[&ann, &bob], offer);
    assert_eq!(counts(), [1, 0, 1]);
    assert!(trace_with(server, &id, "rule_matched").contains(&rules[0]));
    assert!(!mail::messages(server, "ann").concat().contains("-rule-"));
    send(server, "x@away.test", &[&team], offer);
    assert_eq!(counts(), [2, 0, 2]);
    assert!(submit(&customers, EVE, &[&bob], "offer").starts_with("550"));
    for to in [&bob, &team] {
        customers.submit(&ann, &[to], "offer");
    }
    assert_eq!(counts()[1..], [0, 2]);
    assert_eq!(json(server, &["quarantine", "list"]).as_array().map(Vec::len), Some(2));
}

#[test]
fn rules_beside_copy_need_mail_access() {
    let server = TestServer::start(&["boss"]);
    let role = json!({ "domains": [DOMAIN], "mail_access": false });
    ApiCaller::token(&server).ok("PUT", &format!("/accounts/{}/role", address("boss")), &role);
    let boss = ApiCaller::log_in(&server, &address("boss"));
    let status =
        |rules: &[&str]| boss.call("PATCH", &format!("/domains/{DOMAIN}"), &json!({ "rules": rules })).0;
    let [exception, copy] = ["outgoing accept recipient away.test", "outgoing copy audit@away.test"];
    assert_eq!([status(&[exception]), status(&[exception, copy])], [200, 403]);
    set_rules(&server, DOMAIN, &[exception, copy]);
    assert_eq!([status(&[exception, copy]), status(&[copy]), status(&[exception])], [200, 403, 403]);
}

#[test]
fn conditions_follow_their_account() {
    require!(needs::program("smtp-sink"));
    let customers = Customers::start(&["ann", "bob"], "");
    let server = &customers.server;
    let [ann, anna, desk] = ["ann", "anna", "desk"].map(address);
    let rules = [format!("outgoing refuse sender {ann}"), format!("refuse recipient {ann}")];
    set_rules(server, DOMAIN, &rules.each_ref().map(String::as_str));
    let foreign = [format!("refuse sender {ann}"), format!("outgoing refuse sender {ann}")];
    set_rules(server, "other.test", &foreign.each_ref().map(String::as_str));
    let codes = |account: &str| {
        [(account, FRIEND), (EVE, account)]
            .map(|(from, to)| submit(&customers, from, &[to], "hello")[..3].to_owned())
    };
    server.cli(&["account", "rename", &ann, &anna]);
    assert_eq!(codes(&anna), ["550"; 2]);
    server.cli(&["alias", "add", &desk, &anna]);
    let mut wire = mail::log_in_to_submit(server, "anna");
    wire.ask(&format!("MAIL FROM:<{desk}>"), "250");
    wire.ask(&format!("RCPT TO:<{FRIEND}>"), "250");
    wire.ask("DATA", "354");
    wire.ask(&format!("From: {desk}\r\n\r\nHello.\r\n."), "550");

    server.cli(&["alias", "delete", &ann]);
    server.add_account("ann");
    assert_eq!([codes(&ann), codes(&anna)], [["250"; 2], ["550"; 2]]);

    server.cli(&["account", "delete", &anna, "--yes"]);
    let rules_of = |domain: &str| ApiCaller::token(server).get(&format!("/domains/{domain}"))["rules"].take();
    assert!(!rules_of(DOMAIN).to_string().contains(&anna));
    server.cli(&["account", "undelete", &anna]);
    assert_eq!(codes(&anna), ["550"; 2]);
    assert_eq!(rules_of("other.test"), json!(foreign));
}
