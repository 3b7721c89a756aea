//! Logs each change made through the admin API: the account or token, the change, and the client's address.

use axum::extract::Request;
use axum::http::{HeaderMap, Method, header};
use axum::middleware::Next;
use axum::response::Response;
use sterna_gateway_net::http_client::Client;

use super::caller::Caller;

/// Maximum length of a client's name in the log, in octets.
const CLIENT_OCTETS: usize = 100;

/// Logs an authorized request, and its result. Requests that only read are not logged.
pub(super) async fn log_change(caller: &Caller, request: Request, next: Next) -> Response {
    let method = request.method().clone();
    let path = request.uri().path().to_owned();
    if method == Method::GET {
        return next.run(request).await;
    }
    let peer = peer(&request);
    let client = client_name(request.headers());
    let account =
        caller.signed_in().map(|signed_in| tracing::field::display(signed_in.account.address.clone()));
    let response = next.run(request).await;
    let status = response.status().as_u16();
    // Meaning: a change through the admin API. `client` is the name that the calling program gives; the
    // `sterna` command adds the name of the user that ran it.
    tracing::info!(peer, client, account, %method, path, status, "admin request");
    response
}

/// Logs a request that was refused because it has neither the admin token nor a login.
pub(super) fn log_refusal(request: &Request) {
    let peer = peer(request);
    let client = client_name(request.headers());
    // Meaning: the admin token was missing or wrong.
    tracing::info!(peer, client, method = %request.method(), path = request.uri().path(), "admin request refused");
}

fn peer(request: &Request) -> String {
    request.extensions().get::<Client>().map(|client| client.peer.to_string()).unwrap_or_default()
}

/// Returns the client's `User-Agent`. The command-line client puts the name of the operating system user into
/// this header.
pub(super) fn client_name(headers: &HeaderMap) -> String {
    let name = headers.get(header::USER_AGENT).and_then(|name| name.to_str().ok()).unwrap_or_default();
    name.chars().take(CLIENT_OCTETS).collect()
}
