//! Reads the current state of the domains and accounts from a running server, through the API.

use std::collections::BTreeSet;

use anyhow::Context as _;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use sterna_node_api::client::{Client, requests};
use sterna_node_api::{AdministratorView, AliasDetails, AliasDomainView, TypedAddress};
use sterna_node_provision::model::{AccountState, DirectoryState, DomainState, GroupState, SettingsState};
use sterna_node_provision::plan::fields;
use sterna_storage_types::DomainName;

/// Reads all domains, or only the given ones.
pub(super) async fn current(
    client: &Client,
    only: Option<&BTreeSet<DomainName>>,
) -> anyhow::Result<DirectoryState> {
    let is_meant = |name: &DomainName| only.is_none_or(|names| names.contains(name));
    let mut state = DirectoryState {
        settings: Some(parse::<SettingsState>(json!(client.send(&requests::settings()).await?))?),
        ..DirectoryState::default()
    };
    for domain in client.list(&requests::domains()).await? {
        let name = domain.name.clone();
        if !is_meant(&name) {
            continue;
        }
        let mut domain: DomainState = parse(json!(domain))?;
        if domain.relay_to.is_some() {
            let found = client.list(&requests::recipients(&name)).await?;
            domain.recipients = serde_json::from_value(json!(found))?;
        }
        for account in client.list(&requests::accounts(&name)).await? {
            state.accounts.insert(account.address.clone().into(), parse::<AccountState>(json!(account))?);
        }
        for alias in client.list(&requests::aliases(&name)).await? {
            // Personal aliases are left out, because their owners manage them.
            if let AliasDetails { address, targets, send_as, personal: false, .. } = alias {
                state.alias_senders.insert(address.clone(), send_as.into_iter().collect());
                state.aliases.insert(address, targets.into_iter().collect());
            }
        }
        for group in client.list(&requests::groups(&name)).await? {
            let address = TypedAddress::from(group.address.clone());
            // The list of groups contains only the number of members, not their addresses.
            let members = match group.members {
                0 => Vec::new(),
                _ => client.list(&requests::members(&address)).await?,
            };
            let mut group = json!(group);
            group["members"] = members.iter().map(|member| json!(member.address)).collect();
            state.groups.insert(address, parse::<GroupState>(group)?);
        }
        state.domains.insert(name, domain);
    }
    for AliasDomainView { name, target } in client.list(&requests::domain_aliases()).await? {
        if is_meant(&target) || is_meant(&name) {
            state.domain_aliases.insert(name, target);
        }
    }
    for AdministratorView { address, role, .. } in client.list(&requests::administrators()).await? {
        if let Some(account) = state.accounts.get_mut(&TypedAddress::from(address)) {
            account.role = role.into();
        }
    }
    Ok(state)
}

/// Returns the addresses of the accounts that can be undeleted, in the domains in which `files` has accounts that
/// `found` lacks.
pub(super) async fn deleted_accounts(
    client: &Client,
    files: &DirectoryState,
    found: &DirectoryState,
) -> anyhow::Result<BTreeSet<TypedAddress>> {
    let missing = files.accounts.keys().filter(|address| !found.accounts.contains_key(*address));
    let domains: BTreeSet<&DomainName> = missing.map(|address| address.domain()).collect();
    let mut addresses = BTreeSet::new();
    for domain in domains.into_iter().filter(|domain| found.domains.contains_key(*domain)) {
        let deleted = client.list(&requests::deleted_accounts(domain)).await?;
        addresses.extend(deleted.into_iter().map(|account| TypedAddress::from(account.address)));
    }
    Ok(addresses)
}

/// Parses the fields of a response that `T` knows, and ignores the others. Fields that the server does not
/// send get their default value.
fn parse<T: Default + Serialize + DeserializeOwned>(response: Value) -> anyhow::Result<T> {
    let known = fields(&T::default())?;
    let found = response.as_object().into_iter().flatten().filter(|(name, _)| known.contains_key(*name));
    let found: serde_json::Map<_, _> = found.map(|(name, value)| (name.clone(), value.clone())).collect();
    serde_json::from_value(json!(found)).context("unexpected response")
}
