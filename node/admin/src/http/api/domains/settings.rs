//! Handlers for the global settings.

use axum::Json;
use sterna_node_api::{SettingsChange, SettingsView, TypedAddress, WithPropagation};
use sterna_storage_directory::Settings;

use crate::http::api::domain::load_or_404;
use crate::http::entity_tag::{IfMatch, Tagged};
use crate::http::error::{ApiResult, InField as _};
use crate::http::extract::ApiJson;
use crate::http::state::{ApiState, Context};

pub(crate) async fn show(state: Context) -> ApiResult<Tagged<Json<SettingsView>>> {
    let settings = state.directory.settings().await?;
    Ok(Tagged::new(&*settings, Json(view(&state, &settings).await?)))
}

async fn view(state: &ApiState, settings: &Settings) -> ApiResult<SettingsView> {
    let domain = match settings.default_domain {
        Some(id) => state.directory.domain_by_id(id).await?,
        None => None,
    };
    Ok(SettingsView::new(settings, domain.map(|domain| domain.name.clone())))
}

pub(crate) async fn update(
    state: Context,
    if_match: IfMatch,
    change: ApiJson<SettingsChange>,
) -> ApiResult<Tagged<Json<WithPropagation<SettingsView>>>> {
    let default_domain = match &change.0.default_domain {
        Some(name) => Some(load_or_404(&state, name).await.in_field("default_domain")?.id),
        None => None,
    };
    let apply = |settings: &mut Settings| {
        settings.default_domain = default_domain.or(settings.default_domain);
        if let Some(postmaster) = &change.0.postmaster {
            settings.postmaster = postmaster.clone().map(TypedAddress::into_inner);
        }
    };
    let settings = state.directory.only_if(if_match.0).update_settings(apply).await?;
    tracing::info!("global settings changed");
    Ok(Tagged::new(&settings, state.changed(view(&state, &settings).await?).await))
}
