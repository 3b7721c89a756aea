//! An import copies all mail of its source, or says what it left out. The IMAP server of these tests imitates
//! what Gmail and Exchange are documented to do.

use std::fs;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::{TcpListener, TcpStream};
use std::os::unix::fs::symlink;
use std::thread;

use sterna_cluster_tests::programs::{Run, run, run_with};
use sterna_cluster_tests::server::{TestServer, address};

use crate::support::mail;

/// A message's text that stands for `BODY[] NIL`.
const NO_TEXT: &str = "NIL";
/// A message's text that stands for a message that is counted, but not listed.
const UNLISTED: &str = "unlisted";

/// A folder: its attributes, its name, and the subjects of its messages.
type Folder = (&'static str, &'static str, &'static [&'static str]);

const GMAIL: &[Folder] = &[
    ("\\All", "[Gmail]/All Mail", &["new", "filed", "archived"]),
    ("\\Important", "[Gmail]/Important", &["new", "archived"]),
    ("\\Flagged", "[Gmail]/Starred", &["filed"]),
    ("", "INBOX", &["new"]),
    ("", "Work", &["filed"]),
];

/// Answers one connection.
fn serve(mut socket: TcpStream, capability: &str, folders: &[Folder]) -> std::io::Result<()> {
    let mut lines = BufReader::new(socket.try_clone()?).lines();
    let mut opened: &[&str] = &[];
    socket.write_all(b"* OK ready\r\n")?;
    while let Some(line) = lines.next().transpose()? {
        let words: Vec<&str> = line.split(' ').collect();
        let mut reply = String::new();
        match words[1] {
            "CAPABILITY" => reply = format!("* CAPABILITY IMAP4rev1 AUTH=PLAIN {capability}\r\n"),
            "AUTHENTICATE" => {
                socket.write_all(b"+ \r\n")?;
                lines.next();
            }
            "LIST" => reply.extend(
                folders.iter().map(|(uses, name, _)| format!("* LIST ({uses}) \"/\" \"{name}\"\r\n")),
            ),
            "EXAMINE" => {
                opened = folders
                    .iter()
                    .find(|folder| line.ends_with(&format!("\"{}\"", folder.1)))
                    .expect("a folder")
                    .2;
                reply = format!("* {} EXISTS\r\n* OK [UIDVALIDITY 7] valid\r\n", opened.len());
            }
            "UID" => {
                let is_wanted = |uid: usize| {
                    words[3].split(',').any(|range| {
                        let (first, last) = range.split_once(':').unwrap_or((range, range));
                        (first.parse().expect("a UID")..=last.parse().unwrap_or(usize::MAX)).contains(&uid)
                    })
                };
                let wanted =
                    (1..).zip(opened).filter(|(uid, subject)| is_wanted(*uid) && **subject != UNLISTED);
                reply.extend(wanted.map(|(uid, subject)| fetch(&line, uid, subject)));
            }
            _ => {}
        }
        socket.write_all(format!("{reply}{} OK done\r\n", words[0]).as_bytes())?;
    }
    Ok(())
}

fn fetch(command: &str, uid: usize, subject: &str) -> String {
    let text = format!("Subject: {subject}\r\n\r\nHello.\r\n");
    let items = match (command.contains("BODY.PEEK[]"), subject) {
        (true, NO_TEXT) => "BODY[] NIL".to_owned(),
        (true, _) => format!("BODY[] {{{}}}\r\n{text}", text.len()),
        _ if command.contains("X-GM-MSGID") => {
            format!("RFC822.SIZE {} X-GM-MSGID {}", text.len(), subject.bytes().map(u64::from).sum::<u64>())
        }
        _ => format!("RFC822.SIZE {}", text.len()),
    };
    format!("* {uid} FETCH (UID {uid} {items})\r\n")
}

/// Imports these folders into the account.
fn import(
    server: &TestServer,
    account: &str,
    capability: &'static str,
    folders: &'static [Folder],
    options: &[&str],
) -> Run {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let port = listener.local_addr().expect("bound").port().to_string();
    thread::spawn(move || serve(listener.accept()?.0, capability, folders));
    let mut command = server.command(&["import", "imap", &address(account), "127.0.0.1", "--port", &port]);
    run_with(command.args(["--security", "none", "--password-stdin"]).args(options), b"word\n")
}

/// Returns `mailbox: subject` for each message of the account.
pub(super) fn all_mail(server: &TestServer, account: &str) -> Vec<String> {
    let mut wire = mail::log_in(server, account);
    let mut found = Vec::new();
    for line in mail::command(&mut wire, "LIST \"\" *")
        .iter()
        .filter(|line| !line.to_lowercase().contains("\\noselect"))
    {
        let name = line.split_once("\"/\" ").expect("a name").1;
        if mail::command(&mut wire, &format!("EXAMINE {name}")).iter().any(|line| line == "* 0 EXISTS") {
            continue;
        }
        let lines = mail::command(&mut wire, "FETCH 1:* BODY.PEEK[]");
        let subjects =
            lines.iter().flat_map(|line| line.lines()).filter_map(|line| line.strip_prefix("Subject: "));
        found.extend(subjects.map(|subject| format!("{}: {subject}", name.trim_matches('"'))));
    }
    found.sort();
    found
}

#[test]
fn all_mail_adds_only_archived_messages() {
    let server = TestServer::start(&["ann", "bob"]);
    // Other servers have such folders too, without Gmail's ids.
    for (account, capability) in [("ann", "X-GM-EXT-1"), ("bob", "")] {
        for totals in ["copied: 3; copied before: 0;", "copied: 0; copied before: 3;"] {
            let told = import(&server, account, capability, GMAIL, &[]).succeeded().stdout;
            assert_eq!(all_mail(&server, account), ["Archive: archived", "INBOX: new", "Work: filed"]);
            assert!(told.contains(totals), "{told}");
        }
    }
}

#[test]
fn hidden_or_excluded_all_mail_is_named() {
    let server = TestServer::start(&["ann"]);
    let told = import(&server, "ann", "X-GM-EXT-1", GMAIL, &["--exclude", "[Gmail]/All Mail"]).succeeded();
    assert!(told.stderr.contains("archived mail that is in no other folder is left out"), "{}", told.stderr);
    let told = import(&server, "ann", "X-GM-EXT-1", &GMAIL[1..], &[]).succeeded();
    assert!(told.stderr.contains("Gmail hides All Mail"), "{}", told.stderr);
    assert_eq!(all_mail(&server, "ann"), ["Archive: archived", "INBOX: new", "Work: filed"]);
}

#[test]
fn unmatched_exclusion_copies_nothing() {
    let server = TestServer::start(&["ann"]);
    let told =
        import(&server, "ann", "", GMAIL, &["--exclude", "Work", "--exclude", "[Google Mail]"]).failed();
    assert!(told.stderr.contains("--exclude [Google Mail] matches no folder"), "{}", told.stderr);
    assert_eq!(mail::count(&server, "ann"), 0);
}

#[test]
fn notice_of_exchange_is_reported_and_retried() {
    const NOTICE: &str = "Retrieval using the IMAP4 protocol failed for the following message: 2";
    let server = TestServer::start(&["ann"]);
    let told = import(&server, "ann", "", &[("", "INBOX", &["one", NOTICE])], &[]).failed();
    assert!(told.stderr.contains("not copied: INBOX, UID 2: Exchange"), "{}", told.stderr);
    import(&server, "ann", "", &[("", "INBOX", &["one", "two"])], &[]).succeeded();
    assert_eq!(all_mail(&server, "ann"), ["INBOX: one", "INBOX: two"]);
}

#[test]
fn withheld_messages_fail_the_import() {
    let server = TestServer::start(&["ann"]);
    let told = import(&server, "ann", "", &[("", "INBOX", &["one", NO_TEXT, UNLISTED])], &[]).failed();
    for text in ["UID 2: the server returned no text", "lists 1 fewer messages", "copied: 1;"] {
        assert!(told.all().contains(text), "{text}: {}", told.all());
    }
}

#[test]
fn unusual_files_are_copied_or_reported() {
    let server = TestServer::start(&["ann"]);
    let root = tempfile::tempdir().expect("a folder");
    let from = "From ann@example.org Thu Jan  1 00:00:10 1970\n";
    for (name, text) in [
        ("maildir/cur/1", "Subject: top\n\nx\n".to_owned()),
        ("maildir/.a/cur/2", "Subject: outer\n\nx\n".to_owned()),
        ("maildir/.a/.b/cur/3", "Subject: inner\n\nx\n".to_owned()),
        (
            "mbox/good",
            format!("{from}Subject: first\n\nx\n\n{from}Subject: DON'T DELETE THIS MESSAGE\n\nx\n"),
        ),
        ("mbox/good.msf", "// index".to_owned()),
        ("mbox/marked", format!("damaged\n{from}Subject: marked\n\nx\n")),
        ("mbox/one.msg", "Subject: single\n\nx\n".to_owned()),
    ] {
        let path = root.path().join(name);
        fs::create_dir_all(path.parent().expect("a folder")).expect("made");
        fs::write(path, text).expect("written");
    }
    symlink("missing", root.path().join("maildir/cur/4")).expect("linked");
    let import = |kind: &str, options: &[&str]| {
        run(server.command(&["import", kind, &address("ann")]).arg(root.path().join(kind)).args(options))
    };
    let told = [import("maildir", &[]), import("mbox", &[])];
    let wanted = ["INBOX: top", "a/b: inner", "a: outer", "good: DON'T DELETE THIS MESSAGE", "good: first"];
    assert_eq!(all_mail(&server, "ann"), wanted);
    for (told, totals) in told.into_iter().zip(["not copied: 1.", "not copied: 2."]) {
        assert!(told.failed().stdout.contains(totals), "{totals}");
    }
    import("mbox", &["--exclude", "marked", "--exclude", "one.msg"]).succeeded();
}
