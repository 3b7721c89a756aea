//! `sterna config`, and the table `[config]` of `sterna apply`, on one server.

use std::fs;

use serde_json::{Value, json};
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::line_client::LineClient;
use sterna_cluster_tests::programs::{Run, run, run_with};
use sterna_cluster_tests::server::{Options, Service, TestServer};

use super::background_work::write;
use crate::cluster::configuration::size;
use crate::support::incoming::json;
use crate::support::keys::rotate;

/// Returns `outbound.route` with a password that no output may contain.
fn route(password: &str) -> String {
    format!(
        "outbound.route = [{{ domain = \"far.test\", host = \"Relay.far.test\", login = \"us\", \
         password = \"tiger-{password}\" }}]\n"
    )
}

fn config(server: &TestServer, line: &str, input: &str) -> Run {
    let arguments: Vec<&str> = ["config"].into_iter().chain(line.split(' ')).collect();
    let printed = run_with(&mut server.command(&arguments), input.as_bytes());
    assert!(!printed.all().contains("tiger"), "{}", printed.all());
    printed
}

fn stored(server: &TestServer) -> Value {
    json(server, &["config", "get", "--toml"])
}

#[track_caller]
fn assert_has(text: &str, part: &str) {
    assert!(text.contains(part), "{part:?} is not in:\n{text}");
}

#[test]
fn settings_are_set_compared_and_rolled_back() {
    let options = Options { smtp: "recipients = 200\n".into(), ..Options::default() };
    let server = TestServer::start_with(&[], &options);
    let typed = |line: &str| config(&server, line, "").succeeded();
    let refusal = |line: &str| config(&server, line, "").failed().stderr;

    assert_has(&typed("set smtp.message_octets 2MB --dry-run").stdout, "default -> 2000000");
    assert_has(&refusal("set smtp.message_octets 2MB smtp.recipients_per_day 0"), "smtp.recipients_per_day");
    assert_has(&refusal("set smtp.message_octet 2MB"), "smtp.message_octet");
    assert_has(&refusal("set smtp.message_octets"), "one value");
    assert_has(&refusal("get smtp.mx"), "own file");
    assert_has(&refusal("get smtp --value"), "is a section");
    assert_eq!(stored(&server), json!({}));

    let set = typed("set smtp.message_octets 2MB smtp.recipients 300");
    assert_has(&set.stdout, "Revision 1 is stored");
    assert_has(&set.stderr, "keeps smtp.recipients = 200");
    let mut smtp = LineClient::connect(server.port(Service::Mx));
    smtp.expect_reply("220");
    assert_has(&smtp.ask("EHLO client.test", "250").join("\n"), "SIZE 2000000");
    assert_eq!(typed("get smtp.message_octets --value").stdout, "2000000\n");
    let origin = |key: &str| {
        let row = json(&server, &["config", "get", key])[0].clone();
        json!([row["value"], row["origin"]])
    };
    assert_eq!(origin("smtp.message_octets"), json!([2_000_000, "cluster"]));
    assert_eq!(origin("smtp.recipients"), json!([200, "file"]));
    assert_eq!(origin("smtp.recipients_per_day"), json!([2000, "default"]));
    assert_has(&typed("get smtp").stdout, "smtp.recipients_per_day");
    assert_has(&typed("diff").stdout, "the cluster has 300");
    server.reconfigure("recipients = 200\n", "");
    server.reload();
    wait_for("the cluster's value", || (origin("smtp.recipients") == json!([300, "cluster"])).then_some(()));

    assert_has(&config(&server, "set --file -", &route("one")).succeeded().stdout, "(sealed)");
    let shown = typed("get outbound --toml").stdout;
    assert_has(&config(&server, "set --file -", &shown).succeeded().stdout, "Nothing to change");
    assert_has(&config(&server, "set --file -", &route("two")).succeeded().stdout, "another secret");
    assert_has(&config(&server, "set --file -", "\npassword = tiger").failed().stderr, "line 2");

    assert_has(&typed("unset smtp.message_octets").stdout, "2000000 -> default");
    assert_has(&typed("history").stdout, "revision 4");
    assert_has(&typed("diff 2 3").stdout, "outbound.route: another secret");
    let back = json(&server, &["config", "diff", "4", "3"]);
    assert_eq!(back, json!([{ "key": "smtp.message_octets", "old": null, "new": 2_000_000 }]));
    assert!(!typed("diff 0").stdout.contains("message_octets"), "it was set and unset");
    assert_has(&refusal("diff 9"), "no revision 9");

    assert_has(&typed("rollback").stdout, "default -> 2000000");
    assert_eq!(json(&server, &["config", "rollback", "1"])["revision"], 6);
    assert_has(&typed("history --limit 1").stdout, "admin token  (rollback to revision 1)");
    assert_eq!(stored(&server), json!({ "smtp": { "message_octets": 2_000_000, "recipients": 300 } }));

    // This command judges passwords itself.
    let preview = || {
        let mut import = server.command(&["account", "import", "-", "--dry-run"]);
        run_with(&mut import, b"address,password\nann@example.test,wq7-kd2-pz9-xv4\n").succeeded().stdout
    };
    assert!(!preview().contains("too short"));
    typed("set login.password_characters 20");
    assert_has(&preview(), "too short");
}

#[test]
fn reply_confirms_no_guess_of_secret() {
    let server = TestServer::start(&[]);
    let set = |line: &str, password: &str| config(&server, line, &route(password)).succeeded().all();
    set("set --file -", "right");
    let [right, wrong] = ["right", "wrong"].map(|guess| set("set --file - --dry-run --json", guess));
    assert_eq!(right, wrong);
    assert_has(&set("set --file -", "right"), "Revision 2 is stored");
    assert_eq!(server.cli(&["audit"]).stdout.matches("Changes the configuration").count(), 2);
}

#[test]
fn first_apply_sets_secret_and_confirms_no_guess() {
    let server = TestServer::start(&[]);
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("server.toml");
    let apply = |password: &str, options: &[&str]| {
        fs::write(&file, format!("[config]\n{}", route(password))).expect("written");
        server.cli(&[&["apply", "-f", file.to_str().expect("UTF-8")], options].concat()).all()
    };
    config(&server, "set --file -", &route("old")).succeeded();
    assert_eq!(apply("old", &["--dry-run"]), apply("wrong", &["--dry-run"]));
    assert_has(&apply("new", &[]), "1 of 1 changes are applied");
    assert_has(&config(&server, "diff 1 2", "").succeeded().stdout, "outbound.route: another secret");

    config(&server, "set --file -", &route("other")).succeeded();
    assert_eq!(apply("other", &["--dry-run"]), apply("wrong", &["--dry-run"]));
    assert_has(&apply("new", &[]), "have drift");
    config(&server, "rollback", "").succeeded();
    assert_has(&apply("new", &[]), "Nothing to change.");
}

#[test]
fn unreadable_revision_is_skipped_and_rolled_back() {
    let mut server = TestServer::start(&[]);
    config(&server, "set smtp.message_octets 2MB", "").succeeded();
    // A record whose text no key opens, and a record of an unknown version.
    for (number, record) in [(2_u64, &b"\x01\x07\x00\x01a\x03bad"[..]), (4, b"\xff")] {
        server.stop();
        write(&server, &[([&b"d5"[..], &number.to_be_bytes()].concat(), record.to_vec())]);
        server.run();
        assert_eq!(size(&server), 2_000_000);
        let problem = format!("revision {number} cannot be read");
        assert_has(&server.log(), &problem);
        wait_for("the finding", || {
            ApiCaller::token(&server).get("/checks?hosts=false").to_string().contains(&problem).then_some(())
        });
        assert_has(&config(&server, "diff", "").succeeded().stdout, &problem);
        assert_has(&config(&server, "set smtp.recipients 300", "").failed().stderr, &problem);
        assert_has(&config(&server, "history --limit 1", "").succeeded().stdout, "cannot be read");
        config(&server, &format!("rollback {number}"), "").failed();

        let rollback = config(&server, "rollback", "").succeeded();
        assert_has(&rollback.stdout, &format!("Revision {} is stored", number + 1));
        assert!(!rollback.stderr.contains(&problem), "{}", rollback.stderr);
        assert_eq!(stored(&server), json!({ "smtp": { "message_octets": 2_000_000 } }));
    }
    assert_eq!(server.cli(&["audit"]).stdout.matches("Rolls the configuration back").count(), 2);
    rotate(&server);
}

#[test]
fn apply_changes_only_settings_edited_in_file() {
    let server = TestServer::start(&[]);
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("server.toml");
    let command = |table: &str, options: &[&str]| {
        fs::write(&file, format!("[config]\n{table}")).expect("written");
        let arguments = [&["apply", "-f", file.to_str().expect("UTF-8")], options].concat();
        let printed = run(&mut server.command(&arguments));
        assert!(!printed.all().contains("tiger"), "{}", printed.all());
        printed
    };
    // Returns the keys that are changed, and those with drift.
    let apply = |table: &str, options: &[&str]| {
        let printed = command(table, &[options, &["--json"]].concat()).succeeded().stdout;
        let result: Value = serde_json::from_str(&printed).expect("one document");
        ["changes", "drift"].map(|list| {
            let fields = result[list][0]["fields"].as_object();
            fields.into_iter().flat_map(|fields| fields.keys().cloned()).collect::<Vec<_>>().join(" ")
        })
    };
    let revision = || ApiCaller::token(&server).get("/config")["revision"].clone();
    let table = |recipients: u32, password: &str| {
        format!("{}smtp = {{ recipients = {recipients}, message_octets = 2_000_000 }}", route(password))
    };

    config(&server, "set smtp.recipients 500 smtp.recipients_per_day 9", "").succeeded();
    let first = ["outbound.route smtp.message_octets", "smtp.recipients"];
    assert_eq!(apply(&table(200, "one"), &["--dry-run"]), first);
    assert_eq!(revision(), 1);
    assert_eq!(apply(&table(200, "one"), &[]), first);
    assert_eq!(apply(&table(200, "one"), &[]), ["", "smtp.recipients"]);
    assert_eq!(revision(), 2);

    assert_has(&command(&table(1, "one"), &[]).failed().stderr, "smtp.recipients");
    assert_has(&command("smtp.mx = []", &[]).failed().stderr, "smtp.mx");
    assert_eq!(apply(&table(300, "two"), &[]), ["outbound.route smtp.recipients", ""]);

    // A secret that was replaced on the server stays.
    config(&server, "set --file -", &route("three")).succeeded();
    let before = revision();
    assert_eq!(apply(&table(300, "two"), &[]), ["", "outbound.route"]);
    assert_has(&command(&table(300, "two"), &[]).succeeded().stdout, "outbound.route: another secret");
    assert_eq!(revision(), before);

    // A setting that leaves the file is unset only if it still has the file's value.
    config(&server, "set smtp.recipients 400", "").succeeded();
    assert_eq!(apply(&route("two"), &[]), ["smtp.message_octets", "outbound.route"]);
    assert_eq!(stored(&server)["smtp"], json!({ "recipients": 400, "recipients_per_day": 9 }));

    let forced = apply(&route("two"), &["--force"]);
    assert_eq!(forced, ["outbound.route", ""]);
    assert_eq!(apply(&route("two"), &[]), ["", ""]);
    assert_eq!(apply(&route("two"), &["--force"]), ["", ""]);

    fs::write(&file, "").expect("written");
    server.cli(&["apply", "-f", file.to_str().expect("UTF-8")]);
    assert!(stored(&server)["outbound"].is_object());
    server.cli(&["apply", "-f", file.to_str().expect("UTF-8"), "--prune"]);
    assert_eq!(stored(&server), json!({ "smtp": { "recipients": 400, "recipients_per_day": 9 } }));
}
