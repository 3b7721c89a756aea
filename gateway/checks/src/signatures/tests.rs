//! Tests with signatures that other programs have made: the example of RFC 8463, and messages signed by
//! dkimpy (`gateway/checks/tests/data/signatures/make.py`).

use std::collections::HashMap;
use std::time::Duration;

use bytes::Bytes;
use sterna_gateway_net::dns::test_names::TestNames;
use sterna_gateway_net::dns::{DnsConfig, Resolver};
use sterna_storage_types::Timestamp;
use tokio::net::UdpSocket;
use tokio::time::Instant;

use super::arc::{ArcResult, verify as verify_arc};
use super::dkim::{DkimSignature, SIGNATURES, verify as verify_dkim};
use super::public_key::Service;
use super::signature::SignatureResult;

const NOW: Timestamp = Timestamp::from_secs(1_798_100_000);

#[derive(serde::Deserialize)]
struct Corpus {
    keys: HashMap<String, String>,
    messages: HashMap<String, String>,
}

async fn corpus() -> (Resolver, HashMap<String, String>) {
    let text = include_str!("../../tests/data/signatures/messages.json");
    let corpus: Corpus = serde_json::from_str(text).expect("the corpus");
    let keys: Vec<(&str, &str)> =
        corpus.keys.iter().map(|(name, key)| (name.as_str(), key.as_str())).collect();
    (TestNames::with_texts(&keys).await, corpus.messages)
}

fn later() -> Instant {
    Instant::now() + Duration::from_secs(60)
}

/// Appendix A of RFC 8463.
#[tokio::test]
async fn example_of_rfc_8463_passes() {
    let resolver = TestNames::with_texts(&[
        (
            "brisbane._domainkey.football.example.com",
            "v=DKIM1; k=ed25519; p=11qYAYKxCrfVS/7TyWQHOg7hcvPapiMlrwIaaPcHURo=",
        ),
        (
            "test._domainkey.football.example.com",
            "v=DKIM1; k=rsa; p=MIGfMA0GCSqGSIb3DQEBAQUAA4GNADCBiQKBgQDkHlOQoBTzWRiGs5V6NpP3idY6Wk08a5qhdR6wy5bdOKb2jLQi\
             Y/J16JYi0Qvx/byYzCNb3W91y3FutACDfzwQ/BC/e/8uBsCR+yz1Lxj+PL6lHvqMKrM3rG4hstT5QjvHO9PzoxZyVYLzBfO2EeC3\
             Ip3G+2kryOTIKT+l/K4w3QIDAQAB",
        ),
    ])
    .await;
    let message = include_str!("../../tests/data/signatures/rfc8463.txt").replace('\n', "\r\n");
    let results = verify_dkim(&resolver, &message.into(), Service::Mail, NOW, later()).await;
    let expected = |selector: &str| DkimSignature {
        result: SignatureResult::Pass,
        domain: "football.example.com".into(),
        selector: selector.into(),
    };
    assert_eq!(results, [expected("brisbane"), expected("test")]);
}

#[tokio::test]
async fn dkim_signatures_of_dkimpy_have_expected_results() {
    use SignatureResult::{Fail, Pass, PermError, Policy};
    let (resolver, messages) = corpus().await;
    for (name, expected) in [
        ("simple/simple", Pass),
        ("simple/relaxed", Pass),
        ("relaxed/simple", Pass),
        ("relaxed/relaxed", Pass),
        ("absent fields", Pass),
        ("whole length", Pass),
        ("part of the body", Policy("l= leaves out part of the body")),
        ("changed body", Fail("body changed")),
        ("changed subject", Fail("header changed")),
        ("white space", Pass),
        ("weak key", PermError("key too short")),
    ] {
        let results =
            verify_dkim(&resolver, &Bytes::from(messages[name].clone()), Service::Mail, NOW, later()).await;
        assert_eq!(results.iter().map(|one| one.result).collect::<Vec<_>>(), [expected], "{name}");
    }
}

#[tokio::test]
async fn unacceptable_signatures_are_refused() {
    use SignatureResult::{Fail, PermError, TempError};
    let (resolver, messages) = corpus().await;
    let signed = &messages["relaxed/relaxed"];
    for (from, to, expected) in [
        ("a=rsa-sha256", "a=rsa-sha1", PermError("SHA-1 is not accepted")),
        ("v=1;", "v=2;", PermError("unknown version")),
        ("v=1;", "", PermError("unknown version")),
        ("h=from :", "h=", PermError("From is not signed")),
        ("i=@author.example", "i=@other.example", PermError("identity of another domain")),
        ("s=dkim;", "s=absent;", PermError("no key")),
        ("q=dns/txt;", "x=1798000000; t=1;", PermError("malformed signature")),
        ("q=dns/txt; s=dkim; t=", "s=dkim; x=1798099000; t=1; n=", Fail("signature expired")),
        ("q=dns/txt; s=dkim; t=", "s=dkim; x=1798099900; t=1; n=", Fail("header changed")),
        ("s=dkim; t", "s=broken; t", TempError("key not available")),
    ] {
        assert!(signed.contains(from), "{from}");
        // Only the signature field is changed. Its `h` tag lists From twice. The second entry is always
        // removed, so that a test case can leave From unsigned by removing the first.
        let changed = signed.replacen(from, to, 1).replace("message-id : from;", "message-id;");
        let resolver = match expected {
            TempError(_) => {
                let mut names = TestNames::default();
                names.add("broken._domainkey.author.example", "TXT", "TIMEOUT");
                names.resolver().await
            }
            _ => resolver.clone(),
        };
        let results = verify_dkim(&resolver, &changed.into(), Service::Mail, NOW, later()).await;
        assert_eq!(results[0].result, expected, "{to}");
    }
}

#[tokio::test]
async fn late_key_is_temporary_error_of_its_domain() {
    let (_, messages) = corpus().await;
    let silent = UdpSocket::bind("127.0.0.1:0").await.expect("loopback");
    let servers = vec![silent.local_addr().expect("bound")];
    let resolver = Resolver::new(&DnsConfig { servers, ..DnsConfig::default() }).expect("a resolver");
    let message = Bytes::from(messages["relaxed/relaxed"].clone());
    let results = verify_dkim(&resolver, &message, Service::Mail, NOW, Instant::now()).await;
    assert_eq!(results[0].result, SignatureResult::TempError("key not available"));
    assert_eq!(results[0].domain, "author.example");
}

#[tokio::test]
async fn only_first_signatures_are_verified() {
    let (resolver, messages) = corpus().await;
    let many = "DKIM-Signature: v=1\r\n".repeat(1000) + &messages["relaxed/relaxed"];
    let results = verify_dkim(&resolver, &many.into(), Service::Mail, NOW, later()).await;
    assert_eq!(results.len(), SIGNATURES);
}

#[tokio::test]
async fn arc_chains_of_dkimpy_have_expected_results() {
    let (resolver, messages) = corpus().await;
    for (name, expected, sealer) in [
        ("relaxed/relaxed", ArcResult::None, ""),
        ("arc 1", ArcResult::Pass, "lists.example"),
        ("arc changed", ArcResult::Fail("header changed"), "lists.example"),
        ("arc 2", ArcResult::Pass, "forward.example"),
        ("arc 2 changed", ArcResult::Fail("seal broken"), "forward.example"),
        ("arc incomplete", ArcResult::Fail("incomplete chain"), ""),
    ] {
        let chain = verify_arc(&resolver, &Bytes::from(messages[name].clone()), NOW, later()).await;
        assert_eq!((chain.result, chain.sealer.as_str()), (expected, sealer), "{name}");
    }
    let chain = verify_arc(&resolver, &Bytes::from(messages["arc 1"].clone()), NOW, later()).await;
    assert_eq!(chain.sealed_results, "mx.lists.example; dmarc=pass header.from=author.example");
}
