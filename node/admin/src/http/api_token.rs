//! Text format of an account's API token: `sterna_<account id>.<secret>`.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use sterna_gateway_login::LoginError;
use sterna_node_driver::browser::short_hash;
use sterna_storage_types::{AccountId, Timestamp};

use super::caller::{Proof, SignedIn};
use super::error::{ApiError, ApiResult};
use super::session::{enabled_account, sign_in};
use super::state::ApiState;

/// A fixed prefix, so that secret scanners can recognize a leaked token.
const PREFIX: &str = "sterna_";

/// Returns the text of a new token, and its id.
pub(in crate::http) fn generate(account: AccountId) -> (String, [u8; 16]) {
    let secret: [u8; 32] = rand::random();
    (format!("{PREFIX}{}.{}", account.0, URL_SAFE_NO_PAD.encode(secret)), short_hash(&secret))
}

fn parse(text: &str) -> Option<(AccountId, [u8; 16])> {
    let (account, secret) = text.strip_prefix(PREFIX)?.split_once('.')?;
    Some((AccountId(account.parse().ok()?), short_hash(&URL_SAFE_NO_PAD.decode(secret).ok()?)))
}

/// Returns the account to which a token belongs, with the token's rights. Returns `None` if the token is not
/// valid.
pub(super) async fn find(state: &ApiState, text: &str) -> ApiResult<Option<SignedIn>> {
    let Some((account, id)) = parse(text) else { return Ok(None) };
    let token = state.directory.api_token(account, id).await?;
    let now = Timestamp::now();
    let Some(token) = token.filter(|token| token.expires > now) else { return Ok(None) };
    let Some(account) = enabled_account(state, account).await? else { return Ok(None) };
    if !token.is_valid(now) {
        return Err(ApiError::forbidden("the token has lost all its rights: create a new one"));
    }
    match state.authenticator.check_external_user(&account, token.created).await {
        Ok(()) => {}
        Err(error @ LoginError::Unavailable) => return Err(ApiError::unavailable(error.to_string())),
        Err(_) => return Ok(None),
    }
    let proof = Proof::Token {
        id,
        is_read_only: token.is_read_only,
        expires: token.expires,
        provider: token.provider.clone(),
    };
    let signed_in = sign_in(state, account, proof).await?;
    Ok(Some(SignedIn { role: token.restrict(signed_in.role), ..signed_in }))
}
