//! Snoozed mail returns after a promotion, also if only the merge brings it.

use serde_json::json;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::jmap_client::JmapClient;

use super::merge_directory::{await_pass, report};
use super::pair::{Places, await_copies};
use super::promotion::rejoin;
use crate::support::jmap_objects::{client, create, update};
use crate::support::mail;
use crate::support::snoozing::{await_return, patch, snooze_new, store};

#[test]
fn snoozed_mail_returns_after_promotion_and_merge() {
    let places = Places::new();
    let (mut south, [mut north]) = places.start();
    ["yann", "zoe"].into_iter().for_each(|name| south.add_account(name));
    let older = store(&client(&south, "yann"), "Subject: older");
    snooze_new(&client(&south, "ann"), "copied", 8);
    await_copies(&north);
    north.stop();
    let yann = client(&south, "yann");
    snooze_new(&yann, "newer", 5);
    assert_eq!(update(&yann, "Email", &older, patch(&yann, 5)), Ok(()));
    // The new primary region has neither this message nor its folder.
    snooze_new(&client(&south, "zoe"), "alone", 2);
    south.kill();
    north.cli(&["region", "promote", "--accept-loss"]);
    north.shorten_intervals("snooze=1");
    north.run();
    // Both regions have created a folder for snoozed mail, under different names.
    let yann = wait_for("a session", || JmapClient::log_in(&north, "yann").ok());
    wait_for("the folder", || create(&yann, "Mailbox", json!({ "name": "Later", "role": "snoozed" })).ok());
    rejoin(&mut south, &north);
    await_pass(&south);
    assert_eq!(report(&north).1, ["folder Snoozed of yann@: changed: special use"]);
    ["older", "newer"].into_iter().for_each(|subject| await_return(&yann, subject));
    for (name, subject) in [("ann", "copied"), ("zoe", "alone")] {
        await_return(&wait_for("a session", || JmapClient::log_in(&north, name).ok()), subject);
        assert_eq!(mail::count(&north, name), 1);
    }
}
