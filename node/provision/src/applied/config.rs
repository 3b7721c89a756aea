//! Decides for the table `[config]`: one entry, whose fields are the cluster's settings.
//!
//! A value has the fingerprint of its masked form. If it contains a secret, it has a second one, of a salted and slow
//! hash, so that the record allows no fast guessing. The server compares no secret with a stored one, so the record also
//! has the last revision that is known to contain such a value.

use std::collections::BTreeMap;

use anyhow::anyhow;
use argon2::Argon2;
use serde_json::Value;

use super::fingerprints::{
    Fingerprints, KNOWN, REVISION, SALT, entry_prefix, field_prefix, file_suffix, value_prefix,
};
use crate::plan::{Difference, Kind};

/// A value in the table.
pub struct StatedValue {
    /// The value, with its secrets.
    pub value: Value,
    /// The value as the server shows it.
    pub masked: Value,
    /// Whether the cluster has another value, or is not known to have the same secret.
    pub differs: bool,
}

impl StatedValue {
    /// Returns whether the value contains a secret.
    pub fn has_secret(&self) -> bool {
        self.value != self.masked
    }
}

/// What a run knows about the settings.
pub struct ConfigRun<'a> {
    /// Name of the file that has the table.
    pub file_name: &'a str,
    /// The table's values, by key.
    pub stated: &'a BTreeMap<String, StatedValue>,
    /// The cluster's values, masked.
    pub stored: &'a BTreeMap<String, Value>,
    /// What was last applied.
    pub last: &'a Fingerprints,
    /// Whether the table's values replace those that were changed on the server.
    pub force: bool,
    /// A random number, which becomes the salt if the record has none.
    pub new_salt: u128,
}

/// What a run is to do with the settings. Values are masked, and null where there is none.
pub struct ConfigDecision {
    /// The settings to set or unset.
    pub changes: Vec<Difference>,
    /// The differences from the table that stay.
    pub drift: Vec<Difference>,
    /// The record once the changes are made.
    pub after: Fingerprints,
}

impl ConfigRun<'_> {
    /// Returns whether the record has settings from a file of this name.
    pub fn has_values_of(last: &Fingerprints, file_name: &str) -> bool {
        let suffix = file_suffix(file_name);
        last.with_prefix(&entry_prefix(Kind::Config, "")).any(|text| text.ends_with(&suffix))
    }

    /// Returns the last revision that is known to have the applied value of a setting with a secret.
    pub fn matching_revision(last: &Fingerprints, key: &str) -> Option<u64> {
        let prefix = revision_prefix(key);
        last.with_prefix(&prefix).find_map(|text| text[prefix.len()..].parse().ok())
    }

    /// Records the result of [`Self::matching_revision`].
    pub fn set_matching_revision(record: &mut Fingerprints, key: &str, revision: u64) {
        let prefix = revision_prefix(key);
        record.remove(&prefix, &|_| true);
        record.insert(format!("{prefix}{revision}"));
    }

    /// Decides what to change.
    pub fn decide(&self) -> anyhow::Result<ConfigDecision> {
        let Self { stated, stored, last, force, .. } = *self;
        let entry = entry_prefix(Kind::Config, "");
        let suffix = file_suffix(self.file_name);
        let known = format!("{entry}{KNOWN}");
        let salts = format!("{entry}{SALT}.");
        let salt = last.with_prefix(&salts).next().cloned();
        let salt = salt.unwrap_or_else(|| format!("{salts}{:032x}", self.new_salt));
        let mut after = last.clone();
        after.remove(&entry, &|text| text.ends_with(&suffix));
        let mut changes = Vec::new();
        let mut drift = Vec::new();
        for (key, one @ StatedValue { value, masked, differs }) in stated {
            let field = field_prefix(&entry, key);
            let mut prefixes = vec![value_prefix(&field, &canonical(masked))];
            if one.has_secret() {
                prefixes.push(value_prefix(&field, &slow_hash(value, &salt)?));
            }
            let is_new = match last.has_prefix(&known) {
                true => !prefixes.iter().all(|prefix| last.has_prefix(prefix)),
                // If only the secret can differ, setting it is the only way to know that the cluster has it.
                false => stored.get(key).is_none_or(|old| one.has_secret() && old == masked),
            };
            after.remove(&field, &|_| true);
            prefixes.iter().for_each(|prefix| after.insert(format!("{prefix}{suffix}")));
            if *differs || one.has_secret() && is_new {
                let old = stored.get(key).cloned().unwrap_or_default();
                let list = if force || is_new { &mut changes } else { &mut drift };
                list.push(Difference { name: key.clone(), old, new: masked.clone() });
            }
        }
        for (key, old) in stored.iter().filter(|(key, _)| !stated.contains_key(*key)) {
            // Only the file that has set a value takes it back.
            let prefix = value_prefix(&field_prefix(&entry, key), &canonical(old));
            if last.has_prefix(&format!("{prefix}{suffix}")) {
                changes.push(Difference { name: key.clone(), old: old.clone(), new: Value::Null });
            }
        }
        after.insert(known);
        after.insert(salt);
        Ok(ConfigDecision { changes, drift, after })
    }
}

fn revision_prefix(key: &str) -> String {
    field_prefix(&format!("{}{REVISION}.", entry_prefix(Kind::Config, "")), key)
}

/// Returns a text that does not depend on the order of a table's keys.
fn canonical(value: &Value) -> String {
    let mut sorted = value.clone();
    sorted.sort_all_objects();
    sorted.to_string()
}

fn slow_hash(value: &Value, salt: &str) -> anyhow::Result<String> {
    let mut hash = [0; 16];
    Argon2::default()
        .hash_password_into(canonical(value).as_bytes(), salt.as_bytes(), &mut hash)
        .map_err(|error| anyhow!("cannot hash a secret: {error}"))?;
    Ok(format!("{:032x}", u128::from_be_bytes(hash)))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn fingerprint_of_secret_depends_on_salt() {
        let value = StatedValue {
            value: json!({ "password": "tiger" }),
            masked: json!({ "password": "(sealed)" }),
            differs: true,
        };
        let stated = BTreeMap::from([("outbound.route".to_owned(), value)]);
        let record = |last: &Fingerprints, new_salt| {
            let stored = &BTreeMap::new();
            let run =
                ConfigRun { file_name: "a.toml", stated: &stated, stored, last, force: false, new_salt };
            run.decide().expect("a decision").after
        };
        let [one, other] = [1, 2].map(|salt| record(&Fingerprints::default(), salt));
        // Two installations differ in the salt, and in the fingerprint of the secret.
        let changes: Vec<_> = one.changes_to(&other).into_values().flatten().map(|list| list.len()).collect();
        assert_eq!(changes, [2, 2]);
        assert_eq!(record(&one, 3), one);
    }
}
