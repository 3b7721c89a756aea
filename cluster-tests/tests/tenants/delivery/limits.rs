//! Daily limits of recipients at other systems, after expansion.

use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::server::address;
use sterna_cluster_tests::worst_cases::delivery::put_script;
use sterna_cluster_tests::{needs, require};

use super::customers::{Customers, EVE, outsiders};
use crate::support::mail;

const REDIRECT: &str = "require \"variables\"; if header :matches \"subject\" \"*\" { redirect \"${1}\"; }";

/// Starts a server on which each of these accounts may reach three recipients a day.
fn limited(accounts: &[&str]) -> Customers {
    let customers = Customers::start(accounts, "");
    for account in accounts {
        customers.server.cli(&["account", "set", &address(account), "--recipients-per-day", "3"]);
    }
    customers
}

fn assert_is_limited(customers: &Customers, account: &str, to: &str) {
    let reply = customers.submit_fields(account, &[to], &format!("From: {account}\r\nSubject: x"));
    assert!(reply.starts_with("450 4.7.1"), "{reply}");
}

#[test]
fn redirects_count_towards_limit() {
    require!(needs::program("smtp-sink"));
    let customers = limited(&["ann", "bob"]);
    let ann = address("ann");
    for account in ["ann", "bob"] {
        put_script(&customers.server, &address(account), REDIRECT);
        mail::remove_forward_notice(&customers.server, account);
    }
    outsiders(5).iter().for_each(|target| customers.submit(&ann, &[&ann], target));
    assert_eq!(customers.reached(), 3);
    assert_eq!(customers.subjects("ann"), outsiders(5)[3..], "mail over the limit must be kept");
    assert_is_limited(&customers, &ann, "friend@away.test");

    // Mail from others counts against the scripts only, so that nobody can keep Bob from sending.
    outsiders(5).iter().for_each(|target| customers.deliver("x@away.test", &address("bob"), target));
    assert_eq!((customers.reached(), mail::count(&customers.server, "bob")), (6, 2));
    customers.submit(&address("bob"), &["friend@away.test"], "own mail");
}

#[test]
fn notifications_and_replies_count_towards_limit() {
    require!(needs::program("smtp-sink"));
    let customers = limited(&["ann"]);
    let ann = address("ann");
    let script = "require [\"variables\", \"enotify\", \"vacation\"]; vacation \"Away.\";\
                  if header :matches \"subject\" \"*\" { notify \"mailto:${1}\"; }";
    put_script(&customers.server, &ann, script);
    mail::remove_forward_notice(&customers.server, "ann");
    outsiders(3).iter().for_each(|target| customers.deliver(target, &ann, target));
    wait_for("all six messages to be decided", || {
        let log = customers.server.log();
        let decided =
            ["automatic message queued", "automatic message not sent"].map(|text| log.matches(text).count());
        // The notice of the forward is an automatic message too.
        (decided.iter().sum::<usize>() == 6 + 1).then_some(())
    });
    customers.settle();
    assert_eq!((customers.reached(), mail::count(&customers.server, "ann")), (3, 3));
}

#[test]
fn groups_and_aliases_count_towards_limit() {
    require!(needs::program("smtp-sink"));
    let customers = limited(&["ann", "bob"]);
    let ann = address("ann");
    let bob = address("bob");
    let server = &customers.server;
    customers.add_group(&address("club"), &[outsiders(8), vec![bob.clone()]].concat(), &[]);
    customers.submit(&ann, &[&address("club")], "to the club");
    assert_eq!((customers.reached(), customers.settle().len(), mail::count(server, "bob")), (3, 5, 1));
    assert_is_limited(&customers, &ann, &address("club"));
    server.cli(&["account", "set", &ann, "--recipients-per-day", "100"]);
    server.cli(&["queue", "retry", "--all"]);
    wait_for("the deferred members", || (mail::queue(server).is_empty()).then_some(()));
    assert_eq!(customers.reached(), 8);

    let targets = outsiders(4);
    let targets: Vec<&str> = targets.iter().map(String::as_str).collect();
    for alias in [address("partners").as_str(), "partners@other.test"] {
        server.cli(&[&["alias", "add", alias], &targets[..]].concat());
    }
    assert_is_limited(&customers, &bob, &address("partners"));
    // Another customer cannot use up Bob's limit.
    server.cli(&["group", "add", "fans@other.test", "--owner", EVE, "--member", &targets.join(",")]);
    server.open_group("fans@other.test");
    for to in ["partners@other.test", "fans@other.test", "friend@away.test"] {
        customers.submit(&bob, &[to], "elsewhere");
    }
    assert_eq!(customers.reached(), 8 + 4 + 4 + 1);
}

#[test]
fn only_named_senders_are_spared_the_members() {
    require!(needs::program("smtp-sink"));
    let customers = Customers::start(&["ann", "bob", "cid"], "recipients_per_day = 2\n");
    let [news, bob, cid] = ["news", "bob", "cid"].map(address);
    customers.add_group(&news, &outsiders(3), &[]);
    customers.server.cli(&["group", "set", &news, "--named-sender", &bob]);
    customers.submit(&bob, &[&news], "named");
    customers.submit(&cid, &[&news], "any colleague");
    let waiting = customers.settle();
    assert_eq!((customers.reached(), waiting.len()), (3 + 2, 1));
    assert!(waiting[0].to_string().contains("--add-named-sender"), "{waiting:?}");
}

#[test]
fn group_has_daily_limit_of_its_own() {
    require!(needs::program("smtp-sink"));
    // A group may reach ten times as many recipients as an account.
    let customers = Customers::start(&["ann", "bob"], "recipients_per_day = 1\n");
    let club = address("club");
    customers.add_group(&club, &[outsiders(6), vec![address("bob")]].concat(), &[]);
    for subject in ["first", "second"] {
        customers.deliver("x@away.test", &club, subject);
    }
    assert_eq!((customers.reached(), customers.settle().len()), (10, 2));
    assert_eq!(customers.subjects("bob"), ["first", "second"]);
    // The owners choose the addresses of the owners too.
    customers.server.cli(&["group", "set", &club, "--owner", "owner@away.test"]);
    customers.deliver("x@away.test", &address("club-owner"), "to the owners");
    assert_eq!((customers.reached(), customers.settle().len()), (10, 3));
}
