//! Checks second-factor codes, which are required for logins and for some changes.

use sterna_gateway_login::totp;
use sterna_storage_directory::{Account, CodeResult};
use sterna_storage_types::Timestamp;

use super::error::ApiResult;
use super::state::ApiState;

/// Checks a code of the account's authenticator app, or a recovery code. Each code is accepted only once.
pub(in crate::http) async fn check(state: &ApiState, account: &Account, code: &str) -> ApiResult<CodeResult> {
    let now = Timestamp::now();
    Ok(state.directory.use_second_factor(account.id, |factor| totp::find(factor, code, now)).await?)
}
