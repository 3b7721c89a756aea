//! Handlers for the settings that the cluster stores. Requests may contain secrets, so these handlers write their own
//! entries of the audit log.

use std::collections::BTreeSet;
use std::time::Duration;

use axum::Json;
use serde_json::json;
use sterna_node_api::{
    ConfigChange, ConfigChangedView, ConfigNodeView, ConfigRevisionView, ConfigRollback, ConfigSettingView,
    ConfigValueView, ConfigView, Page, PageQuery,
};
use sterna_node_cluster::propagation::PROPAGATION_TIMEOUT;
use sterna_node_config::catalogue::{self, Scope};
use sterna_node_config::{ClusterValues, ConfigErrors};
use sterna_node_operations::audit_log::{AUDIT_VALUES, RecordedChange, store};
use sterna_node_operations::doctor::{config_differences, last_readable_config, overrides_cluster};
use sterna_storage_directory::{ConfigOrigin, check_configuration_size};
use sterna_storage_mail::queue::{NodeSettings, RunningNodes};
use sterna_storage_types::{Error, spawn_blocking};

use crate::http::author::Author;
use crate::http::error::{ApiError, ApiResult};
use crate::http::extract::{ApiJson, ApiQuery};
use crate::http::state::{ApiState, Context};

/// Maximum revisions on one page of the history of the configuration. Each may change 64 KiB of settings.
///
/// Past the limit: the page ends; `next` leads to the rest.
const CONFIG_PAGE_REVISIONS: usize = 20;
/// Attempts to store a change. An attempt is repeated only if another change has succeeded meanwhile.
const CHANGE_ATTEMPTS: usize = 100;
/// Interval at which a change reads the reports of the nodes while it waits for them.
const REPORT_INTERVAL: Duration = Duration::from_millis(20);

/// The values of a revision.
struct Stored {
    number: u64,
    /// Whether it can be read. If not, `values` are those of the last revision that can, which the nodes run.
    is_readable: bool,
    values: ClusterValues,
}

impl Stored {
    /// Bypasses the cache, which may lack what another node has just stored.
    async fn newest(state: &ApiState) -> ApiResult<Self> {
        let newest = state.directory.configuration_history(None, 1).await?.pop().unwrap_or_default();
        let (readable, values) = match ClusterValues::of(&newest) {
            Some(values) => (newest.number, values),
            None => last_readable_config(&state.directory, Some(newest.number)).await?,
        };
        Ok(Self { number: newest.number, is_readable: readable == newest.number, values })
    }

    /// Says what to do if it cannot be read.
    fn advice(&self) -> String {
        format!("revision {} cannot be read: run `sterna config rollback` with the admin token", self.number)
    }
}

/// Returns `None` if the revision is not kept, or cannot be read. Revision 0 has no values.
async fn values_of(state: &ApiState, number: u64) -> ApiResult<Option<ClusterValues>> {
    let (found, values) = last_readable_config(&state.directory, number.checked_add(1)).await?;
    Ok((found == number).then_some(values))
}

/// A request that replaces the values of the newest revision.
struct Replacement<'a> {
    state: &'a ApiState,
    author: &'a Author,
    origin: ConfigOrigin,
    dry_run: bool,
}

pub(in crate::http) async fn show(state: Context) -> ApiResult<Json<ConfigView>> {
    let Stored { number, values, .. } = Stored::newest(&state).await?;
    let RunningNodes { reports, silent } = state.queue.running_nodes().await?;
    let shown = values.shown();
    let settings = catalogue::settings().iter().filter(|setting| setting.scope == Scope::Cluster);
    let settings = settings.map(|setting| ConfigSettingView {
        value: shown.get(&setting.key).map(|value| json!(value)),
        key: setting.key.clone(),
        default: setting.default.as_ref().map(|value| json!(value)),
        example: setting.example.to_owned(),
        description: setting.description.clone(),
        needs_restart: setting.needs_restart,
        needs_token: setting.needs_token,
    });
    Ok(Json(ConfigView {
        revision: number,
        settings: settings.collect(),
        differences: config_differences(&values, &reports),
        nodes: reports.into_iter().map(node_view).collect(),
        silent_nodes: silent,
    }))
}

pub(in crate::http) async fn history(
    state: Context,
    query: ApiQuery<PageQuery>,
) -> ApiResult<Json<Page<ConfigRevisionView>>> {
    let before = query.0.after.as_deref().map(str::parse).transpose();
    let before = before.map_err(|_| ApiError::invalid("not the number of a revision").in_field("after"))?;
    let limit = query.0.limit.unwrap_or(CONFIG_PAGE_REVISIONS).clamp(1, CONFIG_PAGE_REVISIONS);
    let revisions = state.directory.configuration_history(before, usize::MAX).await?;
    let mut items = Vec::new();
    for (at, revision) in revisions.iter().enumerate().take(limit) {
        let old = revisions[at + 1..].iter().find_map(ClusterValues::of).unwrap_or_default();
        let new = ClusterValues::of(revision);
        items.push(ConfigRevisionView {
            revision: revision.number,
            at: revision.at,
            author: revision.author.clone(),
            rollback_to: if let ConfigOrigin::Rollback(number) = revision.origin {
                Some(number)
            } else {
                None
            },
            merged: revision.origin == ConfigOrigin::Merge,
            unreadable: new.is_none(),
            changes: new.map(|new| changes_between(&old, &new, old.changed_keys(&new))).unwrap_or_default(),
        });
    }
    let next = items.last().filter(|_| revisions.len() > limit).map(|last| last.revision.to_string());
    Ok(Json(Page { items, next }))
}

pub(in crate::http) async fn change(
    state: Context,
    author: Author,
    change: ApiJson<ConfigChange>,
) -> ApiResult<Json<ConfigChangedView>> {
    let change = change.0;
    let keys: Vec<String> = change.set.keys().chain(&change.unset).cloned().collect();
    let replacement =
        Replacement { state: &state, author: &author, origin: ConfigOrigin::Change, dry_run: change.dry_run };
    for _ in 0..CHANGE_ATTEMPTS {
        let newest = Stored::newest(&state).await?;
        if !newest.is_readable {
            return Err(ApiError::invalid(newest.advice()));
        }
        if let Some(number) = change.based_on {
            let changed = values_of(&state, number).await?.map(|read| read.changed_keys(&newest.values));
            if changed.is_none_or(|changed| changed.iter().any(|key| keys.contains(key))) {
                return Err(conflict());
            }
        }
        let (values, changed) = with_change(&newest.values, &change)?;
        if let Some(reply) = replacement.run(&newest, &values, changed, &keys).await? {
            return Ok(Json(reply));
        }
    }
    Err(conflict())
}

pub(in crate::http) async fn roll_back(
    state: Context,
    author: Author,
    rollback: ApiJson<ConfigRollback>,
) -> ApiResult<Json<ConfigChangedView>> {
    let newest = Stored::newest(&state).await?;
    // That revision may have a value that only the token may change.
    if !newest.is_readable && author.caller.signed_in().is_some() {
        return Err(ApiError::forbidden(newest.advice()));
    }
    let (number, target) = match rollback.0.revision {
        None => last_readable_config(&state.directory, Some(newest.number)).await?,
        Some(number) => {
            let missing = || ApiError::not_found(format!("readable revision {number}")).in_field("revision");
            (number, values_of(&state, number).await?.ok_or_else(missing)?)
        }
    };
    let origin = ConfigOrigin::Rollback(number);
    let replacement = Replacement { state: &state, author: &author, origin, dry_run: rollback.0.dry_run };
    // Another attempt would undo a change that the caller has not seen.
    let keys = newest.values.changed_keys(&target);
    let reply = replacement.run(&newest, &target, keys.clone(), &keys).await?;
    reply.map(Json).ok_or_else(conflict)
}

impl Replacement<'_> {
    /// Checks and stores `values`, in which the keys `changed` are new, and reports what the nodes make of `keys`.
    /// Returns `None` if `old` is no longer the newest revision.
    async fn run(
        &self,
        old: &Stored,
        values: &ClusterValues,
        changed: Vec<String>,
        keys: &[String],
    ) -> ApiResult<Option<ConfigChangedView>> {
        let changes = changes_between(&old.values, values, changed);
        let mut warnings = if changes.is_empty() { Vec::new() } else { self.check(values, &changes).await? };
        if self.dry_run && !old.is_readable {
            warnings.push(format!("revision {} cannot be read, and would be replaced", old.number));
        }
        let stored = !self.dry_run && (!changes.is_empty() || !old.is_readable);
        if stored && !self.store(old.number, values, &changes).await? {
            return Ok(None);
        }
        let revision = old.number + u64::from(stored);
        // The revision is stored, so the request must not fail from here on.
        let running = running_after(self.state, revision).await;
        if running.is_none() {
            warnings.push("the reports of the nodes cannot be read".to_owned());
        }
        let RunningNodes { reports, silent } = running.unwrap_or_default();
        let of_nodes = reports.len() + silent;
        let exceptions = reports.into_iter().filter_map(|mut node| {
            node.in_file.retain(|key, text| keys.contains(key) && overrides_cluster(values, key, text));
            node.awaiting_restart.retain(|key| keys.contains(key));
            let follows = node.seen >= revision && node.problem.is_none();
            (!follows || !node.in_file.is_empty() || !node.awaiting_restart.is_empty())
                .then(|| node_view(node))
        });
        let exceptions = exceptions.collect();
        Ok(Some(ConfigChangedView {
            revision,
            stored,
            changes,
            warnings,
            of_nodes,
            silent_nodes: silent,
            exceptions,
        }))
    }

    /// Fails unless the author may make the changes and the values are valid. Returns warnings.
    async fn check(&self, values: &ClusterValues, changes: &[ConfigValueView]) -> ApiResult<Vec<String>> {
        let mut warnings = Vec::new();
        for ConfigValueView { key, .. } in changes {
            let setting = catalogue::setting(key);
            // An unknown setting is one of a later release, and may need the token there.
            if self.author.caller.signed_in().is_some() && setting.is_none_or(|setting| setting.needs_token) {
                return Err(
                    ApiError::forbidden(format!("only the admin token may change {key}")).in_field(key)
                );
            }
            if self.dry_run && setting.is_some_and(|setting| setting.needs_restart) {
                warnings.push(format!("{key} applies only after a restart"));
            }
        }
        check_configuration_size(&values.to_text())?;
        let config = self.state.config.clone();
        let values = values.clone();
        // The check waits while the node applies another revision.
        warnings.extend(
            spawn_blocking(move || config.check(&values))
                .await
                .map_err(ApiError::internal)?
                .map_err(refusal)?,
        );
        Ok(warnings)
    }

    /// Stores the revision after `newest`, and records it. Returns `false` if another request was faster.
    async fn store(
        &self,
        newest: u64,
        values: &ClusterValues,
        changes: &[ConfigValueView],
    ) -> ApiResult<bool> {
        self.author.caller.check_confirmed()?;
        // The change that turns the audit log off is its last entry.
        let audit = self.state.audit();
        match self
            .state
            .directory
            .store_configuration(newest, &self.author.name(), self.origin, &values.to_text())
            .await
        {
            Err(Error::Changed(_)) => return Ok(false),
            stored => stored?,
        }
        let Some(audit) = audit else { return Ok(true) };
        let text = |value: &Option<serde_json::Value>| {
            value.as_ref().map(|value| value.as_str().map_or_else(|| value.to_string(), str::to_owned))
        };
        // The route, and its summary.
        let (action, summary) = match self.origin {
            ConfigOrigin::Rollback(_) => ("POST /config/rollback", "Rolls the configuration back"),
            _ => ("PATCH /config", "Changes the configuration of the cluster"),
        };
        // The rollback of an unreadable revision may have no changes.
        for changes in changes.chunks(AUDIT_VALUES).chain(changes.is_empty().then_some(changes)) {
            let entry = RecordedChange {
                action: action.to_owned(),
                summary: summary.to_owned(),
                values: changes
                    .iter()
                    .map(|one| (one.key.clone(), (text(&one.old), text(&one.new))))
                    .collect(),
                mail_access: true,
                ..self.author.entry()
            };
            store(audit, entry).await;
        }
        Ok(true)
    }
}

/// Returns the new values, and the keys that count as changed. A value with a secret always does: otherwise the reply
/// would confirm a guess of the stored secret.
fn with_change(old: &ClusterValues, change: &ConfigChange) -> ApiResult<(ClusterValues, Vec<String>)> {
    let mut values = old.clone();
    let mut changed = BTreeSet::new();
    for (key, value) in &change.set {
        if change.unset.contains(key) {
            return Err(ApiError::invalid(format!("{key} is both set and unset")).in_field(key));
        }
        let value = serde_json::from_value(value.clone());
        let value = value.map_err(|_| {
            ApiError::invalid(format!("TOML cannot express the value of {key}")).in_field(key)
        })?;
        changed.extend(ClusterValues::has_secret(&value).then(|| key.clone()));
        values.set(key, value).map_err(refusal)?;
    }
    change.unset.iter().try_for_each(|key| values.unset(key)).map_err(refusal)?;
    changed.extend(old.changed_keys(&values));
    Ok((values, Vec::from_iter(changed)))
}

/// Returns the changes of `keys` without their secrets.
fn changes_between(old: &ClusterValues, new: &ClusterValues, keys: Vec<String>) -> Vec<ConfigValueView> {
    let shown = [old.shown(), new.shown()];
    let change = |key: String| {
        let [old, new] = shown.each_ref().map(|values| values.get(&key).map(|value| json!(value)));
        ConfigValueView { key, old, new }
    };
    keys.into_iter().map(change).collect()
}

/// Returns the reports once all nodes have seen the revision, or the last ones before the timeout.
async fn running_after(state: &ApiState, revision: u64) -> Option<RunningNodes> {
    let mut last = None;
    let wait = async {
        loop {
            if let Ok(running) = state.queue.running_nodes().await
                && last.insert(running).reports.iter().all(|node| node.seen >= revision)
            {
                return;
            }
            tokio::time::sleep(REPORT_INTERVAL).await;
        }
    };
    let _ = tokio::time::timeout(PROPAGATION_TIMEOUT, wait).await;
    last
}

fn node_view(status: NodeSettings) -> ConfigNodeView {
    let NodeSettings { name, node, seen, running, problem, in_file, awaiting_restart, .. } = status;
    ConfigNodeView { name, node, seen, running, problem, in_file, awaiting_restart }
}

fn refusal(ConfigErrors { errors, .. }: ConfigErrors) -> ApiError {
    let lines = errors.iter().map(|error| match error.key.as_str() {
        "" => error.message.trim_end().to_owned(),
        key => format!("{key}: {}", error.message.trim_end()),
    });
    let refusal = ApiError::invalid(lines.collect::<Vec<_>>().join("\n"));
    match errors.iter().find(|error| !error.key.is_empty()) {
        Some(error) => refusal.in_field(&error.key),
        None => refusal,
    }
}

fn conflict() -> ApiError {
    Error::Changed("the configuration".into()).into()
}
