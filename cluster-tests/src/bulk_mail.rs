//! Fills mailboxes with many different messages that form Threads.

use std::fmt::Write as _;
use std::ops::Range;
use std::time::Duration;

use crate::line_client::LineClient;
use crate::server::{PASSWORD, Service, TestServer, address};

/// Messages in one APPEND.
const APPENDED_MESSAGES: u64 = 500;

/// Returns the message with this number. Each run of `thread_length` numbers is a Thread, in which each message
/// answers the one before.
pub fn message(number: u64, thread_length: u64) -> String {
    let thread = number / thread_length;
    let reply = match number % thread_length {
        0 => "Subject:".to_owned(),
        _ => format!("In-Reply-To: <{}@bulk.test>\r\nSubject: Re:", number - 1),
    };
    let topic = thread.wrapping_mul(0x9e37_79b9_7f4a_7c15);
    format!(
        "From: Sender {0} <sender{0}@elsewhere.test>\r\nTo: reader@elsewhere.test\r\n\
         Message-ID: <{number}@bulk.test>\r\n{reply} Topic {topic:x}\r\n\r\nMessage {number}.\r\n",
        number % 97
    )
}

/// Appends the messages with these numbers to a mailbox, which is created if necessary. Nine in ten are seen.
pub fn append(server: &TestServer, account: &str, mailbox: &str, numbers: Range<u64>, thread_length: u64) {
    let mut wire = LineClient::connect_tls(server.port(Service::Imaps), server.authority());
    wire.set_timeout(Duration::from_secs(600)).expect("a socket");
    let mut run = |command: &str| {
        wire.send_line(&format!("t {command}"));
        wire.expect_after("t ").pop().expect("a tagged line")
    };
    run(&format!("LOGIN {} \"{PASSWORD}\"", address(account)));
    run(&format!("CREATE {mailbox}"));
    for first in numbers.clone().step_by(APPENDED_MESSAGES as usize) {
        let mut command = format!("APPEND {mailbox}");
        for number in first..numbers.end.min(first + APPENDED_MESSAGES) {
            let message = message(number, thread_length);
            let flags = if number % 10 == 0 { "" } else { "\\Seen" };
            write!(command, " ({flags}) {{{}+}}\r\n{message}", message.len()).expect("a string");
        }
        let reply = run(&command);
        assert!(reply.starts_with("t OK"), "{reply}");
    }
}
