//! Which file has an entry, and which fields it states. A `DirectoryState` has the default in place of an absent field.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::Value;
use sterna_node_api::TypedAddress;
use sterna_storage_types::DomainName;

use super::fingerprints::{entry_prefix, file_suffix};
use crate::plan::Kind;

/// The entries of a file, as it has them.
#[derive(Default, Deserialize)]
#[serde(default)]
pub struct StatedFile {
    settings: Option<Value>,
    domains: BTreeMap<DomainName, Value>,
    domain_aliases: BTreeMap<DomainName, Value>,
    accounts: BTreeMap<TypedAddress, Value>,
    aliases: BTreeMap<TypedAddress, Value>,
    alias_senders: BTreeMap<TypedAddress, Value>,
    groups: BTreeMap<TypedAddress, Value>,
}

/// The entries of all files, by the prefix of their fingerprints.
#[derive(Default)]
pub struct Statements(pub(super) BTreeMap<String, Statement>);

pub(super) struct Statement {
    /// What the fingerprints of its file end with.
    pub(super) file_suffix: String,
    pub(super) fields: Value,
}

impl Statements {
    /// Adds the entries of the file with this name.
    pub fn add(&mut self, file_name: &str, file: StatedFile) {
        let mut add = |kind: Kind, name: String, fields: Value| {
            self.0
                .insert(entry_prefix(kind, &name), Statement { file_suffix: file_suffix(file_name), fields });
        };
        if let Some(fields) = file.settings {
            add(Kind::Settings, String::new(), fields);
        }
        for (kind, table) in [(Kind::Domain, file.domains), (Kind::DomainAlias, file.domain_aliases)] {
            table.into_iter().for_each(|(name, fields)| add(kind, name.to_string(), fields));
        }
        for (kind, table) in [
            (Kind::Account, file.accounts),
            (Kind::Alias, file.aliases),
            (Kind::AliasSenders, file.alias_senders),
            (Kind::Group, file.groups),
        ] {
            table.into_iter().for_each(|(address, fields)| add(kind, address.to_string(), fields));
        }
    }
}
