//! The roster on the in-memory engine, and parsing of ids, addresses and tokens.

use std::time::Duration;

use proptest::prelude::*;
use sterna_storage_kv::{DataFormat, Database, MemoryEngine, data_loss};
use sterna_storage_types::{Error, Secret, Timestamp};

use super::model::NODE_ADDRESS_OCTETS;
use super::roster::{CLUSTER_TOKENS, SKIPPED_NODES};
use super::*;
use crate::NodeId;

const NOW: Timestamp = Timestamp::from_secs(1_800_000_000);

fn address(text: &str) -> NodeAddress {
    text.parse().expect("HOST:PORT")
}

fn founding() -> ClusterBootstrap {
    let cluster = ClusterIdentity {
        id: ClusterId([7; 16]),
        ca_certificate: b"certificate".to_vec(),
        authority_key: Secret::new(b"private key".to_vec()),
        founded: NOW,
    };
    let node = Node {
        id: NodeId(1),
        address: address("one.example:8426"),
        key: Fingerprint::of(b"one"),
        certified_until: NOW,
        joined: NOW,
        removed: None,
        data_format: DataFormat::FIRST,
        site: Site::default(),
    };
    ClusterBootstrap { cluster, node }
}

async fn roster() -> Roster {
    let roster = Roster::new(Database::new(MemoryEngine::new()), Secret::new([1; 32]));
    roster.bootstrap(&founding()).await.expect("created");
    roster
}

fn admission(token: &JoinSecret, key: &[u8]) -> NewNode {
    let key = Fingerprint::of(key);
    let data_format = DataFormat::FIRST;
    NewNode {
        token: token.clone(),
        address: address("two.example:8426"),
        key,
        certified_until: NOW,
        data_format,
    }
}

async fn token(roster: &Roster, uses: u32, expires: Timestamp, now: Timestamp) -> JoinSecret {
    let token = JoinSecret::random();
    roster.create_token(&token, &TokenRecord { uses, expires, owner: None }, now).await.expect("created");
    token
}

#[tokio::test]
async fn cluster_is_created_once_with_encrypted_authority() {
    let database = Database::new(MemoryEngine::new());
    let roster = Roster::new(database.clone(), Secret::new([1; 32]));
    assert!(matches!(roster.cluster().await, Err(Error::NotFound(_))));
    roster.bootstrap(&founding()).await.expect("created");
    roster.bootstrap(&founding()).await.expect("creating the same cluster again succeeds");
    let mut other = founding();
    other.cluster.id = ClusterId([8; 16]);
    assert!(matches!(roster.bootstrap(&other).await, Err(Error::Exists(_))));

    let cluster = roster.cluster().await.expect("exists");
    assert_eq!(
        (cluster.id, cluster.authority_key.expose().as_slice()),
        (ClusterId([7; 16]), &b"private key"[..])
    );
    let stranger = Roster::new(database, Secret::new([2; 32]));
    assert!(matches!(stranger.cluster().await, Err(Error::Corrupt(_))));
    assert_eq!(stranger.nodes().await.expect("listing nodes needs no key"), [founding().node]);
}

#[tokio::test]
async fn join_token_respects_use_count() {
    let roster = roster().await;
    let token = token(&roster, 2, NOW, NOW).await;
    assert_eq!(roster.add_node(&admission(&token, b"two"), NOW).await.expect("added"), NodeId(2));
    assert_eq!(roster.add_node(&admission(&token, b"two"), NOW).await.expect("retried"), NodeId(2));
    let check = async |token: &JoinSecret, key: &[u8]| {
        roster.check_token(token, &admission(token, key).key, NOW).await.is_ok()
    };
    assert!(check(&token, b"three").await && !check(&JoinSecret::random(), b"three").await);
    roster.remove(NodeId(2), NOW).await.expect("removed");
    assert_eq!(roster.add_node(&admission(&token, b"three"), NOW).await.expect("added"), NodeId(3));
    assert!(check(&token, b"two").await && !check(&token, b"four").await, "an added node may retry");
    for refused in [admission(&token, b"four"), admission(&JoinSecret::random(), b"four")] {
        let error = roster.add_node(&refused, NOW).await.expect_err("the token is used up or unknown");
        assert!(error.to_string().contains("unknown, used up or expired"), "{error}");
    }
    let removed: Vec<_> =
        roster.nodes().await.expect("lists").iter().map(|node| node.removed.is_some()).collect();
    assert_eq!(removed, [false, true, false]);
}

#[tokio::test]
async fn trusted_node_keeps_number_of_its_key() {
    let roster = roster().await;
    let join = async |key: &[u8]| roster.add_trusted_node(&trusted(key, false), NOW).await;
    assert_eq!(join(b"two").await.expect("added"), NodeId(2));
    assert_eq!(join(b"two").await.expect("repeated"), NodeId(2));
    assert_eq!(join(b"three").await.expect("added"), NodeId(3));
    roster.remove(NodeId(2), NOW).await.expect("removed");
    assert!(matches!(join(b"two").await, Err(Error::Invalid(_))), "a removed node stays removed");
}

fn trusted(key: &[u8], is_frontend: bool) -> TrustedNode {
    let address = address("two.example:8426");
    let key = Fingerprint::of(key);
    TrustedNode { address, key, certified_until: NOW, data_format: DataFormat::CURRENT, is_frontend }
}

#[tokio::test]
async fn removed_frontend_is_forgotten_with_its_certificate() {
    let roster = roster().await;
    for (key, is_frontend) in [(b"node", false), (b"gone", true), (b"here", true)] {
        roster.add_trusted_node(&trusted(key, is_frontend), NOW).await.expect("added");
    }
    for removed in [2, 3] {
        roster.remove(NodeId(removed), NOW).await.expect("removed");
    }
    let later = NOW.plus(Duration::from_secs(1));
    assert_eq!(roster.forget_frontends(NOW).await.expect("commits"), 0, "its certificate is still valid");
    assert_eq!(roster.forget_frontends(later).await.expect("commits"), 1);
    let nodes = roster.nodes().await.expect("lists");
    assert_eq!(nodes.iter().map(|node| node.id.0).collect::<Vec<_>>(), [1, 2, 4]);
    let next = roster.add_trusted_node(&trusted(b"next", true), NOW).await.expect("added");
    assert_eq!(next, NodeId(5), "node ids are not reused");
}

#[tokio::test]
async fn nodes_without_data_are_removed_after_loss() {
    let roster = roster().await;
    let token = token(&roster, 9, NOW, NOW).await;
    for key in [b"two", b"six"] {
        roster.add_node(&admission(&token, key), NOW).await.expect("added");
    }
    let removed = async || {
        let nodes = roster.nodes().await.expect("lists");
        nodes.iter().filter(|node| node.removed.is_some()).map(|node| node.id.0).collect::<Vec<_>>()
    };
    let kept = [NodeId(2)];
    roster.remove_lost_nodes(&kept, NOW).await.expect("nothing was lost");
    assert!(removed().await.is_empty());
    data_loss::record_data_loss(&roster.database).await.expect("commits");
    for _ in 0..2 {
        roster.remove_lost_nodes(&kept, NOW).await.expect("removes");
        assert_eq!(removed().await, [1, 3]);
        let next = roster.add_node(&admission(&token, b"new"), NOW).await.expect("added");
        assert_eq!(next, NodeId(3 + SKIPPED_NODES + 1));
    }
}

#[tokio::test]
async fn node_ids_skip_once_for_each_loss() {
    let mut ids = Vec::new();
    for losses in [1, 2] {
        let roster = roster().await;
        let token = token(&roster, 1, NOW, NOW).await;
        data_loss::record_data_losses(&roster.database, losses).await.expect("commits");
        roster.remove_lost_nodes(&[NodeId(1)], NOW).await.expect("skips");
        ids.push(roster.add_node(&admission(&token, b"new"), NOW).await.expect("added").0);
    }
    assert_eq!(ids[1], ids[0] + SKIPPED_NODES);
}

#[tokio::test]
async fn tokens_expire_and_are_limited_in_number() {
    let roster = roster().await;
    let old = token(&roster, 1, NOW, NOW).await;
    let late = NOW.plus(std::time::Duration::from_millis(1));
    assert!(roster.add_node(&admission(&old, b"two"), late).await.is_err());
    for _ in 0..CLUSTER_TOKENS {
        token(&roster, 1, late, late).await;
    }
    let one_more = roster
        .create_token(&JoinSecret::random(), &TokenRecord { uses: 1, expires: late, owner: None }, late)
        .await;
    assert!(matches!(one_more, Err(Error::TooLarge(_))));
}

#[tokio::test]
async fn revoked_token_admits_no_new_node() {
    let roster = roster().await;
    let late = NOW.plus(std::time::Duration::from_millis(1));
    let (_, good) = (token(&roster, 1, NOW, NOW).await, token(&roster, 2, late, NOW).await);
    let before = roster.add_node(&admission(&good, b"two"), NOW).await.expect("added");
    assert_eq!(roster.revoke_tokens(late).await.expect("revoked"), 1);
    assert!(roster.add_node(&admission(&good, b"three"), NOW).await.is_err());
    let again = roster.add_node(&admission(&good, b"two"), NOW).await.expect("retry of an added node");
    assert_eq!(again, before);
    assert_eq!(roster.revoke_tokens(late).await.expect("nothing to do"), 0);
}

#[tokio::test]
async fn node_changes_notify_watchers() {
    let roster = roster().await;
    let (_, changed) = roster.watched_nodes().await.expect("lists");
    roster.set_address(NodeId(1), &address("10.0.0.1:8426")).await.expect("moved");
    changed.await.expect("the watch completes");
    let (_, mut changed) = roster.watched_nodes().await.expect("lists");
    roster.set_address(NodeId(1), &address("10.0.0.1:8426")).await.expect("nothing to do");
    assert!(futures::poll!(&mut changed).is_pending(), "nothing was written");
    roster.set_certificate(NodeId(1), Fingerprint::of(b"new"), NOW).await.expect("stored");
    let node = &roster.nodes().await.expect("lists")[0];
    assert_eq!((node.address.as_str(), node.key), ("10.0.0.1:8426", Fingerprint::of(b"new")));
    roster.remove(NodeId(1), NOW).await.expect("removed");
    assert!(roster.set_address(NodeId(1), &address("10.0.0.2:8426")).await.is_err());
    assert!(matches!(roster.remove(NodeId(9), NOW).await, Err(Error::NotFound(_))));
}

#[test]
fn malformed_node_addresses_are_rejected() {
    for right in
        ["a:1", "mx.example.org:8426", "10.0.0.1:65535", "[2001:db8::1]:8426", "sterna-0.sterna:8426"]
    {
        assert_eq!(address(right).as_str(), right);
    }
    let long = format!("{}:1", "a".repeat(NODE_ADDRESS_OCTETS));
    for wrong in [
        "",
        "a",
        ":1",
        "a:",
        "a:0",
        "a:65536",
        "a:+1",
        "a b:1",
        "2001:db8::1:8426",
        "[x]:1",
        "a\r\n:1",
        &long,
    ] {
        assert!(wrong.parse::<NodeAddress>().is_err(), "{wrong:?}");
    }
}

proptest! {
    #[test]
    fn cluster_identifiers_round_trip(id: [u8; 16], hash: [u8; 32]) {
        prop_assert_eq!(ClusterId(id).to_string().parse::<ClusterId>().expect("parses"), ClusterId(id));
        prop_assert_eq!(Fingerprint(hash).to_string().parse::<Fingerprint>().expect("parses"), Fingerprint(hash));
        let token = JoinSecret::random();
        prop_assert!(token.expose().bytes().all(|octet| octet.is_ascii_alphanumeric()));
        prop_assert_eq!(token.expose().parse::<JoinSecret>().expect("parses").hash(), token.hash());
    }

    #[test]
    fn arbitrary_identifier_text_round_trips_or_fails(text in "\\PC{0,80}") {
        if let Ok(id) = text.parse::<ClusterId>() {
            prop_assert_eq!(id.to_string(), text.clone());
        }
        if let Ok(address) = text.parse::<NodeAddress>() {
            prop_assert_eq!(address.to_string(), text.clone());
        }
        if let Ok(token) = text.parse::<JoinSecret>() {
            let written = token.expose().to_string();
            prop_assert_eq!(written, text);
        }
    }
}
