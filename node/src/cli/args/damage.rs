//! Arguments of `sterna damage`.

use clap::Subcommand;

/// `sterna damage`
#[derive(Debug, Subcommand)]
pub enum DamageCommand {
    /// List damaged files and objects with their messages, and show when each scrub was last complete
    List,
    /// Accept damage that cannot be repaired, so that it causes no alert
    Accept {
        /// Ids of the findings, from `sterna damage list`
        #[arg(value_name = "ID", required_unless_present = "all")]
        ids: Vec<String>,
        /// Accept all present findings
        #[arg(long, conflicts_with = "ids")]
        all: bool,
    },
    /// Make accepted findings count again
    Reopen {
        /// Ids of the findings, from `sterna damage list`
        #[arg(value_name = "ID", required = true)]
        ids: Vec<String>,
    },
    /// Start a scrub of the metadata and of all bodies in the background. Reading a bucket may cost money
    Scrub {
        /// End the running scrub of the bodies instead
        #[arg(long)]
        stop: bool,
        /// Scrub only the metadata, and compare its replicas
        #[arg(long, conflicts_with = "stop")]
        metadata: bool,
    },
}
