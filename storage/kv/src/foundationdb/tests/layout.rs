//! Stripes: they are a stored format, and callers cannot see them.

use std::collections::BTreeMap;

use bytes::Bytes;
use rand::prelude::*;
use sterna_require::require;

use super::test_cluster::Cluster;
use crate::foundationdb::stripes;
use crate::{KeyRange, RangeOptions};

/// Returns a key that shares much with others, and often ends near the octet that selects its stripe.
fn random_key(random: &mut StdRng) -> Bytes {
    let heads: [&[u8]; 8] = [b"M\0\0\0\0\0\0", b"M", b"B", b"bs", b"b", b"D\xff", b"D", b"d"];
    let mut key = heads.choose(random).expect("not empty").to_vec();
    let length = *[0, 1, 2, 3, 16, 27].choose(random).expect("not empty");
    key.extend((0..length).map(|_| [0, 1, 2, 7, 0xfe, 0xff].choose(random).expect("not empty")));
    key.into()
}

#[tokio::test]
async fn ranges_across_stripes_match_a_sorted_map() {
    let cluster = Cluster::any();
    let database = cluster.database().await;
    let mut random = StdRng::seed_from_u64(40);
    let mut model = BTreeMap::new();
    for round in 0..200 {
        let [one, other] = [(); 2].map(|()| random_key(&mut random));
        let range = match random.random() {
            true => KeyRange::prefix(&one),
            false => KeyRange::new(one.clone().min(other.clone()), one.max(other)),
        };
        let limit = *[1, 7, 100, 10_000].choose(&mut random).expect("not empty");
        let reverse = random.random();
        let mut expected: Vec<(Bytes, Bytes)> = model.clone().into_iter().collect();
        expected.retain(|(key, _)| range.contains(key));
        if reverse {
            expected.reverse();
        }
        expected.truncate(limit);
        let mut tx = database.begin();
        let options = RangeOptions { limit: Some(limit), reverse, snapshot: false };
        assert_eq!(tx.range(range.clone(), options).collect().await.expect("reads"), expected, "{range:?}");
        if round % 40 == 39 {
            model.retain(|key, _| !range.contains(key));
            tx.clear_range(range);
        }
        for _ in 0..20 {
            let key = random_key(&mut random);
            let value = Bytes::from(vec![7; random.random_range(0..400)]);
            tx.set(key.clone(), value.clone());
            model.insert(key, value);
        }
        tx.commit().await.expect("commits");
    }
}

#[test]
fn keys_of_one_account_need_one_stripe() {
    for account in 0..1000_u64 {
        let prefix = [&b"M"[..], &account.to_be_bytes()].concat();
        assert_eq!(stripes::of_range(&KeyRange::prefix(&prefix)).len(), 1, "{account}");
    }
}

#[tokio::test]
async fn database_of_earlier_release_stays_flat() {
    require!(super::needs_double());
    let cluster = Cluster::any();
    let stored = |key: &str| (format!("\x02sterna\0{key}").into_bytes(), b"1".to_vec());
    cluster.server().load(vec![stored("M12345678")]);
    let mut tx = cluster.database().await.begin();
    assert!(tx.get(b"M12345678").await.expect("reads").is_some());
    tx.set("M12345679", "1");
    tx.commit().await.expect("commits");
    assert_eq!(cluster.server().pairs(), [stored("M12345678"), stored("M12345679")]);
}
