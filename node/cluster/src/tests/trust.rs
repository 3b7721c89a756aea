//! Tests of authentication: which connections a node accepts.

use rustls::ClientConfig;
use rustls::client::danger::{ServerCertVerified, ServerCertVerifier};
use rustls_pki_types::{CertificateDer, ServerName, UnixTime};
use sterna_gateway_net::crypto_provider;
use sterna_gateway_net::{SignatureCheck, signature_methods};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use super::*;
use crate::pki::tls;

#[tokio::test]
async fn moved_node_reports_new_address() {
    let realm = TestPki::new().await;
    let node = realm.start(1, Arc::new(EchoWithSender));
    let address = |text: &str| text.parse::<NodeAddress>().expect("an address");
    node.peers.replace(NodeList { addresses: [(NodeId(7), address("old:1"))].into(), ..NodeList::default() });
    let peers = NodeTable::new(only(node.node, node.address));
    let caller = RpcClient::new(realm.live(7), peers, Incarnation::random()).called_at(address("new:1"));
    call(&caller, "hello").await.expect("an answer");
    assert_eq!(node.peers.address(NodeId(7)), Some(address("new:1")));
}

#[tokio::test]
async fn server_identifies_calling_node() {
    let realm = TestPki::new().await;
    let node = realm.start(1, Arc::new(EchoWithSender));
    let caller = caller(realm.live(7), &node);
    assert_eq!(call(&caller, "good morning").await.expect("an answer"), "7 Log good morning");
    let votes = caller.call(NodeId(1), Channel::Votes, "me".into(), TIMEOUT.into()).await;
    assert_eq!(votes.expect("an answer"), "7 Votes me");
    assert!(node.drain.shut_down(TIMEOUT).await, "the connections close before the timeout");
}

#[tokio::test]
async fn node_of_other_cluster_is_rejected() {
    let realm = TestPki::new().await;
    let other = TestPki::new().await;
    let node = realm.start(1, Arc::new(EchoWithSender));
    // The caller has another CA and belongs to another cluster, so each side rejects the other.
    assert_not_sent(call(&caller(other.live(7), &node), "x").await, "certificate");
    // This cluster's CA signs a certificate for another cluster, as an attacker with a stolen CA key could.
    let crossed = TestPki { cluster: other.cluster, ..TestPki::new().await };
    let authority = Authority::from_parts(
        crossed.cluster,
        realm.authority.certificate().clone(),
        realm.authority.key().expose(),
    );
    let crossed = TestPki { authority: authority.expect("the key matches"), ..crossed };
    assert_not_sent(call(&caller(crossed.live(7), &node), "x").await, "another cluster");
    let mute = CurrentCertificate::new(crossed.credentials(7, Timestamp::now()));
    let refused = foreign_handshake(&node, mute).await;
    assert!(refused.contains("alert"), "{refused}");
}

#[tokio::test]
async fn connection_without_certificate_is_rejected() {
    let realm = TestPki::new().await;
    let node = realm.start(1, Arc::new(EchoWithSender));
    let config = ClientConfig::builder_with_provider(crypto_provider())
        .with_protocol_versions(&[&rustls::version::TLS13])
        .expect("a version")
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(TakesAnybody))
        .with_no_client_auth();
    let mut config = config;
    config.alpn_protocols = vec![tls::CALLS.to_vec()];
    let told = first_words(&node, config).await;
    assert!(told.contains("CertificateRequired"), "{told}");

    let mut garbage = TcpStream::connect(node.address).await.expect("listening");
    garbage.write_all(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n").await.expect("writable");
    let mut rest = Vec::new();
    // The server sends an alert or a reset, then closes.
    let _ = garbage.read_to_end(&mut rest).await;
    assert!(!rest.windows(4).any(|four| four == b"HTTP"), "{rest:?}");
}

#[tokio::test]
async fn expired_certificate_is_rejected_with_reason() {
    let realm = TestPki::new().await;
    let node = realm.start(1, Arc::new(EchoWithSender));
    let long_ago = Timestamp::from_secs(Timestamp::now().as_secs() - 100 * 86_400);
    let expired = CurrentCertificate::new(realm.credentials(7, long_ago));
    assert_not_sent(call(&caller(expired.clone(), &node), "x").await, "own certificate has expired");
    let refused = foreign_handshake(&node, expired).await;
    assert!(refused.contains("CertificateExpired"), "{refused}");

    node.live.replace(realm.credentials(1, long_ago));
    assert_not_sent(call(&caller(realm.live(7), &node), "x").await, "expired");
}

#[tokio::test]
async fn only_listed_keys_are_exempt_from_dates() {
    let realm = TestPki::new().await;
    for days in [-365, 365] {
        let issued = Timestamp::from_secs(Timestamp::now().as_secs() + days * 86_400);
        let dated = |node| CurrentCertificate::new(realm.credentials(node, issued));
        let node = realm.start(1, Arc::new(EchoWithSender));
        let member = dated(7);
        let keys = [(NodeId(7), member.current().facts.key)].into();
        let saved = NodeList { keys, ..only(NodeId(7), node.address) };
        node.peers.replace(saved.clone());
        assert_not_sent(call(&caller(member.clone(), &node), "x").await, "too few voters");
        node.peers.replace(NodeList { is_complete: true, ..saved });
        call(&caller(member.clone(), &node), "listed").await.expect("an answer");
        for other in [dated(7), dated(8)] {
            let refused = foreign_handshake(&node, other).await;
            assert!(refused.contains("CertificateExpired"), "{refused}");
        }
        node.peers.replace(NodeList { removed: [NodeId(7)].into(), ..NodeList::default() });
        let refused = foreign_handshake(&node, member).await;
        assert!(refused.contains(tls::REMOVED), "{refused}");
    }
}

#[tokio::test]
async fn clock_skew_over_24_hours_is_rejected() {
    let realm = TestPki::new().await;
    let node = realm.start(1, Arc::new(EchoWithSender));
    let ahead = |hours: i64| Timestamp::from_secs(Timestamp::now().as_secs() + hours * 3600);
    let hours = CurrentCertificate::new(realm.credentials(7, ahead(23)));
    call(&caller(hours, &node), "certified by one that is ahead").await.expect("an answer");
    let days = CurrentCertificate::new(realm.credentials(8, ahead(25)));
    assert_not_sent(call(&caller(days.clone(), &node), "x").await, "is its clock behind?");
    let refused = foreign_handshake(&node, days).await;
    assert!(refused.contains("AlertReceived"), "{refused}");
    node.live.replace(realm.credentials(1, ahead(25)));
    assert_not_sent(call(&caller(realm.live(7), &node), "x").await, "not valid yet");
}

#[tokio::test]
async fn node_at_wrong_address_is_rejected() {
    let realm = TestPki::new().await;
    let node = realm.start(2, Arc::new(EchoWithSender));
    let peers = NodeTable::new(only(NodeId(1), node.address));
    let caller = RpcClient::new(realm.live(7), peers, Incarnation::random());
    assert_not_sent(call(&caller, "x").await, "node 1 is expected at this address");
}

#[tokio::test]
async fn removed_node_is_disconnected_immediately() {
    let realm = TestPki::new().await;
    let node = realm.start(1, Arc::new(EchoWithSender));
    let caller = caller(realm.live(7), &node);
    call(&caller, "still one of us").await.expect("an answer");
    node.peers.replace(NodeList { removed: [NodeId(7)].into(), ..NodeList::default() });
    // The connection is closed, and reconnecting fails.
    let told = loop {
        match call(&caller, "x").await {
            Err(CallError::NotSent(_, told)) if !told.contains("alert") => tokio::task::yield_now().await,
            Err(CallError::NotSent(_, told)) => break told,
            Ok(_) | Err(CallError::NoResponse(..)) => tokio::task::yield_now().await,
        }
    };
    assert!(told.contains(tls::REMOVED), "{told}");
    let other = super::caller(realm.live(8), &node);
    call(&other, "unharmed").await.expect("an answer");
    // In the other direction, a node does not call a removed node.
    let peers = NodeTable::new(only(NodeId(1), node.address));
    let caller = RpcClient::new(realm.live(8), peers.clone(), Incarnation::random());
    peers.replace(NodeList { removed: [NodeId(1)].into(), ..NodeList::default() });
    assert_not_sent(call(&caller, "x").await, "not a node of this cluster");
}

/// A node stops using its data when a TLS alert says that it was removed. Until the TLS handshake ends, the
/// peer is not authenticated and anyone could send that alert. Such an early alert must therefore be ignored.
#[tokio::test]
async fn only_known_node_reports_removal() {
    let realm = TestPki::new().await;
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let impostor = listener.local_addr().expect("bound");
    tokio::spawn(async move {
        while let Ok((mut socket, _)) = listener.accept().await {
            // A record with an alert of two octets: fatal, certificate_revoked (RFC 8446 §6).
            let _ = socket.write_all(&[21, 3, 3, 0, 2, 2, 44]).await;
            let _ = socket.read_to_end(&mut Vec::new()).await;
        }
    });
    let peers = NodeTable::new(only(NodeId(1), impostor));
    let caller = RpcClient::new(realm.live(7), peers.clone(), Incarnation::random());
    assert_not_sent(call(&caller, "x").await, tls::REMOVED);
    assert!(!peers.has_left(NodeId(7)));

    let node = realm.start(1, Arc::new(EchoWithSender));
    node.peers.replace(NodeList { removed: [NodeId(7)].into(), ..NodeList::default() });
    let peers = NodeTable::new(only(NodeId(1), node.address));
    let caller = RpcClient::new(realm.live(7), peers.clone(), Incarnation::random());
    while !peers.has_left(NodeId(7)) {
        assert!(call(&caller, "x").await.is_err());
        tokio::task::yield_now().await;
    }
}

#[tokio::test]
async fn unlisted_certificate_key_is_rejected() {
    let realm = TestPki::new().await;
    let node = realm.start(1, Arc::new(EchoWithSender));
    let seven = realm.live(7);
    let forged = realm.live(7);
    let invented = realm.live(777);
    let early = caller(invented.clone(), &node);
    call(&early, "I may have joined while you were off").await.expect("an answer");
    let stored = early.call(NodeId(1), Channel::Transactions, "all mail".into(), TIMEOUT.into()).await;
    assert_not_sent(stored, "not in the node list yet");
    let keys = [(NodeId(7), seven.current().facts.key)].into();
    let roster = NodeList { keys, is_complete: true, ..only(NodeId(7), node.address) };
    node.peers.replace(roster);
    for other in [early, caller(forged, &node), caller(invented, &node)] {
        while !matches!(call(&other, "x").await, Err(CallError::NotSent(_, told)) if told.contains("alert")) {
            tokio::task::yield_now().await;
        }
    }
    call(&caller(seven.clone(), &node), "it is me").await.expect("an answer");
    // In the other direction, a client requires the server at a node's address to have that node's key.
    let keys = [(NodeId(1), seven.current().facts.key)].into();
    let peers = NodeTable::new(NodeList { keys, ..only(NodeId(1), node.address) });
    let caller = RpcClient::new(seven, peers, Incarnation::random());
    assert_not_sent(call(&caller, "x").await, "node 1 has another key");
}

#[tokio::test]
async fn certificate_renewal_keeps_connections_open() {
    let realm = TestPki::new().await;
    let node = realm.start(1, Arc::new(EchoWithSender));
    let live = realm.live(7);
    let caller = caller(live.clone(), &node);
    call(&caller, "before").await.expect("an answer");
    let renewed = realm.credentials(7, Timestamp::now());
    let key = renewed.facts.key;
    live.replace(renewed);
    node.live.replace(realm.credentials(1, Timestamp::now()));
    call(&caller, "on the same connection").await.expect("an answer");
    let other = caller.call(NodeId(1), Channel::Votes, "on a new one".into(), TIMEOUT.into()).await;
    assert_eq!(other.expect("an answer"), "7 Votes on a new one");
    assert_eq!(live.current().facts.key, key);
}

#[tokio::test]
async fn duplicate_node_identity_is_reported_to_both() {
    let realm = TestPki::new().await;
    let node = realm.start(1, Arc::new(EchoWithSender));
    let live = realm.live(7);
    let first = caller(live.clone(), &node);
    let second = caller(live, &node);
    call(&first, "I am seven").await.expect("an answer");
    assert_eq!(first.rival(), None);
    assert_not_sent(call(&second, "so am I").await, "two nodes run with the identity");
    call(&first, "who else?").await.expect("the first node stays connected");
    for one in [&first, &second] {
        let rival = one.rival().expect("the duplicate is reported");
        assert!(rival.contains("/node/7") && rival.contains("127.0.0.1:"), "{rival}");
    }
    // The second node is accepted after the first has disconnected.
    drop(first);
    while let Err(error) = call(&second, "now?").await {
        assert!(error.to_string().contains("two nodes"), "{error}");
        tokio::task::yield_now().await;
    }
}

/// Attempts a handshake with the client certificate `live`, and returns the error. The client accepts any
/// server certificate.
async fn foreign_handshake(node: &TestNode, live: CurrentCertificate) -> String {
    let builder = ClientConfig::builder_with_provider(crypto_provider())
        .with_protocol_versions(&[&rustls::version::TLS13])
        .expect("a version")
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(TakesAnybody));
    let mut config = builder.with_client_cert_resolver(Arc::new(live));
    config.alpn_protocols = vec![tls::CALLS.to_vec()];
    first_words(node, config).await
}

async fn first_words(node: &TestNode, config: ClientConfig) -> String {
    let socket = TcpStream::connect(node.address).await.expect("listening");
    let connector = TlsConnector::from(Arc::new(config));
    let mut stream = match connector.connect(tls::any_name(), socket).await {
        Ok(stream) => stream,
        Err(error) => return format!("{error:?}"),
    };
    let mut word = [0; 1];
    match stream.read(&mut word).await {
        Ok(read) => format!("{read} octets"),
        Err(error) => format!("{error} {error:?}"),
    }
}

#[derive(Debug)]
struct TakesAnybody;

impl ServerCertVerifier for TakesAnybody {
    fn verify_server_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        Ok(ServerCertVerified::assertion())
    }

    signature_methods!(SignatureCheck::Skipped);
}
