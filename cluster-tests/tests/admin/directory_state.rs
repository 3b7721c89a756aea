//! `sterna apply`: makes the directory of domains and accounts match files under version control.

use std::fs;

use serde_json::Value;
use sterna_cluster_tests::programs::run;
use sterna_cluster_tests::server::{TestServer, address};

const FILE: &str = r#"
[settings]
postmaster = "ann@example.test"

[domains."example.test"]
contact = "ann@example.test"
trash_days = 7
personal_aliases = 3
login_networks = ["192.0.2.0/24"]

[domains."relayed.test"]
relay_to = "192.0.2.1:25"
recipients = ["cid@relayed.test"]

[domain_aliases]
"other.test" = "example.test"

[accounts."ann@example.test"]
name = "Ann Müller"
quota_octets = "5GB"
phone = "+1 555 0100"
title = "Cook"
login_networks = ["127.0.0.1"]
role = { domains = ["example.test"], mail_access = false }

[accounts."support@example.test"]
shared = true
room = true
hidden = true

[aliases]
"info@example.test" = ["ann@example.test", "support@example.test"]

[groups."team@example.test"]
list = true
hidden = true
owners = ["ann@example.test"]
members = ["ann@example.test", "dora@elsewhere.test"]
"#;

#[test]
fn directory_follows_its_file() {
    let server = TestServer::start(&["bob"]);
    server.cli(&["alias", "add", &address("old"), &address("bob")]);
    let file = server.data().join("directory.toml");
    let apply = |text: &str, options: &[&str]| -> Value {
        fs::write(&file, text).expect("written");
        let arguments = ["--json", "apply", "-f", file.to_str().expect("a path")];
        let shown = server.cli(&[&arguments[..], options].concat()).stdout;
        serde_json::from_str(&shown).expect("JSON")
    };
    let count = |changes: &Value| changes["changes"].as_array().expect("a list").len();
    let planned = apply(FILE, &["--dry-run"]);
    assert_eq!((count(&planned), &planned["failed"]), (8, &0.into()), "{planned}");
    let applied = apply(FILE, &[]);
    assert_eq!((&applied["changes"], &applied["failed"]), (&planned["changes"], &0.into()));
    assert_eq!(count(&apply(FILE, &[])), 0, "a second apply must change nothing");

    let exported = server.cli(&["export", "--directory"]).stdout;
    assert!(exported.contains("Ann Müller") && exported.contains("dora@elsewhere.test"), "{exported}");
    assert!(exported.contains("192.0.2.0/24") && exported.contains("127.0.0.1/32"), "{exported}");
    assert_eq!(count(&apply(&exported, &["--prune", "--prune-accounts"])), 0, "{exported}");

    // The account `bob` and the alias `old` are not in the file. `--prune` deletes only the alias.
    let shorter = FILE.replace(", \"dora@elsewhere.test\"", "").replace("trash_days = 7\n", "");
    let changed = apply(&shorter, &["--prune"]);
    let names: Vec<&str> = changed["changes"]
        .as_array()
        .expect("a list")
        .iter()
        .map(|step| step["name"].as_str().expect("text"))
        .collect();
    assert_eq!(names, [&address("old"), "example.test", "team@example.test"], "{changed}");
    server.cli(&["account", "show", &address("bob")]);
    assert_eq!(count(&apply(&shorter, &["--prune", "--prune-accounts"])), 1);
    run(&mut server.command(&["account", "show", &address("bob")])).failed();
}

#[test]
fn kept_suspension_ends_only_by_stated_value() {
    let server = TestServer::start(&["ann"]);
    let file = server.data().join("directory.toml");
    let resumed = |ann: &str, options: &[&str]| -> Vec<String> {
        let text =
            format!("[domains.\"other.test\"]\n[accounts.\"ann@example.test\"]\nname = \"Ann\"\n{ann}");
        fs::write(&file, text).expect("written");
        let arguments = ["--json", "apply", "-f", file.to_str().expect("a path")];
        let shown = server.cli(&[&arguments[..], options].concat()).stdout;
        let shown: Value = serde_json::from_str(&shown).expect("JSON");
        let steps = shown["changes"].as_array().expect("a list").iter();
        let resuming = steps.filter(|step| step["fields"]["enabled"]["new"] == true);
        resuming.map(|step| step["name"].as_str().expect("text").to_owned()).collect()
    };
    server.cli(&["domain", "add", "other.test"]);
    server.cli(&["domain", "set", "other.test", "--disable"]);
    server.cli(&["account", "set", &address("ann"), "--disable"]);
    assert_eq!(resumed("", &["--keep-suspended"]), Vec::<String>::new());
    assert_eq!(resumed("", &["--dry-run"]), ["other.test", "ann@example.test"]);
    assert_eq!(resumed("enabled = true", &["--keep-suspended"]), ["ann@example.test"]);
}
