//! Addresses change their users during a move, and mail changes its account. A second Sterna is the old server. All users
//! have one password, so that a wrong login succeeds as it does with a master user.

use serde_json::json;
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::programs::{Run, run, run_with};
use sterna_cluster_tests::server::{DOMAIN, Options, PASSWORD, Service, TestServer, address};
use sterna_cluster_tests::{binary, needs, require};
use tempfile::TempDir;

use super::folder_contents::{append, contents};
use crate::support::mail::{self, command};
use crate::support::many_accounts::QUICK_LOGINS;
use crate::support::old_server;

pub(super) fn options() -> Options {
    let settings = format!(
        "{QUICK_LOGINS}[import]\nprivate_networks = [\"127.0.0.1\"]\n[sharing]\nacross_domains = true\n"
    );
    Options { settings, ..Options::default() }
}

pub(super) fn put(server: &TestServer, account: &str, subject: &str) {
    append(&mut mail::log_in(server, account), "INBOX", &format!("Subject: m-{subject}\r\n\r\nHello.\r\n"));
}

/// Returns the subjects in all folders, also in shared ones.
pub(super) fn held(server: &TestServer, account: &str) -> String {
    contents(&mut mail::log_in(server, account)).join(" ").replace("INBOX m-", "")
}

pub(super) fn pass(server: &TestServer) -> Run {
    run(&mut server.command(&["move", "run", DOMAIN]))
}

fn give_passwords(new: &TestServer, arguments: &[&str], accounts: &[&str]) {
    let list: Vec<String> = accounts.iter().map(|name| format!("{},{PASSWORD}\n", address(name))).collect();
    run_with(new.command(arguments).args(["--passwords", "-"]), list.concat().as_bytes()).succeeded();
}

/// Starts both servers, and copies the accounts. Each has two messages of one size.
fn copied(accounts: &[&str], options: &Options) -> (TestServer, TestServer) {
    let old = old_server::start(accounts);
    let new = TestServer::start_with(accounts, options);
    new.cli(&["domain", "set", DOMAIN, "--relay-to", &format!("127.0.0.1:{}", old.port(Service::Mx))]);
    for account in accounts {
        (1..=2).for_each(|number| put(&old, account, &format!("{account}{number}")));
        new.cli(&["account", "set", &address(account), "--on-old-server"]);
    }
    let port = old.port(Service::Imaps).to_string();
    give_passwords(
        &new,
        &["move", "start", DOMAIN, "127.0.0.1", "--port", &port, "--any-certificate"],
        accounts,
    );
    pass(&new).succeeded();
    (old, new)
}

/// Renames an account, and frees its address.
fn rename(server: &TestServer, from: &str, to: &str) {
    server.cli(&["account", "rename", &address(from), &address(to)]);
    server.cli(&["alias", "delete", &address(from)]);
}

fn give_away(old: &TestServer, account: &str) {
    old.add_account(account);
    (1..=3).for_each(|number| put(old, account, &format!("new{number}")));
}

fn swap(server: &TestServer) {
    for (from, to) in [("ann", "spare"), ("bob", "ann"), ("spare", "bob")] {
        rename(server, from, to);
    }
}

fn delete_first(server: &TestServer, account: &str) {
    let mut wire = mail::log_in(server, account);
    for line in ["SELECT INBOX", "STORE 1 +FLAGS (\\Deleted)", "EXPUNGE"] {
        command(&mut wire, line);
    }
}

#[test]
fn login_follows_rename_with_its_links() {
    let (old, new) = copied(&["ann"], &options());
    rename(&old, "ann", "lee");
    rename(&new, "ann", "lee");
    give_away(&old, "ann");
    put(&old, "lee", "ann3");
    delete_first(&old, "lee");
    let ran = pass(&new);
    assert_eq!(held(&new, "lee"), "ann2 ann3");
    ran.succeeded();

    new.add_account("ann");
    give_passwords(&new, &["move", "credentials", DOMAIN], &["ann"]);
    pass(&new).succeeded();
    new.cli(&["move", "switch", &address("lee")]);
    put(&new, "lee", "ann4");
    new.cli(&["move", "back", &address("lee")]);
    for server in [&old, &new] {
        assert_eq!([held(server, "lee"), held(server, "ann")], ["ann2 ann3 ann4", "new1 new2 new3"]);
    }
}

#[test]
fn swapped_addresses_keep_mail_and_passwords() {
    let (old, new) = copied(&["ann", "bob"], &options());
    swap(&old);
    put(&old, "bob", "ann3");
    let ran = pass(&new);
    assert_eq!([held(&new, "ann"), held(&new, "bob")], ["ann1 ann2", "bob1 bob2"]);
    ran.failed();

    swap(&new);
    pass(&new).succeeded();
    assert_eq!([held(&new, "bob"), held(&new, "ann")], ["ann1 ann2 ann3", "bob1 bob2"]);

    // A password that is given now is that of the user with the address.
    let password = "seven lanterns cross the harbour";
    ApiCaller::token(&old).ok(
        "PATCH",
        &format!("/accounts/{}", address("bob")),
        &json!({ "password": password }),
    );
    let mut replace = new.command(&["move", "credentials", DOMAIN, "--passwords", "-"]);
    run_with(&mut replace, format!("{},{password}\n", address("bob")).as_bytes()).succeeded();
    pass(&new).succeeded();
}

#[test]
fn reassigned_old_mailbox_gives_and_gets_nothing() {
    let (old, new) = copied(&["ann"], &options());
    new.cli(&["move", "switch", &address("ann")]);
    put(&new, "ann", "ann3");
    rename(&old, "ann", "lee");
    give_away(&old, "ann");
    let back = run(&mut new.command(&["move", "back", &address("ann")]));
    assert_eq!([held(&new, "ann"), held(&old, "ann")], ["ann1 ann2 ann3", "new1 new2 new3"]);
    assert!(back.failed().all().contains("another mailbox"));

    new.cli(&["move", "resume", DOMAIN, "--admit", &address("ann")]);
    pass(&new).succeeded();
    assert_eq!(held(&new, "ann"), "ann1 ann2 ann3 new1 new2 new3");
}

#[test]
fn new_account_gets_no_used_login() {
    let (old, new) = copied(&["ann", "bob"], &options());
    rename(&new, "ann", "lee");
    new.cli(&["account", "delete", &address("bob"), "--yes"]);
    new.add_account("ann");
    new.add_account("bob");
    put(&old, "ann", "ann3");
    let ran = pass(&new);
    assert_eq!(["lee", "ann", "bob"].map(|name| held(&new, name)), ["ann1 ann2 ann3", "", ""]);
    ran.failed();
    let admit = |name: &str| run(&mut new.command(&["move", "resume", DOMAIN, "--admit", &address(name)]));
    assert!(admit("ann").failed().all().contains("another account has the login"));
    admit("bob").succeeded();
    pass(&new).failed();
    assert_eq!(["ann", "bob"].map(|name| held(&new, name)), ["", "bob1 bob2"]);

    new.cli(&["move", "switch", &address("lee")]);
    assert!(
        run(&mut new.command(&["move", "back", &address("lee")])).failed().all().contains("its new address")
    );
}

#[test]
fn renamed_account_without_mail_needs_admission() {
    let (old, new) = copied(&["bob"], &options());
    give_away(&old, "boss");
    // The old server refuses this account's login.
    new.add_account("ann");
    give_passwords(&new, &["move", "credentials", DOMAIN], &["ann", "bob"]);
    pass(&new).failed();
    rename(&new, "ann", "boss");
    let ran = pass(&new);
    assert_eq!(held(&new, "boss"), "");
    assert!(ran.failed().all().contains("--admit"));

    new.cli(&["move", "resume", DOMAIN, "--admit", &address("boss")]);
    pass(&new).succeeded();
    assert_eq!(held(&new, "boss"), "new1 new2 new3");
}

#[test]
fn mail_for_reused_address_waits_for_rename() {
    let (old, new) = copied(&["ann", "bob"], &options());
    rename(&new, "ann", "lee");
    new.add_account("ann");
    mail::submit(&new, "bob", &[&address("ann")], "Subject: m-welcome\r\n\r\nHello.\r\n");
    let is_tried = || mail::queue(&new).is_empty() || new.log().contains("this address for another user");
    wait_for("the first attempt", || is_tried().then_some(()));
    assert_eq!(mail::queue(&new).len(), 1, "it was relayed to the renamed user");

    rename(&old, "ann", "lee");
    old.add_account("ann");
    pass(&new);
    new.cli(&["queue", "retry", "--all"]);
    mail::wait_for_messages(&old, "ann", 1);
    assert_eq!([held(&old, "lee"), held(&old, "ann")], ["ann1 ann2", "welcome"]);
}

/// Starts both servers with Ann, Bob and Cai, who are on the old one. No move runs.
fn relaying() -> (TestServer, TestServer) {
    relaying_with(&options())
}

fn relaying_with(options: &Options) -> (TestServer, TestServer) {
    let accounts = ["ann", "bob", "cai"];
    let old = old_server::start(&accounts);
    let new = TestServer::start_with(&[], options);
    new.cli(&["domain", "set", DOMAIN, "--relay-to", &format!("127.0.0.1:{}", old.port(Service::Mx))]);
    new.cli(&["domain", "set", DOMAIN, "--new-accounts-on-old-server"]);
    accounts.iter().for_each(|account| new.add_account(account));
    (old, new)
}

/// Cai writes to an address. Panics unless the message is kept from the mailbox of its former user.
fn send_and_see_deferred(new: &TestServer, to: &str) {
    let before = mail::queue(new).len();
    mail::submit(new, "cai", &[&address(to)], "Subject: m-welcome\r\n\r\nHello.\r\n");
    let is_deferred = || new.cli(&["queue", "list", "--error", "another user"]).stdout.contains(&address(to));
    wait_for("the first attempt", || (is_deferred() || mail::queue(new).len() == before).then_some(()));
    assert_eq!(mail::queue(new).len(), before + 1, "it was relayed to the former user of {to}");
}

/// Cai writes to these users while the old server is down. Returns the id of the message, which is then on hold.
fn queue_early_mail(old: &mut TestServer, new: &TestServer, to: [&str; 2]) -> String {
    old.stop();
    mail::submit(new, "cai", &[&address(to[0]), &address(to[1])], "Subject: m-early\r\n\r\nHello.\r\n");
    let has_failed = || new.cli(&["queue", "list", "--json"]).stdout.contains("\"status\"");
    wait_for("the first attempt", || has_failed().then_some(()));
    let id = mail::queue(new).remove(0);
    new.cli(&["queue", "hold", &id]);
    old.run();
    id
}

#[test]
fn reused_address_waits_without_move() {
    let (old, new) = relaying();
    rename(&new, "ann", "lee");
    new.cli(&["account", "delete", &address("bob"), "--yes"]);
    for account in ["ann", "bob"] {
        new.add_account(account);
    }
    for to in ["ann+shop", "bob"] {
        send_and_see_deferred(&new, to);
    }

    rename(&old, "ann", "lee");
    old.cli(&["account", "delete", &address("bob"), "--yes"]);
    for account in ["ann", "bob"] {
        old.add_account(account);
        new.cli(&["domain", "delete-recipient", &address(account)]);
    }
    new.cli(&["queue", "retry", "--all"]);
    for account in ["ann", "bob"] {
        mail::wait_for_messages(&old, account, 1);
    }
    assert_eq!(["lee", "ann", "bob"].map(|name| held(&old, name)), ["", "welcome", "welcome"]);
}

#[test]
fn reused_address_waits_after_cancelled_move() {
    let (old, new) = copied(&["ann", "cai"], &options());
    rename(&new, "ann", "lee");
    new.add_account("ann");
    new.cli(&["move", "cancel", DOMAIN]);
    send_and_see_deferred(&new, "ann");

    // Another move does not admit the account by its start.
    let port = old.port(Service::Imaps).to_string();
    let start = ["move", "start", DOMAIN, "127.0.0.1", "--port", &port, "--any-certificate"];
    give_passwords(&new, &start, &["ann", "cai"]);
    pass(&new).failed();
    assert_eq!(held(&new, "ann"), "");

    new.cli(&["account", "set", &address("ann"), "--no-on-old-server"]);
    new.cli(&["queue", "retry", "--all"]);
    mail::wait_for_messages(&new, "ann", 1);
    assert_eq!([held(&old, "ann"), held(&new, "ann")], ["ann1 ann2", "welcome"]);
}

#[test]
fn queued_mail_follows_swapped_addresses() {
    let (mut old, new) = relaying();
    swap(&old);
    old.stop();
    mail::submit(&new, "cai", &[&address("ann")], "Subject: m-early\r\n\r\nHello.\r\n");
    let has_failed = || new.cli(&["queue", "list", "--json"]).stdout.contains("\"status\"");
    wait_for("the first attempt", || has_failed().then_some(()));
    swap(&new);
    new.cli(&["domain", "delete-recipient", &address("ann"), &address("bob")]);
    old.run();
    run(&mut new.command(&["queue", "retry", "--all"]));
    mail::wait_for_empty_queue(&new);
    mail::wait_for_empty_queue(&old);
    assert_eq!([held(&old, "bob"), held(&old, "ann")], ["early", ""]);
}

#[test]
fn new_list_of_recipients_releases_no_address() {
    let (_old, new) = relaying();
    new.cli(&["account", "delete", &address("bob"), "--yes"]);
    let list = format!("{}\n", address("dan"));
    run_with(&mut new.command(&["domain", "set", DOMAIN, "--recipients", "-"]), list.as_bytes()).succeeded();
    new.add_account("bob");
    send_and_see_deferred(&new, "bob");
}

#[test]
fn queued_mail_follows_first_of_several_holders() {
    let (mut old, new) = relaying();
    let id = queue_early_mail(&mut old, &new, ["ann", "cai"]);
    swap(&new);
    swap(&new);
    new.cli(&["queue", "release", &id]);
    run(&mut new.command(&["queue", "retry", "--all"]));
    mail::wait_for_empty_queue(&new);
    mail::wait_for_empty_queue(&old);
    assert_eq!([held(&old, "ann"), held(&old, "bob")], ["early", ""]);
}

#[test]
fn queued_mail_of_deleted_account_reaches_no_successor() {
    let (mut old, new) = relaying();
    let id = queue_early_mail(&mut old, &new, ["ann", "bob+shop"]);
    for account in ["ann", "bob"] {
        for server in [&old, &new] {
            server.cli(&["account", "delete", &address(account), "--yes"]);
            server.add_account(account);
        }
    }
    new.cli(&["domain", "delete-recipient", &address("ann")]);
    new.cli(&["account", "set", &address("bob"), "--no-on-old-server"]);
    new.cli(&["queue", "release", &id]);
    run(&mut new.command(&["queue", "retry", "--all"]));
    let is_deferred = || new.cli(&["queue", "list", "--error", "deleted account"]).stdout.contains(&id);
    wait_for("the next attempt", || (is_deferred() || mail::queue(&new).is_empty()).then_some(()));
    assert_eq!(mail::queue(&new).len(), 1, "the successors have got it");
    assert_eq!([held(&old, "ann"), held(&new, "bob")], ["", ""]);
}

#[test]
fn queued_mail_of_deleted_account_follows_no_alias_or_group() {
    let (mut old, new) = relaying();
    let id = queue_early_mail(&mut old, &new, ["ann+shop", "bob"]);
    let [ann, bob, cai] = ["ann", "bob", "cai"].map(address);
    new.cli(&["account", "set", &cai, "--no-on-old-server"]);
    for account in [&ann, &bob] {
        new.cli(&["account", "delete", account, "--yes"]);
    }
    new.cli(&["group", "add", &bob, "--owner", &cai, "--member", &cai, "--senders", "anyone"]);
    // The rename leaves an alias.
    new.add_account("ann");
    new.cli(&["account", "set", &ann, "--no-on-old-server"]);
    new.cli(&["account", "rename", &ann, &address("lee")]);
    new.cli(&["queue", "release", &id]);
    run(&mut new.command(&["queue", "retry", "--all"]));
    let deferred = || new.cli(&["queue", "list", "--json"]).stdout.matches("deleted account").count();
    wait_for("the next attempt", || (deferred() > 0 || !mail::queue(&new).contains(&id)).then_some(()));
    assert_eq!(deferred(), 2, "both recipients wait");
    assert_eq!([held(&new, "lee"), held(&new, "cai")], ["", ""]);
}

#[test]
fn queued_mail_of_deleted_account_outlasts_catch_all_and_end_of_relay() {
    let (mut old, new) = relaying();
    let id = queue_early_mail(&mut old, &new, ["ann", "bob"]);
    let [ann, bob, cai] = ["ann", "bob", "cai"].map(address);
    new.cli(&["account", "set", &cai, "--no-on-old-server"]);
    for account in [&ann, &bob] {
        new.cli(&["account", "delete", account, "--yes"]);
        new.cli(&["domain", "delete-recipient", account]);
    }
    new.cli(&["domain", "set", DOMAIN, "--catch-all", &cai]);
    new.cli(&["queue", "release", &id]);
    let retry = || {
        let attempts = || {
            ApiCaller::token(&new).call("GET", &format!("/queue/{id}"), &serde_json::Value::Null).1["recipients"].clone()
        };
        let before = attempts();
        run(&mut new.command(&["queue", "retry", "--all"]));
        let is_waiting = |all: &serde_json::Value| all.to_string().matches("deleted account").count() == 2;
        wait_for("the next attempt", || {
            let now = attempts();
            assert!(!now.is_null(), "another user has got it");
            run(&mut new.command(&["queue", "retry", "--all"]));
            (now != before && is_waiting(&now)).then_some(())
        });
    };
    retry();
    new.cli(&["domain", "set", DOMAIN, "--no-relay"]);
    new.add_account("ann");
    retry();
    retry();
    assert_eq!([held(&new, "ann"), held(&new, "cai")], ["", ""]);
}

#[test]
fn mail_after_deletion_reaches_only_old_mailbox() {
    let (mut old, new) = relaying();
    let [ann, bob, cai] = ["ann", "bob", "cai"].map(address);
    new.cli(&["account", "set", &cai, "--no-on-old-server"]);
    for account in [&ann, &bob] {
        new.cli(&["account", "delete", account, "--yes"]);
    }
    let id = queue_early_mail(&mut old, &new, ["ann", "bob"]);
    new.cli(&["alias", "add", &ann, &cai]);
    new.cli(&["queue", "release", &id]);
    run(&mut new.command(&["queue", "retry", "--all"]));
    wait_for("bob's copy", || (held(&old, "bob") == "early").then_some(()));
    let is_deferred = || new.cli(&["queue", "list", "--error", "deleted account"]).stdout.contains(&id);
    wait_for("the next attempt", || (is_deferred() || !mail::queue(&new).contains(&id)).then_some(()));
    assert!(is_deferred(), "it has followed the alias");
    assert_eq!(held(&new, "cai"), "");
}

/// Releases a message from its hold. Returns how many of its recipients then wait as those of deleted accounts.
fn release_and_count_waiting(new: &TestServer, id: &str) -> usize {
    new.cli(&["queue", "release", id]);
    run(&mut new.command(&["queue", "retry", "--all"]));
    wait_for("the next attempt", || {
        let listed = new.cli(&["queue", "list", "--json"]).stdout;
        let waiting = listed.matches("deleted account").count();
        (waiting > 0 || !listed.contains(id)).then_some(waiting)
    })
}

#[test]
fn queued_mail_follows_no_alias_of_its_subaddress() {
    let (mut old, new) = relaying();
    let id = queue_early_mail(&mut old, &new, ["ann+shop", "bob+shop"]);
    let cai = address("cai");
    new.cli(&["account", "set", &cai, "--no-on-old-server"]);
    new.cli(&["account", "delete", &address("ann"), "--yes"]);
    for alias in ["ann+shop", "bob+shop"] {
        new.cli(&["alias", "add", &address(alias), &cai]);
    }
    let waiting = release_and_count_waiting(&new, &id);
    assert_eq!((waiting, held(&new, "cai").as_str()), (1, ""));
    mail::wait_for_messages(&old, "bob", 1);
}

#[test]
fn mail_keeps_its_user_before_first_attempt() {
    let (mut old, new) = relaying();
    let [ann, bob, cai] = ["ann", "bob", "cai"].map(address);
    new.cli(&["account", "set", &cai, "--no-on-old-server"]);
    new.cli(&["account", "delete", &ann, "--yes"]);
    // The message then stays in the queue, even if the hold comes late.
    old.stop();
    mail::submit_with(&new, "cai", "HOLDFOR=4", &[&ann, &bob], "Subject: m-early\r\n\r\nHello.\r\n");
    let id = mail::queue(&new).remove(0);
    new.cli(&["queue", "hold", &id]);
    new.cli(&["account", "delete", &bob, "--yes"]);
    for alias in [&ann, &bob] {
        new.cli(&["alias", "add", alias, &cai]);
    }
    let waiting = release_and_count_waiting(&new, &id);
    assert_eq!((waiting, held(&new, "cai").as_str()), (2, ""));
}

/// Schedules a message from Cai, and puts it on hold. Returns its id.
fn schedule_and_hold(new: &TestServer, to: &str) -> String {
    mail::submit_with(new, "cai", "HOLDFOR=6", &[&address(to)], "Subject: m-early\r\n\r\nHello.\r\n");
    let id = mail::queue(new).remove(0);
    new.cli(&["queue", "hold", &id]);
    id
}

#[test]
fn switch_back_follows_no_alias_of_subaddress() {
    let (old, new) = relaying();
    let [ann, cai] = ["ann", "cai"].map(address);
    for account in [&ann, &cai] {
        new.cli(&["account", "set", account, "--no-on-old-server"]);
    }
    let id = schedule_and_hold(&new, "ann+shop");
    new.cli(&["alias", "add", &address("ann+shop"), &cai]);
    new.cli(&["account", "set", &ann, "--on-old-server"]);
    assert_eq!((release_and_count_waiting(&new, &id), held(&new, "cai").as_str()), (0, ""));
    mail::wait_for_messages(&old, "ann", 1);
}

#[test]
fn two_users_of_one_address_are_no_duplicates() {
    let (old, new) = relaying();
    let [ann, bob] = ["ann", "bob"].map(address);
    new.cli(&["account", "set", &bob, "--no-on-old-server"]);
    mail::submit_with(&new, "cai", "HOLDFOR=6", &[&ann, &bob], "Subject: m-early\r\n\r\nHello.\r\n");
    let id = mail::queue(&new).remove(0);
    new.cli(&["queue", "hold", &id]);
    for server in [&old, &new] {
        server.cli(&["account", "delete", &ann, "--yes"]);
        rename(server, "bob", "ann");
    }
    new.cli(&["account", "set", &ann, "--on-old-server"]);
    new.cli(&["domain", "delete-recipient", &ann]);
    assert_eq!(release_and_count_waiting(&new, &id), 1, "the deleted user's copy waits");
    mail::wait_for_messages(&old, "ann", 1);
}

#[test]
fn redirect_reaches_new_user_of_served_address() {
    let (mut old, new) = relaying();
    let bob = address("bob");
    new.cli(&["account", "set", &bob, "--no-on-old-server"]);
    let id = queue_early_mail(&mut old, &new, ["ann", "bob"]);
    rename(&new, "bob", "lee");
    new.add_account("bob");
    new.cli(&["account", "set", &bob, "--no-on-old-server"]);
    new.cli(&["queue", "redirect", "--all", "--to", &bob]);
    assert_eq!(release_and_count_waiting(&new, &id), 0);
    assert_eq!([held(&new, "lee"), held(&new, "bob")], ["early", "early"]);
}

#[test]
fn redirect_after_end_of_relay_reaches_present_user() {
    let (mut old, new) = relaying();
    let id = queue_early_mail(&mut old, &new, ["ann", "ann+x"]);
    rename(&new, "bob", "lee");
    new.add_account("bob");
    for account in ["ann", "bob", "cai", "lee"].map(address) {
        new.cli(&["account", "set", &account, "--no-on-old-server"]);
    }
    new.cli(&["domain", "set", DOMAIN, "--no-relay"]);
    new.cli(&["queue", "redirect", "--all", "--to", &address("bob")]);
    assert_eq!(release_and_count_waiting(&new, &id), 0);
    assert_eq!([held(&new, "bob"), held(&new, "lee")], ["early", ""]);
}

#[test]
fn redirect_to_served_account_delivers_nothing_twice() {
    let (mut old, new) = relaying();
    let bob = address("bob");
    new.cli(&["account", "set", &bob, "--no-on-old-server"]);
    let id = queue_early_mail(&mut old, &new, ["ann", "bob"]);
    new.cli(&["queue", "redirect", "--all", "--to", &bob]);
    assert_eq!((release_and_count_waiting(&new, &id), held(&new, "bob").as_str()), (0, "early"));
}

#[test]
fn redirected_mail_follows_no_alias_of_its_subaddress() {
    let (mut old, new) = relaying();
    let [shop, cai] = ["bob+shop", "cai"].map(address);
    new.cli(&["account", "set", &cai, "--no-on-old-server"]);
    let id = queue_early_mail(&mut old, &new, ["ann", "ann+x"]);
    new.cli(&["queue", "redirect", "--all", "--to", &shop]);
    new.cli(&["alias", "add", &shop, &cai]);
    assert_eq!((release_and_count_waiting(&new, &id), held(&new, "cai").as_str()), (0, ""));
    mail::wait_for_messages(&old, "bob", 1);
}

/// Starts a server without a relay, on which Ann is the only member of the group `hr`.
fn with_group() -> TestServer {
    let server = TestServer::start_with(&["ann", "bob", "cai"], &options());
    server.cli(&["group", "add", &address("hr"), "--owner", &address("cai"), "--member", &address("ann")]);
    server
}

#[test]
fn mail_of_deleted_group_reaches_no_successor() {
    let server = with_group();
    let id = schedule_and_hold(&server, "hr");
    server.cli(&["group", "delete", "--yes", &address("hr")]);
    rename(&server, "bob", "hr");
    assert_eq!((release_and_count_waiting(&server, &id), held(&server, "hr").as_str()), (1, ""));
}

/// Cai writes to Ann from another address. Returns the id of the message, which is then on hold.
fn send_as_and_hold(server: &TestServer, from: &str, parameters: &str) -> String {
    let from = address(from);
    let mut wire = mail::log_in_to_submit(server, "cai");
    wire.ask(format!("MAIL FROM:<{from}> {parameters}").trim_end(), "250");
    wire.ask(&format!("RCPT TO:<{}>", address("ann")), "250");
    wire.ask("DATA", "354");
    let reply = wire.ask(&format!("From: {from}\r\n\r\nHello.\r\n."), "250");
    let id = mail::queue(server).into_iter().find(|id| reply[0].contains(id)).expect("it is queued");
    server.cli(&["queue", "hold", &id]);
    id
}

#[test]
fn bounce_of_deleted_group_reaches_its_writer() {
    let server = with_group();
    server.cli(&["group", "set", &address("hr"), "--send-as", "owners"]);
    let id = send_as_and_hold(&server, "hr", "HOLDFOR=6");
    server.cli(&["group", "delete", "--yes", &address("hr")]);
    server.add_account("hr");
    release_and_count_waiting(&server, &id);
    mail::wait_for_empty_queue(&server);
    assert_eq!(["cai", "hr"].map(|name| mail::count(&server, name)), [1, 0]);
}

#[test]
fn bounce_of_deleted_writer_stays_with_shared_alias() {
    let (mut old, new) = relaying();
    let [bob, cai] = ["bob", "cai"].map(address);
    for account in [&bob, &cai] {
        new.cli(&["account", "set", account, "--no-on-old-server"]);
    }
    old.cli(&["account", "delete", &address("ann"), "--yes"]);
    old.stop();
    let ids = [("sales", "sales+shop"), ("help", "help")].map(|(alias, from)| {
        let both = format!("{bob},{cai}");
        new.cli(&["alias", "add", &address(alias), &both, "--send-as", &both]);
        send_as_and_hold(&new, from, "")
    });
    new.cli(&["account", "delete", &cai, "--yes"]);
    new.cli(&["alias", "delete", &address("help")]);
    new.add_account("help");
    new.cli(&["account", "set", &address("help"), "--no-on-old-server"]);
    old.run();
    for id in ids {
        release_and_count_waiting(&new, &id);
    }
    mail::wait_for_empty_queue(&new);
    assert_eq!(["bob", "help"].map(|name| mail::count(&new, name)), [1, 0]);
    assert!(mail::messages(&new, "bob")[0].contains("sales+shop"));
}

#[test]
fn bounce_of_forwarding_leaver_reaches_no_successor() {
    let (mut old, new) = relaying();
    let [bob, cai, info] = ["bob", "cai", "info"].map(address);
    for account in [&bob, &cai] {
        new.cli(&["account", "set", account, "--no-on-old-server"]);
    }
    new.cli(&["account", "set", &cai, "--forward", "cai@far.test", "--keep-copy"]);
    new.cli(&["alias", "add", &info, &cai]);
    old.cli(&["account", "delete", &address("ann"), "--yes"]);
    old.stop();
    let id = send_as_and_hold(&new, "info", "");
    new.cli(&["alias", "set", &info, &bob]);
    new.cli(&["account", "delete", &cai, "--yes"]);
    old.run();
    release_and_count_waiting(&new, &id);
    mail::wait_for_empty_queue(&new);
    assert_eq!(mail::count(&new, "bob"), 0);
}

#[test]
fn bounce_reaches_writer_who_has_left_alias() {
    let server = with_group();
    let [bob, cai, sales] = ["bob", "cai", "sales"].map(address);
    server.cli(&["alias", "add", &sales, &format!("{bob},{cai}"), "--send-as", &cai]);
    let id = send_as_and_hold(&server, "sales", "HOLDFOR=6");
    server.cli(&["alias", "set", &sales, &bob]);
    release_and_count_waiting(&server, &id);
    mail::wait_for_empty_queue(&server);
    assert_eq!(["cai", "bob"].map(|name| mail::count(&server, name)), [1, 0]);
}

#[test]
fn bounce_follows_renamed_sender() {
    let server = with_group();
    let id = schedule_and_hold(&server, "bob");
    rename(&server, "cai", "lee");
    server.add_account("cai");
    release_and_count_waiting(&server, &id);
    mail::wait_for_empty_queue(&server);
    assert_eq!(["lee", "cai"].map(|name| mail::count(&server, name)), [1, 0]);
}

#[test]
fn scheduled_mail_to_alias_keeps_relayed_user() {
    let (old, new) = relaying();
    let sales = address("sales");
    new.cli(&["alias", "add", &sales, &address("ann")]);
    let id = schedule_and_hold(&new, "sales");
    new.cli(&["alias", "delete", &sales]);
    new.add_account("sales");
    new.cli(&["account", "set", &sales, "--no-on-old-server"]);
    assert_eq!((release_and_count_waiting(&new, &id), held(&new, "sales").as_str()), (0, ""));
    mail::wait_for_messages(&old, "ann", 1);
}

#[test]
fn changed_forward_reaches_present_user_of_address() {
    let (old, new) = relaying();
    let [ann, sales] = ["ann", "sales"].map(address);
    new.cli(&["alias", "add", &sales, "desk@far.test"]);
    let id = schedule_and_hold(&new, "sales");
    rename(&old, "ann", "lee");
    rename(&new, "ann", "lee");
    new.add_account("ann");
    old.add_account("ann");
    new.cli(&["domain", "delete-recipient", &ann]);
    new.cli(&["alias", "delete", &sales]);
    new.cli(&["alias", "add", &sales, &ann]);
    assert_eq!(release_and_count_waiting(&new, &id), 0);
    mail::wait_for_empty_queue(&old);
    assert_eq!([held(&old, "ann"), held(&old, "lee")], ["early", ""]);
}

#[test]
fn old_mailbox_keeps_first_of_two_deleted_holders() {
    let (mut old, new) = relaying();
    let ann = address("ann");
    let id = queue_early_mail(&mut old, &new, ["ann", "bob"]);
    new.cli(&["account", "delete", &ann, "--yes"]);
    new.add_account("ann");
    send_and_see_deferred(&new, "ann");
    new.cli(&["account", "delete", &ann, "--yes"]);
    new.cli(&["queue", "release", &id]);
    run(&mut new.command(&["queue", "retry", "--all"]));
    let listed = |error: &str| new.cli(&["queue", "list", "--error", error]).stdout;
    wait_for("the next attempts", || {
        let has_ended = !mail::queue(&new).contains(&id) || listed("another user").contains(&id);
        (has_ended && listed("deleted account").contains(&ann)).then_some(())
    });
    assert!(!mail::queue(&new).contains(&id), "the first holder's mail waits");
    mail::wait_for_empty_queue(&old);
    assert_eq!(held(&old, "ann"), "early");
}

fn with_backups(folder: &TempDir) -> Options {
    let mut options = options();
    options.settings +=
        &format!("[backup]\nstore = \"folder\"\nfolder = {:?}\ninterval_seconds = 0\n", folder.path());
    options
}

/// Deletes each of these accounts for good, and restores it from the backup with another id.
fn purge_and_restore(server: &TestServer, accounts: &[&str]) {
    for account in accounts.iter().map(|name| address(name)) {
        server.cli(&["account", "delete", &account, "--yes"]);
        server.cli(&["account", "purge", &account, "--yes"]);
        server.cli(&["backup", "restore", "--skip-erasures", "--account", &account]);
    }
}

#[test]
fn scheduled_mail_follows_restored_local_account() {
    let folder = tempfile::tempdir().expect("a folder");
    let server = TestServer::start_with(&["ann", "cai"], &with_backups(&folder));
    server.cli(&["backup", "run"]);
    let id = schedule_and_hold(&server, "ann");
    purge_and_restore(&server, &["ann", "ann"]);
    rename(&server, "ann", "lee");
    server.add_account("ann");
    release_and_count_waiting(&server, &id);
    mail::wait_for_empty_queue(&server);
    assert_eq!(["lee", "ann", "cai"].map(|name| mail::count(&server, name)), [1, 0, 0]);
}

#[test]
fn bounce_follows_restored_sender() {
    let folder = tempfile::tempdir().expect("a folder");
    let (mut old, new) = relaying_with(&with_backups(&folder));
    new.cli(&["account", "set", &address("cai"), "--no-on-old-server"]);
    new.cli(&["backup", "run"]);
    let id = queue_early_mail(&mut old, &new, ["ann", "bob"]);
    old.cli(&["account", "delete", &address("ann"), "--yes"]);
    purge_and_restore(&new, &["cai"]);
    release_and_count_waiting(&new, &id);
    mail::wait_for_empty_queue(&new);
    assert_eq!(mail::count(&new, "cai"), 1);
}

#[test]
fn queued_mail_follows_restored_account() {
    let folder = tempfile::tempdir().expect("a folder");
    let (mut old, new) = relaying_with(&with_backups(&folder));
    new.cli(&["backup", "run"]);
    let id = queue_early_mail(&mut old, &new, ["ann", "bob"]);
    purge_and_restore(&new, &["ann", "ann", "bob"]);
    new.cli(&["account", "set", &address("bob"), "--no-on-old-server"]);
    assert_eq!(release_and_count_waiting(&new, &id), 0);
    mail::wait_for_messages(&old, "ann", 1);
    mail::wait_for_messages(&new, "bob", 1);
}

#[test]
fn switch_of_all_includes_account_that_has_just_joined() {
    let (_old, new) = copied(&["ann", "bob"], &options());
    new.cli(&["move", "pause", DOMAIN]);
    // Its creation does not admit an account with a used login.
    new.cli(&["account", "delete", &address("bob"), "--yes"]);
    new.add_account("bob");
    new.cli(&["move", "switch", "--all", DOMAIN, "--force", "--no-wait"]);
    assert_eq!(ApiCaller::token(&new).get(&format!("/accounts/{}", address("bob")))["on_old_server"], false);
}

#[test]
fn switch_delivers_deferred_mail_and_names_held_mail() {
    let (_old, new) = copied(&["ann", "bob"], &options());
    rename(&new, "ann", "lee");
    new.add_account("ann");
    // The new account joins the move, and waits for its admission.
    pass(&new).failed();
    mail::deliver(&new, "lee", "m-held");
    mail::deliver(&new, "ann", "m-deferred");
    let listed = |arguments: &[&str]| new.cli(&[&["queue", "list"][..], arguments].concat()).stdout;
    wait_for("both attempts", || {
        let deferred = listed(&["--state", "waiting", "--error", "another user"]);
        (deferred.contains(&address("ann")) && listed(&["--state", "held"]).contains(&address("lee")))
            .then_some(())
    });
    for command in [&["switch", "--no-wait", "--all"][..], &["finish"]] {
        let said = new.cli(&[&["move"][..], command, &[DOMAIN, "--force"]].concat()).all();
        assert!(said.contains("deferred or on hold: 1."), "{said}");
        mail::wait_for_messages(&new, "ann", 1);
    }
    new.cli(&["queue", "release", "--recipient", DOMAIN]);
    mail::wait_for_messages(&new, "lee", 3);
}

#[test]
fn two_domains_share_no_login() {
    let (old, new) = copied(&["ann"], &options());
    let other = "ann@other.test";
    new.cli(&["domain", "add", "other.test", "--relay-to", &format!("127.0.0.1:{}", old.port(Service::Mx))]);
    new.cli(&["account", "add", other, "--no-password", "--on-old-server"]);
    let token = ApiCaller::token(&new);
    let body = json!({
        "host": "127.0.0.1", "port": old.port(Service::Imaps), "any_certificate": true,
        "login": format!("%n@{DOMAIN}"), "credentials": { "passwords": { other: PASSWORD } },
    });
    token.ok("POST", "/domains/other.test/move", &body);
    let ran = run(&mut new.command(&["move", "run", "other.test"]));
    assert_eq!(token.get(&format!("/accounts/{other}"))["messages"], 0);
    ran.failed();
    pass(&new).succeeded();
}

#[test]
fn upgrade_separates_accounts_with_one_login() {
    require!(needs::last_release());
    let (old, mut new) = copied(&["ann"], &Options { binary: binary::last_release(), ..options() });
    rename(&old, "ann", "lee");
    rename(&new, "ann", "lee");
    new.add_account("ann");
    pass(&new);
    new.stop();
    give_away(&old, "ann");
    put(&old, "lee", "ann3");
    new.install(old.binary());
    new.run();
    pass(&new);
    assert_eq!([held(&new, "lee"), held(&new, "ann")], ["ann1 ann2 ann3", ""]);
    new.cli(&["move", "resume", DOMAIN, "--admit", &address("ann")]);
    pass(&new).succeeded();
    assert_eq!(held(&new, "ann"), "new1 new2 new3");
}

#[test]
fn repeated_import_refuses_another_users_mailbox() {
    let old = old_server::start(&["ann"]);
    let new = TestServer::start(&["ann"]);
    let port = old.port(Service::Imaps).to_string();
    let import = || {
        let mut import = new.command(&["import", "imap", &address("ann"), "127.0.0.1", "--port", &port]);
        run_with(import.args(["--any-certificate", "--password-stdin", "--delete"]), PASSWORD.as_bytes())
    };
    put(&old, "ann", "ann1");
    import().succeeded();
    rename(&old, "ann", "lee");
    give_away(&old, "ann");
    let second = import();
    assert_eq!(held(&new, "ann"), "ann1");
    assert!(second.failed().all().contains("another mailbox"));
}

#[test]
fn switch_back_keeps_mail_moved_to_colleague() {
    let (old, new) = copied(&["ann", "ben"], &options());
    let far = "far@other.test";
    new.cli(&["domain", "add", "other.test"]);
    new.cli(&["account", "add", far, "--no-password"]);
    put(&old, "ann", "ann3-deleted");
    new.cli(&["move", "switch", &address("ann")]);
    put(&new, "ann", "ann4");
    for owner in [address("ben").as_str(), far] {
        new.cli(&["account", "share", owner, "--with", &address("ann")]);
    }
    let mut ann = mail::log_in(&new, "ann");
    command(&mut ann, "SELECT INBOX");
    command(&mut ann, &format!("UID MOVE 1,4 \"Other Users/{}/INBOX\"", address("ben")));
    command(&mut ann, &format!("UID MOVE 2 \"Other Users/{far}/INBOX\""));
    delete_first(&new, "ann");
    let said = new.cli(&["move", "back", "--all", DOMAIN]).all();
    pass(&new).succeeded();
    new.cli(&["move", "cancel", DOMAIN]);
    assert_eq!([held(&old, "ann"), held(&old, "ben")], ["ann1 ann2", "ann1 ann4 ben1 ben2"]);
    assert!(said.contains("another account has here stay on the old server: 2"), "{said}");
}

/// Ann, who is switched, moves a new message into Ben's INBOX, and goes back.
fn file_for_ben(new: &TestServer) {
    put(new, "ann", "ann3");
    new.cli(&["account", "share", &address("ben"), "--with", &address("ann")]);
    let mut ann = mail::log_in(new, "ann");
    command(&mut ann, "SELECT INBOX");
    command(&mut ann, &format!("UID MOVE 3 \"Other Users/{}/INBOX\"", address("ben")));
    new.cli(&["move", "back", &address("ann")]);
}

fn go_back_after_refusal(new: &TestServer) {
    pass(new).succeeded();
    let refusal = run(&mut new.command(&["move", "cancel", DOMAIN])).failed().all();
    assert!(refusal.contains("sterna move back --all"), "{refusal}");

    new.cli(&["move", "back", "--all", DOMAIN]);
}

#[test]
fn cancellation_waits_for_mail_in_colleagues_folder() {
    let (old, new) = copied(&["ann", "ben"], &options());
    new.cli(&["move", "switch", &address("ann")]);
    file_for_ben(&new);
    go_back_after_refusal(&new);
    new.cli(&["move", "cancel", DOMAIN]);
    assert_eq!(held(&old, "ben"), "ann3 ben1 ben2");
}

#[test]
fn cancellation_waits_for_mail_filed_after_switch_back() {
    let (old, new) = copied(&["ann", "ben"], &options());
    new.cli(&["move", "switch", "--all", DOMAIN]);
    new.cli(&["move", "back", &address("ben")]);
    pass(&new).succeeded();
    file_for_ben(&new);
    // The next pass over Ben's account returns the message too.
    if run(&mut new.command(&["move", "cancel", DOMAIN])).all().contains("sterna move back --all") {
        pass(&new).succeeded();
        new.cli(&["move", "cancel", DOMAIN]);
    }
    assert_eq!(held(&old, "ben"), "ann3 ben1 ben2");
}

#[test]
fn cancellation_knows_switches_of_last_release() {
    require!(needs::last_release());
    let (old, mut new) = copied(&["ann", "ben"], &Options { binary: binary::last_release(), ..options() });
    new.cli(&["move", "switch", &address("ann")]);
    file_for_ben(&new);
    new.stop();
    new.install(old.binary());
    new.run();
    go_back_after_refusal(&new);
    // After a restart, the store clock can be some seconds behind the time of Ann's return.
    wait_for("a pass after that time", || {
        pass(&new).succeeded();
        new.command(&["move", "cancel", DOMAIN]).output().expect("runs").status.success().then_some(())
    });
    assert_eq!(held(&old, "ben"), "ann3 ben1 ben2");
}
