//! `sterna cluster`: `init`, `join` and `recover` change the data folder of this machine, and `key` reads
//! from it. The other subcommands use the admin API.

use std::str::FromStr;

use anyhow::Context;
use clap::Subcommand;
use serde_json::json;
use sterna_node_api::client::{Refusal, requests};
use sterna_node_api::{GroupView, NewTokenView, NodeView};
use sterna_node_cluster::NodeCertificate;
use sterna_node_cluster::join::bootstrap;
use sterna_node_cluster::join::client::{self, JoinOptions};
use sterna_node_cluster::pki::certificate::public_key_fingerprint;
use sterna_node_config::{Config, cluster_key};
use sterna_storage_raft::cluster::{Fingerprint, JoinSecret, NodeAddress};
use sterna_storage_types::Timestamp;

use crate::cli::api_commands::ApiCommands;
use crate::cli::consent::Consent;
use crate::cli::output::{Column, Output, columns, shown};
use crate::cli::password;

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
    /// Print the recovery code: the key that decrypts all mail, to keep a copy outside the cluster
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
        /// Confirmation.
        #[command(flatten)]
        consent: Consent,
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

const NODE_COLUMNS: &[Column<NodeView>] = columns![
    "NODE": id,
    "ADDRESS": address,
    "REGION": region,
    "STATE": state,
    "REACHABLE": answers,
    "CERTIFICATE EXPIRES": certified_until,
    "ERROR": trouble,
];

const GROUP_COLUMNS: &[Column<GroupView>] = columns![
    "GROUP": name,
    "LOCAL ROLE": role,
    "LEADER": leader,
    "VOTERS": voters,
    "LEARNERS": learners,
    "ERROR": trouble,
];

/// `sterna cluster init`
pub(in crate::cli) fn init(config: &Config, output: &Output) -> anyhow::Result<()> {
    let made = bootstrap::init(&config.server.data, own_address(config)?, Timestamp::now())?;
    print_result(
        output,
        &made,
        "The cluster is created. Start the server on this machine, then run `sterna cluster token` to add other nodes.",
    )
}

/// `sterna cluster join`
pub(in crate::cli) async fn join(
    config: &Config,
    at: &NodeAddress,
    token: &TokenSource,
    authority: Fingerprint,
    output: &Output,
) -> anyhow::Result<()> {
    let token = match token {
        TokenSource::Argument(token) => token.clone(),
        TokenSource::Stdin => password::line("token", std::io::stdin().lock())?.expose().trim().parse()?,
    };
    let joining = JoinOptions { at, token: &token, authority, address: own_address(config)? };
    let joined = client::join(&config.server.data, &joining).await?;
    print_result(output, &joined, "This node has joined. Start the server on this machine.")
}

/// `sterna cluster key`
pub(in crate::cli) fn key(config: &Config, output: &Output) -> anyhow::Result<()> {
    let path = config.server.data.join("cluster.key");
    let key = cluster_key::load(&path).with_context(|| format!("reading {}", path.display()))?;
    let text = cluster_key::encode(&key);
    output.document(&json!({ "key": text.as_str(), "fingerprint": key.fingerprint() }))?;
    output.say(text.as_str())?;
    output.warn(
        "This is the recovery code, the content of cluster.key. Keep it secret, and store a copy elsewhere: without \
         it, no message in the bucket or folder can be read. Then confirm that:",
    )?;
    Ok(output.warn(format!("  sterna config set backup.saved_key {}", key.fingerprint()))?)
}

fn own_address(config: &Config) -> anyhow::Result<&NodeAddress> {
    config
        .cluster
        .address
        .as_ref()
        .context("cluster.address is not set: set it to the address at which other nodes reach this one")
}

fn print_result(output: &Output, credentials: &NodeCertificate, next: &str) -> anyhow::Result<()> {
    let identity = credentials.facts.identity;
    let authority = public_key_fingerprint(&credentials.authority)?;
    let value = json!({
        "cluster": identity.cluster.to_string(),
        "node": identity.node.0,
        "authority": authority.to_string(),
    });
    output.say(format!("Cluster {}, node {}. {next}", identity.cluster, identity.node))?;
    Ok(output.document(&value)?)
}

impl ApiCommands {
    pub(in crate::cli) async fn cluster(&self, command: ClusterCommand) -> anyhow::Result<()> {
        match command {
            ClusterCommand::Token { withdraw: true, .. } => {
                let result = self.client.send(&requests::revoke_join_tokens()).await?;
                self.changed(&format!("Tokens revoked: {}.", result.tokens), &result)
            }
            ClusterCommand::Token { uses, hours, withdraw: false } => self.token(uses, hours).await,
            ClusterCommand::Key { command: Some(KeyCommand::Rotate) } => self.rotate_key().await,
            ClusterCommand::Status => self.status().await,
            ClusterCommand::Add { node, copy } => {
                let (request, told) = match copy {
                    true => (requests::add_learner(node), "is a learner of the directory now."),
                    false => (requests::add_voter(node), "is a voter now."),
                };
                self.change(&request, &format!("Node {node} {told}")).await
            }
            ClusterCommand::Remove { node, consent } => {
                consent.require(&format!("node {node} from the cluster"))?;
                self.change(&requests::remove_node(node), &format!("Node {node} is removed.")).await
            }
            ClusterCommand::Transfer { node } => {
                self.change(&requests::transfer_leadership(node), &format!("Node {node} is the leader now."))
                    .await
            }
            // These subcommands run without a server; see `cli::run`.
            ClusterCommand::Init
            | ClusterCommand::Join { .. }
            | ClusterCommand::Key { command: None }
            | ClusterCommand::Recover { .. } => Ok(()),
        }
    }

    async fn token(&self, uses: u32, hours: u32) -> anyhow::Result<()> {
        let new = NewTokenView { uses, lifetime_seconds: u64::from(hours) * 3600 };
        let made = self.client.send(&requests::create_join_token(&new)).await?;
        self.changed(
            &format!("sterna cluster join {} {} {}", made.address, made.token, made.authority),
            &made,
        )
    }

    async fn status(&self) -> anyhow::Result<()> {
        let status = self.client.send(&requests::cluster()).await?;
        if self.output.json {
            return Ok(self.output.value(&status)?);
        }
        self.output.say(format!("cluster {}, as seen by node {}", status.id, status.node))?;
        self.output.say("")?;
        self.output.table(&status.nodes, NODE_COLUMNS)?;
        self.output.say("")?;
        match &status.groups[..] {
            [] => self.output.say("The metadata is in FoundationDB.")?,
            groups => self.output.table(groups, GROUP_COLUMNS)?,
        }
        match status.warning {
            Some(warning) => Ok(self.output.say(format!("\nWarning: {warning}"))?),
            None => Ok(()),
        }
    }
}

const COPIES: &str = "\
Store a new copy of the key now: `sterna cluster key` prints it. Your old copy opens neither new mail nor new \
backups. \
Backups from before the rotation stay readable with the old key, and with the new one. Whoever has the old key \
can still read those backups, and the mail that was stored before the rotation.";

const INTERRUPTED: &str = "\
The rotation is not finished, and all mail stays readable. Repeat the command. The key may have changed already: \
compare `sterna cluster key` with your copy.";

impl ApiCommands {
    async fn rotate_key(&self) -> anyhow::Result<()> {
        let rotated = self.follow(&requests::rotate_cluster_key(), "keys").await;
        if rotated.as_ref().is_err_and(|error| !Refusal::is(error, "invalid")) {
            self.output.warn(INTERRUPTED)?;
        }
        let rotated = rotated?;
        self.output.document(&rotated)?;
        self.output.say(format!(
            "The cluster key is rotated. Domains with a new key: {}. Other secrets encrypted again: {}.",
            rotated.domains, rotated.secrets
        ))?;
        if !rotated.pending_nodes.is_empty() {
            self.output.say(format!(
                "Nodes that get the new key when they return: {}. If the disk of one was stolen, remove \
                     that node and rotate again.",
                shown(&rotated.pending_nodes)
            ))?;
        }
        Ok(self.output.warn(COPIES)?)
    }
}
