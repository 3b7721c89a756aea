//! The two Raft groups of a cluster: names, folders, creation, availability.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use sterna_node_config::Config;
use sterna_storage_kv::lsm::resources;
use sterna_storage_kv::{Database, damage, wal};
use sterna_storage_raft::{Group, GroupConfig, GroupRegistry, NodeId, ReplicaFolder};

use super::rpc::client::RpcClient;
use crate::machine::memory_octets;
use crate::readiness;
use crate::replica_health::{self, Demands, has_sound_majority};

/// Raft group of domains, accounts and the node list.
pub const CONFIG_GROUP: &str = "config";
/// Raft group of mailboxes, body records and the queue.
pub const MAIL_GROUP: &str = "mail";

/// Folder of the Raft groups in the data folder.
pub(super) const GROUPS: &str = "groups";

/// The Raft groups of a node.
pub(crate) struct Groups {
    pub(crate) config: Arc<Group>,
    pub(crate) mail: Arc<Group>,
}

impl Groups {
    /// Opens both groups, and registers them to receive calls from other nodes.
    pub(super) async fn open(
        config: &Config,
        node: NodeId,
        transport: &Arc<RpcClient>,
        answers: &GroupRegistry,
    ) -> anyhow::Result<Self> {
        let mail = open_group(config, MAIL_GROUP, node, transport, answers).await?;
        Ok(Self { mail, config: open_group(config, CONFIG_GROUP, node, transport, answers).await? })
    }

    pub(crate) fn both(&self) -> [Arc<Group>; 2] {
        [self.config.clone(), self.mail.clone()]
    }
}

/// Longest delay until the followers of the mail group learn of a commit that they do not wait for. A busy
/// cluster has its next commit sooner, and a client in IDLE does not notice it.
const MAIL_COMMIT_NOTICE_DELAY: Duration = Duration::from_millis(10);

/// Returns the configuration of a Raft group on this node.
pub(super) fn group_config(config: &Config, name: &str, node: NodeId) -> GroupConfig {
    let mut group = GroupConfig::new(name, config.server.data.join(GROUPS).join(name), node);
    if name == MAIL_GROUP {
        let memory = memory_octets().unwrap_or(0);
        let by_machine = group.cache_octets.max(resources::cache_octets(memory));
        group.cache_octets = config.metadata.cache_octets.unwrap_or(by_machine);
        group.max_memtable_octets = resources::max_memtable_octets(memory);
        group.commit_notice_delay = MAIL_COMMIT_NOTICE_DELAY;
    }
    group
}

async fn open_group(
    config: &Config,
    name: &str,
    node: NodeId,
    transport: &Arc<RpcClient>,
    answers: &GroupRegistry,
) -> anyhow::Result<Arc<Group>> {
    let settings = group_config(config, name, node);
    let folder = ReplicaFolder::of(&settings);
    // Otherwise the group would create an unrelated folder in the middle of an interrupted replacement.
    folder.resume().with_context(|| format!("opening the folder of the Raft group {name}"))?;
    let mut opened = Group::open(settings.clone(), transport.clone()).await;
    // The fault may have been in memory.
    if opened.as_ref().is_err_and(damage::is_damaged_content) {
        opened = Group::open(settings.clone(), transport.clone()).await;
    }
    let group = match opened {
        Err(error) if wal::is_lost_end(&error) && folder.is_rebuildable() => {
            // Meaning: a [file of the log](docs/operate/damage.md) was cut off, emptied or deleted. The
            // node does not vote until it has the group's state again.
            // Remedy: check the disk, and let the other voters run.
            tracing::error!(
                %error, folder = %folder.old_copy().display(),
                "replica with a shortened log moved aside: the other voters have to copy their state to this one"
            );
            tokio::task::spawn_blocking(move || folder.replace()).await??;
            Group::open(settings, transport.clone()).await
        }
        Err(error) if damage::is_damaged_content(&error) && is_dispensable(&settings, transport).await => {
            let old_copy = folder.old_copy();
            tokio::task::spawn_blocking(move || folder.replace()).await??;
            // Meaning: a [file of the replica](docs/operate/damage.md) is damaged or missing. The node does
            // not vote until it has the group's state again.
            // Remedy: check the disk, and let the other voters run.
            tracing::error!(%error, folder = %old_copy.display(), "unreadable replica moved aside");
            Group::open(settings, transport.clone()).await
        }
        opened => opened,
    };
    let group = group.with_context(|| format!("opening the Raft group {name}"))?;
    answers.add(group.clone());
    Ok(group)
}

/// Returns whether this node was a voter, and a majority of the voters runs without it and knows of no damage.
async fn is_dispensable(group: &GroupConfig, transport: &RpcClient) -> bool {
    let folder = ReplicaFolder::of(group);
    let Some(voters) = folder.voters().filter(|_| folder.is_rebuildable()) else { return false };
    let nodes = transport.other_nodes(group.node);
    let demands = Demands { ignores_other_group: true, ..Demands::default() };
    let others = replica_health::ask(transport, &nodes, &group.name, demands).await;
    has_sound_majority(&others, voters as usize)
}

/// Creates the group with this node as its only voter. Does nothing if the group already exists.
pub(super) async fn bootstrap_group(group: &Group, first_node: NodeId) -> anyhow::Result<()> {
    match group.bootstrap(&[first_node]).await {
        Ok(()) | Err(sterna_storage_types::Error::Exists(_)) => Ok(()),
        Err(error) => Err(error).with_context(|| format!("creating the Raft group {}", group.name())),
    }
}

/// Returns whether the group can be read.
pub(super) async fn is_available(group: &Arc<Group>) -> bool {
    readiness::is_available(&Database::new(group.clone())).await
}
