//! TLS policies that other mail systems publish, cached for all nodes until they expire.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use sterna_storage_kv::engine::RANGE_CHUNK_PAIRS;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::table::presets;
use sterna_storage_kv::{Database, PageOptions, Pager, Transaction, tables};
use sterna_storage_types::{DomainName, Result, Timestamp, boxed};

tables! {
    /// The policy of another mail system's domain.
    pub(crate) TLS_POLICIES: CachedPolicy {
        key: [b"p", domain: DomainName],
        database: Mail, stripe: Subspace, owner: Installation,
        merge: Dropped("a missing policy is fetched again"),
        ..presets::INTERNAL
    }
}

/// A cached policy.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CachedPolicy {
    /// Its id, as in DNS.
    pub id: String,
    /// Its text.
    pub text: String,
    /// When it was fetched, by the store clock.
    pub fetched: Timestamp,
    /// When it expires, by the store clock.
    pub expires: Timestamp,
}

impl Record for CachedPolicy {
    const VERSION: u8 = 1;
}

/// Cached policies by domain. Cheap to clone.
#[derive(Clone)]
pub struct PolicyCache {
    database: Database,
}

#[boxed]
impl PolicyCache {
    /// Creates a cache that uses this database.
    pub fn new(database: Database) -> Self {
        Self { database }
    }

    /// Returns a policy that has not expired, and its age.
    pub async fn load(&self, domain: &DomainName) -> Result<Option<(CachedPolicy, Duration)>> {
        let now = self.database.now().await?;
        let policy = TLS_POLICIES.at(domain).get_snapshot(&mut self.database.begin()).await?;
        let Some(policy) = policy else { return Ok(None) };
        Ok((policy.expires > now).then(|| {
            let age = now.since(policy.fetched);
            (policy, age)
        }))
    }

    /// Replaces a domain's policy. `text` must be shorter than `VALUE_OCTETS`.
    pub async fn store(&self, domain: &DomainName, id: &str, text: &str, lifetime: Duration) -> Result<()> {
        let store = async |tx: &mut Transaction| {
            let now = tx.now().await?;
            let id = id.to_owned();
            let text = text.to_owned();
            let policy = CachedPolicy { id, text, fetched: now, expires: now.plus(lifetime) };
            TLS_POLICIES.at(domain).set(tx, &policy);
            Ok(())
        };
        self.database.run_idempotent(store).await
    }

    /// Deletes expired policies.
    pub async fn delete_expired(&self) -> Result<()> {
        let now = self.database.now().await?;
        let mut pager = Pager::new(TLS_POLICIES.all(), PageOptions::pairs(RANGE_CHUNK_PAIRS));
        while let Some(pairs) = pager.next(&self.database).await? {
            let is_expired =
                |value: &[u8]| CachedPolicy::decode(value).is_ok_and(|policy| policy.expires <= now);
            let expired: Vec<_> =
                pairs.iter().filter(|(_, value)| is_expired(value)).map(|(key, _)| key.clone()).collect();
            if expired.is_empty() {
                continue;
            }
            let delete = self.database.run(async |tx: &mut Transaction| {
                for key in &expired {
                    // Read the policy again, because it may have been replaced meanwhile.
                    if tx.get(key).await?.is_some_and(|value| is_expired(&value)) {
                        tx.clear(key.clone());
                    }
                }
                Ok(())
            });
            delete.await?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use sterna_storage_kv::{MemoryEngine, RangeOptions};

    use super::*;

    #[tokio::test]
    async fn cached_policies_expire() {
        let database = Database::new(MemoryEngine::new());
        let cache = PolicyCache::new(database.clone());
        let day = Duration::from_secs(86_400);
        let [short, long]: [DomainName; 2] =
            ["a.example", "b.example"].map(|name| name.parse().expect("valid"));
        cache.store(&short, "1", "text", day).await.expect("stored");
        cache.store(&long, "2", "text", 7 * day).await.expect("stored");
        let (policy, age) = cache.load(&short).await.expect("read").expect("cached");
        assert!(policy.id == "1" && policy.text == "text" && age < day);
        database.advance_clock(day).await.expect("set");
        assert_eq!(cache.load(&short).await.expect("read"), None);
        cache.delete_expired().await.expect("deleted");
        let all = TLS_POLICIES.all();
        let left = database.begin().range(all, RangeOptions::default()).collect().await.expect("read");
        assert_eq!(left.len(), 1);
        assert!(cache.load(&long).await.expect("read").is_some_and(|(_, age)| age >= day));
    }
}
