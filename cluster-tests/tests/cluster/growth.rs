//! Work spreads over the nodes, and the bucket is not asked twice (invariant I10).

use std::fs;

use serde_json::json;
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::server::{Options, PASSWORD, address};
use sterna_cluster_tests::wide_cluster::{VOTERS, WideCluster};
use sterna_storage_stores::bodies::RequestKind;

use crate::support::mail;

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

#[test]
fn five_nodes_share_work_and_cache_bodies() {
    let mut cluster = WideCluster::start(2, &Options::default());
    let api = ApiCaller::token(&cluster.nodes[0]);
    for number in 0..ACCOUNTS {
        api.ok(
            "POST",
            "/accounts",
            &json!({ "address": address(&format!("user{number}")), "password": PASSWORD }),
        );
    }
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
