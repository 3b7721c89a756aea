//! Compacts the tree in the background.

use std::sync::Arc;
use std::time::{Duration, Instant};

use lsm_tree::AbstractTree;
use sterna_storage_types::{Backoff, Result};

use super::commit_queue::{CommitQueue, Maintenance};
use super::store::LsmStore;
use super::worker_signal::{TICK, WorkerSignal};

/// Maximum backoff after a failed compaction.
const BACKOFF_MAX: Duration = Duration::from_secs(30);
/// Maximum compaction steps between two checks for shutdown.
const COMPACTION_STEPS: usize = 64;
/// Target size of tables below level 0, in octets.
const TABLE_OCTETS: u64 = 32 * 1024 * 1024;

/// Compacts when woken and periodically, until shutdown. Retries failures with backoff, because each attempt
/// writes a lot of data.
pub(crate) fn compact<E>(store: &LsmStore, inbox: &CommitQueue<E>, signal: &WorkerSignal) {
    let strategy = Arc::new(lsm_tree::compaction::Leveled::default().with_table_target_size(TABLE_OCTETS));
    let mut next = Instant::now();
    let mut backoff = Backoff::new(TICK, BACKOFF_MAX);
    while signal.wait(|rung| &mut rung.compact) {
        if Instant::now() < next {
            continue;
        }
        let outcome = compact_some(store, &strategy);
        match &outcome {
            Ok(()) => backoff.reset(),
            Err(error) => {
                tracing::warn!(%error, "compaction failed, retrying");
                next = Instant::now() + backoff.next_delay();
            }
        }
        inbox.set_maintenance_error(Maintenance::Compaction, outcome.err());
    }
}

fn compact_some(store: &LsmStore, strategy: &Arc<lsm_tree::compaction::Leveled>) -> Result<()> {
    for _ in 0..COMPACTION_STEPS {
        let before = store.tree.current_version().id();
        let tables = store.table_files()?;
        store.reset_seqno();
        if let Err(error) = store.tree.compact(strategy.clone(), store.watermark()) {
            let error = store.maintenance_failed(error);
            store.remove_orphan_tables(&tables)?;
            return Err(error);
        }
        if store.tree.current_version().id() == before {
            break;
        }
    }
    Ok(())
}
