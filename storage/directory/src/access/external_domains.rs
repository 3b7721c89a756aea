//! Remembers for which domains LDAP or SQL has checked passwords. Once it no longer does, it is unknown which users had
//! left, so what they created until then must not work again (invariant I13).

use std::collections::BTreeSet;

use sterna_storage_kv::RangeOptions;
use sterna_storage_kv::record::Record;
use sterna_storage_types::{DomainName, Result, Timestamp, boxed};

use crate::caching::cache::CachedValue;
use crate::caching::source::ReadSource;
use crate::change_log;
use crate::records::{CacheKey, ExternalDomainRecord};
use crate::store::Directory;
use crate::tables::EXTERNAL_DOMAINS;

/// The name that stands for all domains, including future ones.
pub const ALL_DOMAINS: &str = "*";

#[boxed]
impl Directory {
    /// Records that LDAP or SQL serves exactly the domains with these names. Writes only what has changed.
    pub async fn set_external_domains(&self, names: &BTreeSet<String>) -> Result<()> {
        let write = self.shared.database.run_idempotent(async |tx| {
            let stored = tx.range(EXTERNAL_DOMAINS.all(), RangeOptions::default()).collect().await?;
            let mut added = names.clone();
            for (name, record) in EXTERNAL_DOMAINS.entries(&stored)? {
                if record.ended.is_none() && !added.remove(&name) {
                    let ended = Some(Timestamp::now());
                    EXTERNAL_DOMAINS.at(name.as_str()).set(tx, &ExternalDomainRecord { ended });
                }
            }
            if stored.is_empty() && !added.is_empty() {
                change_log::append(tx, vec![CacheKey::Settings]).await?;
            }
            for name in added {
                EXTERNAL_DOMAINS.at(name.as_str()).set(tx, &ExternalDomainRecord { ended: None });
            }
            Ok(())
        });
        write.await.inspect(|()| self.shared.cache.forget(&[CacheKey::AnyExternalDomain]))
    }

    /// Returns whether LDAP or SQL has served the domain at any time after `since`, by the wall clock. While the
    /// directory database is unavailable, this is read from the local replica.
    pub async fn was_external_since(&self, domain: &DomainName, since: Timestamp) -> Result<bool> {
        // Most installations have no record, and their logins need no read.
        let read = async |source: ReadSource| {
            let options = RangeOptions { limit: Some(1), reverse: false, snapshot: true };
            let first = source.pairs(EXTERNAL_DOMAINS.all(), 1, options).await?;
            Ok(if first.is_empty() { CachedValue::Nothing } else { CachedValue::Present })
        };
        if matches!(self.lookup().find(CacheKey::AnyExternalDomain, read).await?, CachedValue::Nothing) {
            return Ok(false);
        }
        for name in [domain.as_str(), ALL_DOMAINS] {
            if let Some(value) = self.uncached_source().value(&EXTERNAL_DOMAINS.key(name)).await?
                && ExternalDomainRecord::decode(&value)?.ended.is_none_or(|ended| ended > since)
            {
                return Ok(true);
            }
        }
        Ok(false)
    }
}
