//! Keeps suspensions that were made outside the files, for `sterna apply --keep-suspended`.

use std::collections::BTreeMap;

use serde::Deserialize;
use sterna_node_api::TypedAddress;
use sterna_node_provision::model::DirectoryState;
use sterna_storage_types::DomainName;

/// What the files say about `enabled`. A [`DirectoryState`] has the default in place of an absent field.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct StatedSwitches {
    domains: BTreeMap<DomainName, Switch>,
    accounts: BTreeMap<TypedAddress, Switch>,
}

#[derive(Debug, Deserialize)]
struct Switch {
    enabled: Option<bool>,
}

impl StatedSwitches {
    /// Adds the entries of another file.
    pub(super) fn add(&mut self, other: Self) {
        self.domains.extend(other.domains);
        self.accounts.extend(other.accounts);
    }

    /// Suspends in `wanted` what is suspended in `found`, unless the files state its `enabled`. Returns the names.
    pub(super) fn keep_suspended(&self, found: &DirectoryState, wanted: &mut DirectoryState) -> Vec<String> {
        let is_open = |switch: Option<&Switch>| switch.is_none_or(|switch| switch.enabled.is_none());
        let mut kept = Vec::new();
        for (name, domain) in &mut wanted.domains {
            if is_open(self.domains.get(name)) && found.domains.get(name).is_some_and(|now| !now.enabled) {
                domain.enabled = false;
                kept.push(name.to_string());
            }
        }
        for (address, account) in &mut wanted.accounts {
            if is_open(self.accounts.get(address))
                && found.accounts.get(address).is_some_and(|now| !now.enabled)
            {
                account.enabled = false;
                kept.push(address.to_string());
            }
        }
        kept
    }
}
