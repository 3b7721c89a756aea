//! Recorded dialogues of Thunderbird, Outlook and Apple Mail, played over real sockets.

use sterna_cluster_tests::server::TestServer;
use sterna_cluster_tests::transcript::play;

use crate::support::mail;

/// Plays the dialogues on one server that has three messages for ann. The dialogues do not remove these
/// messages.
fn play_all(files: &[&str]) {
    let server = TestServer::start(&["ann", "bob"]);
    for number in 1..=3 {
        mail::deliver(&server, "ann", &format!("number {number}"));
    }
    files.iter().for_each(|file| play(&server, file));
}

#[test]
fn thunderbird() {
    play_all(&["thunderbird-smtp.txt", "thunderbird-imap.txt"]);
}

#[test]
fn outlook() {
    play_all(&["outlook-smtp.txt", "outlook-imap.txt", "outlook-pop3.txt"]);
}

#[test]
fn apple_mail() {
    play_all(&["apple-mail-smtp.txt", "apple-mail-imap.txt"]);
}
