//! Three nodes on FoundationDB under SMTP and IMAP load with faults, followed by an audit of every message.

use std::process::Command;
use std::time::{Duration, Instant};

use rand::prelude::*;
use sterna_cluster_tests::on_foundationdb::SharedDatabase;
use sterna_cluster_tests::s3::S3Server;
use sterna_cluster_tests::server::{Options, TestServer};
use sterna_cluster_tests::test_env::setting;
use sterna_cluster_tests::{needs, programs, require};
use sterna_fdb_server::TestDatabase;

use super::cluster::{Struck, audit_nodes, options, report};
use super::faults::lasts;
use super::message::ACCOUNTS;
use super::shared::SharedState;
use super::trio::CROWD;
use super::workload::Far;
use crate::bucket::support::BUCKET;

const OF_NODES: [&str; 5] =
    ["node killed", "node stopped", "all lose their disks", "node paused beyond its leases", "bucket away"];
/// All but the first two are settings of the test double.
const OF_DOUBLE: [&str; 7] = [
    "recoveries",
    "cluster file changed",
    "unknown-applied=10 unknown-lost=10 conflict=5 old=2",
    "behind=30",
    "no-batch throttled=40 busy=20",
    "delay=20",
    "away",
];
/// Names a program that disturbs the real cluster, for example by killing one of its processes.
const OF_CLUSTER: &str = "STERNA_FDB_FAULT";
/// Names a program that partitions the real cluster's network for a while. Its argument is the process id of a node,
/// which it may cut off from the cluster. It replaces all other faults.
const PARTITION: &str = "STERNA_FDB_PARTITION";

#[test]
fn foundationdb_faults_lose_no_acknowledged_mail() {
    require!(needs::program("smtp-sink"));
    let long = setting("STERNA_ZERO_LOSS_SECONDS").map(Duration::from_secs);
    let far = Far::start();
    let s3 = S3Server::start(&[BUCKET]);
    let shared = SharedDatabase::new(TestDatabase::any());
    let mut nodes =
        shared.start(&ACCOUNTS, &Options { cluster: "frontend = true\n".into(), ..options(&far, &s3) });
    let mut world = SharedState::new(&nodes, setting("STERNA_ZERO_LOSS_SEED").unwrap_or(5321));
    world.pace = Duration::from_millis(setting("STERNA_ZERO_LOSS_PACE_MS").unwrap_or(1000));
    let mut random = StdRng::seed_from_u64(world.seed);
    let mut faults = OF_NODES.to_vec();
    if !TestDatabase::is_real() {
        faults.extend(OF_DOUBLE);
    } else if std::env::var_os(PARTITION).is_some() {
        faults = vec![PARTITION];
    } else if std::env::var_os(OF_CLUSTER).is_some() {
        faults.extend([OF_CLUSTER; 12]);
    }
    faults.shuffle(&mut random);
    let (struck, editors) = CROWD.around(&world, || {
        let begun = Instant::now();
        let mut struck = Struck::new();
        let goes_on =
            |(count, _): &(usize, _)| long.map_or(*count < faults.len(), |long| begun.elapsed() < long);
        for (_, fault) in faults.iter().cycle().enumerate().take_while(goes_on) {
            world.after_steps(random.random_range(100..400));
            world.fault_started(fault);
            let since = Instant::now();
            strike(fault, &mut nodes, &shared.database, &s3, &mut random);
            nodes.iter_mut().for_each(TestServer::await_ready);
            let (count, longest) = struck.entry(fault).or_default();
            (*count, *longest) = (*count + 1, since.elapsed().max(*longest));
            world.recovered();
        }
        struck
    });
    report(&world, &struck, &audit_nodes(&nodes, &world, &far, &editors));
    nodes.iter_mut().for_each(TestServer::stop);
}

fn strike(
    fault: &str,
    nodes: &mut [TestServer; 3],
    database: &TestDatabase,
    s3: &S3Server,
    random: &mut StdRng,
) {
    let node = &mut nodes[random.random_range(0..3)];
    let moment = Duration::from_millis(random.random_range(1_000..4_000));
    match fault {
        "node killed" => {
            node.kill();
            node.launch();
        }
        "node stopped" => {
            node.stop();
            node.launch();
        }
        "all lose their disks" => {
            nodes.iter_mut().for_each(TestServer::kill);
            nodes.iter().for_each(|node| std::fs::remove_dir_all(node.data()).expect("deleted"));
            nodes.iter_mut().for_each(TestServer::launch);
        }
        "node paused beyond its leases" => {
            node.pause();
            lasts(Duration::from_secs(27));
            node.resume();
        }
        "bucket away" => {
            s3.plan().set_away(true);
            lasts(2 * moment);
            s3.plan().clear();
        }
        "recoveries" => {
            // With the delay, commits are in flight at each recovery.
            database.server().set_faults("delay=10");
            for _ in 0..10 {
                lasts(moment / 10);
                database.server().recover();
            }
            database.server().set_faults("");
        }
        "cluster file changed" => database.change_coordinator(),
        OF_CLUSTER | PARTITION => {
            let mut program = Command::new(std::env::var_os(fault).expect("is set"));
            program.args((fault == PARTITION).then(|| node.pid().to_string()));
            programs::run_within(&mut program, b"", Duration::from_secs(300)).succeeded();
        }
        settings => {
            database.server().set_faults(settings);
            lasts(2 * moment);
            database.server().set_faults("");
        }
    }
}
