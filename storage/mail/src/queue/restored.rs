//! Puts entries on hold in a database that was restored from an earlier state.

use bytes::Bytes;
use sterna_storage_kv::{Database, Transaction};
use sterna_storage_types::{Error, Result, boxed};

use super::entry::{self, EntryHeader};
use super::former::entry_ids;

/// Gets an entry's payload. To select the entry, returns the new payload, and whether the hold begins at once.
type HoldChoice<'a> = &'a (dyn Fn(&Bytes) -> Option<(Bytes, bool)> + Send + Sync);

/// Changes the entries that `choose` selects among those that are not held. Returns their number. A worker
/// that has claimed one loses its claim.
#[boxed]
pub async fn hold_restored(database: &Database, choose: HoldChoice<'_>) -> Result<u64> {
    let mut count = 0;
    let mut after = None;
    loop {
        let ids = entry_ids(database, after).await?;
        let Some(last) = ids.last() else { return Ok(count) };
        after = Some(*last);
        for id in ids {
            let hold = async |tx: &mut Transaction| {
                let before = entry::head(tx, id).await?;
                let stored = entry::payload(tx, id).await?;
                let Some((payload, held)) = choose(&stored).filter(|_| !before.held) else { return Ok(0) };
                let head = EntryHeader { held, claim: None, is_announced: false, ..before.clone() };
                head.replace(tx, id, Some(&before));
                entry::set_payload(tx, id, &payload, false).map(|()| 1_u64)
            };
            match database.run_idempotent(hold).await {
                // An entry without a readable header is never delivered.
                Err(Error::Corrupt(_)) => {}
                held => count += held?,
            }
        }
    }
}
