//! Lets all nodes know that the [rewrite](crate::lsm::rewrite) of one node's files is late (invariant I16).

use std::time::Duration;

use serde::{Deserialize, Serialize};
use sterna_storage_types::{Result, Timestamp, boxed};

use crate::database::Database;
use crate::record::Record;
use crate::table::presets;
use crate::tables;
use crate::transaction::Transaction;

/// Interval at which each node calls [`report`].
pub const REPORT_INTERVAL: Duration = Duration::from_secs(10 * 60);
/// Time after which a report ends, unless its node repeats it. That node may have been removed.
const REPORT_LIFETIME: Duration = Duration::from_secs(24 * 60 * 60);

tables! {
    /// The last report of a late rewrite.
    pub(crate) LATE_REWRITE: Report {
        key: [b"kDr"],
        database: Mail, stripe: Subspace, owner: Installation,
        backup: Dropped("a restored installation has other files"),
        migration: OnlyLive("the new installation has other files"),
        ..presets::INTERNAL
    }
}

/// The report of a node.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Report {
    node: u64,
    /// By the store clock.
    at: Timestamp,
}

impl Record for Report {
    const VERSION: u8 = 1;
}

/// Records whether a rewrite is late on this node, which is 0 for a single server.
#[boxed]
pub async fn report(database: &Database, node: u64, is_late: bool) -> Result<()> {
    let save = async |tx: &mut Transaction| {
        if is_late {
            let at = tx.now().await?;
            LATE_REWRITE.at().set(tx, &Report { node, at });
        } else if LATE_REWRITE.at().get(tx).await?.is_some_and(|last| last.node == node) {
            LATE_REWRITE.at().clear(tx);
        }
        Ok(())
    };
    database.run_idempotent(save).await
}

/// Returns one of the nodes whose rewrite is late.
#[boxed]
pub async fn late_node(database: &Database) -> Result<Option<u64>> {
    let last = LATE_REWRITE.at().get_snapshot(&mut database.begin()).await?;
    let now = database.clock().await?.now();
    Ok(last.filter(|last| now.since(last.at) < REPORT_LIFETIME).map(|last| last.node))
}
