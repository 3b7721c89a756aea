//! The right of administrators to make changes that give them access to the mail of other accounts. To record
//! a use of the right in the audit log, a handler calls `access_mail` and returns the result in `Marked`.
//! `require_mail_access` checks the right, but records nothing.

use axum::Extension;
use axum::response::{IntoResponse, Response};
use sterna_storage::types::AccountId;

use super::caller::Caller;
use super::error::{ApiError, ApiResult};

/// Whether a request has used the right to access the mail of other accounts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct MailAccess {
    pub(super) is_used: bool,
}

/// A response, and whether its request has used the right to access the mail of other accounts.
pub(super) struct Marked<T>(pub(super) MailAccess, pub(super) T);

impl<T: IntoResponse> IntoResponse for Marked<T> {
    fn into_response(self) -> Response {
        (Extension(self.0), self.1).into_response()
    }
}

impl Caller {
    /// Returns whether the caller has the right to access the mail of other accounts.
    pub(super) fn has_mail_access(&self) -> bool {
        self.signed_in().is_none_or(|signed_in| signed_in.role.mail_access)
    }

    /// Fails unless the caller has the right to access the mail of other accounts.
    pub(super) fn require_mail_access(&self) -> ApiResult<()> {
        match self.has_mail_access() {
            true => Ok(()),
            false => Err(ApiError::forbidden("this exposes other users' mail: your role needs mail_access")),
        }
    }

    /// Checks whether the caller may make a change to an account. If a field of the request would give access
    /// to the account's mail, `opening` is the name of that field. Users who have logged in with their
    /// password need no special right for their own account. A request with an account's token needs the
    /// right, even for the token's own account.
    pub(super) fn access_mail(&self, account: AccountId, opening: Option<&str>) -> ApiResult<MailAccess> {
        let is_own = self.session().and(self.signed_in()).is_some_and(|own| own.account.id == account);
        let Some(field) = opening.filter(|_| !is_own) else { return Ok(MailAccess { is_used: false }) };
        self.require_mail_access().map_err(|refusal| refusal.in_field(field))?;
        Ok(MailAccess { is_used: true })
    }
}
