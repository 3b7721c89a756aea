//! Keeps the running configuration in step with the cluster's settings and with the node's file, and reports the
//! result to the cluster.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use sterna_gateway_net::Drain;
use sterna_node_config::{ClusterValues, LiveConfig};
use sterna_node_operations::acme::CERTIFICATES_INTERVAL;
use sterna_node_operations::doctor::certificate_summary;
use sterna_storage_directory::{ConfigRevision, Directory};
use sterna_storage_mail::queue::NodeSettings;
use sterna_storage_types::{Error, spawn_blocking};
use tokio::sync::{Notify, watch};
use tokio::time::{sleep, timeout};

use crate::context::NodeContext;

/// Interval at which a node checks whether the symbolic link to its file has changed, and at which it reads the
/// cluster's settings again after a failure.
const CONFIGURATION_POLL_INTERVAL: Duration = Duration::from_millis(500);

/// The source of a node's configuration; cheap to clone.
#[derive(Clone)]
pub(crate) struct Configuration {
    pub(crate) live: LiveConfig,
    progress: watch::Sender<Progress>,
    has_started: Arc<AtomicBool>,
    hangup: Arc<Notify>,
    /// A changed file may fit a revision that the former one did not.
    file_changed: Arc<Notify>,
}

#[derive(Default)]
struct Progress {
    /// The newest revision that the node has read, and the one in force.
    seen: u64,
    running: u64,
    /// The number and the id of the revision that needs no further attempt.
    tried: Option<(u64, u64)>,
    revision_problem: Option<String>,
    file_problem: Option<String>,
}

impl Configuration {
    pub(crate) fn new(live: LiveConfig) -> Self {
        Self {
            live,
            progress: watch::Sender::default(),
            has_started: Arc::default(),
            hangup: Arc::default(),
            file_changed: Arc::default(),
        }
    }

    /// Applies the newest revision, with the settings that need a restart. A value that cannot be read, or does not fit
    /// the file, comes from the last good revision. Does nothing once it has succeeded.
    pub(crate) async fn start(&self, directory: &Directory) -> Result<(), Error> {
        if self.has_started.load(Ordering::Relaxed) {
            return Ok(());
        }
        let newest = directory.configuration_history(None, 1).await?.pop().unwrap_or_default();
        let mut applied = self.apply(&newest, true).await;
        if applied.is_err() {
            let earlier = directory.configuration_history(Some(newest.number), usize::MAX).await?;
            for revision in &earlier {
                if self.apply(revision, true).await.is_ok() {
                    break;
                }
            }
            // Its values that fit apply on top of those.
            applied = self.apply(&newest, true).await;
        }
        self.note_revision(Some(&newest), applied.err());
        self.has_started.store(true, Ordering::Relaxed);
        self.log_warnings(&[]);
        Ok(())
    }

    /// Follows the cluster's settings and the file until the shutdown. The file applies also without a quorum.
    pub(crate) fn follow(&self, directory: Directory, drain: &Drain) {
        drain.spawn_until_shutdown(self.clone().follow_cluster(directory));
        drain.spawn_until_shutdown(self.clone().follow_file());
    }

    /// Has the file read again.
    pub(crate) fn reload(&self) {
        self.hangup.notify_one();
    }

    async fn follow_cluster(self, directory: Directory) {
        let mut changes = directory.subscribe();
        loop {
            let tried = self.progress.borrow().tried;
            let newest = directory.configuration().await;
            let is_current = newest.is_ok() && !directory.is_cut_off();
            match newest {
                Ok(newest) if tried == Some((newest.number, newest.id)) => {}
                Ok(newest) => {
                    let is_new = self.progress.borrow().seen != newest.number;
                    let problem = self.apply(&newest, false).await.err();
                    // Nobody sends SIGHUP for a ConfigMap that has not fitted the former revision.
                    if is_new && self.progress.borrow().file_problem.is_some() && self.live.is_linked() {
                        self.reload();
                    }
                    self.note_revision(Some(&*newest), problem);
                }
                Err(error) if error.is_temporary() => {}
                Err(error) => self.note_revision(None, Some(error.to_string())),
            }
            tokio::select! {
                Ok(()) = changes.changed() => {}
                () = self.file_changed.notified() => self.progress.send_modify(|progress| progress.tried = None),
                () = sleep(CONFIGURATION_POLL_INTERVAL), if !is_current => {}
            }
        }
    }

    fn note_revision(&self, seen: Option<&ConfigRevision>, problem: Option<String>) {
        if let Some(error) = problem.as_ref().filter(|_| self.progress.borrow().revision_problem != problem) {
            // Meaning: the cluster's newest settings do not fit this node's file, or cannot be read. It keeps its
            // earlier values for those that do not.
            // Remedy: change the setting that `error` names, in the file or in the cluster, or run
            // `sterna config rollback`.
            tracing::error!(error, "cannot apply the cluster's settings, keeping the last good ones");
        }
        self.progress.send_modify(|progress| {
            progress.seen = seen.map_or(progress.seen, |revision| revision.number);
            progress.tried = seen
                .filter(|revision| revision.text.is_some())
                .map(|revision| (revision.number, revision.id));
            progress.revision_problem = problem;
        });
    }

    async fn apply(&self, revision: &ConfigRevision, is_starting: bool) -> Result<(), String> {
        let values = ClusterValues::of(revision)
            .ok_or_else(|| format!("revision {} cannot be read", revision.number))?;
        self.change(move |live| live.apply(&values, is_starting)).await?;
        if self.progress.borrow().running != revision.number {
            // Meaning: this node has applied a [change of the settings](docs/operate/cluster.md#configuration).
            tracing::info!(revision = revision.number, "settings of the cluster applied");
        }
        self.progress.send_modify(|progress| {
            progress.running = revision.number;
            progress.seen = progress.seen.max(revision.number);
        });
        Ok(())
    }

    async fn follow_file(self) {
        let is_linked = self.live.is_linked();
        loop {
            tokio::select! {
                () = self.hangup.notified() => {}
                () = sleep(CONFIGURATION_POLL_INTERVAL), if is_linked => {
                    let live = self.live.clone();
                    if !spawn_blocking(move || live.is_replaced()).await.unwrap_or(false) {
                        continue;
                    }
                }
            }
            let problem = self.change(LiveConfig::reload).await.err();
            match &problem {
                // Meaning: the node has read its file again, after SIGHUP or a change of its ConfigMap.
                None => tracing::info!("configuration file applied"),
                Some(error) => {
                    // Meaning: the node runs with the former content of its file.
                    // Remedy: correct the file before the next start, and send SIGHUP.
                    tracing::error!(error, "cannot apply the configuration file, keeping the last good one")
                }
            }
            self.progress.send_modify(|progress| progress.file_problem = problem);
            self.file_changed.notify_one();
        }
    }

    /// Makes a change in the blocking pool, because it reads files. Logs what is new for the operator.
    async fn change(
        &self,
        change: impl FnOnce(&LiveConfig) -> anyhow::Result<()> + Send + 'static,
    ) -> Result<(), String> {
        let this = self.clone();
        let changed = spawn_blocking(move || {
            let known = this.live.current().warnings();
            let waiting = this.live.awaiting_restart();
            // A change that fails may have applied some values.
            let changed = change(&this.live).map_err(|error| format!("{error:#}"));
            if this.has_started.load(Ordering::Relaxed) {
                this.log_warnings(&known);
            }
            for setting in this.live.awaiting_restart().iter().filter(|key| !waiting.contains(key)) {
                // Remedy: restart the nodes, one at a time.
                tracing::warn!(setting, "changed setting applies after a restart");
            }
            changed
        });
        changed.await.map_err(|error| error.to_string())?
    }

    fn log_warnings(&self, known: &[String]) {
        for warning in self.live.current().warnings().iter().filter(|warning| !known.contains(warning)) {
            // Meaning: a warning about the configuration, such as `host name … is not fully qualified`,
            // `limits.command_timeout_seconds is …`, `bodies.grace_seconds is …` or `… is ignored`.
            // Remedy: set `server.host_name`, or change or remove the setting that the line names. Keep a
            // short grace period only if you will never restore a
            // [backup](docs/operate/backup.md#copies-of-the-data-folder) that is older.
            tracing::warn!("{warning}");
        }
    }

    /// Reports what this node runs, whenever that changes.
    pub(crate) async fn report(self, context: NodeContext) {
        let mut changes = self.progress.subscribe();
        let mut reported = None;
        loop {
            let status = self.status(&context);
            if reported.as_ref() != Some(&status) {
                // After a failure, the queue stores it with its next heartbeat.
                let _ = context.stores.queue.publish_settings(&status).await;
                reported = Some(status);
            }
            let _ = timeout(CERTIFICATES_INTERVAL, changes.changed()).await;
        }
    }

    fn status(&self, context: &NodeContext) -> NodeSettings {
        let config = self.live.current();
        let in_file = self.live.in_file();
        let awaiting_restart = self.live.awaiting_restart();
        let loaded = context.tls.loaded().into_iter().next().filter(|_| config.tls.certificate.is_some());
        let Progress { seen, running, revision_problem, file_problem, .. } = &*self.progress.borrow();
        NodeSettings {
            name: config
                .cluster
                .address
                .as_ref()
                .map_or_else(|| config.host_name().to_string(), ToString::to_string),
            node: context.cluster.as_ref().map(|cluster| cluster.identity().node.0),
            seen: *seen,
            running: *running,
            problem: file_problem
                .iter()
                .chain(revision_problem)
                .cloned()
                .reduce(|one, other| one + "; " + &other),
            in_file,
            awaiting_restart,
            certificate: loaded.and_then(|key| certificate_summary(key.cert.first()?)).unwrap_or_default(),
        }
    }
}
