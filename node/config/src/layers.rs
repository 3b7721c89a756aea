//! Combines a node's file with the values of the cluster. A value in the file wins.

use toml::{Table, Value};

use super::catalogue::{self, Scope, Setting};
use super::cluster_values::{ClusterValues, Values};
use super::environment::Environment;
use super::error::ConfigErrors;
use super::settings::Config;

/// Returns those values whose setting is known and selected.
pub(crate) fn select(values: &Values, is_selected: fn(&Setting) -> bool) -> Values {
    let settings = catalogue::settings().iter().filter(|setting| is_selected(setting));
    settings.filter_map(|setting| Some((setting.key.clone(), values.get(&setting.key)?.clone()))).collect()
}

/// Returns the values that the cluster can give to this release.
pub(crate) fn usable(cluster: &ClusterValues) -> Values {
    select(&cluster.0, |setting| setting.scope == Scope::Cluster)
}

/// Returns both values together. Those of `upper` win.
pub(crate) fn over(upper: &Values, mut lower: Values) -> Values {
    lower.extend(upper.clone());
    lower
}

/// Returns what a node runs that has started with `started` and should have `wanted`, and the keys that await a
/// restart.
pub(crate) fn without_restart(started: &Values, wanted: &Values) -> (Values, Vec<String>) {
    let mut running = wanted.clone();
    let mut waiting = Vec::new();
    for Setting { key, default, .. } in catalogue::settings().iter().filter(|one| one.needs_restart) {
        if started.get(key).or(default.as_ref()) != wanted.get(key).or(default.as_ref()) {
            running.remove(key);
            running.extend(started.get(key).map(|value| (key.clone(), value.clone())));
            waiting.push(key.clone());
        }
    }
    (running, waiting)
}

/// Checks the values as if they stood in one file, and returns that configuration.
pub(crate) fn parse(values: Values) -> Result<Config, ConfigErrors> {
    let mut root = Table::new();
    for (key, value) in values {
        insert(&mut root, &key, value);
    }
    Config::parse_with(&root.to_string(), &Environment::read()).map_err(ConfigErrors::without_lines)
}

fn insert(table: &mut Table, key: &str, value: Value) {
    match key.split_once('.') {
        Some((section, rest)) => {
            if let Value::Table(section) = table.entry(section).or_insert(Table::new().into()) {
                insert(section, rest, value);
            }
        }
        None => drop(table.insert(key.to_owned(), value)),
    }
}
