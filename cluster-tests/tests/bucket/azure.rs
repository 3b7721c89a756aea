//! A whole server whose bodies and backups are in Azure's emulator.

use std::time::Duration;

use serde_json::Value;
use sterna_cluster_tests::azurite::{Azurite, Login};
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::programs::run;
use sterna_cluster_tests::server::{Options, TestServer};
use sterna_cluster_tests::{needs, require, store_clock};

use super::server::{assert_messages, deliver, wait_until_packed};
use crate::support::mail;

/// Numbers and sizes of a packed message, one with an object of its own, and one that is uploaded in parts.
const MESSAGES: [(usize, usize); 3] = [(0, 2_000), (1, 600_000), (2, 12 << 20)];
/// Longer than expunged messages, and then their objects, are kept.
const RETENTION: Duration = Duration::from_secs(31 * 24 * 60 * 60);

fn options(azurite: &Azurite, container: &str) -> Options {
    let settings = format!(
        "[bodies]\n{}segment_age_seconds = 1\ndisk_cache_octets = 0\n[backup]\n{}interval_seconds = 0\n",
        azurite.settings(container, Login::Key),
        azurite.settings("backups", Login::SasToken)
    );
    Options { settings, ..Options::default() }
}

fn restart_later(server: &mut TestServer) {
    server.stop();
    store_clock::advance(server, RETENTION);
    server.run();
}

#[test]
fn azure_stores_deletes_and_restores_mail() {
    require!(needs::azurite());
    let azurite = Azurite::start(&["mail", "backups", "restored"]);
    let mut server = TestServer::start_with(&["ann"], &options(&azurite, "mail"));
    assert!(server.log().contains("bucket check passed"), "{}", server.log());
    for (number, octets) in MESSAGES {
        deliver(&server, number..number + 1, octets);
    }
    wait_until_packed(&server);
    assert_eq!(azurite.objects("mail", "bodies"), 2);
    server.cli(&["backup", "run"]);
    server.cli(&["backup", "verify"]);

    // The restart empties the cache.
    server.stop();
    server.shorten_intervals("purges=1,garbage_collection=1");
    server.run();
    assert_messages(&server, MESSAGES.into_iter());
    server.cli(&["bodies", "verify", "--read"]);

    let mut wire = mail::log_in(&server, "ann");
    for command in ["SELECT INBOX", "STORE 1:* +FLAGS.SILENT (\\Deleted)", "EXPUNGE"] {
        mail::command(&mut wire, command);
    }
    drop(wire);
    restart_later(&mut server);
    wait_for("the release of the bodies", || {
        let report = run(&mut server.command(&["bodies", "verify", "--json"])).stdout;
        let report: Value = serde_json::from_str(&report).expect("JSON");
        (report["octets"].as_u64().expect("a number") < 600_000).then_some(())
    });
    restart_later(&mut server);
    wait_for("the deletion of the objects", || (azurite.objects("mail", "bodies") == 0).then_some(()));
    server.stop();

    let key = server.data().join("cluster.key");
    let mut restored = TestServer::prepare(&options(&azurite, "restored"));
    restored.cli(&["backup", "restore", "--all", "--cluster-key", key.to_str().expect("UTF-8")]);
    restored.run();
    assert_messages(&restored, MESSAGES.into_iter());
}
