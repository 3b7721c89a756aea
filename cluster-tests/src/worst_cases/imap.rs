//! Worst cases of IMAP and POP3. Cases that need the same mailbox share it, so that one server can run them
//! all.

use super::case::{SENDER, WorstCase};
use super::imap_client::{Client, TIMEOUT};
use crate::line_client::LineClient;
use crate::server::{PASSWORD, Service, TestServer, address};

/// The cases.
pub const CASES: &[WorstCase] = &[
    WorstCase {
        name: "IMAP FETCH of one item 5,000 times",
        prepare: long_header,
        send: |server| ask_in(server, "Header", &format!("FETCH 1 ({})", list(5_000, |_| "BODY[]".into()))),
    },
    WorstCase {
        name: "IMAP FETCH of 128 decoded sections",
        prepare: attachment,
        send: |server| {
            ask_in(
                server,
                "INBOX",
                &format!("FETCH 1 ({})", list(128, |at| format!("BINARY.PEEK[1]<{at}.1>"))),
            )
        },
    },
    WorstCase {
        name: "IMAP FETCH of 32,000 field names",
        prepare: long_header,
        send: |server| {
            let names = list(32_000, |_| "z".into());
            ask_in(server, "Header", &format!("FETCH 1 BODY.PEEK[HEADER.FIELDS.NOT ({names})]"))
        },
    },
    WorstCase {
        name: "IMAP APPEND of two million addresses",
        prepare: |_| {},
        send: |server| Client::log_in(server).ask(&append("Trash", &many_addresses())),
    },
    WorstCase {
        name: "IMAP FETCH of two million addresses",
        prepare: |server| store(server, "Addresses", many_addresses),
        send: |server| ask_in(server, "Addresses", "FETCH 1 (ENVELOPE BODYSTRUCTURE)"),
    },
    WorstCase {
        name: "IMAP FETCH of 10,000 parts, 64 deep",
        prepare: |server| store(server, "Parts", many_parts),
        send: |server| {
            ask_in(server, "Parts", &format!("FETCH 1 (BODYSTRUCTURE BODY.PEEK[1{}])", ".1".repeat(63)))
        },
    },
    WorstCase {
        name: "IMAP SEARCH with 999 keys in a long subject",
        prepare: long_header,
        send: |server| ask_in(server, "Header", &format!("SEARCH {}", list(999, |_| "SUBJECT end".into()))),
    },
    WorstCase {
        name: "IMAP SEARCH with 256 fields and 64 texts",
        prepare: long_header,
        send: |server| {
            let keys = [list(256, |_| "HEADER last x".into()), list(64, |at| format!("TEXT w{at}"))];
            ask_in(server, "Header", &format!("SEARCH {}", keys.join(" ")))
        },
    },
    WorstCase {
        name: "IMAP SEARCH nested 127 deep",
        prepare: many_messages,
        send: |server| ask_in(server, "Many", &format!("SEARCH {}ALL", "OR SEEN ".repeat(127))),
    },
    WorstCase {
        name: "IMAP SORT with 16 criteria",
        prepare: many_messages,
        send: |server| {
            let criteria = "SUBJECT FROM TO CC DATE SIZE DISPLAYFROM DISPLAYTO";
            ask_in(server, "Many", &format!("SORT ({criteria} {criteria}) UTF-8 ALL"))
        },
    },
    WorstCase {
        name: "IMAP THREAD with 40 references each",
        prepare: many_messages,
        send: |server| ask_in(server, "Many", "THREAD REFERENCES UTF-8 ALL"),
    },
    WorstCase {
        name: "IMAP UID FETCH of a set of 64 kB",
        prepare: many_messages,
        send: |server| ask_in(server, "Many", &format!("UID FETCH {}1 FLAGS", "1:*,".repeat(16_000))),
    },
    WorstCase {
        name: "IMAP CATENATE of 1,000 URLs",
        prepare: attachment,
        send: |server| {
            let urls = list(1_000, |_| "URL \"/INBOX/;UID=1\"".into());
            Client::log_in(server).ask(&format!("APPEND Trash CATENATE ({urls})"))
        },
    },
    WorstCase {
        name: "IMAP LIST of one annotation 200 times",
        prepare: |server| {
            let value = "x".repeat(16 * 1024);
            Client::log_in(server).run(&format!("SETMETADATA INBOX (/private/x \"{value}\")"));
        },
        send: |server| {
            let names = list(200, |_| "/private/x".into());
            Client::log_in(server).ask(&format!("LIST \"\" INBOX RETURN (METADATA ({names}))"))
        },
    },
    WorstCase {
        name: "IMAP LIST with 64 patterns of 400 wildcards",
        prepare: many_mailboxes,
        send: |server| {
            let patterns = list(64, |at| format!("\"{}{at}\"", "*a".repeat(400)));
            Client::log_in(server).ask(&format!("LIST \"\" ({patterns})"))
        },
    },
    WorstCase {
        name: "IMAP ESEARCH in 1,000 mailboxes",
        prepare: many_mailboxes,
        send: |server| {
            let sources = list(10, |_| format!("subtree-one ({})", list(1_000, |at| format!("n{at}"))));
            Client::log_in(server).ask(&format!("ESEARCH IN ({sources} personal) UNSEEN"))
        },
    },
    WorstCase {
        name: "IMAP NOTIFY for more than 1,000 mailboxes",
        prepare: many_mailboxes,
        send: |server| {
            let group = "(personal (MessageNew MessageExpunge MailboxName MailboxMetadataChange))";
            Client::log_in(server).ask(&format!("NOTIFY SET {}", list(32, |_| group.into())))
        },
    },
    WorstCase { name: "IMAP COMPRESS with a literal of 16 MB", prepare: |_| {}, send: compressed_literal },
    WorstCase { name: "POP3 TOP 200 times at once", prepare: attachment, send: pipelined_top },
];

fn list(count: usize, item: impl Fn(usize) -> String) -> String {
    (0..count).map(item).collect::<Vec<_>>().join(" ")
}

fn append(mailbox: &str, message: &str) -> String {
    format!("APPEND {mailbox} {{{}+}}\r\n{message}", message.len())
}

fn ask_in(server: &TestServer, mailbox: &str, command: &str) -> String {
    let mut client = Client::log_in(server);
    client.run(&format!("EXAMINE {mailbox}"));
    client.ask(command)
}

/// Creates a mailbox with one message, unless the mailbox exists.
fn store(server: &TestServer, mailbox: &str, message: fn() -> String) {
    let mut client = Client::log_in(server);
    if client.ask(&format!("CREATE {mailbox}")) == "OK" {
        client.run(&append(mailbox, &message()));
    }
}

/// Stores a header of almost 1 MiB and 10,000 fields, whose subject is too long for a stored summary.
fn long_header(server: &TestServer) {
    store(server, "Header", || {
        format!(
            "Subject: {}end\r\n{}Last: x\r\n\r\nHello.\r\n",
            "word ".repeat(40_000),
            format!("A: {:80}\r\n", "b").repeat(9_990)
        )
    });
}

fn attachment(server: &TestServer) {
    let encoded = format!("{}\r\n", "QUJD".repeat(19)).repeat(2_000);
    let message = format!("Content-Type: a/b\r\nContent-Transfer-Encoding: base64\r\n\r\n{encoded}");
    Client::log_in(server).run(&append("INBOX", &message));
}

fn many_addresses() -> String {
    let to = format!("To: {}\r\n", "a,".repeat(10_000)).repeat(50);
    format!("{}\r\nHello.\r\n", format!("Content-Type: message/rfc822\r\n{to}\r\n").repeat(4))
}

fn many_parts() -> String {
    let level = |at| format!("Content-Type: multipart/mixed; boundary=b{at}x\r\n\r\n--b{at}x\r\n");
    let part = format!("--b0x\r\nContent-Type: a/b{}\r\n\r\n", ";c=d".repeat(10));
    format!("{}\r\n{}--b0x--\r\n", (0..70).map(level).collect::<String>(), part.repeat(10_000))
}

/// Stores 2,048 messages.
fn many_messages(server: &TestServer) {
    let mut client = Client::log_in(server);
    if client.ask("CREATE Many") == "OK" {
        let references = list(40, |at| format!("<{at}@x>"));
        client.run(&append("Many", &format!("Subject: Re: x\r\nReferences: {references}\r\n\r\nHello.\r\n")));
        client.run("SELECT Many");
        (0..11).for_each(|_| client.run("COPY 1:* Many"));
    }
}

/// Creates 1,024 mailboxes, with the longest and deepest names.
fn many_mailboxes(server: &TestServer) {
    let mut client = Client::log_in(server);
    for number in 0..32 {
        if client.ask(&format!("CREATE {number}{}{}", "a".repeat(900), "/a".repeat(31))) != "OK" {
            assert_eq!(number, 0, "only mailboxes that exist are refused");
            return;
        }
    }
}

/// Sends a literal that is too long, and then creates a mailbox. The client cannot read compressed responses,
/// so that mailbox shows that the server has read the literal to its end.
fn compressed_literal(server: &TestServer) -> String {
    const REPEATS: usize = 65_000;
    let mut client = Client::log_in(server);
    client.run("COMPRESS DEFLATE");
    // One block with the fixed codes of RFC 1951 §3.2.6, in which 13 bits repeat the last octet 258 times.
    let text = |text: &str| text.bytes().map(|octet| format!("{:08b}", 0x30 + octet)).collect::<String>();
    let before = text(&format!("t SELECT {{{}+}}\r\nx", 1 + 258 * REPEATS));
    let after = text("\r\nu CREATE Compressed\r\nv LOGOUT\r\n");
    let bits = format!("010{before}{}{after}0000000", "1100010100000".repeat(REPEATS));
    let octet = |bits: &[u8]| bits.iter().rev().fold(0, |octet, bit| octet << 1 | (bit - b'0'));
    client.0.send(&bits.as_bytes().chunks(8).map(octet).collect::<Vec<u8>>());
    client.0.until_closed();
    Client::log_in(server).ask("STATUS Compressed (MESSAGES)")
}

/// Only one session of an account gets the maildrop, and the others are refused.
fn pipelined_top(server: &TestServer) -> String {
    let mut wire = LineClient::connect_tls(server.port(Service::Pop3s), server.authority());
    wire.set_timeout(TIMEOUT).expect("a socket");
    wire.expect("+OK");
    wire.send_line(&format!("USER {}\r\nPASS {PASSWORD}", address(SENDER)));
    wire.expect("+OK");
    let login = wire.line().expect("an answer");
    if !login.starts_with("+OK") {
        return login.split(' ').take(2).collect::<Vec<_>>().join(" ");
    }
    wire.send_line(&format!("{}QUIT", "TOP 1 0\r\n".repeat(200)));
    assert_eq!(wire.until_closed().matches("\r\n.\r\n").count(), 200);
    "OK".to_owned()
}
