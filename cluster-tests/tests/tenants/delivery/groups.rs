//! Restricted groups on every path, and groups in groups.

use sterna_cluster_tests::dav_client::{DavClient, event};
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::server::address;
use sterna_cluster_tests::worst_cases::delivery::put_script;
use sterna_cluster_tests::{needs, require};

use super::customers::{Customers, EVE, entries};
use crate::support::mail;

/// Starts a server with the group `staff`, which accepts mail only from its domain, and sends it to Bob.
fn with_closed_group() -> (Customers, String) {
    let customers = Customers::start(&["ann", "bob"], "");
    let staff = address("staff");
    customers.add_group(&staff, &[address("bob")], &[]);
    customers.server.cli(&["group", "set", &staff, "--senders", "domain"]);
    (customers, staff)
}

#[test]
fn closed_group_checks_every_path() {
    require!(needs::program("smtp-sink"));
    let (customers, staff) = with_closed_group();
    let server = &customers.server;
    let is_queued = |count| {
        wait_for("a script's mail", || {
            // The first one is the notice of Eve's forward.
            (server.log().matches("automatic message queued").count() > count).then_some(())
        })
    };
    put_script(server, EVE, &format!("redirect \"{staff}\";"));
    customers.submit(EVE, &[EVE], "redirect");
    customers.submit(&address("ann"), &[EVE], "redirect of an allowed author's mail");
    put_script(server, EVE, &format!("require \"enotify\"; notify :message \"notify\" \"mailto:{staff}\";"));
    customers.submit(EVE, &[EVE], "cause");
    is_queued(1);
    put_script(server, EVE, "require \"vacation\"; vacation :subject \"vacation\" \"Away.\";");
    server.cli(&["domain", "set", "other.test", "--own-domain-unauthenticated", "accept"]);
    customers.deliver(&staff, EVE, "cause");
    is_queued(2);
    put_script(server, EVE, "keep;");

    server.cli(&["group", "add", "outer@other.test", "--owner", EVE, "--member", &staff]);
    server.open_group("outer@other.test");
    customers.submit(EVE, &["outer@other.test"], "group of another domain");
    server.cli(&["alias", "add", "back@other.test", &staff]);
    customers.add_group(&address("open"), &["back@other.test".to_owned()], &[]);
    customers.submit(EVE, &[&address("open")], "member that leads back");

    server.cli(&["domain", "set", "other.test", "--journal", &staff]);
    customers.submit(EVE, &["friend@away.test"], "journal");
    server.cli(&["domain", "set", "other.test", "--no-journal"]);

    let eve = DavClient::new(server, EVE);
    let path = eve.calendars("calendar/meeting.ics");
    let lines = format!("DTSTART:20600105T090000Z\nORGANIZER:mailto:{EVE}\nATTENDEE:mailto:{staff}");
    eve.put(&path, &event("meeting", &lines)).expect(201);
    wait_for("a refusal", || eve.get(&path).body.contains("SCHEDULE-STATUS=3.8").then_some(()));

    // Nothing listens at this address, so the mail stays in the queue.
    customers.submit(EVE, &["friend@[127.0.0.1]"], "queue redirect");
    server.cli(&["account", "set", EVE, "--forward", &staff]);
    server.cli(&["queue", "redirect", "--all", "--to", &staff]);
    // The report about this failure is forwarded to the group too.
    wait_for("an empty queue", || entries(server).is_empty().then_some(()));
    assert_eq!(customers.subjects("bob"), [""; 0]);
}

#[test]
fn closed_group_accepts_its_senders_on_every_path() {
    require!(needs::program("smtp-sink"));
    let (customers, staff) = with_closed_group();
    let server = &customers.server;
    let ann = address("ann");
    server.cli(&["group", "add", "outer@other.test", "--owner", EVE, "--member", &staff]);
    server.open_group("outer@other.test");
    customers.submit(&ann, &["outer@other.test"], "allowed author");
    customers.add_group(&address("open"), std::slice::from_ref(&staff), &[]);
    customers.submit(EVE, &[&address("open")], "group of the same domain");
    server.cli(&["group", "set", &staff, "--named-sender", "outer@other.test"]);
    customers.submit(EVE, &["outer@other.test"], "named group");
    put_script(server, &ann, &format!("redirect \"{staff}\";"));
    customers.submit(EVE, &[&ann], "redirect");
    put_script(server, &ann, &format!("require \"enotify\"; notify :message \"notify\" \"mailto:{staff}\";"));
    customers.submit(EVE, &[&ann], "cause");
    mail::wait_for_messages(server, "bob", 5);
    let expected = ["allowed author", "group of the same domain", "named group", "redirect", "notify"];
    assert_eq!(customers.subjects("bob"), expected);
}

#[test]
fn lists_in_lists_send_one_copy() {
    require!(needs::program("smtp-sink"));
    let customers = Customers::start(&["ann", "bob"], "");
    let lists: Vec<String> = (0..4).map(|number| address(&format!("list{number}"))).collect();
    for list in &lists {
        let others = lists.iter().filter(|other| *other != list).cloned();
        let members: Vec<String> = others.chain([address("bob"), "friend@away.test".to_owned()]).collect();
        customers.add_group(list, &members, &["--list"]);
    }
    customers.submit(&address("ann"), &[&lists[0]], "to one");
    customers.submit(&address("ann"), &[&lists[1], &lists[2]], "to two");
    assert_eq!(customers.subjects("bob"), ["to one", "to two"]);
    assert_eq!(customers.reached(), 2);

    customers.add_group(&address("inner"), &[address("bob")], &[]);
    customers.add_group(&address("outer"), &[address("inner")], &[]);
    customers.submit(&address("ann"), &[&address("outer"), &address("bob")], "also to Bob");
    assert_eq!(mail::count(&customers.server, "bob"), 3);
}

#[test]
fn groups_nested_too_deeply_are_reported() {
    require!(needs::program("smtp-sink"));
    let customers = Customers::start(&["ann", "bob"], "");
    let level = |number: usize| address(&format!("level{number}"));
    for number in (1..=17).rev() {
        customers.add_group(
            &level(number),
            &[if number == 17 { address("bob") } else { level(number + 1) }],
            &[],
        );
    }
    customers.submit(&address("ann"), &[&level(2)], "sixteen");
    customers.submit(&address("ann"), &[&level(1)], "seventeen");
    assert_eq!(customers.subjects("bob"), ["sixteen"]);
    let report = mail::wait_for_messages(&customers.server, "ann", 1).remove(0);
    assert!(report.contains("Status: 5.4.6"), "{report}");
    assert!(!report.contains(&level(17)), "a report names no member: {report}");
    assert!(customers.server.log().contains("groups are nested too deeply"));
}

#[test]
fn list_does_not_distribute_its_own_bounces() {
    require!(needs::program("smtp-sink"));
    let customers = Customers::start(&["ann", "bob"], "");
    let list = address("news");
    // The member's server does not exist, and the list is among its own owners.
    customers.add_group(&list, &[address("bob"), "gone@missing.test".to_owned()], &["--list"]);
    let owners = format!("{},{}", address("ann"), address("owners"));
    customers.server.cli(&["alias", "add", &address("owners"), &list]);
    customers.server.cli(&["group", "set", &list, "--owner", &owners]);
    mail::submit(&customers.server, "ann", &[&list], "Subject: once\r\n\r\nHello.\r\n");
    mail::wait_for_messages(&customers.server, "ann", 1);
    wait_for("an empty queue or a second copy", || {
        (entries(&customers.server).is_empty() || mail::count(&customers.server, "bob") > 1).then_some(())
    });
    assert_eq!(mail::count(&customers.server, "bob"), 1);
}
