//! `[repack]`: the moving of older mail into objects of its account.

use serde::Deserialize;
use sterna_storage_bodies::BodyStoreConfig;

/// `[repack]`
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct RepackSection {
    /// Whether passes start by themselves. `None` means yes in a bucket, and no in a folder, which gains little.
    pub automatic: Option<bool>,
    /// The age from which those passes repack mail, and the time between two of them.
    pub age_seconds: u64,
    /// Maximum rate at which this node reads. The same rate limits the rewriting of segments with deleted mail.
    pub octets_per_second: u64,
    /// Maximum size of the mail that all nodes repack within `bodies.grace_seconds`. It is in the bucket twice.
    ///
    /// Past the limit: repacking waits until earlier copies are older than `bodies.grace_seconds`.
    pub extra_octets: u64,
}

impl Default for RepackSection {
    fn default() -> Self {
        Self {
            automatic: None,
            age_seconds: 7 * 24 * 60 * 60,
            octets_per_second: BodyStoreConfig::default().sweep_octets_per_second,
            extra_octets: BodyStoreConfig::default().max_repacked_octets,
        }
    }
}
