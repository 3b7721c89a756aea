//! Finds the account that a call or an endpoint names: the user's own, or one that shares mailboxes with the
//! user (RFC 8620 §1.6.2).

use std::sync::Arc;

use sterna_storage_directory::Account;
use sterna_storage_mail::mailstore::Rights;
use sterna_storage_types::AccountId;

use crate::context::JmapContext;
use crate::protocol::error::{MethodError, MethodResult};
use crate::protocol::error_type::ErrorType;
use crate::protocol::rights::Right;

/// An account in which the user may see at least one mailbox.
pub(crate) struct SharedAccount {
    pub(crate) account: Arc<Account>,
    /// Whether the user may change nothing but its own subscriptions.
    pub(crate) is_read_only: bool,
    /// Whether the user is subscribed to one of the mailboxes.
    pub(crate) is_subscribed: bool,
}

impl SharedAccount {
    /// Returns `None` if there is no such account, or if the user may see none of its mailboxes.
    pub(crate) async fn read(
        context: &JmapContext,
        user: AccountId,
        owner: AccountId,
    ) -> MethodResult<Option<Self>> {
        let services = &context.services;
        let Some(account) = services.directory.account(owner).await? else { return Ok(None) };
        let mut shared =
            services.store.mailboxes_shared_with(user, owner, usize::MAX).await?.unwrap_or_default();
        shared.retain(|one| one.rights.contains(Rights::LOOKUP));
        let reading = Rights::LOOKUP.union(Rights::READ).union(Rights::POST);
        Ok((!shared.is_empty()).then(|| Self {
            account,
            is_read_only: shared.iter().all(|one| reading.contains(one.rights)),
            is_subscribed: shared.iter().any(|one| one.mailbox.subscribed),
        }))
    }
}

/// Returns the named account, if the user has this right on it. An account that shares nothing with the user
/// gets the same error as one that does not exist.
pub(crate) async fn open(
    context: &JmapContext,
    user: &Arc<Account>,
    right: Right,
    named: Option<&str>,
) -> MethodResult<Arc<Account>> {
    let Some(owner) = right.other_account(user.id, named)? else { return Ok(user.clone()) };
    let not_found = || MethodError::new(ErrorType::AccountNotFound);
    if !context.services.store.accounts_shared_with(user.id).await?.contains(&owner) {
        return Err(not_found());
    }
    let shared = Box::pin(SharedAccount::read(context, user.id, owner)).await?.ok_or_else(not_found)?;
    match right {
        Right::ChangeMail if shared.is_read_only => Err(MethodError::new(ErrorType::AccountReadOnly)),
        _ if right.reaches_shared_accounts() => Ok(shared.account),
        _ => Err(MethodError::new(ErrorType::AccountNotSupportedByMethod)),
    }
}

/// Returns the account that `/copy` reads from (RFC 8620 §5.4).
pub(crate) async fn open_source(
    context: &JmapContext,
    user: &Arc<Account>,
    named: &str,
    target: AccountId,
) -> MethodResult<Arc<Account>> {
    match open(context, user, Right::ReadMail, Some(named)).await {
        Ok(source) if source.id == target => {
            Err(MethodError::invalid("fromAccountId must differ from accountId"))
        }
        Err(error) if error.kind() == ErrorType::AccountNotFound => {
            Err(MethodError::new(ErrorType::FromAccountNotFound))
        }
        source => source,
    }
}
