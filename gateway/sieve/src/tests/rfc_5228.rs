//! The example scripts of RFC 5228, run on the two sample messages of that RFC, A and B.

use super::*;

fn message_a() -> Case {
    Case::new(
        "Date: Tue, 1 Apr 1997 09:06:31 -0800 (PST)\r\nFrom: coyote@desert.example.org\r\n\
         To: roadrunner@acme.example.com\r\nSubject: I have a present for you",
    )
}

fn message_b() -> Case {
    Case::new(
        "From: youcouldberich!@reply-by-postal-mail.invalid\r\nSender: b1ff@de.res.example.com\r\n\
         To: rube@landru.example.com\r\nDate:  Mon, 31 Mar 1997 18:26:10 -0800\r\n\
         Subject: $$$ YOU, TOO, CAN BE A MILLIONAIRE! $$$",
    )
}

/// Runs a script on messages A and B.
fn run_both(script: &str) -> [String; 2] {
    [message_a().run(script), message_b().run(script)]
}

/// Returns whether the Sieve test `test` is true for a message with this header.
fn holds(header: &str, test: &str) -> bool {
    let result = Case::new(header).run(&format!("require \"envelope\"; if {test} {{ discard; }}"));
    assert!(["", "keep"].contains(&result.as_str()), "{test}: {result}");
    result.is_empty()
}

#[test]
fn comments_and_sizes_are_read() {
    let hash = "if size :over 100k { # this is a comment\r\n   discard;\r\n}";
    let bracketed = "if size :over 100K { /* this is a comment\r\n   this is still a comment */ discard /* this \
                     is a comment\r\n   */ ;\r\n}";
    assert_eq!(
        (run_both(hash), run_both(bracketed)),
        (["keep"; 2].map(String::from), ["keep"; 2].map(String::from))
    );
    assert_eq!(run_both("if size :over 500K { discard; }"), ["keep", "keep"]);
    assert_eq!(run_both("if size :under 1M { keep; } else { discard; }"), ["keep", "keep"]);
    assert_eq!(run_both("if not size :under 1M { discard; }"), ["keep", "keep"]);
    let mut long = message_a();
    long.message.push_str(&"x".repeat(100 * 1024));
    assert_eq!((long.run(hash), long.run(bracketed)), (String::new(), String::new()));
}

#[test]
fn string_lists_match_any_member() {
    let test = r#"header :contains ["To", "Cc"] ["me@example.com", "me00@landru.example.com"]"#;
    assert!(holds("To: x\r\nCc: <me00@landru.example.com>", test) && !holds("Bcc: me@example.com", test));
    let test = r#"anyof (not exists ["From", "Date"], header :contains "from" "fool@example.com")"#;
    assert!(holds("From: a@x.example", test) && holds("From: fool@example.com\r\nDate: x", test));
    assert!(!holds("From: a@x.example\r\nDate: x", test));
}

#[test]
fn encoded_characters_are_decoded_in_tests() {
    let script = r#"require "encoded-character"; if header :contains "Subject" "$${hex:24 24}" { discard; }"#;
    assert_eq!(run_both(script), ["keep", ""]);
}

#[test]
fn octet_comparator_regards_case() {
    let test = r#"header :contains :comparator "i;octet" "Subject" "MAKE MONEY FAST""#;
    assert!(holds("Subject: You can MAKE MONEY FAST", test));
    assert!(!holds("Subject: You can Make Money Fast", test));
}

#[test]
fn branches_run_once() {
    let dropped = r#"require "fileinto";
        if header :contains "from" "coyote" { discard; }
        elsif header :contains ["subject"] ["$$$"] { discard; }
        else { fileinto "INBOX"; }"#;
    assert_eq!(run_both(dropped), ["", ""]);
    assert_eq!(Case::new("From: x").run(dropped), "file INBOX");
    let redirected = r#"if header :contains ["From"] ["coyote"] { redirect "acm@example.com"; }
        elsif header :contains "Subject" "$$$" { redirect "postmaster@example.com"; }
        else { redirect "field@example.com"; }"#;
    assert_eq!(run_both(redirected), ["redirect acm@example.com", "redirect postmaster@example.com"]);
    assert_eq!(Case::new("From: x").run(redirected), "redirect field@example.com");
}

#[test]
fn actions_of_examples_are_taken() {
    let script =
        r#"require "fileinto"; if header :contains ["from"] "coyote" { fileinto "INBOX.harassment"; }"#;
    let mut case = message_a();
    case.folders().push(Folder { name: "INBOX/harassment".into(), special_use: None, id: String::new() });
    assert_eq!((case.run(script), message_b().run(script)), ("file INBOX/harassment".into(), "keep".into()));
    assert_eq!(message_a().run(r#"redirect "bart@example.com";"#), "redirect bart@example.com");
    let idiot = r#"header :contains ["from"] ["idiot@example.com"]"#;
    assert!(holds("From: <idiot@example.com>", idiot) && !holds("From: tim@example.com", idiot));
    let both = r#"require ["fileinto", "reject"]; require "vacation"; fileinto "A"; discard;"#;
    assert_eq!(message_a().run(both), "file A", "discard only cancels the implicit keep");
}

#[test]
fn tests_of_examples_hold() {
    let address = r#"address :is :all "from" "tim@example.com""#;
    assert!(
        holds("From: Tim <TIM@example.com>", address) && !holds("From: \"tim@example.com\" <a@b.c>", address)
    );
    let truth = ["allof (false, false)", "allof (false, true)", "allof (true, true)"];
    assert_eq!(truth.map(|test| holds("A: b", test)), [false, false, true]);
    let truth = ["anyof (false, false)", "anyof (false, true)", "anyof (true, true)"];
    assert_eq!(truth.map(|test| holds("A: b", test)), [false, true, true]);
    let envelope = r#"require "envelope"; if envelope :all :is "from" "tim@example.com" { discard; }"#;
    let from_tim = Case { sender: "tim@example.com", ..message_a() };
    assert_eq!((from_tim.run(envelope), message_a().run(envelope)), (String::new(), "keep".into()));
    let missing = r#"not exists ["From","Date"]"#;
    assert!(holds("From: x", missing) && !holds("From: x\r\nDate: y", missing));
    // The examples of `header` in §5.7.
    let caffeine = |test: &str| holds("X-Caffeine: C8H10N4O2", test);
    assert!(
        !caffeine(r#"header :is ["X-Caffeine"] [""]"#) && caffeine(r#"header :contains ["X-Caffeine"] [""]"#)
    );
    assert!(
        holds("X-Caffeine:", r#"header :is ["X-Caffeine"] [""]"#)
            && !holds("A: b", r#"header :contains ["X-Caffeine"] [""]"#)
    );
}

#[test]
fn extended_example_of_rfc_5228_files_as_described() {
    let script = r#"
        # Example Sieve Filter
        require ["fileinto"];
        if header :is "Sender" "owner-ietf-mta-filters@imc.org" { fileinto "filter"; }
        elsif address :DOMAIN :is ["From", "To"] "example.com" { keep; }
        elsif anyof (NOT address :all :contains ["To", "Cc", "Bcc"] "me@example.com",
                     header :matches "subject" ["*make*money*fast*", "*university*dipl*mas*"])
        { fileinto "spam"; } else { fileinto "personal"; }"#;
    let run = |header: &str| {
        let mut case = Case::new(header);
        *case.folders() = ["filter", "spam", "personal"]
            .map(|name| Folder { name: name.into(), special_use: None, id: String::new() })
            .to_vec();
        case.run(script)
    };
    assert_eq!(run("Sender: owner-ietf-mta-filters@imc.org"), "file filter");
    assert_eq!(run("From: Coyote <coyote@Example.com>"), "keep");
    assert_eq!(run("Subject: x"), "file spam");
    assert_eq!(run("To: me@example.com.au"), "file personal");
    assert_eq!(run("To: me@example.com.au\r\nSubject: $$$ Make MONEY fast"), "file spam");
}
