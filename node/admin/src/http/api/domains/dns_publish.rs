//! Handlers that publish the DNS records of a domain at the name server of its zone.

use std::collections::HashMap;

use axum::Json;
use sterna_gateway_delivery::dkim;
use sterna_gateway_net::dns::{UpdateError, ZoneEditor};
use sterna_node_api::{DnsRecord, PublishRequest, RecordAction, ZoneChangesView, text};
use sterna_node_operations::zone::Diff;
use sterna_storage_directory::DkimOrigin;
use sterna_storage_types::{DomainName, Error};

use super::dns_records;
use crate::http::api::domain::load_or_404;
use crate::http::caller::Caller;
use crate::http::error::{ApiError, ApiResult};
use crate::http::extract::{ApiJson, ApiPath};
use crate::http::state::{ApiState, Context};

fn failed(error: impl std::fmt::Display) -> ApiError {
    ApiError::unavailable(error.to_string())
}

fn outdated() -> ApiError {
    Error::Changed("the zone".into()).into()
}

/// Returns whether a record belongs to the domain `name` alone, and not to the server or to another domain.
async fn is_own(state: &ApiState, name: &DomainName, record: &DnsRecord) -> ApiResult<bool> {
    if record.name == name.as_str() {
        return Ok(true);
    }
    if !record.name.ends_with(&format!(".{name}")) || record.name == state.public.host_name.as_str() {
        return Ok(false);
    }
    let Ok(owner) = record.name.parse::<DomainName>() else { return Ok(true) };
    Ok(state.directory.domain(&owner).await?.is_none())
}

async fn read(state: &Context, caller: &Caller, name: &DomainName) -> ApiResult<(ZoneEditor, Diff)> {
    let domain = load_or_404(state, name).await?;
    let editor = state.dkim.zones.open(name).await.map_err(failed)?;
    let editor =
        editor.ok_or_else(|| ApiError::invalid(format!("no name server is set for {name} in dns.zone")))?;
    let checker = state.doctor.checker()?;
    let needed = dns_records::advised(state, checker.resolver(), &domain, name).await?;
    let origins: HashMap<String, DkimOrigin> =
        domain.dkim_keys().map(|(key, _)| (dkim::dns_record(name, key).0, key.origin)).collect();
    let mut allowed = Vec::new();
    let mut refused = Vec::new();
    for record in needed {
        let origin = origins.get(&record.name).copied();
        if origin == Some(DkimOrigin::Customer) {
            refused.push((record, text!("an administrator of the domain has imported this key: rotate it")));
        } else if caller.is_server_admin()
            || (origin != Some(DkimOrigin::Unknown) && is_own(state, name, &record).await?)
        {
            allowed.push(record);
        } else {
            refused.push((record, text!("only administrators of the server publish this record")));
        }
    }
    let mut diff = Box::pin(Diff::read(&editor, &allowed)).await.map_err(failed)?;
    for (record, reason) in refused {
        diff.note(RecordAction::Omit, &record, std::slice::from_ref(&record.value), &reason);
    }
    Ok((editor, diff))
}

pub(crate) async fn preview(
    state: Context,
    caller: Caller,
    name: ApiPath<DomainName>,
) -> ApiResult<Json<ZoneChangesView>> {
    let (_, diff) = read(&state, &caller, &name).await?;
    Ok(Json(ZoneChangesView { id: diff.id(), records: diff.lines }))
}

pub(crate) async fn publish(
    state: Context,
    caller: Caller,
    name: ApiPath<DomainName>,
    given: ApiJson<PublishRequest>,
) -> ApiResult<Json<ZoneChangesView>> {
    let (editor, diff) = read(&state, &caller, &name).await?;
    if given.0.id.is_some_and(|id| id != diff.id()) {
        return Err(outdated());
    }
    if !diff.changes.is_empty() {
        let applied = editor.apply(&diff.changes).await;
        applied.map_err(
            |error| if matches!(error, UpdateError::Outdated) { outdated() } else { failed(error) },
        )?;
        let id = load_or_404(&state, &name).await?.id;
        state.directory.wake_dkim_tasks(&[id]).await?;
    }
    Ok(Json(ZoneChangesView { id: diff.id(), records: diff.lines }))
}
