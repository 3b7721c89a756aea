//! The HTTP side of DAV: discovery, logins, and the task in which each request runs.
//!
//! A browser may add a stored login to a request of another site. No response has CORS fields, so such a page can read
//! nothing, and can send only GET, HEAD and the POST of a form, which `methods::post` refuses.

use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::extract::{Extension, Request as HttpRequest, State};
use axum::http::header::{self, HeaderValue};
use axum::http::{Method, StatusCode};
use axum::response::{AppendHeaders, IntoResponse, Redirect, Response};
use axum::routing::any;
use sterna_gateway_login::Protocol;
use sterna_gateway_net::budget::{self, Payer};
use sterna_gateway_net::http_client::Client;
use sterna_node_driver::http_login::HttpLogin;
use sterna_storage_directory::{Account, Actor, Requester};
use sterna_storage_types::boxed;
use tokio::sync::oneshot;

use crate::codec::path::Path;
use crate::codec::refusal::{Refusal, Result};
use crate::context::DavContext;
use crate::dispatch::{self, allowed_methods};
use crate::reply::{DAV_WAIT, Reply};
use crate::request::Request;

/// Time limit for a request, until the client has read its response.
///
/// Past the limit: `503`, or the response is broken off.
const DAV_REQUEST_TIMEOUT: Duration = Duration::from_secs(600);

/// The value of the field `DAV`.
const FEATURES: &str = "1, 3, access-control, extended-mkcol, calendar-access, calendar-auto-schedule, addressbook, \
                        calendar-proxy, calendarserver-sharing, calendarserver-principal-search, \
                        calendarserver-principal-property-search";

/// The fields of each response. A browser never shows stored content as a page.
const FIELDS: [(&str, &str); 3] = [
    ("dav", FEATURES),
    ("content-security-policy", "sandbox allow-downloads; default-src 'none'"),
    ("x-content-type-options", "nosniff"),
];

/// Returns the routes. On a port without TLS, passwords are accepted only from this machine and from trusted
/// networks.
pub fn routes(context: Arc<DavContext>, is_public: bool) -> Router {
    let mut router = Router::new();
    for start in ["/.well-known/caldav", "/.well-known/carddav"] {
        let target = match &context.config.load().calendar_host {
            Some(host) if is_public => format!("https://{host}{start}"),
            _ => "/dav/".to_owned(),
        };
        // RFC 6764 §5. With 307, clients repeat the method and the body.
        let redirect = any(move || std::future::ready(Redirect::temporary(&target)));
        router = router.route(start, redirect.clone()).route(&format!("{start}/"), redirect);
    }
    for path in ["/dav", "/dav/", "/dav/{*rest}"] {
        router = router.route(path, any(serve));
    }
    router.with_state((context, is_public))
}

async fn serve(
    State((context, is_public)): State<(Arc<DavContext>, bool)>,
    Extension(client): Extension<Client>,
    request: HttpRequest,
) -> Response {
    let is_options = request.method() == Method::OPTIONS;
    let mut response = match is_options {
        true => StatusCode::OK.into_response(),
        false => log_in_and_run(context, is_public, &client, request).await,
    };
    let names_methods = is_options || response.status() == StatusCode::METHOD_NOT_ALLOWED;
    let is_temporary = response.status() == StatusCode::SERVICE_UNAVAILABLE;
    let fields = response.headers_mut();
    for (name, value) in FIELDS {
        fields.insert(name, HeaderValue::from_static(value));
    }
    if names_methods && let Ok(methods) = allowed_methods().parse() {
        fields.insert(header::ALLOW, methods);
    }
    if is_temporary {
        fields.insert(header::RETRY_AFTER, DAV_WAIT.as_secs().into());
    }
    response
}

#[boxed]
async fn log_in_and_run(
    context: Arc<DavContext>,
    is_public: bool,
    client: &Client,
    request: HttpRequest,
) -> Response {
    let services = &context.services;
    let login = HttpLogin {
        authenticator: &services.authenticator,
        trusted_networks: &context.config.load().trusted_networks,
        protocol: Protocol::Dav,
        is_public,
    };
    let checked = login.check(client, request.headers()).await;
    let user = match checked {
        Ok((user, _)) => user,
        Err(refusal) => {
            return (AppendHeaders(refusal.fields), Refusal::new(refusal.status, refusal.detail))
                .into_response();
        }
    };
    let (head, response) = oneshot::channel();
    let payer = Payer::Account(user.id);
    let requester = Requester::of(&user);
    let actor = services.directory.actor(user.id, "DAV", client.peer.ip());
    let work = run(context.clone(), user, request, Reply::new(services.budget.clone(), head));
    let work = Actor::scope(Some(actor), work);
    // In a task of its own, the request's timeouts also run while the client does not read.
    services.drain.spawn(services.budget.metered(payer, budget::long_work(requester.scope(work))));
    response.await.unwrap_or_else(|_| StatusCode::SERVICE_UNAVAILABLE.into_response())
}

async fn run(context: Arc<DavContext>, user: Arc<Account>, request: HttpRequest, mut reply: Reply) {
    let unavailable = |detail: &'static str| Refusal::new(StatusCode::SERVICE_UNAVAILABLE, detail);
    let (parts, body) = request.into_parts();
    let work = async {
        let path = Path::parse(parts.uri.path()).ok_or_else(Refusal::not_found)?;
        let permit = tokio::time::timeout(DAV_WAIT, context.requests.of(user.id).acquire_owned()).await;
        let _permit = permit.map_err(|_| unavailable("too many requests at the same time"))?;
        let request = Request::new(context.clone(), user, path, parts.headers);
        dispatch::answer(parts.method.as_str(), request, body, &mut reply).await
    };
    let outcome = tokio::time::timeout(DAV_REQUEST_TIMEOUT, work).await;
    let outcome: Result<()> = outcome.unwrap_or_else(|_| Err(unavailable("the request took too long")));
    reply.finish(outcome).await;
}
