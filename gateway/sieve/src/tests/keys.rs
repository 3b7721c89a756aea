//! Regular expressions, and long lists of keys.

use super::*;

/// Returns `${0}|${1}` if the expression matches the text.
fn found(pattern: &str, text: &str) -> Option<String> {
    let script = format!(
        r#"require ["regex", "reject", "variables"];
        if string :regex "{}" "{}" {{ reject "${{0}}|${{1}}"; }}"#,
        text.replace('\\', r"\\"),
        pattern.replace('\\', r"\\")
    );
    let result = Case::new("A: b").run(&script);
    assert!(!result.starts_with("error"), "{pattern}: {result}");
    result.strip_prefix("reject ").map(String::from)
}

fn assert_matches(cases: &[(&str, &str, &str)]) {
    for (pattern, matching, other) in cases {
        assert!(found(pattern, matching).is_some(), "{pattern} on {matching}");
        assert_eq!(found(pattern, other), None, "{pattern}");
    }
}

#[test]
fn repeated_classes_fit_size_limit() {
    let words: Vec<String> = (0..700).map(|number| format!("{number}casinos")).collect();
    assert_matches(&[
        (r"^\w{3}-\w{4}$", "abc-defg", "ab€-defg"),
        (r"^[\w.+-]{1,64}@[\w.-]{1,255}\.\w{2,63}$", "jörg@example.org", "a b@example.org"),
        (r"^.{998,}$", &"ü".repeat(998), &"ü".repeat(997)),
        (r"\b\S{200}\b", &"я".repeat(200), &"я".repeat(201)),
        (&r"\d".repeat(100), &"1".repeat(100), "1"),
        (&words.join("|"), "699CASINOS", "casinos"),
    ]);
}

#[test]
fn regular_expressions_follow_posix() {
    assert_matches(&[
        ("^[[(]urgent[])]", "[urgent]", "urgent"),
        ("Dear.*lottery", "Dear\r\nlottery", "lottery"),
        (r"a[/\]b[cd]", r"a\bc", "a]bc"),
        ("^[a&&b~~]+$", "a&~", "c"),
        ("^[+--]$", ",", "."),
        ("^[[.-.][=a=][:digit:]]+$", "a-1", "="),
        ("^a{,2}$", "aa", "aaa"),
        (":-)", ":-)", ":-"),
        (r"5\€", "5€", "5"),
    ]);
    assert_eq!(found("(fw|fwd)", "x Fwd: fw").as_deref(), Some("Fwd|Fwd"));
}

#[test]
fn regular_expressions_keep_unicode_and_perl_forms() {
    assert_matches(&[
        (r"\bläuft\b", "es LÄUFT…", "überläuft"),
        (r"\büber\b", "«über»", "_über"),
        (r"\b_", "ä _", "ä_"),
        (r"^[\[\]\d\-]+$", "[1-2]", "d"),
        (r"^\p{Cyrillic}+[\x{20ac}-\x{20ad}]$", "да€", "da€"),
        ("^(?-i:a)[^ü]$", "aö", "aÜ"),
        ("发票|赌场", "开发票", "发场"),
    ]);
    assert_eq!(found("<(.*?)>", "€<ä><b>").as_deref(), Some("<ä>|ä"));
    assert_eq!(found(r"\b(\w+)€", "… _größe€ x").as_deref(), Some("_größe€|_größe"));
}

#[test]
fn word_lists_stay_within_work_limit() {
    let mut case = Case::new("Content-Type: text/plain; charset=utf-8");
    case.message.push_str(&"Grüße from the office, where we plan our next week.\r\n".repeat(2000));
    case.message.push_str("Win a million in lottery 0 now\r\n");
    for (match_type, key, count) in [
        (":matches", "*win a million in lottery # now*", 200),
        (":contains", "lottery # now", 1000),
        (":regex", r"\\bwin\\b.{0,200}lottery # now", 10),
    ] {
        let keys = (0..count).rev().map(|number| format!("\"{}\"", key.replace('#', &number.to_string())));
        let keys = keys.collect::<Vec<_>>().join(",");
        let script = format!(r#"require ["body", "regex"]; if body {match_type} [{keys}] {{ discard; }}"#);
        assert_eq!(case.run(&script), "", "{match_type}");
    }
}
