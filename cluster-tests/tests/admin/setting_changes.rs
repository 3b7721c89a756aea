//! `set` edits lists, shows previews and takes many accounts, and `group add` takes all settings.

use std::{fs, thread};

use serde_json::{Value, json};
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::programs::run;
use sterna_cluster_tests::server::{DOMAIN, TestServer, address};

use crate::support::incoming::json;
use crate::support::second_factor::add_second_factor;

#[test]
fn settings_change_as_typed() {
    let server = TestServer::start(&["ann", "bob", "cem"]);
    let token = ApiCaller::token(&server);
    lists_are_edited(&server, &token);
    previews_change_nothing(&server, &token);
    many_accounts_are_changed(&server, &token);
    group_has_its_settings_at_once(&server, &token);
}

fn refusal(server: &TestServer, arguments: &[&str]) -> String {
    run(&mut server.command(arguments)).failed().stderr
}

fn lists_are_edited(server: &TestServer, token: &ApiCaller) {
    let set = |flags: &[&str]| server.cli(&[&["domain", "set", DOMAIN], flags].concat());
    let stored = |name: &str| token.get(&format!("/domains/{DOMAIN}"))[name].clone();
    set(&["--rule", "junk header first"]);
    let replaced = set(&["--rule", "junk header second"]).stderr;
    assert!(replaced.contains("removed from rules: junk header first"), "{replaced}");

    let rules: Vec<String> = (0..6).map(|number| format!("junk header r{number}")).collect();
    let mut commands: Vec<_> =
        rules.iter().map(|rule| server.command(&["domain", "set", DOMAIN, "--add-rule", rule])).collect();
    thread::scope(|scope| {
        for command in &mut commands {
            scope.spawn(move || drop(run(command).succeeded()));
        }
    });
    set(&["--delete-rule", "junk header second"]);
    let mut found: Vec<String> = serde_json::from_value(stored("rules")).expect("texts");
    found.sort();
    assert_eq!(found, rules, "no concurrent addition is lost");

    set(&["--login-networks", "127.0.0.0/8"]);
    set(&["--add-login-networks", "192.0.2.7", "--add-age-limit", "Lists/*=90"]);
    set(&["--delete-login-networks", "192.0.2.7/32"]);
    assert_eq!(stored("login_networks"), json!(["127.0.0.0/8"]));
    assert_eq!(stored("age_limits"), json!(["Lists/*=90"]));
    let last = refusal(server, &["domain", "set", DOMAIN, "--delete-login-networks", "127.0.0.0/8"]);
    assert!(last.contains("--no-login-networks"), "{last}");
}

fn previews_change_nothing(server: &TestServer, token: &ApiCaller) {
    let ann = address("ann");
    add_second_factor(token, "bob", &Value::Null);
    let stored = || [format!("/domains/{DOMAIN}"), format!("/accounts/{ann}")].map(|path| token.get(&path));
    let before = stored();
    let domain = ["domain", "set", DOMAIN, "--dry-run", "--require-second-factor", "--quarantine-days", "14"];
    let expected = json!({
        "dry_run": true,
        "changes": { "needs_second_factor": { "old": false, "new": true } },
        "without_second_factor": [&ann, address("cem")],
    });
    assert_eq!(json(server, &domain), expected);
    let text = server.cli(&domain).stdout;
    assert!(text.contains("needs_second_factor: no -> yes") && text.contains(&ann), "{text}");
    let text = server.cli(&["account", "set", &ann, "--shared", "--dry-run"]).stdout;
    assert!(text.contains("shared: no -> yes") && text.contains("has_password: yes -> no"), "{text}");
    let file = tempfile::NamedTempFile::new().expect("a file");
    fs::write(&file, address("dan")).expect("written");
    let recipients = format!("--recipients={}", file.path().display());
    assert!(
        refusal(server, &["domain", "set", DOMAIN, &recipients, "--trash-days=3"]).contains("does not relay")
    );
    for wrong in [
        ["domain", "set", DOMAIN, &recipients],
        ["domain", "set", DOMAIN, "--any-recipient"],
        ["domain", "set", DOMAIN, "--trash-days=0"],
        ["account", "set", &ann, "--room"],
        ["account", "set", &ann, "--on-old-server"],
    ] {
        assert_eq!(refusal(server, &[&wrong[..], &["--dry-run"]].concat()), refusal(server, &wrong));
    }
    assert_eq!(stored(), before);
    let audit = token.get("/audit").to_string();
    assert!(!audit.contains("dry_run"), "{audit}");

    for list in [&["account", "list"][..], &["account", "list", "--sort", "address"]] {
        let last_cells = || -> Vec<String> {
            let table = server.cli(list).stdout;
            table
                .lines()
                .filter_map(|line| line.rsplit("  ").next())
                .map(|cell| cell.trim().to_owned())
                .collect()
        };
        let cells = wait_for("the index", || Some(last_cells()).filter(|cells| cells.len() == 4));
        assert_eq!(cells, ["SECOND FACTOR", "no", "yes", "no"]);
    }
}

fn many_accounts_are_changed(server: &TestServer, token: &ApiCaller) {
    let [ann, bob, cem, nobody] = ["ann", "bob", "cem", "nobody"].map(address);
    let of_all = |path: &str, name: &str| {
        json!([&ann, &bob, &cem].map(|one| token.get(&format!("/accounts/{one}{path}"))[name].clone()))
    };
    server.cli(&["account", "set", &ann, &bob, "--department", "Sales"]);
    assert_eq!(of_all("", "department"), json!(["Sales", "Sales", ""]));

    let file = tempfile::NamedTempFile::new().expect("a file");
    fs::write(&file, format!("address\n{bob}\n{nobody}\n{cem}\n")).expect("written");
    let file = file.path().to_str().expect("UTF-8");
    let partly =
        run(&mut server.command(&["account", "set", "--file", file, "--title", "Clerk", "--json"])).failed();
    assert!(partly.stderr.contains(&nobody) && partly.stderr.contains("1 of 3"), "{}", partly.stderr);
    let results: Value = serde_json::from_str(&partly.stdout).expect("one document");
    assert_eq!((&results[1]["error"]["kind"], &results[2]["title"]), (&json!("not_found"), &json!("Clerk")));
    assert_eq!(of_all("", "title"), json!(["", "Clerk", "Clerk"]));

    server.cli(&["account", "hold", &ann, &cem, "--reason", "case 4"]);
    assert_eq!(of_all("/hold", "held"), json!([true, false, true]));
    assert_eq!(server.cli(&["account", "hold", &ann, &bob]).stdout.matches("case 4").count(), 1);
    server.cli(&["account", "hold", &ann, &cem, "--release", "--yes"]);
    assert_eq!(of_all("/hold", "held"), json!([false, false, false]));
}

fn group_has_its_settings_at_once(server: &TestServer, token: &ApiCaller) {
    let [team, ann, bob] = ["team", "ann", "bob"].map(address);
    let add = ["group", "add", &team, "--owner", &ann, "--senders", "named", "--named-sender", &bob];
    assert!(refusal(server, &[&add[..], &["--name", "a\tb"]].concat()).contains("control characters"));
    assert!(refusal(server, &[&add[..], &["--member", &team]].concat()).contains("member of itself"));
    assert_eq!(token.call("GET", &format!("/groups/{team}"), &Value::Null).0, 404);
    assert!(refusal(server, &add[..3]).contains("--owner"));
    // The reply is that of the request which has created the group.
    let made = json(server, &[&add[..], &["--name", "Team", "--send-as", "owners", "--hidden"]].concat());
    let settings = ["senders", "named_senders", "name", "send_as", "hidden"];
    let expected = json!(["named", [&bob], "Team", "owners", true]);
    assert_eq!(json!(settings.map(|name| &made[name])), expected);
    server.cli(&["group", "set", &team, "--add-owner", &bob]);
    let stored = token.get(&format!("/groups/{team}"));
    assert_eq!(json!(settings.map(|name| &stored[name])), expected);
    assert_eq!(stored["owners"], json!([ann, bob]));
}
