//! `sterna apply`: makes the directory of domains and accounts match files under version control.

use std::fs;

use serde_json::{Value, json};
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
    // The domain exists, so its first run needs `--force` for settings that touch mail.
    let planned = apply(FILE, &["--force", "--dry-run"]);
    assert_eq!((count(&planned), &planned["failed"]), (8, &0.into()), "{planned}");
    let applied = apply(FILE, &["--force"]);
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

/// A server, and the files that are applied to it.
struct Site {
    server: TestServer,
}

impl Site {
    /// Runs a command whose arguments have no spaces. `NAME@` expands to an address in the server's domain.
    fn cli(&self, line: &str) {
        let line = format!("{line} ").replace("@ ", "@example.test ");
        self.server.cli(&line.split_whitespace().collect::<Vec<_>>());
    }

    /// Applies `text` as the file of this name. Returns the JSON, which is null after a refusal, and the warnings.
    fn try_apply(&self, name: &str, text: &str, options: &[&str]) -> (Value, String) {
        let file = self.server.data().join(name);
        fs::write(&file, text.replace("@\"", "@example.test\"")).expect("written");
        let arguments = ["--json", "apply", "-f", file.to_str().expect("a path")];
        let told = run(&mut self.server.command(&[&arguments[..], options].concat()));
        (serde_json::from_str(&told.stdout).unwrap_or_default(), told.stderr)
    }

    /// Applies `text`, and compares the changes and the drift with lines such as `change ann@ name title`.
    #[track_caller]
    fn expect(&self, text: &str, options: &[&str], changes: &[&str], drift: &[&str]) {
        let (shown, warnings) = self.try_apply("directory.toml", text, options);
        assert_eq!(shown["failed"], 0, "{shown} {warnings}");
        assert_eq!(lines(&shown["changes"]), changes, "{shown}");
        assert_eq!(lines(&shown["drift"]), drift, "{shown}");
    }

    /// Returns an entry of the export.
    fn entry(&self, table: &str, name: &str) -> Value {
        let exported = self.server.cli(&["export", "--directory", "--json"]).stdout;
        serde_json::from_str::<Value>(&exported).expect("JSON")[table][name].take()
    }
}

fn lines(steps: &Value) -> Vec<String> {
    let line = |step: &Value| {
        let mut fields: Vec<&str> =
            step["fields"].as_object().expect("fields").keys().map(String::as_str).collect();
        fields.sort_unstable();
        let head = ["action", "name"].map(|part| step[part].as_str().expect("text"));
        [&head[..], &fields].concat().join(" ").replace("@example.test", "@")
    };
    steps.as_array().into_iter().flatten().map(line).collect()
}

#[test]
fn apply_changes_only_what_its_file_changed() {
    let site = Site { server: TestServer::start(&["ann", "bob", "cid"]) };
    first_run_replaces_nothing(&site);
    changes_on_server_stay(&site);
    lists_change_by_element(&site);
    files_share_an_entry(&site);
    failed_changes_are_repeated(&site);
}

fn first_run_replaces_nothing(site: &Site) {
    site.cli("account set cid@ --name Cid --disable --hidden");
    let file = r#"accounts."cid@" = { name = "C", enabled = true, title = "Cook", role.server = true, forward = ["ann@"] }"#;
    let drift = ["change cid@ enabled forward name role.server"];
    site.expect(file, &[], &["change cid@ title"], &drift);
    site.expect(file, &["--keep-suspended"], &[], &drift);
    site.expect(file, &["--force", "--dry-run"], &["change cid@ enabled forward hidden name role"], &[]);

    // What gives access is drift even if no file has ever stated it.
    site.cli("account role bob@ --domains example.test");
    site.cli("account set bob@ --forward ann@ --title Cook");
    site.expect(r#"accounts."bob@" = {}"#, &[], &[], &["change bob@ forward role.domains"]);
}

fn changes_on_server_stay(site: &Site) {
    let file = |ann: &str| format!("domains.\"own.test\" = {{}}\naccounts.\"ann@\" = {{ {ann} }}");
    let first = file(r#"name = "Ann", title = "Cook", phone = "1""#);
    site.expect(&first, &[], &["create own.test", "change ann@ name phone title"], &[]);
    site.cli("account set ann@ --disable --name Anna --phone 2");
    site.cli("domain set own.test --disable --no-external-forwarding");
    site.expect(&first, &[], &[], &["change ann@ name phone"]);
    let told = site.server.cli(&[
        "apply",
        "-f",
        site.server.data().join("directory.toml").to_str().expect("a path"),
    ]);
    assert!(
        told.stdout.contains("Drift") && told.stdout.contains(r#"name: "Anna" -> "Ann""#),
        "{}",
        told.stdout
    );

    // The file has set the title, but not the present telephone number. A dry run records nothing.
    let second = file(r#"name = "Annie""#);
    site.expect(&second, &["--dry-run"], &["change ann@ name title"], &[]);
    site.expect(&second, &[], &["change ann@ name title"], &[]);
    let ann = site.entry("accounts", &address("ann"));
    assert_eq!(
        json!([ann["name"], ann["title"], ann["phone"], ann["enabled"]]),
        json!(["Annie", "", "2", false])
    );

    let resuming = file(r#"name = "Annie", enabled = true"#);
    site.expect(&resuming, &[], &["change ann@ enabled"], &[]);
    site.cli("account set ann@ --disable");
    site.expect(&resuming, &[], &[], &["change ann@ enabled"]);
    site.expect(&second, &[], &[], &[]);
    site.expect(
        &second,
        &["--force"],
        &["change own.test enabled external_forwarding", "change ann@ enabled phone"],
        &[],
    );
}

fn lists_change_by_element(site: &Site) {
    let file = |domains: &str, members: &str| {
        format!(
            r#"accounts."dan@".role = {{ domains = [{domains}], mail_access = true }}
            groups."team@" = {{ owners = ["ann@"], members = [{members}] }}"#
        )
    };
    let first = file(r#""own.test""#, r#""ann@", "Bob@""#);
    site.expect(&first, &[], &["create dan@ role", "create team@ members owners"], &[]);
    site.cli("group delete-member team@ bob@");
    site.cli("group add-member team@ cid@");
    site.cli("account role dan@ --none");
    let second = file(r#""own.test", "example.test""#, r#""bob@", "dan@""#);
    let drift = ["change dan@ role.domains role.mail_access", "change team@ members"];
    site.expect(&second, &[], &["change dan@ role", "change team@ members"], &drift);
    assert_eq!(site.entry("groups", &address("team"))["members"], json!([address("cid"), address("dan")]));
    let role = json!({ "server": false, "domains": ["example.test"], "mail_access": false });
    assert_eq!(site.entry("accounts", &address("dan"))["role"], role);
    site.expect(r#"accounts."dan@" = {}"#, &[], &["change dan@ role"], &[]);
    let limited = r#"accounts."dan@".role.limited = { roles = ["legal", "auditor"], server = true }"#;
    site.expect(limited, &[], &["change dan@ role"], &[]);
    site.expect(limited, &[], &[], &[]);
    let exported = json!({ "roles": ["auditor", "legal"], "server": true, "domains": [] });
    assert_eq!(site.entry("accounts", &address("dan"))["role"]["limited"], exported);
    site.expect(r#"accounts."dan@" = {}"#, &[], &["change dan@ role"], &[]);

    // More fingerprints than one request or page has.
    let many: Vec<String> = (0..1100).map(|number| format!("user{number}@relay.test")).collect();
    let relay = |all: &[String]| {
        format!("[domains.\"relay.test\"]\nrelay_to = \"127.0.0.1:1\"\nrecipients = {all:?}")
    };
    site.expect(&relay(&many), &[], &["create relay.test recipients relay_to"], &[]);
    site.expect(&relay(&many[..1]), &[], &["change relay.test recipients"], &[]);
    assert_eq!(site.entry("domains", "relay.test")["recipients"], json!(many[..1]));
}

fn files_share_an_entry(site: &Site) {
    let other = |text: &str| lines(&site.try_apply("security.toml", text, &[]).0["changes"]);
    let strict = r#"domains."own.test" = { needs_second_factor = true, footer = "own" }"#;
    assert_eq!(other(strict), ["change own.test footer needs_second_factor"]);
    site.expect(r#"domains."own.test" = {}"#, &[], &[], &["change own.test footer needs_second_factor"]);
    assert_eq!(other(r#"domains."own.test".footer = "Own""#), ["change own.test footer needs_second_factor"]);
}

fn failed_changes_are_repeated(site: &Site) {
    // The account is created and named. Then its role is refused, because the domain is missing.
    let file = r#"accounts."eva@" = { name = "Eva", role.domains = ["later.test"] }"#;
    assert_eq!(site.try_apply("directory.toml", file, &[]).0["failed"], 1);
    site.cli("account set eva@ --name Eve");
    site.cli("domain add later.test");
    site.expect(file, &[], &["change eva@ role"], &["change eva@ name"]);
}

#[test]
fn apply_revives_no_account() {
    let site = Site { server: TestServer::start(&["old"]) };
    let domain = "domains.\"example.test\" = {}\n";
    let accounts = |names: &[&str]| {
        names.iter().map(|name| format!("accounts.\"{name}@\" = {{}}\n")).collect::<String>()
    };
    let rest = r#"aliases."info@" = ["far@far.test"]
        domains."gone.test" = {}
        accounts."boss@gone.test".role.domains = ["gone.test"]"#;
    let file = format!("{domain}{}{rest}", accounts(&["ann", "bob", "cid", "old"]));
    // This account was never applied.
    site.cli("account delete old@ --yes");
    let (shown, warnings) = site.try_apply("directory.toml", &file, &[]);
    assert!(lines(&shown["drift"]) == ["create old@"] && shown["failed"] == 0, "{shown}");
    assert!(warnings.contains("old@example.test was deleted or renamed"), "{warnings}");
    for line in [
        "account delete ann@ --yes",
        "account delete bob@ --yes",
        "account purge bob@ --yes",
        "account purge old@ --yes",
        "account rename cid@ cindy@",
        "alias delete info@",
        "domain delete gone.test --with-accounts --yes",
        "domain purge gone.test --yes",
    ] {
        site.cli(line);
    }
    let gone = ["create ann@", "create bob@", "create boss@gone.test", "create cid@", "create old@"];
    // The alias at the old address of the renamed account is not pruned.
    site.expect(&file, &["--prune"], &[], &[&["create gone.test"], &gone[..], &["create info@"]].concat());
    site.expect(&file, &["--force"], &["create gone.test", "create info@ targets"], &gone);
    site.cli("alias delete cid@");
    site.expect(&file, &["--force"], &[], &gone);
    let (_, refusal) = site.try_apply("directory.toml", &file, &["--prune", "--prune-accounts"]);
    assert!(refusal.contains("might delete it under its new address"), "{refusal}");
    site.cli("account show cindy@");

    // A deleted account's address was given to another one, which was renamed.
    site.cli("account add ann@ --generate");
    site.cli("account rename ann@ anna@");
    let only_ann = format!("{domain}{}", accounts(&["ann"]));
    let (_, refusal) = site.try_apply("directory.toml", &only_ann, &["--prune", "--prune-accounts"]);
    assert!(refusal.contains("might delete it under its new address"), "{refusal}");
    site.cli("alias delete ann@");
    site.cli("account delete anna@ --yes");

    // Entries that are removed and added again: a pruned alias returns, a pruned account does not.
    let file = format!("{domain}{}aliases.\"info@\" = [\"far@far.test\"]", accounts(&["cindy"]));
    site.expect(&file, &[], &[], &[]);
    site.expect(domain, &["--prune", "--prune-accounts"], &["delete info@", "delete cindy@"], &[]);
    site.cli("account purge cindy@ --yes");
    site.expect(&file, &[], &["create info@ targets"], &["create cindy@"]);
    site.cli("account add cindy@ --generate");
    site.expect(&file, &[], &[], &[]);
}

#[test]
fn apply_records_nothing_for_deleted_domain() {
    let site = Site { server: TestServer::start(&[]) };
    for line in [
        "domain add gone.test",
        "account add boss@gone.test --generate",
        "domain delete gone.test --with-accounts",
    ] {
        site.server.cli(&Vec::from_iter(line.split(' ')));
    }
    let file = r#"accounts."boss@gone.test".role.domains = ["gone.test"]"#;
    let (_, refusal) = site.try_apply("directory.toml", file, &[]);
    site.cli("domain undelete gone.test");
    // This is the first run for an existing account, which grants no role.
    let (shown, _) = site.try_apply("directory.toml", file, &[]);
    assert_eq!(shown["changes"], json!([]));
    assert!(refusal.contains("gone.test is deleted"), "{refusal}");
}

#[test]
fn unapplied_export_revives_no_account() {
    let site = Site { server: TestServer::start(&["ann", "bob", "cid"]) };
    let export = site.server.cli(&["export", "--directory"]).stdout;
    for line in [
        "account rename bob@ rob@",
        "alias delete bob@",
        "account delete cid@ --yes",
        "account purge cid@ --yes",
    ] {
        site.cli(line);
    }
    let (shown, refusal) = site.try_apply("directory.toml", &export, &["--prune", "--prune-accounts"]);
    assert!(refusal.contains("might delete it under its new address"), "{shown} {refusal}");
    site.cli("account show rob@");
    site.expect(&export, &["--force"], &[], &["create bob@", "create cid@"]);

    // Another installation gets all accounts, even if it has a domain of that name.
    let other = Site { server: TestServer::start(&[]) };
    let (shown, warnings) = other.try_apply("directory.toml", &export, &[]);
    assert_eq!(shown["failed"], 0, "{shown} {warnings}");
    for name in ["ann", "bob", "cid"] {
        other.cli(&format!("account show {name}@"));
    }
}

#[test]
fn refused_change_gets_no_advice_to_retry() {
    let server = TestServer::start(&["ann"]);
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("directory.toml");
    fs::write(&file, "[accounts.\"ann@example.test\"]\nroom = true\n").expect("written");
    let error = run(server.command(&["apply", "--force"]).arg("-f").arg(&file)).failed().stderr;
    assert!(error.contains("the server refuses them") && !error.contains("same command again"), "{error}");
}
