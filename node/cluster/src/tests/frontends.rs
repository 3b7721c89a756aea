//! Removal of frontends that do not answer.

use sterna_storage_raft::cluster::{Fingerprint, TrustedNode};

use super::*;
use crate::membership::frontends::{FRONTEND_SILENCE, SilentFrontends};

#[tokio::test(start_paused = true)]
async fn only_silent_frontend_is_removed() {
    let realm = TestPki::new().await;
    for (name, is_frontend) in [("node", false), ("silent", true), ("answering", true)] {
        let new = TrustedNode {
            address: format!("{name}:1").parse().expect("an address"),
            key: Fingerprint::of(name.as_bytes()),
            certified_until: Timestamp::now().plus(TIMEOUT),
            data_format: DataFormat::CURRENT,
            is_frontend,
        };
        realm.roster.add_trusted_node(&new, Timestamp::now()).await.expect("added");
    }
    let mut frontends = SilentFrontends::new(realm.roster.clone());
    assert!(frontends.exist().await.expect("read"));
    let removed = async || {
        let nodes = realm.roster.nodes().await.expect("read");
        nodes.iter().filter(|node| node.removed.is_some()).map(|node| node.id.0).collect::<Vec<_>>()
    };
    let [plain, silent, answering] = [2, 3, 4].map(NodeId);
    frontends.observe(&[plain, silent, answering]).await.expect("observed");
    tokio::time::advance(FRONTEND_SILENCE / 2).await;
    frontends.observe(&[plain, silent]).await.expect("observed");
    tokio::time::advance(FRONTEND_SILENCE / 2).await;
    assert_eq!(removed().await, [0; 0]);
    frontends.observe(&[plain, silent, answering]).await.expect("observed");
    assert_eq!(removed().await, [3]);
}
