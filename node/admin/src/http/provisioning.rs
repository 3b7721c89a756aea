//! Connects the sources that accounts follow with the audit log.

use std::sync::Arc;

use futures::future::join_all;
use serde_json::Value;
use sterna_node_config::LiveConfig;
use sterna_node_operations::audit_log::{RecordedChange, store};
use sterna_node_provision::administration::Administration;
use sterna_node_provision::plan::{Action, Step};
use sterna_node_provision::{AuditLog, Provisioner};
use sterna_storage_auxiliary::trace::TraceStore;
use sterna_storage_types::boxed;

use super::state::ApiState;

/// Entries of the audit log that a sync writes at the same time.
const CONCURRENT_ENTRIES: usize = 100;

/// Returns a provisioner that records its changes in the audit log, unless that is off.
pub fn provisioner(administration: Administration, audit: TraceStore) -> Provisioner {
    let audit = SyncSourceAudit { config: administration.config.clone(), store: audit };
    Provisioner::new(administration, Some(Arc::new(audit)))
}

impl ApiState {
    /// Returns the planner and executor for the changes that sources send.
    pub fn provisioner(&self) -> &Provisioner {
        self.sync.provisioner()
    }
}

struct SyncSourceAudit {
    config: LiveConfig,
    store: TraceStore,
}

#[boxed]
impl AuditLog for SyncSourceAudit {
    async fn record(&self, actor: &str, steps: &[Step]) {
        if !self.config.current().audit.is_on() {
            return;
        }
        for steps in steps.chunks(CONCURRENT_ENTRIES) {
            let mut writes = Vec::with_capacity(steps.len());
            for step in steps {
                writes.push(Box::pin(store(&self.store, recorded(actor, step))));
            }
            join_all(writes).await;
        }
    }
}

pub(super) fn recorded(actor: &str, step: &Step) -> RecordedChange {
    let text = |value: &Value| match value {
        Value::Null => None,
        Value::String(text) => Some(text.clone()),
        value => Some(value.to_string()),
    };
    let verb = match step.action {
        Action::Create => "Creates",
        Action::Change => "Changes",
        Action::Delete => "Deletes",
        Action::Adopt => "Adopts",
        Action::Rename => "Renames",
        Action::Suspend => "Suspends",
        Action::Resume => "Resumes",
    };
    let kind = step.kind.as_str();
    let article = if kind.starts_with('a') { "an" } else { "a" };
    let old =
        step.fields.iter().filter(|_| step.action == Action::Rename).filter_map(|field| text(&field.old));
    RecordedChange {
        actor: actor.to_owned(),
        action: format!("{} {kind}", step.action.as_str()),
        summary: format!("{verb} {article} {kind}"),
        objects: [step.name.clone()].into_iter().chain(old).collect(),
        values: step
            .fields
            .iter()
            .map(|field| (field.name.clone(), (text(&field.old), text(&field.new))))
            .collect(),
        ..RecordedChange::default()
    }
}
