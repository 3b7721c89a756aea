//! The record of what was last applied. The server stores it, so the forms in this file must not change.
//!
//! Each domain has a set of fingerprints. One more set has those of `[config]`, the settings and the domain
//! aliases. In a fingerprint, the words in capitals are digests:
//!
//! | fingerprint | meaning |
//! | --- | --- |
//! | `ENTRY.FIELD.VALUE.FILE` | the file with this name has stated the value, or this element of a list of addresses |
//! | `ENTRY.~revision.FIELD.NUMBER` | this revision of the settings had the file's value, which contains a secret |
//! | `ENTRY.~salt.NUMBER` | the salt for the values of `[config]` that contain a secret |
//! | `ENTRY.~known` | the entry has been applied, so a value without a fingerprint is new in the file |
//! | `ENTRY.~existed` | the object has existed, so it was deleted or renamed if it is missing |
//! | `ENTRY.~account` | the same for an account. It is never removed |
//!
//! The last three sort behind the values of their entry, so an interrupted run does not store them without those.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use crate::model::DirectoryState;
use crate::plan::{Kind, domains};

pub(super) const KNOWN: &str = "~known";
pub(super) const REVISION: &str = "~revision";
pub(super) const SALT: &str = "~salt";
pub(super) const EXISTED: &str = "~existed";
pub(super) const WAS_ACCOUNT: &str = "~account";

/// Fingerprints, each as `SET/FINGERPRINT`.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Fingerprints(BTreeSet<String>);

impl Fingerprints {
    /// Adds the fingerprints of a set.
    pub fn add_set(&mut self, set: &str, fingerprints: &[String]) {
        self.0.extend(fingerprints.iter().map(|fingerprint| format!("{set}/{fingerprint}")));
    }

    /// Returns for each set what to add and what to remove, so that these fingerprints become `wanted`.
    pub fn changes_to<'a>(&'a self, wanted: &'a Self) -> BTreeMap<&'a str, [Vec<String>; 2]> {
        let mut changes = BTreeMap::<&str, [Vec<String>; 2]>::new();
        for (side, only) in
            [wanted.0.difference(&self.0), self.0.difference(&wanted.0)].into_iter().enumerate()
        {
            for (set, fingerprint) in only.filter_map(|text| text.split_once('/')) {
                changes.entry(set).or_default()[side].push(fingerprint.to_owned());
            }
        }
        changes
    }

    pub(super) fn with_prefix<'a>(&'a self, prefix: &'a str) -> impl Iterator<Item = &'a String> {
        let rest = self.0.range::<str, _>((Bound::Included(prefix), Bound::Unbounded));
        rest.take_while(move |text| text.starts_with(prefix))
    }

    pub(super) fn has_prefix(&self, prefix: &str) -> bool {
        self.with_prefix(prefix).next().is_some()
    }

    pub(super) fn insert(&mut self, text: String) {
        self.0.insert(text);
    }

    /// Removes those with the prefix that `is_meant` selects.
    pub(super) fn remove(&mut self, prefix: &str, is_meant: &dyn Fn(&str) -> bool) {
        let meant: Vec<String> = self.with_prefix(prefix).filter(|text| is_meant(text)).cloned().collect();
        for text in meant {
            self.0.remove(&text);
        }
    }
}

/// Returns the names of the sets that have the fingerprints of a state.
pub fn sets_of(state: &DirectoryState) -> Vec<String> {
    let domains = domains(state);
    domains.iter().map(|domain| domain.as_str()).chain([""]).map(set_of).collect()
}

pub(super) fn set_of(domain: &str) -> String {
    digest(domain, 16)
}

/// Returns `SET/ENTRY.`
pub(super) fn entry_prefix(kind: Kind, name: &str) -> String {
    let name = name.to_lowercase();
    let domain = match kind {
        Kind::Config | Kind::Settings | Kind::DomainAlias => "",
        _ => name.rsplit('@').next().unwrap_or_default(),
    };
    format!("{}/{}.", set_of(domain), digest(&format!("{} {name}", kind.as_str()), 16))
}

pub(super) fn field_prefix(entry_prefix: &str, field: &str) -> String {
    format!("{entry_prefix}{}.", digest(field, 8))
}

pub(super) fn value_prefix(field_prefix: &str, value: &str) -> String {
    format!("{field_prefix}{}.", digest(value, 16))
}

pub(super) fn file_suffix(name: &str) -> String {
    digest(name, 8)
}

pub(super) fn digest(text: &str, digits: usize) -> String {
    blake3::hash(text.as_bytes()).to_hex()[..digits].to_owned()
}
