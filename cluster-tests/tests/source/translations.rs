//! The catalogues in `node/languages` must fit the texts in the sources.

use std::fs;
use std::process::Command;

use serde_json::{Value, json};
use sterna_cluster_tests::programs::run;
use sterna_cluster_tests::{needs, require};

use super::source_rules::root;

fn tool() -> Command {
    let mut node = Command::new("node");
    node.arg(root().join("node/languages/tools/texts.mjs"));
    node
}

#[test]
fn catalogues_have_their_required_texts() {
    require!(needs::program("node"));
    assert_eq!(run(&mut tool()).succeeded().stdout, "");
}

#[test]
fn check_names_faults_and_prunes_unused_texts() {
    require!(needs::program("node"));
    let folder = tempfile::tempdir().expect("a temporary folder");
    let path = folder.path().join("qaa.json");
    let catalogue = json!({
        "language": {
            "tag": "qaa", "name": "Made up", "direction": "ltr", "translation": "speaker",
            "plurals": {"one": "n = 1", "few": "n = 2..4"},
        },
        "server": {
            "Error: {message}.": "{massage}",
            "No source has this": "a",
            "And {count} more.": {"one": "a", "other": "{count}"},
            "{count} new messages in quarantine": {"one": "a", "few": "{count} b", "other": "{count} c"},
        },
    });
    fs::write(&path, catalogue.to_string()).expect("written");
    let check = |arguments: &[&str]| {
        let output = tool().arg("--folder").arg(folder.path()).args(arguments).output().expect("runs");
        assert!(!output.status.success());
        String::from_utf8(output.stdout).expect("UTF-8")
    };
    let listed = check(&["qaa"]);
    for line in [
        r#"wrong placeholders: server: "Error: {message}.""#,
        r#"wrong plural forms: server: "And {count} more.""#,
        r#"unused: server: "No source has this""#,
        r#"missing: server: "Invitation""#,
        r#"missing: login: "Log in""#,
        r#"missing: webmail: "Inbox""#,
    ] {
        assert!(listed.contains(line), "{line}");
    }
    assert!(!listed.contains("{count} new messages") && !listed.contains("missing: console"));
    check(&["--fix", "qaa"]);
    let fixed: Value = serde_json::from_slice(&fs::read(&path).expect("reads")).expect("JSON");
    assert!(fixed["server"]["No source has this"].is_null());
    assert_eq!(fixed["webmail"]["{count} guests"], json!({"one": "", "few": "", "other": ""}));
}
