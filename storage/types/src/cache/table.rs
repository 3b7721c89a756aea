//! The part of a cache that does not depend on the types of its keys and values.

use std::any::Any;
use std::collections::HashMap;
use std::hash::{Hash, Hasher};
use std::sync::Arc;
use std::time::{Duration, Instant};

use moka::policy::EvictionPolicy;
use parking_lot::Mutex;
use tokio::sync::OnceCell;

/// A key of any type. `Arc<dyn Key>` is such a type too, so dereference it before passing it as `&dyn Key`.
pub(super) trait Key: Any + Send + Sync {
    fn hash_into(&self, hasher: &mut dyn Hasher);
    fn equals(&self, other: &dyn Any) -> bool;
}

impl<K: Hash + Eq + Send + Sync + 'static> Key for K {
    fn hash_into(&self, mut hasher: &mut dyn Hasher) {
        self.hash(&mut hasher);
    }

    fn equals(&self, other: &dyn Any) -> bool {
        other.downcast_ref() == Some(self)
    }
}

impl Hash for dyn Key {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.hash_into(hasher);
    }
}

impl PartialEq for dyn Key {
    fn eq(&self, other: &Self) -> bool {
        self.equals(other)
    }
}

impl Eq for dyn Key {}

/// A value, or the error of a load, of any type.
pub(super) type Value = Arc<dyn Any + Send + Sync>;

type Weigher = Box<dyn Fn(&dyn Any, &dyn Any) -> u32 + Send + Sync>;
type Lifetime = Box<dyn Fn(&dyn Any) -> Duration + Send + Sync>;

/// What `CacheBuilder` has collected.
#[derive(Default)]
pub(super) struct Settings {
    pub(super) max_capacity: Option<u64>,
    pub(super) weigher: Option<Weigher>,
    pub(super) time_to_live: Option<Duration>,
    pub(super) time_to_idle: Option<Duration>,
    pub(super) lifetime: Option<Lifetime>,
    pub(super) is_lru: bool,
}

struct Expiry(Lifetime);

impl moka::Expiry<Arc<dyn Key>, Value> for Expiry {
    fn expire_after_create(&self, _: &Arc<dyn Key>, value: &Value, _: Instant) -> Option<Duration> {
        Some(self.0(&**value))
    }

    fn expire_after_update(
        &self,
        _: &Arc<dyn Key>,
        value: &Value,
        _: Instant,
        _: Option<Duration>,
    ) -> Option<Duration> {
        Some(self.0(&**value))
    }
}

/// The result of a load. If the caller that runs the load is cancelled, one that waits runs its own.
type Outcome = Arc<OnceCell<Result<Value, Value>>>;

/// A load in progress.
#[derive(Default)]
struct Load {
    outcome: Outcome,
    callers: usize,
}

pub(super) struct Table {
    entries: moka::sync::Cache<Arc<dyn Key>, Value>,
    loads: Mutex<HashMap<Arc<dyn Key>, Load>>,
}

impl Table {
    pub(super) fn new(settings: Settings) -> Arc<Self> {
        let mut builder = moka::sync::Cache::<Arc<dyn Key>, Value>::builder();
        if let Some(capacity) = settings.max_capacity {
            builder = builder.max_capacity(capacity);
        }
        if let Some(weigher) = settings.weigher {
            builder = builder.weigher(move |key, value| weigher(&**key, &**value));
        }
        if let Some(duration) = settings.time_to_live {
            builder = builder.time_to_live(duration);
        }
        if let Some(duration) = settings.time_to_idle {
            builder = builder.time_to_idle(duration);
        }
        if let Some(lifetime) = settings.lifetime {
            builder = builder.expire_after(Expiry(lifetime));
        }
        if settings.is_lru {
            builder = builder.eviction_policy(EvictionPolicy::lru());
        }
        Arc::new(Self { entries: builder.build(), loads: Mutex::default() })
    }

    pub(super) fn get(&self, key: &dyn Key) -> Option<Value> {
        self.entries.get(key)
    }

    pub(super) fn contains_key(&self, key: &dyn Key) -> bool {
        self.entries.contains_key(key)
    }

    pub(super) fn insert(&self, key: Arc<dyn Key>, value: Value) {
        self.entries.insert(key, value);
    }

    /// Calls `create` at most once.
    pub(super) fn get_with(&self, key: Arc<dyn Key>, create: &mut dyn FnMut() -> Value) -> Value {
        self.entries.get_with(key, create)
    }

    pub(super) fn invalidate(&self, key: &dyn Key) {
        self.entries.invalidate(key);
    }

    pub(super) fn invalidate_all(&self) {
        self.entries.invalidate_all();
    }

    pub(super) fn iter(&self) -> Box<dyn Iterator<Item = (Value, Value)> + '_> {
        Box::new(self.entries.iter().map(|(key, value)| (Arc::unwrap_or_clone(key) as Value, value)))
    }

    pub(super) fn run_pending_tasks(&self) {
        self.entries.run_pending_tasks();
    }

    pub(super) fn entry_count(&self) -> u64 {
        self.entries.entry_count()
    }

    pub(super) fn weighted_size(&self) -> u64 {
        self.entries.weighted_size()
    }

    /// Joins the load of a key, or begins one.
    pub(super) fn join_load(&self, key: Arc<dyn Key>) -> Loader<'_> {
        let mut loads = self.loads.lock();
        let load = loads.entry(key.clone()).or_default();
        load.callers += 1;
        Loader { table: self, key, outcome: load.outcome.clone() }
    }

    #[cfg(test)]
    pub(super) fn loads_in_progress(&self) -> usize {
        self.loads.lock().len()
    }
}

/// One caller's part in a load.
pub(super) struct Loader<'t> {
    table: &'t Table,
    key: Arc<dyn Key>,
    pub(super) outcome: Outcome,
}

impl Loader<'_> {
    /// Returns the value if another load has stored it since the caller's lookup. A miss is not counted again.
    pub(super) fn stored_meanwhile(&self) -> Option<Value> {
        self.table.contains_key(&*self.key).then(|| self.table.get(&*self.key)).flatten()
    }

    pub(super) fn store(&self, value: Value) -> Value {
        self.table.insert(self.key.clone(), value.clone());
        value
    }

    /// Lets later callers begin a new load, so that they get no error from before their call.
    pub(super) fn close(&self) {
        self.table.loads.lock().remove(&*self.key);
    }
}

impl Drop for Loader<'_> {
    fn drop(&mut self) {
        let mut loads = self.table.loads.lock();
        if let Some(load) = loads.get_mut(&*self.key).filter(|load| Arc::ptr_eq(&load.outcome, &self.outcome))
        {
            load.callers -= 1;
            if load.callers == 0 {
                loads.remove(&*self.key);
            }
        }
    }
}
