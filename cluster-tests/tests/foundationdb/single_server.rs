//! One server on FoundationDB, without a section `[cluster]`. Mail is delivered and read
//! despite faults and an outage. If the client library is missing, an error says what to install.

use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::on_foundationdb::SharedDatabase;
use sterna_cluster_tests::server::{Options, Service, TestServer, address};
use sterna_cluster_tests::{binary, needs, programs, require};
use sterna_fdb_server::TestDatabase;

use crate::support::{mail, moving};

fn options(shared: &SharedDatabase) -> Options {
    shared.single_server(&Options::default())
}

fn start(shared: &SharedDatabase, accounts: &[&str]) -> TestServer {
    TestServer::start_with(accounts, &options(shared))
}

#[test]
fn database_of_earlier_release_opens_and_gets_stripes() {
    require!(needs::old_release());
    for old in binary::old_releases() {
        let shared = SharedDatabase::new(TestDatabase::any());
        let mut server =
            TestServer::start_with(&["ann"], &Options { binary: Some(old.clone()), ..options(&shared) });
        mail::deliver(&server, "ann", "before");
        let before = (mail::messages(&server, "ann"), mail::numbers(&server, "ann"));
        let prefix = &shared.database.prefix;
        let prepared = format!("move_to = \"foundationdb\"\nnew_prefix = \"{prefix}2\"\nprefix = {prefix:?}");
        // On a real FoundationDB, 0.1 crashes after its shutdown. It can also end with a failure on the test double.
        server.terminate();
        assert!(server.wait().success() || TestDatabase::is_real() || binary::first_release() == Some(old));
        server.install(binary::sterna());
        server.reconfigure(&format!("prefix = {prefix:?}"), &prepared);
        server.run();
        moving::run(&server);
        server.restart_with(&prepared, &format!("prefix = \"{prefix}2\""));
        server.stop();
        // The key in this data folder is the only one, until this server is a node and has deposited it.
        for data in [Some(server.data()), None] {
            let mut node = shared.node(&Options { data, ..Options::default() });
            node.reconfigure(&format!("prefix = {prefix:?}"), &format!("prefix = \"{prefix}2\""));
            node.run();
            assert_eq!((mail::messages(&node, "ann"), mail::numbers(&node, "ann")), before);
        }
    }
}

#[test]
fn foundationdb_server_delivers_and_reads_mail() {
    let shared = SharedDatabase::new(TestDatabase::any());
    let mut server = start(&shared, &["ann", "bob"]);
    let mut idle = mail::log_in(&server, "ann");
    mail::command(&mut idle, "SELECT INBOX");
    idle.send_line("i IDLE");
    idle.expect("+ ");
    mail::deliver(&server, "ann", "direct");
    idle.expect_after("* 1 EXISTS");
    // A message with two recipients goes through the queue.
    mail::submit(&server, "ann", &[&address("ann"), &address("bob")], "Subject: queued\r\n\r\nHello.\r\n");
    idle.expect_after("* 2 EXISTS");
    wait_for("the second copy", || (mail::count(&server, "bob") == 1).then_some(()));
    let messages = mail::messages(&server, "ann");
    assert!(
        messages[0].contains("Subject: direct") && messages[1].contains("Subject: queued"),
        "{messages:?}"
    );
    let (_, page) = server.get(Service::Monitoring, "/metrics").expect("the port is open");
    for labels in [r#"command="select",kind="read""#, r#"command="delivery",kind="commit""#] {
        let name = "sterna_foundationdb_operations_total";
        assert!(page.lines().any(|line| line.starts_with(name) && line.contains(labels)), "{labels}\n{page}");
    }
    server.terminate();
    assert_eq!(server.wait().code(), Some(0));
}

#[test]
fn unknown_commits_neither_lose_nor_duplicate_mail() {
    let shared = SharedDatabase::new(TestDatabase::double());
    let server = start(&shared, &["ann"]);
    shared.database.server().set_faults("seed=11 unknown-applied=15 unknown-lost=15 conflict=10");
    for number in 0..20 {
        mail::deliver(&server, "ann", &format!("number {number}"));
    }
    shared.database.server().set_faults("");
    assert_eq!(mail::count(&server, "ann"), 20);
}

#[test]
fn refused_batch_priority_stops_no_backup() {
    let shared = SharedDatabase::new(TestDatabase::double());
    let folder = tempfile::tempdir().expect("a temporary folder");
    let settings =
        format!("[backup]\nstore = \"folder\"\nfolder = {:?}\ninterval_seconds = 0\n", folder.path());
    let server =
        TestServer::start_with(&["ann"], &shared.single_server(&Options { settings, ..Options::default() }));
    shared.database.server().set_faults("no-batch");
    mail::deliver(&server, "ann", "while degraded");
    server.cli(&["backup", "run"]);
    assert!(shared.database.server().counters().batch_versions > 0);
}

#[test]
fn restore_accepts_assisting_machine() {
    let shared = SharedDatabase::new(TestDatabase::any());
    let backups = shared.path("backups");
    let settings = format!("[backup]\nstore = \"folder\"\nfolder = {backups:?}\ninterval_seconds = 0\n");
    let options = shared.single_server(&Options { settings, ..Options::default() });
    let mut lost = TestServer::start_with(&["ann"], &options);
    mail::deliver(&lost, "ann", "before");
    lost.cli(&["backup", "run"]);
    let (messages, code) = (mail::messages(&lost, "ann"), lost.cli(&["cluster", "key"]).stdout);
    lost.stop();
    let prefix = &shared.database.prefix;
    let [mut first, second] = [(); 2].map(|()| TestServer::prepare(&options));
    for server in [&first, &second] {
        server.reconfigure(&format!("prefix = {prefix:?}"), &format!("prefix = \"{prefix}2\""));
    }
    let restore = |server: &TestServer, option: &str| {
        server.command(&["backup", "restore", "--all", "--cluster-key", "-", option])
    };
    let (mut leading, mut assisting) = (restore(&first, "--ignore-running"), restore(&second, "--assist"));
    let assisted = std::thread::scope(|scope| {
        let assistant = scope.spawn(|| programs::run_with(&mut assisting, code.as_bytes()).succeeded());
        programs::run_with(&mut leading, code.as_bytes()).succeeded();
        assistant.join().expect("no panic")
    });
    assert!(assisted.stdout.contains("keys copied"), "{}", assisted.all());
    first.run();
    assert_eq!(mail::messages(&first, "ann"), messages);
}

#[test]
fn unreachable_foundationdb_causes_only_temporary_errors() {
    let shared = SharedDatabase::new(TestDatabase::double());
    let server = start(&shared, &["ann"]);
    mail::deliver(&server, "ann", "before");
    shared.database.server().set_faults("away");
    let mut wire = mail::greet(&server);
    wire.ask("MAIL FROM:<someone@elsewhere.test>", "250");
    wire.ask("RCPT TO:<nobody-knows@example.test>", "451");
    wait_for("the node to become not ready", || (!server.is_ready()).then_some(()));
    shared.database.server().set_faults("");
    wait_for("the node to become ready", || server.is_ready().then_some(()));
    mail::deliver(&server, "ann", "after");
    assert_eq!(mail::count(&server, "ann"), 2);
}

#[test]
fn missing_foundationdb_library_error_names_package() {
    let folder = tempfile::tempdir().expect("a folder");
    let configuration = folder.path().join("sterna.toml");
    let metadata = "engine = \"foundationdb\"\nclient_library = \"libfdb_c.so\"\n";
    let text = format!("[server]\ndata = \"data\"\n[metadata]\n{metadata}[bodies]\nfolder = \"bodies\"\n");
    std::fs::write(&configuration, text).expect("written");
    let mut command = std::process::Command::new(binary::sterna());
    let run = programs::run(command.arg("serve").arg("--config").arg(&configuration)).failed();
    for word in ["foundationdb-clients", "7.3", "libfdb_c.so"] {
        assert!(run.stderr.contains(word), "{word} is not in: {}", run.stderr);
    }
}

#[test]
fn unusable_foundationdb_files_are_named() {
    let folder = tempfile::tempdir().expect("a folder");
    std::fs::write(folder.path().join("marked"), "\u{feff}a:b@127.0.0.1:1").expect("written");
    let configuration = folder.path().join("sterna.toml");
    for (setting, cause) in [
        ("cluster_file = 'marked'", "byte order mark"),
        ("cluster_file = 'lost'", "metadata.cluster_file"),
        ("client_library_folder = 'lost'", "metadata.client_library_folder"),
    ] {
        let others =
            "[server]\ndata = 'data'\n[bodies]\nfolder = 'bodies'\n[metadata]\nengine = 'foundationdb'";
        std::fs::write(&configuration, format!("{others}\n{setting}\n")).expect("written");
        for action in ["check", "serve"] {
            let mut command = std::process::Command::new(binary::sterna());
            let said = programs::run(command.arg(action).arg("--config").arg(&configuration)).all();
            assert!(said.contains(cause), "{action} with {setting}: {said}");
        }
    }
}
