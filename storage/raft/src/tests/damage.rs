//! Damages each file of a stopped replica.

use sterna_storage_kv::engine::TRANSACTION_LIFETIME;
use sterna_storage_kv::testing::damaged_files::FolderImage;
use sterna_storage_kv::{Transaction, Version};
use sterna_storage_types::Result;

use super::{Cluster, count_surely, wait_until};
use crate::open::OpenedGroup;
use crate::storage::hard_state::HardState;
use crate::storage::state_machine::{self, StateMachine};
use crate::type_config::Vote;
use crate::{Group, GroupConfig, NodeId, ReplicaFolder};

/// Opens the folder as a node does. Returns the hard state, and the hash of the data after the whole log.
async fn content(config: &GroupConfig) -> Result<(HardState, (Version, [u8; 32]))> {
    ReplicaFolder::of(config).generation()?;
    let log = sterna_storage_kv::wal::Config::new(config.path.join("log"));
    let OpenedGroup { log, state, ending, .. } = OpenedGroup::open(config, log)?;
    let machine = StateMachine::new(state.clone(), log.clone());
    for entry in log.read(state.store().applied().index, u64::MAX, usize::MAX).expect("reads") {
        machine.apply_one(entry).await.expect("applies");
    }
    let hash = state_machine::hash(&state.store()).expect("reads");
    ending.end().await;
    Ok((log.held(), hash))
}

#[tokio::test(flavor = "multi_thread")]
async fn damaged_replica_opens_whole_or_refuses() {
    let mut cluster = Cluster::new(1, TRANSACTION_LIFETIME);
    let node = NodeId(1);
    let config = GroupConfig { log_segment_octets: 8 * 1024, ..cluster.config(node) };
    let mut images = Vec::new();
    for round in 0..2 {
        let group = Group::open(config.clone(), cluster.net.of(node)).await.expect("opens");
        cluster.join(node, group.clone());
        if round == 0 {
            group.bootstrap(&[node]).await.expect("makes the group");
        }
        count_surely(&cluster.database(node), round).await;
        group.state.seal();
        wait_until(|| group.status().persisted_entries == group.state.store().applied().index).await;
        for number in 0..5 {
            let set = async |tx: &mut Transaction| {
                tx.set(format!("v{round}{number}"), vec![7; 2100]);
                Ok(())
            };
            cluster.database(node).run(set).await.expect("commits");
        }
        group.close().await;
        cluster.kill(node);
        ReplicaFolder::of(&config).set_generation(round).expect("writes");
        images.push(FolderImage::of(&config.path));
    }
    let whole = content(&config).await.expect("opens");
    for (path, damage) in images[1].damages() {
        let damaged = images[1].inflict(&path, damage, &images[0]);
        match content(&config).await {
            Ok(found) => assert_eq!(found, whole, "{damage:?} of {}", path.display()),
            Err(error) => damaged.assert_refused(&path, damage, &error),
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn anchor_without_last_vote_is_refused() {
    let cluster = Cluster::new(1, TRANSACTION_LIFETIME);
    let config = cluster.config(NodeId(1));
    let path = config.path.join("anchor");
    let mut copies = Vec::new();
    for term in [1, 2] {
        let log = sterna_storage_kv::wal::Config::new(config.path.join("log"));
        let OpenedGroup { log, ending, .. } = OpenedGroup::open(&config, log).expect("opens");
        log.change(move |held| held.vote = Some(Vote::new(term, 2))).await.expect("votes");
        ending.end().await;
        copies.push(std::fs::read(&path).expect("reads"));
    }
    std::fs::write(&path, &copies[0]).expect("writes");
    let told = content(&config).await.expect_err("a second vote is possible").to_string();
    assert!(told.contains("anchor: the file is outdated"), "{told}");
}
