//! Every IMAP command against the state and the rights that it needs (RFC 9051 §3, RFC 4314 §4).

use std::collections::BTreeSet;

use sterna_cluster_tests::line_client::LineClient;
use sterna_cluster_tests::server::{Service, TestServer, address};

use super::support::{append, ask, is_ok, of_ann};
use crate::support::mail;

const PARSER: &str = include_str!("../../../../node/imap/src/codec/parse.rs");
const ALL_RIGHTS: &str = "lrswipkxtea";

/// Commands that need no login.
const BEFORE_LOGIN: [&str; 7] = ["CAPABILITY", "NOOP", "LOGOUT", "ID", "STARTTLS", "LOGIN", "AUTHENTICATE"];

/// A command, and the rights that it needs on Ann's mailboxes: on the selected one, on `$N` and on `$T`. Each
/// word of the rights is needed, and one of its letters is enough.
type Row = (&'static str, [&'static str; 3]);

const ROWS: &[Row] = &[
    ("ENABLE CONDSTORE", ["", "", ""]),
    ("NAMESPACE", ["", "", ""]),
    ("GETJMAPACCESS", ["", "", ""]),
    ("IDLE", ["", "", ""]),
    ("COMPRESS DEFLATE", ["", "", ""]),
    ("UNAUTHENTICATE", ["", "", ""]),
    // Without the right, the mailbox is not subscribed anyway.
    ("UNSUBSCRIBE $N", ["", "", ""]),
    ("SUBSCRIBE $N", ["", "l", ""]),
    ("SELECT $N", ["", "r", ""]),
    ("EXAMINE $N", ["", "r", ""]),
    ("STATUS $N (MESSAGES)", ["", "r", ""]),
    ("GETQUOTAROOT $N", ["", "r", ""]),
    ("GETQUOTA \"Other Users/$A/\"", ["", "r", ""]),
    ("LIST \"\" $N", ["", "l", ""]),
    ("LSUB \"\" $N", ["", "l", ""]),
    ("LIST \"\" $N RETURN (STATUS (MESSAGES))", ["", "l r", ""]),
    ("LIST \"\" $N RETURN (METADATA (/shared/x))", ["", "l rswip", ""]),
    ("ESEARCH IN (mailboxes $N) ALL", ["", "l r", ""]),
    ("NOTIFY SET STATUS (mailboxes $N (MessageNew MessageExpunge))", ["", "l r", ""]),
    ("SETACL $N anyone -r", ["", "a", ""]),
    ("DELETEACL $N anyone", ["", "a", ""]),
    ("GETACL $N", ["", "a", ""]),
    ("LISTRIGHTS $N anyone", ["", "a", ""]),
    ("MYRIGHTS $N", ["", "lrikxa", ""]),
    ("GETMETADATA $N /shared/x", ["", "l rswip", ""]),
    ("SETMETADATA $N (/private/x \"1\")", ["", "l rswip", ""]),
    ("SETMETADATA $N (/shared/x \"1\")", ["", "l w", ""]),
    ("APPEND $T {1+}\r\nx", ["", "", "i"]),
    ("APPEND $T CATENATE (URL \"/Other%20Users/$A/N/;UID=1\")", ["", "r", "i"]),
    ("CREATE \"Other Users/$A/T/new\"", ["", "", "k"]),
    ("RENAME \"Other Users/$A/N/a\" \"Other Users/$A/T/a\"", ["", "x", "k"]),
    ("DELETE \"Other Users/$A/N/b\"", ["", "x", ""]),
    ("CHECK", ["r", "", ""]),
    ("CLOSE", ["r", "", ""]),
    ("UNSELECT", ["r", "", ""]),
    ("FETCH 1 BODY[]", ["r", "", ""]),
    ("UID FETCH 1 BODY[]", ["r", "", ""]),
    ("SEARCH ALL", ["r", "", ""]),
    ("ESEARCH ALL", ["r", "", ""]),
    ("SORT (DATE) UTF-8 ALL", ["r", "", ""]),
    ("THREAD REFS UTF-8 ALL", ["r", "", ""]),
    ("UIDBATCHES 500", ["r", "", ""]),
    ("STORE 1 +FLAGS (\\Seen)", ["r s", "", ""]),
    ("STORE 1 +FLAGS (\\Flagged)", ["r w", "", ""]),
    ("STORE 1 -FLAGS (\\Deleted)", ["r t", "", ""]),
    ("STORE 1 FLAGS ()", ["r swt", "", ""]),
    ("EXPUNGE", ["r e", "", ""]),
    ("COPY 1 $T", ["r", "", "i"]),
    ("MOVE 1 $T", ["r t e", "", "i"]),
    ("REPLACE 1 $T {1+}\r\nx", ["r t e", "", "i"]),
];

fn text(command: &str) -> String {
    command.replace("$N", &of_ann("N")).replace("$T", &of_ann("T")).replace("$A", &address("ann"))
}

#[test]
fn every_imap_command_has_a_row() {
    let (_, list) = PARSER.split_once("const WITH_ARGUMENTS").expect("the parser's list");
    let with_arguments = list.split_once("\n];").expect("its end").0.lines();
    let without = PARSER.lines().filter(|line| line.contains("\" => Some(Command::"));
    let parsed: BTreeSet<_> =
        with_arguments.chain(without).filter_map(|line| line.split('"').nth(1)).collect();
    let names = ROWS.iter().filter_map(|(command, _)| command.split(' ').next());
    assert_eq!(names.chain(BEFORE_LOGIN).collect::<BTreeSet<_>>(), parsed);
}

#[test]
fn imap_commands_need_their_state() {
    let server = TestServer::start(&["ann"]);
    // The server closes a connection after ten errors.
    for rows in ROWS.chunks(9) {
        let mut wire = LineClient::connect_tls(server.port(Service::Imaps), server.authority());
        wire.expect("* OK");
        for (command, _) in rows {
            let answer = ask(&mut wire, &text(command));
            assert!(
                ["t BAD Log in first", "t BAD No mailbox selected"].contains(&&*answer),
                "{command}: {answer}"
            );
        }
    }
    let mut wire = mail::log_in(&server, "ann");
    for (command, _) in ROWS.iter().filter(|(_, [selected, ..])| !selected.is_empty()) {
        assert_eq!(ask(&mut wire, &text(command)), "t BAD No mailbox selected", "{command}");
    }
}

/// Ann, who grants the rights, and Bob, who tries the commands.
struct Users<'s> {
    server: &'s TestServer,
    ann: LineClient,
    bob: LineClient,
}

impl Users<'_> {
    /// Returns whether the command works when Bob has these rights. He selects his mailbox before he loses
    /// any.
    fn works(&mut self, (command, needs): Row, rights: &[String; 3]) -> bool {
        if !needs[0].is_empty() {
            mail::command(&mut self.ann, &format!("SETACL S bob {ALL_RIGHTS}"));
            mail::command(&mut self.bob, &format!("SELECT {}", of_ann("S")));
        }
        for (mailbox, rights) in ["S", "N", "T"].iter().zip(rights) {
            mail::command(&mut self.ann, &format!("SETACL {mailbox} bob \"{rights}\""));
        }
        let answer = ask(&mut self.bob, &text(command));
        assert!(!answer.contains("t BAD") && !answer.contains("SERVERBUG"), "{command}: {answer}");
        if answer.contains("* BYE") {
            self.bob = mail::log_in(self.server, "bob");
        } else if answer.contains("[READ-") || !needs[0].is_empty() {
            ask(&mut self.bob, "UNSELECT");
        } else if command.starts_with("NOTIFY") {
            mail::command(&mut self.bob, "NOTIFY NONE");
        }
        // Commands that look for mailboxes succeed anyway, and leave out the response.
        let responses = ["METADATA", "STATUS", "ESEARCH", "LSUB", "LIST"];
        let response = responses.into_iter().find(|word| command.split([' ', '(']).any(|part| part == *word));
        is_ok(&answer) && response.is_none_or(|response| answer.contains(&format!("* {response} ")))
    }
}

#[test]
fn imap_commands_need_exactly_their_rights() {
    let server = TestServer::start(&["ann", "bob"]);
    let mut ann = mail::log_in(&server, "ann");
    let bob = mail::log_in(&server, "bob");
    for mailbox in ["S", "T", "N/a", "N/b"] {
        mail::command(&mut ann, &format!("CREATE {mailbox}"));
    }
    for mailbox in ["S", "S", "N"] {
        mail::command(&mut ann, &append(mailbox, "Subject: x\r\n\r\nHello.\r\n"));
    }
    let mut users = Users { server: &server, ann, bob };
    for row @ (command, needs) in ROWS.iter().copied().filter(|(_, needs)| *needs != [""; 3]) {
        let least =
            needs.map(|need| need.split_whitespace().map(|letters| &letters[..1]).collect::<String>());
        for (place, need) in needs.iter().enumerate() {
            for letters in need.split_whitespace() {
                let mut rights = least.clone();
                rights[place] = ALL_RIGHTS.replace(|letter| letters.contains(letter), "");
                assert!(!users.works(row, &rights), "{command} works with {rights:?}");
            }
        }
        assert!(users.works(row, &least), "{command} fails with {least:?}");
    }
}
