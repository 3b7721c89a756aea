//! Merges the cluster's settings. Those that only the former primary region has changed become one new revision, and
//! the report names the others.

use std::collections::BTreeSet;

use sterna_node_config::{ClusterValues, LiveConfig, catalogue};
use sterna_storage_directory::{
    ConfigOrigin, ConfigRevision, Directory, check_configuration_size, former_configuration_history,
};
use sterna_storage_kv::merge::Unmerged;
use sterna_storage_kv::merge::position::{self, Treatment};
use sterna_storage_kv::moving::DatabaseRole;
use sterna_storage_mail::former_changes::DatabasePair;
use sterna_storage_types::{ClusterKey, Error, Result, spawn_blocking};

/// Attempts to store the revision. An attempt is repeated only if another revision was stored meanwhile.
const STORE_ATTEMPTS: usize = 10;

/// The merge of one former node's settings.
pub(super) struct ConfigurationMerge<'a> {
    pub(super) databases: &'a DatabasePair<'a>,
    pub(super) former_key: &'a ClusterKey,
    pub(super) directory: &'a Directory,
    pub(super) live: &'a LiveConfig,
    pub(super) is_dry_run: bool,
}

impl ConfigurationMerge<'_> {
    /// Returns what stays unmerged. Safe to repeat. Must precede the merge of the directory, which marks the former
    /// database as applied.
    pub(super) async fn run(&self) -> Result<Vec<Unmerged>> {
        let DatabasePair { former, former_version, here } = *self.databases;
        let treatment = position::begin(here, DatabaseRole::Config, former_version, !self.is_dry_run).await?;
        if treatment == Treatment::Skip {
            return Ok(Vec::new());
        }
        let former = former_configuration_history(former, self.former_key).await?;
        for _ in 0..STORE_ATTEMPTS {
            let here = self.directory.configuration_history(None, usize::MAX).await?;
            let newest = here.first().map_or(0, |newest| newest.number);
            let live = self.live.clone();
            let former = former.clone();
            // The check waits while the node applies a revision.
            let planned = spawn_blocking(move || {
                let fits = |values: &ClusterValues| {
                    check_configuration_size(&values.to_text()).is_ok() && live.check(values).is_ok()
                };
                plan(&former, &here, &fits)
            });
            let Plan { values, keys, author, mut left } = planned.await.map_err(|_| Error::Closed)?;
            if keys.is_empty() || treatment == Treatment::Report {
                left.extend(keys.iter().map(|key| line(key, "changed")));
                return Ok(left);
            }
            match self
                .directory
                .store_configuration(newest, &author, ConfigOrigin::Merge, &values.to_text())
                .await
            {
                Err(Error::Changed(_)) => {}
                stored => return stored.map(|()| left),
            }
        }
        Err(Error::Overloaded("the settings change faster than they can be merged".into()))
    }
}

/// A revision that can be read, and the keys that it has changed.
struct Step<'a> {
    revision: &'a ConfigRevision,
    values: ClusterValues,
    keys: Vec<String>,
}

/// The revision to store, and the lines of the report.
#[derive(Default)]
struct Plan {
    values: ClusterValues,
    /// The keys that `values` takes from the former region.
    keys: Vec<String>,
    author: String,
    left: Vec<Unmerged>,
}

fn line(key: &str, change: &str) -> Unmerged {
    Unmerged::change(format!("setting {key}"), change)
}

/// Returns the steps of a history, oldest first.
fn steps(history: &[ConfigRevision]) -> Vec<Step<'_>> {
    let mut steps = Vec::new();
    for revision in history.iter().rev() {
        if let Some(values) = ClusterValues::of(revision) {
            let keys = values.changed_keys(&last_values(&steps));
            steps.push(Step { revision, values, keys });
        }
    }
    steps
}

fn last_values(steps: &[Step<'_>]) -> ClusterValues {
    steps.last().map(|step| step.values.clone()).unwrap_or_default()
}

/// Compares two histories, which have the newest revision first.
fn plan(former: &[ConfigRevision], here: &[ConfigRevision], fits: &dyn Fn(&ClusterValues) -> bool) -> Plan {
    let is_in = |history: &[ConfigRevision], one: &ConfigRevision| {
        history.iter().any(|other| (other.number, other.id) == (one.number, one.id))
    };
    let is_unreadable = |revision: &&ConfigRevision| ClusterValues::of(revision).is_none();
    let theirs = steps(former);
    let ours = steps(here);
    let wanted = last_values(&theirs);
    let mut plan = Plan { values: last_values(&ours), ..Plan::default() };
    if let Some(newest) = former.first().filter(is_unreadable).filter(|newest| !is_in(here, newest)) {
        plan.left
            .push(Unmerged::change(format!("revision {} of the settings", newest.number), "cannot be read"));
    }

    let common = ours.iter().rposition(|step| is_in(former, step.revision));
    let (shared, own) = ours.split_at(common.map_or(0, |at| at + 1));
    // Without a common revision, the base has no values, unless a region has deleted that revision since.
    let is_whole = |history: &[ConfigRevision]| history.last().is_none_or(|oldest| oldest.number == 1);
    let has_base = common.is_some() || is_whole(former) && is_whole(here);
    let mut base = last_values(shared);
    // What a merge has applied belongs to the base, so that no later merge undoes a change of it.
    for step in own.iter().filter(|step| step.revision.origin == ConfigOrigin::Merge) {
        base.copy_from(&step.values, &step.keys);
    }
    let changed_there = base.changed_keys(&wanted);
    let changed_here = base.changed_keys(&plan.values);
    let mut keys = Vec::new();
    for key in plan.values.changed_keys(&wanted) {
        let obstacle = match catalogue::setting(&key) {
            _ if !has_base => "differs",
            _ if !changed_there.contains(&key) => continue,
            _ if changed_here.contains(&key) => "changed in both regions",
            _ if here.first().filter(is_unreadable).is_some() => "changed",
            Some(setting) if !setting.needs_token => {
                keys.push(key);
                continue;
            }
            _ => "changed, and needs the admin token",
        };
        plan.left.push(line(&key, obstacle));
    }

    // Values may depend on each other, so all are tried together first.
    for tried in std::iter::once(&keys[..]).chain(keys.chunks(1)) {
        let mut next = plan.values.clone();
        next.copy_from(&wanted, tried);
        if next != plan.values && fits(&next) {
            plan.values = next;
            plan.keys.extend_from_slice(tried);
        }
    }
    let unfit = keys.iter().filter(|key| !plan.keys.contains(key));
    plan.left.extend(unfit.map(|key| line(key, "changed, and does not fit the other settings")));
    let last_change = |key| theirs.iter().rfind(|step| step.keys.contains(key));
    let authors: BTreeSet<&str> =
        plan.keys.iter().filter_map(last_change).map(|step| step.revision.author.as_str()).collect();
    plan.author = Vec::from_iter(authors).join(", ");
    plan
}

#[cfg(test)]
mod tests {
    use sterna_storage_types::Secret;

    use super::*;

    const KEY: &str = "smtp.recipients";

    fn revision(number: u64, author: &str, recipients: u32) -> ConfigRevision {
        ConfigRevision {
            number,
            id: recipients.into(),
            author: author.to_owned(),
            origin: if author == "merge" { ConfigOrigin::Merge } else { ConfigOrigin::Change },
            text: Some(Secret::new(format!("'{KEY}' = {recipients}"))),
            ..ConfigRevision::default()
        }
    }

    /// Returns the author of the revision, followed by the lines.
    fn outcome(former: &[ConfigRevision], here: &[ConfigRevision]) -> String {
        let Plan { author, left, .. } = plan(former, here, &|_| true);
        left.into_iter().fold(author, |all, line| all + &line.change)
    }

    #[test]
    fn repeated_merge_undoes_no_later_change() {
        let former = [revision(3, "bob", 300), revision(2, "ann", 200), revision(1, "both", 100)];
        let here = [revision(3, "eve", 100), revision(2, "merge", 200), revision(1, "both", 100)];
        assert_eq!(outcome(&former[1..], &here[2..]), "ann");
        assert_eq!(outcome(&former[1..], &here), "");
        assert_eq!(outcome(&former, &here[1..]), "bob");
        assert_eq!(outcome(&former, &here), "changed in both regions");
    }

    #[test]
    fn unknown_base_or_unreadable_revision_is_reported() {
        let first = [revision(1, "ann", 100)];
        assert_eq!(outcome(&first, &[]), "ann");
        assert_eq!(outcome(&first, &[revision(101, "eve", 200)]), "differs");
        let damaged = [ConfigRevision { text: None, ..revision(1, "eve", 200) }];
        assert_eq!(outcome(&damaged, &[]), "cannot be read");
        assert_eq!(outcome(&first, &damaged), "changed");
    }
}
