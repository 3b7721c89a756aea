//! Tests that written bodies read back: whole, in ranges and in batches.

use futures::{StreamExt, TryStreamExt};
use proptest::prelude::*;
use sterna_storage_types::{BodyId, DomainId, Error, Secret, Timestamp};

use crate::records::segment_format::MAGIC;
use crate::testing::{DOMAIN, Fixture, config, noise, owner, read_many, read_whole, wanted};
use crate::{BodyStore, BodyStoreConfig, Extent, FixedMemory, WantedBody};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn parallel_queue_keeps_order_and_errors() {
    let fixture = Fixture::new().await;
    let mut stored = Vec::new();
    for uid in 1..=200_u32 {
        let octets = noise(uid.into(), if uid.is_multiple_of(50) { 150_000 } else { 3_000 });
        stored.push((fixture.put(&octets, owner(uid)).await, octets));
        if uid == 100 {
            fixture.bodies.pack_once().await.expect("packs");
        }
    }
    let bodies = fixture.reopened().await;
    let mut queue = bodies.queue(Box::new(FixedMemory(1 << 20))).in_parallel();
    let missing = WantedBody { id: BodyId::random(), size_octets: 3_000, extent: Extent::Whole };
    for (position, (id, _)) in stored.iter().enumerate() {
        queue.push(if position == 120 { missing } else { wanted(&bodies, *id, Extent::Whole).await });
    }
    for (position, (_, octets)) in stored.iter().enumerate() {
        if position % 7 == 3 {
            queue.skip();
            continue;
        }
        let opened = queue.open_next().await.expect("a body");
        if position == 120 {
            assert!(matches!(opened, Err(Error::NotFound(_))));
        } else {
            assert!(read_whole(&opened.expect("opens")).await.expect("reads") == *octets, "body {position}");
        }
    }
    assert!(queue.open_next().await.is_none());
}

#[tokio::test]
async fn bodies_of_all_lengths_round_trip() {
    let fixture = Fixture::new().await;
    let frame = 64 * 1024;
    let lengths =
        [0, 1, 4096, frame - 1, frame, frame + 1, 200_000, 256 << 10, (256 << 10) + 1, 900_000, 3_000_000];
    for (uid, length) in (1..).zip(lengths) {
        let octets = noise(uid, length);
        let id = fixture.put(&octets, owner(uid as u32)).await;
        let reader = fixture.reopened().await.open_body(id).await.expect("opens");
        assert_eq!(reader.len(), length as u64);
        assert!(read_whole(&reader).await.expect("reads") == octets, "{length} octets");
    }
}

#[tokio::test]
async fn dated_body_keeps_time_of_its_mail() {
    let fixture = Fixture::new().await;
    let time = Timestamp::from_secs(1_700_000_000);
    let staged = fixture.bodies.write_dated(DOMAIN, b"text", time).await.expect("written");
    assert_eq!(staged.id.time(), time);
    fixture.commit(&staged, owner(1)).await.expect("committed");
    let reader = fixture.bodies.open_body(staged.id).await.expect("opens");
    assert_eq!(read_whole(&reader).await.expect("reads").len(), 4);
}

#[tokio::test]
async fn long_body_streams_without_buffering() {
    let fixture = Fixture::new().await;
    let chunk = noise(5, 100_000);
    let mut writer = fixture.bodies.writer(DOMAIN);
    for _ in 0..120 {
        writer.write(&chunk).await.expect("written");
    }
    let staged = writer.finish().await.expect("finishes");
    assert_eq!(staged.size, 12_000_000);
    assert!(staged.staged_octets() < 2000, "a long body adds only its record to the transaction");
    fixture.commit(&staged, owner(1)).await.expect("committed");
    let reader = fixture.reopened().await.open_body(staged.id).await.expect("opens");
    let mut at = 0;
    let mut chunks = reader.read(0..u64::MAX);
    while let Some(octets) = chunks.try_next().await.expect("reads") {
        assert!(octets.len() <= 64 * 1024);
        for octet in &octets {
            assert_eq!(*octet, chunk[at % chunk.len()]);
            at += 1;
        }
    }
    assert_eq!(at, 12_000_000);
    // With less read-ahead the result is the same.
    let frugal = reader.read_ahead(1_000_000..3_000_000, 0).try_collect::<Vec<_>>().await.expect("reads");
    assert!(frugal.concat() == chunk.repeat(20));
}

/// Cloudflare R2 refuses an upload if its last part is longer than the others.
#[tokio::test]
async fn last_part_is_no_longer_than_others() {
    let (fixture, switch) = Fixture::with_faults(config()).await;
    let part = config().part_octets;
    // The first body is used to measure the overhead of sealing. The following bodies are sized so that the
    // data before the footer fills the last part exactly or almost exactly.
    let mut length = 3 * part;
    for rest in [None, Some(0), Some(1), Some(90)] {
        length -= rest.unwrap_or(0);
        let octets = noise(1, length);
        let id = fixture.put(&octets, owner(1)).await;
        let sent = std::mem::take(&mut *switch.sent.lock());
        let (last, others) = sent.split_last().expect("several parts");
        assert!(others.iter().all(|octets| *octets == part) && *last <= part, "{rest:?}: {sent:?}");
        assert!(
            read_whole(&fixture.reopened().await.open_body(id).await.expect("opens")).await.expect("reads")
                == octets
        );
        if rest.is_none() {
            let record = fixture.bodies.record(&mut fixture.db.begin(), id).await.expect("a record");
            length -= MAGIC.len() + record.header.sealed_octets() as usize - length;
        }
    }
}

#[tokio::test]
async fn batch_read_returns_bodies_in_order() {
    let fixture = Fixture::new().await;
    let mut ids = Vec::new();
    for uid in 1..=300u32 {
        ids.push(fixture.put(&noise(u64::from(uid), uid as usize * 7), owner(uid)).await);
    }
    let long = fixture.put(&noise(1000, 500_000), owner(1000)).await;
    ids.insert(100, long);
    ids.insert(200, BodyId([0; 16]));
    ids.reverse();
    let bodies = fixture.reopened().await;
    let readers: Vec<_> = read_many(&bodies, &ids, 100_000).await.collect().await;
    assert_eq!(readers.len(), ids.len());
    for (id, reader) in ids.iter().zip(readers) {
        if *id == BodyId([0; 16]) {
            assert!(matches!(reader, Err(Error::NotFound(_))));
            continue;
        }
        let reader = reader.expect("opens");
        assert_eq!(reader.id(), *id);
        assert_eq!(reader.in_memory().is_some(), *id != long);
        let octets = read_whole(&reader).await.expect("reads");
        let alone = bodies.open_body(*id).await.expect("opens");
        assert!(octets == read_whole(&alone).await.expect("reads"));
    }
}

#[tokio::test]
async fn batch_read_respects_memory_limit() {
    let fixture = Fixture::new().await;
    // A body may be short when sealed and long when decompressed.
    let long = fixture.put(&vec![b'a'; 2_000_000], owner(1)).await;
    let mut ids = vec![long];
    for uid in 2..=40u32 {
        ids.push(fixture.put(&noise(u64::from(uid), 1_000), owner(uid)).await);
    }
    let bodies = fixture.reopened().await;
    // A scan caches a body only on the second read. After two scans, the cache therefore shows how far the
    // second scan has read.
    read_many(&bodies, &ids, 10_000).await.try_collect::<Vec<_>>().await.expect("opens");
    let mut readers = read_many(&bodies, &ids, 10_000).await;
    let first = readers.try_next().await.expect("opens").expect("exists");
    assert!(first.in_memory().is_none());
    assert!(bodies.inner.cache.whole(ids[10]).is_some(), "10,000 octets are read ahead");
    assert!(bodies.inner.cache.whole(ids[11]).is_none(), "not more than 10,000 octets are read ahead");
    assert_eq!(read_whole(&first).await.expect("reads").len(), 2_000_000);
    assert_eq!(readers.try_collect::<Vec<_>>().await.expect("opens").len(), 39);
}

#[tokio::test]
async fn window_of_packed_bodies_respects_memory_limit() {
    let fixture = Fixture::new().await;
    let mut ids = Vec::new();
    for uid in 1..=20u32 {
        ids.push(fixture.put(&noise(u64::from(uid), 50_000), owner(uid)).await);
    }
    fixture.bodies.pack_once().await.expect("packs");
    let bodies = fixture.reopened().await;
    let mut readers = read_many(&bodies, &ids, 300_000).await;
    assert_eq!(readers.try_next().await.expect("opens").expect("exists").id(), ids[0]);
    // Only the bodies whose records were read ahead can still be opened.
    let forget = async |tx: &mut sterna_storage_kv::Transaction| {
        ids.iter().for_each(|id| tx.clear(crate::records::tables::BODIES.key(*id)));
        Ok(())
    };
    fixture.db.run(forget).await.expect("commits");
    let rest: Vec<_> = readers.map(|reader| reader.ok().map(|reader| reader.id())).collect().await;
    let expected: Vec<_> = (1..20).map(|at| (at < 6).then_some(ids[at])).collect();
    assert_eq!(rest, expected);
}

#[tokio::test]
async fn wrong_cluster_key_is_rejected_on_open() {
    let fixture = Fixture::new().await;
    fixture.put(b"octets", owner(1)).await;
    let opened =
        BodyStore::open(fixture.db.clone(), fixture.objects.clone(), Secret::new([1; 32]), config()).await;
    assert!(matches!(opened.err(), Some(Error::Invalid(_))));
}

#[tokio::test]
async fn bodies_of_erased_domain_are_unreadable() {
    let fixture = Fixture::new().await;
    let id = fixture.put(b"octets", owner(1)).await;
    let staged = fixture.bodies.write(DomainId(2), b"others").await.expect("written");
    fixture.commit(&staged, owner(2)).await.expect("committed");
    fixture.bodies.erase_domain_key(DOMAIN).await.expect("erased");
    assert!(matches!(fixture.bodies.open_body(id).await.err(), Some(Error::NotFound(_))));
    assert!(matches!(fixture.bodies.write(DOMAIN, b"more").await.err(), Some(Error::NotFound(_))));
    let other = fixture.bodies.open_body(staged.id).await.expect("opens");
    assert_eq!(read_whole(&other).await.expect("reads"), b"others");
}

#[tokio::test]
async fn staged_body_can_be_committed_repeatedly() {
    let fixture = Fixture::new().await;
    let staged = fixture.bodies.write(DOMAIN, &noise(1, 400_000)).await.expect("written");
    fixture.commit(&staged, owner(1)).await.expect("committed");
    fixture.commit(&staged, owner(1)).await.expect("commits for the same owner again");
    fixture.commit(&staged, owner(2)).await.expect("commits for another owner");
    assert_eq!(fixture.bodies.open_body(staged.id).await.expect("opens").len(), 400_000);
}

#[tokio::test]
async fn invalid_body_settings_are_rejected() {
    let config = BodyStoreConfig { staging_octets: 5 << 20, ..config() };
    let fixture = Fixture::new().await;
    let refused =
        BodyStore::open(fixture.db.clone(), fixture.objects.clone(), Secret::new([42; 32]), config).await;
    assert!(matches!(refused.err(), Some(Error::Invalid(_))));
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]

    #[test]
    fn body_ranges_equal_slices(
        length in 0..700_000usize,
        text: bool,
        ranges in proptest::collection::vec((any::<prop::sample::Index>(), any::<prop::sample::Index>()), 1..6),
    ) {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
        runtime.block_on(async {
            let fixture = Fixture::new().await;
            let octets = if text { b"Subject: words\r\n".repeat(length / 16) } else { noise(9, length) };
            let id = fixture.put(&octets, owner(1)).await;
            let reader = fixture.reopened().await.open_body(id).await.expect("opens");
            for (start, end) in ranges {
                let start = start.index(length + 100);
                let end = end.index(length + 100);
                let read = reader.read_all(start as u64..end as u64).await.expect("reads");
                let end = end.min(octets.len());
                prop_assert!(read == octets[start.min(end)..end]);
            }
            Ok(())
        })?;
    }
}
