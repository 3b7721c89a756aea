//! Starts a node that has `cluster.voters` and an empty data folder. The node answers the other nodes and
//! queries them until it has either created the cluster or joined it.

use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, bail};
use sterna_gateway_net::{ConnectionLimits, Drain, Listener, TlsMode};
use sterna_node_config::{Config, MetadataEngine, body_storage};
use sterna_storage_kv::Database;
use sterna_storage_raft::cluster::NodeAddress;
use sterna_storage_types::boxed;
use tokio_util::task::AbortOnDropHandle;

use super::client::{self, AskError};
use super::decision::{Facts, Step};
use super::founding::Founding;
use super::removed_state::{has_left, leave_behind};
use super::returning::{self, Succeeded};
use super::secret::SecretFile;
use super::server::FormationServer;
use super::through_database;
use crate::earlier_installation::check_backups;
use crate::engines::Engines;
use crate::files::ClusterFolder;
use crate::join::admission::NewMember;
use crate::join::candidate::Candidate;
use crate::readiness::Readiness;

/// Maximum unauthenticated connections to the cluster port: enough for all channels of forty nodes that
/// reconnect at once.
///
/// Past the limit: the oldest connection of the busiest source is closed.
pub(crate) const PENDING_CONNECTIONS: usize = 256;
/// How often a node without a cluster asks the other nodes again which cluster they belong to. Nodes start at
/// about the same time, and a node's name may appear in DNS only after it has started.
const FORMATION_INTERVAL: Duration = Duration::from_secs(1);
/// A node that has waited this long for a cluster logs a warning with the reason. It repeats the warning at
/// the same interval.
const FORMATION_LOG_INTERVAL: Duration = Duration::from_secs(60);
/// While a cluster is forming, a temporary server answers the other nodes. When that server shuts down,
/// requests in progress get this much time to finish. The node's regular server then takes over the port.
const FORMATION_GRACE: Duration = Duration::from_millis(500);

/// Waits until this machine is a node of a cluster, and reports in `readiness` what it is waiting for. If
/// the node cannot join by itself, it does not wait, and only checks that the node was not removed.
#[boxed]
pub async fn ensure_member(config: &Config, readiness: &Readiness) -> anyhow::Result<()> {
    let data = &config.server.data;
    let folder = ClusterFolder::below(data);
    if returning::returns_by_itself(config) {
        Box::pin(Formation::new(config, readiness)?.return_after_promotion()).await?;
    }
    let is_external = config.metadata.engine == MetadataEngine::FoundationDb;
    let joins_itself =
        if is_external { config.cluster.secret_file.is_some() } else { !config.cluster.voters.is_empty() };
    if has_left(&folder)? {
        if !joins_itself {
            // Remedy: after a promotion, let it [return](docs/operate/failover.md#return-of-the-old-primary-region)
            // with its data. Otherwise [set its data folder aside](docs/operate/cluster.md#set-a-data-folder-aside),
            // and join again.
            bail!(
                "this node was removed from the cluster, and may have mail that the cluster lacks: after a promotion, \
                 run `sterna region rejoin`. Otherwise move its data folder aside, keep it, and join again"
            );
        }
        leave_behind(data)?;
    }
    if !joins_itself || folder.credentials()?.is_some() {
        return Ok(());
    }
    // Fails if the data folder contains a single server's mail.
    Candidate::prepare(data)?;
    let starting = Formation::new(config, readiness)?;
    if is_external {
        return starting.run_with_database().await;
    }
    let drain = Drain::new();
    listen(config, FormationServer::new(starting.secret.clone(), None, 0)?, &drain)?;
    let formed = starting.run().await;
    // Releases the cluster port, because the node's regular server opens it next.
    drain.shut_down(FORMATION_GRACE).await;
    formed
}

fn listen(config: &Config, server: Arc<FormationServer>, drain: &Drain) -> anyhow::Result<()> {
    let most = PENDING_CONNECTIONS;
    let permits = ConnectionLimits::new(most, most / 4);
    for address in &config.cluster.listen {
        let listener = Listener::bind(*address, TlsMode::Plain, permits.clone(), b"");
        let listener = listener.with_context(|| format!("listening at {address} for the cluster"))?;
        let server = server.clone();
        drain.spawn(listener.serve(drain.clone(), move |connection| server.clone().accept(connection)));
    }
    Ok(())
}

struct Formation<'a> {
    config: &'a Config,
    own: &'a NodeAddress,
    secret: SecretFile,
    waiting: Waiting<'a>,
}

impl<'a> Formation<'a> {
    fn new(config: &'a Config, readiness: &'a Readiness) -> anyhow::Result<Self> {
        let secret = config.cluster.secret_file.as_deref().context("cluster.secret_file is not set")?;
        let own = config.cluster.address.as_ref().context("cluster.address is not set")?;
        Ok(Self {
            config,
            own,
            secret: SecretFile::load(secret)?,
            waiting: Waiting { readiness, last: None },
        })
    }

    /// Joins the new primary region if a promotion has removed this node. Otherwise does nothing.
    async fn return_after_promotion(mut self) -> anyhow::Result<()> {
        let data = &self.config.server.data;
        let own = ClusterFolder::below(data);
        loop {
            let is_aside = own.credentials()?.is_none();
            let former = match is_aside {
                true => returning::unmerged(data)?.pop().map(|aside| ClusterFolder::below(&aside)),
                false => own.is_removed().then(|| own.clone()),
            };
            let Some(former) = former else { return Ok(()) };
            let (reason, errors) = match returning::find_successors(&former, &self.secret.current()).await? {
                Succeeded::By(nodes) => {
                    if !is_aside {
                        returning::set_aside(data)?;
                    }
                    let Some(errors) = self.join(&nodes).await? else { return Ok(()) };
                    ("waiting to be admitted by the new primary region".to_owned(), errors)
                }
                Succeeded::No if is_aside => return Ok(()),
                Succeeded::No => return Ok(own.delete_returning()?),
                Succeeded::Unknown(node) => (
                    format!("removed from the cluster, waiting for {node}: or run `sterna region rejoin`"),
                    String::new(),
                ),
            };
            self.waiting.note(reason, &errors);
            tokio::time::sleep(FORMATION_INTERVAL).await;
        }
    }

    async fn run(mut self) -> anyhow::Result<()> {
        // Meaning: see [a cluster by a list of voters](docs/operate/cluster.md#by-a-list-of-voters).
        tracing::info!("this machine has no cluster yet, asking cluster.voters");
        loop {
            let facts = self.ask().await;
            let (reason, errors) = match self.next_step(&facts).await {
                Step::Join(nodes) => match self.join(&nodes).await? {
                    None => return Ok(()),
                    Some(errors) => ("waiting to be admitted to the cluster".to_owned(), errors),
                },
                Step::Create => match self.create().await {
                    Ok(()) => return Ok(()),
                    Err(error) => (self.waiting.failed_creation(&error), facts.errors()),
                },
                Step::Wait(reason) => (reason, facts.errors()),
            };
            self.waiting.note(reason, &errors);
            tokio::time::sleep(FORMATION_INTERVAL).await;
        }
    }

    async fn run_with_database(mut self) -> anyhow::Result<()> {
        let config = self.config;
        let (engine, moving) =
            Engines::directory_without_groups(config).await.context("opening the metadata")?;
        // All nodes may have lost their data folders during a switch.
        let _guard =
            moving.map(|moving| AbortOnDropHandle::new(tokio::spawn(async move { moving.guard().await })));
        let database = Database::new(engine);
        while let Err(error) = through_database::join(config, &database, &self.secret.current()).await {
            // After the switch to Raft, only the voters can admit a node.
            if config.metadata.move_to.is_some() && self.join(&config.cluster.voters).await?.is_none() {
                break;
            }
            self.waiting.note(format!("cannot join the cluster: {error:#}"), "");
            tokio::time::sleep(FORMATION_INTERVAL).await;
        }
        Ok(())
    }

    /// Asks all other voters at the same time.
    async fn ask(&self) -> Facts<'_> {
        let voters = &self.config.cluster.voters;
        let secret = &self.secret.current();
        let asked = voters
            .iter()
            .filter(|voter| *voter != self.own)
            .map(|voter| async { (voter.clone(), client::cluster_of(voter, secret).await) });
        Facts { own: self.own, voters, answers: futures::future::join_all(asked).await }
    }

    async fn next_step(&self, facts: &Facts<'_>) -> Step {
        match facts.next_step() {
            Step::Wait(reason) => match self.has_begun().await {
                Ok(true) => Step::Create,
                Ok(false) => Step::Wait(reason),
                Err(error) => Step::Wait(format!("cannot create the cluster: {error:#}")),
            },
            step => step,
        }
    }

    fn data(&self) -> &Path {
        &self.config.server.data
    }

    async fn has_begun(&self) -> anyhow::Result<bool> {
        if ClusterFolder::below(self.data()).new_cluster()?.is_none() {
            return Ok(false);
        }
        let bucket = body_storage::open(self.config, false).await?;
        Founding { data: self.data(), address: self.own, bucket: &bucket }.has_begun().await
    }

    async fn create(&self) -> anyhow::Result<()> {
        // A destroyed region that returns with empty disks would refuse all mail of the cluster that goes on.
        if let Some(other) = body_storage::open_other(self.config).await?
            && other.owner().await.context("reading standby.bodies")?.is_some()
        {
            bail!("standby.bodies belongs to a cluster: to join it, name its nodes in cluster.voters");
        }
        let bucket = body_storage::open(self.config, false).await?;
        // The bodies may have been on the missing volume too.
        if self.config.backup.location().is_some() && bucket.owner().await?.is_none() {
            check_backups(self.config).await?;
        }
        Founding { data: self.data(), address: self.own, bucket: &bucket }.create().await
    }

    fn describe(&self, candidate: &Candidate) -> anyhow::Result<NewMember> {
        Ok(NewMember { frontend: self.config.cluster.frontend, ..candidate.describe(self.own)? })
    }

    /// Joins the cluster through one of these nodes. Returns `None` on success, or the nodes' errors if none
    /// of them admits this node.
    async fn join(&self, nodes: &[NodeAddress]) -> anyhow::Result<Option<String>> {
        let secret = self.secret.current();
        let mut errors = Vec::new();
        for node in nodes {
            let candidate = Candidate::prepare(self.data())?;
            match client::join_at(node, &secret, self.describe(&candidate)?).await {
                Ok(granted) => {
                    let joined = candidate.enter(&granted, None)?;
                    ClusterFolder::below(self.data()).delete_new_cluster()?;
                    // Meaning: see [a cluster by a list of
                    // voters](docs/operate/cluster.md#by-a-list-of-voters).
                    tracing::info!(identity = %joined.facts.identity, by = %node, "joined the cluster");
                    return Ok(None);
                }
                Err(error) => {
                    // The cluster may have removed the node that had this key, so the next attempt uses a new
                    // key.
                    if matches!(error, AskError::Rejected(_)) {
                        candidate.forget()?;
                    }
                    errors.push(format!("{node}: {error}"));
                }
            }
        }
        Ok(Some(errors.join("; ")))
    }
}

/// Reports why this node has no cluster yet. A new reason is logged at once. An unchanged reason is repeated
/// as a warning at intervals.
struct Waiting<'a> {
    readiness: &'a Readiness,
    last: Option<(String, Instant)>,
}

impl Waiting<'_> {
    /// Returns the reason for this error, and logs it if it is new. Most such errors need an operator.
    fn failed_creation(&self, error: &anyhow::Error) -> String {
        let reason = format!("cannot create the cluster: {error:#}");
        if self.last.as_ref().is_none_or(|(known, _)| *known != reason) {
            // Meaning: `error` has the reason, such as a bucket that belongs to another cluster.
            // Remedy: choose another bucket or prefix, or join that cluster. Empty the bucket only if the
            // mail of that cluster is no longer needed.
            tracing::error!(error = format!("{error:#}"), "cannot create the cluster, retrying");
        }
        reason
    }

    fn note(&mut self, reason: String, errors: &str) {
        match &mut self.last {
            Some((known, at)) if *known == reason => {
                if at.elapsed() >= FORMATION_LOG_INTERVAL {
                    // Meaning: the node has no cluster yet; `reason` and `errors` say what it waits for. The
                    // line is logged at the level `INFO` when the reason is new, and then as a warning every
                    // minute while the reason stays the same.
                    // Remedy: start the other nodes of
                    // [`cluster.voters`](docs/operate/cluster.md#by-a-list-of-voters), check their addresses
                    // and the secret.
                    tracing::warn!(reason, errors, "no cluster yet, retrying");
                    *at = Instant::now();
                }
            }
            _ => {
                // Meaning: the node has no cluster yet; `reason` and `errors` say what it waits for. The line
                // is logged at the level `INFO` when the reason is new, and then as a warning every minute
                // while the reason stays the same.
                // Remedy: start the other nodes of
                // [`cluster.voters`](docs/operate/cluster.md#by-a-list-of-voters), check their addresses and
                // the secret.
                tracing::info!(reason, errors, "no cluster yet, retrying");
                self.readiness.set_startup_phase(reason.clone());
                self.last = Some((reason, Instant::now()));
            }
        }
    }
}
