//! Tests of fetching and caching policies. The policies come from HTTPS servers on loopback.

use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use rustls::{RootCertStore, ServerConfig};
use rustls_pki_types::{PrivateKeyDer, PrivatePkcs8KeyDer};
use sterna_gateway_net::VerifiedTls;
use sterna_gateway_net::dns::test_names::TestNames;
use sterna_storage_auxiliary::policy_cache::PolicyCache;
use sterna_storage_kv::testing::faulty::{CommitFault, FaultyEngine};
use sterna_storage_kv::{Database, MemoryEngine};
use sterna_storage_types::DomainName;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;
use tokio_rustls::TlsAcceptor;

use super::fetch::STS_POLICY_OCTETS;
use super::*;

const POLICY: &str = "version: STSv1\nmode: enforce\nmx: mx.a.test\nmax_age: 86400\n";

/// An HTTPS server that serves a policy. A test can change its response.
struct PolicyServer {
    answer: Arc<Mutex<String>>,
    requests: Arc<Mutex<usize>>,
    port: u16,
    trusting: VerifiedTls,
}

impl PolicyServer {
    async fn start(host: &str) -> Self {
        let made = rcgen::generate_simple_self_signed([host.to_owned()]).expect("a certificate");
        let key = PrivateKeyDer::Pkcs8(PrivatePkcs8KeyDer::from(made.signing_key.serialize_der()));
        let provider = sterna_gateway_net::crypto_provider();
        let config = ServerConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .expect("versions")
            .with_no_client_auth()
            .with_single_cert(vec![made.cert.der().clone()], key)
            .expect("a certificate");
        let mut roots = RootCertStore::empty();
        roots.add(made.cert.der().clone()).expect("a certificate");
        let trusting = VerifiedTls::trusting(roots).expect("cryptography");
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.expect("loopback");
        let port = listener.local_addr().expect("bound").port();
        let answer = Arc::new(Mutex::new(String::new()));
        let requests = Arc::new(Mutex::new(0));
        let answers = answer.clone();
        let counted = requests.clone();
        tokio::spawn(async move {
            let acceptor = TlsAcceptor::from(Arc::new(config));
            while let Ok((socket, _)) = listener.accept().await {
                let Ok(mut stream) = acceptor.accept(socket).await else { continue };
                let mut request = vec![0; 4096];
                let length = stream.read(&mut request).await.unwrap_or(0);
                assert!(request[..length].starts_with(b"GET /.well-known/mta-sts.txt HTTP/1.1\r\n"));
                *counted.lock() += 1;
                let answer = answers.lock().clone();
                let _ = stream.write_all(answer.as_bytes()).await;
                let _ = stream.shutdown().await;
            }
        });
        Self { answer, requests, port, trusting }
    }

    fn set(&self, status: &str, kind: &str, body: &str) {
        let length = body.len();
        *self.answer.lock() =
            format!("HTTP/1.1 {status}\r\nContent-Type: {kind}\r\nContent-Length: {length}\r\n\r\n{body}");
    }
}

fn domain() -> DomainName {
    "a.test".parse().expect("a name")
}

#[tokio::test]
async fn policy_is_cached_for_all_nodes() {
    let server = PolicyServer::start("mta-sts.a.test").await;
    let cache = PolicyCache::new(Database::new(MemoryEngine::new()));
    let node = async |id: &str| {
        let mut names = TestNames::default();
        if !id.is_empty() {
            names.add("_mta-sts.a.test", "TXT", &format!("v=STSv1; id={id}"));
        }
        names.add("mta-sts.a.test", "A", "127.0.0.1");
        StsPolicies::new(
            names.resolver_with_loopback().await,
            cache.clone(),
            server.trusting.clone(),
            server.port,
        )
    };
    server.set("200 OK", "text/plain", POLICY);
    let requests = || *server.requests.lock();
    assert_eq!(node("").await.policy(&domain()).await.expect("reads"), None, "not announced");
    let first = node("1").await;
    assert!(first.policy(&domain()).await.expect("reads").is_some_and(|policy| policy.allows("mx.a.test")));
    first.policy(&domain()).await.expect("reads").expect("known");
    node("1").await.policy(&domain()).await.expect("reads").expect("cached");
    assert_eq!(requests(), 1);
    // The cached policy still applies if its DNS record has disappeared, or if the new policy cannot be
    // fetched.
    node("").await.policy(&domain()).await.expect("reads").expect("cached");
    server.set("404 Not Found", "text/plain", "");
    node("2").await.policy(&domain()).await.expect("reads").expect("cached");
    assert_eq!(requests(), 2);
    server.set("200 OK", "text/plain", &POLICY.replace("enforce", "none"));
    let renewed = node("2").await.policy(&domain()).await.expect("reads").expect("a policy");
    assert_eq!(renewed.mode, Mode::None);
    // The domain has moved to other mail hosts. Its policy is fetched again although the policy id is
    // unchanged.
    server.set("200 OK", "text/plain", &POLICY.replace("mx.a", "new.a"));
    let moved = node("2").await.renewed_policy(&domain()).await.expect("reads").expect("a policy");
    assert!(moved.allows("new.a.test"));
}

#[tokio::test]
async fn invalid_policy_answers_are_ignored() {
    let server = PolicyServer::start("mta-sts.a.test").await;
    let elsewhere = PolicyServer::start("www.a.test").await;
    let long = format!("{POLICY}{}", "x".repeat(STS_POLICY_OCTETS));
    for (status, kind, body) in [
        ("301 Moved\r\nLocation: https://mta-sts.a.test/x", "text/plain", POLICY),
        ("200 OK", "text/html", POLICY),
        ("200 OK", "text/plain", "nonsense"),
        ("200 OK", "text/plain", &long),
    ] {
        server.set(status, kind, body);
        elsewhere.set("200 OK", "text/plain", POLICY);
        for server in [&server, &elsewhere] {
            let mut names = TestNames::default();
            names.add("_mta-sts.a.test", "TXT", "v=STSv1; id=1");
            names.add("mta-sts.a.test", "A", "127.0.0.1");
            let cache = PolicyCache::new(Database::new(MemoryEngine::new()));
            let resolver = names.resolver_with_loopback().await;
            let tls = server.trusting.clone();
            let policies = StsPolicies::new(resolver, cache, tls, server.port);
            assert_eq!(policies.policy(&domain()).await.expect("reads"), None, "{status} {kind}");
        }
    }
    assert_eq!(*elsewhere.requests.lock(), 0, "a certificate for another name is rejected");
}

#[tokio::test]
async fn unreadable_cache_is_not_a_missing_policy() {
    let engine = FaultyEngine::new(1);
    let database = Database::new(engine.clone());
    database.now().await.expect("starts the clock");
    let cache = PolicyCache::new(database);
    let resolver = TestNames::default().resolver_with_loopback().await;
    let tls = PolicyServer::start("mta-sts.a.test").await.trusting;
    let policies = StsPolicies::new(resolver, cache.clone(), tls, 1);
    engine.script_commits([CommitFault::Told], u32::MAX);
    cache.store(&domain(), "1", POLICY, Duration::from_secs(86_400)).await.expect("stored");
    assert!(policies.policy(&domain()).await.is_err());
    engine.script_commits([], 0);
    assert!(policies.policy(&domain()).await.expect("reads").is_some(), "the failure is not cached");
}
