//! Writes, shares, drops, packs and collects bodies in any order: bodies with an owner must stay readable,
//! and all other bodies must be deleted.

use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;
use sterna_storage_types::BodyId;

use crate::BodyStoreConfig;
use crate::testing::{Fixture, config, noise, owner, read_whole};

#[derive(Debug, Clone)]
enum Step {
    Put { length: usize },
    Share { body: prop::sample::Index },
    Drop { reference: prop::sample::Index },
    Pack,
    Collect,
    Verify,
}

fn step() -> impl Strategy<Value = Step> {
    let length = prop_oneof![4 => 0..20_000usize, 1 => 80_000..200_000usize, 1 => 256_000..400_000usize];
    prop_oneof![
        5 => length.prop_map(|length| Step::Put { length }),
        2 => any::<prop::sample::Index>().prop_map(|body| Step::Share { body }),
        4 => any::<prop::sample::Index>().prop_map(|reference| Step::Drop { reference }),
        2 => Just(Step::Pack),
        2 => Just(Step::Collect),
        1 => Just(Step::Verify),
    ]
}

#[derive(Default)]
struct Model {
    bodies: BTreeMap<BodyId, Vec<u8>>,
    references: BTreeSet<(BodyId, u32)>,
    next: u32,
}

impl Model {
    async fn run(&mut self, fixture: &Fixture, step: Step) {
        self.next += 1;
        match step {
            Step::Put { length } => {
                let octets = noise(u64::from(self.next), length);
                let id = fixture.put(&octets, owner(self.next)).await;
                self.bodies.insert(id, octets);
                self.references.insert((id, self.next));
            }
            Step::Share { body } => {
                let Some((id, _)) = self.picked(body) else { return };
                let shared = fixture.db.run(async |tx| {
                    fixture.bodies.add_reference(tx, id, owner(self.next));
                    Ok(())
                });
                shared.await.expect("committed");
                self.references.insert((id, self.next));
            }
            Step::Drop { reference } => {
                let Some((id, uid)) = self.picked(reference) else { return };
                fixture.drop_reference(id, owner(uid)).await;
                self.references.remove(&(id, uid));
            }
            Step::Pack => drop(fixture.bodies.pack_once().await.expect("packs")),
            Step::Collect => drop(fixture.bodies.run_gc().await.expect("collects")),
            Step::Verify => assert_eq!(fixture.verify().await, []),
        }
    }

    fn picked(&self, index: prop::sample::Index) -> Option<(BodyId, u32)> {
        let count = self.references.len();
        (count > 0).then(|| *self.references.iter().nth(index.index(count)).expect("index is in range"))
    }

    async fn check(&self, fixture: &Fixture) {
        fixture.settle().await;
        assert_eq!(fixture.verify().await, []);
        let bodies = fixture.reopened().await;
        for (id, octets) in &self.bodies {
            let opened = bodies.open_body(*id).await;
            if self.references.iter().any(|(body, _)| body == id) {
                assert!(read_whole(&opened.expect("opens")).await.expect("reads") == *octets);
            } else {
                assert!(matches!(opened.err(), Some(sterna_storage_types::Error::NotFound(_))));
            }
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(16))]

    #[test]
    fn bodies_exist_exactly_while_referenced(
        steps in proptest::collection::vec(step(), 1..40), on_disk: bool,
    ) {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
        runtime.block_on(async {
            let config = BodyStoreConfig { segment_octets: 50_000, ..config() };
            let fixture = if on_disk { Fixture::on_disk(config).await } else { Fixture::with(config).await };
            let mut model = Model::default();
            for step in steps {
                model.run(&fixture, step).await;
            }
            model.check(&fixture).await;
            for (id, uid) in std::mem::take(&mut model.references) {
                fixture.drop_reference(id, owner(uid)).await;
            }
            model.check(&fixture).await;
            assert_eq!(fixture.files().len(), 0);
        });
    }
}
