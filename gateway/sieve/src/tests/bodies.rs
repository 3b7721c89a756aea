//! The texts that `body` searches (RFC 5173).

use super::*;

fn holds(message: &str, arguments: &str) -> bool {
    let case = Case { message: message.replace('\n', "\r\n"), ..Case::new("") };
    let script = format!("require \"body\"; if body {arguments} {{ discard; }}");
    case.outcome(&script).expect("runs").actions.is_empty()
}

#[test]
fn text_of_html_is_searched_as_displayed() {
    for media_type in ["text/html", "application/xhtml+xml"] {
        let message =
            format!("Content-Type: {media_type}\n\n<p class=x>Dear\n Mr&nbsp;M&uuml;l<b>ler</b></p>\n");
        assert!(holds(&message, r#":text :is "Dear Mr Müller""#));
        assert!(!holds(&message, r#":contains "class""#));
        assert!(holds(&message, r#":content "" :contains "M&uuml;l<b>""#));
    }
    let long = format!("Content-Type: text/html\n\n{}M&uuml;ller", "<p class=x>some text</p>".repeat(30_000));
    assert!(holds(&long, r#":contains "text Müller""#));
    assert!(!holds(&long, r#":contains ["class", "textsome"]"#));
}

#[test]
fn containers_offer_their_own_text() {
    let message = "Content-Type: multipart/mixed; boundary=b\n\nbefore\n--b\nContent-Type: message/rfc822\n\n\
                   Subject: =?utf-8?q?gr=C3=BCn?=\n\ninside\n--b--\nafter";
    assert!(holds(message, r#":content "message/rfc822" :contains "Subject: grün""#));
    assert!(holds(message, r#":content "multipart" :is "before""#));
    assert!(holds(message, r#":content "multipart/mixed" :is "after""#));
    assert!(!holds(message, r#":content ["message", "multipart"] :contains ["inside", "--b", "Content"]"#));
    assert!(!holds(message, r#":text :contains ["before", "Subject"]"#));
}

#[test]
fn large_attachment_does_not_hide_text() {
    let message = format!(
        "Content-Type: multipart/mixed; boundary=b\n\n--b\nContent-Type: image/png\n\n{}\n--b\n\nhello\n--b--\n",
        "x".repeat(5 << 20)
    );
    assert!(holds(&message, r#":contains "hello""#));
}

#[test]
fn message_without_body_matches_nothing() {
    for arguments in [r#":raw :contains """#, r#":contains """#] {
        assert!(!holds("Subject: x\n", arguments));
        assert!(holds("Subject: x\n\n", arguments));
    }
}
