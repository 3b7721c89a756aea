//! Tests of creating a cluster, joining, certificate renewal and the node list.

use std::path::Path;

use sterna_node_config::{cluster_key, data_folder};
use sterna_storage_kv::CommonFormat;
use sterna_storage_raft::cluster::{Fingerprint, JoinSecret, NewNode, Site, TokenRecord};

use super::*;
use crate::join::bootstrap;
use crate::join::client::{self, JoinOptions};
use crate::join::server::JOIN_REQUEST_OCTETS;
use crate::membership::node_sync::NodeSync;
use crate::membership::renewal::Renewal;
use crate::pki::certificate::{self, CERTIFICATE_LIFETIME};
use crate::pki::tls;
use crate::rpc::connect;

fn address(text: &str) -> NodeAddress {
    text.parse().expect("an address")
}

fn until() -> Timestamp {
    Timestamp::now().plus(TIMEOUT)
}

/// Sends a join request to the node at the address `at`. Creates a new token if none is given.
async fn ask(
    realm: &TestPki,
    at: SocketAddr,
    data: &Path,
    token: Option<&JoinSecret>,
) -> anyhow::Result<NodeCertificate> {
    let invitation = realm.registrar().invite(1, until(), None).await.expect("made");
    let at = address(&at.to_string());
    let own = address("new.example:8426");
    let token = token.unwrap_or(&invitation.token);
    client::join(data, &JoinOptions { at: &at, token, authority: invitation.authority, address: &own }).await
}

#[tokio::test]
async fn join_token_creates_node_files() {
    let realm = TestPki::new().await;
    let node = realm.start(1, Arc::new(EchoWithSender));
    let data = tempfile::tempdir().expect("a folder");
    let joined = ask(&realm, node.address, data.path(), None).await.expect("admitted");
    assert_eq!(joined.facts.identity, Identity { cluster: realm.cluster, node: NodeId(2) });
    let key = cluster_key::load_or_create(&data.path().join("cluster.key")).expect("there");
    assert_eq!(key.newest().expose(), realm.cluster_key.expose());
    let folder = ClusterFolder::below(data.path());
    let members = folder.members().expect("there");
    assert_eq!(members.addresses[&NodeId(1)].as_str(), "localhost:1");
    assert_eq!(members.addresses[&NodeId(2)].as_str(), "new.example:8426");
    let kept = folder.credentials().expect("readable").expect("there");
    assert_eq!(kept.facts, joined.facts);
    let caller = caller(CurrentCertificate::new(kept), &node);
    assert_eq!(call(&caller, "hello").await.expect("an answer"), "2 Log hello");

    let again = ask(&realm, node.address, data.path(), None).await.expect_err("already a node");
    assert!(again.to_string().contains("belongs to node 2"), "{again:#}");
}

#[tokio::test]
async fn interrupted_init_does_not_create_cluster() {
    let realm = TestPki::new().await;
    let node = realm.start(1, Arc::new(EchoWithSender));
    let data = tempfile::tempdir().expect("a folder");
    bootstrap::init(data.path(), &address("one.example:8426"), Timestamp::now()).expect("made");
    std::fs::remove_file(data.path().join("cluster/node.pem")).expect("there");
    let token = realm.registrar().invite(1, until(), None).await.expect("made").token;
    let refused = ask(&realm, node.address, data.path(), Some(&token)).await.expect_err("another key");
    assert!(format!("{refused:#}").contains("another cluster's cluster.key"), "{refused:#}");
    std::fs::remove_file(data.path().join("cluster.key")).expect("there");
    let folder = ClusterFolder::below(data.path());
    let rest = folder.bootstrap_authority_key().expect("readable").expect("there");
    ask(&realm, node.address, data.path(), Some(&token)).await.expect("the token was not spent");
    assert!(folder.bootstrap_authority_key().expect("readable").is_none());
    // If the leftover CA key is put back, the node does not start.
    folder.save_authority_key(&rest).expect("written");
    let refused = bootstrap::bootstrap(&realm.roster, &folder, &address("two.example:8426"))
        .await
        .expect_err("left from `init`");
    assert!(refused.to_string().contains("left over from an interrupted"), "{refused:#}");
}

#[tokio::test]
async fn node_secret_files_are_private() {
    use std::os::unix::fs::PermissionsExt;
    let data = tempfile::tempdir().expect("a folder");
    bootstrap::init(data.path(), &address("one.example:8426"), Timestamp::now()).expect("made");
    for name in ["cluster.key", "cluster/node.pem", "cluster/authority.key"] {
        let mode = std::fs::metadata(data.path().join(name)).expect("there").permissions().mode();
        assert_eq!(mode & 0o777, 0o600, "{name}");
    }
}

#[tokio::test]
async fn join_with_bad_token_is_rejected() {
    let realm = TestPki::new().await;
    let node = realm.start(1, Arc::new(EchoWithSender));
    let data = tempfile::tempdir().expect("a folder");
    let refused =
        ask(&realm, node.address, data.path(), Some(&JoinSecret::random())).await.expect_err("refused");
    assert!(refused.to_string().contains("unknown, used up or expired"), "{refused:#}");
    let other = TestPki::new().await;
    let refused = ask(&other, node.address, data.path(), None).await.expect_err("another authority");
    assert!(format!("{refused:#}").contains("UnknownIssuer"), "{refused:#}");
    assert!(ClusterFolder::below(data.path()).credentials().expect("readable").is_none());
    // A retry succeeds, with the key of the first attempt.
    let joined = ask(&realm, node.address, data.path(), None).await.expect("admitted");
    assert_eq!(joined.facts.identity.node, NodeId(2));
}

#[tokio::test]
async fn join_rejects_folder_with_existing_mail() {
    let realm = TestPki::new().await;
    let node = realm.start(1, Arc::new(EchoWithSender));
    let data = tempfile::tempdir().expect("a folder");
    std::fs::create_dir(data.path().join("metadata")).expect("made");
    let refused = ask(&realm, node.address, data.path(), None).await.expect_err("refused");
    assert!(refused.to_string().contains("mail of a single server"), "{refused:#}");
    assert!(bootstrap::init(data.path(), &address("a:1"), Timestamp::now()).is_err());
}

#[tokio::test]
async fn first_node_moves_ca_key_to_storage() {
    let data = tempfile::tempdir().expect("a folder");
    let own = address("one.example:8426");
    let founder = bootstrap::init(data.path(), &own, Timestamp::now()).expect("made");
    let folder = ClusterFolder::below(data.path());
    let database = Database::new(MemoryEngine::new());
    let key = cluster_key::load_or_create(&data.path().join("cluster.key")).expect("there");
    let roster = Roster::new(database, key);
    bootstrap::bootstrap(&roster, &folder, &own).await.expect("founded");
    bootstrap::bootstrap(&roster, &folder, &own).await.expect("nothing left to do");
    assert!(folder.bootstrap_authority_key().expect("readable").is_none());
    let cluster = roster.cluster().await.expect("there");
    assert_eq!(cluster.id, founder.facts.identity.cluster);
    let authority = Authority::of(&cluster).expect("the key matches the certificate");
    assert_eq!(authority.certificate(), &founder.authority);
    let nodes = roster.nodes().await.expect("lists");
    assert_eq!((nodes.len(), nodes[0].id, nodes[0].address.as_str()), (1, NodeId(1), "one.example:8426"));
}

#[tokio::test]
async fn certificate_renews_with_third_of_lifetime_left() {
    let realm = TestPki::new().await;
    let data = tempfile::tempdir().expect("a folder");
    let folder = ClusterFolder::below(data.path());
    folder.make().expect("made");
    let live = realm.live(1);
    let roster = realm.roster.clone();
    let before = live.current().facts;
    let renewal =
        Renewal { roster, live: live.clone(), folder: folder.clone(), lifetime: CERTIFICATE_LIFETIME };
    let now = Timestamp::now();
    assert!(!renewal.renew_if_due(now).await.expect("checked"));
    let late = now.plus(CERTIFICATE_LIFETIME * 7 / 10);
    assert!(renewal.renew_if_due(late).await.expect("renewed"));
    let after = live.current().facts;
    assert!(after.until > before.until && after.key == before.key && after.identity == before.identity);
    assert_eq!(folder.credentials().expect("readable").expect("kept").facts, after);
    let node = &realm.roster.nodes().await.expect("lists")[0];
    assert_eq!((node.key, node.certified_until), (after.key, after.until));
    realm.roster.remove(NodeId(1), now).await.expect("removed");
    let later = late.plus(CERTIFICATE_LIFETIME * 7 / 10);
    assert!(renewal.renew_if_due(later).await.is_err(), "a removed node cannot renew its certificate");
}

#[tokio::test]
async fn certificate_not_yet_valid_uses_previous_one() {
    let realm = TestPki::new().await;
    let data = tempfile::tempdir().expect("a folder");
    let folder = ClusterFolder::below(data.path());
    folder.make().expect("made");
    let roster = realm.roster.clone();
    let live = realm.live(1);
    let now = Timestamp::now();
    folder.save_certificate(&live.current()).expect("kept");
    let before = live.current().facts;
    let renewal =
        Renewal { roster, live: live.clone(), folder: folder.clone(), lifetime: CERTIFICATE_LIFETIME };
    let ahead = now.plus(CERTIFICATE_LIFETIME * 7 / 10);
    assert!(renewal.renew_if_due(ahead).await.expect("renewed"));
    assert!(!live.current().facts.is_valid(now));
    assert_eq!(folder.credentials_at(now).expect("readable").expect("there").facts, before, "after a start");
    assert!(!renewal.renew_if_due(now).await.expect("checked"), "the previous certificate is valid");
    assert_eq!(live.current().facts, before);
    let shown = folder.credentials_at(ahead).expect("readable").expect("there").facts;
    assert!(shown.is_valid(ahead) && shown != before);
    // The current certificate is not valid yet. Without a previous certificate to fall back on, it is
    // renewed.
    std::fs::remove_file(data.path().join("cluster/previous.pem")).expect("there");
    live.replace(folder.credentials().expect("readable").expect("there"));
    assert!(renewal.renew_if_due(now).await.expect("renewed"));
    assert!(live.current().facts.is_valid(now));
    assert!(!renewal.renew_if_due(ahead.plus(CERTIFICATE_LIFETIME / 2)).await.expect("checked"));
    assert_eq!(live.current().facts, shown, "the later certificate was kept");
}

#[tokio::test]
async fn node_table_follows_stored_node_list() {
    let realm = TestPki::new().await;
    let data = tempfile::tempdir().expect("a folder");
    let folder = ClusterFolder::below(data.path());
    folder.make().expect("made");
    let peers = NodeTable::default();
    let roster = realm.roster.clone();
    let own = address("moved.example:8426");
    let follower = NodeSync {
        roster,
        peers: peers.clone(),
        folder: folder.clone(),
        node: NodeId(1),
        address: own.clone(),
        site: Site::default(),
        formats: CommonFormat::of_cluster(),
    };
    let stop = tokio_util::sync::CancellationToken::new();
    let following = tokio::spawn(follower.run(stop.clone()));
    while peers.address(NodeId(1)) != Some(own.clone()) {
        tokio::task::yield_now().await;
    }
    realm.roster.remove(NodeId(1), Timestamp::now()).await.expect("removed");
    while !peers.is_removed(NodeId(1)) {
        tokio::task::yield_now().await;
    }
    while !folder.members().expect("written").removed.contains(&NodeId(1)) {
        tokio::task::yield_now().await;
    }
    stop.cancel();
    following.await.expect("ends");
}

#[tokio::test]
async fn node_stores_only_its_own_data_format() {
    let realm = TestPki::new().await;
    let data = tempfile::tempdir().expect("a folder");
    let roster = realm.roster.clone();
    let token = JoinSecret::random();
    let now = Timestamp::now();
    roster
        .create_token(&token, &TokenRecord { uses: 1, expires: now, owner: None }, now)
        .await
        .expect("created");
    let joining = NewNode {
        token,
        address: address("two.example:8426"),
        key: Fingerprint::of(b"two"),
        certified_until: now,
        data_format: DataFormat::FIRST,
    };
    roster.add_node(&joining, now).await.expect("added");
    let stated = async || {
        let nodes = roster.nodes().await.expect("readable");
        nodes.iter().map(|node| node.data_format).collect::<Vec<_>>()
    };
    assert_eq!(stated().await, [DataFormat::FIRST; 2]);
    let follower = NodeSync {
        roster: roster.clone(),
        peers: NodeTable::default(),
        folder: ClusterFolder::below(data.path()),
        node: NodeId(1),
        address: address("one.example:8426"),
        site: Site::default(),
        formats: CommonFormat::of_cluster(),
    };
    let stop = tokio_util::sync::CancellationToken::new();
    let following = tokio::spawn(follower.run(stop.clone()));
    while stated().await != [DataFormat::CURRENT, DataFormat::FIRST] {
        tokio::task::yield_now().await;
    }
    stop.cancel();
    following.await.expect("ends");
}

#[tokio::test]
async fn failed_node_list_write_is_retried() {
    let realm = TestPki::new().await;
    let data = tempfile::tempdir().expect("a folder");
    let folder = ClusterFolder::below(data.path());
    // The folder does not exist yet, so the write fails.
    let peers = NodeTable::default();
    let roster = realm.roster.clone();
    let own = address("one.example:8426");
    let follower = NodeSync {
        roster,
        peers: peers.clone(),
        folder: folder.clone(),
        node: NodeId(1),
        address: own,
        site: Site::default(),
        formats: CommonFormat::of_cluster(),
    };
    let stop = tokio_util::sync::CancellationToken::new();
    let following = tokio::spawn(follower.run(stop.clone()));
    while peers.address(NodeId(1)).is_none() {
        tokio::task::yield_now().await;
    }
    folder.make().expect("made");
    realm.roster.set_address(NodeId(1), &address("two.example:8426")).await.expect("moved");
    realm.roster.set_address(NodeId(1), &address("one.example:8426")).await.expect("moved back");
    while folder.members().expect("readable").addresses.is_empty() {
        tokio::task::yield_now().await;
    }
    stop.cancel();
    following.await.expect("ends");
}

#[tokio::test]
async fn unauthenticated_clients_can_only_request_join() {
    let realm = TestPki::new().await;
    let node = realm.start(1, Arc::new(EchoWithSender));
    let authority = certificate::public_key_fingerprint(realm.authority.certificate()).expect("readable");
    let at = address(&node.address.to_string());
    for (path, octets) in [("/log", 1), ("/join", 10), ("/join", JOIN_REQUEST_OCTETS + 1)] {
        let config = tls::join_client_config(authority).expect("a configuration");
        let mut sender = connect::connect(&at, config).await.expect("a connection");
        let answer =
            connect::send_request(&mut sender, path, vec![b'x'; octets].into()).await.expect("an answer");
        assert_eq!(answer.status(), hyper::StatusCode::FORBIDDEN, "{path}");
    }
    // Only one request per connection is accepted.
    let mut sender =
        connect::connect(&at, tls::join_client_config(authority).expect("valid")).await.expect("connects");
    connect::send_request(&mut sender, "/join", "x".into()).await.expect("an answer");
    while let Ok(answer) = connect::send_request(&mut sender, "/join", "x".into()).await {
        let (_, told) = connect::read_response(answer, 1000).await.expect("short");
        assert!(told.starts_with(b"only one join request"), "{told:?}");
    }
    // The error does not quote the invalid request, because errors are logged.
    let mut sender =
        connect::connect(&at, tls::join_client_config(authority).expect("valid")).await.expect("connects");
    let answer =
        connect::send_request(&mut sender, "/join", br#"{"hello":"hush-hush"}"#.as_slice().into()).await;
    let (_, told) = connect::read_response(answer.expect("an answer"), 1000).await.expect("short");
    let told = String::from_utf8_lossy(&told);
    assert!(told.contains("not understood at line 1") && !told.contains("hush"), "{told}");
}

#[tokio::test]
async fn removed_node_cannot_rejoin_with_old_token() {
    let realm = TestPki::new().await;
    let node = realm.start(1, Arc::new(EchoWithSender));
    let data = tempfile::tempdir().expect("a folder");
    let token = realm.registrar().invite(1, until(), None).await.expect("made").token;
    let key = ClusterFolder::below(data.path());
    key.make().expect("made");
    let key = key.key_for_joining().expect("made").serialize_pem();
    ask(&realm, node.address, data.path(), Some(&token)).await.expect("admitted");
    realm.roster.remove(NodeId(2), Timestamp::now()).await.expect("removed");
    // Joins again with the same key.
    std::fs::remove_file(data.path().join("cluster/node.pem")).expect("there");
    data_folder::create(&data.path().join("cluster/joining.key"), key.as_bytes()).expect("written");
    let refused = ask(&realm, node.address, data.path(), Some(&token)).await.expect_err("removed");
    assert!(refused.to_string().contains("node 2 was removed"), "{refused:#}");
    // A node that joins later learns of the removal from its join response.
    let other = tempfile::tempdir().expect("a folder");
    ask(&realm, node.address, other.path(), None).await.expect("admitted");
    let members = ClusterFolder::below(other.path()).members().expect("there");
    assert!(
        members.removed.contains(&NodeId(2)) && members.addresses.contains_key(&NodeId(3)),
        "{members:?}"
    );
}
