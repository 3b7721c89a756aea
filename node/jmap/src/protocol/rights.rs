//! The rights that methods and endpoints need. Each states its right in a table: the methods in `dispatch`,
//! and the endpoints in `routes`. What is in neither table is denied.

use sterna_storage_types::AccountId;

use super::error::{MethodError, MethodResult};
use super::error_type::ErrorType;
use super::ids;

/// What a caller must be allowed to do. A caller has the rights on accounts only for its own account:
/// mailboxes that others share with it are not served by JMAP.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Right {
    /// Read what belongs to the caller's login. No account is named.
    Login,
    /// Change the push subscriptions of the caller's credential. No account is named.
    Subscribe,
    /// Read the named account.
    Read,
    /// Change the named account.
    Change,
    /// Send mail from the named account. The submission service checks senders and limits.
    Send,
}

impl Right {
    /// Fails unless the caller has this right on the account that it names.
    pub(crate) fn check(self, caller: AccountId, named: Option<&str>) -> MethodResult<()> {
        match (self, named) {
            (Self::Login | Self::Subscribe, _) => Ok(()),
            (_, Some(id)) if id == ids::account(caller) => Ok(()),
            (_, Some(_)) => Err(MethodError::new(ErrorType::AccountNotFound)),
            (_, None) => Err(MethodError::invalid("accountId is missing")),
        }
    }

    /// Returns whether the right allows changes.
    pub(crate) fn allows_changes(self) -> bool {
        !matches!(self, Self::Login | Self::Read)
    }
}
