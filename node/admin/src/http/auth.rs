//! Authorizes requests by the admin token, by an account's session, or by an account's API token. The admin
//! token is in a file that only the server's own user may read.

use std::path::Path;
use std::sync::Arc;
use std::{fs, io};

use axum::Json;
use axum::extract::{Extension, Request, State};
use axum::http::{HeaderMap, StatusCode, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use sterna_gateway_net::http_client::Client;
use sterna_node_api::ProofView;
use sterna_node_api::proof::{constant_time_eq, proof};
use sterna_node_config::data_folder;
use sterna_storage_types::Secret;

use super::caller::{Caller, SignedIn};
use super::error::ApiError;
use super::extract::ApiPath;
use super::state::{AdminToken, ApiState, ListenerKind};
use super::{api_token, audit, session};

/// Reads the token, or creates one of 256 random bits in a file with mode 0600.
pub fn load_or_create(path: &Path) -> io::Result<Secret<String>> {
    match load(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            data_folder::create(path, URL_SAFE_NO_PAD.encode(rand::random::<[u8; 32]>()).as_bytes())?;
            load(path)
        }
        loaded => loaded,
    }
}

/// Reads the token.
pub fn load(path: &Path) -> io::Result<Secret<String>> {
    let token = fs::read_to_string(path)?.trim().to_owned();
    match token.len() {
        0..16 => Err(io::Error::new(
            io::ErrorKind::InvalidData,
            "the admin token is too short: it needs at least 16 characters",
        )),
        _ => Ok(Secret::new(token)),
    }
}

/// Proves to the client that this server knows the token.
pub(super) async fn prove(
    State(token): State<AdminToken>,
    ApiPath(nonce): ApiPath<String>,
) -> Json<ProofView> {
    Json(ProofView { proof: proof(&token.0, &nonce) })
}

/// Checks `Authorization: Bearer TOKEN` (RFC 6750 §2.1) against the admin token. This check protects the
/// routes that a backup region serves while the primary region does not answer. Those routes accept only the
/// admin token, not the login of an account.
pub(super) async fn authorize(State(token): State<AdminToken>, request: Request, next: Next) -> Response {
    match bearer_token(request.headers()).is_some_and(|given| is_admin_token(given, &token.0)) {
        true => admit(Caller::Token, request, next).await,
        false => refuse(&request, "the admin token is missing or wrong"),
    }
}

/// Marks a route that accepts API tokens wherever it is served, also on a port that gives nobody else a role.
#[derive(Clone, Copy)]
pub(super) struct ForTokens;

/// Identifies the caller: a program with a token, or an account that has logged in.
pub(super) async fn identify(
    State(state): State<Arc<ApiState>>,
    Extension(listener): Extension<ListenerKind>,
    request: Request,
    next: Next,
) -> Response {
    if let Some(given) = bearer_token(request.headers()) {
        if listener == ListenerKind::Private && is_admin_token(given, &state.token) {
            return admit(Caller::Token, request, next).await;
        }
        if !state.has_roles(listener) && request.extensions().get::<ForTokens>().is_none() {
            return refuse(&request, "this port does not serve administrators");
        }
        return match api_token::find(&state, given).await {
            Ok(Some(signed_in)) => admit_account(&state, signed_in, request, next).await,
            Ok(None) => refuse(
                &request,
                "the token is wrong, expired or revoked, its account is disabled, or this port does not \
                 accept the admin token",
            ),
            Err(error) => error.into_response(),
        };
    }
    match session::find(&state, listener, request.method(), request.headers()).await {
        Ok(Some(signed_in)) => admit_account(&state, signed_in, request, next).await,
        Ok(None) => refuse(&request, "log in, or send the admin token"),
        Err(error) => error.into_response(),
    }
}

fn bearer_token(headers: &HeaderMap) -> Option<&str> {
    let value = headers.get(header::AUTHORIZATION)?;
    let (scheme, token) = value.to_str().unwrap_or_default().split_once(' ').unwrap_or_default();
    Some(if scheme.eq_ignore_ascii_case("bearer") { token.trim() } else { "" })
}

fn is_admin_token(given: &str, token: &Secret<String>) -> bool {
    constant_time_eq(given.as_bytes(), token.expose().as_bytes())
}

/// Admits a session or an API token, if this request comes from the account's login networks.
pub(super) async fn admit_account(
    state: &ApiState,
    signed_in: SignedIn,
    request: Request,
    next: Next,
) -> Response {
    let Some(source) = request.extensions().get::<Client>().map(|client| client.peer.ip().to_canonical())
    else {
        return ApiError::internal("request without the address of its client").into_response();
    };
    match state.authenticator.allows_source(&signed_in.account, source).await {
        Ok(true) => {
            let is_from_browser = request.headers().contains_key(header::ORIGIN);
            let signed_in = SignedIn { source: Some(source), is_from_browser, ..signed_in };
            admit(Caller::Account(Arc::new(signed_in)), request, next).await
        }
        Ok(false) => refuse(&request, "log in, or send the admin token"),
        Err(error) => ApiError::unavailable(error.to_string()).into_response(),
    }
}

async fn admit(caller: Caller, mut request: Request, next: Next) -> Response {
    if let Some(client) = request.extensions().get::<Client>() {
        match caller.signed_in() {
            Some(signed_in) => client.admit(signed_in.account.id),
            None => client.eviction.set_protected(true),
        }
    }
    request.extensions_mut().insert(caller.clone());
    audit::log_change(&caller, request, next).await
}

fn refuse(request: &Request, reason: &str) -> Response {
    audit::log_refusal(request);
    let failure = ApiError::new(StatusCode::UNAUTHORIZED, "unauthorized", reason);
    ([(header::WWW_AUTHENTICATE, "Bearer")], failure).into_response()
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    #[test]
    fn admin_token_is_created_once_and_private() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("admin.token");
        let token = load_or_create(&path).expect("made");
        assert_eq!(token.expose().len(), 43);
        assert_eq!(load_or_create(&path).expect("read").expose(), token.expose());
        let mode = fs::metadata(&path).expect("there").permissions().mode();
        assert_eq!(mode & 0o777, 0o600);
        fs::write(&path, "short\n").expect("written");
        assert!(load_or_create(&path).is_err(), "a short token must not be replaced");
    }

    #[test]
    fn token_comparison_rejects_prefixes() {
        assert!(constant_time_eq(b"abc", b"abc") && constant_time_eq(b"", b""));
        assert!(
            !constant_time_eq(b"abc", b"abd")
                && !constant_time_eq(b"abc", b"ab")
                && !constant_time_eq(b"", b"a")
        );
    }
}
