//! Bounces and refusals in the forms that common servers use.

use super::Notice::{AutomaticReply, DeadAddress, Other};
use super::{Notice, is_dead_address, read};

const RETURNED: &str = "Received: by a.example\nSubject: x\n\nAction: failed\nStatus: 5.1.1\nUser unknown\n";

fn notice(message: &str) -> Notice {
    read(format!("Auto-Submitted: auto-replied\n{message}").replace('\n', "\r\n").as_bytes())
}

fn dsn(action: &str, reply: &str) -> Notice {
    notice(&format!(
        "Content-Type: multipart/report; boundary=b\n\n--b\n\nSorry.\n--b\n\
         Content-Type: message/delivery-status\n\nAction: {action}\nStatus: 5.0.0\n\
         Diagnostic-Code: smtp;\n {reply}\n--b\nContent-Type: message/rfc822\n\n{RETURNED}--b--\n"
    ))
}

#[test]
fn only_failures_of_the_address_count() {
    for (reply, expected) in [
        ("550 5.1.1 Unbekannt", DeadAddress),
        ("550 <bob@b.example>... No such user", DeadAddress),
        ("550 5.7.1 User unknown", DeadAddress),
        ("550 5.2.1 Inactive", DeadAddress),
        ("550 5.4.1 Recipient address rejected: Access denied", DeadAddress),
        ("550 spam@relay.example: mailbox unavailable", DeadAddress),
        ("550 5.7.26 Unauthenticated", Other),
        ("550 5.1.1 Sender address rejected: User unknown", Other),
        ("553 5.1.8 Domain does not exist", Other),
        ("554 5.7.1 Recipient address rejected: Access denied", Other),
        ("550 mailbox unavailable: your IP is blocked", Other),
        ("550 5.2.1 The user gets mail at too high a rate", Other),
        ("552 5.2.2 Voll", Other),
        ("554 Refused from 5.1.1.7", Other),
    ] {
        assert_eq!(is_dead_address("5.0.0", reply), expected == DeadAddress, "{reply}");
        assert_eq!(dsn("failed", reply), expected, "{reply}");
        assert_eq!(dsn("delayed", reply), Other, "{reply}");
        for header in
            ["X-Failed-Recipients: bob@b.example", "From: MAILER-DAEMON@b.example", "Subject: failure notice"]
        {
            assert_eq!(notice(&format!("{header}\n\n{reply}\n\n{RETURNED}")), expected, "{header}: {reply}");
        }
    }
}

#[test]
fn notices_differ_from_automatic_replies() {
    for (message, expected) in [
        ("From: bob@b.example\nSubject: Re: Undeliverable\n\nI am away. No such user.", AutomaticReply),
        ("X-Failed-Recipients: bob@b.example\n\nNot delivered.", DeadAddress),
        ("From: postmaster@b.example\nContent-Transfer-Encoding: base64\n\nVXNlciB1bmtub3du", DeadAddress),
        ("From: postmaster@b.example\nContent-Type: text/html\n\n<b>User</b> unknown", DeadAddress),
        ("From: postmaster@b.example\n\nHost unknown. We will keep trying.", Other),
        ("From: postmaster@b.example\n\nRefused:\n  Subject: User unknown", Other),
    ] {
        assert_eq!(notice(message), expected, "{message}");
    }
}
