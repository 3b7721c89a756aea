//! The import of an export, above all `sterna import settings`. The tests of fates compare all that it copies.

use std::fs;

use serde_json::{Value, json};
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::programs::run;
use sterna_cluster_tests::server::{TestServer, address};

use crate::support::mail;

#[test]
fn shares_are_copied_only_on_request() {
    let server = TestServer::start(&["ann", "bob", "new"]);
    let [ann, bob, new] = ["ann", "bob", "new"].map(address);
    server.cli(&["account", "share", &ann, "--with", &bob]);
    server.cli(&["spam", "block", &ann, "bore.test", "friend.test"]);
    server.cli(&["spam", "allow", &new, "friend.test"]);
    let mut wire = mail::log_in(&server, "ann");
    mail::command(&mut wire, "CREATE Secret");
    mail::command(&mut wire, &format!("DELETEACL Secret {bob}"));
    let folder = tempfile::tempdir().expect("a temporary folder");
    let path = folder.path().to_str().expect("UTF-8");
    server.cli(&["export", &ann, path]);
    let api = ApiCaller::token(&server);
    let shares = || api.get(&format!("/accounts/{new}/shares"))["items"].as_array().expect("a list").len();

    // Without the folder Secret, its mail could be in one that inherits the share.
    let warnings = server.cli(&["import", "settings", &new, path, "--shares"]).stderr;
    assert!(warnings.contains("missing folder Secret") && warnings.contains(&bob), "{warnings}");
    assert_eq!(shares(), 0);
    let senders = api.get(&format!("/accounts/{new}/senders"));
    assert_eq!(senders, json!({ "allowed": ["friend.test"], "blocked": ["bore.test"] }));

    server.cli(&["import", "maildir", &new, path]);
    assert!(server.cli(&["import", "settings", &new, path]).stderr.contains(&bob));
    assert_eq!(shares(), 0);
    server.cli(&["import", "settings", &new, path, "--shares"]);
    assert_eq!(shares(), 1);
    assert!(!mail::command(&mut mail::log_in(&server, "new"), "GETACL Secret").concat().contains(&bob));

    // An edited file passes the usual checks.
    let file = folder.path().join("settings.json");
    let mut settings: Value = serde_json::from_slice(&fs::read(&file).expect("a file")).expect("JSON");
    settings["senders"] = json!({ "allowed": ["no sender"], "blocked": ["LOUD.test"] });
    let identity = |id: &str, email: &str, name: &str| json!({ "id": id, "email": email, "name": name, "text_signature": "", "html_signature": "" });
    let identities =
        [identity("1", &bob, "Bob"), identity("2", &new, "Two\r\nLines"), identity("3", &new, "New")];
    settings["identities"] = json!(identities);
    fs::write(&file, settings.to_string()).expect("written");
    let warnings = server.cli(&["import", "settings", &new, path]).stderr;
    assert_eq!(warnings.matches("the identity").count(), 2, "{warnings}");
    let senders = api.get(&format!("/accounts/{new}/senders"));
    assert_eq!(senders, json!({ "allowed": ["friend.test"], "blocked": ["bore.test", "loud.test"] }));
}

#[test]
fn standard_folder_stays_unsubscribed_after_import() {
    let server = TestServer::start(&["ann", "new"]);
    let [ann, new] = ["ann", "new"].map(address);
    mail::command(&mut mail::log_in(&server, "ann"), "UNSUBSCRIBE Junk");
    let folder = tempfile::tempdir().expect("a temporary folder");
    let path = folder.path().to_str().expect("UTF-8");
    server.cli(&["export", &ann, path]);
    server.cli(&["import", "maildir", &new, path]);
    server.cli(&["import", "settings", &new, path]);
    let subscribed = mail::command(&mut mail::log_in(&server, "new"), "LSUB \"\" *").concat();
    assert!(subscribed.contains("Trash") && !subscribed.contains("Junk"), "{subscribed}");
}

#[test]
fn only_an_export_may_lack_calendars() {
    let server = TestServer::start(&["ann", "new"]);
    let [ann, new] = ["ann", "new"].map(address);
    let folder = tempfile::tempdir().expect("a temporary folder");
    let path = folder.path().to_str().expect("UTF-8");
    let import = || run(&mut server.command(&["import", "calendars", &new, path]));
    import().failed();
    // Other programs have files of this name too.
    fs::write(folder.path().join("settings.json"), "{}").expect("written");
    import().failed();

    server.cli(&["export", &ann, path]);
    let warnings = import().succeeded().stderr;
    assert!(warnings.contains("is an export without calendars"), "{warnings}");
}
