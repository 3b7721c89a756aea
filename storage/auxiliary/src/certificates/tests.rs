//! Stored certificates on the in-memory engine.

use sterna_storage_kv::reseal::reseal;
use sterna_storage_kv::{Database, MemoryEngine};
use sterna_storage_types::{ClusterKey, Secret, Timestamp};

use super::*;

const NOW: Timestamp = Timestamp::from_secs(1_800_000_000);

fn store(database: &Database, cluster_key: u8) -> CertificateStore {
    CertificateStore::new(database.clone(), Secret::new([cluster_key; 32]), None, true)
}

fn certificate(names: &[&str], expires: Timestamp) -> IssuedCertificate {
    let names = names.iter().map(|name| (*name).to_owned()).collect();
    IssuedCertificate { names, chain: "chain".into(), key: Secret::new(b"key".to_vec()), expires }
}

#[tokio::test]
async fn certificate_replaces_one_for_same_names_and_expired_ones() {
    let database = Database::new(MemoryEngine::new());
    let one = store(&database, 1);
    let names = async |store: &CertificateStore| {
        let (found, _) = store.certificates().await.expect("reads");
        found.into_iter().map(|found| found.names).collect::<Vec<_>>()
    };
    let (_, changed) = one.certificates().await.expect("reads");
    let old = certificate(&["old.example"], NOW);
    one.put_certificate(&old, NOW).await.expect("stored");
    changed.await.expect("the watch completes");
    let failed = FailedOrder { failures: 2, retry_at: NOW, limited_until: NOW };
    let new = certificate(&["b.example", "a.example"], NOW);
    one.set_failed_order(new.id(), failed).await.expect("stored");
    assert_eq!(one.failed_order(new.id()).await.expect("reads"), Some(failed));
    one.put_certificate(&new, NOW).await.expect("stored");
    assert_eq!(names(&one).await.len(), 2, "the old certificate has not expired yet");
    let later = NOW.plus(std::time::Duration::from_secs(1));
    let renewed = certificate(&["A.example", "b.example"], later);
    one.put_certificate(&renewed, later).await.expect("stored");
    assert_eq!(names(&one).await, [renewed.names]);
    assert_eq!(one.failed_order(new.id()).await.expect("reads"), None);
    assert!(names(&store(&database, 2)).await.is_empty(), "another cluster key cannot read them");
}

#[tokio::test]
async fn account_and_challenges_are_stored_and_deleted() {
    let database = Database::new(MemoryEngine::new());
    let store = store(&database, 1);
    let credentials = Secret::new(b"credentials".to_vec());
    store.set_account("https://ca.example/", Some(&credentials)).await.expect("stored");
    let account = async |directory| store.account(directory).await.expect("reads");
    assert_eq!(account("https://ca.example/").await.expect("stored").expose(), credentials.expose());
    assert!(account("https://other.example/").await.is_none());
    store.set_account("https://ca.example/", None).await.expect("deleted");
    assert!(account("https://ca.example/").await.is_none());

    let answer = async |challenge| store.challenge(challenge).await.expect("reads");
    let expected =
        ChallengeAnswer { identifier: "a.example".into(), key_authorization: "token.thumb".into() };
    store.put_challenge(Challenge::Http("token"), expected.clone()).await.expect("stored");
    assert_eq!(answer(Challenge::Http("token")).await, Some(expected));
    assert_eq!(answer(Challenge::Tls("token")).await, None);
    let long = "x".repeat(1 << 20);
    assert_eq!(answer(Challenge::Http(&long)).await, None, "the token exceeds the key size limit");
    store.clear_challenges().await.expect("deleted");
    assert_eq!(answer(Challenge::Http("token")).await, None);
}

#[tokio::test]
async fn rotation_reseals_private_keys_and_credentials() {
    let database = Database::new(MemoryEngine::new());
    let old_key = ClusterKey::random();
    let new_key = old_key.rotated().expect("rotates");
    let [old, new] =
        [&old_key, &new_key].map(|key| CertificateStore::new(database.clone(), key.clone(), None, true));
    old.put_certificate(&certificate(&["a.example"], NOW), NOW).await.expect("stored");
    old.set_account("https://ca.example/", Some(&Secret::new(b"credentials".to_vec())))
        .await
        .expect("stored");
    for changed in [2, 0] {
        assert_eq!(reseal(&database, &new_key, &crate::TABLES).await.expect("commits"), changed);
    }
    for (store, is_readable) in [(old, false), (new, true)] {
        assert_eq!(store.certificates().await.expect("reads").0.len(), usize::from(is_readable));
        assert_eq!(store.account("https://ca.example/").await.expect("reads").is_some(), is_readable);
    }
}
