//! Keeps the mail store in step with the accounts of the directory. Administrators and sources share these rules.

use sterna_storage_directory::Directory;
use sterna_storage_mail::mailstore::MailStore;
use sterna_storage_types::{AccountId, Address, DomainName, Result};

/// Returns whether the mail of an account that is about to join a domain exceeds the rest of that domain's quota.
pub(crate) async fn exceeds_domain_quota(
    directory: &Directory,
    mail: &MailStore,
    account: AccountId,
    name: &DomainName,
) -> Result<bool> {
    let Some(domain) = directory.domain(name).await? else { return Ok(false) };
    let Some(quota) = domain.quota_octets else { return Ok(false) };
    let free = quota.saturating_sub(mail.domain_usage(domain.id).await?);
    Ok(mail.usage(account).await?.octets > free)
}

/// Applies a change of the directory to the account's mail. After an error, the cleanup does so.
pub(crate) async fn settle(directory: &Directory, mail: &MailStore, account: AccountId, address: &Address) {
    if let Err(error) = mail.settle_account(directory, account).await {
        // Meaning: a change of the account has not reached its mailboxes yet.
        // Remedy: nothing, unless it repeats.
        tracing::warn!(account = %address, %error, "cannot update the account's mail, will retry");
    }
}
