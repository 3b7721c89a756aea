//! Where an address finally leads: the archive's copy names it, and a ban on forwarding looks at it.

use serde_json::json;
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::server::{DOMAIN, TestServer, address};
use sterna_cluster_tests::{needs, require};

use super::customers::{Customers, EVE};
use crate::support::mail;

fn activate(server: &TestServer, account: &str, script: &str) {
    let file = server.data().join("script");
    std::fs::write(&file, script).expect("a writable folder");
    server.cli(&["sieve", "put", &address(account), "main", file.to_str().expect("a path"), "--activate"]);
}

/// Creates an open group of Bob with these members.
fn add_group(server: &TestServer, name: &str, members: &[String]) {
    let token = ApiCaller::token(server);
    token.ok("POST", "/groups", &json!({ "address": address(name), "owners": [address("bob")] }));
    server.open_group(&address(name));
    for some in members.chunks(500) {
        token.ok("PATCH", &format!("/groups/{}/members", address(name)), &json!({ "add": some }));
    }
}

/// Returns the addresses in the fields with this name, sorted.
fn named(message: &str, field: &str) -> Vec<String> {
    let start = format!("{field}: <");
    let found = message.lines().filter_map(|line| line.strip_prefix(start.as_str())?.strip_suffix('>'));
    let mut addresses: Vec<String> = found.map(str::to_owned).collect();
    addresses.sort();
    addresses
}

#[test]
fn journal_names_final_recipients() {
    require!(needs::program("smtp-sink"));
    let customers = Customers::start(&["ann", "archive", "bob", "cy", "dora", "ed"], "");
    let server = &customers.server;
    let [team, info, typo] = ["team", "info", "typo"].map(address);
    add_group(server, "inner", &[address("cy"), team.clone(), "member@away.test".to_owned()]);
    add_group(server, "team", &["bob", "inner"].map(address));
    server.cli(&["alias", "add", &info, &address("dora")]);
    activate(server, "dora", "redirect \"script@away.test\"; keep;");
    server.cli(&["account", "set", &address("cy"), "--forward", EVE, "--no-copy"]);
    // The archive must not learn this forward of another customer.
    server.cli(&["account", "set", EVE, "--forward", "private@away.test", "--keep-copy"]);
    server.cli(&["domain", "set", DOMAIN, "--catch-all", &address("ed"), "--journal", &address("archive")]);

    let given = [team.as_str(), "blind@away.test", info.as_str(), typo.as_str()];
    customers.submit(&address("ann"), &given, "minutes");
    let copy = mail::wait_for_messages(server, "archive", 1).remove(0);
    assert_eq!(named(&copy, "X-Envelope-To"), [given[1], given[2], given[0], given[3]]);
    let [bob, dora, ed] = ["bob", "dora", "ed"].map(address);
    let expected = ["blind@away.test", &bob, &dora, &ed, EVE, "member@away.test", "script@away.test"];
    assert_eq!(named(&copy, "X-Envelope-Final-To"), expected);
    assert!(!copy.contains("private@") && !copy.contains("X-Envelope-Unexpanded"), "{copy}");
    let others = mail::wait_for_messages(server, "bob", 1).concat() + &customers.sink.messages().concat();
    assert!(!others.contains("X-Envelope"), "{others}");
}

#[test]
fn archive_copy_names_nothing_of_other_customer() {
    require!(needs::program("smtp-sink"));
    let customers = Customers::start(&["ann", "archive", "bob", "cy"], "");
    let server = &customers.server;
    let [ann, bob, team] = ["ann", "bob", "team"].map(address);
    add_group(server, "team", &[address("cy")]);
    server.cli(&["account", "set", EVE, "--forward", "private@away.test", "--keep-copy"]);
    for domain in [DOMAIN, "other.test"] {
        server.cli(&["domain", "set", domain, "--journal", &address("archive")]);
    }
    // Returns the given and the final recipients in the copy that would bounce to this domain.
    let named_for = |copies: &[String], domain: &str| {
        let sender = format!("Return-Path: <postmaster@{domain}>");
        let copy = copies.iter().find(|copy| copy.contains(&sender)).expect("a copy for each customer");
        ["X-Envelope-To", "X-Envelope-Final-To"].map(|field| named(copy, field).join(" "))
    };

    customers.submit(EVE, &[&team, "blind@away.test", EVE], "offer");
    let copies = mail::messages(server, "archive");
    assert_eq!(copies.len(), 2);
    assert_eq!(named_for(&copies, DOMAIN), [team.clone(), address("cy")]);
    let given = format!("blind@away.test {EVE} {team}");
    let reached = format!("blind@away.test {EVE} private@away.test {team}");
    assert_eq!(named_for(&copies, "other.test"), [given, reached]);

    // An archive of its own shows a customer no more than a shared one.
    server.cli(&["domain", "set", DOMAIN, "--no-journal"]);
    customers.submit(&ann, &[EVE, &bob], "answer");
    let copies = mail::messages(server, "archive");
    assert_eq!(copies.len(), 3);
    assert_eq!(named_for(&copies[2..], "other.test"), [EVE.to_owned(), format!("{EVE} private@away.test")]);
}

#[test]
fn archive_gets_mail_that_others_pass_on() {
    require!(needs::program("smtp-sink"));
    let customers = Customers::start(&["ann", "archive", "bob", "cy"], "");
    let server = &customers.server;
    let [bob, cy, info, team] = ["bob", "cy", "info", "team"].map(address);
    server.cli(&["account", "set", EVE, "--forward", "private@away.test", "--keep-copy"]);
    server.cli(&["domain", "set", "other.test", "--journal", &address("archive")]);
    server.cli(&["alias", "add", &info, EVE]);
    server.cli(&["account", "set", &cy, "--forward", EVE, "--no-copy"]);
    activate(server, "bob", &format!("redirect \"{EVE}\";"));
    add_group(server, "team", &[address("ann"), cy.clone()]);

    let mut count = 0;
    // With the second setting both customers have the archive, and each gets a copy.
    for each in [1, 2] {
        if each == 2 {
            server.cli(&["domain", "set", DOMAIN, "--journal", &address("archive")]);
        }
        for to in [&info, &cy, &bob, &team] {
            customers.deliver("friend@far.test", to, "order");
            let copies = mail::wait_for_messages(server, "archive", count + each).split_off(count);
            count += each;
            assert_eq!(copies.len(), each, "{to}");
            let is_others = |copy: &&String| copy.contains("Return-Path: <postmaster@other.test>");
            let copy = copies.iter().find(is_others).expect("a copy for the other customer");
            assert_eq!(named(copy, "X-Envelope-To"), [EVE], "{to}");
            assert_eq!(named(copy, "X-Envelope-Final-To"), [EVE, "private@away.test"], "{to}");
            assert_eq!(copies.iter().filter(|copy| copy.contains("private@")).count(), 1, "{to}");
        }
    }

    // The domain of an alias gets a copy, also if that of its first account has no archive.
    server.cli(&["domain", "set", "other.test", "--no-journal"]);
    customers.deliver("friend@far.test", &info, "shared");
    let copies = mail::wait_for_messages(server, "archive", count + 1).split_off(count);
    count += 1;
    assert_eq!(named(&copies.concat(), "X-Envelope-To"), [info]);
    server.cli(&["domain", "set", "other.test", "--journal", &address("archive")]);

    // A copy for an archive is not copied again when a group passes it on.
    server.cli(&["domain", "set", DOMAIN, "--journal", &team]);
    customers.deliver("friend@far.test", &address("ann"), "once");
    mail::wait_for_messages(server, "ann", 4);
    customers.settle();
    assert_eq!(mail::count(server, "archive"), count);
}

#[test]
fn archive_gets_mail_that_queued_scripts_redirect() {
    require!(needs::program("smtp-sink"));
    let customers = Customers::start(&["ann", "archive", "bob"], "");
    let server = &customers.server;
    server.cli(&["domain", "set", "other.test", "--journal", &address("archive")]);
    activate(server, "bob", &format!("redirect \"{EVE}\";"));
    add_group(server, "team", &[address("bob")]);

    // The script of a member runs when the group sends to it, and that for scheduled mail at the release.
    customers.deliver("friend@far.test", &address("team"), "order");
    mail::wait_for_messages(server, "archive", 1);
    mail::submit_with(server, "ann", "HOLDFOR=2", &[&address("bob")], "Subject: later\r\n\r\nHello.\r\n");
    mail::wait_for_messages(server, "archive", 2);
    mail::wait_for_empty_queue(server);

    let copies = mail::messages(server, "archive");
    assert_eq!(copies.len(), 2);
    for (copy, subject) in copies.iter().zip(["Subject: order", "Subject: later"]) {
        assert!(copy.contains(subject) && copy.contains("Return-Path: <postmaster@other.test>"), "{copy}");
        assert_eq!(named(copy, "X-Envelope-To"), [EVE]);
        assert_eq!(named(copy, "X-Envelope-Final-To"), [EVE]);
    }
}

#[test]
fn own_archive_names_redirects_of_queued_scripts() {
    require!(needs::program("smtp-sink"));
    let customers = Customers::start(&["ann", "archive", "bob"], "");
    let server = &customers.server;
    server.cli(&["domain", "set", DOMAIN, "--journal", &address("archive")]);
    activate(server, "bob", "redirect \"private@away.test\";");
    add_group(server, "team", &[address("bob")]);

    customers.deliver("friend@far.test", &address("team"), "order");
    mail::submit_with(server, "ann", "HOLDFOR=2", &[&address("bob")], "Subject: later\r\n\r\nHello.\r\n");
    customers.sink.wait_for(2);
    mail::wait_for_empty_queue(server);
    let copies = mail::messages(server, "archive");
    for subject in ["Subject: order", "Subject: later"] {
        let of_message = copies.iter().filter(|copy| copy.contains(subject));
        let mut reached: Vec<String> =
            of_message.flat_map(|copy| named(copy, "X-Envelope-Final-To")).collect();
        reached.sort();
        assert_eq!(reached, [&address("bob"), "private@away.test"], "{subject}");
    }
}

#[test]
fn journal_names_large_group_as_unexpanded() {
    let server = TestServer::start(&["ann", "archive", "bob"]);
    // All members lead to one account, so that the delivery is cheap.
    let members: Vec<String> = (0..5001).map(|number| address(&format!("bob+{number}"))).collect();
    add_group(&server, "news", &members);
    activate(&server, "bob", &format!("redirect \"{}\"; keep;", address("ann")));
    server.cli(&["domain", "set", DOMAIN, "--journal", &address("archive")]);
    mail::submit(&server, "ann", &[&address("news"), &address("bob")], "Subject: news\r\n\r\nHello.\r\n");
    let copy = mail::wait_for_messages(&server, "archive", 1).remove(0);
    assert_eq!(named(&copy, "X-Envelope-Unexpanded"), [address("news")]);
    assert_eq!(named(&copy, "X-Envelope-Final-To"), ["ann", "bob"].map(address));
}

#[test]
fn journal_omits_members_of_refusing_group() {
    let server = TestServer::start(&["ann", "archive", "bob", "cy", "dora"]);
    let [board, inner, team] = ["board", "inner", "team"].map(address);
    add_group(&server, "board", &[address("cy")]);
    add_group(&server, "inner", &[address("dora")]);
    add_group(&server, "team", std::slice::from_ref(&inner));
    for group in [&board, &inner] {
        server.cli(&["group", "set", group, "--senders", "named"]);
    }
    let outer = "outer@other.test";
    server.cli(&["domain", "add", "other.test"]);
    server.cli(&["group", "add", outer, "--owner", &address("bob"), "--member", &format!("{board},{inner}")]);
    server.open_group(outer);
    for domain in [DOMAIN, "other.test"] {
        server.cli(&["domain", "set", domain, "--company", "acme", "--journal", &address("archive")]);
    }
    // Only a group of its own domain passes mail to a restricted group.
    mail::submit(&server, "ann", &[outer, &team], "Subject: news\r\n\r\nHello.\r\n");
    mail::wait_for_empty_queue(&server);
    assert_eq!(["cy", "dora"].map(|account| mail::count(&server, account)), [0, 1]);
    let copies = mail::messages(&server, "archive").concat();
    assert_eq!(named(&copies, "X-Envelope-Final-To"), [address("dora")]);
}

#[test]
fn ban_covers_detours_through_own_groups() {
    require!(needs::program("smtp-sink"));
    let customers = Customers::start(&["ann", "bob", "dora"], "");
    let server = &customers.server;
    let owners = format!("{},owner@away.test", address("ann"));
    server.cli(&["group", "add", &address("own"), "--owner", &owners, "--member", "private@away.test"]);
    server.open_group(&address("own"));
    add_group(server, "around", &[address("own"), address("bob")]);
    customers.add_group(&address("harmless"), &[address("dora")], &[]);
    add_group(server, "inside", &[address("harmless")]);
    server.cli(&["domain", "set", DOMAIN, "--no-external-forwarding"]);

    let targets = ["around", "own", "own-owner", "Own-Owner+x"].map(address);
    let script = format!(
        "require [\"enotify\", \"variables\"]; set \"far\" \"variable@away.test\"; \
         notify \"mailto:{}?cc=${{far}}&bcc=blind@away.test\"; redirect \"{}\"; notify \"mailto:{}\";",
        targets.join(","),
        targets[0],
        address("inside"),
    );
    activate(server, "ann", &script);
    mail::remove_forward_notice(server, "ann");
    customers.deliver("friend@far.test", &address("ann"), "secret");
    // Dora's notification is the script's last one.
    mail::wait_for_messages(server, "dora", 1);
    customers.settle();
    assert_eq!(customers.reached(), 0);
    assert_eq!(["ann", "bob"].map(|account| mail::count(server, account)), [1, 0]);
}

#[test]
fn ban_spares_what_administrators_pass_on() {
    require!(needs::program("smtp-sink"));
    let customers = Customers::start(&["ann", "bob", "cy", "dora"], "");
    let server = &customers.server;
    server.cli(&["account", "set", &address("cy"), "--forward", "cy@away.test", "--keep-copy"]);
    mail::remove_forward_notice(server, "cy");
    add_group(server, "team", &[address("bob"), "member@away.test".to_owned()]);
    let many: Vec<String> = (0..1001).map(|number| address(&format!("dora+{number}"))).collect();
    add_group(server, "large", &many);
    server.cli(&["domain", "set", DOMAIN, "--no-external-forwarding"]);

    // The list of forwardings asks the same question as a script, without a delivery to the large group.
    let redirects = |names: &[&str]| -> String {
        names.iter().map(|name| format!("redirect \"{}\";", address(name))).collect::<Vec<_>>().concat()
    };
    activate(server, "ann", &redirects(&["large", "postmaster"]));
    let listed = server.cli(&["account", "forwardings", "--json"]).stdout;
    let listed: String = listed.split_whitespace().collect();
    assert!(listed.contains("large@") && !listed.contains("\"stopped\":[\""), "{listed}");

    activate(server, "ann", &redirects(&["cy", "team"]));
    customers.deliver("friend@far.test", &address("ann"), "order");
    for account in ["bob", "cy"] {
        mail::wait_for_messages(server, account, 1);
    }
    wait_for("both outside recipients", || (customers.reached() == 2).then_some(()));
    assert_eq!(mail::count(server, "ann"), 0);
}
