//! One server of an earlier release is upgraded under SMTP and IMAP load, followed by an audit of every
//! message.

use sterna_cluster_tests::server::{Options, TestServer};
use sterna_cluster_tests::test_env::print_uncaptured;
use sterna_cluster_tests::{binary, needs, require};
use sterna_fdb_server::TestDatabase;

use super::audit;
use super::message::ACCOUNTS;
use super::shared::SharedState;
use super::trio::{CROWD, PACE, STEPS};
use super::workload::Far;
use crate::support::mail;

#[test]
fn upgrade_of_one_server_loses_no_mail() {
    require!(needs::old_release(), needs::program("smtp-sink"));
    for old in binary::old_releases() {
        let far = Far::start();
        let mut server = TestServer::start_with(&ACCOUNTS, &Options { binary: Some(old), ..far.options() });
        let mut world = SharedState::new([&server], 1);
        world.pace = PACE;
        let ((), editors) = CROWD.around(&world, || {
            world.after_steps(2 * STEPS);
            world.fault_started("an upgrade");
            // On a real FoundationDB, 0.1 crashes after its shutdown.
            server.terminate();
            assert!(server.wait().success() || TestDatabase::is_real());
            server.install(binary::sterna());
            server.run();
            world.recovered();
            world.after_steps(2 * STEPS);
        });
        mail::wait_for_empty_queue(&server);
        let found = audit::mailboxes(&world, 0);
        let counts = audit::attempts(&world.ledger, &found, &audit::far(&far.sink), &editors);
        assert_ne!(counts.promised, 0, "no message was acknowledged");
        server.cli(&["bodies", "verify", "--read"]);
        print_uncaptured(&format!("one server: {} messages acknowledged", counts.promised));
    }
}
