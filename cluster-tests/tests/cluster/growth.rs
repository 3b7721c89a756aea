//! Work spreads over the nodes, and the bucket is not asked twice (invariant I10).

use std::fs;
use std::time::Duration;

use serde_json::json;
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::cluster::TestCluster;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::server::{Options, PASSWORD, TestServer, address};
use sterna_cluster_tests::wide_cluster::{VOTERS, WideCluster};
use sterna_storage_bodies::RequestKind;

use crate::bucket::server::deliver;
use crate::support::{mail, many_accounts};

const ACCOUNTS: u64 = 40;

/// Delivers a message to each account. Returns how many of them each node has packed.
fn deliver_and_pack(cluster: &WideCluster, subject: &str) -> Vec<u64> {
    let before = cluster.done("packing");
    (0..ACCOUNTS).for_each(|number| mail::deliver(&cluster.nodes[VOTERS], &format!("user{number}"), subject));
    wait_for("each body to be packed once", || {
        let packed: Vec<_> =
            cluster.done("packing").iter().zip(&before).map(|(now, before)| now - before).collect();
        (packed.iter().sum::<u64>() == ACCOUNTS).then_some(packed)
    })
}

/// Creates the accounts, and waits until each node has indexed some of them.
fn create_accounts(cluster: &WideCluster) {
    let api = ApiCaller::token(&cluster.nodes[0]);
    for number in 0..ACCOUNTS {
        api.ok(
            "POST",
            "/accounts",
            &json!({ "address": address(&format!("user{number}")), "password": PASSWORD }),
        );
    }
    wait_for("each node to index accounts", || {
        let indexed = cluster.done("account_index");
        (indexed.iter().sum::<u64>() >= ACCOUNTS && !indexed.contains(&0)).then_some(())
    });
}

#[test]
fn four_nodes_divide_work_into_blocks() {
    let environment =
        vec![("STERNA_TEST_LIMITS", "blocks_accounts=0"), ("STERNA_TEST_INTERVALS", "storage_samples=1")];
    let options = Options { settings: many_accounts::QUICK_LOGINS.into(), environment, ..Options::default() };
    let cluster = WideCluster::start(1, &options);
    wait_for("the blocks", || {
        cluster
            .nodes
            .iter()
            .any(|node| node.log().contains("background work divided into blocks"))
            .then_some(())
    });
    create_accounts(&cluster);
    let keys = || cluster.background_keys().iter().sum::<u64>();
    let before = keys();
    deliver_and_pack(&cluster, "in blocks");
    assert!(keys() >= before + ACCOUNTS);
    assert_eq!(mail::messages(&cluster.nodes[0], "user7").len(), 1);
}

#[test]
fn five_nodes_share_work_and_cache_bodies() {
    let options = Options { settings: many_accounts::QUICK_LOGINS.into(), ..Options::default() };
    let mut cluster = WideCluster::start(2, &options);
    create_accounts(&cluster);
    let packed = deliver_and_pack(&cluster, "first");
    assert!(packed.iter().all(|bodies| (1..=ACCOUNTS * 2 / 5).contains(bodies)), "{packed:?}");

    cluster.nodes.pop().expect("a frontend").kill();
    deliver_and_pack(&cluster, "second");

    let gets = || cluster.s3.plan().asked(RequestKind::Get);
    let frontend = &mut cluster.nodes[VOTERS];
    let before = gets();
    let messages = mail::messages(frontend, "user7");
    assert!(messages.len() == 2 && gets() >= before + 2);
    wait_for("two files in the cache", || {
        let folders = fs::read_dir(frontend.data().join("cache")).ok()?.flatten();
        let files = folders.flat_map(|folder| fs::read_dir(folder.path())).flatten().flatten();
        (files.filter(|file| file.metadata().is_ok_and(|file| file.len() > 0)).count() == 2).then_some(())
    });
    frontend.kill();
    frontend.run();
    cluster.s3.plan().set_away(true);
    assert_eq!(mail::messages(frontend, "user7"), messages);
}

#[test]
fn idle_voter_asks_leader_for_few_keys() {
    // Polling the lists of the indexer and of the spam filter would alone take 37 keys in this time, and separate
    // commits for lease and heartbeat would be eight.
    const OBSERVED: Duration = Duration::from_secs(15);
    let cluster = WideCluster::start(0, &Options::default());
    let fewest = |now: Vec<u64>, before: &[u64]| {
        now.iter().zip(before).map(|(now, before)| now - before).min().expect("voters")
    };
    let count = || {
        let (keys, commits) = (cluster.background_keys(), cluster.commits());
        #[expect(clippy::disallowed_methods, reason = "the time in which the calls are counted")]
        std::thread::sleep(OBSERVED);
        (fewest(cluster.background_keys(), &keys), fewest(cluster.commits(), &commits))
    };
    // The first count can include the work of the start.
    count();
    let (keys, commits) = count();
    assert!(keys < 34 && (1..=6).contains(&commits), "{keys} keys, {commits} commits");
}

#[test]
fn voter_makes_backup_for_frontend() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let target = folder.path().join("backup");
    let settings = format!("[backup]\nstore = \"folder\"\nfolder = {target:?}\ninterval_seconds = 0\n");
    let cluster = WideCluster::start(1, &Options { settings, ..Options::default() });
    let frontend = &cluster.nodes[VOTERS];
    let made = |node: &TestServer| node.log().matches("backup complete").count();
    frontend.cli(&["backup", "run"]);
    wait_for("one backup", || (cluster.nodes.iter().map(made).sum::<usize>() == 1).then_some(()));
    assert_eq!(made(frontend), 0);

    std::fs::remove_dir_all(&target).expect("removed");
    std::fs::create_dir(&target).expect("created");
    let refused = frontend.command(&["backup", "run"]).output().expect("runs");
    assert!(String::from_utf8_lossy(&refused.stderr).contains("--new-target"), "{refused:?}");
    frontend.cli(&["backup", "run", "--new-target"]);
    frontend.cli(&["backup", "verify"]);
}

#[test]
fn other_nodes_copy_and_verify_backup() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let target = folder.path().join("backup");
    // The rate limit leaves the other nodes time to take a task.
    let settings = format!(
        "[backup]\nstore = \"folder\"\nfolder = {target:?}\ninterval_seconds = 0\noctets_per_second = 4000000\n"
    );
    let environment = vec![("STERNA_TEST_LIMITS", "backup_task_objects=2")];
    let cluster = WideCluster::start(1, &Options { settings, environment, ..Options::default() });
    let voter = &cluster.nodes[0];
    voter.add_account("ann");
    deliver(voter, 0..12, 600_000);
    mail::wait_for_empty_queue(voter);
    let mut before = 0;
    for command in ["run", "verify"] {
        voter.cli(&["backup", command]);
        let done = cluster.done("backup_copies");
        let sum: u64 = done.iter().sum();
        assert!(done[0] == 0 && sum > before, "{command}: {done:?}");
        before = sum;
    }
}

/// Makes a backup on a voter. Returns whether it has read less than half of the metadata.
fn backup_reads_little(voter: &TestServer) -> bool {
    voter.cli(&["backup", "run"]);
    let log = voter.log();
    let line = log.lines().rfind(|line| line.contains("metadata copied")).expect("a backup in the log");
    let field = |name: &str| -> u64 {
        line.split(' ').find_map(|word| word.strip_prefix(name)?.parse().ok()).expect("a number")
    };
    2 * field("read_octets=") < field("octets=")
}

#[test]
fn other_voter_backs_up_only_changes() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let [bodies, target] = ["bodies", "backup"].map(|name| folder.path().join(name));
    fs::create_dir(&bodies).expect("created");
    let settings = format!(
        "[bodies]\nfolder = {bodies:?}\n[search]\nindex = false\n\
         [backup]\nstore = \"folder\"\nfolder = {target:?}\ninterval_seconds = 0\n"
    );
    let cluster = TestCluster::start_with(&["ann", "bob"], &Options { settings, ..Options::default() });
    let [first, second, _] = &cluster.nodes;
    many_accounts::append(&mut mail::log_in(first, "bob"), 0..500);
    wait_for("a backup of the changes", || backup_reads_little(first).then_some(()));
    mail::deliver(first, "ann", "between two backups");
    let delivered = mail::wait_for_messages(second, "ann", 1);
    assert!(backup_reads_little(second));

    second.cli(&["account", "delete", &address("ann"), "--yes"]);
    second.cli(&["backup", "restore", "--account", &address("ann")]);
    assert_eq!(mail::messages(second, "ann"), delivered);
}

#[test]
fn fetch_and_search_see_changes_of_other_nodes() {
    let cluster = WideCluster::start(1, &Options::default());
    let account = json!({ "address": address("ann"), "password": PASSWORD });
    ApiCaller::token(&cluster.nodes[0]).ok("POST", "/accounts", &account);
    mail::deliver(&cluster.nodes[0], "ann", "one");
    let [mut writer, mut reader] = [0, VOTERS].map(|place| mail::log_in(&cluster.nodes[place], "ann"));
    mail::command(&mut writer, "SELECT INBOX");
    mail::command(&mut reader, "SELECT INBOX");
    cluster.delay.set(Duration::from_millis(20));
    for round in 0..5 {
        mail::command(&mut writer, &format!("STORE 1 FLAGS (\\Seen round{round})"));
        let found = mail::command(&mut reader, &format!("SEARCH KEYWORD round{round}")).concat();
        assert!(found.contains("* SEARCH 1"), "{found}");
        mail::command(&mut writer, "STORE 1 FLAGS ()");
        mail::command(&mut reader, "FETCH 1 RFC822.TEXT");
        let found = mail::command(&mut writer, "SEARCH SEEN").concat();
        assert!(found.contains("* SEARCH 1"), "{found}");
    }
}
