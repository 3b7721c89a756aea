//! Work follows the size of the answer (invariant I10).

use sterna_storage_kv::Database;
use sterna_storage_kv::testing::counting::CountingEngine;
use sterna_storage_kv::testing::distant::DistantEngine;

use super::{Region, UNLIMITED, change, event, read};
use crate::{Attributes, Span};

const HOUR: i64 = 3_600;
const WEEK: Span = Span { start: 0, end: 7 * 24 * HOUR };

/// Adds events of an hour that begin at these hours.
async fn add(region: &Region, hours: std::ops::Range<i64>) {
    for some in hours.collect::<Vec<_>>().chunks(100) {
        let added = change!(region, region.ann, |home| {
            for hour in some {
                let span = Some(Span { start: hour * HOUR, end: (hour + 1) * HOUR - 1 });
                home.put(
                    region.calendar,
                    &Attributes { span, ..event(&hour.to_string()) },
                    b"text",
                    UNLIMITED,
                )
                .await?;
            }
            Ok(())
        });
        added.unwrap();
    }
}

async fn view_week(region: &Region) -> usize {
    read!(region, region.ann, |home| {
        let ids = home.overlapping(region.calendar, WEEK).await.unwrap();
        let objects = home.objects(&ids).await.unwrap();
        home.contents(&objects).await.unwrap().len()
    })
}

#[tokio::test]
async fn past_events_cost_views_and_syncs_nothing() {
    let past = std::env::var("STERNA_PAST_EVENTS").map_or(2_000, |number| number.parse().unwrap());
    let mut costs = Vec::new();
    for past in [100, past] {
        let engine = CountingEngine::new();
        let region = Region::on(Database::new(engine.clone())).await;
        add(&region, -past..20).await;
        let token = read!(region, region.ann, |home| home.sync_token(region.calendar)).unwrap();
        engine.take();
        assert_eq!(view_week(&region).await, 20);
        let view = engine.take().keys_read;
        let changes = read!(region, region.ann, |home| home.sync(region.calendar, Some(token), 100).await);
        assert_eq!(changes.unwrap().unwrap().token, token);
        let sync = engine.take().keys_read;
        change!(region, region.ann, |home| home.delete_collection(region.calendar).await).unwrap();
        costs.push([view, sync, engine.take().keys_written]);
    }
    assert_eq!(costs[0], costs[1]);
}

#[tokio::test]
async fn view_of_week_takes_few_round_trips() {
    let engine = DistantEngine::new();
    let region = Region::on(Database::new(engine.clone())).await;
    add(&region, 0..100).await;
    engine.take_round_trips();
    assert_eq!(view_week(&region).await, 100);
    // The home takes two, since it goes through the leader. The index, the records and the octets take one each.
    assert_eq!(engine.take_round_trips(), 5);
}

#[tokio::test]
async fn page_of_unused_accounts_takes_few_round_trips() {
    let engine = DistantEngine::new();
    let region = Region::on(Database::new(engine.clone())).await;
    let mut unused = Vec::new();
    for number in 10..40 {
        unused.push(region.account(&format!("user{number}@a.example")).await);
    }
    engine.take_round_trips();
    let page = region.directory.accounts(&"a.example".parse().unwrap(), None, 100).await.unwrap();
    let ids: Vec<_> = page.items.iter().map(|account| account.id).collect();
    assert_eq!(ids[0], region.ann);
    assert_eq!(region.store.unused_among(&ids).await.unwrap(), unused);
    let round_trips = engine.take_round_trips();
    assert!(round_trips < 10, "{round_trips} round trips");
}
