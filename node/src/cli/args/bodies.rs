//! Arguments of `sterna bodies`.

use std::path::PathBuf;

use clap::Subcommand;

/// `sterna bodies`
#[derive(Debug, Subcommand)]
pub enum BodiesCommand {
    /// Show where bodies are stored, how many wait to be packed, and the requests sent to the bucket
    Status,
    /// Check that the body of every message exists
    Verify {
        /// Also read and decrypt each body and check its length
        #[arg(long)]
        read: bool,
    },
    /// Recover mail after all metadata was lost: write all mail in the bucket into Maildirs, one for each
    /// account
    Recover {
        /// Folder for the Maildirs
        folder: PathBuf,
        /// Copy of cluster.key. Default: the file in the data folder
        #[arg(long, value_name = "FILE")]
        cluster_key: Option<PathBuf>,
    },
}
