//! Deliveries to domains with an MTA-STS policy.

use hickory_resolver::proto::op::Message;
use hickory_resolver::proto::rr::rdata::TLSA;
use hickory_resolver::proto::rr::rdata::tlsa::{CertUsage, Matching, Selector};
use hickory_resolver::proto::rr::{RData, Record, RecordType};
use rustls::RootCertStore;
use sterna_gateway_net::VerifiedTls;
use sterna_gateway_smtp::codec::parameter::SenderTls;
use sterna_storage_auxiliary::policy_cache::PolicyCache;
use sterna_storage_kv::{Database, MemoryEngine};
use tokio::io::AsyncReadExt;

use super::*;
use crate::mta_sts::StsPolicies;
use crate::reports::{AppliedTlsPolicy, Observer};

/// Returns TLS settings of a server named `host`, and of clients that trust only its certificate.
fn certificate(host: &str) -> (ServerTls, VerifiedTls) {
    certificate_for(&[host])
}

fn certificate_for(hosts: &[&str]) -> (ServerTls, VerifiedTls) {
    let names: Vec<String> = hosts.iter().map(|host| (*host).to_owned()).collect();
    // Give each certificate its own common name. With equal names, the client would reject an untrusted
    // certificate for a bad signature instead of an unknown issuer.
    let mut parameters = rcgen::CertificateParams::new(names).expect("names");
    parameters.distinguished_name.push(rcgen::DnType::CommonName, hosts[0]);
    let key = rcgen::KeyPair::generate().expect("a key");
    let made = parameters.self_signed(&key).expect("self-signed");
    let chain = made.pem();
    let key = key.serialize_pem();
    let tls = ServerTls::from_pem(chain.as_bytes(), key.as_bytes()).expect("TLS");
    let mut roots = RootCertStore::empty();
    roots.add(made.der().clone()).expect("a certificate");
    (tls, VerifiedTls::trusting(roots).expect("cryptography"))
}

#[tokio::test]
async fn enforced_policy_requires_verified_tls() {
    let port = free_port().await;
    let records = [
        "good MX 10 mx",
        "forged MX 10 other",
        "plain MX 10 bare",
        "moved MX 10 mx",
        "free MX 10 bare",
        "mx A 127.0.1.2",
        "other A 127.0.1.3",
        "bare A 127.0.1.4",
    ];
    let (outbound, zone) = outbound(port, &records).await;
    let ((tls, trusting), (foreign, _)) = (certificate("mx.test"), certificate("other.test"));
    let cache = PolicyCache::new(Database::new(MemoryEngine::new()));
    for (domain, host) in [("good", "mx"), ("forged", "other"), ("plain", "bare"), ("moved", "old")] {
        let text = format!("version: STSv1\nmode: enforce\nmx: {host}.test\nmax_age: 86400\n");
        let domain = format!("{domain}.test").parse().expect("a name");
        cache.store(&domain, "1", &text, Duration::from_secs(86_400)).await.expect("stored");
    }
    outbound.follow_policies(StsPolicies::new(resolver(&zone), cache, trusting, 1));
    let good = server(at(2, port), Answers { tls: Some(Some(tls)), ..Answers::default() }).await;
    let forged = server(at(3, port), Answers { tls: Some(Some(foreign)), ..Answers::default() }).await;
    let bare = server(at(4, port), Answers::default()).await;

    for _ in 0..2 {
        assert_eq!(run(&outbound, &["b@good.test"]).await, ["mx.test"]);
    }
    assert_eq!((count(&good, "(TLS)"), count(&good, "> ..body")), (1, 2), "the connection is reused");
    let observer = Observer::new();
    outbound.observe_connections(observer.clone());
    for recipient in ["b@forged.test", "b@plain.test", "b@moved.test"] {
        let status = run(&outbound, &[recipient]).await;
        assert!(status[0].starts_with("4."), "{recipient}: {status:?}");
        let (row, _) = observer.take_connections().remove(0).1.remove(0);
        assert!(row.failure.is_some() && row.details.destination.is_some(), "{row:?}");
        assert_eq!(row.details.source, Some([127, 0, 0, 1].into()));
        assert_eq!(row.details.policy_lines[..2], ["version: STSv1", "mode: enforce"]);
    }
    assert_eq!((count(&forged, "MAIL"), count(&bare, "MAIL")), (0, 0));
    // `free.test` uses the same host as `plain.test`, but has no policy.
    assert_eq!(run(&outbound, &["b@free.test"]).await, ["bare.test"]);
}

/// Starts a name server that marks all answers as validated. Each name has only an unusable TLSA record.
async fn resolver_with_unusable_tlsa() -> Resolver {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("loopback");
    let servers = vec![listener.local_addr().expect("bound")];
    tokio::spawn(async move {
        while let Ok((mut socket, _)) = listener.accept().await {
            let mut query = vec![0; usize::from(socket.read_u16().await.expect("a length"))];
            socket.read_exact(&mut query).await.expect("a query");
            let mut answer = Message::from_vec(&query).expect("valid").into_response();
            answer.metadata.authentic_data = true;
            let question = answer.queries[0].clone();
            if question.query_type() == RecordType::TLSA {
                let record = TLSA::new(CertUsage::PkixEe, Selector::Spki, Matching::Sha256, vec![0; 32]);
                answer.add_answer(Record::from_rdata(question.name().clone(), 60, RData::TLSA(record)));
            }
            let octets = answer.to_vec().expect("encodes");
            socket.write_u16(u16::try_from(octets.len()).expect("short")).await.expect("sent");
            socket.write_all(&octets).await.expect("sent");
        }
    });
    Resolver::new(&DnsConfig { servers, ..DnsConfig::default() }).expect("a resolver")
}

#[tokio::test]
async fn enforced_policy_applies_despite_unusable_tlsa_records() {
    let port = free_port().await;
    let (outbound, zone) = outbound(port, &["free A 127.0.1.2", "forged A 127.0.1.3"]).await;
    let ((_, trusting), (foreign, _)) = (certificate("forged.test"), certificate("other.test"));
    let cache = PolicyCache::new(Database::new(MemoryEngine::new()));
    let domain = "forged.test".parse().expect("a name");
    let text = "version: STSv1\nmode: enforce\nmx: forged.test\nmax_age: 86400\n";
    cache.store(&domain, "1", text, Duration::from_secs(86_400)).await.expect("stored");
    outbound.follow_policies(StsPolicies::new(resolver(&zone), cache, trusting, 1));
    outbound.follow_tlsa_records(resolver_with_unusable_tlsa().await, true);
    let untrusted = || Answers { tls: Some(Some(foreign.clone())), ..Answers::default() };
    server(at(2, port), untrusted()).await;
    let forged = server(at(3, port), untrusted()).await;

    // Without a policy, any certificate is accepted (RFC 7672 §2.2).
    assert_eq!(run(&outbound, &["b@free.test"]).await, ["free.test"]);
    let status = run(&outbound, &["b@forged.test"]).await;
    assert!(status[0].starts_with("4."), "{status:?}");
    assert_eq!(count(&forged, "MAIL"), 0);
}

/// Delivers a message for which the sender requires TLS, waives it, or specifies nothing.
async fn run_with(outbound: &Outbound, recipient: &str, sender_tls: SenderTls) -> String {
    let mut job = job(outbound, &[recipient]);
    job.transaction.sender_tls = sender_tls;
    shown(outbound.deliver(&job).await).remove(0)
}

#[tokio::test]
async fn sender_requires_tls_for_the_whole_way() {
    let port = free_port().await;
    let records = [
        "good MX 10 old",
        "good MX 20 mx",
        "old MX 10 old",
        "bare MX 10 bare",
        "free MX 10 free",
        "old A 127.0.1.2",
        "mx A 127.0.1.3",
        "bare A 127.0.1.4",
        "free A 127.0.1.5",
    ];
    let (outbound, zone) = outbound(port, &records).await;
    let (tls, trusting) = certificate_for(&["old.test", "mx.test"]);
    let cache = PolicyCache::new(Database::new(MemoryEngine::new()));
    for domain in ["good", "old", "bare"] {
        let domain = format!("{domain}.test").parse().expect("a name");
        let text = "version: STSv1\nmode: enforce\nmx: *.test\nmax_age: 86400\n";
        cache.store(&domain, "1", text, Duration::from_secs(86_400)).await.expect("stored");
    }
    outbound.follow_policies(StsPolicies::new(resolver(&zone), cache, trusting, 1));
    let with_tls = |offers| Answers { tls: Some(Some(tls.clone())), offers, ..Answers::default() };
    let old = server(at(2, port), with_tls(&["DSN"])).await;
    let new = server(at(3, port), with_tls(&["DSN", "REQUIRETLS"])).await;
    let bare = server(at(4, port), Answers::default()).await;
    let free = server(at(5, port), with_tls(&["REQUIRETLS"])).await;

    assert_eq!(run_with(&outbound, "b@good.test", SenderTls::Required).await, "mx.test");
    assert_eq!((count(&old, "MAIL"), count(&new, "MAIL FROM:<a@us.test> REQUIRETLS")), (0, 1));
    assert_eq!(run_with(&outbound, "b@old.test", SenderTls::Required).await, "5.7.30");
    assert_eq!(run_with(&outbound, "b@bare.test", SenderTls::Required).await, "5.7.10");
    // Neither DNSSEC nor an MTA-STS policy confirms that this is the domain's mail host.
    assert_eq!(run_with(&outbound, "b@free.test", SenderTls::Required).await, "5.7.10");
    assert_eq!((count(&old, "MAIL"), count(&bare, "MAIL"), count(&free, "MAIL")), (0, 0, 0));

    // A DSN is sent even to a server without REQUIRETLS, because it would be lost otherwise.
    let mut report = job(&outbound, &["b@old.test"]);
    (report.transaction.sender, report.transaction.sender_tls) = (None, SenderTls::Required);
    assert_eq!(shown(outbound.deliver(&report).await), ["old.test"]);
    // The domain's policy requires TLS, although the sender does not.
    assert_eq!(run_with(&outbound, "b@bare.test", SenderTls::Unspecified).await, "4.4.2");
    assert_eq!(run_with(&outbound, "b@bare.test", SenderTls::Optional).await, "bare.test");
}

#[tokio::test]
async fn tested_policy_is_reported_but_not_enforced() {
    let port = free_port().await;
    let records =
        ["good MX 10 mx", "forged MX 10 other", "moved MX 10 mx", "mx A 127.0.1.2", "other A 127.0.1.3"];
    let (outbound, zone) = outbound(port, &records).await;
    let ((tls, trusting), (foreign, _)) = (certificate("mx.test"), certificate("other.test"));
    let cache = PolicyCache::new(Database::new(MemoryEngine::new()));
    for (domain, host) in [("good", "mx"), ("forged", "other"), ("moved", "old")] {
        let text = format!("version: STSv1\nmode: testing\nmx: {host}.test\nmax_age: 86400\n");
        let domain = format!("{domain}.test").parse().expect("a name");
        cache.store(&domain, "1", &text, Duration::from_secs(86_400)).await.expect("stored");
    }
    outbound.follow_policies(StsPolicies::new(resolver(&zone), cache, trusting, 1));
    let observer = Observer::new();
    outbound.observe_connections(observer.clone());
    server(at(2, port), Answers { tls: Some(Some(tls)), messages: Some(1), ..Answers::default() }).await;
    server(at(3, port), Answers { tls: Some(Some(foreign)), ..Answers::default() }).await;
    for (domain, host, expected) in [
        ("good.test", "mx.test", None),
        ("forged.test", "other.test", Some("certificate-not-trusted")),
        ("moved.test", "mx.test", Some("certificate-host-mismatch")),
    ] {
        assert_eq!(run(&outbound, &[&format!("b@{domain}")]).await, [host]);
        let observed = observer.take_connections();
        let [(observed_domain, rows)] = observed.as_slice() else { panic!("{observed:?}") };
        let (row, _) = &rows[0];
        assert_eq!(
            (&observed_domain[..], row.policy, row.failure.as_deref()),
            (domain, AppliedTlsPolicy::MtaSts, expected)
        );
    }
}
