//! Applies the table `[config]`, as one revision of the cluster's settings.

use std::collections::BTreeMap;

use anyhow::Context as _;
use serde_json::{Value, json};
use sterna_node_api::client::{Refusal, requests};
use sterna_node_api::{ConfigChange, ConfigChangedView};
use sterna_node_config::ClusterValues;
use sterna_node_provision::applied::{ConfigDecision, ConfigRun, Fingerprints, StatedValue};
use sterna_node_provision::plan::{Action, Difference, Kind, Step};

use super::arguments::ApplyArgs;
use super::file::ConfigTable;
use super::record;
use crate::cli::api_commands::ApiCommands;

/// What a run has done with the settings.
#[derive(Default)]
pub(super) struct AppliedConfig {
    pub(super) step: Option<Step>,
    pub(super) drift: Option<Step>,
    pub(super) reply: Option<ConfigChangedView>,
}

impl ApiCommands {
    /// Makes the changes that the table has had since it was last applied. A dry run has the server check them.
    pub(super) async fn apply_config(
        &self,
        table: &ConfigTable,
        last: &Fingerprints,
        arguments: &ApplyArgs,
    ) -> anyhow::Result<AppliedConfig> {
        let ApplyArgs { dry_run, force, .. } = *arguments;
        let view = self.client.send(&requests::config()).await?;
        let stored = view.settings.into_iter().filter_map(|one| Some((one.key, one.value?))).collect();
        let mut stated = compare_config(table, &stored)?;
        for (key, one) in stated.iter_mut().filter(|(_, one)| one.has_secret() && !one.differs) {
            one.differs = !self.has_applied_secret(key, &one.masked, last).await?;
        }
        let file_name = &table.file_name;
        let run =
            ConfigRun { file_name, stated: &stated, stored: &stored, last, force, new_salt: rand::random() };
        let ConfigDecision { changes, drift, mut after } = run.decide()?;
        let mut change = ConfigChange { based_on: Some(view.revision), dry_run, ..ConfigChange::default() };
        for Difference { name, .. } in &changes {
            match stated.get(name) {
                Some(one) => drop(change.set.insert(name.clone(), one.value.clone())),
                None => change.unset.push(name.clone()),
            }
        }
        let reply = match changes.is_empty() {
            true => None,
            false => Some(self.client.send(&requests::change_config(&change)).await?),
        };
        for (key, one) in stated.iter().filter(|(_, one)| one.has_secret()) {
            match reply.as_ref().filter(|_| change.set.contains_key(key)) {
                Some(reply) => ConfigRun::set_matching_revision(&mut after, key, reply.revision),
                None if one.differs => {}
                // Old revisions are deleted, so each run records the newest.
                None => ConfigRun::set_matching_revision(&mut after, key, view.revision),
            }
        }
        if !dry_run {
            record::write(&self.client, last, &after).await.context("run the same command again")?;
        }
        let step = |fields: Vec<Difference>| {
            (!fields.is_empty()).then(|| Step { fields, ..Step::plain(Action::Change, Kind::Config, &"") })
        };
        Ok(AppliedConfig { step: step(changes), drift: step(drift), reply })
    }

    /// Returns whether a setting is known to have the secret that was last applied. The server only compares two of its
    /// own revisions, so the answer confirms no guess.
    async fn has_applied_secret(
        &self,
        key: &str,
        masked: &Value,
        last: &Fingerprints,
    ) -> anyhow::Result<bool> {
        let Some(revision) = ConfigRun::matching_revision(last, key) else { return Ok(false) };
        let set = BTreeMap::from([(key.to_owned(), masked.clone())]);
        let probe = ConfigChange { set, based_on: Some(revision), dry_run: true, ..ConfigChange::default() };
        match self.client.send(&requests::change_config(&probe)).await {
            Err(error) if Refusal::is(&error, "changed") => Ok(false),
            reply => reply.map(|_| true),
        }
    }
}

/// Masks the table's values, and compares them with the cluster's.
fn compare_config(
    table: &ConfigTable,
    stored: &BTreeMap<String, Value>,
) -> anyhow::Result<BTreeMap<String, StatedValue>> {
    let mut values = ClusterValues::default();
    for (key, value) in &table.values {
        values.set(key, value.clone())?;
    }
    let shown = values.shown();
    let stated = table.values.iter().map(|(key, value)| {
        let masked = json!(shown.get(key));
        (key.clone(), StatedValue { value: json!(value), differs: stored.get(key) != Some(&masked), masked })
    });
    Ok(stated.collect())
}
