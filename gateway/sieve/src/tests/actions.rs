//! Addresses in actions, flags, and combinations of actions.

use super::*;

const REQUIRE: &str =
    r#"require ["enotify", "fileinto", "imap4flags", "reject", "relational", "vacation", "variables"];"#;

fn actions(commands: &str) -> String {
    Case::new("A: b").run(&format!("{REQUIRE}{commands}"))
}

#[test]
fn redirect_takes_address_with_name() {
    for text in
        ["Bob <bob@x.example>", "<bob@x.example>", "bob@x.example (Bob)", r#""B, <a@b>" <bob@x.example>"#]
    {
        assert_eq!(
            actions(&format!("redirect {text:?}; redirect \"bob@X.example\";")),
            "redirect bob@x.example"
        );
    }
    assert_eq!(actions(r#"redirect "\"a b\"@x.example";"#), r#"redirect "a b"@x.example"#);
}

#[test]
fn invalid_targets_are_refused_at_upload() {
    for text in
        ["a b@x.example", "a@x.example, b@x.example", "G: a@x.example;", "B <a@x.example", "a@x..example"]
    {
        assert!(Script::parse(&format!("redirect {text:?};")).is_err(), "{text}");
        assert!(Script::parse_stored(&format!("redirect {text:?};")).is_ok(), "{text}");
        assert!(actions(&format!("set \"a\" {text:?}; redirect \"${{a}}\";")).starts_with("error"), "{text}");
    }
    for uri in ["mailto:nobody", "mailto:?subject=a@x.example", "mailto:a@x.example%0D%0Ab"] {
        assert!(Script::parse(&format!("{REQUIRE} notify {uri:?};")).is_err(), "{uri}");
        assert!(Script::parse_stored(&format!("{REQUIRE} notify {uri:?};")).is_ok(), "{uri}");
    }
}

#[test]
fn flags_follow_rfc_5232() {
    for (commands, expected) in [
        (r#"setflag "A B"; if hasflag :is "b A" { discard; }"#, ""),
        (r#"set "v" "Junk"; if hasflag :contains "v" "forward junk" { discard; }"#, ""),
        (r#"setflag "A"; if hasflag :contains "" { discard; }"#, "keep A"),
        (r#"set "v" "A a B"; if hasflag :count "eq" "v" "2" { discard; }"#, ""),
        (r#"set "v" "A a B"; removeflag "v" "A"; keep :flags "${v}";"#, "keep B"),
        (r#"addflag "\\Recent grün a(b \\seen";"#, r"keep \seen"),
        (r#"fileinto "A"; addflag "B"; fileinto "A";"#, "file A B"),
        (r#"keep :flags "A"; keep :flags "B b";"#, "keep B"),
    ] {
        assert_eq!(actions(commands), expected, "{commands}");
    }
}

#[test]
fn reject_allows_notification() {
    assert_eq!(
        actions(r#"reject "no"; notify "mailto:a@x.example";"#),
        "reject no, notify mailto:a@x.example"
    );
}

#[test]
fn added_field_is_encoded() {
    let edit = HeaderEdit::Add { last: true, name: "X-Place".into(), value: "im Büro".into() };
    let message = apply_edits(b"", b"A: b\r\n\r\nc", &[edit]);
    assert_eq!(String::from_utf8_lossy(&message), "A: b\r\nX-Place: im =?UTF-8?B?QsO8cm8=?=\r\n\r\nc");
}

#[test]
fn size_includes_header_changes() {
    let script = r#"require "editheader"; addheader "Long" "name"; deleteheader "A";
        if allof(size :over 20, size :under 22) { discard; }"#;
    assert_eq!(Case::new("A: b").run(script), "");
}
