//! Several scripts for one message: an account's script runs between two scripts of its domain.

use super::*;

const FILE: &str = r#"require ["fileinto", "copy", "imap4flags", "editheader", "vacation", "reject"];"#;

/// Returns the actions, and the result of each script.
fn run_all(scripts: &[&str]) -> (String, String) {
    let parsed: Vec<_> = scripts.iter().map(|text| Script::parse(&format!("{FILE} {text}"))).collect();
    let chain = Case::new("Subject: x").chain(&parsed).expect("no question");
    let result = |result: &ScriptResult| match result {
        ScriptResult::Finished(actions) => summary(actions),
        ScriptResult::Failed(error) => error.reason.clone(),
        ScriptResult::Skipped => "-".into(),
    };
    (Case::shown(&chain.outcome), chain.results.iter().map(result).collect::<Vec<_>>().join("; "))
}

fn ran(actions: &str, results: &str) -> (String, String) {
    (actions.into(), results.into())
}

#[test]
fn scripts_share_one_keep() {
    assert_eq!(run_all(&["keep;", "keep;", "keep;"]), ran("keep", "keep; keep; keep"));
    assert_eq!(run_all(&[r#"fileinto :copy "A";"#, r#"fileinto "B";"#, "discard;"]), {
        ran("file A, file B", r#"fileinto "A", keep; fileinto "B"; -"#)
    });
    assert_eq!(
        run_all(&[r#"fileinto :copy "A";"#, r#"fileinto "A";"#]).1,
        r#"fileinto "A", keep; fileinto "A""#
    );
    assert_eq!(run_all(&["discard;", "keep;"]), ran("", "discard; -"));
    assert_eq!(run_all(&["stop;", r#"fileinto "A";"#]), ran("file A", r#"keep; fileinto "A""#));
}

#[test]
fn later_scripts_see_changes_of_earlier_ones() {
    let mark = r#"addheader "X-Domain" "yes"; addflag "$marked";"#;
    let test = r#"if header "x-domain" "yes" { fileinto "A"; }"#;
    assert_eq!(run_all(&[mark, test]), ran("file A $marked", r#"keep; fileinto "A""#));
    assert_eq!(run_all(&[r#"keep :flags "\\Seen";"#, "keep;"]).0, "keep \\Seen");
}

#[test]
fn failed_script_changes_nothing() {
    let failing = r#"addheader "X-A" "b"; addflag "x"; fileinto :copy "A"; fileinto "None";"#;
    let missing = "fileinto: there is no folder \"None\"";
    assert_eq!(run_all(&[failing]), ran("keep", missing));
    assert_eq!(run_all(&[failing, r#"fileinto "B";"#]), ran("file B", &format!("{missing}; fileinto \"B\"")));
    assert_eq!(run_all(&[r#"fileinto :copy "B";"#, failing]).0, "file B, keep");
    assert_eq!(run_all(&["nonsense;", "keep;"]), ran("keep", "unknown command nonsense; keep"));
}

#[test]
fn domain_administrators_cannot_send_mail_elsewhere() {
    let error = |script: &str| Script::parse_for_domain(script).expect_err("refused").to_string();
    for extension in ["variables", "enotify", "notify"] {
        let expected =
            format!("line 1: require: only administrators of the server may use {extension:?} for a domain");
        assert_eq!(error(&format!("require \"{extension}\";")), expected);
    }
    assert!(
        error("if true {\nredirect \"x@y.example\"; }").starts_with("line 2: redirect: only administrators")
    );
    assert!(error("nonsense;").contains("unknown command"));
    let skipped = r#"require ["ihave", "fileinto"]; if ihave "variables" { set "a" "b"; } fileinto "A";"#;
    assert!(Script::parse_for_domain(skipped).is_ok());
}

#[test]
fn later_reply_and_refusal_win() {
    assert_eq!(run_all(&[r#"vacation "a";"#, r#"vacation "b";"#]).0, "reply b, keep");
    assert_eq!(run_all(&[r#"fileinto :copy "A"; vacation "a";"#, r#"reject "no";"#]).0, "reject no");
}
