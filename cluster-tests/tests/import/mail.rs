//! Imports existing mail from Dovecot and hMailServer, and compares it message by message.
//! `STERNA_IMPORT_MESSAGES` sets the number of messages.

use std::collections::BTreeMap;
use std::fs::File;
use std::os::unix::fs::{chown, symlink};
use std::process::{Command, Stdio};

use serde::Deserialize;
use serde_json::json;
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::cluster::TestCluster;
use sterna_cluster_tests::dovecot::{self, Dovecot};
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::limited_proxy::{AtLimit, LimitedProxy};
use sterna_cluster_tests::programs::{Run, python, run, run_with};
use sterna_cluster_tests::server::{Options, PASSWORD, Service, TestServer, address};
use sterna_cluster_tests::test_env::setting;
use sterna_cluster_tests::{needs, require};

use crate::support::mail;

/// A message: the hash of its text, its flags, and its date.
type Message = (String, Vec<String>, Vec<i32>);

/// All mail of an account.
#[derive(Debug, PartialEq, Deserialize)]
struct Tree {
    folders: BTreeMap<String, Vec<Message>>,
    subscribed: Vec<String>,
}

impl Tree {
    fn of_dovecot(dovecot: &Dovecot) -> Self {
        let found = run(&mut of_dovecot(dovecot, "dump")).succeeded();
        let Self { folders, subscribed } = serde_json::from_str(&found.stdout).expect("JSON");
        let name = |name: String| name.replace('.', "/").replace("Gesendet", "Sent");
        let folders = folders.into_iter().map(|(folder, messages)| (name(folder), messages)).collect();
        Self { folders, subscribed: subscribed.into_iter().map(name).collect() }
    }

    fn of_sterna(server: &TestServer, account: &str) -> Self {
        Self::of_login(server, &address(account), PASSWORD)
    }

    fn of_login(server: &TestServer, login: &str, password: &str) -> Self {
        let mut dump = python("mail_tree.py");
        dump.args(["dump", &server.port(Service::Imaps).to_string()]).arg(server.authority());
        let found = run(dump.args([login, password])).succeeded();
        serde_json::from_str(&found.stdout).expect("JSON")
    }

    fn messages(&self) -> usize {
        self.folders.values().map(Vec::len).sum()
    }

    /// Checks that the account has exactly this mail. The account may have additional empty folders.
    #[track_caller]
    fn assert_moved_to(&self, server: &TestServer, account: &str) {
        self.assert_is(&Self::of_sterna(server, account), account);
    }

    #[track_caller]
    fn assert_is(&self, found: &Self, account: &str) {
        for (name, messages) in &self.folders {
            let moved = found.folders.get(name).unwrap_or_else(|| panic!("{name} is missing in {account}"));
            for (place, (wanted, moved)) in messages.iter().zip(moved).enumerate() {
                assert_eq!(moved, wanted, "{account}: message {place} of {name}");
            }
            assert_eq!(moved.len(), messages.len(), "{account}: messages of {name}");
        }
        assert_eq!(found.messages(), self.messages(), "{account}");
        let missing = self.subscribed.iter().find(|name| !found.subscribed.contains(name));
        assert_eq!(missing, None, "{account}: subscriptions");
    }
}

fn of_dovecot(dovecot: &Dovecot, command: &str) -> Command {
    let mut python = python("mail_tree.py");
    python
        .args([command, &dovecot.port.to_string()])
        .arg(dovecot.authority())
        .args(["old", dovecot::PASSWORD]);
    python
}

/// Starts Dovecot with a tree of mail.
fn start_dovecot() -> Dovecot {
    let dovecot = Dovecot::start();
    let count = setting("STERNA_IMPORT_MESSAGES").unwrap_or(350).to_string();
    run(of_dovecot(&dovecot, "fill").args([".", &count])).succeeded();
    dovecot
}

fn imap_import(server: &TestServer, dovecot: &Dovecot, account: &str, port: u16) -> Command {
    let mut command =
        server.command(&["import", "imap", &address(account), "localhost", "--password-stdin", "--json"]);
    command.args(["--login", "old", "--port", &port.to_string(), "--authority"]).arg(dovecot.authority());
    command
}

fn import_by_imap(server: &TestServer, dovecot: &Dovecot, account: &str, port: u16) -> Run {
    run_with(&mut imap_import(server, dovecot, account, port), dovecot::PASSWORD.as_bytes()).succeeded()
}

fn import_maildir(server: &TestServer, dovecot: &Dovecot, account: &str) -> Run {
    let path = dovecot.maildir("old");
    server.cli(&["import", "maildir", &address(account), path.to_str().expect("UTF-8"), "--json"])
}

#[track_caller]
fn assert_counts(run: &Run, copied: usize, existed: usize) {
    let found: serde_json::Value = serde_json::from_str(&run.stdout).expect("JSON");
    assert_eq!(
        found,
        serde_json::json!({ "copied": copied, "existed": existed, "failed": [] }),
        "{}",
        run.stderr
    );
}

#[test]
fn dovecot_mail_moves_by_maildir_and_imap() {
    require!(needs::dovecot(), needs::program("python3"));
    let dovecot = start_dovecot();
    let server = TestServer::start(&["file", "imap"]);
    let mail = Tree::of_dovecot(&dovecot);
    let count = mail.messages();
    assert_counts(&import_maildir(&server, &dovecot, "file"), count, 0);
    mail.assert_moved_to(&server, "file");
    // The proxy closes each connection after a limited number of octets.
    let proxy = LimitedProxy::start(dovecot.port, 50_000 + count * 500, AtLimit::Close);
    assert_counts(&import_by_imap(&server, &dovecot, "imap", proxy.port), count, 0);
    mail.assert_moved_to(&server, "imap");

    // New mail arrives at the source. Only the new mail is copied, whether by IMAP or from the Maildir.
    run(of_dovecot(&dovecot, "add").args([".", "Subject: late"])).succeeded();
    assert_counts(&import_by_imap(&server, &dovecot, "imap", dovecot.port), 1, count);
    assert_counts(&import_by_imap(&server, &dovecot, "imap", dovecot.port), 0, count + 1);
    assert_counts(&import_by_imap(&server, &dovecot, "file", dovecot.port), 1, count);
    assert_counts(&import_maildir(&server, &dovecot, "file"), 0, count + 1);
    let mail = Tree::of_dovecot(&dovecot);
    mail.assert_moved_to(&server, "file");
    mail.assert_moved_to(&server, "imap");
}

#[test]
fn killed_import_continues_without_duplicates() {
    require!(needs::dovecot(), needs::program("python3"));
    let dovecot = start_dovecot();
    let server = TestServer::start(&["ann"]);
    let mail = Tree::of_dovecot(&dovecot);
    let octets = 20_000 + 1_700 * mail.messages();
    // After half of the mail the old server stops responding.
    let proxy = LimitedProxy::start(dovecot.port, octets, AtLimit::Stall);
    let password = server.data().join("password");
    std::fs::write(&password, dovecot::PASSWORD).expect("written");
    let mut import = imap_import(&server, &dovecot, "ann", proxy.port);
    import.stdin(File::open(&password).expect("opens")).stdout(Stdio::null()).stderr(Stdio::null());
    let mut import = import.spawn().expect("the binary runs");
    wait_for("the import to be half done", || (proxy.limited() > 0).then_some(()));
    import.kill().expect("a child");
    import.wait().expect("a child");
    let half = Tree::of_sterna(&server, "ann").messages();
    assert!(0 < half && half < mail.messages(), "{half} of {}", mail.messages());

    run(of_dovecot(&dovecot, "add").args([".", "Subject: late"])).succeeded();
    let rest = mail.messages() + 1 - half;
    assert_counts(&import_by_imap(&server, &dovecot, "ann", dovecot.port), rest, half);
    Tree::of_dovecot(&dovecot).assert_moved_to(&server, "ann");
}

#[test]
fn import_on_server_continues_after_shutdown() {
    require!(needs::dovecot(), needs::program("python3"));
    let dovecot = start_dovecot();
    let settings =
        format!("[import]\nprivate_networks = [\"127.0.0.1\"]\nauthority = {:?}\n", dovecot.authority());
    let mut server = TestServer::start_with(&["ann"], &Options { settings, ..Options::default() });
    let mail = Tree::of_dovecot(&dovecot);
    let token = ApiCaller::token(&server);
    let import = |query: &str, port: u16| {
        // Dovecot takes its password as a token too.
        let oauth = !query.is_empty();
        let source = json!({ "host": "localhost", "port": port, "login": "old", "password": dovecot::PASSWORD, "oauth": oauth });
        token.ok("POST", &format!("/accounts/{}/import/imap{query}", address("ann")), &source)
    };
    let preview = import("?dry_run=true", dovecot.port);
    let folders = preview["result"]["folders"].as_array().unwrap_or_else(|| panic!("{preview}"));
    let new: u64 = folders.iter().filter_map(|folder| folder["new"].as_u64()).sum();
    assert_eq!((new as usize, mail::count(&server, "ann")), (mail.messages(), 0));

    // After half of the mail the old server stops responding.
    let proxy = LimitedProxy::start(dovecot.port, 20_000 + 1_700 * mail.messages(), AtLimit::Stall);
    let port = proxy.port;
    let interrupted = std::thread::scope(|scope| {
        let running = scope.spawn(|| import("", port));
        wait_for("the import to be half done", || (proxy.limited() > 0).then_some(()));
        server.stop();
        running.join().expect("a response")
    });
    assert_eq!(interrupted["error"]["message"], "the node shuts down: repeat the import");
    server.run();
    let half = Tree::of_sterna(&server, "ann").messages();
    assert!(0 < half && half < mail.messages(), "{half} of {}", mail.messages());
    let result = &import("", dovecot.port)["result"];
    assert_eq!(
        (&result["copied"], &result["existed"]),
        (&json!(mail.messages() - half), &json!(half)),
        "{result}"
    );
    mail.assert_moved_to(&server, "ann");
    assert_counts(&import_by_imap(&server, &dovecot, "ann", dovecot.port), 0, mail.messages());
    let audit = token.get("/audit").to_string();
    assert!(audit.contains("/import/imap") && audit.contains("localhost"), "{audit}");
    assert!(!audit.contains(dovecot::PASSWORD) && !server.log().contains(dovecot::PASSWORD));
}

#[test]
fn killed_maildir_import_continues_without_duplicates() {
    require!(needs::dovecot(), needs::program("python3"));
    let dovecot = start_dovecot();
    let server = TestServer::start(&["ann"]);
    let mail = Tree::of_dovecot(&dovecot);
    // The import opens each folder twice: first to count the messages, then to copy them. Replace the
    // keywords file with a named pipe. The test writes to the pipe only once, so the import stalls when it
    // opens INBOX the second time.
    let keywords = dovecot.maildir("old").join("dovecot-keywords");
    let text = std::fs::read(&keywords).expect("INBOX has keywords");
    std::fs::remove_file(&keywords).expect("removed");
    run(Command::new("mkfifo").arg(&keywords)).succeeded();
    let mut import = server.command(&["import", "maildir", &address("ann")]);
    import.arg(dovecot.maildir("old")).stdout(Stdio::null()).stderr(Stdio::null());
    let mut import = import.spawn().expect("the binary runs");
    run_with(Command::new("tee").arg(&keywords), &text).succeeded();
    wait_for("the first messages", || server.log().contains("messages imported").then_some(()));
    import.kill().expect("a child");
    import.wait().expect("a child");

    std::fs::remove_file(&keywords).expect("the pipe");
    std::fs::write(&keywords, text).expect("written");
    let rest = import_maildir(&server, &dovecot, "ann").stdout;
    let rest: serde_json::Value = serde_json::from_str(&rest).expect("JSON");
    let [copied, existed] = ["copied", "existed"].map(|name| rest[name].as_u64().unwrap_or(0) as usize);
    assert!(copied > 0 && existed > 0 && copied + existed == mail.messages(), "{rest}");
    mail.assert_moved_to(&server, "ann");
}

#[test]
fn repeated_import_leaves_deleted_empty_folder_deleted() {
    require!(needs::program("python3"));
    let server = TestServer::start(&["ann"]);
    let folder = tempfile::tempdir().expect("a temporary folder");
    let add = |name: &str| std::fs::create_dir_all(folder.path().join(name)).expect("a writable folder");
    let import = || {
        server.cli(&["import", "maildir", &address("ann"), folder.path().to_str().expect("UTF-8")]);
        Tree::of_sterna(&server, "ann")
    };
    add("cur");
    add(".Old/cur");
    assert!(import().folders.contains_key("Old"));
    let mut wire = mail::log_in(&server, "ann");
    mail::command(&mut wire, "UNSUBSCRIBE Old");
    mail::command(&mut wire, "DELETE Old");

    add(".New/cur");
    let found = import();
    assert!(found.folders.contains_key("New") && !found.folders.contains_key("Old"), "{found:?}");
    assert!(!found.subscribed.iter().any(|name| name == "Old"), "{found:?}");
    server.cli(&["import", "forget", "--yes", &address("ann")]);
    assert!(import().folders.contains_key("Old"));
}

#[test]
fn repeated_import_merges_changed_flags() {
    require!(needs::dovecot(), needs::program("python3"));
    let dovecot = start_dovecot();
    let server = TestServer::start(&["file", "imap"]);
    let path = |letters: &str| dovecot.maildir("old").join(format!("cur/4000000000.last:2,{letters}"));
    // Imports, checks the flags of the last message, and then changes them as a user.
    let round = |wanted: &[&str], change: &str| {
        import_by_imap(&server, &dovecot, "imap", dovecot.port);
        import_maildir(&server, &dovecot, "file");
        for account in ["file", "imap"] {
            let mut wire = mail::log_in(&server, account);
            mail::command(&mut wire, "SELECT INBOX");
            let reply = format!("{:?}", mail::command(&mut wire, "FETCH * FLAGS"));
            for flag in ["Answered", "Deleted", "Flagged", "Seen"] {
                assert_eq!(reply.contains(flag), wanted.contains(&flag), "{account}, {flag}: {reply}");
            }
            mail::command(&mut wire, &format!("STORE * {change}"));
        }
    };
    std::fs::write(path("F"), "Subject: last\n\ntext\n").expect("written");
    round(&["Flagged"], "+FLAGS (\\Answered)");
    std::fs::rename(path("F"), path("ST")).expect("renamed");
    round(&["Answered", "Seen"], "FLAGS (\\Flagged)");
    round(&["Flagged"], "FLAGS ()");
    // Under another name it is still the same message.
    std::fs::rename(path("ST"), path("").with_file_name("4000000001.other:2,R")).expect("renamed");
    round(&["Answered"], "FLAGS ()");
    round(&[], "FLAGS ()");
}

#[test]
fn links_in_maildir_copy_no_foreign_file() {
    require!(needs::root(), needs::program("python3"));
    let server = TestServer::start(&["ann"]);
    let folder = tempfile::tempdir().expect("a temporary folder");
    let maildir = folder.path().join("Maildir");
    let private = folder.path().join("private");
    for (path, name) in [(maildir.join("cur"), "1.own"), (private.clone(), "secret")] {
        std::fs::create_dir_all(&path).expect("a writable folder");
        std::fs::write(path.join(name), format!("Subject: {name}\n\n")).expect("written");
    }
    // The Maildir and the private file must have different owners, and only root can arrange that.
    chown(&maildir, Some(5000), None).expect("chown succeeds as root");
    for (target, link) in
        [("1.own", "cur/2.inside"), ("../../private/secret", "cur/3.outside"), ("../private", "new")]
    {
        symlink(target, maildir.join(link)).expect("linked");
    }
    let import =
        run(server.command(&["import", "maildir", &address("ann"), "--json"]).arg(&maildir)).failed();
    assert_eq!(import.stderr.matches("outside the Maildir").count(), 2, "{}", import.all());
    assert_eq!(Tree::of_sterna(&server, "ann").messages(), 2);
}

#[test]
fn import_logs_in_with_token() {
    require!(needs::dovecot(), needs::program("python3"));
    let dovecot = Dovecot::start();
    run(of_dovecot(&dovecot, "add").args([".", "Subject: one"])).succeeded();
    let server = TestServer::start(&["ann"]);
    let file = server.data().join("oauth");
    // This Dovecot accepts a token that equals the user's password.
    let import = |token: &str| {
        let utf16: Vec<u8> =
            format!("\u{feff}{token}\r\n").encode_utf16().flat_map(u16::to_le_bytes).collect();
        std::fs::write(&file, utf16).expect("written");
        let mut command =
            server.command(&["import", "imap", &address("ann"), "localhost", "--json", "--login", "old"]);
        command.args(["--port", &dovecot.port.to_string(), "--authority"]).arg(dovecot.authority());
        run(command.arg("--oauth-file").arg(&file))
    };
    let refused = import("expired").failed().all();
    assert!(refused.contains("refused the login of old"), "{refused}");
    assert_counts(&import(dovecot::PASSWORD).succeeded(), 1, 0);
}

#[test]
fn hmailserver_backup_moves_in_after_killed_import() {
    require!(needs::program("python3"));
    let server = TestServer::start(&[]);
    let folder = tempfile::tempdir().expect("a folder");
    // Use enough messages that each folder takes several batches.
    let count = setting("STERNA_IMPORT_MESSAGES").unwrap_or(1200).to_string();
    let written = run(python("hmailserver_backup.py").arg(folder.path()).arg(count)).succeeded();
    let mail: Tree = serde_json::from_str(&written.stdout).expect("JSON");
    let import = |option: &str| {
        let mut command = server.command(&["import", "hmailserver", option]);
        command.arg(folder.path().join("hMailServerBackup.xml")).arg(folder.path().join("DataBackup"));
        command
    };
    let json = |run: Run| serde_json::from_str::<serde_json::Value>(&run.stdout).expect("JSON");
    let ann = || json(run(&mut server.command(&["account", "show", "ann@old.test", "--json"])));
    let planned = run(&mut import("--dry-run")).succeeded();
    assert!(
        planned.stdout.contains("+ group team@old.test") && ann()["error"].is_object(),
        "{}",
        planned.stdout
    );
    for warning in [
        "ann@old.test: not imported: rule \"Archive\": it runs a function",
        "cid@old.test has no password: it is stored with Blowfish",
    ] {
        assert!(planned.stderr.contains(warning), "{}", planned.stderr);
    }

    // Replace the file of the last message in the last folder with a named pipe, so that the import stalls at
    // that message.
    let xml = std::fs::read(folder.path().join("hMailServerBackup.xml")).expect("written");
    let xml = String::from_utf8_lossy(&xml).replace('\0', "");
    let name = xml.rsplit("Filename=\"").next().and_then(|rest| rest.split('"').next()).expect("a message");
    let last = folder.path().join("DataBackup/OLD.test/Ann").join(&name[1..3]).join(name);
    let kept = folder.path().join("kept");
    std::fs::rename(&last, &kept).expect("renamed");
    run(Command::new("mkfifo").arg(&last)).succeeded();
    let mut killed =
        import("--json").stdout(Stdio::null()).stderr(Stdio::null()).spawn().expect("the binary runs");
    let half = mail.messages() as u64 / 2;
    wait_for("half of the mail", || ann()["messages"].as_u64().filter(|stored| *stored > half));
    killed.kill().expect("a child");
    killed.wait().expect("a child");

    std::fs::remove_file(&last).expect("the pipe");
    let incomplete = json(run(&mut import("--json")).failed());
    assert_eq!(incomplete["accounts"][0]["failed"][0]["reason"], "the data folder has no such file");
    std::fs::rename(&kept, &last).expect("renamed");
    let rest = json(run(&mut import("--json")).succeeded());
    assert_eq!(
        (&rest["accounts"][0]["copied"], &rest["changes"]),
        (&1.into(), &serde_json::json!([])),
        "{rest}"
    );
    mail.assert_is(&Tree::of_login(&server, "ann@old.test", "ann's password"), "ann");
    assert_eq!(Tree::of_login(&server, "bob@old.test", "short").messages(), 0);

    assert_eq!((&ann()["name"], &ann()["quota_octets"]), (&"Ann M\u{fc}ller".into(), &(500 << 20).into()));
    let directory = json(server.cli(&["export", "--directory", "--json"]));
    let bob = &directory["accounts"]["bob@old.test"];
    let team = &directory["groups"]["team@old.test"];
    assert_eq!((&bob["forward"][0], &bob["keep_copy"]), (&"ann@old.test".into(), &false.into()));
    assert_eq!(
        (&team["senders"], &team["members"][1]),
        (&"members".into(), &"someone@elsewhere.test".into())
    );
    assert_eq!(directory["aliases"], serde_json::json!({ "info@old.test": ["ann@old.test"] }));
    assert_eq!(directory["domain_aliases"]["older.test"], "old.test");
    assert_eq!(directory["domains"]["old.test"]["catch_all"], "bob@old.test");
    assert_eq!(directory["accounts"]["cid@old.test"]["enabled"], false);
}

/// Logs in by IMAP and reads all mail.
fn read_mail(server: &TestServer, account: &str, password: &str) -> Run {
    let mut dump = python("mail_tree.py");
    dump.args(["dump", &server.port(Service::Imaps).to_string()]).arg(server.authority());
    run(dump.args([&address(account), password]))
}

#[test]
fn accounts_and_aliases_move_with_their_passwords() {
    require!(needs::program("python3"));
    let server = TestServer::start(&["boss"]);
    let import = |arguments: &[&str], input: &str| run_with(&mut server.command(arguments), input.as_bytes());
    let table = "\u{feff}E-Mail;Name;Password;Quota\r\n\
        ann@example.test;M\u{fc}ller, Ann;{SSHA}gVo0yCOuyMbdYUdEQLBgnpwPTl2nALep;5 GB\r\n\
        bob@example.test;Bob;a plain password;0\r\n";
    let told = import(&["account", "import", "-"], table).succeeded().stdout;
    assert!(told.contains("Accounts created: 2;"), "{told}");
    let users = "eve:{BLF-CRYPT}$2y$05$/H9uJurwirdKaIH9KOH0a.o81bjaLymLVRdec6kRdJqubKCtVVsYO::::::\n";
    import(&["account", "import", "-", "--domain", "example.test"], users).succeeded();
    for (account, password) in
        [("ann", "correct horse"), ("bob", "a plain password"), ("eve", "correct horse")]
    {
        read_mail(&server, account, "wrong password").failed();
        // Log in twice: the first login replaces the imported hash, and the second login checks against the
        // new hash.
        for _ in 0..2 {
            read_mail(&server, account, password).succeeded();
        }
    }
    assert_eq!(server.log().matches("password hash replaced").count(), 2);

    let map = "sales@example.test ann@example.test, bob@example.test\n\
        boss@example.test boss@example.test, ann@example.test\n@example.test ann@example.test\n";
    let told = import(&["alias", "import", "-"], map).failed();
    assert!(told.stdout.contains("Aliases created: 2; already existing: 0; rejected: 1."), "{}", told.stdout);
    assert!(told.stderr.contains("line 3: a catch-all"), "{}", told.stderr);
    let resolved = server.cli(&["resolve", &address("boss")]).stdout;
    assert!(resolved.contains("ann@example.test") && resolved.contains("boss@example.test"), "{resolved}");
    let again = import(&["alias", "import", "-"], map.lines().next().expect("a line")).succeeded();
    assert!(again.stdout.contains("already existing: 1;"), "{}", again.stdout);
}

#[test]
fn unreadable_messages_are_named_and_counted() {
    let server = TestServer::start_with(
        &["ann"],
        &Options { smtp: "message_octets = 100000\n".to_owned(), ..Options::default() },
    );
    let folder = tempfile::tempdir().expect("a temporary folder");
    std::fs::create_dir(folder.path().join("cur")).expect("a writable folder");
    let large = "x".repeat(200_000);
    for (name, text) in [
        ("1.good:2,S", "a: b\n\nx\n"),
        ("2.packed:2,", "\u{1f}"),
        ("3.empty:2,", ""),
        ("4.large:2,", large.as_str()),
    ] {
        std::fs::write(folder.path().join("cur").join(name), text).expect("written");
    }
    std::fs::write(folder.path().join("cur/2.packed:2,"), b"\x1f\x8b\x08").expect("written");
    let path = folder.path().to_str().expect("UTF-8");
    for (copied, existed) in [(1, 0), (0, 1)] {
        let import =
            run(&mut server.command(&["import", "maildir", &address("ann"), path, "--json"])).failed();
        let found: serde_json::Value = serde_json::from_str(&import.stdout).expect("JSON");
        assert_eq!((&found["copied"], &found["existed"]), (&copied.into(), &existed.into()));
        let failed = found["failed"].as_array().expect("a list").iter();
        let mut names: Vec<_> = failed.map(|one| one["message"].as_str().expect("a name")).collect();
        names.sort_unstable();
        assert!(names.len() == 3 && names[0].ends_with("2.packed:2,"), "{names:?}");
        assert!(
            import.stderr.contains("compressed by Dovecot") && import.stderr.contains("smtp.message_octets")
        );
    }
}

#[test]
fn temporary_password_opens_mailbox_and_is_logged() {
    require!(needs::program("python3"));
    let server = TestServer::start(&["ann"]);
    let made = server.cli(&["account", "temporary-password", &address("ann"), "--json"]).stdout;
    let made: serde_json::Value = serde_json::from_str(&made).expect("JSON");
    let password = made["temporary_password"].as_str().expect("a password");
    for _ in 0..2 {
        read_mail(&server, "ann", password).succeeded();
    }
    read_mail(&server, "ann", PASSWORD).succeeded();
    assert_eq!(server.log().matches("login with temporary password").count(), 2);
    server.cli(&["account", "temporary-password", &address("ann"), "--remove"]);
    read_mail(&server, "ann", password).failed();
}

#[test]
fn exported_maildir_moves_back_in() {
    require!(needs::dovecot(), needs::program("python3"));
    let dovecot = start_dovecot();
    let server = TestServer::start(&["ann", "bob"]);
    import_maildir(&server, &dovecot, "ann");
    let folder = tempfile::tempdir().expect("a temporary folder");
    let path = folder.path().join("ann").to_str().expect("UTF-8").to_owned();
    let mail = Tree::of_dovecot(&dovecot);
    let export = || {
        let run = server.cli(&["export", &address("ann"), &path, "--json"]);
        serde_json::from_str::<serde_json::Value>(&run.stdout).expect("JSON")
    };
    let count = mail.messages();
    assert_eq!(export(), serde_json::json!({ "exported": count, "existed": 0, "failed": [] }));
    assert_eq!(export(), serde_json::json!({ "exported": 0, "existed": count, "failed": [] }));
    server.cli(&["import", "maildir", &address("bob"), &path]);
    mail.assert_moved_to(&server, "bob");
    // Dovecot can read the exported Maildir too.
    let target = dovecot.maildir("back");
    std::fs::create_dir_all(target.parent().expect("a home")).expect("a writable folder");
    let copy = run(Command::new("cp").arg("-a").arg(&path).arg(&target));
    copy.succeeded();
    run(Command::new("chown").args(["-R", "5000:5000"]).arg(target.parent().expect("a home"))).succeeded();
    let mut dump = python("mail_tree.py");
    dump.args(["dump", &dovecot.port.to_string()]).arg(dovecot.authority()).args(["back", dovecot::PASSWORD]);
    let back: Tree = serde_json::from_str(&run(&mut dump).succeeded().stdout).expect("JSON");
    for (name, messages) in &mail.folders {
        assert_eq!(&back.folders[&name.replace('/', ".")], messages, "{name}");
    }
}

#[test]
fn import_into_cluster_survives_loss_of_leader() {
    require!(needs::program("python3"));
    const MESSAGES: usize = 300;
    let mut cluster = TestCluster::start(&["ann"]);
    let folder = tempfile::tempdir().expect("a temporary folder");
    let current = folder.path().join("cur");
    std::fs::create_dir(&current).expect("a writable folder");
    for number in 0..MESSAGES {
        let text = format!(
            "Subject: {number}\n\n{}",
            "sixty octets on a line, as in the middle of any text\n".repeat(600)
        );
        std::fs::write(current.join(format!("{}.x:2,S", 1_700_000_000 + number)), text).expect("written");
    }
    let leader = cluster.leader("mail", 0);
    let one = (leader + 1) % 3;
    let other = (leader + 2) % 3;
    let path = folder.path().to_str().expect("UTF-8");
    let mut import = cluster.nodes[one].command(&["import", "maildir", &address("ann"), path]);
    let mut import = import.stdout(Stdio::null()).stderr(Stdio::null()).spawn().expect("the binary runs");
    let begun = || cluster.nodes[one].log().contains("messages imported");
    wait_for("the first messages", || begun().then_some(()));
    cluster.nodes[leader].kill();
    let status = wait_for("the import", || import.try_wait().expect("a child"));
    assert!(status.success(), "{}", cluster.nodes[one].log());
    assert_eq!(Tree::of_sterna(&cluster.nodes[other], "ann").folders["INBOX"].len(), MESSAGES);
}
