//! A single server starts without the volume of its data folder.

use std::fs;
use std::path::Path;

use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::server::{DOMAIN, Options, Service, TestServer, address};

use super::full::incompressible;
use crate::support::mail::{self, send_text};

#[test]
fn server_without_domains_bounces_no_mail() {
    let mut server = TestServer::prepare(&Options::default());
    server.run();
    let refusal = |to: &str| send_text(server.port(Service::Mx), to, "early", "Hello.").expect_err("refused");
    for recipient in [address("ann").as_str(), "postmaster", "ann@[192.0.2.1]"] {
        let reply = refusal(recipient);
        assert!(reply.contains("451 4."), "{recipient}: {reply}");
    }
    // The deletion leaves a domain, but no default domain.
    for command in [
        &["domain", "add", "first.test"][..],
        &["domain", "add", DOMAIN],
        &["domain", "delete", "first.test", "--yes"],
    ] {
        server.cli(command);
        assert!(refusal("ann@elsewhere.test").contains("550 5.7.1"));
    }
}

/// Checks that the server does not start while `volume` is empty, and has its mail once the volume is back.
fn assert_noticed(server: &mut TestServer, volume: &Path) {
    let long = incompressible(400_000);
    send_text(server.port(Service::Mx), &address("ann"), "long", &long).expect("accepted");
    server.stop();
    let away = volume.with_extension("away");
    fs::rename(volume, &away).expect("a folder");
    fs::create_dir(volume).expect("a mount point");
    for starts in 1..=2 {
        server.launch();
        wait_for("the refusal", || {
            assert!(!server.is_ready(), "the server runs without its data");
            (server.log().matches("is its volume mounted?").count() >= starts).then_some(())
        });
        assert!(!server.wait().success());
    }
    assert!(!volume.join("cluster.key").exists() && !volume.join("metadata").exists());
    fs::remove_dir_all(volume).expect("a folder");
    fs::rename(away, volume).expect("a folder");
    server.run();
    mail::wait_for_messages(server, "ann", 1);
}

#[test]
fn earlier_backups_prevent_start_without_volume() {
    let backups = tempfile::tempdir().expect("a temporary folder");
    let settings =
        format!("[backup]\nstore = \"folder\"\nfolder = {:?}\ninterval_seconds = 0\n", backups.path());
    let mut server = TestServer::start_with(&["ann"], &Options { settings, ..Options::default() });
    server.cli(&["backup", "run"]);
    let volume = server.data();
    assert_noticed(&mut server, &volume);
}

#[test]
fn earlier_bodies_prevent_start_without_volume() {
    let mut server = TestServer::start(&["ann"]);
    let volume = server.data().join("metadata");
    assert_noticed(&mut server, &volume);

    let bodies = tempfile::tempdir().expect("a temporary folder");
    let settings = format!("[bodies]\nfolder = {:?}\n", bodies.path());
    let mut server = TestServer::start_with(&["ann"], &Options { settings, ..Options::default() });
    let volume = server.data();
    assert_noticed(&mut server, &volume);
}
