//! Reads the current state of the domains and accounts from a running server, through the API.

use std::collections::BTreeSet;

use anyhow::Context as _;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use sterna_node_api::{AdministratorView, AliasDetails, AliasDomainView, TypedAddress};
use sterna_storage_types::DomainName;

use super::file::fields;
use super::model::{AccountState, DirectoryState, DomainState, GroupState, SettingsState};
use crate::cli::api_client::{Client, percent_encode};

/// Reads all domains, or only the given ones.
pub(super) async fn current(
    client: &Client,
    only: Option<&BTreeSet<DomainName>>,
) -> anyhow::Result<DirectoryState> {
    let is_meant = |name: &DomainName| only.is_none_or(|names| names.contains(name));
    let mut state = DirectoryState {
        settings: Some(parse::<SettingsState>(client.get("/settings").await?)?),
        ..DirectoryState::default()
    };
    for domain in client.list_all("/domains").await? {
        let name: DomainName = name(&domain, "name")?;
        if !is_meant(&name) {
            continue;
        }
        let path = format!("/domains/{}", percent_encode(name.to_string()));
        let mut domain: DomainState = parse(domain)?;
        if domain.relay_to.is_some() {
            let found = client.list_all(&format!("{path}/recipients")).await?;
            domain.recipients = serde_json::from_value(Value::Array(found))?;
        }
        for account in client.list_all(&format!("{path}/accounts")).await? {
            state.accounts.insert(self::name(&account, "address")?, parse::<AccountState>(account)?);
        }
        for alias in client.list_all(&format!("{path}/aliases")).await? {
            // Personal aliases are left out, because their owners manage them.
            if let AliasDetails { address, targets, personal: false, .. } = serde_json::from_value(alias)? {
                state.aliases.insert(address, targets.into_iter().collect());
            }
        }
        for mut group in client.list_all(&format!("{path}/groups")).await? {
            let address: TypedAddress = self::name(&group, "address")?;
            // The list of groups contains only the number of members, not their addresses.
            let members = match group["members"].as_u64() {
                Some(0) => Vec::new(),
                _ => {
                    let path = format!("/groups/{}/members", percent_encode(address.to_string()));
                    client.list_all(&path).await?
                }
            };
            group["members"] = members.iter().map(|member| member["address"].clone()).collect();
            state.groups.insert(address, parse::<GroupState>(group)?);
        }
        state.domains.insert(name, domain);
    }
    for alias in client.list_all("/alias-domains").await? {
        let AliasDomainView { name, target } = serde_json::from_value(alias)?;
        if is_meant(&target) || is_meant(&name) {
            state.domain_aliases.insert(name, target);
        }
    }
    for administrator in client.list_all("/administrators").await? {
        let AdministratorView { address, role } = serde_json::from_value(administrator)?;
        if let Some(account) = state.accounts.get_mut(&TypedAddress::from(address)) {
            account.role = role.into();
        }
    }
    Ok(state)
}

fn name<T: DeserializeOwned>(item: &Value, field: &str) -> anyhow::Result<T> {
    serde_json::from_value(item[field].clone()).with_context(|| format!("unexpected {field} in a response"))
}

/// Parses the fields of a response that `T` knows, and ignores the others. Fields that the server does not
/// send get their default value.
fn parse<T: Default + Serialize + DeserializeOwned>(response: Value) -> anyhow::Result<T> {
    let known = fields(&T::default())?;
    let found = response.as_object().into_iter().flatten().filter(|(name, _)| known.contains_key(*name));
    let found: serde_json::Map<_, _> = found.map(|(name, value)| (name.clone(), value.clone())).collect();
    serde_json::from_value(json!(found)).context("unexpected response")
}
