//! Arguments of `sterna region`.

use std::path::PathBuf;

use clap::Subcommand;
use sterna_storage_types::QueueId;

/// `sterna region`
#[derive(Debug, Subcommand)]
pub enum RegionCommand {
    /// Show the region of this node, and the mail that it holds for the primary region
    Status,
    /// Make this region the primary one after the old primary region is permanently lost. Run this on a
    /// standby, and stop its server first. Without --accept-loss the command only shows what data the standby
    /// has
    Promote {
        /// Continue with this node as the whole cluster. Data that the node has not copied yet is lost
        #[arg(long)]
        accept_loss: bool,
    },
    /// Rehearse the promotion of this standby without changing anything. Shows what would be lost now, how
    /// long a promotion would take, and what other mail servers would find. Fails if there are problems
    Drill {
        /// PEM file with a CA that is trusted in addition to the system's
        #[arg(long, value_name = "FILE")]
        authority: Option<PathBuf>,
    },
    /// After this region was promoted, add the mail that exists only in the former primary region. Can be run
    /// repeatedly
    Merge {
        /// Data folder of a stopped node of the former primary region, copied to this machine
        #[arg(value_name = "FOLDER")]
        data: PathBuf,
        /// Show what would be added, and add nothing
        #[arg(long)]
        dry_run: bool,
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
