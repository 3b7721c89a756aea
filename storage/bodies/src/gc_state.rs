//! Totals of a garbage collection run, and what is kept from one run to the next.

use std::collections::HashMap;

use sterna_storage_kv::{Database, data_loss};
use sterna_storage_types::Result;
use tokio::time::Instant;

use super::records::object_name::ObjectName;
use super::records::sweep_state::OrphanSearch;
use super::records::tables::ORPHAN_SEARCH;

/// Totals of a garbage collection run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct GcTotals {
    /// Bodies deleted because they had no reference left.
    pub bodies: u64,
    /// Segments repacked because they had garbage.
    pub rewritten: u64,
    /// Segments without live bodies, to be deleted after the deletion delay.
    pub pending_deletion: u64,
    /// Objects deleted.
    pub objects: u64,
    /// Uploads abandoned because they had expired.
    pub abandoned: u64,
}

/// State kept from one run to the next. If it is lost in a restart, some work is repeated.
#[derive(Default)]
pub(crate) struct GcState {
    // When deletion of each abandoned object was last requested, on the monotonic clock.
    pub(super) tidied: HashMap<ObjectName, Instant>,
    /// The octets that the sweep has repacked, less what the rate has allowed since.
    pub(super) swept_octets: u64,
    /// When the size of all segments was estimated, and the estimate.
    pub(super) stored_octets: Option<(Instant, u64)>,
    /// Since when the segments are not checked, because mail is being repacked by account.
    pub(super) postponed_since: Option<Instant>,
}

/// Returns the number of data losses, and the result of the last search for orphans.
pub(crate) async fn last_search(db: &Database) -> Result<(u64, OrphanSearch)> {
    let mut tx = db.begin();
    let losses = data_loss::count(&mut tx).await?;
    Ok((losses, ORPHAN_SEARCH.at().get_snapshot(&mut tx).await?.unwrap_or_default()))
}

/// Returns whether orphans are listed, or the search after the last loss has not ended.
pub(crate) async fn may_have_orphans(db: &Database) -> Result<bool> {
    let (losses, search) = last_search(db).await?;
    Ok(search.losses != losses || search.due.is_some())
}
