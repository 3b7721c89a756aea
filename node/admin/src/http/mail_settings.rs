//! The few routes of the API that the webmail's page may call, at paths of their own and only for its own account
//! (`docs/develop/decisions.md#settings-pages`). The page's policy lists these paths, so none of them may redirect.

use std::sync::Arc;

use axum::Router;
use axum::extract::{Request, State};
use axum::http::Uri;
use axum::middleware::{self, Next};
use axum::response::{IntoResponse, Response};
use axum::routing::any;
use hyper::service::Service as _;
use hyper_util::service::TowerToHyperService;
use sterna_gateway_net::http_client::Client;
use sterna_node_driver::browser::MailRefusal;

use super::caller::{Caller, SignedIn};
use super::error::ApiError;
use super::routes::Route;
use super::state::{ApiState, ListenerKind};
use super::{auth, session};

/// Each path of the webmail, with the path and the methods of the API that it stands for.
const PATHS: [(&str, &str, &[&str]); 4] = [
    ("/mail/account", "/accounts/{address}", &["GET"]),
    ("/mail/filter", "/accounts/{address}/filter", &["GET", "PATCH"]),
    ("/mail/paused", "/accounts/{address}/paused", &["GET", "POST"]),
    ("/mail/senders", "/accounts/{address}/senders", &["GET", "PATCH"]),
];

/// Returns whether the webmail may call a route of the API.
pub(super) fn includes(route: &Route) -> bool {
    PATHS.iter().any(|(_, path, methods)| *path == route.path && methods.contains(&route.method.as_str()))
}

/// Returns the paths of the webmail. `api` serves the routes that [`includes`] selects, with all their checks.
pub(super) fn routes(state: &Arc<ApiState>, listener: ListenerKind, api: &Router) -> Router {
    let mut router = Router::new();
    for (path, target, _) in PATHS {
        let api = api.clone();
        let handler = move |caller: Caller, request: Request| call(api, target, caller, request);
        router = router.route(path, any(handler));
    }
    router.route_layer(middleware::from_fn_with_state((state.clone(), listener), identify))
}

/// Admits a request by the webmail's cookie alone. The console's cookie and tokens have no effect here.
async fn identify(
    State((state, listener)): State<(Arc<ApiState>, ListenerKind)>,
    request: Request,
    next: Next,
) -> Response {
    let Some(client) = request.extensions().get::<Client>().cloned() else {
        return MailRefusal::Unavailable.into_response();
    };
    let (parts, body) = request.into_parts();
    let sessions = state.browser_sessions();
    let is_public = listener == ListenerKind::Public;
    let login = match sessions.check_mail(&client, is_public, &parts.method, &parts.headers).await {
        Ok(login) => login,
        Err(refusal) => return refusal.into_response(),
    };
    let signed_in = match session::of_secret(&state, login.secret).await {
        Ok(Some(signed_in)) => SignedIn { is_from_webmail: true, ..signed_in },
        Ok(None) => return MailRefusal::NoSession.into_response(),
        Err(error) => return error.into_response(),
    };
    Box::pin(auth::admit_account(&state, signed_in, Request::from_parts(parts, body), next)).await
}

/// Passes a request to the route at `target`, for the caller's own account.
async fn call(api: Router, target: &'static str, caller: Caller, mut request: Request) -> Response {
    let Some(signed_in) = caller.signed_in() else { return ApiError::unauthorized().into_response() };
    let address = signed_in.account.address.to_string();
    let encoded: String = address.bytes().map(|octet| format!("%{octet:02X}")).collect();
    *request.uri_mut() = match target.replace("{address}", &encoded).parse::<Uri>() {
        Ok(uri) => uri,
        Err(error) => return ApiError::internal(error).into_response(),
    };
    let Ok(response) = TowerToHyperService::new(api).call(request).await;
    response
}
