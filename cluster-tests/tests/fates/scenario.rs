//! The scenario, on each engine.

use sterna_cluster_tests::{needs, require};
use sterna_require::Need;

use super::exceptions::Engine;
use super::operations::Trial;

/// The web server with a TLS policy needs root for port 443.
fn programs() -> Need {
    ["python3", "smtp-sink", "openssl"]
        .into_iter()
        .try_for_each(needs::program)
        .and(needs::pebble())
        .and(needs::root())
}

fn run(engine: Engine) {
    let mut trial = Trial::begin(engine);
    trial.back_up_and_restore_all();
    trial.export();
    trial.rotate_key();
    trial.rename();
    trial.delete_and_undelete();
    let ann = trial.restore_account_and_purge();
    trial.restore_purged_account();
    trial.migrate_and_move();
    // Only Raft has merges: FoundationDB replicates between regions by itself.
    if engine == Engine::Raft {
        trial.merge(ann);
    }
    trial.delete_everything();
    trial.finish();
}

#[test]
fn local_engine_follows_fates_of_all_tables() {
    require!(programs());
    run(Engine::Local);
}

#[test]
fn raft_follows_fates_of_all_tables() {
    require!(programs());
    run(Engine::Raft);
}

#[test]
fn foundationdb_follows_fates_of_all_tables() {
    require!(programs());
    run(Engine::FoundationDb);
}
