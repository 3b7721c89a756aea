//! Tests of the cache.

use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use tokio::sync::oneshot;

use super::typed::Cache;

fn poll<F: Future>(future: Pin<&mut F>) -> Poll<F::Output> {
    future.poll(&mut Context::from_waker(Waker::noop()))
}

#[test]
fn entries_are_found_replaced_and_evicted() {
    let cache = Cache::<String, u32>::new(10);
    let ann = "ann".to_owned();
    cache.insert(ann.clone(), 1);
    cache.insert(ann.clone(), 2);
    assert_eq!([cache.get(&ann), cache.get(&"bob".into())], [Some(2), None]);
    assert_eq!([cache.get_with(ann.clone(), || 3), cache.get_with("bob".into(), || 4)], [2, 4]);
    cache.invalidate(&ann);
    assert!(!cache.contains_key(&ann));
    assert_eq!(cache.iter().collect::<Vec<_>>(), [(Arc::new("bob".to_owned()), 4)]);
    cache.invalidate_all();
    assert_eq!(cache.get(&"bob".into()), None);
}

#[test]
fn lookup_does_not_allocate() {
    let cache = Cache::<String, u32>::new(10);
    let keys = ["ann".to_owned(), "bob".to_owned()];
    cache.insert(keys[0].clone(), 1);
    let look_up = || assert_eq!([cache.get(&keys[0]), cache.get(&keys[1])], [Some(1), None]);
    // Some lookups also do the cache's pending tasks.
    assert_eq!((0..10).map(|_| allocation_counter::measure(look_up).count_total).min(), Some(0));
}

#[test]
fn weights_and_policy_decide_eviction() {
    for is_lru in [false, true] {
        let builder = Cache::<u32, u32>::builder().max_capacity(10).weigher(|key, value| key + value);
        let cache = if is_lru { builder.least_recently_used() } else { builder }.build();
        for key in [1, 2] {
            cache.insert(key, 5);
            cache.run_pending_tasks();
        }
        assert_eq!([cache.contains_key(&1), cache.contains_key(&2)], [!is_lru, is_lru]);
        assert_eq!([cache.entry_count(), cache.weighted_size()], [1, if is_lru { 7 } else { 6 }]);
    }
}

#[test]
fn entries_expire() {
    let builder = Cache::<u32, u64>::builder;
    for cache in [builder().time_to_live(Duration::ZERO), builder().time_to_idle(Duration::ZERO)] {
        let cache = cache.build();
        cache.insert(1, 1);
        assert_eq!(cache.get(&1), None);
    }
    let cache = builder().time_to_live_of(|seconds| Duration::from_secs(*seconds)).build();
    for (seconds, expected) in [(3_600, Some(3_600)), (0, None)] {
        cache.insert(1, seconds);
        assert_eq!(cache.get(&1), expected);
    }
}

#[test]
fn concurrent_loads_share_value_or_error() {
    let cache = Cache::<u32, u32>::new(10);
    for result in [Err("failed"), Ok(1)] {
        let (finish, finished) = oneshot::channel();
        let mut first = pin!(cache.try_load(7, async { finished.await.unwrap() }));
        let mut second = pin!(cache.try_load(7, async { Ok::<_, &str>(2) }));
        assert!(poll(first.as_mut()).is_pending() && poll(second.as_mut()).is_pending());
        finish.send(result).unwrap();
        assert_eq!(poll(first), Poll::Ready(result.map_err(Arc::new)));
        assert_eq!(cache.table.loads_in_progress(), 0);
        assert_eq!(poll(second), Poll::Ready(result.map_err(Arc::new)));
        assert_eq!(cache.get(&7), result.ok());
    }
}

#[test]
fn cancelled_load_is_taken_over() {
    let cache = Cache::<u32, u32>::new(10);
    let mut first = Box::pin(cache.load(7, std::future::pending()));
    let mut second = pin!(cache.load(7, async { 2 }));
    let mut alone = Box::pin(cache.load(8, std::future::pending()));
    assert!(poll(first.as_mut()).is_pending() && poll(second.as_mut()).is_pending());
    assert!(poll(alone.as_mut()).is_pending());
    drop((first, alone));
    assert_eq!(cache.table.loads_in_progress(), 1);
    assert_eq!(poll(second), Poll::Ready(2));
    assert_eq!(cache.table.loads_in_progress(), 0);
}

#[test]
fn loads_can_move_between_threads() {
    fn is_send(_: impl Send) {}
    let cache = Cache::<String, u32>::new(10);
    let name = "ann".to_owned();
    is_send(async { cache.load(name.clone(), async { name.len() as u32 }).await });
}
