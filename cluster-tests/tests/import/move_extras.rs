//! What the move of a domain brings beside mail, from Dovecot and Radicale.

use std::net::{Ipv4Addr, TcpStream};
use std::path::Path;
use std::process::Command;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::json;
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::background::Background;
use sterna_cluster_tests::dav_client::{DavClient, card, event};
use sterna_cluster_tests::dovecot::{self, Dovecot};
use sterna_cluster_tests::host::{free_port, wait_for};
use sterna_cluster_tests::line_client::LineClient;
use sterna_cluster_tests::programs::{run, run_with};
use sterna_cluster_tests::server::{DOMAIN, Options, TestServer, address};
use sterna_cluster_tests::{needs, require};

use crate::support::mail::{self, command};

const ANN: &str = "ann@example.test";
const MASTER_PASSWORD: &str = "master-word";

/// Starts a server on which Ann is still on the old server, and starts her move. `input` has the credentials.
fn start_move(old: &Dovecot, options: &[&str], input: &str) -> TestServer {
    let settings = "[import]\nprivate_networks = [\"127.0.0.1\"]\n".to_owned();
    let server = TestServer::start_with(&["ann", "bob", "cai"], &Options { settings, ..Options::default() });
    let relay = format!("127.0.0.1:{}", free_port());
    server.cli(&["domain", "set", DOMAIN, "--relay-to", &relay, "--no-external-forwarding"]);
    server.cli(&["account", "set", ANN, "--on-old-server"]);
    let port = old.port.to_string();
    let mut start =
        server.command(&["move", "start", DOMAIN, "127.0.0.1", "--port", &port, "--any-certificate"]);
    run_with(start.args(options), input.as_bytes()).succeeded();
    server
}

/// Runs a pass, and returns the report.
fn pass(server: &TestServer) -> String {
    server.cli(&["move", "run", DOMAIN]);
    run(&mut server.command(&["move", "report", DOMAIN, "--json"])).stdout
}

/// Starts Dovecot with a master user, ACLs, and ManageSieve on this port.
fn dovecot_with_extras(sieve_port: u16) -> Dovecot {
    Dovecot::start_with(&format!(
        "protocols = imap sieve\n\
         passdb {{\n driver = static\n master = yes\n args = password={MASTER_PASSWORD}\n}}\n\
         mail_plugins = acl\n\
         protocol imap {{\n mail_plugins = acl imap_acl\n}}\n\
         plugin {{\n acl = vfile\n acl_anyone = allow\n acl_user = %u\n}}\n\
         service managesieve-login {{\n inet_listener sieve {{\n port = {sieve_port}\n}}\n}}\n"
    ))
}

/// Runs ManageSieve commands as Ann.
fn manage_scripts(old: &Dovecot, port: u16, commands: &[String]) {
    let mut wire = wait_for("ManageSieve", || LineClient::try_connect(port).ok());
    wire.expect_after("OK");
    wire.send_line("STARTTLS");
    wire.expect("OK");
    let mut wire = wire.start_tls(old.authority());
    wire.expect_after("OK");
    let credentials = STANDARD.encode(format!("\0{ANN}\0{}", dovecot::PASSWORD));
    for line in [format!("AUTHENTICATE \"PLAIN\" \"{credentials}\"")].iter().chain(commands) {
        wire.send_line(line);
        wire.expect("OK");
    }
}

fn put(name: &str, text: &str) -> String {
    format!("PUTSCRIPT \"{name}\" {{{}+}}\r\n{text}", text.len())
}

/// Returns the rights that Ann's folder here gives to a colleague.
fn rights(server: &TestServer, folder: &str, user: &str) -> String {
    let list = command(&mut mail::log_in(server, "ann"), &format!("GETACL {folder}")).concat();
    let mut words = list.split(' ').map(|word| word.trim_matches('"'));
    words.find(|word| word.starts_with(user));
    words.next().unwrap_or_default().to_owned()
}

#[test]
fn scripts_and_shares_follow_dovecot_until_switch() {
    require!(needs::dovecot(), needs::file("/usr/lib/dovecot/managesieve"));
    let sieve_port = free_port();
    let old = dovecot_with_extras(sieve_port);
    let mut imap = LineClient::connect_tls(old.port, old.authority());
    imap.expect("* OK");
    command(&mut imap, &format!("LOGIN {ANN} {}", dovecot::PASSWORD));
    append(&mut imap, "one", 1);
    for line in [
        "CREATE Team",
        "CREATE Team.Private",
        "CREATE Plans",
        "SETACL Team bob@example.test lrwp",
        "SETACL Team -bob@example.test w",
        "SETACL Team cai@example.test lr",
        "SETACL Plans bob@example.test lr",
        "SETACL Plans ghost@example.test lr",
        "SETACL Plans anyone lr",
    ] {
        command(&mut imap, line);
    }
    let scripts = [
        put("main", "require \"fileinto\"; fileinto \"Gesendet\"; redirect \"far@other.test\";"),
        put("spare", "keep;"),
        put("large", &"# a comment\r\n".repeat(6_000)),
        "SETACTIVE \"main\"".to_owned(),
    ];
    manage_scripts(&old, sieve_port, &scripts);
    let options = ["--sieve-port", &sieve_port.to_string(), "--master-user", "mover", "--password-stdin"];
    let server = start_move(&old, &options, MASTER_PASSWORD);
    let report = pass(&server);
    for left in ["script large", "far@other.test", "Plans with ghost@"] {
        assert!(report.contains(left), "{left}: {report}");
    }
    let script = |name: &str| server.cli(&["sieve", "get", ANN, name]).stdout;
    assert!(script("main").contains("fileinto \"Sent\";"));
    let shares = || {
        [("Team", "bob"), ("Team", "cai"), ("Team/Private", "bob"), ("Plans", "bob"), ("Plans", "anyone")]
            .map(|(folder, user)| rights(&server, folder, user))
    };
    assert_eq!(shares(), ["lr", "lr", "", "lr", "lr"]);

    // Both sides change.
    server.cli(&["account", "share", ANN, "--with", "cai@example.test", "--mailbox", "Team", "--remove"]);
    let own = tempfile::NamedTempFile::new().expect("a file");
    std::fs::write(own.path(), "stop;").expect("written");
    server.cli(&["sieve", "put", ANN, "spare", own.path().to_str().expect("a path")]);
    command(&mut imap, "DELETEACL Plans bob@example.test");
    command(&mut imap, "DELETEACL Plans anyone");
    command(&mut imap, "SETACL Team cai@example.test lrs");
    let main = put("main", "require \"fileinto\"; fileinto \"Team.Private\";");
    manage_scripts(&old, sieve_port, &[main, put("spare", "discard;")]);
    for line in ["CREATE Late", "SETACL Late bob@example.test lr"] {
        command(&mut imap, line);
    }
    server.cli(&["move", "switch", ANN]);
    assert_eq!(shares(), ["lr", "", "", "", ""]);
    assert_eq!(rights(&server, "Late", "bob"), "lr", "the last pass has created this copy");
    assert_eq!(script("spare").trim(), "stop;");

    command(&mut imap, "DELETEACL Team bob@example.test");
    manage_scripts(&old, sieve_port, &[put("main", "discard;"), put("late", "keep;")]);
    pass(&server);
    assert_eq!(shares(), ["lr", "", "", "", ""]);
    assert_eq!(script("late").trim(), "keep;");
    mail::deliver(&server, "ann", "filtered");
    let mut here = mail::log_in(&server, "ann");
    let status = "STATUS Team/Private (MESSAGES)";
    wait_for("the filed message", || {
        command(&mut here, status).concat().contains("MESSAGES 1").then_some(())
    });
    assert!(!server.log().contains(MASTER_PASSWORD));
}

#[test]
fn last_pass_without_deletions_withdraws_shares() {
    require!(needs::dovecot(), needs::file("/usr/lib/dovecot/managesieve"));
    let old = dovecot_with_extras(free_port());
    let mut imap = LineClient::connect_tls(old.port, old.authority());
    imap.expect("* OK");
    command(&mut imap, &format!("LOGIN {ANN} {}", dovecot::PASSWORD));
    for line in ["CREATE Team", "SETACL Team bob@example.test lr", "SETACL Team cai@example.test lr"] {
        command(&mut imap, line);
    }
    let server = start_move(&old, &["--master-user", "mover", "--password-stdin"], MASTER_PASSWORD);
    pass(&server);
    let shares = || ["bob", "cai"].map(|user| rights(&server, "Team", user));
    assert_eq!(shares(), ["lr", "lr"]);
    command(&mut imap, "DELETEACL Team bob@example.test");
    server.cli(&["account", "set", ANN, "--no-on-old-server"]);
    pass(&server);
    assert_eq!(shares(), ["", "lr"]);

    // A new mailbox with the same name is not the shared folder.
    let mut here = mail::log_in(&server, "ann");
    for line in ["RENAME Team Former", "CREATE Team"] {
        command(&mut here, line);
    }
    pass(&server);
    assert_eq!(shares(), ["", ""]);
}

fn log_in_old(old: &Dovecot, login: &str) -> LineClient {
    let mut imap = LineClient::connect_tls(old.port, old.authority());
    imap.expect("* OK");
    command(&mut imap, &format!("LOGIN {login} {}", dovecot::PASSWORD));
    imap
}

fn append(imap: &mut LineClient, subject: &str, lines: usize) {
    let text = format!("Subject: {subject}\r\n\r\n{}", "Hello.\r\n".repeat(lines));
    command(imap, &format!("APPEND INBOX {{{}+}}\r\n{text}", text.len()));
}

#[test]
fn failing_passes_share_only_copied_mailboxes() {
    require!(needs::dovecot(), needs::file("/usr/lib/dovecot/managesieve"));
    let old = dovecot_with_extras(free_port());
    let mut imap = log_in_old(&old, ANN);
    for line in ["CREATE Team", "CREATE Plans"] {
        command(&mut imap, line);
    }
    let server = start_move(&old, &["--master-user", "mover", "--password-stdin"], MASTER_PASSWORD);
    pass(&server);

    // A pass that fails at the quota makes no comparison, like most passes. It brings the first share all the same.
    let set_quota = |octets: Option<u64>| {
        ApiCaller::token(&server).ok(
            "PATCH",
            &format!("/accounts/{ANN}"),
            &json!({ "quota_octets": octets }),
        );
    };
    let failing_pass = || {
        run(&mut server.command(&["move", "run", DOMAIN])).failed();
    };
    set_quota(Some(100_000));
    for subject in ["one", "two", "three"] {
        append(&mut imap, subject, 5_000);
    }
    for line in ["SETACL Team bob@example.test lr", "SETACL Plans dan@example.test lr"] {
        command(&mut imap, line);
    }
    failing_pass();
    assert_eq!(rights(&server, "Team", "bob"), "lr");

    server.cli(&["move", "switch", ANN, "--force", "--no-wait"]);
    failing_pass();
    let mut here = mail::log_in(&server, "ann");
    for line in ["RENAME Team Former", "CREATE Team"] {
        command(&mut here, line);
    }
    command(&mut imap, "SETACL Plans cai@example.test lr");
    failing_pass();
    assert_eq!([rights(&server, "Team", "bob"), rights(&server, "Plans", "cai")], ["", "lr"]);
    set_quota(None);
    pass(&server);

    server.cli(&["account", "add", &address("dan"), "--no-password", "--no-on-old-server"]);
    let report = pass(&server);
    assert!(report.contains("shares of Team") && report.contains("Plans with dan@"), "{report}");
    assert_eq!([rights(&server, "Team", "bob"), rights(&server, "Plans", "dan")], ["", ""]);

    server.cli(&["move", "back", ANN]);
    pass(&server);
    assert_eq!([rights(&server, "Team", "bob"), rights(&server, "Plans", "dan")], ["", "lr"]);
}

#[test]
fn later_account_with_bare_login_needs_admission() {
    require!(needs::dovecot());
    let old = Dovecot::start_with(&format!(
        "passdb {{\n driver = static\n master = yes\n args = password={MASTER_PASSWORD}\n}}\n"
    ));
    for login in ["ann", "bob"] {
        append(&mut log_in_old(&old, login), login, 1);
    }
    let server =
        start_move(&old, &["--master-user", "mover", "--password-stdin", "--login", "%n"], MASTER_PASSWORD);
    let [bob, cai] = ["bob", "cai"].map(address);
    let role = json!({ "domains": [DOMAIN], "mail_access": true });
    ApiCaller::token(&server).ok("PUT", &format!("/accounts/{cai}/role"), &role);
    let admin = ApiCaller::log_in(&server, &cai);
    admin.ok("PATCH", &format!("/accounts/{bob}"), &json!({ "on_old_server": true }));

    // The domain's administrator takes the move over, but gains nothing by that.
    let path = format!("/domains/{DOMAIN}/move");
    let resume = format!("{path}/resume");
    admin.ok("POST", &resume, &json!({}));
    assert_eq!(admin.call("POST", &resume, &json!({ "admit": [bob] })).0, 403);
    for change in [json!({ "host": "localhost" }), json!({ "login": "%n@%d" })] {
        assert_eq!(admin.call("POST", &resume, &change).0 / 100, 4);
    }
    let again = json!({ "host": "127.0.0.1", "port": old.port, "credentials": {} });
    assert_eq!(admin.call("POST", &path, &again).0, 409);
    run(&mut server.command(&["move", "run", DOMAIN])).failed();
    assert_eq!(["ann", "bob"].map(|account| mail::count(&server, account)), [1, 0]);

    server.cli(&["move", "resume", DOMAIN, "--admit", &bob]);
    pass(&server);
    assert_eq!(mail::count(&server, "bob"), 1);
}

/// Starts Radicale, which accepts any password. Also returns its URL.
fn start_radicale(folder: &Path, options: &[&str]) -> (Background, String) {
    let port = free_port();
    let mut python = Command::new("python3");
    python.args(["-m", "radicale", "--config=", "--auth-type=none"]).args(options);
    python.arg(format!("--server-hosts=127.0.0.1:{port}"));
    python.arg(format!("--storage-filesystem-folder={}", folder.display()));
    let radicale = Background::start(&mut python, folder);
    wait_for("Radicale", || TcpStream::connect((Ipv4Addr::LOCALHOST, port)).ok());
    (radicale, format!("http://127.0.0.1:{port}/"))
}

fn request(user: &str, method: &str, url: &str, body: &str) {
    let mut curl = Command::new("curl");
    curl.args(["--silent", "--show-error", "--fail", "--user", &format!("{user}:any")]);
    run(curl.args(["--request", method, "--data-binary", body, url])).succeeded();
}

#[test]
fn one_reader_brings_only_own_calendars() {
    require!(needs::dovecot(), needs::python_module("radicale"), needs::program("curl"));
    let old = Dovecot::start_with(&format!(
        "passdb {{\n driver = static\n master = yes\n args = password={MASTER_PASSWORD}\n}}\n"
    ));
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("rights");
    let rules = "[own]\nuser: .+\ncollection: {user}(/[^/]+)?\npermissions: RrWw\n\
                 [reader]\nuser: reader\ncollection: .*\npermissions: Rr\n";
    std::fs::write(&file, rules).expect("written");
    let file = format!("--rights-file={}", file.display());
    let (_radicale, url) = start_radicale(folder.path(), &["--rights-type=from_file", &file]);
    for (user, uid) in [(ANN, "own"), ("reader", "foreign")] {
        request(user, "MKCALENDAR", &format!("{url}{user}/work/"), "");
        let text = event(uid, &format!("DTSTART:21000105T120000Z\nSUMMARY:{uid}"));
        request(user, "PUT", &format!("{url}{user}/work/{uid}.ics"), &text);
    }
    for login in [ANN, "bob@example.test"] {
        append(&mut log_in_old(&old, login), "one", 1);
    }
    let pattern = format!("{url}%u/");
    let options = ["--master-user", "mover", "--password-stdin", "--dav-user", "reader", "--dav", &pattern];
    let server = start_move(&old, &options, MASTER_PASSWORD);
    // Bob has nothing at Radicale.
    server.cli(&["account", "set", "bob@example.test", "--on-old-server"]);
    assert!(pass(&server).contains("shows no user"));
    let ann = DavClient::new(&server, ANN);
    let objects = ann.objects(&ann.calendars("work/"));
    assert!(objects.len() == 1 && objects[0].1.contains("SUMMARY:own"), "{objects:?}");

    let replace = |options: &[&str]| {
        let mut change =
            server.command(&["move", "credentials", DOMAIN, "--master-user", "mover", "--password-stdin"]);
        run_with(change.args(options), MASTER_PASSWORD.as_bytes()).succeeded();
    };
    let text = event("late", "DTSTART:21000106T120000Z\nSUMMARY:late");
    request(ANN, "PUT", &format!("{url}{ANN}/work/late.ics"), &text);
    replace(&[]);
    pass(&server);
    assert_eq!(ann.objects(&ann.calendars("work/")).len(), 2);

    // Radicale refuses a name that is no safe part of a path.
    server.cli(&["move", "switch", "--all", DOMAIN]);
    replace(&["--dav-user", "no/user"]);
    run(&mut server.command(&["move", "finish", DOMAIN])).failed();
    let status = server.cli(&["move", "status", DOMAIN]).stdout;
    assert!(status.contains("refuses the login of no/user"), "{status}");
    replace(&["--dav-user", "reader"]);
    server.cli(&["move", "finish", DOMAIN]);
}

#[test]
fn calendars_and_contacts_follow_radicale_until_switch() {
    require!(needs::dovecot(), needs::python_module("radicale"), needs::program("curl"));
    let old = Dovecot::start();
    append(&mut log_in_old(&old, ANN), "one", 1);
    let folder = tempfile::tempdir().expect("a folder");
    let (radicale, url) = start_radicale(folder.path(), &[]);
    let send =
        |method: &str, path: &str, body: &str| request(ANN, method, &format!("{url}{ANN}/{path}"), body);
    let titled = |uid: &str, title: &str| {
        let people = format!("ORGANIZER:mailto:{ANN}\nATTENDEE:mailto:bob@example.test");
        event(
            uid,
            &format!(
                "DTSTART:21000105T120000Z\nSUMMARY:{title}\n{}",
                if uid == "a" { people.as_str() } else { "" }
            ),
        )
    };
    send("MKCALENDAR", "work/", "");
    send("MKCALENDAR", "home/", "");
    for (calendar, uid) in [("work", "a"), ("work", "b"), ("work", "c"), ("work", "d"), ("home", "e")] {
        send("PUT", &format!("{calendar}/{uid}.ics"), &titled(uid, uid));
    }
    send("PUT", "people/", &card("f", "FN:Dora\nN:;Dora;;;"));
    let passwords = format!("address,password\n{ANN},{}\n", dovecot::PASSWORD);
    let server = start_move(&old, &["--dav", &url, "--passwords", "-"], &passwords);
    // Only an account that has used calendars would get an invitation into its calendar.
    let bob = DavClient::new(&server, "bob");
    let invitations = || (bob.list(&bob.calendars("calendar/")).len(), mail::count(&server, "bob"));
    assert_eq!(invitations(), (0, 0));
    pass(&server);
    let ann = DavClient::new(&server, ANN);
    let titles = |calendar: &str| {
        let objects = ann.objects(&ann.calendars(calendar));
        let lines = objects.iter().flat_map(|(_, text)| text.lines());
        let mut titles: Vec<&str> = lines.filter_map(|line| line.strip_prefix("SUMMARY:")).collect();
        titles.sort_unstable();
        titles.join(" ")
    };
    assert_eq!([titles("work/"), titles("home/")], ["a b c d", "e"]);
    assert!(ann.objects(&ann.contacts("people/"))[0].1.contains("FN:Dora"));

    // Radicale logs a request before it answers.
    let reads = || {
        radicale.log().lines().filter(|line| line.contains("request for") && line.contains("/work/")).count()
    };
    let before = reads();
    pass(&server);
    assert!(before > 0 && reads() == before, "a pass without changes has read the calendar");

    // The meeting moves to the other calendar, and an event is changed here and deleted there.
    let work = ann.objects(&ann.calendars("work/"));
    let (path, _) = work.iter().find(|(_, text)| text.contains("SUMMARY:c")).expect("copied");
    assert!(ann.put(path, &titled("c", "c-here")).status < 300);
    for name in ["work/a.ics", "work/c.ics", "work/d.ics"] {
        send("DELETE", name, "");
    }
    send("PUT", "home/a.ics", &titled("a", "a"));
    send("PUT", "work/b.ics", &titled("b", "b-there"));
    pass(&server);
    assert_eq!([titles("work/"), titles("home/")], ["b-there c-here", "a e"]);

    send("DELETE", "home/a.ics", "");
    send("DELETE", "home/e.ics", "");
    assert!(pass(&server).contains("lists nothing"));
    server.cli(&["move", "switch", ANN]);
    send("DELETE", "work/b.ics", "");
    send("PUT", "work/g.ics", &titled("g", "g"));
    pass(&server);
    assert_eq!([titles("work/"), titles("home/")], ["b-there c-here g", "a e"]);
    mail::wait_for_empty_queue(&server);
    assert_eq!(invitations(), (0, 0));
}
