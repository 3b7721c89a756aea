//! What a share does not give: mail that is not in it, and users of other domains.

use std::fs;

use serde_json::json;
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::programs::{run, run_with};
use sterna_cluster_tests::server::{Options, PASSWORD, TestServer, address};

use super::support::{answer, append, ask, is_ok, of_ann};
use crate::support::mail;

const EVE: &str = "eve@other.test";
const SECRET: &str = "Subject: secret\r\n\r\nHello.\r\n";
const ACROSS_DOMAINS: &str = "[sharing]\nacross_domains = true\n";

fn add_eve(server: &TestServer) {
    server.cli(&["domain", "add", "other.test"]);
    let mut add = server.command(&["account", "add", EVE, "--password-stdin"]);
    run_with(&mut add, format!("{PASSWORD}\n").as_bytes()).succeeded();
}

#[test]
fn catenate_refuses_expunged_uid() {
    let server = TestServer::start(&["ann", "bob"]);
    let mut ann = mail::log_in(&server, "ann");
    let mut bob = mail::log_in(&server, "bob");
    (0..3).for_each(|_| drop(mail::command(&mut ann, &append("INBOX", SECRET))));
    for command in [
        "SELECT INBOX",
        "UID MOVE 1 Archive",
        "UID STORE 2 +FLAGS (\\Deleted)",
        "EXPUNGE",
        "SETACL INBOX bob lr",
    ] {
        mail::command(&mut ann, command);
    }
    mail::command(&mut bob, &format!("EXAMINE {}", of_ann("INBOX")));
    for mailbox in [format!("/Other%20Users/{}/INBOX/", address("ann")), String::new()] {
        for (uid, expected) in [(1, "t NO [BADURL"), (2, "t NO [BADURL"), (3, "t OK")] {
            for section in ["", "/;SECTION=HEADER"] {
                let answer =
                    ask(&mut bob, &format!("APPEND INBOX CATENATE (URL \"{mailbox};UID={uid}{section}\")"));
                assert!(answer.starts_with(expected), "UID {uid}: {answer}");
            }
        }
    }
}

#[test]
fn stalled_append_ends_with_its_rights() {
    let server = TestServer::start(&["ann", "bob"]);
    let mut ann = mail::log_in(&server, "ann");
    for (start, rest) in [
        ("APPEND INBOX CATENATE (TEXT {1}".to_owned(), "x URL \";UID=1\")"),
        (format!("APPEND {} {{1}}", of_ann("INBOX")), "x"),
    ] {
        mail::command(&mut ann, "SETACL INBOX bob lri");
        let mut bob = mail::log_in(&server, "bob");
        mail::command(&mut bob, &format!("EXAMINE {}", of_ann("INBOX")));
        bob.send_line(&format!("t {start}"));
        bob.expect("+ ");
        mail::command(&mut ann, "DELETEACL INBOX bob");
        mail::command(&mut ann, &append("INBOX", SECRET));
        bob.send_line(rest);
        let answer = answer(&mut bob);
        assert!(answer.starts_with("* BYE"), "{start}: {answer}");
    }
    assert_eq!((mail::count(&server, "ann"), mail::count(&server, "bob")), (2, 0));
}

#[test]
fn rename_exposes_no_mailbox_below_new_name() {
    let server = TestServer::start(&["ann", "bob"]);
    let mut ann = mail::log_in(&server, "ann");
    let mut bob = mail::log_in(&server, "bob");
    for command in ["CREATE P/Open/a", "CREATE P/Closed/a/b", "SETACL P bob lkx", "SETACL P/Open/a bob lrx"] {
        mail::command(&mut ann, command);
    }
    mail::command(&mut bob, &format!("DELETE {}", of_ann("P/Closed/a")));
    mail::command(&mut bob, &format!("DELETE {}", of_ann("P/Closed")));
    mail::command(&mut bob, &format!("RENAME {} {}", of_ann("P/Open"), of_ann("P/Closed")));
    let answer = ask(&mut bob, &format!("EXAMINE {}", of_ann("P/Closed/a/b")));
    assert!(answer.starts_with("t NO [NOPERM]"), "{answer}");
}

#[test]
fn acl_refuses_other_domain() {
    let server = TestServer::start(&["ann"]);
    add_eve(&server);
    let mut ann = mail::log_in(&server, "ann");
    for entry in [EVE.to_owned(), format!("-{EVE}")] {
        let answer = ask(&mut ann, &format!("SETACL INBOX {entry} lr"));
        assert!(answer.starts_with("t NO [NOPERM]"), "{answer}");
    }
    for place in [&[][..], &["--mailbox", "INBOX"]] {
        let refused =
            run(server.command(&["account", "share", &address("ann"), "--with", EVE]).args(place)).failed();
        assert!(refused.stderr.contains("sharing.across_domains"), "{}", refused.stderr);
    }
    assert!(!ask(&mut ann, "GETACL INBOX").contains(EVE));
}

#[test]
fn answers_reveal_no_foreign_account() {
    let server = TestServer::start(&["ann"]);
    add_eve(&server);
    let mut ann = mail::log_in(&server, "ann");
    let differs = |command: &&str| {
        let [existing, missing] = [EVE, "nobody@other.test"]
            .map(|user| ask(&mut ann, &command.replace('@', user)).replace(user, "@"));
        existing != missing
    };
    let commands = [
        "LISTRIGHTS INBOX @",
        "DELETEACL INBOX @",
        "SETACL INBOX @ -r",
        "SETACL INBOX @ lr",
        "MYRIGHTS \"Other Users/@/Missing\"",
        "UNSUBSCRIBE \"Other Users/@/INBOX\"",
        "CREATE \"Other Users/@/a//b\"",
        "RENAME \"Other Users/@/INBOX\" a//b",
        "STATUS \"Other Users/@/INBOX\" (MESSAGES)",
        "GETQUOTA \"Other Users/@/\"",
    ];
    assert_eq!(commands.into_iter().filter(differs).collect::<Vec<_>>(), [""; 0]);
}

#[test]
fn shares_api_reveals_no_foreign_account() {
    let server = TestServer::start(&["ann"]);
    add_eve(&server);
    let (ann, path) =
        (ApiCaller::log_in(&server, &address("ann")), format!("/accounts/{}/shares", address("ann")));
    for (rights, negative, status) in [("", false, 200), ("l", true, 403), ("lr", false, 403)] {
        let [existing, missing] = [EVE, "nobody@other.test"].map(|user| {
            ann.call("PUT", &path, &json!({ "with": user, "rights": rights, "negative": negative }))
        });
        assert_eq!(existing, missing);
        assert_eq!(existing.0, status, "{existing:?}");
    }
}

#[test]
fn share_across_domains_outlives_its_setting() {
    let options = Options { settings: ACROSS_DOMAINS.to_owned(), ..Options::default() };
    let mut server = TestServer::start_with(&["ann"], &options);
    add_eve(&server);
    mail::command(&mut mail::log_in(&server, "ann"), &format!("SETACL INBOX {EVE} lrs"));
    server.kill();
    let settings = fs::read_to_string(server.configuration()).expect("the configuration");
    fs::write(server.configuration(), settings.replace(ACROSS_DOMAINS, "")).expect("a writable file");
    server.run();

    let (mut ann, mut eve) = (mail::log_in(&server, "ann"), mail::log_in(&server, "ann"));
    mail::command(&mut eve, "UNAUTHENTICATE");
    mail::command(&mut eve, &format!("LOGIN {EVE} \"{PASSWORD}\""));
    let status = format!("STATUS {} (MESSAGES)", of_ann("INBOX"));
    assert!(!is_ok(&ask(&mut ann, &format!("SETACL INBOX {EVE} +i"))));
    mail::command(&mut ann, &format!("SETACL INBOX {EVE} -s"));
    assert!(is_ok(&ask(&mut eve, &status)));
    mail::command(&mut ann, &format!("DELETEACL INBOX {EVE}"));
    assert!(!is_ok(&ask(&mut eve, &status)));
}

#[test]
fn share_with_group_ends_with_group() {
    let server = TestServer::start(&["ann", "bob"]);
    let [ann, team] = ["ann", "team"].map(address);
    server.cli(&["group", "add", &team, "--owner", &ann]);
    server.cli(&["group", "add-member", &team, &address("bob")]);
    server.cli(&["account", "share", &ann, "--with", &team]);
    let shares = || server.cli(&["account", "shares", &ann]).stdout;
    assert!(shares().contains(&team));
    let mut bob = mail::log_in(&server, "bob");
    let status = format!("STATUS {} (MESSAGES)", of_ann("INBOX"));
    assert!(is_ok(&ask(&mut bob, &status)));
    server.cli(&["group", "delete", "--yes", &team]);
    assert!(!is_ok(&ask(&mut bob, &status)));
    assert!(shares().contains("deleted group"));
    server.cli(&["account", "shares", &ann, "--repair"]);
    assert!(!shares().contains("deleted group"));
}

#[test]
fn withdrawal_reaches_subfolders_and_deletion_ends_share() {
    let server = TestServer::start(&["ann", "bob", "cid"]);
    let [mut ann, mut bob, mut cid] = ["ann", "bob", "cid"].map(|name| mail::log_in(&server, name));
    let share = |mailbox: &str, name: &str, flag: &str| {
        server.cli(&[
            "account",
            "share",
            &address("ann"),
            "--mailbox",
            mailbox,
            "--with",
            &address(name),
            flag,
        ]);
    };
    mail::command(&mut ann, "CREATE Plans/Merger");
    share("Plans", "bob", "--read-only");
    share("Plans/Merger", "cid", "--read-only");
    let status = |mailbox: &str| format!("STATUS {} (MESSAGES)", of_ann(mailbox));
    assert!(is_ok(&ask(&mut bob, &status("Plans/Merger"))));
    share("Plans", "bob", "--remove");
    assert!(!is_ok(&ask(&mut bob, &status("Plans/Merger"))));
    assert!(is_ok(&ask(&mut cid, &status("Plans/Merger"))));

    // A sharee takes nothing from a folder that it may not administer.
    for command in ["SETACL Plans bob lra", "SETACL Plans cid lr"] {
        mail::command(&mut ann, command);
    }
    mail::command(&mut bob, &format!("DELETEACL {} cid", of_ann("Plans")));
    assert!(is_ok(&ask(&mut cid, &status("Plans/Merger"))));

    mail::command(&mut ann, "RENAME Plans Trash/Plans");
    assert!(!is_ok(&ask(&mut bob, &status("Trash/Plans"))));
    assert!(!is_ok(&ask(&mut cid, &status("Trash/Plans/Merger"))));
}
