//! What was taken away since a backup does not return with `sterna backup restore --account` (invariant I13).

use std::fs;

use serde_json::{Value, json};
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::line_client::LineClient;
use sterna_cluster_tests::programs::{run, run_with};
use sterna_cluster_tests::server::{DOMAIN, Options, PASSWORD, Service, TestServer, address};
use tempfile::TempDir;

use crate::support::incoming::{json, send};
use crate::support::mail;
use crate::support::many_accounts::QUICK_LOGINS;
use crate::support::spam::{OFFERS, OFFICE, fill_enough};

const NEW_PASSWORD: &str = "a newer and longer password";
const IMPORTED_PASSWORD: &str = "correct horse";
const IMPORTED_HASH: &str = "{SSHA}gVo0yCOuyMbdYUdEQLBgnpwPTl2nALep";

fn start(accounts: &[&str]) -> (TestServer, TempDir) {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let settings = format!(
        "{QUICK_LOGINS}[scim]\nmax_suspensions_percent = 100\n\
         [backup]\nstore = \"folder\"\nfolder = {:?}\ninterval_seconds = 0\n",
        folder.path().join("backups")
    );
    (TestServer::start_with(accounts, &Options { settings, ..Options::default() }), folder)
}

pub(crate) fn logs_in(server: &TestServer, account: &str, password: &str) -> bool {
    let mut wire = LineClient::connect_tls(server.port(Service::Imaps), server.authority());
    wire.expect("* OK");
    wire.send_line(&format!("t LOGIN {} \"{password}\"", address(account)));
    wire.expect_after("t ").pop().expect("a tagged line").starts_with("t OK")
}

/// Deletes an account, and purges it if its name begins with `purged`.
fn delete(server: &TestServer, account: &str) {
    server.cli(&["account", "delete", &address(account), "--yes"]);
    if account.starts_with("purged") {
        server.cli(&["account", "purge", &address(account), "--yes"]);
    }
}

fn restore(server: &TestServer, account: &str) -> Value {
    json(server, &["backup", "restore", "--skip-erasures", "--account", &address(account)])
}

/// Sends a SCIM request that must succeed.
pub(crate) fn scim(server: &TestServer, method: &str, path: &str, body: &Value) -> Value {
    let token = ApiCaller::token(server).credentials;
    let body = body.to_string();
    let mut wire = LineClient::connect(server.port(Service::Http));
    let request = format!(
        "{method} /scim/v2/{DOMAIN}{path} HTTP/1.0\r\nHost: localhost\r\n{token}\
         Content-Type: application/scim+json\r\nContent-Length: {}\r\n\r\n{body}",
        body.len()
    );
    wire.send(request.as_bytes());
    let answer = wire.until_closed();
    assert!(answer.split(' ').nth(1).is_some_and(|status| status.starts_with('2')), "{answer}");
    serde_json::from_str(&answer[answer.find('{').expect("a body")..]).expect("JSON")
}

#[test]
fn leaver_is_restored_suspended() {
    let names = ["left-before", "left-after", "purged", "stays"];
    let (server, _folder) = start(&names);
    let [before, after, purged, stays] = names.map(|name| {
        let user =
            json!({ "schemas": ["urn:ietf:params:scim:schemas:core:2.0:User"], "userName": address(name) });
        format!("/Users/{}", scim(&server, "POST", "/Users", &user)["id"].as_str().expect("an id"))
    });
    let leave = |user: &str| {
        let patch = json!({
            "schemas": ["urn:ietf:params:scim:api:messages:2.0:PatchOp"],
            "Operations": [{ "op": "replace", "path": "active", "value": false }],
        });
        scim(&server, "PATCH", user, &patch);
    };
    server.cli(&["backup", "run"]);
    leave(&before);
    leave(&purged);
    for name in names {
        delete(&server, name);
    }
    leave(&after);
    for name in names {
        let restored = restore(&server, name);
        assert_eq!(logs_in(&server, name, PASSWORD), name == "stays", "{name}");
        assert_eq!(restored["account_suspended"], name != "stays", "{name}");
    }

    // The restored account follows the provider, also after the deleted one is gone.
    server.cli(&["account", "purge", &address("stays"), "--yes"]);
    leave(&stays);
    assert!(!logs_in(&server, "stays", PASSWORD));
}

#[test]
fn restored_account_regains_nothing_it_lost() {
    let changed = ["closed", "purged"];
    let (server, folder) = start(&["closed", "purged", "purged-twice", "purged-same", "bob"]);
    let script = folder.path().join("script");
    fs::write(&script, format!("redirect \"{}\";\nkeep;\n", address("bob"))).expect("written");
    for name in ["closed", "purged", "purged-same"] {
        let own = address(name);
        server.cli(&["account", "set", &own, "--forward", &address("bob"), "--keep-copy"]);
        server.cli(&["sieve", "put", &own, "main", script.to_str().expect("a path"), "--activate"]);
        server.cli(&["alias", "add", &address(&format!("sales-{name}")), &own]);
    }
    server.cli(&["account", "role", &address("purged-same"), "--domains", DOMAIN, "--mail-access"]);
    server.cli(&["account", "app-password", &address("purged-same"), "--add", "old-phone"]);
    server.cli(&["account", "token", &address("purged-same"), "--add", "old-token"]);
    server.cli(&["account", "share", &address("purged-same"), "--with", &address("bob")]);
    server.cli(&["backup", "run"]);
    let api = ApiCaller::token(&server);
    let shown = |name: &str, part: &str| api.get(&format!("/accounts/{}{part}", address(name)));
    let has_alias = |name: &str| {
        run(&mut server.command(&["alias", "show", &address(&format!("sales-{name}"))])).status.success()
    };

    for name in changed {
        let own = address(name);
        let mut change = server.command(&["account", "password", &own, "--password-stdin"]);
        run_with(&mut change, format!("{NEW_PASSWORD}\n").as_bytes()).succeeded();
        server.cli(&["account", "set", &own, "--no-forward"]);
        server.cli(&["sieve", "activate", &own]);
        server.cli(&["alias", "delete", &address(&format!("sales-{name}"))]);
        delete(&server, name);
        let restored = restore(&server, name);
        assert!(!logs_in(&server, name, PASSWORD), "{name}");
        assert_eq!(logs_in(&server, name, NEW_PASSWORD), name == "closed");
        assert_eq!(restored["password_removed"], name == "purged");
        assert_eq!(restored["script_inactive"], true);
        assert_eq!(shown(name, "")["forward"], json!([]));
        assert!(!has_alias(name), "{name}");
        mail::deliver(&server, name, "for this account alone");
    }
    mail::wait_for_empty_queue(&server);
    assert_eq!(mail::count(&server, "bob"), 0);

    // What a restored account loses counts for the next restore from the same backup.
    delete(&server, "purged-twice");
    restore(&server, "purged-twice");
    assert!(logs_in(&server, "purged-twice", PASSWORD));
    server.cli(&["account", "set", &address("purged-twice"), "--disable"]);
    delete(&server, "purged-twice");
    restore(&server, "purged-twice");
    assert!(!logs_in(&server, "purged-twice", PASSWORD));

    // An unchanged account gets everything back, except its credentials and its role.
    delete(&server, "purged-same");
    server.cli(&["alias", "delete", &address("sales-purged-same")]);
    assert_eq!(restore(&server, "purged-same")["script_inactive"], false);
    assert!(logs_in(&server, "purged-same", PASSWORD) && has_alias("purged-same"));
    assert_eq!(shown("purged-same", "")["forward"], json!([address("bob")]));
    for (command, grant) in [("app-password", "old-phone"), ("token", "old-token")] {
        let listed = server.cli(&["account", command, &address("purged-same")]).stdout;
        assert!(!listed.contains(grant), "{listed}");
    }
    assert_eq!(shown("purged-same", "/shares")["items"][0]["with"], address("bob"));
    let session = ApiCaller::log_in(&server, &address("purged-same"));
    assert_ne!(session.call("GET", &format!("/accounts/{}", address("bob")), &Value::Null).0, 200);
}

#[test]
fn restore_returns_only_shares_that_lasted() {
    let (server, _folder) = start(&["closed", "purged", "bob", "cat"]);
    let [bob, cat, team] = ["bob", "cat", "team"].map(address);
    let imap = |name: &str, lines: &[String]| {
        let mut wire = mail::log_in(&server, name);
        lines.iter().flat_map(|line| mail::command(&mut wire, line)).collect::<Vec<_>>().join("\n")
    };
    server.cli(&["group", "add", &team, "--owner", &bob]);
    for name in ["closed", "purged"] {
        let own = address(name);
        server.cli(&["group", "add-member", &team, &own]);
        let folders = ["Kept", "Kept/Later", "Narrowed", "Gone"];
        imap(name, &folders.map(|folder| format!("CREATE {folder}")));
        imap(name, &["Kept", "Narrowed", "Gone"].map(|folder| format!("SETACL {folder} {bob} lrs")));
        imap(name, &["RENAME Sent Gesendet".to_owned()]);
        let theirs = ["kept", "ended", "cleared", "denied"].map(|folder| format!("{name}-{folder}"));
        imap("bob", &theirs.clone().map(|folder| format!("CREATE {folder}")));
        imap("bob", &[0, 1, 2].map(|at| format!("SETACL {} {own} lr", theirs[at])));
        imap("bob", &[format!("SETACL {name}-cleared {cat} lr"), format!("SETACL {name}-denied anyone lr")]);
        server.cli(&["backup", "run"]);

        server.cli(&["group", "delete-member", &team, &own]);
        imap(name, &[format!("DELETEACL Kept/Later {bob}"), format!("SETACL Narrowed {bob} lw")]);
        imap(name, &["DELETE Gone".to_owned()]);
        imap("bob", &[format!("DELETEACL {name}-ended {own}"), format!("SETACL {name}-denied -{own} lr")]);
        delete(&server, name);
        if name == "purged" {
            wait_for("the purge", || {
                server.log().contains("removing the mail of a deleted account").then_some(())
            });
        }
        imap("bob", &[format!("DELETEACL {name}-cleared {cat}")]);
        let left_out = restore(&server, name)["left_out"].to_string();
        for what in [team.as_str(), "Kept/Later of", "Narrowed of", "Gone of", "-ended of", "-cleared of"] {
            assert!(left_out.contains(what), "{what}: {left_out}");
        }

        let shares = ApiCaller::token(&server).get(&format!("/accounts/{own}/shares"));
        let shares = shares["items"].as_array().expect("a list").iter();
        let shares: Vec<Value> = shares.map(|share| json!([share["mailbox"], share["rights"]])).collect();
        assert_eq!(json!(shares), json!([["Kept", "lrs"], ["Narrowed", "l"]]), "{name}");
        assert!(!imap(name, &["GETACL Kept/Later".to_owned()]).contains(&bob), "{name}");
        let listed = imap(name, &["LIST \"\" *".to_owned()]);
        let is_listed = theirs.map(|folder| listed.contains(&folder));
        assert_eq!(is_listed, [true, false, false, false], "{listed}");
        assert_eq!(listed.matches("\\Sent").count(), 1, "{listed}");
    }
    assert_eq!(ApiCaller::token(&server).get(&format!("/groups/{team}/members"))["items"], json!([]));
}

#[test]
fn restored_account_regains_sender_lists_and_model() {
    let (server, _folder) = start(&["purged", "moved", "stays"]);
    let api = ApiCaller::token(&server);
    for name in ["purged", "moved", "stays"] {
        server.cli(&["spam", "allow", &address(name), "kept.test", "gone.test"]);
        server.cli(&["spam", "block", &address(name), "bore.test"]);
    }
    let [purged, stays] = ["purged", "stays"].map(address);
    // The lists of this account stay encrypted with the key of its former domain.
    let moved = "moved@far.test";
    server.cli(&["domain", "add", "far.test"]);
    server.cli(&["account", "rename", &address("moved"), moved]);
    fill_enough(&server, "purged", OFFICE, OFFERS);
    server.cli(&["spam", "learn", &purged]);
    let learning = || api.get(&format!("/accounts/{purged}/spam"));
    let learned = learning();
    assert_eq!(learned["classifying"], true);
    server.cli(&["backup", "run"]);

    for own in [purged.as_str(), moved, stays.as_str()] {
        server.cli(&["spam", "unlist", own, "gone.test"]);
    }
    server.cli(&["spam", "block", moved, "later.test"]);
    server.cli(&["spam", "unlist", &stays, "bore.test"]);
    server.cli(&["account", "delete", moved, "--yes"]);
    delete(&server, "purged");
    wait_for("the purge", || server.log().contains("removing the mail of a deleted account").then_some(()));
    for (own, blocked) in [
        (purged.as_str(), json!(["bore.test"])),
        (moved, json!(["bore.test", "later.test"])),
        (stays.as_str(), json!([])),
    ] {
        server.cli(&["backup", "restore", "--skip-erasures", "--account", own]);
        let lists = api.get(&format!("/accounts/{own}/senders"));
        assert_eq!(lists, json!({ "allowed": ["kept.test"], "blocked": blocked }), "{own}");
    }
    wait_for("the model", || (learning() == learned).then_some(()));
}

#[test]
fn export_and_restore_name_scheduled_mail() {
    let (server, folder) = start(&["ann", "bob"]);
    let ann = address("ann");
    super::recall::schedule(&server, &[&address("bob")], 3600);
    let api = ApiCaller::token(&server);
    let hold = format!("/accounts/{ann}/hold");
    api.ok("PUT", &hold, &json!({ "reason": "a case" }));
    let export = folder.path().join("export");
    let warnings = server.cli(&["export", &ann, export.to_str().expect("UTF-8")]).stderr;
    assert!(warnings.contains("wait in the queue: 1") && warnings.contains("legal hold"), "{warnings}");
    let settings = fs::read_to_string(export.join("settings.json")).expect("a file");
    assert!(!settings.contains("legal hold"), "its user must not learn of it");

    api.ok("DELETE", &hold, &Value::Null);
    server.cli(&["backup", "run"]);
    delete(&server, "ann");
    let left_out = restore(&server, "ann")["left_out"].to_string();
    assert!(left_out.contains("scheduled messages, unless they were sent since: 1"), "{left_out}");
}

#[test]
fn recalled_message_is_not_restored() {
    let (server, _folder) = start(&["ann", "purged"]);
    let [ann, purged] = ["ann", "purged"].map(address);
    let id = send(&server, "it@phish.test", &[&ann, &purged], "Subject: Password\r\n\r\nClick.\r\n");
    mail::wait_for_empty_queue(&server);
    mail::deliver(&server, "purged", "harmless");
    server.cli(&["backup", "run"]);
    // The recall finds no copy in the account that is gone.
    delete(&server, "purged");
    server.cli(&["recall", &id]);
    for more in [&[][..], &["--into", "Restored"]] {
        let restored = json(&server, &[&["backup", "restore", "--account", &ann][..], more].concat());
        assert_eq!([&restored["restored"], &restored["recalled"]], [0, 1], "{more:?}");
    }
    assert_eq!(mail::count(&server, "ann"), 0);
    let restored = restore(&server, "purged");
    assert_eq!([&restored["restored"], &restored["recalled"]], [1, 1]);

    assert_eq!(restore(&server, "purged")["recalled"], 1);
    assert_eq!(mail::count(&server, "purged"), 1);

    // Once the recall is undone, each account has the message once, and it can be recalled again.
    server.cli(&["recall", "--restore", &id]);
    assert_eq!(["ann", "purged"].map(|name| mail::count(&server, name)), [1, 2]);
    let restored = restore(&server, "purged");
    assert_eq!([&restored["restored"], &restored["recalled"]], [0, 0]);
    server.cli(&["recall", &id]);
    assert_eq!(mail::count(&server, "purged"), 1);
}

/// Imports accounts with a hash that their first login replaces.
fn import(server: &TestServer, names: &[&str]) {
    let lines: Vec<_> =
        names.iter().map(|name| format!("{}:{IMPORTED_HASH}::::::\n", address(name))).collect();
    run_with(&mut server.command(&["account", "import", "-"]), lines.concat().as_bytes()).succeeded();
}

#[test]
fn replaced_hash_is_no_changed_password() {
    let (server, _folder) = start(&[]);
    let names = ["closed", "purged", "purged-changed"];
    import(&server, &names);
    server.cli(&["backup", "run"]);
    for name in names {
        assert!(logs_in(&server, name, IMPORTED_PASSWORD), "{name}");
    }
    let mut change = server.command(&["account", "password", &address("purged-changed"), "--password-stdin"]);
    run_with(&mut change, format!("{NEW_PASSWORD}\n").as_bytes()).succeeded();
    // The second round restores accounts that were restored, and whose hashes were replaced again.
    for round in 0..2 {
        for name in names {
            let is_changed = name == "purged-changed";
            delete(&server, name);
            assert_eq!(restore(&server, name)["password_removed"], is_changed, "{name} {round}");
            assert_eq!(logs_in(&server, name, IMPORTED_PASSWORD), !is_changed, "{name} {round}");
        }
    }
}

#[test]
fn replaced_hash_ends_no_session() {
    let (server, _folder) = start(&[]);
    import(&server, &["ann"]);
    let ann = address("ann");
    let made = json(&server, &["account", "temporary-password", &ann]);
    let temporary = made["temporary_password"].as_str().expect("a password");
    let browser = ApiCaller::log_in_with(&server, &ann, temporary);
    let mut program = LineClient::connect_tls(server.port(Service::Imaps), server.authority());
    program.expect("* OK");
    program.send_line(&format!("t LOGIN {ann} \"{temporary}\""));
    program.expect_after("t OK");

    assert!(logs_in(&server, "ann", IMPORTED_PASSWORD));
    wait_for("the new hash", || server.log().contains("password hash replaced").then_some(()));
    assert_eq!(browser.call("GET", "/session", &Value::Null).0, 200);
    program.send_line("u NOOP");
    program.expect("u OK");

    let mut change = server.command(&["account", "password", &ann, "--password-stdin"]);
    run_with(&mut change, format!("{NEW_PASSWORD}\n").as_bytes()).succeeded();
    assert_eq!(browser.call("GET", "/session", &Value::Null).0, 401);
    program.send_line("v NOOP");
    program.expect("* BYE");
}
