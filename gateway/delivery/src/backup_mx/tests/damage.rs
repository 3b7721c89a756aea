//! Tests of damaged mail in a backup region of two nodes.

use std::sync::OnceLock;

use sterna_storage_kv::damage_record::Place;
use sterna_storage_mail::queue::Entry;
use sterna_storage_types::BodyId;

use super::*;
use crate::backup_mx::peers::OriginalState;

/// The other node, which has the id 1.
#[derive(Default)]
struct Partner(OnceLock<BackupMx>);

impl Peers for Partner {
    fn is_backup(&self) -> bool {
        true
    }

    fn nodes(&self) -> BoxFuture<'_, Result<Vec<u64>>> {
        Box::pin(async { Ok(vec![1]) })
    }

    fn call(&self, _: u64, request: Bytes, _: Duration) -> BoxFuture<'_, Result<Bytes, PeerError>> {
        Box::pin(async move { Ok(self.0.get().expect("connected").answer(1, &request).await) })
    }
}

/// Returns two nodes, of which the first has accepted the message, and the second has a copy.
async fn holding(regions: &[Region; 2], message: &Bytes) -> ([BackupMx; 2], Entry) {
    let partners = [Arc::new(Partner::default()), Arc::new(Partner::default())];
    let nodes = [0, 1].map(|index: usize| {
        let Region { database, bodies, queue, .. } = &regions[index];
        let store = HoldingStore::new(database.clone(), bodies.clone(), queue.clone());
        BackupMx::new(store, Primary::default(), partners[index].clone(), Budget::new(64 << 20), Drain::new())
    });
    assert!(partners[0].0.set(nodes[1].clone()).is_ok() && partners[1].0.set(nodes[0].clone()).is_ok());
    let entry = nodes[0].store().put(some_id(), &envelope(), message).await.expect("held");
    nodes[0].copy_to_majority(&entry, message).await.expect("copied");
    (nodes, entry)
}

/// Returns a message that is long enough to get an object of its own.
fn long_message() -> Bytes {
    (0..600_000).map(|_| rand::random::<u8>()).collect()
}

/// Damages the store's only object, which has `body`, and records the finding.
async fn damage(region: &Region, body: BodyId) {
    let mut objects = std::fs::read_dir(region.folder.path().join("bodies")).expect("a folder");
    let object = objects.next().expect("an object").expect("an entry").path();
    let mut octets = std::fs::read(&object).expect("reads");
    octets[100_000] ^= 4;
    std::fs::write(&object, octets).expect("writes");
    assert!(region.bodies.is_damaged(body).await.expect("checked"));
    region
        .bodies
        .damage_record()
        .report_bodies(Place::Bodies, "held", "flipped", &[body])
        .await
        .expect("saved");
}

#[tokio::test]
async fn damaged_message_and_copy_are_repaired_in_turn() {
    let regions = [Region::new().await, Region::new().await];
    let message = long_message();
    let ([accepting, other], entry) = holding(&regions, &message).await;
    let copy = other.store().copy_page(None).await.expect("lists")[0];
    damage(&regions[1], copy.body).await;
    let missing = async || other.store().missing_copies(vec![entry.body]).await.expect("reads");
    assert_eq!(missing().await, [entry.body]);
    accepting.copy_to_majority(&entry, &message).await.expect("copied");
    assert!(missing().await.is_empty());

    damage(&regions[0], entry.body).await;
    accepting.store().set_aside(entry.id).await.expect("set aside");
    accepting.repair_damaged(&[1]).await.expect("repaired");
    assert!(!regions[0].bodies.is_damaged(entry.body).await.expect("checked"));
    assert!(accepting.store().read(entry.body, 0..u64::MAX).await.expect("reads") == message);
    assert_eq!(accepting.store().counts().await.expect("counts").refused, 0);

    // The finding is still there, but the message is sound.
    accepting.store().cancel(entry.id).await.expect("cancelled");
    let state = accepting.store().original_state(entry.id, entry.body).await.expect("reads");
    assert_eq!(state, OriginalState::Withdrawn);
}

#[tokio::test]
async fn cancel_of_damaged_message_spares_its_copies() {
    let regions = [Region::new().await, Region::new().await];
    let ([accepting, _], entry) = holding(&regions, &long_message()).await;
    damage(&regions[0], entry.body).await;
    accepting.store().cancel(entry.id).await.expect("cancelled");
    let state = accepting.store().original_state(entry.id, entry.body).await.expect("reads");
    assert_eq!(state, OriginalState::Gone, "the other node hands its copy over");
}
