//! Arguments of `sterna region`.

use std::path::PathBuf;

use clap::Subcommand;
use sterna_storage_raft::cluster::{Fingerprint, NodeAddress};
use sterna_storage_types::QueueId;

use super::cluster::TokenSource;

/// `sterna region`
#[derive(Debug, Subcommand)]
pub enum RegionCommand {
    /// Show the region of this node, and the mail that it holds for the primary region
    Status,
    /// Make the standby region the primary one while both work, and the primary region the standby. Loses nothing.
    /// All servers restart by themselves
    Switch {
        /// The region that is to be the primary one. Default: the one with standbys
        region: Option<String>,
    },
    /// Make this region the primary one after the old primary region is lost. Run this on a standby. If its server
    /// runs, all nodes of the region continue; if it is stopped, only this one. Without --accept-loss the command
    /// only shows what data the standby has
    Promote {
        /// Continue without the old primary region. Data that the standby has not copied yet is lost
        #[arg(long)]
        accept_loss: bool,
    },
    /// Join a stopped node of the former primary region to the promoted region. Once started, the node adds the mail
    /// that only it has, and is a standby. The arguments are those that `sterna cluster token` prints
    Rejoin {
        /// Address of a node of the promoted region
        #[arg(value_name = "HOST:PORT")]
        node: NodeAddress,
        /// Join token. `-` reads it from standard input
        token: TokenSource,
        /// Hash of the cluster's CA key
        #[arg(value_name = "CA-HASH")]
        authority: Fingerprint,
    },
    /// Rehearse the promotion of this standby without changing anything. Shows what would be lost now, how
    /// long a promotion would take, and what other mail servers would find. Fails if there are problems
    Drill {
        /// PEM file with a CA that is trusted in addition to the system's
        #[arg(long, value_name = "FILE")]
        authority: Option<PathBuf>,
    },
    /// After this region was promoted, add the mail and the revocations that exist only in the former primary
    /// region. Can be run repeatedly
    Merge {
        /// Data folder of a stopped node of the former primary region, copied to this machine
        #[arg(value_name = "FOLDER")]
        data: PathBuf,
        /// Show what would be added, and add nothing
        #[arg(long)]
        dry_run: bool,
    },
    /// Show the unfinished merges of nodes that have returned, and what they leave unmerged
    Merges,
    /// Confirm the report of a merge, so that its nodes delete their former state
    Confirm {
        /// Id of the report, from `sterna region merges`
        report: String,
        /// Also if the report names mail, which is then lost
        #[arg(long)]
        accept_loss: bool,
    },
    /// List the messages that this node holds for the primary region, oldest first
    Held,
    /// Retry the handover of a message that the primary region has refused
    Retry {
        /// Queue id
        id: QueueId,
    },
    /// Delete a held message without delivery and without a bounce to its sender
    Cancel {
        /// Queue id
        id: QueueId,
    },
}
