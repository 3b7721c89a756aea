//! The settings that the cluster stores for all nodes: which values it takes, and how they are shown without secrets.

use std::collections::BTreeMap;

use sterna_storage_directory::ConfigRevision;
use sterna_storage_types::Secret;
use toml::{Table, Value};

use super::catalogue::{self, Scope, Setting, names_file, names_secret};
use super::error::ConfigErrors;

/// Stands for a secret in what is shown.
pub const SEALED: &str = "(sealed)";

/// Length from which the first label of a DNS list's zone counts as a key. That of Spamhaus has 26, and that of Abusix 32.
const LIST_KEY_CHARACTERS: usize = 12;

/// Values by the keys of their settings.
pub(crate) type Values = BTreeMap<String, Value>;

/// The values that the cluster stores. They include secrets.
#[derive(Clone, Default, PartialEq)]
pub struct ClusterValues(pub(crate) Values);

impl ClusterValues {
    /// Reads a result of [`Self::to_text`]. Settings of later releases are kept.
    pub fn parse(stored: &str) -> Result<Self, ConfigErrors> {
        let table: Table = stored.parse().map_err(|_| ConfigErrors::of_key("", "is not TOML"))?;
        Ok(Self(table.into_iter().collect()))
    }

    /// Returns the values of a revision, or `None` if this release cannot read it.
    pub fn of(revision: &ConfigRevision) -> Option<Self> {
        Self::parse(revision.text.as_ref()?.expose()).ok()
    }

    /// Returns the text to store: a TOML table with the whole keys as names.
    pub fn to_text(&self) -> Secret<String> {
        Secret::new(Table::from_iter(self.0.clone()).to_string())
    }

    /// Sets a value, without checking its type or range. A table that is given as [`Self::shown`] has it keeps its
    /// secrets. Any other must repeat them, so that nobody can lead a secret to another server.
    pub fn set(&mut self, key: &str, mut value: Value) -> Result<(), ConfigErrors> {
        let setting = of_cluster(key)?;
        let refuse = |problem: &str| Err(ConfigErrors::of_key(key, problem));
        // The parser would also take a list of values for a table, whose paths and secrets have no names.
        if setting.example.is_empty() && !value.as_array().is_some_and(|all| all.iter().all(Value::is_table))
        {
            return refuse("expected a list of tables");
        } else if setting.example.starts_with('{') && !value.is_table() {
            return refuse(&format!("expected a table, for example: {}", setting.example));
        }
        let mut stored = self.0.get(key).cloned();
        let mut stored: Vec<&mut Table> = stored.iter_mut().flat_map(tables_in).collect();
        for table in tables_in(&mut value) {
            for (name, field) in &*table {
                let is_socket =
                    key.starts_with("filters.") && field.as_str().is_some_and(|to| to.starts_with('/'));
                if names_file(name) || is_socket && !names_secret(name) {
                    let advice = match name.strip_suffix("_file") {
                        Some(secret) => format!("give the secret itself as {secret}"),
                        None => "keep this setting there".to_owned(),
                    };
                    return refuse(&format!("{name} is a path, which only a node's file can have: {advice}"));
                }
            }
            if table.values().filter_map(Value::as_str).any(|field| field.starts_with(SEALED)) {
                let Some(same) = stored.iter().position(|one| masked_table(one) == *table) else {
                    return refuse(&format!("a changed table needs its secret again, in place of {SEALED}"));
                };
                *table = stored.remove(same).clone();
            }
        }
        self.0.insert(key.to_owned(), value);
        Ok(())
    }

    /// Removes a value, if it is set.
    pub fn unset(&mut self, key: &str) -> Result<(), ConfigErrors> {
        match self.0.remove(key) {
            Some(_) => Ok(()),
            None => of_cluster(key).map(drop),
        }
    }

    /// Gives each of `keys` the value that `other` has for it, or none.
    pub fn copy_from(&mut self, other: &Self, keys: &[String]) {
        for key in keys {
            self.0.remove(key);
            self.0.extend(other.0.get(key).map(|value| (key.clone(), value.clone())));
        }
    }

    /// Returns the values without their secrets.
    pub fn shown(&self) -> BTreeMap<String, Value> {
        self.0.iter().map(|(key, value)| (key.clone(), masked(value.clone()))).collect()
    }

    /// Returns whether a value for [`Self::set`] has a secret itself, and not only [`SEALED`].
    pub fn has_secret(value: &Value) -> bool {
        masked(value.clone()) != *value
    }

    /// Returns the keys whose values differ, sorted.
    pub fn changed_keys(&self, other: &Self) -> Vec<String> {
        let mut all = self.0.clone();
        all.extend(other.0.clone());
        all.into_keys().filter(|key| self.0.get(key) != other.0.get(key)).collect()
    }
}

/// Returns a setting that the cluster can store.
fn of_cluster(key: &str) -> Result<&'static Setting, ConfigErrors> {
    let whole = |one: &Setting| key.strip_prefix(&one.key).is_some_and(|rest| rest.starts_with('.'));
    let problem = match catalogue::settings().iter().find(|one| one.key == key || whole(one)) {
        Some(one) if one.scope == Scope::Machine => {
            "belongs to a machine: set it in the node's file".to_owned()
        }
        Some(one) if one.key == key => return Ok(one),
        Some(one) => format!("is a part of {}, which is set as a whole", one.key),
        None => "no such setting: `sterna config get` lists them".to_owned(),
    };
    Err(ConfigErrors::of_key(key, &problem))
}

/// Returns the value if it is a table, or the tables in a list.
fn tables_in(value: &mut Value) -> Vec<&mut Table> {
    match value {
        Value::Table(table) => vec![table],
        Value::Array(items) => items.iter_mut().filter_map(Value::as_table_mut).collect(),
        _ => Vec::new(),
    }
}

fn masked(mut value: Value) -> Value {
    tables_in(&mut value).into_iter().for_each(|table| *table = masked_table(table));
    value
}

fn masked_table(table: &Table) -> Table {
    let shown = |name: &str, field: &Value| {
        let labels: Vec<&str> = field.as_str().unwrap_or_default().trim_end_matches('.').split('.').collect();
        match labels[..] {
            _ if names_secret(name) => SEALED.into(),
            // The zone of a DNS list may begin with the customer's key, which is longer than the name of a list.
            [first, .., domain, top] if name == "zone" && first.len() >= LIST_KEY_CHARACTERS => {
                format!("{SEALED}.{domain}.{top}").into()
            }
            _ => field.clone(),
        }
    };
    table.iter().map(|(name, field)| (name.clone(), shown(name, field))).collect()
}

/// Returns the values in a table that has the form of the configuration file. It keeps unknown keys.
pub fn flatten(table: Table) -> BTreeMap<String, Value> {
    let mut values = Values::new();
    let mut rest: Vec<_> = table.into_iter().collect();
    while let Some((key, value)) = rest.pop() {
        match value {
            Value::Table(table) if catalogue::setting(&key).is_none() => {
                rest.extend(table.into_iter().map(|(name, value)| (format!("{key}.{name}"), value)));
            }
            value => drop(values.insert(key, value)),
        }
    }
    values
}

#[cfg(test)]
mod tests {
    use super::*;

    fn set(values: &mut ClusterValues, key: &str, value: &str) -> Result<(), String> {
        values.set(key, value.parse().expect("TOML")).map_err(|error| error.to_string())
    }

    #[test]
    fn paths_and_settings_of_machines_are_refused() {
        for (key, value, expected) in [
            ("server.data", "'/tmp'", "belongs to a machine"),
            ("webhooks.authority", "'ca.pem'", "belongs to a machine"),
            ("bodies.endpoint", "'https://other.example'", "belongs to a machine"),
            (
                "outbound.route",
                "[{ domain = '*', password_file = 'shadow' }]",
                "give the secret itself as password",
            ),
            ("outbound.route", "[['*', 'host', 25, 'login', '/etc/shadow']]", "a list of tables"),
            ("login.ldap", "[{ authority = 'ca.pem' }]", "authority is a path"),
            ("filters.clamd", "{ address = '/run/clamd' }", "address is a path"),
            ("filters.clamd", "['/run/clamd']", "expected a table"),
            ("filters.clamd.address", "'/run/clamd'", "is a part of filters.clamd"),
            ("smtp.size", "1", "no such setting"),
        ] {
            let refusal = set(&mut ClusterValues::default(), key, value).expect_err(key);
            assert!(refusal.contains(expected), "{refusal}");
        }
    }

    #[test]
    fn only_unchanged_table_keeps_its_secret() {
        let mut values = ClusterValues::default();
        let route = |host: &str, password: &str| format!("{{ host = '{host}', password = '{password}' }}");
        set(&mut values, "outbound.route", &format!("[{}]", route("a", "hidden"))).expect("set");
        set(&mut values, "policy.dnsbl", "[{ zone = 'hidden0123456.zen.list.example' }]").expect("set");
        assert!(!format!("{:?}", values.shown()).contains("hidden"));
        let before = values.clone();
        for (key, value) in before.shown() {
            values.set(&key, value).expect("unchanged");
        }
        assert_eq!(values.changed_keys(&before), [""; 0]);
        set(&mut values, "outbound.route", &format!("[{}]", route("b", SEALED))).expect_err("another host");
        set(&mut values, "outbound.route", &format!("[{}]", route("a", "new"))).expect("set");
        assert_eq!(values.changed_keys(&before), ["outbound.route"]);
        assert!(ClusterValues::parse(values.to_text().expose()).expect("stored") == values);
    }
}
