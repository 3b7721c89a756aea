//! Accounts, aliases and groups follow an LDAP directory. The LDAP server is OpenLDAP, with the attributes of Active
//! Directory added to its schema.

use std::io::{Read as _, Write as _};
use std::net::{Ipv4Addr, Shutdown, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::{fs, thread};

use serde_json::{Value, json};
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::cluster::TestCluster;
use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::host::{free_port, loopback_address, wait_for};
use sterna_cluster_tests::line_client::LineClient;
use sterna_cluster_tests::on_foundationdb::SharedDatabase;
use sterna_cluster_tests::openldap::{BASE, LIMITED_READER, OpenLdap, READER, READER_PASSWORD};
use sterna_cluster_tests::programs::run;
use sterna_cluster_tests::server::{DOMAIN, Options, PASSWORD, Service, TestServer, address};
use sterna_cluster_tests::smtp_sink::Sink;
use sterna_cluster_tests::{needs, require};
use sterna_fdb_server::TestDatabase;

use crate::console::script;
use crate::support::incoming::json;
use crate::support::mail;

/// Returns the DN of a user. It depends on the number, which also makes the user's stable id.
fn dn(number: usize) -> String {
    format!("uid=u{number},ou=people,{BASE}")
}

/// Returns the LDIF of a user with the address `local`, and further lines.
fn user(number: usize, local: &str, more: &str) -> String {
    format!(
        "dn: {}\nobjectClass: inetOrgPerson\nuid: u{number}\ncn: User {number}\nsn: x\n\
         entryUUID: 00000000-0000-4000-8000-{number:012}\nmail: {}\nuserPassword: {PASSWORD}\n{more}\n",
        dn(number),
        address(local)
    )
}

/// Returns the LDIF of a group. `lines` has its class, its address and its members.
fn group(number: usize, lines: &str) -> String {
    format!(
        "dn: cn=Group {number},{BASE}\ncn: Group {number}\n\
         entryUUID: 00000000-0000-4000-9000-{number:012}\n{lines}\n"
    )
}

fn options(ldap: &OpenLdap, sync: &str) -> Options {
    let password = ldap.authority().with_file_name("password");
    fs::write(&password, READER_PASSWORD).expect("a writable folder");
    let settings = format!(
        "[[login.ldap]]\ndomains = [\"{DOMAIN}\"]\nservers = [\"{}\"]\ntls = \"off\"\nsearch_base = \"{BASE}\"\n\
         search_filter = \"(mail={{address}})\"\nsearch_login = \"{READER}\"\nsearch_password_file = {password:?}\n\
         [login.ldap.sync]\n{sync}\n",
        ldap.url()
    );
    Options { settings, ..Options::default() }
}

/// Starts a server that syncs only on command, and never asks for approval.
fn start(ldap: &OpenLdap, accounts: &[&str], sync: &str) -> TestServer {
    let sync = format!("interval_seconds = 0\nmax_changes_percent = 100\n{sync}");
    TestServer::start_with(accounts, &options(ldap, &sync))
}

fn status(server: &TestServer) -> Value {
    json(server, &["sync", "status"])[0].take()
}

/// Runs the sync, and returns the reasons of its problems, sorted.
fn sync(server: &TestServer) -> Vec<String> {
    let source = json(server, &["sync", "run"]);
    let problems = source["last_run"]["problems"].as_array().expect("a list").iter();
    let mut reasons: Vec<String> = problems.map(|one| one["reason"].as_str().expect("text").into()).collect();
    reasons.sort();
    reasons
}

/// Runs a command that must fail, and returns its output.
fn refused(server: &TestServer, arguments: &[&str]) -> String {
    run(&mut server.command(arguments)).failed().all()
}

fn account(server: &TestServer, local: &str) -> Value {
    json(server, &["account", "show", &address(local)])
}

/// Returns all accounts, aliases and groups, in the form that `sterna apply` reads.
fn state(server: &TestServer) -> Value {
    json(server, &["export", "--directory"])
}

fn addresses(locals: &[&str]) -> Value {
    locals.iter().map(|local| address(local)).collect()
}

fn accepts(server: &TestServer, local: &str, password: &str) -> bool {
    let mut wire = LineClient::connect_tls(server.port(Service::Imaps), server.authority());
    wire.expect("* OK");
    wire.send_line(&format!("t LOGIN {} \"{password}\"", address(local)));
    wire.expect_after("t ").pop().expect("a tagged line").starts_with("t OK")
}

/// Runs a sync that must wait, and returns its plan.
fn waiting_plan(server: &TestServer) -> Value {
    assert!(refused(server, &["sync", "run"]).contains("waits for approval"));
    status(server)["waiting"].take()
}

/// Approves a plan, and returns the number of changes that it has made.
fn approve(server: &TestServer, plan: &Value) -> Value {
    json(server, &["sync", "approve", plan["id"].as_str().expect("an id")])["last_run"]["changes"].take()
}

/// Copies at most `limit` octets, and replaces a text by another of the same length, for each pair.
fn relay(from: &TcpStream, mut to: &TcpStream, limit: u64, replaced: &[[&[u8]; 2]]) {
    let mut from = from.take(limit);
    let mut buffer = vec![0; 1 << 16];
    while let Ok(length @ 1..) = from.read(&mut buffer) {
        for [old, new] in replaced {
            while let Some(at) = buffer[..length].windows(old.len()).position(|part| part == *old) {
                buffer[at..at + old.len()].copy_from_slice(new);
            }
        }
        if to.write_all(&buffer[..length]).is_err() {
            break;
        }
    }
    let _ = to.shutdown(Shutdown::Both);
}

/// Starts a server that reaches the LDAP server through a proxy. The proxy closes each connection after as many
/// octets of replies as the returned limit. It also turns the option `range=1-9` into Active Directory's
/// `range=1-*`, which OpenLDAP cannot store, and makes the DN of user 666 invalid UTF-8.
fn start_with_proxy(ldap: &OpenLdap, sync: &str) -> (TestServer, Arc<AtomicU64>) {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("a port");
    let url = format!("ldap://{}", listener.local_addr().expect("bound"));
    let target = ldap.url().replace("ldap://", "");
    let limit = Arc::new(AtomicU64::new(u64::MAX));
    let octets = limit.clone();
    thread::spawn(move || {
        for client in listener.incoming().flatten() {
            let Ok(server) = TcpStream::connect(&target) else { continue };
            thread::scope(|scope| {
                scope.spawn(|| relay(&client, &server, u64::MAX, &[[b"range=1-*", b"range=1-9"]]));
                relay(
                    &server,
                    &client,
                    octets.load(Ordering::Relaxed),
                    &[[b"range=1-9", b"range=1-*"], [b"u666", b"u\xff66"]],
                );
            });
        }
    });
    let mut options = options(ldap, &format!("interval_seconds = 0\n{sync}"));
    options.settings = options.settings.replace(&ldap.url(), &url);
    (TestServer::start_with(&[], &options), limit)
}

#[test]
fn thousands_are_created_renamed_and_suspended() {
    require!(needs::program("slapd"));
    const USERS: usize = 3000;
    let staff = |prefix: &str, from: usize, more: &str| -> String {
        (from..USERS).map(|number| user(number, &format!("{prefix}{number}"), more)).collect()
    };
    let count = |server: &TestServer, prefix: &str, is_enabled: bool| {
        let state = state(server);
        let accounts = state["accounts"].as_object().expect("a table").iter();
        accounts
            .filter(|(name, account)| name.starts_with(prefix) && account["enabled"] == is_enabled)
            .count()
    };
    let mut ldap = OpenLdap::with_entries(&staff("old", 0, ""));
    let mut server = TestServer::start_with(&[], &options(&ldap, "interval_seconds = 0"));
    let plan = waiting_plan(&server);
    assert_eq!(plan["totals"], json!([{ "action": "create", "kind": "account", "count": USERS }]));
    assert_eq!(approve(&server, &plan), USERS);
    assert_eq!(count(&server, "old", true), USERS);
    mail::deliver(&server, "old0", "before the rename");

    ldap.replace_entries(&staff("new", 0, ""));
    assert_eq!(approve(&server, &waiting_plan(&server)), USERS);
    assert_eq!(count(&server, "new", true), USERS);
    assert_eq!(mail::count(&server, "new0"), 1);

    server.restart_with("interval_seconds = 0", "interval_seconds = 2");
    let mut session = mail::log_in(&server, "new0");
    let mut idling = mail::log_in(&server, "new0");
    mail::command(&mut idling, "SELECT INBOX");
    idling.send_line("t IDLE");
    idling.expect("+ ");
    ldap.kill();
    wait_for("a failed run", || status(&server)["last_run"]["failure"].as_str().map(drop));
    mail::command(&mut session, "NOOP");
    ldap.replace_entries(&staff("new", 1, ""));
    wait_for("the first run with an answer", || status(&server)["last_run"]["failure"].as_null());
    assert_eq!(account(&server, "new0")["enabled"], false, "one run must be enough");
    assert!(idling.until_closed().contains("* BYE"));
    session.send_line("t SELECT INBOX");
    session.expect("* BYE");
    assert_eq!(account(&server, "new0")["messages"], 1);

    server.restart_with("interval_seconds = 2", "interval_seconds = 0");
    ldap.replace_entries(&staff("new", 1, "userAccountControl: 514\n"));
    assert_eq!(approve(&server, &waiting_plan(&server)), USERS - 1);
    assert_eq!(count(&server, "new", false), USERS);
}

#[test]
fn sync_keeps_what_only_sterna_knows() {
    require!(needs::program("slapd"));
    let proxies = format!("proxyAddresses: smtp:{}\nproxyAddresses: X500:/o=a\n", address("sales"));
    let named = format!("displayName: Ann <b>Lee</b>\nobjectGUID:: /wABAgMEBQYHCAkKCwwNDg==\n{proxies}");
    let mut ldap = OpenLdap::with_entries(&user(1, "ann", &named));
    let server = start(&ldap, &["ann", "printer"], "");
    server.cli(&["account", "set", &address("ann"), "--quota", "5GB"]);
    server.cli(&["alias", "add", &address("info"), &address("ann")]);
    mail::deliver(&server, "ann", "kept");
    let before = state(&server);
    assert!(server.cli(&["sync", "run", "--dry-run"]).stdout.contains("adopt account"));
    assert_eq!(state(&server), before);

    assert_eq!(sync(&server), [""; 0]);
    let ann = account(&server, "ann");
    assert_eq!([&ann["source"], &ann["name"]], ["ldap", "Ann <b>Lee</b>"]);
    assert_eq!(state(&server)["aliases"][address("sales")], addresses(&["ann"]));
    assert_eq!(json(&server, &["sync", "run"])["last_run"]["changes"], 0);

    // The entry moves, which changes its DN and entryUUID here. It keeps its objectGUID.
    ldap.replace_entries(&user(2, "anna", &named.replace(&proxies, "")));
    assert_eq!(sync(&server), [""; 0]);
    let anna = account(&server, "anna");
    assert_eq!([&anna["quota_octets"], &anna["messages"]], [5_000_000_000_u64, 1]);
    let expected = json!({ address("ann"): addresses(&["anna"]), address("info"): addresses(&["ann"]) });
    assert_eq!(state(&server)["aliases"], expected);
    assert_eq!(account(&server, "printer")["enabled"], true);
    let audit = server.cli(&["audit"]).stdout;
    assert!(audit.contains("sync ldap"), "{audit}");
    let (_, metrics) = server.get(Service::Monitoring, "/metrics").expect("the port is open");
    assert!(metrics.contains("sterna_sync_changes_total{source=\"ldap\"} 5\n"), "{metrics}");
}

#[test]
fn swapped_addresses_keep_mail_aliases_and_groups() {
    require!(needs::program("slapd"));
    swap_addresses(|options| TestServer::start_with(&[], options));
}

#[test]
fn sync_swaps_addresses_on_foundationdb() {
    require!(needs::program("slapd"));
    let shared = SharedDatabase::new(TestDatabase::any());
    swap_addresses(|options| TestServer::start_with(&[], &shared.single_server(options)));
}

fn swap_addresses(start_server: impl FnOnce(&Options) -> TestServer) {
    let mut ldap = OpenLdap::with_entries(&(user(1, "ann", "") + &user(2, "bob", "")));
    let server = start_server(&options(&ldap, "interval_seconds = 0"));
    sync(&server);
    mail::deliver(&server, "ann", "for user 1");
    server.cli(&["alias", "add", &address("info"), &address("ann")]);
    server.cli(&["group", "add", &address("board"), "--owner", &address("bob")]);
    server.cli(&["group", "add-member", &address("board"), &address("ann")]);

    ldap.replace_entries(&(user(1, "bob", "") + &user(2, "ann", "")));
    assert_eq!(sync(&server), [""; 0]);
    assert_eq!([mail::count(&server, "bob"), mail::count(&server, "ann")], [1, 0]);
    let swapped = state(&server);
    assert_eq!(swapped["aliases"], json!({ address("info"): addresses(&["bob"]) }));
    let board = &swapped["groups"][address("board")];
    assert_eq!([&board["members"], &board["owners"]], [&addresses(&["bob"]), &addresses(&["ann"])]);

    // A newcomer takes the address that user 1 gives up. A disabled user without an account has no claim to it.
    let disabled = user(4, "bob", "userAccountControl: 514\n");
    ldap.replace_entries(&(user(1, "cy", "") + &user(2, "ann", "") + &user(3, "bob", "") + &disabled));
    assert_eq!(sync(&server), [""; 0]);
    assert_eq!([mail::count(&server, "cy"), mail::count(&server, "bob")], [1, 0]);
    assert_eq!(state(&server)["aliases"], json!({ address("info"): addresses(&["cy"]) }));
}

#[test]
fn newcomer_never_gets_mailbox_of_leaver() {
    require!(needs::program("slapd"));
    let staff = user(1, "ann", "") + &user(2, "bob", "") + &user(3, "cy", "");
    let mut ldap = OpenLdap::with_entries(&staff);
    let server = start(&ldap, &[], "");
    sync(&server);
    mail::deliver(&server, "ann", "private");
    let created = json(&server, &["account", "app-password", &address("ann"), "--add", "phone"]);
    let app_password = created["password"].as_str().expect("a password");
    assert!(accepts(&server, "ann", app_password));
    server.cli(&["account", "set", &address("bob"), "--disable"]);

    let newcomer = user(4, "ann", "").replace(PASSWORD, "new word");
    ldap.replace_entries(&(user(3, "cy", "") + &newcomer));
    assert!(!accepts(&server, "ann", "new word"), "not even before the next run");
    assert_eq!(sync(&server), ["address_of_leaver"]);
    assert_eq!(account(&server, "ann")["enabled"], false);
    server.cli(&["account", "delete", &address("ann"), "--yes"]);
    server.cli(&["account", "undelete", &address("ann")]);
    assert_eq!(sync(&server), ["address_of_leaver"], "a restored account is still the leaver's");

    ldap.replace_entries(&staff);
    assert_eq!(sync(&server), [""; 0]);
    assert_eq!(mail::count(&server, "ann"), 1);
    assert!(!accepts(&server, "ann", app_password));
    assert_eq!(account(&server, "bob")["enabled"], false, "an administrator has disabled it");

    ldap.replace_entries(&(user(3, "cy", "") + &newcomer));
    sync(&server);
    server.cli(&["account", "rename", &address("ann"), &address("ann.old")]);
    assert_eq!(sync(&server), [""; 0]);
    assert!(accepts(&server, "ann", "new word"));
    assert_eq!([&account(&server, "ann")["messages"], &account(&server, "ann.old")["messages"]], [0, 1]);
}

#[test]
fn only_the_followed_entry_opens_an_account() {
    require!(needs::program("slapd"));
    let search = format!("search_base = \"{BASE}\"\nsearch_filter = \"(mail={{address}})\"\n");
    let by_dn = format!("user = \"uid={{local}},ou=people,{BASE}\"\n");
    let person = |number: usize, id: &str| user(number, &format!("u{number}"), id);
    let staff: String =
        (1..=3).map(|number| person(number, &format!("employeeNumber: {number}\n"))).collect();
    // The newcomers have the DNs and addresses of users 2 and 3. One has another id, and one has none.
    let later = person(1, "employeeNumber: 1\n") + &person(2, "employeeNumber: 4\n") + &person(3, "");
    for login in [by_dn.as_str(), "user = \"{address}\"\n", search.as_str()] {
        let mut ldap = OpenLdap::with_entries(&staff);
        let table =
            format!("interval_seconds = 0\nuser_base = \"{BASE}\"\nid_attributes = [\"employeeNumber\"]");
        let mut options = options(&ldap, &table);
        options.settings = options.settings.replace(&search, login);
        let server = TestServer::start_with(&[], &options);
        sync(&server);
        let app_passwords = ["u1", "u2"].map(|local| {
            (local, json(&server, &["account", "app-password", &address(local), "--add", "phone"]))
        });
        ldap.replace_entries(&later);
        assert_eq!(
            ["u1", "u2", "u3"].map(|local| accepts(&server, local, PASSWORD)),
            [true, false, false],
            "{login}"
        );
        let accepted = app_passwords
            .map(|(local, app)| accepts(&server, local, app["password"].as_str().expect("text")));
        assert_eq!(accepted, [true, false], "{login}");
    }
}

#[test]
fn user_past_its_end_date_is_suspended() {
    require!(needs::program("slapd"));
    let staff = |ends: [i64; 4]| -> String {
        let entry = |(number, end)| user(number, &format!("u{number}"), &format!("accountExpires: {end}\n"));
        ends.into_iter().enumerate().map(entry).collect()
    };
    let mut ldap = OpenLdap::with_entries(&staff([0; 4]));
    let server = start(&ldap, &[], "");
    sync(&server);
    // Never, in both forms; in the year 2234; in the year 2022.
    ldap.replace_entries(&staff([0, i64::MAX, 200_000_000_000_000_000, 133_000_000_000_000_000]));
    sync(&server);
    assert_eq!(
        ["u0", "u1", "u2", "u3"].map(|local| account(&server, local)["enabled"] == true),
        [true, true, true, false]
    );
}

#[test]
fn leavers_forward_no_mail_to_other_systems() {
    require!(needs::program("slapd"), needs::program("smtp-sink"));
    let names = NameServer::start();
    let remote = loopback_address();
    let port = free_port();
    names.add_address("far.test", remote);
    let sink = Sink::accepting(remote, port);
    let staff = |more: &str| user(1, "ann", more) + &user(2, "bob", more) + &user(3, "cy", "");
    let mut ldap = OpenLdap::with_entries(&staff(""));
    let name_server = Some(names.address());
    let options =
        Options { name_server, outbound_port: Some(port), ..options(&ldap, "interval_seconds = 0") };
    let server = TestServer::start_with(&[], &options);
    sync(&server);
    let forward = |local: &str, to: &str| {
        server.cli(&[
            "account",
            "set",
            &address(local),
            "--forward",
            &format!("{to},{}", address("boss")),
            "--no-copy",
        ]);
    };
    server.add_account("boss");
    forward("ann", "ann@far.test");
    server.cli(&["account", "set", &address("cy"), "--disable"]);
    forward("cy", "cy@far.test");
    let file = server.data().join("script");
    let actions = format!(
        "notify \"mailto:pager@far.test\"; redirect \"bob@far.test\"; redirect \"{}\";",
        address("boss")
    );
    fs::write(&file, format!("require \"enotify\"; {actions}")).expect("a writable folder");
    server.cli(&["sieve", "put", &address("bob"), "main", file.to_str().expect("a path"), "--activate"]);
    // Sends a message to each of them, and returns how many messages each address of `far.test` has got so far.
    let send = |locals: &[&str], total: usize| {
        locals.iter().for_each(|local| mail::deliver(&server, local, "secret"));
        sink.wait_for(total);
        mail::wait_for_empty_queue(&server);
        let sent = sink.messages().concat();
        ["ann", "bob", "pager", "cy", "heir"]
            .map(|local| sent.matches(&format!("X-Rcpt-Args: <{local}@far.test>")).count())
    };

    ldap.replace_entries(&staff("userAccountControl: 514\n"));
    sync(&server);
    assert_eq!(send(&["ann", "bob", "cy"], 1), [0, 0, 0, 1, 0], "cy forwards since its suspension");
    // Ann and Bob also have the notices of their forwards.
    assert_eq!(["ann", "bob", "boss"].map(|local| account(&server, local)["messages"].take()), [2, 2, 3]);
    wait_for("the reason in the trace", || {
        server.cli(&["trace", "--since", "1h", "--json"]).stdout.contains("the user has left").then_some(())
    });
    forward("ann", "heir@far.test");
    assert_eq!(send(&["ann"], 2), [0, 0, 0, 1, 1]);

    ldap.replace_entries(&staff(""));
    sync(&server);
    assert_eq!(send(&["bob"], 4), [0, 1, 1, 1, 1]);

    // The domain's script notifies for the leaver as it does for boss. Enabling a shared mailbox ends the pause.
    ldap.replace_entries(&staff("userAccountControl: 514\n"));
    sync(&server);
    fs::write(&file, "require \"enotify\"; notify \"mailto:cy@far.test\";").expect("a writable folder");
    server.cli(&["sieve", "put", DOMAIN, "watch", file.to_str().expect("a path"), "--activate"]);
    assert_eq!(send(&["bob"], 6), [0, 1, 1, 3, 1]);
    server.cli(&["account", "set", &address("bob"), "--shared", "--enable"]);
    assert_eq!(send(&["bob"], 10), [0, 2, 2, 5, 1]);
}

#[test]
fn groups_follow_nested_ranged_and_posix_members() {
    require!(needs::program("slapd"));
    let staff: String = (1..=4).map(|number| user(number, &format!("u{number}"), "")).collect();
    let names = "objectClass: groupOfNames\n";
    let outer = |local: &str| format!("{names}mail: {}\nmember: cn=Group 2,{BASE}\n", address(local));
    let inner = format!("{names}member: cn=Group 1,{BASE}\nmember: {}\n", dn(1).to_uppercase());
    let ranged = format!("{names}member;range=0-0: {}\nmember;range=1-9: {}\n", dn(2), dn(3));
    let posix = "objectClass: posixGroup\ngidNumber: 1\nmemberUid: u4\n";
    let rest = group(2, &inner) + &group(3, &ranged);
    let mut ldap =
        OpenLdap::with_entries(&[staff.clone(), group(1, &outer("all")), rest, group(4, posix)].concat());
    let (server, _) = start_with_proxy(&ldap, &format!("group_address = \"{{cn}}@{DOMAIN}\""));
    assert_eq!(sync(&server), [""; 0]);
    let members = |local: &str| state(&server)["groups"][address(local)]["members"].take();
    assert_eq!(members("all"), addresses(&["u1"]));
    assert_eq!(members("group-3"), addresses(&["u2", "u3"]));
    assert_eq!(members("group-4"), addresses(&["u4"]));
    server.cli(&["group", "add-member", &address("all"), "guest@elsewhere.test"]);

    let inner = format!("{names}member: {}\n", dn(2));
    ldap.replace_entries(&[staff.clone(), group(1, &outer("staff")), group(2, &inner)].concat());
    assert_eq!(sync(&server), [""; 0]);
    assert_eq!(members("staff"), json!(["guest@elsewhere.test", address("u2")]));
    assert_eq!([members("group-3"), members("group-4")], [Value::Null, Value::Null]);
    mail::submit(&server, "u1", &[&address("group-2")], "Subject: to the group\r\n\r\nHello.\r\n");
    mail::wait_for_messages(&server, "u2", 1);
    let before = state(&server);
    assert_eq!(before["aliases"], json!({ address("all"): addresses(&["staff"]) }));

    ldap.replace_entries(&staff);
    assert_eq!(sync(&server), ["no_groups"]);
    assert_eq!(state(&server), before);
}

#[test]
fn bad_entries_lock_out_no_user() {
    require!(needs::program("slapd"));
    let id = |text: &str| format!("employeeNumber: {text}\n");
    let good = [
        user(1, "ann", &id("1")),
        user(2, "bob", &id("2")),
        user(3, "cy", &id("3")),
        user(4, "di", &id("4")),
    ];
    let mut ldap = OpenLdap::with_entries(&good.concat());
    let server = start(&ldap, &[], "id_attributes = [\"employeeNumber\"]");
    sync(&server);
    let before = state(&server);
    let bad = [
        // The name is "Ann", then an escape character and a new line.
        user(1, "ann", &(id("1") + "displayName:: QW5uG1szMW0K\n")),
        user(2, "ann", &id("2")),
        user(3, "cy", ""),
        user(4, "di di", &id("4")),
        user(5, "twin", &id("5")),
        user(6, "twin", &id("6")),
        user(7, "eve", &id("7")),
        user(8, "fay", &id("7")),
        user(9, "gus", &id("9")).replace(DOMAIN, "other.test"),
    ];
    ldap.replace_entries(&bad.concat());
    let repeated = ["repeated_address", "repeated_address", "repeated_address", "repeated_id", "repeated_id"];
    assert_eq!(sync(&server), [&["invalid_address", "invalid_name", "no_id"], &repeated[..]].concat());
    assert_eq!(state(&server), before);
    assert!(accepts(&server, "ann", PASSWORD), "the id chooses between the two entries with this address");
    let shown = server.cli(&["sync", "status"]).stdout;
    assert!(shown.contains(&format!("another entry has the address {} too", address("twin"))), "{shown}");
}

#[test]
fn incomplete_search_changes_nothing() {
    require!(needs::program("slapd"));
    // Only the last three users are in the domain. They come after the first page, and after the size limit.
    let foreign = (0..600).map(|number| user(number, "x", "").replace(DOMAIN, "other.test"));
    let staff: String =
        foreign.chain((600..603).map(|number| user(number, &format!("u{number}"), ""))).collect();
    let mut ldap = OpenLdap::with_entries(&staff);
    let (mut server, limit) = start_with_proxy(&ldap, "");
    sync(&server);
    assert_eq!(status(&server)["accounts"], 3);
    let before = state(&server);
    let assert_fails = |server: &TestServer, reason: &str| {
        let output = refused(server, &["sync", "run"]);
        assert!(output.contains(reason), "{output}");
        assert_eq!(state(server), before);
    };

    limit.store(20_000, Ordering::Relaxed);
    assert_fails(&server, "the search stopped after");
    limit.store(u64::MAX, Ordering::Relaxed);
    server.restart_with(READER, LIMITED_READER);
    assert_fails(&server, "sizeLimitExceeded");
    ldap.replace_entries(&user(666, "bad", ""));
    assert_fails(&server, "malformed reply");
    ldap.replace_entries("");
    assert_fails(&server, "finds no users");
    server.direct_doctor_here();
    let findings = run(&mut server.command(&["doctor"])).all();
    assert!(findings.contains("finds no users"), "{findings}");
}

#[test]
fn approval_applies_only_the_plan_shown() {
    require!(needs::program("slapd"));
    let staff = |users: usize| -> String {
        (0..users).map(|number| user(number, &format!("u{number}"), "")).collect()
    };
    let mut ldap = OpenLdap::with_entries(&staff(20));
    let server = TestServer::start_with(&[], &options(&ldap, "interval_seconds = 0"));
    approve(&server, &waiting_plan(&server));
    let before = state(&server);

    ldap.replace_entries(&staff(12));
    let shown = waiting_plan(&server);
    assert_eq!([&shown["changed_accounts"], &shown["managed_accounts"]], [8, 20]);
    ldap.replace_entries(&staff(2));
    let id = shown["id"].as_str().expect("an id");
    assert!(refused(&server, &["sync", "approve", id]).contains("waits for approval"));
    assert!(refused(&server, &["sync", "approve", id]).contains("no plan with this id"));
    assert_eq!(state(&server), before);

    ldap.replace_entries(&staff(19));
    sync(&server);
    assert_eq!(
        [&status(&server)["waiting"], &account(&server, "u19")["enabled"]],
        [&Value::Null, &false.into()]
    );
    server.cli(&["sync", "forget", "--yes", "ldap"]);
    assert_eq!([&status(&server)["accounts"], &account(&server, "u0")["source"]], [&0.into(), &Value::Null]);
}

#[test]
fn another_node_takes_over_the_sync() {
    require!(needs::program("slapd"));
    let mut ldap = OpenLdap::with_entries(&user(1, "ann", ""));
    let bodies = tempfile::tempdir().expect("a temporary folder");
    let mut options = options(&ldap, "interval_seconds = 0");
    options.settings += &format!("[bodies]\nfolder = {:?}\n", bodies.path());
    let mut cluster = TestCluster::start_with(&[], &options);
    wait_for("a run", || run(&mut cluster.nodes[1].command(&["sync", "run"])).status.success().then_some(()));
    let has_run = |node: &TestServer| node.log().contains("directory sync complete");
    let runner = wait_for("the log of the run", || cluster.nodes.iter().position(has_run));
    assert_eq!(cluster.nodes.iter().filter(|node| has_run(node)).count(), 1);

    cluster.nodes[runner].stop();
    ldap.replace_entries(&user(1, "anna", ""));
    let other = &cluster.nodes[(runner + 1) % 3];
    wait_for("a run on another node", || {
        run(&mut other.command(&["sync", "run"])).status.success().then_some(())
    });
    assert_eq!(account(other, "anna")["source"], "ldap");
}

#[test]
fn sync_follows_sources_without_restart() {
    require!(needs::program("slapd"));
    let mut ldap = OpenLdap::with_entries(&user(1, "ann", ""));
    let bodies = tempfile::tempdir().expect("a temporary folder");
    let settings = format!("[bodies]\nfolder = {:?}\n", bodies.path());
    let cluster = TestCluster::start_with(&[], &Options { settings, ..Options::default() });
    let server = &cluster.nodes[0];
    let set_interval = |url: &str, seconds: u64| {
        let source = json!({
            "domains": [DOMAIN], "servers": [url], "tls": "off", "search_base": BASE,
            "search_filter": "(mail={address})", "search_login": READER, "search_password": READER_PASSWORD,
            "sync": { "interval_seconds": seconds, "max_changes_percent": 100 },
        });
        ApiCaller::token(server).ok("PATCH", "/config", &json!({ "set": { "login.ldap": [source] } }));
    };
    let succeeds = |arguments: &[&str]| run(&mut server.command(arguments)).status.success().then_some(());
    set_interval(&ldap.url(), 3600);
    wait_for("the first run", || succeeds(&["account", "show", &address("ann")]));

    ldap.replace_entries(&user(1, "anna", ""));
    set_interval(&ldap.url(), 60);
    wait_for("the new interval", || (status(server)["interval_seconds"] == 60).then_some(()));
    wait_for("a run of the new worker", || succeeds(&["sync", "run"]));
    assert_eq!(account(server, "anna")["source"], "ldap");

    server.cli(&["config", "unset", "login.ldap"]);
    for node in &cluster.nodes {
        wait_for("the end of the duty", || {
            let (_, metrics) = node.get(Service::Monitoring, "/metrics")?;
            let has = |line| metrics.lines().any(|one| one == line);
            let is_idle = has("sterna_background_shards{kind=\"directory_sync\"} 0");
            (is_idle && has("sterna_sync_failed{source=\"ldap\"} NaN")).then_some(())
        });
    }
}

#[test]
fn nodes_share_the_sources() {
    require!(needs::program("slapd"));
    const SOURCES: usize = 20;
    let ldap = OpenLdap::with_entries(&user(1, "ann", ""));
    let table = |number| {
        options(&ldap, &format!("interval_seconds = 0\nname = \"s{number}\""))
            .settings
            .replace(DOMAIN, &format!("d{number}.test"))
    };
    let shared = SharedDatabase::new(TestDatabase::any());
    let nodes: [TestServer; 2] =
        shared.start(&[], &Options { settings: (0..SOURCES).map(table).collect(), ..Options::default() });
    let metric = |name: &str| {
        nodes.each_ref().map(|node| {
            let (_, metrics) = node.get(Service::Monitoring, "/metrics").expect("the port is open");
            let start = format!("sterna_background_{name}{{kind=\"directory_sync\"}} ");
            metrics
                .lines()
                .find_map(|line| line.strip_prefix(&start)?.parse::<usize>().ok())
                .expect("the metric")
        })
    };
    wait_for("shards on both nodes", || {
        matches!(metric("shards"), [one @ 1..256, other] if one + other == 256).then_some(())
    });
    let admin = ApiCaller::token(&nodes[0]);
    for number in 0..SOURCES {
        admin.ok("POST", &format!("/sync/sources/s{number}/runs"), &Value::Null);
    }
    let runs =
        wait_for("all runs", || Some(metric("done_total")).filter(|[one, other]| one + other >= SOURCES));
    assert!(!runs.contains(&0), "{runs:?}");
}

#[test]
fn console_shows_and_approves_a_plan() {
    require!(needs::program("slapd"), script::needs());
    let staff = (0..20).map(|number| user(number, &format!("u{number}"), ""));
    let staff: String = staff.chain([user(20, "twin", ""), user(21, "twin", "")]).collect();
    let ldap = OpenLdap::with_entries(&staff.replace("cn: User 1\n", "cn: <img src=x onerror=alert(1)>\n"));
    script::run(&TestServer::start_with(&["admin"], &options(&ldap, "interval_seconds = 0")), "directory");
}

#[test]
fn weighty_changes_wait_for_approval() {
    require!(needs::program("slapd"));
    let groups = |count: usize| -> String {
        let lines = |number| format!("objectClass: groupOfNames\nmail: g{number}@{DOMAIN}\n");
        user(1, "ann", "") + &(0..count).map(|number| group(number, &lines(number))).collect::<String>()
    };
    let mut ldap = OpenLdap::with_entries(&groups(8));
    let server = TestServer::start_with(&["root", "ann", "other"], &options(&ldap, "interval_seconds = 0"));
    server.cli(&["domain", "add", "other.test"]);
    server.cli(&["account", "role", &address("root"), "--whole-server", "--mail-access"]);
    server.cli(&["account", "role", &address("ann"), "--domains", DOMAIN, "--mail-access"]);
    server.cli(&["account", "role", &address("other"), "--domains", "other.test", "--mail-access"]);
    sync(&server);
    server.cli(&["group", "add-member", &address("g1"), "guest@elsewhere.test"]);
    let before = state(&server);
    let without_g1 = groups(8).replace(&format!("mail: g1@{DOMAIN}\n"), "");
    for (entries, reason) in [
        (groups(2), Value::Null),
        (without_g1, "edited_group".into()),
        (groups(8) + &user(2, "root", ""), "administrator".into()),
        (groups(8) + &user(2, "other", ""), "administrator".into()),
    ] {
        ldap.replace_entries(&entries);
        waiting_plan(&server);
        assert_eq!(status(&server)["last_run"]["problems"][0]["reason"], reason);
        assert_eq!(state(&server), before);
    }
}

#[test]
fn other_domains_keep_their_meaning() {
    require!(needs::program("slapd"));
    let mut ldap = OpenLdap::with_entries(&(user(1, "ann", "") + &user(2, "bob", "")));
    let server = start(&ldap, &["ann+shop"], "");
    sync(&server);
    let file = server.data().join("more.toml");
    let more = format!(
        "[domains.\"far.test\"]\n[domain_aliases]\n\"other.test\" = \"{DOMAIN}\"\n[aliases]\n\
         \"payroll@{DOMAIN}\" = [\"ann@other.test\"]\n\"shop@{DOMAIN}\" = [\"ann+shop@{DOMAIN}\"]\n"
    );
    fs::write(&file, more).expect("a writable folder");
    server.cli(&["apply", "-f", file.to_str().expect("a path")]);
    server.cli(&["account", "rename", &address("bob"), "bob@far.test"]);
    let foreign = user(4, "typo", "").replace(DOMAIN, "exampel.test");
    ldap.replace_entries(&(user(1, "anna", "") + &user(3, "ann", "") + &foreign));
    assert!(server.cli(&["sync", "run", "--dry-run"]).stdout.contains("typo@exampel.test is outside"));
    assert_eq!(sync(&server), ["foreign_domain"], "the leaver bob is out of reach");
    let aliases = state(&server)["aliases"].take();
    assert_eq!(aliases[address("payroll")], addresses(&["anna"]));
    assert_eq!(aliases[address("shop")], addresses(&["ann+shop"]));
}

#[test]
fn sync_hands_out_no_reserved_address() {
    require!(needs::program("slapd"));
    let mut ldap = OpenLdap::with_entries(&(user(1, "ann", "") + &user(2, "eve", "")));
    let mut server = start(&ldap, &["webmaster"], "");
    sync(&server);
    let before = state(&server);
    let aliases =
        ["postmaster", "ann+bank"].map(|local| format!("proxyAddresses: smtp:{}\n", address(local)));
    let admins =
        group(1, &format!("objectClass: groupOfNames\nmail: {}\nmember: {}\n", address("admin"), dn(2)));
    let staff =
        [user(1, "ann", ""), user(2, "hostmaster", &aliases.concat()), user(3, "webmaster", ""), admins];
    ldap.replace_entries(&staff.concat());
    assert_eq!(sync(&server), ["reserved_address"; 5]);
    assert_eq!(state(&server), before);

    server.restart_with("interval_seconds = 0", "interval_seconds = 0\nreserved_names = []");
    assert_eq!(sync(&server), ["reserved_address"], "the subaddress is still Ann's");
    assert_eq!(account(&server, "hostmaster")["source"], "ldap");
}

#[test]
fn unreadable_account_control_is_reported() {
    require!(needs::program("slapd"));
    let staff = |ann: &str, bob: &str| {
        user(1, "ann", &format!("sAMAccountName: ann\n{ann}"))
            + &user(2, "bob", &format!("sAMAccountName: bob\n{bob}"))
    };
    let enabled = "userAccountControl: 512\n";
    let mut ldap = OpenLdap::with_entries(&staff(enabled, enabled));
    let mut server = start(&ldap, &[], "");
    assert_eq!(sync(&server), [""; 0]);
    ldap.replace_entries(&staff(enabled, "userAccountControl: 514\n"));
    sync(&server);

    ldap.replace_entries(&staff("", ""));
    assert_eq!(sync(&server), ["hidden_state"]);
    assert_eq!(["ann", "bob"].map(|local| account(&server, local)["enabled"].take()), [true, false]);
    server.direct_doctor_here();
    let findings = run(&mut server.command(&["doctor"])).all();
    assert!(findings.contains("problems with entries of ldap"), "{findings}");

    server.restart_with("interval_seconds = 0", "interval_seconds = 0\nneeds_account_control = false");
    assert_eq!(sync(&server), [""; 0]);
    assert_eq!(account(&server, "bob")["enabled"], true);
}

#[test]
fn local_edits_hold_up_no_suspension() {
    require!(needs::program("slapd"));
    let staff = |from: usize| -> String {
        (from..24).map(|number| user(number, &format!("u{number}"), "")).collect()
    };
    let mut ldap = OpenLdap::with_entries(&staff(0));
    let server = TestServer::start_with(&[], &options(&ldap, "interval_seconds = 0"));
    approve(&server, &waiting_plan(&server));
    let admin = ApiCaller::token(&server);
    let edit = |numbers: std::ops::Range<usize>, change: Value| {
        for number in numbers {
            admin.ok("PATCH", &format!("/accounts/{}", address(&format!("u{number}"))), &change);
        }
    };
    let suspended = || {
        let state = state(&server);
        state["accounts"].as_object().expect("a table").values().filter(|one| one["enabled"] == false).count()
    };
    edit(18..24, json!({ "name": "Edited" }));
    ldap.replace_entries(&staff(1));
    waiting_plan(&server);
    assert_eq!(suspended(), 1);

    // Many leavers wait. Their approval holds although the rest of the plan has changed.
    ldap.replace_entries(&staff(8));
    let shown = waiting_plan(&server);
    assert_eq!(suspended(), 1);
    edit(18..24, json!({ "name": "Edited again" }));
    assert!(refused(&server, &["sync", "approve", shown["id"].as_str().expect("an id")]).contains("waits"));
    assert_eq!(suspended(), 8);

    edit(0..8, json!({ "enabled": true }));
    ldap.replace_entries(&staff(9));
    let rest = waiting_plan(&server);
    assert_eq!(suspended(), 9);
    assert_eq!(approve(&server, &rest), 6);
}

/// Returns the LDIF of a group with an address, the first user as its member, and further lines.
fn mail_group(number: usize, local: &str, more: &str) -> String {
    group(number, &format!("objectClass: groupOfNames\nmail: {}\nmember: {}\n{more}", address(local), dn(1)))
}

/// Returns which of Ann, Bob and an outside sender a group accepts.
fn writers(server: &TestServer, group: &str) -> [bool; 3] {
    let submits = |local: &str| {
        let mut wire = mail::log_in_to_submit(server, local);
        wire.ask(&format!("MAIL FROM:<{}>", address(local)), "250");
        wire.ask(&format!("RCPT TO:<{}>", address(group)), "250");
        wire.ask("DATA", "354");
        wire.send_line(&format!("From: {}\r\n\r\nHello.\r\n.", address(local)));
        wire.line().expect("a reply").starts_with("250")
    };
    let outside = mail::send_text(server.port(Service::Mx), &address(group), "offer", "Hello.");
    [submits("ann"), submits("bob"), outside.is_ok()]
}

#[test]
fn synced_groups_restrict_their_senders() {
    require!(needs::program("slapd"));
    let entries = |board: usize| {
        let open = "msExchRequireAuthToSendTo: FALSE\n";
        [
            user(1, "ann", ""),
            user(2, "bob", ""),
            mail_group(1, "all", ""),
            mail_group(2, "sales", open),
            mail_group(3, "board", &format!("msExchRequireAuthToSendTo: TRUE\nauthOrig: {}\n", dn(board))),
            mail_group(4, "news", &format!("dLMemSubmitPerms: cn=Group 1,{BASE}\n")),
            mail_group(5, "help", &format!("{open}unauthOrig: {}\n", dn(2))),
        ]
        .concat()
    };
    let mut ldap = OpenLdap::with_entries(&entries(2));
    let mut server = start(&ldap, &[], "");
    let preview = server.cli(&["sync", "run", "--dry-run"]).stdout;
    assert_eq!(sync(&server), [""; 0]);
    for (local, expected) in [
        ("all", [true, true, false]),
        ("sales", [true, true, true]),
        ("board", [false, true, false]),
        ("news", [true, false, false]),
        ("help", [true, false, true]),
    ] {
        assert_eq!(writers(&server, local), expected, "{local}");
    }
    assert!(preview.contains("senders: domain → anyone"), "{preview}");

    server.cli(&["group", "set", &address("news"), "--senders", "anyone"]);
    ldap.replace_entries(&entries(1));
    server.restart_with("interval_seconds = 0", "interval_seconds = 0\ngroup_senders = \"members\"");
    assert_eq!(sync(&server), [""; 0]);
    assert_eq!(writers(&server, "all"), [true, false, false]);
    assert_eq!(writers(&server, "board"), [true, false, false]);
    assert_eq!(writers(&server, "news"), [true; 3], "the administrator's choice stays");
    assert_eq!(status(&server)["left_out"][0]["reason"], "kept_senders");
    assert_eq!(json(&server, &["sync", "run"])["last_run"]["changes"], 0);
}

#[test]
fn long_list_of_senders_opens_no_group() {
    require!(needs::program("slapd"));
    let many = |attribute: &str, first: usize| {
        (first..first + 501)
            .map(|number| format!("{attribute}: {}\n", dn(number)))
            .collect::<Vec<_>>()
            .concat()
    };
    let own_members = format!("dLMemSubmitPerms: cn=Group 3,{BASE}\n");
    let entries = [
        user(1, "ann", ""),
        user(2, "bob", ""),
        mail_group(1, "board", &many("authOrig", 3)),
        mail_group(2, "staff", &many("unauthOrig", 1)),
        mail_group(3, "team", &(own_members + &many("authOrig", 3))),
    ];
    let ldap = OpenLdap::with_entries(&entries.concat());
    let server = start(&ldap, &[], "");
    sync(&server);
    assert_eq!(writers(&server, "board"), [false; 3]);
    assert_eq!(writers(&server, "staff"), [false; 3]);
    assert_eq!(writers(&server, "team"), [true, false, false]);
    server.cli(&["group", "set", &address("board"), "--senders", "domain"]);
    sync(&server);
    assert_eq!(writers(&server, "board"), [true, true, false]);
}

#[test]
fn doctor_names_open_groups() {
    let server = TestServer::start(&["ann"]);
    let guests: Vec<String> = (0..20).map(|number| format!("guest{number}@elsewhere.test")).collect();
    for (local, members) in [("staff", guests.join(",")), ("all", address("staff")), ("few", address("ann"))]
    {
        server.cli(&["group", "add", &address(local), "--owner", &address("ann"), "--member", &members]);
        server.open_group(&address(local));
    }
    server.cli(&["group", "set", &address("staff"), "--senders", "domain"]);
    let findings = ApiCaller::token(&server).get(&format!("/domains/{DOMAIN}/checks"));
    let found = findings.as_array().expect("a list").iter().find(|finding| finding["check"] == "groups");
    let found = found.expect("a finding");
    assert_eq!(found["state"], "optional");
    assert_eq!(
        found["text"],
        format!("groups that accept mail from anyone (2): {}, {}", address("all"), address("few"))
    );
    server.cli(&["domain", "set", DOMAIN, "--no-phishing-checks"]);
    let printed = sterna_cluster_tests::programs::run(&mut server.command(&["doctor"])).stdout;
    for line in ["groups: groups that accept mail from anyone (2)", "phishing checks: the checks are off"] {
        assert_eq!(printed.matches(line).count(), 1, "{printed}");
    }
}

#[test]
fn synced_group_has_contacts_and_primary_members() {
    require!(needs::program("slapd"));
    let entries = |contacts: &[&str]| {
        // The last four octets of a SID are the number of a group.
        let primary = format!("objectSid: homeuser\nprimaryGroupID: {}\n", u32::from_le_bytes(*b"team"));
        let mut ldif = user(1, "ann", "") + &user(2, "bob", &primary);
        let mut lines = String::new();
        for name in contacts {
            ldif +=
                &format!("dn: cn={name},{BASE}\nobjectClass: contact\ncn: {name}\nmail: {name}@far.test\n\n");
            lines += &format!("member: cn={name},{BASE}\n");
        }
        ldif + &mail_group(1, "all", &(lines + "objectSid: hometeam\n"))
    };
    let mut ldap = OpenLdap::with_entries(&entries(&["law", "tax"]));
    let server = start(&ldap, &[], "");
    let [all, ann, bob] = ["all", "ann", "bob"].map(address);
    let members = || state(&server)["groups"][&all]["members"].take();
    assert_eq!(sync(&server), [""; 0]);
    assert_eq!(members(), json!([ann, bob, "law@far.test", "tax@far.test"]));

    ApiCaller::token(&server).ok(
        "PATCH",
        &format!("/groups/{all}/members"),
        &json!({ "add": ["own@far.test"] }),
    );
    ldap.replace_entries(&entries(&["law"]));
    assert_eq!(sync(&server), [""; 0]);
    assert_eq!(members(), json!([ann, bob, "law@far.test", "own@far.test"]));
    assert_eq!(json(&server, &["sync", "run"])["last_run"]["changes"], 0);
}

#[test]
fn shared_mailboxes_of_exchange_receive_mail() {
    require!(needs::program("slapd"));
    let disabled = |kind: u64| format!("userAccountControl: 514\nmsExchRecipientTypeDetails: {kind}\n");
    let contact = format!("dn: cn=Tax,{BASE}\nobjectClass: contact\ncn: Tax\nmail: {}\n\n", address("tax"));
    let members = format!("member: {}\nmember: cn=Tax,{BASE}\nmsExchHideFromAddressLists: TRUE\n", dn(2));
    let ldap = OpenLdap::with_entries(
        &[
            user(1, "ann", "telephoneNumber: 100\nmobile: 101\ntitle: Cook\ndepartment: Sales\n"),
            user(2, "info", &disabled(4)),
            user(3, "room", &disabled(16)),
            user(4, "van", &disabled(32).replace("514", "512")),
            user(5, "former", &disabled(1)),
            contact,
            mail_group(1, "all", &members),
        ]
        .concat(),
    );
    let server = start(&ldap, &[], "");
    let preview = server.cli(&["sync", "run", "--dry-run"]).stdout;
    assert_eq!(sync(&server), [""; 0]);
    for local in ["info", "room", "van"] {
        mail::deliver(&server, local, "booking");
        let shown = account(&server, local);
        assert_eq!([&shown["shared"], &shown["enabled"]], [true, true], "{local}");
        assert_eq!(shown["room"], local != "info");
        assert!(!accepts(&server, local, PASSWORD), "{local}");
    }
    assert_eq!(state(&server)["groups"][address("all")]["members"], addresses(&["ann", "info"]));
    assert_eq!(state(&server)["groups"][address("all")]["hidden"], true);
    let ann = account(&server, "ann");
    assert_eq!(
        [&ann["phone"], &ann["mobile"], &ann["title"], &ann["department"]],
        ["100", "101", "Cook", "Sales"]
    );
    assert_eq!(json(&server, &["sync", "run"])["last_run"]["changes"], 0);
    for shown in [preview, server.cli(&["sync", "status"]).stdout] {
        for text in [address("former"), address("tax"), "no users of this source: 1".to_owned()] {
            assert!(shown.contains(&text), "{text}: {shown}");
        }
    }
}
