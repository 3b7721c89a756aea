//! An imported alias at the address of an account. Postfix expresses forwarding as an alias, so its targets
//! become the account's forwarding addresses.

use sterna_node_api::{AccountView, AliasView};
use sterna_storage_types::Address;

/// Removes the alias's own address from its targets. Returns whether it was one, which means that the account
/// at this address keeps a copy of forwarded mail.
pub(crate) fn take_own_address(alias: &mut AliasView) -> bool {
    let count = alias.targets.len();
    let own = alias.address.lookup_key();
    alias.targets.retain(|target| target.lookup_key() != own);
    alias.targets.len() < count
}

/// Returns whether the alias changes the forwarding of an account that has this many `messages`. Fails if the
/// account would stop keeping mail that is in use.
pub(crate) fn changes_account(
    alias: &AliasView,
    keep_copy: bool,
    account: &AccountView,
    messages: u64,
) -> Result<bool, String> {
    let targets = alias.targets.iter().map(|target| target.lookup_key());
    let is_same =
        account.keep_copy == keep_copy && account.forward.iter().map(Address::lookup_key).eq(targets);
    if alias.targets.is_empty() || is_same {
        return Ok(false);
    }
    // An earlier import may have created this alias, and the alias may later have been replaced by an
    // account. Repeating the import must not make that account forward its mail without keeping a copy.
    if !keep_copy && (messages > 0 || account.shared || !account.forward.is_empty()) {
        return Err(format!(
            "{} is an account in use. To forward its mail without a copy, use `sterna account set`",
            alias.address
        ));
    }
    Ok(true)
}
