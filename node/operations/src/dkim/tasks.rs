//! Runs the due tasks of DKIM keys in this node's shards, and records their changes in the audit log.

use std::collections::HashMap;
use std::time::Duration;

use sterna_node_api::DkimState;
use sterna_storage_auxiliary::trace::TraceStore;
use sterna_storage_kv::in_background;
use sterna_storage_kv::shards::{Duty, FailureLog, Outcome, Shard, ShardSet, Shards, Work, Worker};
use sterna_storage_types::{DomainId, Result, boxed};
use tokio::task::{AbortHandle, JoinSet};

use super::manager::{KeyChange, KeyManager};
use crate::audit_log::{RecordedChange, store};

/// Longest interval at which a node looks for due work on DKIM keys.
const DKIM_TASK_INTERVAL: Duration = Duration::from_secs(60);
/// Shortest interval at which a node looks for due work on DKIM keys, however often the directory changes.
const DKIM_TASK_PAUSE: Duration = Duration::from_secs(1);
/// Number of domains on whose DKIM keys a node works at the same time.
const DKIM_PARALLEL_DOMAINS: usize = 32;

const ACTOR: &str = "server";

/// Returns the worker that runs the tasks.
pub fn dkim_worker(manager: KeyManager, audit: Option<TraceStore>) -> Worker {
    let changes = manager.directory().subscribe();
    let work = KeyTasks { manager, audit, are_settings_applied: false, running: Running::default() };
    Worker::new("dkim_keys", DKIM_TASK_INTERVAL, Box::new(work))
        .on_duty(Duty::DkimKeys)
        .in_background()
        .woken_by(changes)
        .with_wake_delay(DKIM_TASK_PAUSE)
        .retrying_after(DKIM_TASK_PAUSE)
        .on_failure(FailureLog::Debug("cannot read the tasks of DKIM keys, will retry"))
}

struct KeyTasks {
    manager: KeyManager,
    audit: Option<TraceStore>,
    are_settings_applied: bool,
    running: Running,
}

#[boxed]
impl Work for KeyTasks {
    async fn round(&mut self, shards: &Shards) -> Result<Outcome> {
        let owned = shards.owned();
        let directory = self.manager.directory();
        if owned.is_empty() {
            return Ok(Outcome::CAUGHT_UP);
        }
        if !self.are_settings_applied && owned.contains(Shard::of_job("DKIM settings")) {
            directory.apply_dkim_settings(&self.manager.schedule_id()).await?;
            self.are_settings_applied = true;
        }
        let wait = self.running.start_due(&self.manager, self.audit.as_ref(), owned).await?;
        Ok(Outcome::caught_up_if(wait > DKIM_TASK_PAUSE).next_in(wait.max(DKIM_TASK_PAUSE)))
    }
}

/// The tasks that have started. A slow one holds up no other. Dropping this value aborts them.
#[derive(Default)]
struct Running {
    tasks: JoinSet<()>,
    domains: HashMap<DomainId, AbortHandle>,
}

impl Running {
    /// Starts due tasks, as far as the limit allows. Returns the time until the next look.
    async fn start_due(
        &mut self,
        manager: &KeyManager,
        audit: Option<&TraceStore>,
        owned: ShardSet,
    ) -> Result<Duration> {
        while self.tasks.try_join_next().is_some() {}
        self.domains.retain(|_, task| !task.is_finished());
        let (due, wait) = manager.directory().due_dkim_tasks(owned).await?;
        if due.is_empty() && self.domains.is_empty() {
            return Ok(wait.map_or(DKIM_TASK_INTERVAL, |wait| wait.min(DKIM_TASK_INTERVAL)));
        }
        for id in due {
            if self.domains.len() < DKIM_PARALLEL_DOMAINS {
                self.domains.entry(id).or_insert_with(|| {
                    self.tasks.spawn(in_background(Box::pin(run_one(manager.clone(), audit.cloned(), id))))
                });
            }
        }
        Ok(Duration::ZERO)
    }
}

async fn run_one(manager: KeyManager, audit: Option<TraceStore>, id: DomainId) {
    let changes = match manager.advance(id).await {
        Ok(changes) => changes,
        Err(error) => return tracing::warn!(%error, domain = %id, "cannot work on DKIM keys, will retry"),
    };
    Duty::DkimKeys.count_done(1);
    let mut entry = RecordedChange {
        actor: ACTOR.to_owned(),
        action: "DKIM".to_owned(),
        summary: "Changes the states of DKIM keys".to_owned(),
        ..RecordedChange::default()
    };
    for KeyChange { domain, selector, old, new } in changes {
        let state = new.map_or("deleted", DkimState::name);
        // Meaning: the server has created, activated, retired or deleted a [key](docs/admin/domains.md#dkim-keys).
        tracing::info!(%domain, selector, state, "state of DKIM key changed");
        entry.objects = vec![domain.to_string()];
        entry.values.insert(selector, (old.map(|old| old.name().to_owned()), Some(state.to_owned())));
    }
    if let Some(audit) = audit.filter(|_| !entry.values.is_empty()) {
        store(&audit, entry).await;
    }
}
