//! `sterna cluster`: `init`, `join` and `recover` change the data folder of this machine, and `key` reads
//! from it. The other subcommands use the admin API.

use anyhow::Context;
use hyper::Method;
use serde_json::{Value, json};
use sterna_node_api::NewTokenView;
use sterna_node_cluster::NodeCertificate;
use sterna_node_cluster::join::bootstrap;
use sterna_node_cluster::join::client::{self, JoinOptions};
use sterna_node_cluster::pki::certificate::public_key_fingerprint;
use sterna_node_config::{Config, cluster_key};
use sterna_storage_raft::cluster::{Fingerprint, NodeAddress};
use sterna_storage_types::Timestamp;

use crate::cli::api_commands::ApiCommands;
use crate::cli::args::{ClusterCommand, TokenSource};
use crate::cli::output::{Column, Output, cell};
use crate::cli::password;

const NODE_COLUMNS: &[Column] = &[
    ("NODE", |item| cell(item, "id")),
    ("ADDRESS", |item| cell(item, "address")),
    ("REGION", |item| cell(item, "region")),
    ("STATE", |item| cell(item, "state")),
    ("REACHABLE", |item| cell(item, "answers")),
    ("CERTIFICATE EXPIRES", |item| cell(item, "certified_until")),
];

const GROUP_COLUMNS: &[Column] = &[
    ("GROUP", |item| cell(item, "name")),
    ("LOCAL ROLE", |item| cell(item, "role")),
    ("LEADER", |item| cell(item, "leader")),
    ("VOTERS", |item| cell(item, "voters")),
    ("LEARNERS", |item| cell(item, "learners")),
    ("ERROR", |item| cell(item, "trouble")),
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
    if output.json {
        output.value(&json!({ "key": text.as_str() }))?;
    } else {
        output.say(text.as_str())?;
    }
    Ok(output.warn(
        "This is the content of cluster.key. Keep it secret, and store a copy elsewhere: without it, no \
         message in the bucket or folder can be read.",
    )?)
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
    if output.json { Ok(output.value(&value)?) } else { Ok(()) }
}

impl ApiCommands {
    pub(in crate::cli) async fn cluster(&self, command: ClusterCommand) -> anyhow::Result<()> {
        match command {
            ClusterCommand::Token { withdraw: true, .. } => {
                let result = self.client.delete("/cluster/tokens").await?;
                self.changed(&format!("Tokens revoked: {}.", cell(&result, "tokens")), &result)
            }
            ClusterCommand::Token { uses, hours, withdraw: false } => self.token(uses, hours).await,
            ClusterCommand::Status => self.status().await,
            ClusterCommand::Add { node, copy } => {
                let (what, told) = match copy {
                    true => ("copy", "is a learner of the directory now."),
                    false => ("voter", "is a voter now."),
                };
                let path = format!("/cluster/nodes/{node}/{what}");
                let result = self.client.call(Method::POST, &path, None::<&()>).await?;
                self.changed(&format!("Node {node} {told}"), &result)
            }
            ClusterCommand::Remove { node } => {
                let result = self.client.delete(&format!("/cluster/nodes/{node}")).await?;
                self.changed(&format!("Node {node} is removed."), &result)
            }
            ClusterCommand::Transfer { node } => {
                let path = format!("/cluster/nodes/{node}/lead");
                let result = self.client.call(Method::POST, &path, None::<&()>).await?;
                self.changed(&format!("Node {node} is the leader now."), &result)
            }
            // These subcommands run without a server; see `cli::run`.
            ClusterCommand::Init
            | ClusterCommand::Join { .. }
            | ClusterCommand::Key
            | ClusterCommand::Recover { .. } => Ok(()),
        }
    }

    async fn token(&self, uses: u32, hours: u32) -> anyhow::Result<()> {
        let new = NewTokenView { uses, lifetime_seconds: u64::from(hours) * 3600 };
        let made = self.client.call(Method::POST, "/cluster/tokens", Some(&new)).await?;
        if self.output.json {
            return Ok(self.output.value(&made)?);
        }
        let text = |name: &str| made[name].as_str().unwrap_or_default();
        self.output.say(format!(
            "sterna cluster join {} {} {}",
            text("address"),
            text("token"),
            text("authority")
        ))?;
        Ok(())
    }

    async fn status(&self) -> anyhow::Result<()> {
        let status = self.client.get("/cluster").await?;
        if self.output.json {
            return Ok(self.output.value(&status)?);
        }
        let items = |name: &str| status[name].as_array().cloned().unwrap_or_default();
        self.output.say(format!(
            "cluster {}, as seen by node {}",
            cell(&status, "id"),
            cell(&status, "node")
        ))?;
        self.output.say("")?;
        self.output.table(&items("nodes"), NODE_COLUMNS)?;
        self.output.say("")?;
        self.output.table(&items("groups"), GROUP_COLUMNS)?;
        match &status["warning"] {
            Value::String(warning) => Ok(self.output.say(format!("\nWarning: {warning}"))?),
            _ => Ok(()),
        }
    }
}
