//! MIME parts (RFC 5703).

use super::*;

/// Builds a message with a text part, an attached message that contains a picture, and a PDF file.
fn message() -> Case {
    let mut case = Case::new("Content-Type: multipart/mixed; boundary=a\r\nSubject: outer");
    case.message.truncate(case.message.find("Hello").expect("a body"));
    case.message.push_str(
        "--a\r\nContent-Type: text/plain; charset=iso-8859-1\r\nContent-Transfer-Encoding: quoted-printable\r\n\r\n\
         Gr=FC=DFe aus K=F6ln\r\n--a\r\nContent-Type: message/rfc822\r\n\r\n\
         Subject: inner\r\nContent-From: tim@example.com\r\nContent-Type: multipart/mixed; boundary=b\r\n\r\n\
         --b\r\nContent-Type: image/png\r\nContent-MD5: x\r\n\r\n\r\n--b--\r\n--a\r\n\
         Content-Type: Application/PDF\r\nContent-Disposition: attachment; filename=\"important.PDF\"\r\n\r\nx\r\n--a--\r\n",
    );
    case
}

fn run(script: &str) -> String {
    message().run(&format!(
        r#"require ["foreverypart", "mime", "extracttext", "variables", "fileinto", "mailbox", "reject"]; {script}"#
    ))
}

fn holds(test: &str) -> bool {
    let result = run(&format!("if {test} {{ discard; }}"));
    assert!(["", "keep"].contains(&result.as_str()), "{test}: {result}");
    result.is_empty()
}

#[test]
fn header_tests_see_chosen_parts() {
    assert!(holds(r#"header :mime :type "Content-Type" "multipart""#));
    assert!(!holds(r#"header :mime :contenttype "Content-Type" "application/pdf""#));
    assert!(holds(r#"header :mime :anychild :contenttype "Content-Type" "application/pdf""#));
    assert!(holds(r#"header :mime :anychild :subtype "Content-Type" "PNG""#));
    assert!(holds(
        r#"header :mime :anychild :param "filename" :matches ["Content-Type", "Content-Disposition"] "*.pdf""#
    ));
    assert!(holds(r#"header :mime :anychild "subject" "inner""#) && !holds(r#"header "subject" "inner""#));
    assert!(holds(r#"exists :mime :anychild "content-md5""#) && !holds(r#"exists :mime "content-md5""#));
    let address = |tags: &str| holds(&format!(r#"address {tags} :is :all "content-from" "tim@example.com""#));
    assert_eq!((address(":mime :anychild"), address(":mime"), address("")), (true, false, false));
}

#[test]
fn loop_stops_at_wanted_part() {
    let script = r#"foreverypart {
        if allof (header :mime :param "filename" :contains "Content-Disposition" "important",
                  header :mime :subtype "Content-Type" "pdf") { fileinto :create "important"; break; }
    }"#;
    assert_eq!(run(script), "create important");
    let text = r#"foreverypart {
        if header :mime :type :is "Content-Type" "text" { extracttext :upper :first 5 "text"; break; }
    } reject "${text}";"#;
    // `:upper` changes ASCII letters only (RFC 5229 §4.1.1).
    assert_eq!(run(text), "reject GRüßE");
    let picture = r#"set "text" "x"; foreverypart {
        if header :mime :type "Content-Type" "image" { extracttext "text"; } } reject "<${text}>";"#;
    assert_eq!(run(picture), "reject <>");
}

#[test]
fn nested_loops_see_parts_of_parts() {
    let types = |script: &str| run(&format!(r#"set "found" ""; {script} reject "${{found}}";"#));
    let note = r#"if header :mime :contenttype :matches "Content-Type" "*" { set "found" "${found} ${1}"; }"#;
    assert_eq!(
        types(&format!("foreverypart {{ {note} }}")),
        "reject  multipart/mixed text/plain message/rfc822 multipart/mixed image/png Application/PDF"
    );
    let inner = format!(
        r#"foreverypart {{ if header :mime :contenttype "Content-Type" "message/rfc822" {{ foreverypart {{ {note} }} }} }}"#
    );
    assert_eq!(types(&inner), "reject  multipart/mixed image/png");
    let left = format!(r#"foreverypart :name "x" {{ {note} foreverypart {{ break :name "x"; }} }}"#);
    assert_eq!(types(&left), "reject  multipart/mixed");
}

#[test]
fn misplaced_loop_commands_are_errors() {
    let error = |script: &str| {
        let script = format!(r#"require ["foreverypart", "mime", "extracttext", "variables"]; {script}"#);
        Script::parse(&script).expect_err("invalid").to_string()
    };
    assert_eq!(error("break;"), "line 1: break: there is no such loop around it");
    assert_eq!(
        error(r#"foreverypart { break :name "x"; }"#),
        "line 1: break: there is no such loop around it"
    );
    assert_eq!(error(r#"extracttext "x";"#), "line 1: extracttext: is allowed only in foreverypart");
    assert_eq!(error("foreverypart;"), "line 1: foreverypart: needs a block in braces");
    assert_eq!(error(r#"if exists :anychild "x" {}"#), "line 1: exists: :anychild needs :mime");
}

#[test]
fn loops_over_many_parts_end() {
    let mut case = Case::new("Content-Type: multipart/mixed; boundary=a");
    case.message.push_str(&"--a\r\nContent-Type: text/plain\r\n\r\nx\r\n".repeat(9000));
    let script = r#"require ["foreverypart", "mime"];
        foreverypart { if exists :mime "x" { } if header :mime :anychild "x" "y" { } }
        foreverypart { foreverypart { if header :mime :anychild "x" "y" { } } }"#;
    assert_eq!(case.run(script), "keep");
}
