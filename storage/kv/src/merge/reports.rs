//! The unfinished merges of the nodes that have returned, and their reports. They are in the database, so that
//! every node shows them, and one confirmation serves all nodes with the same report.

use serde::{Deserialize, Serialize};
use sterna_storage_types::{Result, boxed};

use super::unmerged::Unmerged;
use crate::record::Record;
use crate::table::{Text, presets};
use crate::{Database, RangeOptions, tables};

tables! {
    /// The unfinished merge of a former node.
    pub(crate) UNFINISHED_MERGES: UnfinishedMerge {
        key: [b"cMu", former_node: u64],
        database: Config, stripe: Subspace, owner: Installation,
        ..presets::OF_NODES
    }
    /// The lines of its report.
    pub(crate) REPORT_LINES: Lines {
        key: [b"cMl", former_node: u64, number: u32],
        database: Config, stripe: Subspace, owner: Installation,
        ..presets::OF_NODES
    }
    /// The reports that the operator has confirmed.
    pub(crate) CONFIRMED_REPORTS: () {
        key: [b"cMc", report: Text],
        database: Config, stripe: Subspace, owner: Installation,
        ..presets::OF_NODES
    }
}

/// Lines in one value. Each has at most two addresses and a name.
const LINES_PER_VALUE: usize = 25;

/// The merge of a former node's state, until that state is deleted.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnfinishedMerge {
    /// The node that has the state.
    pub node: u64,
    /// The number that this node had in the former primary region.
    pub former_node: u64,
    /// Id of the report; `None` until all that can be merged is merged.
    pub report: Option<String>,
    /// Whether the report names mail.
    pub loses_mail: bool,
    /// Why the last attempt has failed.
    pub problem: Option<String>,
}

impl Record for UnfinishedMerge {
    const VERSION: u8 = 1;
}

#[derive(Serialize, Deserialize)]
pub(crate) struct Lines {
    lines: Vec<Unmerged>,
}

impl Record for Lines {
    const VERSION: u8 = 1;
}

/// The unfinished merges of a cluster.
#[derive(Clone)]
pub struct MergeReports(Database);

#[boxed]
impl MergeReports {
    /// Creates the store in the directory's database.
    pub fn new(config: Database) -> Self {
        Self(config)
    }

    /// Returns the id of a report. Nodes of the same former region get the same id for the same lines.
    pub fn id(epoch: u64, lines: &[Unmerged]) -> String {
        let mut hasher = blake3::Hasher::new();
        hasher.update(&epoch.to_be_bytes()).update(&Lines { lines: lines.to_vec() }.encode());
        hasher.finalize().to_hex()[..12].to_owned()
    }

    /// Stores a merge with the lines of its report, which must fit into a transaction.
    pub async fn publish(&self, merge: &UnfinishedMerge, lines: &[Unmerged]) -> Result<()> {
        let values: Vec<_> =
            lines.chunks(LINES_PER_VALUE).map(|lines| Lines { lines: lines.to_vec() }).collect();
        let write = self.0.run_idempotent(async |tx| {
            UNFINISHED_MERGES.at(merge.former_node).set(tx, merge);
            tx.clear_range(REPORT_LINES.of(merge.former_node).range());
            for (number, value) in (0..).zip(&values) {
                REPORT_LINES.at(merge.former_node, number).set(tx, value);
            }
            Ok(())
        });
        write.await
    }

    /// Deletes a merge that has finished.
    pub async fn withdraw(&self, former_node: u64) -> Result<()> {
        let delete = self.0.run_idempotent(async |tx| {
            UNFINISHED_MERGES.at(former_node).clear(tx);
            tx.clear_range(REPORT_LINES.of(former_node).range());
            Ok(())
        });
        delete.await
    }

    /// Lists the merges, including those of nodes that have left the cluster since.
    pub async fn list(&self) -> Result<Vec<UnfinishedMerge>> {
        let pairs = self.0.begin().range(UNFINISHED_MERGES.all(), RangeOptions::SNAPSHOT).collect().await?;
        UNFINISHED_MERGES.values(&pairs)
    }

    /// Returns the lines of a merge's report.
    pub async fn lines(&self, former_node: u64) -> Result<Vec<Unmerged>> {
        let pairs = self
            .0
            .begin()
            .range(REPORT_LINES.of(former_node).range(), RangeOptions::SNAPSHOT)
            .collect()
            .await?;
        Ok(REPORT_LINES.values(&pairs)?.into_iter().flat_map(|value| value.lines).collect())
    }

    /// Records that the operator has seen a report.
    pub async fn confirm(&self, report: &str) -> Result<()> {
        let write = self.0.run_idempotent(async |tx| {
            CONFIRMED_REPORTS.at(report).set(tx, &());
            Ok(())
        });
        write.await
    }

    /// Returns whether the operator has seen a report.
    pub async fn is_confirmed(&self, report: &str) -> Result<bool> {
        CONFIRMED_REPORTS.at(report).exists(&mut self.0.begin()).await
    }
}
