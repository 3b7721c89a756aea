//! Handlers for mail filter scripts of accounts and domains.

use axum::Json;
use sterna_gateway_delivery::scripts::parse_within_budget;
use sterna_gateway_sieve::Script;
use sterna_node_api::{
    ActiveScriptChange, DomainScriptsChange, Empty, ScriptEntryView, ScriptView, WithPropagation,
};
use sterna_storage_directory::{FilterScript, ScriptOwner, ScriptStage};
use sterna_storage_types::{AccountId, Address, DomainId, DomainName};

use crate::http::api::domain::load_or_404;
use crate::http::caller::Caller;
use crate::http::entity_tag::{IfMatch, Tagged};
use crate::http::error::{ApiError, ApiResult, InField as _};
use crate::http::extract::{ApiJson, ApiPath};
use crate::http::state::{ApiState, Context};

async fn account(state: &ApiState, address: &Address) -> ApiResult<AccountId> {
    Ok(state.administration.account(address).await?.id)
}

async fn domain(state: &ApiState, name: &DomainName) -> ApiResult<DomainId> {
    Ok(load_or_404(state, name).await?.id)
}

async fn list_of(state: &ApiState, owner: impl Into<ScriptOwner>) -> ApiResult<Json<Vec<ScriptEntryView>>> {
    Ok(Json(state.directory.scripts(owner).await?.into_iter().map(Into::into).collect()))
}

async fn show_of(
    state: &ApiState,
    owner: impl Into<ScriptOwner>,
    name: &str,
) -> ApiResult<Tagged<Json<ScriptView>>> {
    let text = state.directory.script(owner, name).await?;
    let text = text.ok_or_else(|| ApiError::not_found(format!("script {name:?}")))?;
    let script = FilterScript { name: name.to_owned(), text: text.clone() };
    Ok(Tagged::new(&script, Json(ScriptView { text })))
}

pub(crate) async fn list(state: Context, address: ApiPath<Address>) -> ApiResult<Json<Vec<ScriptEntryView>>> {
    list_of(&state, account(&state, &address).await?).await
}

pub(crate) async fn list_of_domain(
    state: Context,
    name: ApiPath<DomainName>,
) -> ApiResult<Json<Vec<ScriptEntryView>>> {
    list_of(&state, domain(&state, &name).await?).await
}

pub(crate) async fn show(
    state: Context,
    path: ApiPath<(Address, String)>,
) -> ApiResult<Tagged<Json<ScriptView>>> {
    show_of(&state, account(&state, &path.0.0).await?, &path.0.1).await
}

pub(crate) async fn show_of_domain(
    state: Context,
    path: ApiPath<(DomainName, String)>,
) -> ApiResult<Tagged<Json<ScriptView>>> {
    show_of(&state, domain(&state, &path.0.0).await?, &path.0.1).await
}

pub(crate) async fn store(
    state: Context,
    caller: Caller,
    path: ApiPath<(Address, String)>,
    if_match: IfMatch,
    given: ApiJson<ScriptView>,
) -> ApiResult<Tagged<Json<WithPropagation<Empty>>>> {
    let (address, name) = path.0;
    let text = given.0.text;
    let parsed = parse_within_budget(&text, || Script::parse(&text).map(drop)).await?;
    parsed.map_err(|error| ApiError::invalid(format!("{name}: {error}"))).in_field("text")?;
    let account = state.administration.account(&address).await?;
    let script = FilterScript { name: name.clone(), text };
    state
        .directory
        .approving(caller.approves_for(&account))
        .only_if(if_match.0)
        .put_script(account.id, &script)
        .await?;
    tracing::info!(account = %address, script = name, "mail filter script stored");
    Ok(Tagged::new(&script, state.changed(Empty {}).await))
}

/// Stores a script of a domain. Domain administrators may not read the mail of other accounts. So a script
/// that they store must not send that mail to another address, where they could read it.
pub(crate) async fn store_of_domain(
    state: Context,
    caller: Caller,
    path: ApiPath<(DomainName, String)>,
    if_match: IfMatch,
    given: ApiJson<ScriptView>,
) -> ApiResult<Tagged<Json<WithPropagation<Empty>>>> {
    let (domain_name, name) = path.0;
    let text = given.0.text;
    let parse = if caller.is_server_admin() { Script::parse } else { Script::parse_for_domain };
    let parsed = parse_within_budget(&text, || parse(&text).map(drop)).await?;
    parsed.map_err(|error| ApiError::invalid(format!("{name}: {error}"))).in_field("text")?;
    let domain = domain(&state, &domain_name).await?;
    let script = FilterScript { name: name.clone(), text };
    state.directory.only_if(if_match.0).put_script(domain, &script).await?;
    tracing::info!(domain = %domain_name, script = name, "mail filter script stored");
    Ok(Tagged::new(&script, state.changed(Empty {}).await))
}

pub(crate) async fn delete(
    state: Context,
    path: ApiPath<(Address, String)>,
    if_match: IfMatch,
) -> ApiResult<Json<WithPropagation<Empty>>> {
    let (address, name) = path.0;
    let account = account(&state, &address).await?;
    state.directory.only_if(if_match.0).delete_script(account, &name).await?;
    tracing::info!(account = %address, script = name, "mail filter script deleted");
    Ok(state.changed(Empty {}).await)
}

pub(crate) async fn delete_of_domain(
    state: Context,
    path: ApiPath<(DomainName, String)>,
    if_match: IfMatch,
) -> ApiResult<Json<WithPropagation<Empty>>> {
    let (domain_name, name) = path.0;
    let domain = domain(&state, &domain_name).await?;
    state.directory.only_if(if_match.0).delete_script(domain, &name).await?;
    tracing::info!(domain = %domain_name, script = name, "mail filter script deleted");
    Ok(state.changed(Empty {}).await)
}

pub(crate) async fn activate(
    state: Context,
    caller: Caller,
    address: ApiPath<Address>,
    change: ApiJson<ActiveScriptChange>,
) -> ApiResult<Json<WithPropagation<Empty>>> {
    let account = state.administration.account(&address).await?;
    state
        .directory
        .approving(caller.approves_for(&account))
        .activate_script(account.id, change.0.name.as_deref())
        .await?;
    tracing::info!(account = %address.0, script = change.0.name, "active mail filter script changed");
    Ok(state.changed(Empty {}).await)
}

pub(crate) async fn activate_of_domain(
    state: Context,
    name: ApiPath<DomainName>,
    change: ApiJson<DomainScriptsChange>,
) -> ApiResult<Json<WithPropagation<Empty>>> {
    let domain = domain(&state, &name.0).await?;
    let DomainScriptsChange { before, after } = change.0;
    for (stage, script) in [(ScriptStage::Before, before), (ScriptStage::After, after)] {
        let Some(script) = script else { continue };
        state.directory.activate_domain_script(domain, stage, script.as_deref()).await?;
        tracing::info!(domain = %name.0, ?stage, script, "active mail filter script changed");
    }
    Ok(state.changed(Empty {}).await)
}
