//! Opens a group's folder and starts its threads and tasks.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use futures::future::BoxFuture;
use openraft::Raft;
use parking_lot::Mutex;
use sterna_storage_kv::local::REOPEN_FREE_SEGMENTS;
use sterna_storage_kv::lsm::workers::WorkerConfig;
use sterna_storage_kv::{durable_fs, wal};
use sterna_storage_types::{Error, Result, spawn_blocking};
use tokio::runtime::Handle;

use super::config::GroupConfig;
use super::group::Group;
use super::group_loop::with_new_loop;
use super::leader::health::check_leader_health;
use super::leader::leadership::watch_leadership;
use super::leader::proposer::Proposer;
use super::remote::RemoteEngine;
use super::rpc::client::GroupClient;
use super::rpc::commit_notices::AwaitedCommits;
use super::rpc::openraft_network::PeerFactory;
use super::rpc::router::Router;
use super::rpc::vote_guard::VoteGuard;
use super::storage::folder_check;
use super::storage::identity::{self, ReplicaIdentity};
use super::storage::log_retention::LogRetention;
use super::storage::log_store::LogStore;
use super::storage::open_folder::OpenFolder;
use super::storage::state_machine::{ReplicaState, StateMachine};
use super::storage::trees::TreeOpener;
use crate::storage::small_file;
use crate::storage::snapshot::transfers::SnapshotTransfers;
use crate::storage::snapshot_receiver::SnapshotReceiver;
use crate::transport::Transport;
use crate::voters::{watch_membership, watch_roles};

impl Group {
    /// Opens the folder. The node takes part in the group once the members contact it.
    ///
    /// Fails with `Unavailable` if another process has opened the folder, and with `Invalid` if the folder
    /// belongs to another group or node. Fails with `Corrupt` if durable data is lost. The node must then
    /// not vote with this folder, of which nothing was deleted.
    // The future is boxed so that openraft is compiled here. Otherwise each calling crate would compile it.
    pub fn open(config: GroupConfig, transport: Arc<dyn Transport>) -> BoxFuture<'static, Result<Arc<Self>>> {
        let log = wal::Config::new(config.path.join("log"));
        Box::pin(Self::open_with(config, transport, log))
    }

    /// As [`Group::open`], with the given log settings, for tests with disk faults.
    pub(super) async fn open_with(
        config: GroupConfig,
        transport: Arc<dyn Transport>,
        log: wal::Config,
    ) -> Result<Arc<Self>> {
        let opening = config.clone();
        let opened = spawn_blocking(move || OpenedGroup::open(&opening, log)).await;
        let opened =
            opened.map_err(|error| Error::Unavailable(format!("opening a group: {error}").into()))??;
        let started = with_new_loop(Box::pin(Self::start(config, transport, &opened))).await;
        match started {
            Ok(group) => {
                *group.ending.lock() = Some(opened.ending);
                Ok(group)
            }
            Err(error) => {
                opened.ending.end().await;
                Err(error)
            }
        }
    }

    async fn start(
        config: GroupConfig,
        transport: Arc<dyn Transport>,
        opened: &OpenedGroup,
    ) -> Result<Arc<Self>> {
        let identity = opened.identity.clone();
        let state = opened.state.clone();
        let log = opened.log.clone();
        let exchange = Arc::new(GroupClient {
            transport,
            group: config.name.clone(),
            node: config.node,
            incarnation: identity.incarnation,
        });
        let machine = StateMachine::new(state.clone(), log.clone());
        let sending = Arc::<SnapshotTransfers>::default();
        let awaited = Arc::<AwaitedCommits>::default();
        let vote_guard = Arc::<VoteGuard>::default();
        let links = PeerFactory {
            exchange: exchange.clone(),
            sending: sending.clone(),
            awaited: awaited.clone(),
            vote_guard: vote_guard.clone(),
            notice_delay: config.commit_notice_delay,
        };
        let raft = Raft::new(config.node.0, config.consensus()?, links, log.clone(), machine).await;
        let raft = raft.map_err(|error| Error::Corrupt(format!("group {}: {error}", config.name).into()))?;
        // A learner counts too: its folder may be an old copy from before it became a voter.
        let has_restarted = raft.is_initialized().await.unwrap_or(false);
        let pipeline = Proposer::start(state.clone(), raft.clone());
        let tending = LogRetention {
            raft: raft.clone(),
            state: state.clone(),
            log: log.clone(),
            sending,
            kept_octets: config.log_retention_octets,
        };
        let mut tasks = vec![tokio::spawn(tending.run())];
        if has_restarted {
            let interval = config.timing.election_min / 2;
            tasks.push(tokio::spawn(vote_guard.clone().follow(exchange.clone(), raft.clone(), interval)));
        } else {
            vote_guard.end();
        }
        let group = Arc::new_cyclic(|this| Self {
            this: this.clone(),
            route: Arc::new(Router::new(exchange.clone(), Vec::new())),
            call_handler: Default::default(),
            remote: Arc::new(RemoteEngine::over(exchange, config.transaction_life)),
            identity,
            reception: SnapshotReceiver::new(raft.clone(), log.clone(), state.trees.clone()),
            raft,
            state,
            log,
            reads: Arc::default(),
            partner: Mutex::default(),
            awaited,
            vote_guard,
            is_superseded: AtomicBool::new(false),
            is_absent: AtomicBool::new(false),
            has_withdrawn: AtomicBool::new(false),
            disk_silent_since: Mutex::default(),
            redirect_until: Mutex::default(),
            leader_heard: tokio::sync::watch::Sender::new(tokio::time::Instant::now()),
            confirmed_at: Mutex::default(),
            lease: Mutex::default(),
            is_closed: AtomicBool::new(false),
            scans: Arc::default(),
            membership_lock: Arc::default(),
            closing: tokio::sync::Mutex::default(),
            pipeline: Mutex::new(Some(pipeline)),
            tasks: Mutex::new(tasks),
            runtime: Handle::current(),
            ending: Mutex::default(),
            config,
        });
        group.route.set_local(group.this.clone());
        group.start_own_tasks();
        Ok(group)
    }

    /// Starts the tasks that need the finished group.
    fn start_own_tasks(&self) {
        let roles = watch_roles(&self.raft);
        let behind = [
            tokio::spawn(watch_leadership(self.raft.clone(), self.state.clone(), roles.clone())),
            tokio::spawn(self.reception.discard_abandoned()),
            tokio::spawn(watch_membership(self.this.clone(), roles)),
            tokio::spawn(check_leader_health(self.this.clone())),
        ];
        self.tasks.lock().extend(behind);
    }
}

/// Result of opening a group's folder.
pub(super) struct OpenedGroup {
    pub(super) identity: ReplicaIdentity,
    pub(super) log: LogStore,
    pub(super) state: Arc<ReplicaState>,
    pub(super) ending: OpenFolder,
}

impl OpenedGroup {
    /// Opens the folder. This call blocks.
    pub(super) fn open(config: &GroupConfig, log: wal::Config) -> Result<Self> {
        durable_fs::create_folder(&config.path)?;
        let lock = durable_fs::lock_folder(&config.path)?;
        small_file::restore(&config.path);
        let identity = identity::open(&config.path, &config.name, config.node)?;
        let log = wal::Config { segment_octets: config.log_segment_octets, ..log };
        let care = WorkerConfig {
            life: config.transaction_life,
            value_scan_interval: config.value_look,
            replays: false,
        };
        let trees = TreeOpener {
            folder: config.path.clone(),
            cache_octets: config.cache_octets,
            memtable_bounds: config.memtable_octets..=config.max_memtable_octets,
            reserve_octets: config.log_segment_octets * REOPEN_FREE_SEGMENTS,
            care,
        };
        let log = folder_check::open_log(&trees, log)?;
        let state = ReplicaState::open(trees, &log)?;
        let ending = OpenFolder::new(state.clone(), log.clone(), lock);
        Ok(Self { identity, log, state, ending })
    }
}
