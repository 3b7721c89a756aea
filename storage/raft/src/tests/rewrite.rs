//! Tests that the files of an idle group lose a deleted value, and keep the others.

use std::time::Duration;

use sterna_storage_kv::lsm::salvage::files_with;
use sterna_storage_kv::{Database, VALUE_SEPARATION_OCTETS};

use super::{Cluster, NodeId, count_surely, wait_for};

const DAY: Duration = Duration::from_secs(24 * 60 * 60);
const ERASED: &str = "erased value";

async fn write(database: &Database, key: &'static str, value: Option<&str>) {
    let write = database.run_idempotent(async |tx| {
        match value {
            Some(value) => tx.set(key, value.to_owned()),
            None => tx.clear(key),
        }
        Ok(())
    });
    write.await.expect("commits");
}

#[tokio::test(flavor = "multi_thread")]
async fn deleted_values_leave_files_of_all_members() {
    let mut cluster = Cluster::new(1, Duration::from_secs(1));
    cluster.log_kept_octets = 1 << 30;
    let mut cluster = cluster.with_voters(3).await;
    cluster.learner().await;
    let database = cluster.database(NodeId(1));
    let kept = "k".repeat(VALUE_SEPARATION_OCTETS * 30);
    database.now().await.expect("creates the clock");
    write(&database, "kept", Some(&kept)).await;
    write(&database, "long", Some(&ERASED.repeat(VALUE_SEPARATION_OCTETS))).await;
    write(&database, "short", Some(ERASED)).await;
    cluster.assert_equal().await;
    cluster.groups.values().for_each(|group| group.state.store().rotate_now());
    write(&database, "long", None).await;
    write(&database, "short", None).await;
    let files = || files_with(cluster.folder.path(), ERASED).ok();
    wait_for(async || files().filter(|files| files.len() >= 8)).await;

    // An idle server writes only its clock. The steps are too short to reach another rewrite within the timeout.
    database.advance_clock(14 * DAY).await.expect("commits");
    wait_for(async || {
        tokio::time::sleep(Duration::from_millis(100)).await;
        database.advance_clock(DAY / 48).await.expect("commits");
        files().filter(Vec::is_empty)
    })
    .await;
    drop(database);
    for node in (1..=4).map(NodeId) {
        cluster.kill(node);
        cluster.open(node).await.expect("opens");
    }
    let database = cluster.database(cluster.leader().await);
    count_surely(&database, 0).await;
    cluster.assert_equal().await;
    assert_eq!(database.run(async |tx| tx.get(b"kept").await).await.expect("reads"), Some(kept.into()));
}
