//! Handlers for the DKIM keys of a domain.

use std::sync::Arc;

use axum::Json;
use sterna_gateway_delivery::{dkim, dkim_import};
use sterna_gateway_net::budget;
use sterna_node_api::{DkimKeyView, DkimKeysView, DkimState, DomainView, NewDkimView, WithPropagation};
use sterna_node_operations::dkim::{generate, is_first, needs_record};
use sterna_storage_directory::{
    DkimAlgorithm, DkimKey, DkimOrigin, DkimTask, DkimWork, Domain, InactiveKey, InactiveState,
};
use sterna_storage_types::{DomainName, Error, Result, Timestamp};

use crate::http::api::domain::load_or_404;
use crate::http::caller::Caller;
use crate::http::entity_tag::{IfMatch, Tagged};
use crate::http::error::{ApiError, ApiResult};
use crate::http::extract::{ApiJson, ApiPath};
use crate::http::state::{ApiState, Context};

type ChangedDomain = Tagged<Json<WithPropagation<DomainView>>>;

async fn load_work(state: &ApiState, name: &DomainName) -> ApiResult<DkimWork> {
    let work = state.directory.dkim_work(load_or_404(state, name).await?.id).await?;
    work.ok_or_else(|| ApiError::not_found(format!("domain {name}")))
}

pub(crate) async fn list(state: Context, name: ApiPath<DomainName>) -> ApiResult<Json<DkimKeysView>> {
    let DkimWork { domain, task, now } = load_work(&state, &name).await?;
    let wall_now = Timestamp::now();
    let view = |(key, stored): (&DkimKey, Option<&InactiveState>)| {
        let (until, replaces) = match stored {
            Some(InactiveState::Pending { replaces, usable_at }) => (*usable_at, replaces.clone()),
            Some(InactiveState::Retired { until }) => (Some(*until), Vec::new()),
            None => (None, Vec::new()),
        };
        let (record_name, record_value) = dkim::dns_record(&name, key);
        DkimKeyView {
            selector: key.selector.clone(),
            algorithm: key.algorithm.as_str().to_owned(),
            created: key.created,
            state: DkimState::of(stored),
            until: until.map(|time| time.convert_clock(now, wall_now)),
            replaces,
            record_name,
            record_value,
        }
    };
    let DkimTask { missing, lookup_error, update_error, .. } = task.unwrap_or_else(|| DkimTask::due_at(now));
    Ok(Json(DkimKeysView {
        keys: domain.dkim_keys().map(view).collect(),
        automatic: state.dkim.is_automatic(&domain),
        next_rotation: state.dkim.until_rotation(&domain, now).map(|wait| wall_now.plus(wait)),
        missing,
        lookup_error,
        update_error,
    }))
}

/// Does now what the domain's task would do later.
pub(crate) async fn check(state: Context, name: ApiPath<DomainName>) -> ApiResult<Json<DkimKeysView>> {
    let id = load_or_404(&state, &name).await?.id;
    state.dkim.advance(id).await?;
    state.in_force().await;
    list(state, name).await
}

/// Parses the DKIM key of a request, or generates one.
async fn requested_key(given: NewDkimView) -> ApiResult<DkimKey> {
    let NewDkimView { selector, algorithm, private_key, .. } = given;
    // The selector goes into names and signatures as it is typed, so it must not rely on normalization.
    if !selector.parse::<DomainName>().is_ok_and(|name| name.as_str().eq_ignore_ascii_case(&selector)) {
        return Err(ApiError::invalid("a selector must consist of DNS labels in ASCII").in_field("selector"));
    }
    let algorithm = algorithm.map(DkimAlgorithm::from);
    let Some(text) = private_key else {
        return Ok(generate(selector, algorithm.unwrap_or(DkimAlgorithm::RsaSha256)).await?);
    };
    let task = budget::spawn_compute(move || dkim_import::parse(&selector, &text, Timestamp::now()));
    match task.await.map_err(ApiError::internal)? {
        Ok(key) if algorithm.is_none_or(|wanted| wanted == key.algorithm) => Ok(key),
        Ok(_) => Err(ApiError::invalid("the key is for another algorithm").in_field("algorithm")),
        Err(error) => Err(ApiError::invalid(error.to_string()).in_field("private_key")),
    }
}

async fn change(
    state: &ApiState,
    name: &DomainName,
    if_match: IfMatch,
    update: impl Fn(&mut Domain) -> Result<()> + Send + Sync,
) -> ApiResult<ChangedDomain> {
    let domain = state.directory.only_if(if_match.0).update_domain(name, update).await?;
    Ok(Tagged::new(&*domain, state.changed(DomainView::from(&domain)).await))
}

pub(crate) async fn create(
    state: Context,
    caller: Caller,
    name: ApiPath<DomainName>,
    if_match: IfMatch,
    given: ApiJson<NewDkimView>,
) -> ApiResult<ChangedDomain> {
    // The server would publish the key, and its holder could sign mail that DMARC accepts for other domains in the
    // same zone (relaxed alignment).
    if given.0.private_key.is_some()
        && !caller.is_server_admin()
        && state.dkim.has_zone(&*load_or_404(&state, &name.0).await?).await?
    {
        let text = "only server administrators may import a key for a zone that the server publishes";
        return Err(ApiError::forbidden(text).in_field("private_key"));
    }
    let is_active = given.0.activate;
    let mut key = requested_key(given.0).await?;
    if key.origin == DkimOrigin::Imported && !caller.is_server_admin() {
        key.origin = DkimOrigin::Customer;
    }
    let add = |domain: &mut Domain| {
        match is_active || is_first(domain, &key) {
            true => domain.dkim.push(key.clone()),
            false => domain.add_pending_key(key.clone(), Vec::new()),
        }
        Ok(())
    };
    let changed = change(&state, &name.0, if_match, add).await?;
    tracing::info!(domain = %name.0, selector = key.selector, "DKIM key created");
    Ok(changed)
}

pub(crate) async fn rotate(
    state: Context,
    name: ApiPath<DomainName>,
    if_match: IfMatch,
) -> ApiResult<ChangedDomain> {
    let domain = load_or_404(&state, &name.0).await?;
    if domain.name != name.0 {
        return Err(ApiError::invalid(format!("{} is an alias of the domain {}", name.0, domain.name)));
    }
    state.dkim.rotate(&state.directory.only_if(if_match.0), &domain).await?;
    let domain = load_or_404(&state, &name.0).await?;
    Ok(Tagged::new(&*domain, state.changed(DomainView::from(&domain)).await))
}

pub(crate) async fn activate(
    state: Context,
    path: ApiPath<(DomainName, String)>,
    if_match: IfMatch,
) -> ApiResult<ChangedDomain> {
    let (name, selector) = path.0;
    let now = load_work(&state, &name).await?.now;
    let until = state.dkim.retired_until(now);
    change(&state, &name, if_match, |domain| domain.activate_key(&selector, now, until)).await
}

pub(crate) async fn retire(
    state: Context,
    path: ApiPath<(DomainName, String)>,
    if_match: IfMatch,
) -> ApiResult<ChangedDomain> {
    let (name, selector) = path.0;
    let until = state.dkim.retired_until(load_work(&state, &name).await?.now);
    let has_rsa = |domain: &Domain| domain.dkim.iter().any(|key| key.algorithm == DkimAlgorithm::RsaSha256);
    let retire = |domain: &mut Domain| {
        let had_rsa = has_rsa(domain);
        domain.retire_key(&selector, until)?;
        match had_rsa && !has_rsa(domain) {
            true => Err(Error::Invalid(format!("{selector} is the last active RSA key: rotate it").into())),
            false => Ok(()),
        }
    };
    change(&state, &name, if_match, retire).await
}

/// Deletes a key. If the server publishes its record, the key first becomes an expired retired key, so that the
/// task deletes the record even after a failure. Such a key is deleted unconditionally.
pub(crate) async fn delete(
    state: Context,
    path: ApiPath<(DomainName, String)>,
    if_match: IfMatch,
) -> ApiResult<ChangedDomain> {
    let (name, selector) = path.0;
    let DkimWork { domain, now, .. } = load_work(&state, &name).await?;
    let has_zone = state.dkim.has_zone(&domain).await?;
    let remove = |domain: &mut Domain| {
        let key = domain.dkim_keys().map(|(key, _)| key).find(|key| key.selector == selector).cloned();
        let published = key.filter(|key| has_zone && needs_record(domain, key, now));
        domain.delete_key(&selector)?;
        let expired = |key| InactiveKey { key, state: InactiveState::Retired { until: now } };
        domain.inactive_dkim.extend(published.map(expired));
        Ok(())
    };
    state.directory.only_if(if_match.0).update_domain(&name, remove).await?;
    tracing::info!(domain = %name, selector, "DKIM key deleted");
    if has_zone && let Err(error) = state.dkim.advance(domain.id).await {
        // Meaning: the storage did not answer, or another node has changed the same keys.
        // Remedy: nothing, unless it repeats.
        tracing::warn!(%error, domain = %name, "cannot work on DKIM keys, will retry");
    }
    let domain = Arc::new(load_work(&state, &name).await?.domain);
    Ok(Tagged::new(&*domain, state.changed(DomainView::from(&domain)).await))
}
