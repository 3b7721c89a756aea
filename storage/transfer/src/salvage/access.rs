//! Locks the accounts whose suspension or change of password may be lost (invariant I13).

use std::collections::BTreeSet;

use sterna_storage_directory::{Account, Directory};
use sterna_storage_types::{AccountId, Result};

use super::tally::{LossKind, Tally, Whose};

/// Accounts that are read at a time.
const PAGE: usize = 500;

/// What a salvage does about access that may have been withdrawn.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AccessChoice {
    /// Like `KeepPasswords`, but locks all accounts if there are [doubts](super::Reading::access_doubts).
    LockAccounts,
    /// Removes doubtful grants, and locks only those accounts whose records were in a lost block.
    KeepPasswords,
    /// Removes and locks nothing.
    KeepAccess,
}

/// Suspends the accounts in `only`, or else all, and removes their passwords. They still receive mail.
pub(super) async fn lock_accounts(
    directory: &Directory,
    only: Option<&BTreeSet<AccountId>>,
    tally: &mut Tally,
) -> Result<()> {
    let mut last = None;
    loop {
        let accounts = directory.accounts_by_id(last, PAGE).await?;
        let Some(account) = accounts.last() else { return Ok(()) };
        last = Some(account.id);
        for account in accounts.iter().filter(|account| only.is_none_or(|ids| ids.contains(&account.id))) {
            let has_password = account.password_hash.is_some() || account.temporary_password.is_some();
            // The operator enables the locked accounts again, so a leaver must not be among them.
            let kind = match account.enabled {
                true => LossKind::AccountLocked,
                false if has_password => LossKind::PasswordRemoved,
                false => continue,
            };
            directory.update_account(account.id, lock).await?;
            tally.add(kind, Whose::Account(account.id), None);
        }
    }
}

fn lock(account: &mut Account) -> Result<()> {
    account.enabled = false;
    account.password_hash = None;
    account.temporary_password = None;
    Ok(())
}
