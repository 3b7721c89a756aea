//! Reads the current state of the domains and accounts from a running server, through the API.

use std::collections::BTreeSet;

use anyhow::Context as _;
use serde::de::DeserializeOwned;
use serde::{Deserialize as _, Serialize};
use serde_json::{Value, json};
use sterna_node_api::client::{Client, Reply, requests};
use sterna_node_api::{AdministratorView, AliasDetails, AliasDomainView, TypedAddress, field};
use sterna_node_provision::model::{AccountState, DirectoryState, DomainState, GroupState, SettingsState};
use sterna_node_provision::plan::fields;
use sterna_storage_types::{Address, DomainName};

/// Reads all domains, or only the given ones.
pub(super) async fn current(
    client: &Client,
    only: Option<&BTreeSet<DomainName>>,
) -> anyhow::Result<DirectoryState> {
    let is_meant = |name: &DomainName| only.is_none_or(|names| names.contains(name));
    let mut state = DirectoryState {
        settings: Some(parse::<SettingsState>(client.send(&requests::settings()).await?.into_json())?),
        ..DirectoryState::default()
    };
    for domain in client.list(&requests::domains()).await? {
        let name = field!(domain, name).parse().context("unexpected name in a response")?;
        if !is_meant(&name) {
            continue;
        }
        let mut domain: DomainState = parse(domain.into_json())?;
        if domain.relay_to.is_some() {
            let found = client.list(&requests::recipients(&name)).await?;
            domain.recipients = serde_json::from_value(json!(found))?;
        }
        for account in client.list(&requests::accounts(&name)).await? {
            state.accounts.insert(
                typed_address(&field!(account, address))?,
                parse::<AccountState>(account.into_json())?,
            );
        }
        for alias in client.list(&requests::aliases(&name)).await? {
            // Personal aliases are left out, because their owners manage them.
            if let AliasDetails { address, targets, personal: false, .. } = alias.parse()? {
                state.aliases.insert(address, targets.into_iter().collect());
            }
        }
        for group in client.list(&requests::groups(&name)).await? {
            let address = typed_address(&field!(group, address))?;
            // The list of groups contains only the number of members, not their addresses.
            let members = match field!(group, members).parse() {
                Ok(0) => Vec::new(),
                _ => client.list(&requests::members(&address)).await?,
            };
            let mut group = group.into_json();
            group["members"] = members.iter().map(|member| field!(member, address).into_json()).collect();
            state.groups.insert(address, parse::<GroupState>(group)?);
        }
        state.domains.insert(name, domain);
    }
    for alias in client.list(&requests::domain_aliases()).await? {
        let AliasDomainView { name, target } = alias.parse()?;
        if is_meant(&target) || is_meant(&name) {
            state.domain_aliases.insert(name, target);
        }
    }
    for administrator in client.list(&requests::administrators()).await? {
        let AdministratorView { address, role, .. } = administrator.parse()?;
        if let Some(account) = state.accounts.get_mut(&TypedAddress::from(address)) {
            account.role = role.into();
        }
    }
    Ok(state)
}

fn typed_address(address: &Reply<Address>) -> anyhow::Result<TypedAddress> {
    TypedAddress::deserialize(address.json()).context("unexpected address in a response")
}

/// Parses the fields of a response that `T` knows, and ignores the others. Fields that the server does not
/// send get their default value.
fn parse<T: Default + Serialize + DeserializeOwned>(response: Value) -> anyhow::Result<T> {
    let known = fields(&T::default())?;
    let found = response.as_object().into_iter().flatten().filter(|(name, _)| known.contains_key(*name));
    let found: serde_json::Map<_, _> = found.map(|(name, value)| (name.clone(), value.clone())).collect();
    serde_json::from_value(json!(found)).context("unexpected response")
}
