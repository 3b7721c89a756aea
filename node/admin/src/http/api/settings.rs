//! Handlers for the global settings.

use axum::Json;
use sterna_node_api::{SettingsChange, SettingsView, TypedAddress, WithPropagation};
use sterna_storage_stores::directory::Settings;

use super::domain::load_or_404;
use crate::http::entity_tag::{IfMatch, Tagged};
use crate::http::error::{ApiResult, InField as _};
use crate::http::extract::ApiJson;
use crate::http::state::{ApiState, Context};

pub(in crate::http) async fn show(admin: Context) -> ApiResult<Tagged<Json<SettingsView>>> {
    let settings = admin.directory.settings().await?;
    Ok(Tagged::new(&*settings, Json(view(&admin, &settings).await?)))
}

async fn view(admin: &ApiState, settings: &Settings) -> ApiResult<SettingsView> {
    let domain = match settings.default_domain {
        Some(id) => admin.directory.domain_by_id(id).await?,
        None => None,
    };
    Ok(SettingsView::new(settings, domain.map(|domain| domain.name.clone())))
}

pub(in crate::http) async fn update(
    admin: Context,
    if_match: IfMatch,
    change: ApiJson<SettingsChange>,
) -> ApiResult<Tagged<Json<WithPropagation<SettingsView>>>> {
    let default_domain = match &change.0.default_domain {
        Some(name) => Some(load_or_404(&admin, name).await.in_field("default_domain")?.id),
        None => None,
    };
    let apply = |settings: &mut Settings| {
        settings.default_domain = default_domain.or(settings.default_domain);
        if let Some(postmaster) = &change.0.postmaster {
            settings.postmaster = postmaster.clone().map(TypedAddress::into_inner);
        }
    };
    let settings = admin.directory.only_if(if_match.0).update_settings(apply).await?;
    tracing::info!("global settings changed");
    Ok(Tagged::new(&settings, admin.changed(view(&admin, &settings).await?).await))
}
