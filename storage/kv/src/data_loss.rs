//! Counts data losses. After a loss, the store may have no record of ids that were already assigned, so each
//! id allocator skips ahead for each before it assigns an id (`docs/develop/decisions.md#skipped-ids`). Each allocator
//! decides which of its ids to skip, and how many.

use serde::{Deserialize, Serialize};
use sterna_storage_types::{Result, boxed};

use super::bookmark::BOOKMARK;
use super::database::Database;
use super::engine::Mutation;
use super::record::Record;
use super::transaction::Transaction;
use crate::table::{Counter, presets};
use crate::{key_part, tables};

tables! {
    /// The number of data losses.
    pub(crate) DATA_LOSSES: Counter {
        key: [b"l"],
        database: Each, stripe: Subspace, owner: Installation,
        ..presets::INTERNAL
    }
    /// The losses that an allocator has handled, and its progress with the current one.
    pub(crate) SKIP_PROGRESS: SkipProgress {
        key: [b"l", allocator: IdAllocator],
        database: Each, stripe: Subspace, owner: Installation,
        ..presets::INTERNAL
    }
}

/// An allocator of ids.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub enum IdAllocator {
    /// Mail store: UIDs, MODSEQs, UIDVALIDITY, mailbox ids.
    Mail = b'm',
    /// Directory: ids of domains and accounts.
    Directory = b'd',
    /// Cluster: node ids.
    Cluster = b'n',
}

key_part!(IdAllocator { Mail, Directory, Cluster });

/// Returns the mutation that records a data loss.
pub fn data_loss_mutation() -> Mutation {
    Mutation::Add(DATA_LOSSES.key(), 1)
}

/// Records that the latest acknowledged commits may be lost, for example after restoring a backup. No other
/// process may have the database open.
#[boxed]
pub async fn record_data_loss(database: &Database) -> Result<()> {
    record_data_losses(database, 1).await
}

/// Like [`record_data_loss`], for restored data that also lacks the record of earlier losses.
#[boxed]
pub async fn record_data_losses(database: &Database, losses: u16) -> Result<()> {
    let note = async |tx: &mut Transaction| {
        DATA_LOSSES.at().add(tx, losses.into());
        // A database that FoundationDB's tools have restored may have other versions.
        BOOKMARK.at().clear(tx);
        Ok(())
    };
    database.run_idempotent(note).await
}

/// Progress of one allocator.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct SkipProgress {
    // Sequence number of the last loss that the allocator has started to handle. If `next` is set, the
    // allocator has not finished handling that loss.
    pub(super) losses: u64,
    next: Option<Vec<u8>>,
    // Number of losses that the unfinished work covers. Sterna 1.0 stores none, and covers one.
    #[serde(default)]
    skips: u16,
}

impl Record for SkipProgress {
    const VERSION: u8 = 1;
}

/// The work that an allocator still has to do after a data loss. It may take several transactions.
#[derive(Debug)]
pub struct PendingSkip {
    allocator: IdAllocator,
    losses: u64,
    /// How many times to skip: once for each loss, since ids may have been assigned after each of them.
    pub skips: u16,
    /// Where to continue; empty at the beginning.
    pub next: Vec<u8>,
}

/// Returns the number of data losses.
#[boxed]
pub async fn count(tx: &mut Transaction) -> Result<u64> {
    Ok(DATA_LOSSES.at().get(tx).await?.unwrap_or_default().0)
}

#[boxed]
impl PendingSkip {
    /// Returns the allocator's pending work, or `None` if it has handled all losses.
    pub async fn of(tx: &mut Transaction, who: IdAllocator) -> Result<Option<Self>> {
        let losses = count(tx).await?;
        if losses == 0 {
            return Ok(None);
        }
        let passed = SKIP_PROGRESS.at(who).get(tx).await?.unwrap_or_default();
        let unfinished = if passed.next.is_some() { passed.skips.max(1) } else { 0 };
        let new = u16::try_from(losses.saturating_sub(passed.losses)).unwrap_or(u16::MAX);
        let skips = new.saturating_add(unfinished).max(1);
        let next = match passed {
            SkipProgress { losses: known, next: None, .. } if known == losses => return Ok(None),
            SkipProgress { losses: known, next: Some(next), .. } if known == losses => next,
            _ => Vec::new(),
        };
        Ok(Some(Self { allocator: who, losses, skips, next }))
    }

    /// Returns the number of the loss that is being handled. Losses are counted from 1.
    pub fn loss(&self) -> u64 {
        self.losses
    }

    /// Saves the progress, in the same transaction as the work. `next` is where to continue, or `None` if the
    /// work is finished.
    pub fn save_progress(self, tx: &mut Transaction, next: Option<Vec<u8>>) {
        SKIP_PROGRESS
            .at(self.allocator)
            .set(tx, &SkipProgress { losses: self.losses, next, skips: self.skips });
    }
}

/// Checks for fuzzing.
#[cfg(any(test, fuzzing, feature = "testing"))]
pub const CHECKS: &[crate::fuzzing::Check] = &[crate::fuzzing::record::<SkipProgress>];

#[cfg(test)]
mod tests {
    use super::*;
    use crate::MemoryEngine;

    async fn next(database: &Database, who: IdAllocator) -> Option<Vec<u8>> {
        let pending = database.run(async |tx| PendingSkip::of(tx, who).await).await;
        pending.expect("reads").map(|pending| pending.next)
    }

    async fn goes_on(database: &Database, who: IdAllocator, next: Option<&[u8]>) {
        let go_on = async |tx: &mut Transaction| {
            let pending = PendingSkip::of(tx, who).await?.expect("a skip is pending");
            pending.save_progress(tx, next.map(<[u8]>::to_vec));
            Ok(())
        };
        database.run(go_on).await.expect("commits");
    }

    #[tokio::test]
    async fn loss_recovery_resumes_per_component() {
        let database = Database::new(MemoryEngine::new());
        assert_eq!(next(&database, IdAllocator::Mail).await, None);
        record_data_loss(&database).await.expect("commits");
        assert_eq!(next(&database, IdAllocator::Mail).await.as_deref(), Some(&b""[..]));
        goes_on(&database, IdAllocator::Mail, Some(b"half")).await;
        assert_eq!(next(&database, IdAllocator::Mail).await.as_deref(), Some(&b"half"[..]));
        assert_eq!(next(&database, IdAllocator::Directory).await.as_deref(), Some(&b""[..]));
        record_data_loss(&database).await.expect("commits");
        assert_eq!(
            next(&database, IdAllocator::Mail).await.as_deref(),
            Some(&b""[..]),
            "the next loss starts from the beginning"
        );
        goes_on(&database, IdAllocator::Mail, None).await;
        assert_eq!(next(&database, IdAllocator::Mail).await, None);
        assert!(next(&database, IdAllocator::Cluster).await.is_some());
    }
}
