//! Stores the revisions of the cluster's configuration. Their texts are encrypted, and have no meaning for this crate.

use std::sync::Arc;

use sterna_storage_kv::record::Record;
use sterna_storage_kv::{Database, RangeOptions, Transaction};
use sterna_storage_types::{ClusterKey, Error, Result, Secret, Timestamp, boxed};

use crate::caching::cache::CachedValue;
use crate::caching::source::ReadSource;
use crate::change_log;
use crate::model::{ConfigOrigin, ConfigRevision};
use crate::records::{CacheKey, ConfigRevisionRecord};
use crate::store::Directory;
use crate::tables::CONFIG_REVISIONS;

/// Number of revisions that are kept of the cluster's configuration.
///
/// Past the limit: the oldest revision is deleted, and `sterna config rollback` cannot return to it.
const CONFIG_REVISIONS_KEPT: u64 = 100;
/// Maximum size of all settings that the cluster stores, in octets of TOML: well below `VALUE_OCTETS`.
///
/// Past the limit: the admin API rejects the change: `413`.
const CONFIG_OCTETS: usize = 64 << 10;

#[boxed]
impl Directory {
    /// Returns the newest revision of the configuration. It may be stale while the database is unavailable. Fails
    /// with `Corrupt` if it has no text.
    pub async fn configuration(&self) -> Result<Arc<ConfigRevision>> {
        let read = async |source: ReadSource| {
            let newest = revisions_in(&source, self.shared.cluster_key.get(), None, 1)
                .await?
                .pop()
                .unwrap_or_default();
            // An error is not cached, and the key of a rotation may arrive later.
            if newest.text.is_none() {
                return Err(Error::Corrupt(format!("revision {} cannot be read", newest.number).into()));
            }
            Ok(CachedValue::Configuration(Arc::new(newest)))
        };
        match self.lookup().find(CacheKey::Configuration, read).await? {
            CachedValue::Configuration(newest) => Ok(newest),
            _ => Err(Error::Corrupt("the cluster's configuration".into())),
        }
    }

    /// Returns at most `limit` revisions with numbers below `before`, newest first. Bypasses the cache, and reads the
    /// local replica while the database is unavailable.
    pub async fn configuration_history(
        &self,
        before: Option<u64>,
        limit: usize,
    ) -> Result<Vec<ConfigRevision>> {
        revisions_in(&self.uncached_source(), self.shared.cluster_key.get(), before, limit).await
    }

    /// Stores `text` as the revision after `newest`, exactly once. Fails with `Changed` unless `newest` is the number of
    /// the newest revision.
    pub async fn store_configuration(
        &self,
        newest: u64,
        author: &str,
        origin: ConfigOrigin,
        text: &Secret<String>,
    ) -> Result<()> {
        check_configuration_size(text)?;
        let number = newest + 1;
        let key = self.shared.cluster_key.get().ok_or_else(no_key)?;
        let sealed = key.seal(&ConfigRevisionRecord::context(number), text.expose().as_bytes());
        let id = rand::random();
        let at = Timestamp::now();
        self.change(async |tx| {
            if newest_number(tx).await? != newest {
                return Err(Error::Changed("the configuration".into()));
            }
            let record =
                ConfigRevisionRecord { id, at, author: author.to_owned(), sealed: sealed.clone(), origin };
            CONFIG_REVISIONS.at(number).set(tx, &record);
            if number > CONFIG_REVISIONS_KEPT {
                CONFIG_REVISIONS.at(number - CONFIG_REVISIONS_KEPT).clear(tx);
            }
            change_log::append(tx, vec![CacheKey::Settings]).await
        })
        .await
    }
}

/// Returns all revisions in the database of a former primary region, newest first.
#[boxed]
pub async fn former_configuration_history(
    former: &Database,
    key: &ClusterKey,
) -> Result<Vec<ConfigRevision>> {
    revisions_in(&ReadSource::Database(former.clone()), Some(key), None, usize::MAX).await
}

fn no_key() -> Error {
    Error::Unavailable("no cluster key".into())
}

async fn revisions_in(
    source: &ReadSource,
    cluster_key: Option<&ClusterKey>,
    before: Option<u64>,
    limit: usize,
) -> Result<Vec<ConfigRevision>> {
    let mut revisions: Vec<ConfigRevision> = Vec::new();
    // One read of the replica is limited in size.
    while revisions.len() < limit {
        let end = revisions.last().map(|last| last.number).or(before).unwrap_or(u64::MAX);
        let left = limit - revisions.len();
        let options = RangeOptions { limit: Some(left), reverse: true, snapshot: true };
        let pairs = source.pairs(CONFIG_REVISIONS.prefix().before(end), left, options).await?;
        if pairs.is_empty() {
            break;
        }
        for (key, value) in &pairs {
            revisions.push(open_revision(
                cluster_key.ok_or_else(no_key)?,
                CONFIG_REVISIONS.parse(key)?,
                value,
            ));
        }
    }
    Ok(revisions)
}

fn open_revision(key: &ClusterKey, number: u64, value: &[u8]) -> ConfigRevision {
    let Ok(ConfigRevisionRecord { id, at, author, sealed, origin }) = ConfigRevisionRecord::decode(value)
    else {
        return ConfigRevision { number, text: None, ..ConfigRevision::default() };
    };
    let opened = key.open(&ConfigRevisionRecord::context(number), &sealed);
    let text = opened.and_then(|octets| str::from_utf8(octets.expose()).ok().map(str::to_owned));
    ConfigRevision { number, id, at, author, origin, text: text.map(Secret::new) }
}

/// Fails with `TooLarge` if a revision cannot have this text.
pub fn check_configuration_size(text: &Secret<String>) -> Result<()> {
    let most = CONFIG_OCTETS;
    match text.expose().len() <= most {
        true => Ok(()),
        false => Err(Error::TooLarge(format!("the cluster's settings have at most {most} octets").into())),
    }
}

/// Returns 0 if there is no revision. The read conflicts with the write of a later one.
async fn newest_number(tx: &mut Transaction) -> Result<u64> {
    let options = RangeOptions { limit: Some(1), reverse: true, snapshot: false };
    let newest = tx.range(CONFIG_REVISIONS.all(), options).next().await?;
    newest.map_or(Ok(0), |(key, _)| CONFIG_REVISIONS.parse(&key))
}
