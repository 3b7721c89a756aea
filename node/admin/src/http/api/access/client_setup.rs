//! Handler for the settings that an account needs in a mail program.

use axum::Json;
use axum::extract::Extension;
use axum::http::uri::Authority;
use axum::http::{HeaderMap, header};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use sterna_node_api::ClientSetupView;
use sterna_node_operations::client_setup::signed_profile_path;
use sterna_storage_types::Address;

use crate::http::api::account::load_or_404;
use crate::http::error::ApiResult;
use crate::http::extract::ApiPath;
use crate::http::qr_code;
use crate::http::state::{Context, ListenerKind};

pub(crate) async fn show(
    state: Context,
    Extension(listener): Extension<ListenerKind>,
    headers: HeaderMap,
    address: ApiPath<Address>,
) -> ApiResult<Json<ClientSetupView>> {
    let address = load_or_404(&state, &address).await?.address.clone();
    let servers = &state.public.client_setup.servers;
    // On the public port, the `Host` header shows a name and port at which clients reach this server.
    let requested = headers.get(header::HOST).filter(|_| listener == ListenerKind::Public);
    let requested = requested.and_then(|host| Authority::try_from(host.as_bytes()).ok());
    let origin = requested.map_or_else(|| servers.url(""), |host| format!("https://{host}"));
    let profile_url =
        state.public.has_client_setup.then(|| format!("{origin}{}", signed_profile_path(&address)));
    let (profile, profile_signed) = state.public.client_setup.signed_profile(&address);
    Ok(Json(ClientSetupView {
        login: address.to_string(),
        host_name: servers.host_name.to_string(),
        imaps_port: servers.imaps_port,
        submissions_port: servers.submissions_port,
        profile: STANDARD.encode(profile),
        profile_signed,
        profile_image: profile_url.as_deref().and_then(qr_code::image),
        profile_url,
        calendars_url: servers.calendars.as_ref().map(|server| server.url()),
        webmail_url: state.public.webmail_url.clone(),
    }))
}
