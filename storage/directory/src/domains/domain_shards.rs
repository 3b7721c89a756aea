//! Indexes the domains by shard, so that periodic work on domains reads only those of its node.

use bytes::Bytes;
use sterna_storage_kv::shards::{Shard, ShardSet};
use sterna_storage_kv::{DataFormat, KeyRange, Transaction};
use sterna_storage_types::{DomainId, Result, boxed};

use crate::keys;
use crate::store::{Directory, next_batch};

/// State of the index while it gets the new domains, but lacks older ones.
const BUILDING: &[u8] = b"b";
/// State of the index once it has all domains.
const COMPLETE: &[u8] = b"c";

/// Adds a new domain to the index, if its build has begun.
pub(crate) async fn add(tx: &mut Transaction, id: DomainId) -> Result<()> {
    if tx.get(&keys::domain_shards_state()).await?.is_some() {
        tx.set(keys::domain_in_shard(id), Bytes::new());
    }
    Ok(())
}

/// Returns one range of the index for each series of consecutive shards.
fn ranges(shards: ShardSet) -> Vec<KeyRange> {
    let shards: Vec<Shard> = shards.iter().collect();
    let series = shards.chunk_by(|one, next| next.0 - one.0 == 1);
    series.map(|series| keys::domains_in_shards(series[0], series[series.len() - 1])).collect()
}

#[boxed]
impl Directory {
    /// Returns the domains of these shards, or `None` while a node runs an earlier release. The first call builds
    /// the index.
    pub async fn domains_of_shards(&self, shards: ShardSet) -> Result<Option<Vec<DomainId>>> {
        let database = &self.shared.database;
        if !database.formats().includes(DataFormat::DOMAIN_SHARDS) {
            return Ok(None);
        }
        if database.begin().get_snapshot(&keys::domain_shards_state()).await?.as_deref() != Some(COMPLETE) {
            self.build_domain_shards().await?;
        }
        let mut domains = Vec::new();
        for mut rest in ranges(shards) {
            while let page = next_batch(&mut database.begin(), &mut rest).await?
                && !page.is_empty()
            {
                for (key, _) in &page {
                    domains.push(keys::read_domain_in_shard(key)?);
                }
            }
        }
        Ok(Some(domains))
    }

    /// Adds all domains to the index. Several nodes may do so at once.
    async fn build_domain_shards(&self) -> Result<()> {
        let database = &self.shared.database;
        self.set_domain_shards_state(BUILDING).await?;
        let mut rest = keys::all_domains();
        while let page = next_batch(&mut database.begin(), &mut rest).await?
            && !page.is_empty()
        {
            let records: Vec<Bytes> = page.into_iter().map(|(key, _)| key).collect();
            let index = async |tx: &mut Transaction| {
                // This read conflicts with the deletion of a domain.
                for (key, record) in records.iter().zip(tx.get_many(&records, false).await?) {
                    if record.is_some() {
                        tx.set(keys::domain_in_shard(keys::read_domain(key)?), Bytes::new());
                    }
                }
                Ok(())
            };
            database.run_idempotent(index).await?;
        }
        self.set_domain_shards_state(COMPLETE).await
    }

    async fn set_domain_shards_state(&self, state: &[u8]) -> Result<()> {
        let set = async |tx: &mut Transaction| {
            tx.set(keys::domain_shards_state(), state.to_vec());
            Ok(())
        };
        self.shared.database.run_idempotent(set).await
    }
}
