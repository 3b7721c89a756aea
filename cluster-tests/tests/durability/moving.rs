//! A Raft cluster moves to FoundationDB under SMTP and IMAP load, and the node that copies is killed twice.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use sterna_cluster_tests::cluster::TestCluster;
use sterna_cluster_tests::host::wait_within;
use sterna_cluster_tests::s3::S3Server;
use sterna_cluster_tests::server::{PASSWORD, Service, TestServer, address};
use sterna_cluster_tests::test_env::{print_uncaptured, setting};
use sterna_cluster_tests::{needs, programs, require};
use sterna_fdb_server::TestDatabase;

use super::cluster::{Struck, audit_nodes, options, report};
use super::faults::lasts;
use super::message::ACCOUNTS;
use super::shared::SharedState;
use super::trio::CROWD;
use super::workload::Far;
use crate::bucket::support::BUCKET;
use crate::support::moving::{self, engine, engines};
use crate::support::{mail, many_accounts};

const MESSAGES_PER_ACCOUNT: usize = 500;

#[test]
fn move_to_foundationdb_survives_two_kills() {
    require!(needs::program("smtp-sink"), needs::program("mbsync"));
    let far = Far::start();
    let s3 = S3Server::start(&[BUCKET]);
    let database = TestDatabase::any();
    let mut cluster = TestCluster::start_with(&ACCOUNTS, &options(&far, &s3));
    let nodes = &mut cluster.nodes;
    let accounts = many_accounts::create(&nodes[0], setting("STERNA_MOVE_ACCOUNTS").unwrap_or(2) as usize);
    for account in &accounts {
        many_accounts::append(&mut mail::log_in(&nodes[0], account), 0..MESSAGES_PER_ACCOUNT);
    }
    let maildirs = tempfile::tempdir().expect("a folder");
    let before = synchronize(&nodes[0], &accounts, maildirs.path());
    assert_eq!(before.len(), accounts.len() * MESSAGES_PER_ACCOUNT);
    let mut world = SharedState::new(&*nodes, 40);
    // The copy must outrun the clients, also in the short form, which shares the machine with other tests.
    world.pace = Duration::from_secs(if setting("STERNA_MOVE_ACCOUNTS").is_some() { 1 } else { 5 });
    let prepared = engines("raft", "foundationdb");
    let ((), editors) = CROWD.around(&world, || {
        restart_all(nodes, &world, &engine("raft"), &(prepared.clone() + &database.settings()));
        move_with_kills(nodes, &world, Duration::from_secs(400 + 10 * accounts.len() as u64));
        world.after_steps(300);
        restart_all(nodes, &world, &prepared, &engine("foundationdb"));
        world.after_steps(300);
    });
    // A message that is downloaded again gets another file, and the file of a lost one is deleted.
    assert!(synchronize(&nodes[1], &accounts, maildirs.path()) == before, "mbsync has changed its files");
    print_uncaptured(&format!("move: mbsync has kept its {} files, and added none", before.len()));
    report(&world, &Struck::new(), &audit_nodes(nodes, &world, &far, &editors));
}

fn restart_all(nodes: &mut [TestServer], world: &SharedState, from: &str, to: &str) {
    for node in nodes {
        world.fault_started("a restart");
        node.restart_with(from, to);
        world.recovered();
    }
}

fn move_with_kills(nodes: &mut [TestServer], world: &SharedState, timeout: Duration) {
    let wait = |node: &TestServer, what: &str, is_reached: &dyn Fn(&serde_json::Value) -> bool| {
        wait_within(timeout, what, || {
            // Each status reads both databases, which would slow a long move down.
            lasts(Duration::from_millis(500));
            Some(moving::status(node)).filter(is_reached)
        })
    };
    moving::wait_until_prepared(&nodes[0]);
    let begun = Instant::now();
    nodes[0].cli(&["move", "start", "--hold", "--no-wait"]);
    wait(&nodes[0], "the first keys", &|status| status["keys"].as_u64() > Some(0));
    kill_copier(nodes, world);
    let held = wait(&nodes[0], "the whole copy", &|status| status["stage"] == "held");
    nodes[0].cli(&["move", "start", "--no-wait"]);
    kill_copier(nodes, world);
    wait(&nodes[0], "the switch", &|status| status["stage"] == "moved");
    let logs: String = nodes.iter().map(TestServer::log).collect();
    let frozen = logs.split_whitespace().find(|word| word.starts_with("frozen_ms")).unwrap_or_default();
    print_uncaptured(&format!("move: {} keys in {:.0?} {frozen}", held["keys"], begun.elapsed()));
}

fn kill_copier(nodes: &mut [TestServer], world: &SharedState) {
    // The lines begin with their time.
    let last_began = |node: &&mut TestServer| {
        node.log().lines().rfind(|line| line.contains("this node copies the metadata")).map(str::to_owned)
    };
    let copier = nodes.iter_mut().max_by_key(last_began).expect("three nodes");
    world.fault_started("the copier killed");
    copier.kill();
    copier.run();
    world.recovered();
}

/// Runs `mbsync` for each account, and returns the files of all messages.
fn synchronize(node: &TestServer, accounts: &[String], folder: &Path) -> BTreeSet<PathBuf> {
    let mut files = BTreeSet::new();
    for account in accounts {
        let inbox = folder.join(account);
        let settings = format!(
            "FSync no\n\nIMAPStore far\nHost 127.0.0.1\nPort {}\nUser {}\nPass {PASSWORD:?}\nSSLType None\n\
             AuthMechs LOGIN\n\nMaildirStore near\nInbox {inbox:?}\n\n\
             Channel all\nFar :far:\nNear :near:\nCreate Near\nExpunge Near\nSync Pull\nSyncState *\n",
            node.port(Service::Imap),
            address(account),
        );
        fs::write(folder.join("mbsyncrc"), settings).expect("written");
        programs::run(Command::new("mbsync").arg("-c").arg(folder.join("mbsyncrc")).arg("all")).succeeded();
        let listed =
            ["new", "cur"].into_iter().flat_map(|name| fs::read_dir(inbox.join(name)).expect("a maildir"));
        files.extend(listed.map(|file| file.expect("a file").path()));
    }
    files
}
