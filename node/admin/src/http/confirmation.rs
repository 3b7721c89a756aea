//! Keeps short-lived access from becoming lasting. A session, a temporary password and an API token all
//! expire, so none of them is enough to create a credential that outlasts it.

use std::net::IpAddr;
use std::sync::Arc;

use sterna_gateway_login::LoginError;
use sterna_node_provision::administration::confirmed_until;
use sterna_storage_directory::{Account, CodeResult, Directory};
use sterna_storage_types::{Credential, Secret};

use super::caller::Caller;
use super::error::{ApiError, ApiResult, InField as _};
use super::second_factor;
use super::session::is_open;
use super::state::ApiState;

/// What a user enters again to create a credential.
pub(in crate::http) struct Confirmation {
    pub(in crate::http) password: Option<String>,
    /// Code of the authenticator app, or a recovery code.
    pub(in crate::http) code: Option<String>,
    pub(in crate::http) source: IpAddr,
    /// Whether the request is a step in the setup of a new account: its first password, or the second factor
    /// that it needs before that.
    pub(in crate::http) is_setup: bool,
}

impl Confirmation {
    /// Fails unless the caller may create a credential of the account. The admin token needs no confirmation,
    /// and nor does a session that is confirmed.
    pub(in crate::http) async fn check(
        self,
        state: &ApiState,
        caller: &Caller,
        account: &Account,
    ) -> ApiResult<()> {
        if caller.signed_in().is_none() || caller.session().and_then(confirmed_until).is_some() {
            return Ok(());
        }
        self.verify(state, caller, account).await
    }

    /// Checks the password, and the code if the account has a second factor.
    pub(in crate::http) async fn verify(
        self,
        state: &ApiState,
        caller: &Caller,
        account: &Account,
    ) -> ApiResult<()> {
        let is_single_sign_on = caller.session().is_some_and(|session| session.single_sign_on.is_some());
        if is_single_sign_on && self.password.as_deref().is_none_or(str::is_empty) {
            return Err(ApiError::forbidden("your login is older than five minutes: log in again"));
        }
        let account = self.check_password(state, account).await.in_field("password")?;
        if !state.directory.has_second_factor(&account).await? {
            return Ok(());
        }
        check_code(state, &account, self.code).await
    }

    /// Checks the password alone, and returns the account as it was at the check. A temporary password counts
    /// only in the setup of an account that has no other way to log in.
    pub(in crate::http) async fn check_password(
        &self,
        state: &ApiState,
        account: &Account,
    ) -> ApiResult<Arc<Account>> {
        let password = self.password.clone().filter(|password| !password.is_empty());
        let password = Secret::new(password.ok_or_else(|| ApiError::forbidden("enter your password again"))?);
        let confirmed = state.authenticator.confirm_password(account, &password, self.source).await;
        let (account, credential) = confirmed.map_err(|error| match error {
            LoginError::Unavailable => ApiError::unavailable(error.to_string()),
            LoginError::Locked { .. } => ApiError::locked(error.to_string()),
            _ => ApiError::forbidden("the current password is wrong"),
        })?;
        let is_new = account.password_hash.is_none()
            && !state.authenticator.has_external_password(&account)
            && !state.authenticator.has_identity_provider(&account);
        match credential == Credential::Password || (self.is_setup && is_new) {
            true => Ok(account),
            false => Err(ApiError::forbidden("this needs your own password, not a temporary one")),
        }
    }
}

/// Fails unless `code` is a valid code of the account's second factor.
pub(in crate::http) async fn check_code(
    state: &ApiState,
    account: &Account,
    code: Option<String>,
) -> ApiResult<()> {
    let code = code.filter(|code| !code.trim().is_empty());
    let code = code.ok_or_else(|| ApiError::forbidden("enter the code of your authenticator app"));
    match second_factor::check(state, account, &code.in_field("code")?).await? {
        CodeResult::Accepted => Ok(()),
        CodeResult::Wrong => {
            Err(ApiError::forbidden("the code is wrong, or was used before").in_field("code"))
        }
        CodeResult::Locked => Err(ApiError::locked("too many wrong codes: try again in 15 minutes")),
    }
}

impl Caller {
    /// Fails if the caller is a browser session that is not confirmed. Call this before a change that gives someone
    /// access which outlasts the session, and after the checks of rights.
    pub(in crate::http) fn check_confirmed(&self) -> ApiResult<()> {
        Ok(self.actor().check_confirmed()?)
    }

    /// Returns the handle with which the caller stores a credential of its own account.
    pub(in crate::http) fn directory(&self, state: &ApiState) -> Directory {
        state.directory.in_session(self.session().map(|session| session.id))
    }

    /// Returns whether the caller's session was ended while its request ran. A handler asks this after it has stored
    /// something lasting outside the directory, and then deletes that: it may have missed the revocation.
    pub(in crate::http) async fn was_logged_out(&self, state: &ApiState) -> ApiResult<bool> {
        let (Some(signed_in), Some(_)) = (self.signed_in(), self.session()) else { return Ok(false) };
        Ok(!is_open(state, signed_in).await?)
    }

    /// Returns whether a share or a script of this owner must record that the caller has set it as an administrator.
    pub(in crate::http) fn approves_for(&self, owner: &Account) -> bool {
        !self.actor().is_account(owner)
    }
}
