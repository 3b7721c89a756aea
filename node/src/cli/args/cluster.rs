//! Arguments of `sterna cluster`.

use std::str::FromStr;

use clap::Subcommand;
use sterna_storage_raft::cluster::{Fingerprint, JoinSecret, NodeAddress};

/// Source of a join token.
#[derive(Debug, Clone)]
pub enum TokenSource {
    /// Given as an argument.
    Argument(JoinSecret),
    /// Read from one line of standard input.
    Stdin,
}

impl FromStr for TokenSource {
    type Err = sterna_storage_types::Error;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        if text == "-" { Ok(Self::Stdin) } else { text.parse().map(Self::Argument) }
    }
}

/// `sterna cluster`
#[derive(Debug, Subcommand)]
pub enum ClusterCommand {
    /// Create a cluster with this machine as its first node. Run this before the server's first start
    Init,
    /// Create a join token, and print the command with which new nodes join
    Token {
        /// Number of nodes that can join with the token
        #[arg(long, default_value_t = 1, value_name = "NODES")]
        uses: u32,
        /// Validity of the token in hours
        #[arg(long, default_value_t = 24)]
        hours: u32,
        /// Revoke all valid tokens instead of creating one
        #[arg(long, conflicts_with_all = ["uses", "hours"])]
        withdraw: bool,
    },
    /// Join a cluster. Run this before the server's first start
    Join {
        /// Address of any node of the cluster
        #[arg(value_name = "HOST:PORT")]
        node: NodeAddress,
        /// Token printed by `sterna cluster token`. `-` reads the token from standard input, which is safer
        /// because every local user can see a command's arguments
        token: TokenSource,
        /// Hash of the cluster's CA key, printed with the token
        #[arg(value_name = "CA-HASH")]
        authority: Fingerprint,
    },
    /// Show the nodes, the voters and the leaders
    Status,
    /// Print the key that decrypts all mail, to keep a copy outside the cluster
    Key {
        /// What to do instead
        #[command(subcommand)]
        command: Option<KeyCommand>,
    },
    /// Make a node a voter, which stores all metadata
    Add {
        /// Node number
        node: u64,
        /// Make the node a learner of the directory instead. A learner does not vote, but it can check
        /// recipients and logins without a quorum
        #[arg(long)]
        copy: bool,
    },
    /// Remove a node permanently; its number is not used again
    Remove {
        /// Node number
        node: u64,
    },
    /// Transfer leadership to a node
    Transfer {
        /// Node number
        node: u64,
    },
    /// Continue with this node alone after a majority of the voters is permanently lost. Stop the server
    /// first. Without --accept-loss the command only shows what data this node has
    Recover {
        /// Make this node the whole cluster. Data that existed only on the lost nodes is lost
        #[arg(long)]
        accept_loss: bool,
    },
}

/// `sterna cluster key`
#[derive(Debug, Subcommand)]
pub enum KeyCommand {
    /// Replace the key while the servers run, so that the old key opens no new mail. Afterwards, keep a copy of
    /// the new key. Works on a single server too
    Rotate,
}
