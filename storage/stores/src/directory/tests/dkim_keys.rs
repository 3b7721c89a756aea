//! Encryption of DKIM keys in stored records.

use sterna_storage_kv::{CommonFormat, Database, MemoryEngine};
use sterna_storage_types::{Error, Secret, Timestamp};

use super::fixture::*;
use crate::directory::{DkimAlgorithm, DkimKey, keys};

const PRIVATE: &[u8] = b"0 very private key";

fn with_key(domain: &str) -> NewDomain {
    let key = DkimKey {
        selector: "s1".into(),
        algorithm: DkimAlgorithm::Ed25519Sha256,
        private_key: Secret::new(PRIVATE.to_vec()),
        public_key: b"public".to_vec(),
        created: Timestamp::from_secs(1),
    };
    NewDomain { dkim: vec![key], ..NewDomain::named(name(domain)) }
}

async fn open(database: &Database, cluster_key: u8) -> Directory {
    let directory = Directory::open(database.clone()).await.expect("opens");
    directory.with_cluster_key(Secret::new([cluster_key; 32]))
}

async fn is_stored_in_plaintext(database: &Database, directory: &Directory) -> bool {
    let id = directory.domain(&name("a.example")).await.expect("reads").expect("exists").id;
    let stored = database.begin().get_snapshot(&keys::domain(id)).await.expect("reads").expect("stored");
    stored.windows(PRIVATE.len()).any(|part| part == PRIVATE)
}

#[tokio::test]
async fn stored_dkim_keys_need_cluster_key() {
    let database = Database::new(MemoryEngine::new());
    let directory = open(&database, 1).await;
    directory.create_domain(with_key("a.example")).await.expect("created");
    assert!(!is_stored_in_plaintext(&database, &directory).await);
    let reopened = open(&database, 1).await;
    let domain = reopened.domain(&name("a.example")).await.expect("reads").expect("exists");
    assert_eq!(domain.dkim[0].private_key.expose(), PRIVATE);
    let other = open(&database, 2).await.domain(&name("a.example")).await;
    assert!(matches!(other, Err(Error::Corrupt(_))), "{other:?}");
}

#[tokio::test]
async fn plaintext_dkim_keys_are_encrypted_once_all_nodes_read_them() {
    let engine = MemoryEngine::new();
    let formats = CommonFormat::of_cluster();
    let database = Database::shared(engine, formats.clone());
    let directory = open(&database, 1).await;
    directory.create_domain(with_key("a.example")).await.expect("created");
    directory.encrypt_dkim_keys().await.expect("succeeds");
    assert!(is_stored_in_plaintext(&database, &directory).await, "another node may have an earlier release");
    formats.set_listed([sterna_storage_kv::DataFormat::CURRENT]);
    formats.set_running([sterna_storage_kv::DataFormat::CURRENT]);
    directory.encrypt_dkim_keys().await.expect("encrypted");
    assert!(!is_stored_in_plaintext(&database, &directory).await);
    let domain = open(&database, 1).await.domain(&name("a.example")).await.expect("reads").expect("exists");
    assert_eq!(domain.dkim[0].private_key.expose(), PRIVATE);
}
