//! Prepares the worst case of a merge: a promoted standby, and the folder of the former primary region.

use std::time::Instant;

use serde_json::Value;

use super::case::SENDER;
use super::imap_client::Client;
use super::stage::{LONG_TIMEOUT, Stage};
use crate::bulk_mail;
use crate::cluster::{join_command, node};
use crate::host::wait_within;
use crate::server::{DOMAIN, Options, TestServer};

/// Replaces the server by the promoted standby, and hands the former region's folder to the clients. In the gap,
/// [`SENDER`] has flagged 20,000 older messages and stored 10,000, and 1,000 accounts have got one.
pub(super) fn promoted_standby(stage: &mut Stage) {
    let bodies = tempfile::tempdir().expect("a temporary folder");
    let [mut south, mut north] =
        ["region = \"south\"\n", "region = \"north\"\nstandby = true\n"].map(|cluster| {
            node(&Options {
                cluster: cluster.to_owned(),
                settings: format!("[bodies]\nfolder = {:?}\n", bodies.path()),
                log_filter: Some("warn".to_owned()),
                ..Options::default()
            })
        });
    south.cli(&["cluster", "init"]);
    south.run();
    south.cli(&["domain", "add", DOMAIN]);
    stage.users.iter().for_each(|user| south.add_account(user));
    north.cli(&join_command(&south, 1).iter().map(String::as_str).collect::<Vec<_>>());
    north.run();
    stage.replace_server(south);
    let accounts = stage.create_accounts(DOMAIN, 1000);
    let older = stage.scaled(20_000) as u64;
    bulk_mail::append(&stage.server, SENDER, "INBOX", 0..older, 5);
    await_copies(&north);
    north.stop();

    let mut client = Client::log_in(&stage.server);
    client.run("SELECT INBOX");
    client.run("STORE 1:* +FLAGS.SILENT (\\Flagged)");
    drop(client);
    bulk_mail::append(&stage.server, SENDER, "INBOX", older..older + stage.scaled(10_000) as u64, 5);
    stage.deliver(&accounts, "Subject: x\r\n\r\nx").expect("accepted");
    stage.wait_for_empty_queue();
    stage.server.kill();
    north.cli(&["region", "promote", "--accept-loss"]);
    north.run();
    let south = stage.replace_server(north);
    stage.prepared = south.data().to_str().expect("UTF-8").to_owned();
    stage.keep((south, bodies));
}

/// Waits until the standby has everything that exists now.
fn await_copies(standby: &TestServer) {
    let now = Instant::now();
    wait_within(LONG_TIMEOUT, "complete copies", || {
        let status: Value =
            serde_json::from_str(&standby.cli(&["region", "status", "--json"]).stdout).ok()?;
        (status["backup"]["copy_age_seconds"].as_u64()? + 1 < now.elapsed().as_secs()).then_some(())
    });
}
