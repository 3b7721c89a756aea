//! vdirsyncer: finds the calendars and address books from the server's URL, and synchronises them with folders.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use sterna_cluster_tests::dav_client::{DavClient, card, event};
use sterna_cluster_tests::programs::run_with;
use sterna_cluster_tests::server::{PASSWORD, Service, TestServer, address};
use sterna_cluster_tests::{needs, require};

/// Returns an object with a UID and a title.
type Writer = fn(&str, &str) -> String;

/// Returns the sections of one pair. The company's address book is among those that are found.
fn pair(server: &TestServer, folder: &Path, protocol: &str, ending: &str) -> String {
    let path = folder.join(protocol);
    let port = server.port(Service::Http);
    format!(
        "[pair {protocol}]\na = \"{protocol}_here\"\nb = \"{protocol}_there\"\ncollections = [\"from a\", \"from b\"]\n\
         metadata = [\"displayname\"]\n\
         [storage {protocol}_here]\ntype = \"filesystem\"\npath = {path:?}\nfileext = \".{ending}\"\n\
         [storage {protocol}_there]\ntype = \"{protocol}\"\nurl = \"http://127.0.0.1:{port}/\"\n\
         username = {:?}\npassword = {PASSWORD:?}\n",
        address("ann")
    )
}

/// Returns the files of a collection that contain a text.
fn files_with(folder: &Path, text: &str) -> Vec<PathBuf> {
    let paths =
        fs::read_dir(folder).expect("a discovered collection").map(|entry| entry.expect("an entry").path());
    paths.filter(|path| fs::read_to_string(path).expect("a file").contains(text)).collect()
}

#[test]
fn vdirsyncer_discovers_and_synchronises_both_ways() {
    require!(needs::python_module("vdirsyncer"));
    let server = TestServer::start(&["ann", "bob"]);
    let ann = DavClient::new(&server, "ann");
    let temporary = tempfile::tempdir().expect("a temporary folder");
    let folder = temporary.path();
    let configuration = folder.join("config");
    let pairs = pair(&server, folder, "caldav", "ics") + &pair(&server, folder, "carddav", "vcf");
    fs::write(&configuration, format!("[general]\nstatus_path = {:?}\n{pairs}", folder.join("status")))
        .expect("written");
    let vdirsyncer = |command: &str| {
        let mut program = Command::new("python3");
        program.args(["-m", "vdirsyncer", "--config"]).arg(&configuration).arg(command);
        // It asks before it creates a collection.
        run_with(&mut program, "y\n".repeat(20).as_bytes()).succeeded()
    };
    let lunch = |uid: &str, title: &str| event(uid, &format!("DTSTART:20280104T120000Z\nSUMMARY:{title}"));
    let friend = |uid: &str, name: &str| card(uid, &format!("FN:{name}"));
    let kinds: [(String, PathBuf, &str, Writer); 2] = [
        (ann.calendars("calendar/"), folder.join("caldav/calendar"), "ics", lunch),
        (ann.contacts("contacts/"), folder.join("carddav/contacts"), "vcf", friend),
    ];
    // Neither side has all collections.
    for new in ["caldav/holidays", "carddav/club"] {
        fs::create_dir_all(folder.join(new)).expect("a writable folder");
    }
    vdirsyncer("discover");
    assert!(ann.list(&ann.calendars("")).contains(&ann.calendars("holidays/")));
    assert!(ann.list(&ann.contacts("")).contains(&ann.contacts("club/")));

    for (remote, local, ending, object) in &kinds {
        for uid in ["first", "second"] {
            ann.put(&format!("{remote}{uid}%20%25.{ending}"), &object(uid, "Jörg & <Co>")).expect(201);
        }
        for uid in ["third", "fourth"] {
            fs::write(local.join(format!("{uid}.{ending}")), object(uid, "Local")).expect("written");
        }
    }
    vdirsyncer("sync");
    assert_eq!(files_with(&folder.join("carddav/directory"), &address("bob")).len(), 1);
    for (remote, local, ending, object) in &kinds {
        assert_eq!(files_with(local, "Jörg & <Co>").len(), 2);
        assert_eq!(ann.get(&format!("{remote}third.{ending}")).expect(200).body, object("third", "Local"));
        fs::write(&files_with(local, "UID:first")[0], object("first", "Changed here")).expect("written");
        fs::remove_file(&files_with(local, "UID:second")[0]).expect("removed");
        ann.put(&format!("{remote}third.{ending}"), &object("third", "Changed there")).expect(204);
        ann.delete(&format!("{remote}fourth.{ending}")).expect(204);
    }
    vdirsyncer("sync");
    for (remote, local, _, object) in &kinds {
        let mut there: Vec<String> = ann.objects(remote).into_iter().map(|(_, text)| text).collect();
        there.sort();
        assert_eq!(there, [object("first", "Changed here"), object("third", "Changed there")]);
        assert_eq!(
            ["UID:", "Changed here", "Changed there"].map(|text| files_with(local, text).len()),
            [2, 1, 1]
        );
    }
    vdirsyncer("metasync");
    assert_eq!(fs::read_to_string(folder.join("caldav/calendar/displayname")).expect("a title"), "Calendar");
}
