//! Address lists (RFC 6134).

use super::*;

#[test]
fn known_senders_are_looked_up() {
    let script = r#"require ["envelope", "extlists", "fileinto", "variables"];
        if envelope :list "from" ":addrbook:default" { fileinto "A"; }
        elsif header :list ["to", "cc"] ":addrbook:own" { set "to" "${0}"; fileinto "B"; }"#;
    let mut case = Case::new("To: Ann <ann@example.org>, x@example.net");
    let asked = |case: &Case| match case.outcome(script) {
        Err(Interruption::Asks(Question::Listed(query))) => query,
        other => panic!("{other:?}"),
    };
    let colleagues = asked(&case);
    assert_eq!(
        colleagues,
        ListQuery { list: AddressList::Colleagues, values: vec!["bob@example.net".into()] }
    );
    case.answers.listed.insert(colleagues.clone(), None);
    let own = asked(&case);
    assert_eq!(own.values, ["Ann <ann@example.org>, x@example.net"]);
    case.answers.listed.insert(own, Some("ann@example.org".into()));
    assert_eq!(case.run(script), "file B");
    case.answers.listed.insert(colleagues, Some("bob@example.net".into()));
    assert_eq!(case.run(script), "file A");
}

#[test]
fn unknown_lists_fail_unless_tested() {
    let case = Case::new("A: b");
    let test = |test: &str| case.run(&format!(r#"require "extlists"; if {test} {{ discard; }}"#));
    assert_eq!(test(r#"valid_ext_list [":addrbook:default", ":addrbook:own"]"#), "");
    assert_eq!(test(r#"valid_ext_list [":addrbook:default", "tag:x.example,2011:y"]"#), "keep");
    let error = "error in line 1: there is no address list \"tag:x.example,2011:y\"";
    assert_eq!(test(r#"header :list "a" "tag:x.example,2011:y""#), error);
    let invalid = |script: &str| Script::parse(script).expect_err("invalid").to_string();
    let with_comparator = r#"require "extlists"; if header :list :comparator "i;octet" "a" "b" {}"#;
    assert_eq!(invalid(with_comparator), "line 1: header: :list excludes :comparator");
    assert!(invalid(r#"require "extlists"; redirect :list ":addrbook:default";"#).contains("use a group"));
    let size = r#"require ["extlists", "date"]; if currentdate :list "date" ":addrbook:own" {}"#;
    assert_eq!(invalid(size), "line 1: currentdate: unknown or repeated tag :list");
}
