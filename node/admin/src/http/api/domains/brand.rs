//! Handlers for the logo of a domain, and for what its users see of it.

use axum::Json;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use sterna_node_api::{BrandView, Empty, LogoView, NewLogoView, WithPropagation};
use sterna_storage_directory::{Domain, Logo};
use sterna_storage_types::{Address, DomainName};

use crate::http::api::domain::load_or_404;
use crate::http::error::{ApiError, ApiResult, InField as _};
use crate::http::extract::{ApiJson, ApiPath};
use crate::http::state::{ApiState, Context};

/// Returns the logo of a domain as a `data:` URL, if it has one.
pub(crate) async fn logo_url(state: &ApiState, domain: &Domain) -> ApiResult<Option<String>> {
    if domain.logo_digest.is_none() {
        return Ok(None);
    }
    let logo = state.directory.logo(domain.id).await?;
    Ok(logo.map(|logo| format!("data:{};base64,{}", logo.media_type(), STANDARD.encode(logo.octets()))))
}

pub(crate) async fn show_logo(state: Context, name: ApiPath<DomainName>) -> ApiResult<Json<LogoView>> {
    let domain = load_or_404(&state, &name).await?;
    Ok(Json(LogoView { logo: logo_url(&state, &domain).await? }))
}

pub(crate) async fn set_logo(
    state: Context,
    name: ApiPath<DomainName>,
    new: ApiJson<NewLogoView>,
) -> ApiResult<Json<WithPropagation<Empty>>> {
    let octets = STANDARD
        .decode(&new.0.image_base64)
        .map_err(|_| ApiError::invalid("the image is not in base64").in_field("image_base64"))?;
    let logo = Logo::new(octets.into()).in_field("image_base64")?;
    state.directory.set_logo(&name, Some(&logo)).await?;
    Ok(state.changed(Empty {}).await)
}

pub(crate) async fn delete_logo(
    state: Context,
    name: ApiPath<DomainName>,
) -> ApiResult<Json<WithPropagation<Empty>>> {
    state.directory.set_logo(&name, None).await?;
    Ok(state.changed(Empty {}).await)
}

pub(crate) async fn show(state: Context, address: ApiPath<Address>) -> ApiResult<Json<BrandView>> {
    let account = state.administration.account(&address).await?;
    let domain = load_or_404(&state, account.address.domain()).await?;
    Ok(Json(BrandView {
        name: domain.display_name.clone().filter(|name| !name.trim().is_empty()),
        logo: logo_url(&state, &domain).await?,
        has_webmail: state.public.has_webmail,
        has_calendars: state.public.has_calendars,
        webmail_url: state.public.webmail_url.clone(),
    }))
}
