//! Limits the number of concurrent operations for each key, such as an account.

use std::collections::HashMap;
use std::hash::Hash;
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use tokio::sync::Semaphore;

/// A semaphore for each key that is in use.
pub struct Permits<K> {
    semaphores: Mutex<HashMap<K, Weak<Semaphore>>>,
    each: usize,
}

impl<K: Eq + Hash> Permits<K> {
    /// Allows `each` operations for each key.
    pub fn new(each: usize) -> Self {
        Self { semaphores: Mutex::default(), each }
    }

    /// Returns the semaphore of a key. An owned permit keeps it alive.
    pub fn of(&self, key: K) -> Arc<Semaphore> {
        let mut semaphores = self.semaphores.lock();
        semaphores.get(&key).and_then(Weak::upgrade).unwrap_or_else(|| {
            semaphores.retain(|_, known| known.strong_count() > 0);
            let new = Arc::new(Semaphore::new(self.each));
            semaphores.insert(key, Arc::downgrade(&new));
            new
        })
    }
}
