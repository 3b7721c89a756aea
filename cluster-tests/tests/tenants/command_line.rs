//! What users and strangers have written neither commands the administrator's terminal nor stops an export.

use std::fs;

use serde_json::Value;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::programs::run;
use sterna_cluster_tests::server::{TestServer, address};

use crate::support::mail;

#[track_caller]
fn assert_printable(text: &str) {
    assert!(!text.contains(|one: char| one.is_control() && one != '\n' || one == '\u{202e}'), "{text:?}");
}

#[test]
fn output_escapes_control_characters() {
    const NAME: &str = "Ann\u{202e}nimda";
    let server = TestServer::start(&["ann"]);
    let ann = address("ann");
    mail::deliver(&server, "ann", "hello\r\nMessage-ID: <a\u{1b}[2J\u{9b}\u{7f}b@elsewhere.test>");
    let id = wait_for("the trace", || {
        let found: Value =
            serde_json::from_str(&server.cli(&["trace", "--recipient", &ann, "--json"]).stdout).ok()?;
        found[0]["id"].as_str().map(str::to_owned)
    });
    let trace = server.cli(&["trace", &id]).stdout;
    assert_printable(&trace);
    assert!(trace.contains("[2J"), "{trace}");

    server.cli(&["account", "set", &ann, "--name", NAME]);
    for command in [&["account", "show", &ann][..], &["account", "list"], &["export", "--directory"]] {
        let text = server.cli(command).all();
        let json = server.cli(&[command, &["--json"]].concat()).stdout;
        assert_printable(&(text.clone() + &json));
        assert!(text.contains("Ann\\u202enimda"), "{text}");
        assert!(serde_json::from_str::<Value>(&json).expect("JSON").to_string().contains(NAME), "{json}");
    }

    // The names of files appear in warnings and errors, those of folders in the progress line.
    let root = tempfile::tempdir().expect("a folder");
    let folder = root.path().join(format!(".{NAME}/cur"));
    fs::create_dir_all(&folder).expect("made");
    fs::write(folder.join("\u{1b}[2J\nMessages copied"), "").expect("written");
    for path in [root.path().to_owned(), root.path().join("\u{1b}[2J\nMessages copied")] {
        let told = run(server.command(&["import", "maildir", &ann]).arg(path)).failed().stderr;
        assert_printable(&told);
        assert!(told.contains("\\u001b[2J") && !told.contains("\nMessages copied"), "{told}");
    }
}

/// Creates a mailbox with one message.
fn fill(server: &TestServer, name: &str) {
    let mut wire = mail::log_in(server, "ann");
    mail::command(&mut wire, &format!("CREATE {name}"));
    mail::command(&mut wire, &format!("APPEND {name} {{11+}}\r\na: b\r\n\r\nx\r\n"));
}

#[test]
fn export_shortens_long_folder_names() {
    let server = TestServer::start(&["ann"]);
    mail::deliver(&server, "ann", "hello");
    for name in ["A".repeat(300) + "1", "A".repeat(300) + "2", ".".repeat(100)] {
        fill(&server, &name);
    }
    let root = tempfile::tempdir().expect("a folder");
    for totals in ["exported: 4; exported before: 0;", "exported: 0; exported before: 4;"] {
        let told = run(server.command(&["export", &address("ann")]).arg(root.path())).succeeded();
        assert!(told.stdout.contains(totals), "{}", told.stdout);
        assert_eq!(told.stderr.matches("name shortened").count(), 3, "{}", told.stderr);
    }
}

#[test]
fn export_goes_on_after_failed_folder() {
    let server = TestServer::start(&["ann"]);
    fill(&server, "A");
    fill(&server, "Z");
    let root = tempfile::tempdir().expect("a folder");
    let export = || run(server.command(&["export", &address("ann")]).arg(root.path()));
    fs::write(root.path().join(".A"), "not a folder").expect("written");
    let told = export().failed();
    assert!(told.stdout.contains("exported: 1; exported before: 0; not exported: 1."), "{}", told.all());
    fs::remove_file(root.path().join(".A")).expect("removed");
    assert!(export().succeeded().stdout.contains("exported: 1; exported before: 1;"));
}

#[test]
fn export_keeps_octets_of_binary_parts() {
    let server = TestServer::start(&["ann"]);
    let message = "Content-Type: image/x-raw\r\nContent-Transfer-Encoding: binary\r\n\r\na\r\nb\r\n";
    mail::command(
        &mut mail::log_in(&server, "ann"),
        &format!("APPEND INBOX {{{}+}}\r\n{message}", message.len()),
    );
    let root = tempfile::tempdir().expect("a folder");
    run(server.command(&["export", &address("ann")]).arg(root.path())).succeeded();
    let file = fs::read_dir(root.path().join("cur")).expect("INBOX").flatten().next().expect("a message");
    assert_eq!(fs::read_to_string(file.path()).expect("a file"), message);
}
