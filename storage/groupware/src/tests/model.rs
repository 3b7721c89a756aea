//! Random changes against a naive model, with commits whose outcome is unknown. Clients that follow only tokens end with
//! the model's content.

use std::collections::BTreeMap;

use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};
use sterna_storage_kv::Database;
use sterna_storage_kv::testing::faulty::FaultyEngine;
use sterna_storage_types::Error;

use super::{CALENDAR, Region, UNLIMITED, change, event, read};
use crate::{Attributes, CollectionId, ETag, Object, ObjectId, SyncToken};

type Model = BTreeMap<(CollectionId, String), Object>;

/// Follows one collection by name.
#[derive(Default)]
struct NamedClient {
    token: Option<SyncToken>,
    tags: BTreeMap<String, ETag>,
}

impl NamedClient {
    /// Reads one page, and returns whether more follow.
    async fn step(&mut self, region: &Region, calendar: CollectionId) -> bool {
        let Some(page) = read!(region, region.ann, |home| home.sync(calendar, self.token, 2).await).unwrap()
        else {
            panic!("a recent token is refused");
        };
        self.tags.retain(|name, _| !page.removed.contains(name));
        self.tags.extend(page.changed.into_iter().map(|object| (object.attributes.name, object.etag)));
        self.token = Some(page.token.to_string().parse().unwrap());
        page.has_more
    }
}

/// Follows all collections by id.
struct IdClient {
    token: SyncToken,
    objects: BTreeMap<ObjectId, Object>,
}

impl IdClient {
    async fn step(&mut self, region: &Region, visible: &[CollectionId]) -> bool {
        let mut tx = region.store.begin();
        let mut home = region.store.open(&mut tx, region.ann).await.unwrap();
        let page = home.object_changes(CALENDAR, visible, self.token, 2).await.unwrap().unwrap();
        self.objects.retain(|id, _| !page.destroyed.contains(id));
        let known = page.updated.iter().filter(|id| self.objects.contains_key(id));
        let wanted: Vec<_> = known.chain(&page.created).copied().collect();
        self.objects
            .extend(home.objects(&wanted).await.unwrap().into_iter().map(|object| (object.id, object)));
        self.token = page.token.to_string().parse().unwrap();
        page.has_more
    }
}

async fn change_at_random(
    region: &Region,
    calendars: [CollectionId; 2],
    model: &mut Model,
    random: &mut StdRng,
) {
    let mut place = || (calendars[random.random_range(0..2)], random.random_range(0..5).to_string());
    let from = place();
    let to = place();
    match (model.get(&from).cloned(), random.random_range(0..4)) {
        (Some(object), 0) => {
            region.delete(&object).await;
            model.remove(&from);
        }
        (Some(object), 1) => {
            match change!(region, region.ann, |home| home.move_object(object.id, to.0, &to.1).await) {
                Err(Error::Exists(_)) => assert!(model.contains_key(&to)),
                moved => {
                    model.remove(&from);
                    assert!(model.insert(to, moved.unwrap()).is_none());
                }
            }
        }
        _ => {
            let attributes = Attributes { uid: random.random::<u64>().to_string(), ..event(&from.1) };
            let octets = vec![b'x'; random.random_range(0..20)];
            let stored =
                change!(region, region.ann, |home| home.put(from.0, &attributes, &octets, UNLIMITED).await);
            model.insert(from, stored.unwrap());
        }
    }
}

#[tokio::test(start_paused = true)]
async fn followers_of_tokens_end_equal_to_model() {
    let first = std::env::var("PROPTEST_RNG_SEED")
        .map_or_else(|_| rand::random::<u32>().into(), |seed| seed.parse().unwrap());
    for seed in first..first + 5u64 {
        let mut random = StdRng::seed_from_u64(seed);
        let engine = FaultyEngine::new(seed);
        let region = Region::on(Database::new(engine.clone())).await;
        let calendars = [region.calendar, region.create("home").await];
        engine.set_unknown_rate(20, 50);
        let mut model = Model::new();
        let mut named = NamedClient::default();
        let token = read!(region, region.ann, |home| home.objects_state(CALENDAR));
        let mut by_id = IdClient { token, objects: BTreeMap::new() };
        for _ in 0..100 {
            change_at_random(&region, calendars, &mut model, &mut random).await;
            match random.random_range(0..20) {
                0 => named = NamedClient::default(),
                1..6 => drop(named.step(&region, calendars[0]).await),
                6..12 => drop(by_id.step(&region, &calendars).await),
                _ => {}
            }
        }
        while named.step(&region, calendars[0]).await {}
        while by_id.step(&region, &calendars).await {}
        let replay = format!("replay with PROPTEST_RNG_SEED={seed}");
        let in_first = model.iter().filter(|(place, _)| place.0 == calendars[0]);
        assert_eq!(
            named.tags,
            in_first.map(|(place, object)| (place.1.clone(), object.etag)).collect(),
            "{replay}"
        );
        assert_eq!(
            by_id.objects,
            model.values().map(|object| (object.id, object.clone())).collect(),
            "{replay}"
        );
        assert_eq!(
            region.usage().await,
            model.values().map(|object| object.size_octets as u64).sum::<u64>(),
            "{replay}"
        );
    }
}
