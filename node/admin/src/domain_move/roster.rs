//! Keeps the accounts of a move in line with the directory.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use sterna_storage_auxiliary::domain_moves::{Claim, MoveSnapshot, MovingAccount, Stage};
use sterna_storage_directory::{Account, DIRECTORY_PAGE_ITEMS, Domain};
use sterna_storage_types::{AccountId, Result, Timestamp};

use super::holders::Holders;
use crate::mail_imports::ImportState;

/// Returns all accounts of a domain, past the cache.
pub(crate) async fn accounts_of(state: &ImportState, domain: &Domain) -> Result<Vec<Arc<Account>>> {
    let mut accounts = Vec::new();
    let mut after: Option<String> = None;
    loop {
        let page = state.directory.accounts(&domain.name, after.as_deref(), DIRECTORY_PAGE_ITEMS).await?;
        accounts.extend(page.items);
        after = page.next;
        if after.is_none() {
            return Ok(accounts);
        }
    }
}

/// Adds the accounts that are on the old server, and follows changes of `on_old_server` that were made without the
/// move. New accounts wait for their admission. Returns all accounts of the move.
pub(crate) async fn reconcile(
    state: &ImportState,
    domain: &Domain,
    snapshot: &MoveSnapshot,
) -> Result<Vec<MovingAccount>> {
    // A switch writes the stage before the setting. In this order, a changed setting thus implies a lapsed claim.
    let mut moving = state.domain_moves.all_accounts(domain.id).await?;
    let accounts = accounts_of(state, domain).await?;
    let mut others: HashMap<AccountId, Arc<Account>> =
        accounts.iter().map(|one| (one.id, one.clone())).collect();
    for entry in &mut moving {
        let setting = others.remove(&entry.id).map(|account| account.on_old_server);
        let mut wanted = entry.clone();
        follow_setting(&mut wanted, setting, snapshot.now);
        if wanted != *entry {
            let claim = Claim::new(domain.id, &snapshot.job, entry);
            let follow =
                |entry: &mut MovingAccount, at: &MoveSnapshot| follow_setting(entry, setting, at.now);
            if let Some((changed, _)) = state.domain_moves.update_account(claim, follow).await? {
                *entry = changed;
            }
        }
    }
    let holders = Holders::load(state, domain.id, &snapshot.job, &moving).await?;
    let mut is_changed = false;
    for account in &accounts {
        if let Ok(at) = moving.binary_search_by_key(&account.id, |entry| entry.id) {
            is_changed |= holders.review(state, &moving[at], account).await?;
        }
    }
    if is_changed {
        moving = state.domain_moves.all_accounts(domain.id).await?;
    }
    let known: HashSet<String> = moving.iter().map(|entry| entry.address.lookup_key()).collect();
    let mut new = Vec::new();
    for account in others.values().filter(|account| account.on_old_server) {
        let mut entry = MovingAccount::new(account.id, account.address.clone(), snapshot);
        // An account that was restored from a backup has a new id, and the setting from before its switch.
        if known.contains(&account.address.lookup_key()) {
            entry.trusted_losses = None;
        }
        new.push(entry);
    }
    state.domain_moves.add_accounts(domain.id, &new).await?;
    moving.extend(new);
    Ok(moving)
}

/// `on_old_server` is `None` if the domain lacks the account.
fn follow_setting(entry: &mut MovingAccount, on_old_server: Option<bool>, now: Timestamp) {
    if entry.is_absent != on_old_server.is_none() {
        entry.is_absent = on_old_server.is_none();
        entry.epoch += 1;
        if !entry.stage.is_on_old_server() {
            entry.last_here = Some(now);
        }
    }
    match (entry.stage, on_old_server) {
        (Stage::Following, Some(false)) => {
            entry.enter(Stage::Switching, now);
            // The user may have worked here for long, and the old mailbox may have been cleared since.
            entry.trusted_losses = None;
        }
        (Stage::Switched, Some(true)) => entry.enter(Stage::GoingBack, now),
        _ => {}
    }
}

/// Gives an account the value of `on_old_server` that belongs to its stage.
pub(crate) async fn apply_stage(state: &ImportState, id: AccountId, stage: Stage) -> Result<Arc<Account>> {
    let apply = |account: &mut Account| {
        account.on_old_server = stage.is_on_old_server();
        Ok(())
    };
    state.directory.update_account(id, apply).await
}

/// Sets whether new accounts of the domain begin on the old server.
pub(crate) async fn set_default(state: &ImportState, domain: &Domain, on_old_server: bool) -> Result<()> {
    let apply = |domain: &mut Domain| {
        domain.new_accounts_on_old_server = on_old_server;
        domain.new_accounts_here = !on_old_server;
        Ok(())
    };
    state.directory.update_domain(&domain.name, apply).await.map(drop)
}

/// Returns whether the user of an account has a way to log in here. A shared mailbox needs none.
pub(crate) fn has_login(state: &ImportState, account: &Account) -> bool {
    account.shared
        || account.password_hash.is_some()
        || state.authenticator.has_external_password(account)
        || state.authenticator.has_identity_provider(account)
}
