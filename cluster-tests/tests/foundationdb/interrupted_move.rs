//! All servers are killed while a move switches. They start again, and finish the move.

use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::on_foundationdb::SharedDatabase;
use sterna_cluster_tests::server::{Options, TestServer};
use sterna_fdb_server::TestDatabase;
use sterna_node_cluster::stores::open_database;
use sterna_node_config::Config;
use sterna_storage_kv::moving::{DatabaseRole, MOVES, MoveRecord, Phase};

use crate::support::{mail, moving};

/// Leaves the old database as a copier does that is killed in the switch.
fn freeze(server: &TestServer) {
    let config = Config::load(&server.configuration()).expect("a valid configuration");
    tokio::runtime::Runtime::new().expect("a runtime").block_on(async {
        let database = open_database(&config).await.expect("opens");
        let frozen = database.run_idempotent(async |tx| {
            for role in [DatabaseRole::Mail, DatabaseRole::Config] {
                let record = MoveRecord::read(tx, role).await?.expect("a move");
                MOVES.at(role).set(tx, &record.with(Phase::Frozen(1)));
            }
            Ok(())
        });
        frozen.await.expect("commits");
        database.close().await;
    });
}

fn finishes_move(shared: &SharedDatabase, mut server: TestServer) {
    let prefix = &shared.database.prefix;
    let prepared = format!("move_to = \"foundationdb\"\nnew_prefix = \"{prefix}2\"\nprefix = {prefix:?}");
    mail::deliver(&server, "ann", "before");
    server.restart_with(&format!("prefix = {prefix:?}"), &prepared);
    moving::wait_until_prepared(&server);
    server.cli(&["move", "start", "--hold"]);
    server.kill();
    freeze(&server);
    server.run();
    mail::deliver(&server, "ann", "after");
    server.cli(&["move", "start", "--no-wait"]);
    wait_for("the switch", || (moving::status(&server)["stage"] == "moved").then_some(()));
    assert_eq!(mail::count(&server, "ann"), 2);
}

#[test]
fn single_server_starts_after_kill_in_switch() {
    let shared = SharedDatabase::new(TestDatabase::any());
    let server = TestServer::start_with(&["ann"], &shared.single_server(&Options::default()));
    finishes_move(&shared, server);
}

#[test]
fn cluster_starts_after_kill_in_switch() {
    let shared = SharedDatabase::new(TestDatabase::any());
    let [node] = shared.start(&["ann"], &Options::default());
    finishes_move(&shared, node);
}
