//! The examples of RFC 5230.

use super::*;

/// Returns the key that identifies the automatic reply to a message with this subject.
fn key(script: &str, subject: &str) -> String {
    let outcome = Case::new(&format!("Subject: {subject}")).outcome(script).expect("runs");
    let reply = outcome.actions.into_iter().find_map(|action| match action {
        Action::Reply(reply) => Some(reply.key),
        _ => None,
    });
    reply.expect("a reply")
}

#[test]
fn different_texts_are_different_replies() {
    let script = r#"require "vacation";
        if header :contains "subject" "cyrus" { vacation "I'm out -- send mail to cyrus-bugs"; }
        else { vacation "I'm out -- call me at +1 304 555 0123"; }"#;
    assert_ne!(key(script, "Cyrus bug"), key(script, "come over for dinner"));
}

#[test]
fn expanded_variables_make_no_new_reply() {
    let script = r#"require ["vacation", "variables"];
        if header :matches "subject" "*" {
            vacation :subject "Automatic response to: ${1}" "I'm away -- send mail to foo in my absence";
        }"#;
    assert_eq!(key(script, "a"), key(script, "b"));
}

#[test]
fn equal_handles_are_one_reply() {
    let script = r#"require "vacation";
        if header :contains "subject" "lunch" {
            vacation :handle "ran-away" "I'm out and can't meet for lunch";
        } else {
            vacation :handle "ran-away" "I'm out";
        }"#;
    assert_eq!(key(script, "lunch?"), key(script, "dinner?"));
}

#[test]
fn mime_text_keeps_its_structure() {
    let script = "require \"vacation\";\r\nvacation :mime text:\r\n\
        Content-Type: multipart/alternative; boundary=foo\r\n\r\n--foo\r\n\r\n\
        I'm at the beach relaxing.  Mmmm, surf...\r\n\r\n--foo\r\nContent-Type: text/html; charset=us-ascii\r\n\r\n\
        <HTML></HTML>\r\n\r\n--foo--\r\n.\r\n;";
    let outcome = Case::new("Subject: x").outcome(script).expect("runs");
    let Some(Action::Reply(reply)) = outcome.actions.first() else { panic!("{outcome:?}") };
    assert!(reply.is_mime && reply.text.ends_with("\r\n--foo--\r\n"), "{}", reply.text);
}

#[test]
fn days_and_addresses_are_read() {
    let script = "require \"vacation\";\r\nvacation :days 23 :addresses [\"tjs@example.edu\",\r\n\
        \"ts4z@landru.example.edu\"]\r\n\"I'm away until October 19.\r\n\
        If it's an emergency, call 911, I guess.\" ;";
    let outcome = Case::new("Subject: x").outcome(script).expect("runs");
    let Some(Action::Reply(reply)) = outcome.actions.first() else { panic!("{outcome:?}") };
    assert_eq!((reply.seconds, reply.addresses.len()), (Some(23 * 86_400), 2));
    assert_eq!(outcome.actions.len(), 2, "the message is kept");
}

#[test]
fn replies_depend_on_rules() {
    let boss = r#"require "vacation";
        if header :contains "from" "boss@example.edu" { redirect "pleeb@isp.example.org"; }
        else { vacation "Sorry, I'm away"; }"#;
    assert_eq!(Case::new("From: boss@example.edu").run(boss), "redirect pleeb@isp.example.org");
    assert_eq!(Case::new("From: x@example.edu").run(boss), "reply Sorry, I'm away, keep");
    let language = r#"require "vacation";
        if header :contains ["accept-language", "content-language"] "en" { vacation "I am away this week."; }
        else { vacation "Estoy ausente esta semana."; }"#;
    assert_eq!(Case::new("Accept-Language: en-GB").run(language), "reply I am away this week., keep");
    assert_eq!(Case::new("A: b").run(language), "reply Estoy ausente esta semana., keep");
    let division = r#"require "vacation";
        if address :matches "from" "*@ourdivision.example.com" { vacation :subject "Gone fishing" "Fun!"; }
        else { vacation :subject "Je suis parti cette semaine" "Je lirai votre message quand je retourne."; }"#;
    assert_eq!(Case::new("From: Al <al@ourdivision.example.com>").run(division), "reply Fun!, keep");
}

#[test]
fn vacation_excludes_reject() {
    let script = r#"require ["vacation", "reject"]; vacation "Away"; reject "no";"#;
    assert_eq!(Case::new("A: b").run(script), "error in line 1: reject excludes all other actions");
}
