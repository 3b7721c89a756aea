//! The HTTP side of JMAP: the table of endpoints, logins, the session object, requests, files and events.
//!
//! Each request carries a login: a password or app password (Basic), a token of an identity provider
//! (Bearer), or the webmail's cookie. Its further work is charged to the account.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use axum::body::{Body, BodyDataStream, Bytes};
use axum::extract::{Extension, Path, Query, Request, State};
use axum::http::header::{self, HeaderMap, HeaderName, HeaderValue};
use axum::http::{Method, StatusCode};
use axum::middleware::{self, Next};
use axum::response::{AppendHeaders, IntoResponse, Response};
use axum::routing::{MethodRouter, get, post};
use axum::{Json, Router};
use futures::StreamExt as _;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde::Deserialize;
use serde_json::{Value, json};
use sterna_gateway_login::Protocol;
use sterna_gateway_net::gzip;
use sterna_gateway_net::http_client::Client;
use sterna_gateway_net::http_upgrade::Upgrade;
use sterna_gateway_smtp::Peer;
use sterna_node_driver::browser::{SessionId, is_from_webmail};
use sterna_node_driver::http_login::{HttpLogin, field, is_secure, requested_host};
use sterna_storage_directory::Account;
use sterna_storage_types::{Credential, Error};

use super::calls::{self, Caller, Failure, RequestError, RequestErrorType, RequestObject};
use super::capabilities::JMAP_REQUEST_OCTETS;
use super::cross_site::{self, OtherSites};
use super::session::{add_shared_accounts, session, session_state};
use super::{response, websocket};
use crate::accounts;
use crate::context::JmapContext;
use crate::protocol::error::MethodError;
use crate::protocol::error_type::ErrorType;
use crate::protocol::request_budget::{JMAP_WAIT, RequestBudget};
use crate::protocol::rights::Right;
use crate::push::events::{self, PushEvent, PushOptions};
use crate::store::blobs::{BlobId, BlobReader, UPLOAD_BUFFER_OCTETS, store_upload};
use crate::store::folders::Viewer;

/// Whether requests come through the public HTTPS port.
#[derive(Clone, Copy)]
struct IsPublic(bool);

/// The clients that a port serves.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Clients {
    All,
    Webmail,
}

/// The account of a request, the credential with which the client has logged in, and the webmail's session.
type LoggedIn = (Extension<Arc<Account>>, Extension<Credential>, Extension<Option<SessionId>>);

/// The parameters in the path and in the query of a request.
#[derive(Clone)]
struct Parameters(Values);

/// Values by their names.
type Values = HashMap<String, String>;

impl Parameters {
    /// Returns a parameter, which is empty if it is missing.
    fn get(&self, name: &str) -> &str {
        self.0.get(name).map_or("", String::as_str)
    }
}

/// What the caller of an endpoint needs: a right on the account in the URL, and an allowed origin.
type Access = (Right, OtherSites);

/// Returns the table of endpoints. Each method call has a right of its own (`dispatch`).
///
/// Uploads and downloads also take their parameters in the query, so that the webmail's policy can name whole paths.
fn endpoints() -> [(&'static str, Access, MethodRouter<Arc<JmapContext>>); 10] {
    [
        ("/.well-known/jmap", (Right::Login, OtherSites::Read), get(show_session)),
        ("/jmap/session", (Right::Login, OtherSites::Read), get(show_session)),
        ("/jmap/api", (Right::Login, OtherSites::PostJson), post(call)),
        ("/jmap/upload/{account}/", (Right::Upload, OtherSites::PostFile), post(upload)),
        ("/jmap/upload/{account}", (Right::Upload, OtherSites::PostFile), post(upload)),
        ("/jmap/download/{account}/{blob}/{*name}", (Right::ReadMail, OtherSites::Read), get(download)),
        ("/jmap/upload", (Right::Upload, OtherSites::PostFile), post(upload)),
        ("/jmap/download", (Right::ReadMail, OtherSites::Read), get(download)),
        ("/jmap/eventsource", (Right::Login, OtherSites::Read), get(events)),
        ("/jmap/ws", (Right::Login, OtherSites::Nothing), get(open_socket)),
    ]
}

/// Returns the routes. On a port without TLS, passwords are accepted only from this machine and from trusted
/// networks.
pub fn routes(context: Arc<JmapContext>, is_public: bool) -> Router {
    routes_for(context, is_public, Clients::All)
}

/// Returns the routes for a public port that serves JMAP only to the webmail.
pub fn webmail_routes(context: Arc<JmapContext>) -> Router {
    routes_for(context, true, Clients::Webmail)
}

fn routes_for(context: Arc<JmapContext>, is_public: bool, clients: Clients) -> Router {
    let mut router = Router::new();
    for (path, (right, other_sites), handler) in endpoints() {
        let checks = (
            middleware::from_fn_with_state((context.clone(), other_sites), check_origin),
            middleware::from_fn_with_state((context.clone(), clients), authenticate),
            middleware::from_fn_with_state((context.clone(), right), check_right),
        );
        router = router.route(path, handler.layer(checks));
    }
    router
        .layer(Extension(IsPublic(is_public)))
        .layer(middleware::from_fn_with_state(context.clone(), allow_other_sites))
        .with_state(context)
}

async fn check_origin(
    State((context, other_sites)): State<(Arc<JmapContext>, OtherSites)>,
    Extension(IsPublic(is_public)): Extension<IsPublic>,
    request: Request,
    next: Next,
) -> Response {
    let base = base(&context, is_public, request.headers());
    match other_sites.refusal(request.headers(), &base, &context.config.load()) {
        Some(reason) => problem(StatusCode::FORBIDDEN, reason),
        None => next.run(request).await,
    }
}

async fn check_right(
    State((context, right)): State<(Arc<JmapContext>, Right)>,
    Extension(account): Extension<Arc<Account>>,
    (Path(path), Query(query)): (Path<Values>, Query<Values>),
    mut request: Request,
    next: Next,
) -> Response {
    let parameters = Parameters(query.into_iter().chain(path).collect());
    match accounts::open(&context, &account, right, Some(parameters.get("account"))).await {
        Ok(named) => {
            request.extensions_mut().insert(parameters);
            request.extensions_mut().insert(Viewer::new(account.id, &named));
            next.run(request).await
        }
        Err(error)
            if matches!(
                error.kind(),
                ErrorType::AccountNotFound | ErrorType::AccountNotSupportedByMethod
            ) =>
        {
            problem(StatusCode::NOT_FOUND, "there is no such account")
        }
        Err(error) if error.kind() == ErrorType::AccountReadOnly => {
            problem(StatusCode::FORBIDDEN, "the account is read-only")
        }
        Err(error) => unavailable(&error),
    }
}

/// Answers preflight requests, and adds the CORS headers that let scripts of other sites read the responses.
async fn allow_other_sites(
    State(context): State<Arc<JmapContext>>,
    request: Request,
    next: Next,
) -> Response {
    let is_preflight = request.method() == Method::OPTIONS;
    let fields = cross_site::response_fields(&context.config.load(), request.headers(), is_preflight);
    let mut response =
        if is_preflight { StatusCode::NO_CONTENT.into_response() } else { next.run(request).await };
    response.headers_mut().extend(fields);
    response
}

/// Returns an error with its details (RFC 7807).
fn problem(status: StatusCode, detail: impl Into<String>) -> Response {
    let problem = json!({"type": "about:blank", "status": status.as_u16(), "detail": detail.into()});
    (status, [(header::CONTENT_TYPE, "application/problem+json")], problem.to_string()).into_response()
}

fn rejected(error: RequestError) -> Response {
    let headers = [(header::CONTENT_TYPE, "application/problem+json")];
    (StatusCode::BAD_REQUEST, headers, error.into_value().to_string()).into_response()
}

fn unavailable(error: &MethodError) -> Response {
    tracing::info!(?error, "JMAP request failed temporarily");
    problem(StatusCode::SERVICE_UNAVAILABLE, "temporarily unavailable, try again later")
}

/// Checks the login of each request.
async fn authenticate(
    State((context, clients)): State<(Arc<JmapContext>, Clients)>,
    Extension(IsPublic(is_public)): Extension<IsPublic>,
    Extension(client): Extension<Client>,
    mut request: Request,
    next: Next,
) -> Response {
    if let Some(sessions) = &context.services.browser_sessions
        && is_from_webmail(is_public, request.headers())
    {
        let checked = sessions.check_mail(&client, is_public, request.method(), request.headers()).await;
        let login = match checked {
            Ok(login) => login,
            Err(refusal) => return refusal.into_response(),
        };
        request.extensions_mut().insert(Some(login.secret.id()));
        request.extensions_mut().insert(login.account);
        request.extensions_mut().insert(login.credential);
        let mut response = next.run(request).await;
        // A browser's cache would keep attachments after the logout.
        response.headers_mut().insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
        return response;
    }
    if clients == Clients::Webmail {
        return problem(StatusCode::NOT_FOUND, "this port serves JMAP only to the webmail");
    }
    let login = HttpLogin {
        authenticator: &context.services.authenticator,
        trusted_networks: &context.config.load().trusted_networks,
        protocol: Protocol::Jmap,
        is_public,
    };
    let checked = login.check(&client, request.headers()).await;
    match checked {
        Ok((account, credential)) => {
            request.extensions_mut().insert(account);
            request.extensions_mut().insert(credential);
            request.extensions_mut().insert(None::<SessionId>);
            next.run(request).await
        }
        Err(refusal) => {
            (AppendHeaders(refusal.fields), problem(refusal.status, refusal.detail)).into_response()
        }
    }
}

/// Returns this server's base URL, as the client addressed it.
fn base(context: &JmapContext, is_public: bool, headers: &HeaderMap) -> String {
    let config = context.config.load();
    let host = requested_host(is_public, headers).unwrap_or(&config.host_name);
    let scheme = if is_secure(is_public, headers) { "https" } else { "http" };
    format!("{scheme}://{host}")
}

async fn show_session(
    State(context): State<Arc<JmapContext>>,
    Extension(IsPublic(is_public)): Extension<IsPublic>,
    (Extension(account), _, Extension(mail_session)): LoggedIn,
    headers: HeaderMap,
) -> Response {
    let may_compress = mail_session.is_some() && gzip::is_accepted(&headers);
    let mut session = session(&context, &account, &base(&context, is_public, &headers));
    let context = &*context;
    let work = |budget: RequestBudget| async move {
        if let Err(error) = add_shared_accounts(context, &budget, &account, &mut session).await {
            return unavailable(&error);
        }
        let answer = response::json(&budget, session.to_string().into(), may_compress).await;
        ([(header::CACHE_CONTROL, "no-cache, no-store, must-revalidate")], answer).into_response()
    };
    RequestBudget::run(&context.services.budget, work).await
}

async fn call(
    State(context): State<Arc<JmapContext>>,
    Extension(IsPublic(is_public)): Extension<IsPublic>,
    Extension(client): Extension<Client>,
    (Extension(account), Extension(credential), Extension(mail_session)): LoggedIn,
    request: Request,
) -> Response {
    let (parts, body) = request.into_parts();
    let mut pieces = body.into_data_stream();
    if cross_site::media_type(&parts.headers) != "application/json" {
        let error = RequestError::new(RequestErrorType::NotJson, "the content type must be application/json");
        return discard(&mut pieces, JMAP_REQUEST_OCTETS as u64, rejected(error)).await;
    }
    let _permit = match context.request_permit(account.id).await {
        Ok(permit) => permit,
        Err(error) => {
            return discard(&mut pieces, JMAP_REQUEST_OCTETS as u64, unavailable(&error)).await;
        }
    };
    let state = session_state(&context, &account, &base(&context, is_public, &parts.headers));
    let peer = Peer { address: client.peer, tls: None };
    let context = &*context;
    // No other site can cause a request of the webmail, and so learn from the lengths of its answers.
    let may_compress = mail_session.is_some() && gzip::is_accepted(&parts.headers);
    let caller = Caller { account, credential, mail_session, peer: &peer };
    let work = |budget: RequestBudget| async move {
        let body = match read(&budget, &mut pieces).await {
            Ok(body) => body,
            Err(response) => return *response,
        };
        let answer = async {
            let (request, _held) = calls::parse_json(&budget, &body).await?;
            drop(body);
            let request = RequestObject::from_value(request)?;
            let response = json!({"sessionState": state});
            Ok(calls::answer(context, &budget, caller, request, response).await?)
        };
        let answer = answer.await;
        budget.trim().await;
        match answer {
            Ok(text) => response::json(&budget, text, may_compress).await,
            Err(Failure::Rejected(error)) => rejected(error),
            Err(Failure::Unavailable(error)) => unavailable(&error),
        }
    };
    RequestBudget::run(&context.services.budget, work).await
}

/// Reads a request body into memory, and charges it as it arrives.
async fn read(budget: &RequestBudget, pieces: &mut BodyDataStream) -> Result<Bytes, Box<Response>> {
    let mut held = budget.hold(0).await.map_err(|error| unavailable(&error))?;
    let mut octets = Vec::new();
    while let Some(piece) = next(pieces).await? {
        let length = octets.len() + piece.len();
        let Some(left) = JMAP_REQUEST_OCTETS.checked_sub(length) else {
            return Err(rejected(RequestError::limit("maxSizeRequest")).into());
        };
        if length > octets.capacity() {
            let capacity = length + left.min(length / 2);
            if let Err(error) = held.grow_to(capacity).await {
                drop((octets, held));
                budget.trim().await;
                return Err(discard(pieces, left as u64, unavailable(&error)).await.into());
            }
            octets.reserve_exact(capacity - octets.len());
        }
        octets.extend_from_slice(&piece);
    }
    Ok(held.attach(octets))
}

/// Returns `refusal` after up to `max_octets` of the body have been read. Most clients see no response until
/// they have sent the whole request.
async fn discard(pieces: &mut BodyDataStream, mut max_octets: u64, refusal: Response) -> Response {
    while let Ok(Some(piece)) = next(pieces).await {
        let Some(left) = max_octets.checked_sub(piece.len() as u64) else { break };
        max_octets = left;
    }
    refusal
}

/// Returns the next piece of a request body. Fails if none arrives within `JMAP_WAIT`.
async fn next(pieces: &mut BodyDataStream) -> Result<Option<Bytes>, Box<Response>> {
    match tokio::time::timeout(JMAP_WAIT, pieces.next()).await {
        Ok(None) => Ok(None),
        Ok(Some(Ok(piece))) => Ok(Some(piece)),
        Ok(Some(Err(_))) => Err(problem(StatusCode::BAD_REQUEST, "the request is incomplete").into()),
        Err(_) => Err(problem(StatusCode::REQUEST_TIMEOUT, "reading the request timed out").into()),
    }
}

/// Stores an uploaded file for a few days, so that a message can be created from it. The file is not kept in
/// memory.
async fn upload(
    State(context): State<Arc<JmapContext>>,
    Extension(account): Extension<Arc<Account>>,
    Extension(parameters): Extension<Parameters>,
    headers: HeaderMap,
    body: Body,
) -> Response {
    let mut pieces = body.into_data_stream();
    let _permit = match context.upload_permit(account.id).await {
        Ok(permit) => permit,
        Err(error) => return discard(&mut pieces, context.upload_octets(), unavailable(&error)).await,
    };
    let stored =
        RequestBudget::run(&context.services.budget, |budget| store_body(&context, &account, budget, pieces));
    let (blob, size) = match stored.await {
        Ok(stored) => stored,
        Err(response) => return *response,
    };
    let kind = headers.get(header::CONTENT_TYPE).and_then(|kind| kind.to_str().ok());
    let kind = kind.unwrap_or("application/octet-stream");
    let id = parameters.get("account");
    let uploaded = json!({"accountId": id, "blobId": blob.to_string(), "type": kind, "size": size});
    // RFC 8620 §6.1 names no status, and the mail program aerc accepts only 200.
    Json(uploaded).into_response()
}

/// Stores a request body as an upload. Returns its id and its size.
async fn store_body(
    context: &JmapContext,
    account: &Account,
    budget: RequestBudget,
    mut pieces: BodyDataStream,
) -> Result<(BlobId, u64), Box<Response>> {
    let mut writer = context.services.bodies.writer(account.domain);
    let mut held = budget.hold(0).await.map_err(|error| unavailable(&error))?;
    while let Some(piece) = next(&mut pieces).await? {
        let size = writer.size() + piece.len() as u64;
        if size > context.upload_octets() {
            return Err(rejected(RequestError::limit("maxSizeUpload")).into());
        }
        if let Err(error) = held.grow_to(UPLOAD_BUFFER_OCTETS.min(2 * size as usize)).await {
            return Err(discard(&mut pieces, context.upload_octets(), unavailable(&error)).await.into());
        }
        writer.write(&piece).await.map_err(|error| unavailable(&error.into()))?;
    }
    let size = writer.size();
    match store_upload(&context.services.store, account.id, writer).await {
        Ok(blob) => Ok((blob, size)),
        Err(error @ Error::OverQuota(_)) => {
            Err(problem(StatusCode::TOO_MANY_REQUESTS, error.to_string()).into())
        }
        Err(error) => Err(unavailable(&error.into()).into()),
    }
}

/// Sends a file. The headers instruct a browser to save the file and never to execute its content.
async fn download(
    State(context): State<Arc<JmapContext>>,
    Extension(viewer): Extension<Viewer>,
    Extension(parameters): Extension<Parameters>,
    headers: HeaderMap,
) -> Response {
    let not_found = || problem(StatusCode::NOT_FOUND, "there is no such file");
    let Ok(blob) = parameters.get("blob").parse::<BlobId>() else { return not_found() };
    let mailboxes = context.mailboxes();
    let blob = &blob;
    let directory = &context.services.directory;
    let open = |budget: RequestBudget| async move {
        let blobs =
            BlobReader { context: mailboxes, directory, viewer, created: &HashMap::new(), budget: &budget };
        let file = blobs.open(blob).await;
        budget.trim().await;
        file
    };
    let file = match RequestBudget::run(mailboxes.budget, open).await {
        Ok(Some(file)) => file,
        Ok(None) => return not_found(),
        Err(error) => return unavailable(&error),
    };
    let length = file.octets();
    let stream = match file.stream(mailboxes.budget).await {
        Ok(stream) => stream,
        Err(error) => return unavailable(&error.into()),
    };
    let mut response = Response::new(Body::from_stream(stream));
    let mut set = |name: HeaderName, value: String| {
        if let Ok(value) = value.parse() {
            response.headers_mut().insert(name, value);
        }
    };
    set(header::CONTENT_TYPE, "application/octet-stream".to_owned());
    set(header::CONTENT_TYPE, parameters.get("type").to_owned());
    set(
        header::CONTENT_DISPOSITION,
        format!("attachment; filename*=UTF-8''{}", encoded(parameters.get("name"))),
    );
    set(header::CONTENT_SECURITY_POLICY, "sandbox; default-src 'none'".to_owned());
    set(header::X_CONTENT_TYPE_OPTIONS, "nosniff".to_owned());
    // A browser's cache would keep the files of a mail session after its logout.
    let is_session = !headers.contains_key(header::AUTHORIZATION);
    let caching = if is_session { "no-store" } else { "private, immutable, max-age=31536000" };
    set(header::CACHE_CONTROL, caching.to_owned());
    if let Some(length) = length {
        set(header::CONTENT_LENGTH, length.to_string());
    }
    response
}

/// Encodes a file name (RFC 5987 §3.2).
fn encoded(name: &str) -> String {
    const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'.').remove(b'-').remove(b'_');
    utf8_percent_encode(name, ESCAPED).to_string()
}

#[derive(Deserialize)]
struct EventsQuery {
    types: Option<String>,
    closeafter: Option<String>,
    ping: Option<u64>,
}

async fn events(
    State(context): State<Arc<JmapContext>>,
    (Extension(IsPublic(is_public)), Extension(client)): (Extension<IsPublic>, Extension<Client>),
    (Extension(account), _, Extension(mail_session)): LoggedIn,
    Query(query): Query<EventsQuery>,
    headers: HeaderMap,
) -> Response {
    let Some(permit) = context.event_stream_permit(account.id) else {
        return problem(StatusCode::TOO_MANY_REQUESTS, "the account has too many event streams");
    };
    // The private port has few connections. Open webmails must leave room for administrators and health checks.
    if mail_session.is_some() && !is_public {
        client.eviction.set_protected(false);
    }
    let seconds = query.ping.unwrap_or(0);
    let options = PushOptions {
        types: query
            .types
            .filter(|types| types != "*")
            .map(|types| types.split(',').map(str::to_owned).collect()),
        ends_after_change: query.closeafter.as_deref() == Some("state"),
        ping: (seconds > 0).then(|| Duration::from_secs(seconds.clamp(10, 900))),
        last_id: field(&headers, "last-event-id").map(str::to_owned),
    };
    let text = |event: PushEvent| match event {
        PushEvent::Change(change, id) => format!("event: state\nid: {id}\ndata: {change}\n\n"),
        PushEvent::Ping(interval) => {
            let data: Value = json!({"interval": interval.as_secs()});
            format!("event: ping\ndata: {data}\n\n")
        }
    };
    let events = match events::events(context, account, mail_session, options).await {
        Ok(events) => events.map(move |event| {
            // The closure owns the permit, which therefore lasts as long as the stream.
            let _held = &permit;
            Ok::<_, std::io::Error>(text(event))
        }),
        Err(error) => return unavailable(&error.into()),
    };
    // Some proxies and clients do not pass on the response header until the first line of the body arrives.
    let first = futures::stream::iter([Ok(": connected\n\n".to_owned())]);
    let headers = [
        (header::CONTENT_TYPE, "text/event-stream"),
        (header::CACHE_CONTROL, "no-store"),
        (HeaderName::from_static("x-accel-buffering"), "no"),
    ];
    (headers, Body::from_stream(first.chain(events))).into_response()
}

/// Answers a WebSocket handshake. The connection's task then serves the WebSocket.
async fn open_socket(
    State(context): State<Arc<JmapContext>>,
    Extension(IsPublic(is_public)): Extension<IsPublic>,
    Extension(client): Extension<Client>,
    (Extension(account), Extension(credential), Extension(mail_session)): LoggedIn,
    request: Request,
) -> Response {
    let headers = request.headers();
    let (Some(key), Some(upgrade)) =
        (websocket::accept_key(headers), request.extensions().get::<Upgrade>().cloned())
    else {
        return problem(
            StatusCode::BAD_REQUEST,
            "expected a WebSocket handshake with version 13 and the subprotocol jmap",
        );
    };
    let base = base(&context, is_public, headers);
    let Some(permit) = context.socket_permit(account.id) else {
        return problem(StatusCode::TOO_MANY_REQUESTS, "the account has too many WebSockets");
    };
    let state = session_state(&context, &account, &base);
    let session = websocket::Session {
        context,
        account,
        credential,
        mail_session,
        peer: Peer { address: client.peer, tls: None },
        state,
    };
    upgrade.serve_with(request, move |stream| async move {
        session.run(stream).await;
        drop(permit);
    });
    let headers = [
        (header::CONNECTION, "upgrade"),
        (header::UPGRADE, "websocket"),
        (header::SEC_WEBSOCKET_PROTOCOL, "jmap"),
        (header::SEC_WEBSOCKET_ACCEPT, &key),
    ];
    (StatusCode::SWITCHING_PROTOCOLS, headers).into_response()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::dispatch::tests::files_below;

    #[test]
    fn every_endpoint_is_in_table() {
        let mut routed = 0;
        for file in files_below(concat!(env!("CARGO_MANIFEST_DIR"), "/src").as_ref()) {
            let text = std::fs::read_to_string(file).expect("a source file");
            let code = text.split("#[cfg(test)]").next().unwrap_or_default();
            routed += [".route(", ".route_service(", ".nest(", ".merge(", ".fallback("]
                .map(|call| code.matches(call).count())
                .iter()
                .sum::<usize>();
        }
        assert_eq!(routed, 1, "only the loop over `endpoints` may add routes");
        for (path, (right, _), _) in endpoints() {
            let other = right.other_account(sterna_storage_types::AccountId(1), Some("A2"));
            let names_account = path.starts_with("/jmap/upload") || path.starts_with("/jmap/download");
            assert_eq!(other != Ok(None), names_account, "{path}");
        }
    }
}
