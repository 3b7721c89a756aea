//! The rights that methods and endpoints need. Each states its right in a table: the methods in `dispatch`,
//! and the endpoints in `routes`. What is in neither table is denied.

use sterna_node_groupware::CollectionKind;
use sterna_storage_types::AccountId;

use super::error::{MethodError, MethodResult};
use super::error_type::ErrorType;
use super::ids;

/// What a caller must be allowed to do. A caller has all rights on its own account. On an account that shares
/// something with it, it has only those that [`Right::reaches_shared_accounts`] names, and the methods check
/// its rights on each mailbox or collection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Right {
    /// Read what belongs to the caller's login. No account is named.
    Login,
    /// Change the push subscriptions of the caller's credential. No account is named.
    Subscribe,
    /// Read the mail of the named account.
    ReadMail,
    /// Change the mail of the named account.
    ChangeMail,
    /// Change the mailboxes of the named account. A user that may only read them can still subscribe.
    SetMailboxes,
    /// Upload a file for the named account. The file is stored in the caller's own.
    Upload,
    /// Read the address books of the named account.
    ReadContacts,
    /// Change them. A user that may only read them can still subscribe.
    ChangeContacts,
    /// Read the calendars of the named account.
    ReadCalendars,
    /// Change them. A user that may only read them can still subscribe.
    ChangeCalendars,
    /// Read what belongs to the owner of the named account.
    Read,
    /// Change what belongs to the owner of the named account.
    Change,
    /// Send mail from the named account. The submission service checks senders and limits.
    Send,
}

impl Right {
    /// Returns the named account if it is not the caller's own. Fails if the right needs an account, and
    /// `named` is no account id.
    pub(crate) fn other_account(
        self,
        caller: AccountId,
        named: Option<&str>,
    ) -> MethodResult<Option<AccountId>> {
        match (self, named.map(parse_account)) {
            (Self::Login | Self::Subscribe, _) => Ok(None),
            (_, Some(Some(id))) => Ok(Some(id).filter(|id| *id != caller)),
            (_, Some(None)) => Err(MethodError::new(ErrorType::AccountNotFound)),
            (_, None) => Err(MethodError::invalid("accountId is missing")),
        }
    }

    /// Returns whether a caller can have the right on an account other than its own.
    pub(crate) fn reaches_shared_accounts(self) -> bool {
        matches!(self, Self::ReadMail | Self::ChangeMail | Self::SetMailboxes | Self::Upload)
            || self.collections().is_some()
    }

    /// Returns the kind of the collections that the right is about.
    pub(crate) fn collections(self) -> Option<CollectionKind> {
        match self {
            Self::ReadContacts | Self::ChangeContacts => Some(CollectionKind::AddressBook),
            Self::ReadCalendars | Self::ChangeCalendars => Some(CollectionKind::Calendar),
            _ => None,
        }
    }

    /// Returns whether the right allows changes.
    pub(crate) fn allows_changes(self) -> bool {
        !matches!(self, Self::Login | Self::Read | Self::ReadMail | Self::ReadContacts | Self::ReadCalendars)
    }
}

/// Parses the output of [`ids::account`].
pub(crate) fn parse_account(text: &str) -> Option<AccountId> {
    text.strip_prefix('A')?.parse().ok().map(AccountId).filter(|id| ids::account(*id) == text)
}
