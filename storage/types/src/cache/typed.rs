//! The typed interface of a cache, and its builder.

use std::any::Any;
use std::convert::Infallible;
use std::fmt;
use std::hash::Hash;
use std::marker::PhantomData;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use super::table::{Settings, Table, Value};

/// A concurrent cache. Lookups do not allocate. Cheap to clone; clones share the entries.
pub struct Cache<K, V> {
    pub(super) table: Arc<Table>,
    types: PhantomData<fn() -> (K, V)>,
}

impl<K, V> Clone for Cache<K, V> {
    fn clone(&self) -> Self {
        Self { table: self.table.clone(), types: PhantomData }
    }
}

impl<K, V> fmt::Debug for Cache<K, V> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Cache").finish_non_exhaustive()
    }
}

fn typed<T: 'static>(erased: &dyn Any) -> &T {
    erased.downcast_ref().expect("a cache has one type of keys and one of values")
}

impl<K: Hash + Eq + Send + Sync + 'static, V: Clone + Send + Sync + 'static> Cache<K, V> {
    /// Creates a cache for at most this many entries.
    pub fn new(max_capacity: u64) -> Self {
        Self::builder().max_capacity(max_capacity).build()
    }

    /// Begins to describe a cache, at first without any limit.
    pub fn builder() -> CacheBuilder<K, V> {
        CacheBuilder { settings: Settings::default(), types: PhantomData }
    }

    /// Returns a clone of the key's value.
    pub fn get(&self, key: &K) -> Option<V> {
        Some(typed::<V>(&*self.table.get(key)?).clone())
    }

    /// Returns whether the key has a value. Does not count as a use of the entry.
    pub fn contains_key(&self, key: &K) -> bool {
        self.table.contains_key(key)
    }

    /// Adds or replaces an entry.
    pub fn insert(&self, key: K, value: V) {
        self.table.insert(Arc::new(key), Arc::new(value));
    }

    /// Returns the key's value, and creates it if there is none. Concurrent callers block until the first has
    /// created it.
    pub fn get_with(&self, key: K, create: impl FnOnce() -> V) -> V {
        // A miss in `get` would be counted twice.
        if let Some(value) = self.contains_key(&key).then(|| self.get(&key)).flatten() {
            return value;
        }
        let mut create = Some(create);
        let mut once = || -> Value { Arc::new(create.take().expect("called at most once")()) };
        typed::<V>(&*self.table.get_with(Arc::new(key), &mut once)).clone()
    }

    /// Like [`Self::try_load`], for a load that cannot fail.
    pub async fn load(&self, key: K, load: impl Future<Output = V>) -> V {
        let load = pin!(load);
        let loaded = self.try_load(key, async move { Ok::<V, Infallible>(load.await) }).await;
        loaded.unwrap_or_else(|never| match *never {})
    }

    /// Returns the key's value, and runs `load` if there is none. Concurrent callers wait for the first and get
    /// its result; if the first is cancelled, the next runs its own `load`. Errors are not cached. All loads of
    /// one cache must have the same type of error.
    pub async fn try_load<E: Send + Sync + 'static>(
        &self,
        key: K,
        load: impl Future<Output = Result<V, E>>,
    ) -> Result<V, Arc<E>> {
        if let Some(value) = self.get(&key) {
            return Ok(value);
        }
        let load = pin!(load);
        let loader = &self.table.join_load(Arc::new(key));
        let run = async move {
            let outcome: Result<Value, Value> = match loader.stored_meanwhile() {
                Some(value) => Ok(value),
                None => match load.await {
                    Ok(value) => Ok(loader.store(Arc::new(value))),
                    Err(error) => Err(Arc::new(error)),
                },
            };
            loader.close();
            outcome
        };
        match loader.outcome.get_or_init(|| run).await {
            Ok(value) => Ok(typed::<V>(&**value).clone()),
            Err(error) => Err(error.clone().downcast().expect("a cache has one type of errors")),
        }
    }

    /// Evicts an entry.
    pub fn invalidate(&self, key: &K) {
        self.table.invalidate(key);
    }

    /// Evicts all entries.
    pub fn invalidate_all(&self) {
        self.table.invalidate_all();
    }

    /// Returns the entries, in no order. Does not count as a use of them.
    pub fn iter(&self) -> impl Iterator<Item = (Arc<K>, V)> + '_ {
        self.table.iter().filter_map(|(key, value)| Some((key.downcast().ok()?, typed::<V>(&*value).clone())))
    }

    /// Evicts what exceeds the limits. Otherwise that happens during some later call.
    pub fn run_pending_tasks(&self) {
        self.table.run_pending_tasks();
    }

    /// Returns the number of entries at the last [`Self::run_pending_tasks`].
    pub fn entry_count(&self) -> u64 {
        self.table.entry_count()
    }

    /// Returns the sum of the weights at the last [`Self::run_pending_tasks`].
    pub fn weighted_size(&self) -> u64 {
        self.table.weighted_size()
    }
}

/// The limits of a [`Cache`]. Its times follow the system's monotonic clock, also if Tokio's is paused.
#[must_use]
pub struct CacheBuilder<K, V> {
    settings: Settings,
    types: PhantomData<fn() -> (K, V)>,
}

impl<K: 'static, V: 'static> CacheBuilder<K, V> {
    /// Limits the number of entries, or with a weigher the sum of their weights.
    pub fn max_capacity(mut self, capacity: u64) -> Self {
        self.settings.max_capacity = Some(capacity);
        self
    }

    /// Gives each entry a weight, such as its size.
    pub fn weigher(mut self, weigh: impl Fn(&K, &V) -> u32 + Send + Sync + 'static) -> Self {
        self.settings.weigher = Some(Box::new(move |key, value| weigh(typed(key), typed(value))));
        self
    }

    /// Evicts an entry this long after it was inserted.
    pub fn time_to_live(mut self, duration: Duration) -> Self {
        self.settings.time_to_live = Some(duration);
        self
    }

    /// Like [`Self::time_to_live`], with a time that depends on the value.
    pub fn time_to_live_of(mut self, lifetime: impl Fn(&V) -> Duration + Send + Sync + 'static) -> Self {
        self.settings.lifetime = Some(Box::new(move |value| lifetime(typed(value))));
        self
    }

    /// Evicts an entry this long after its last use.
    pub fn time_to_idle(mut self, duration: Duration) -> Self {
        self.settings.time_to_idle = Some(duration);
        self
    }

    /// Lets a full cache evict the least recently used entries. By default it admits a new entry only if its
    /// key is asked for more often than those of the entries that it would replace.
    pub fn least_recently_used(mut self) -> Self {
        self.settings.is_lru = true;
        self
    }

    /// Creates the empty cache.
    pub fn build(self) -> Cache<K, V> {
        Cache { table: Table::new(self.settings), types: PhantomData }
    }
}
