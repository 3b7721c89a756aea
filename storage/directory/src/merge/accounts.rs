//! Applies what the former primary region has taken from accounts and domains. A field that was also changed here
//! keeps its value, and is reported.

use sterna_storage_kv::merge::baseline::earlier_forms;
use sterna_storage_kv::merge::compare::Change;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::{Database, Transaction};
use sterna_storage_types::{AccountId, Error, OperationId, Result, Timestamp};

use super::credentials::confirmed;
use crate::accounts::rehash::form_of;
use crate::accounts::{given_password, pause, tenure};
use crate::lifecycle::closed;
use crate::lifecycle::last_access;
use crate::model::{Account, Domain, PauseScope, QuarantineDigest};
use crate::records::{AccountRecord, CacheKey, DomainRecord, Fate, Link};
use crate::store::Directory;
use crate::tables::facts::{
    COMPANY, DELETED, DIGEST, ENABLED, FORWARD, FORWARD_PAUSED, HAS_LEFT, HIDDEN, IDENTITY,
    NEEDS_SECOND_FACTOR, NETWORKS, PASSWORD_RESET, REVOCATIONS, SESSIONS, SHARED, STATE, TEMPORARY_PASSWORD,
    WITHDRAWN, state_of, temporary_password_of,
};
use crate::tables::{ACCOUNTS, BROWSER_SESSIONS, SECOND_FACTORS};
use crate::{change_log, links, referrers};

/// Returns whether the list `former` admits no network that `here` refuses. An empty list admits all.
fn is_narrower(former: &[String], here: &[String]) -> bool {
    !former.is_empty() && (here.is_empty() || former.iter().all(|network| here.contains(network)))
}

/// `revoked` is the digest of a password hash here, if only the former region has changed that password.
fn restrict_account(account: &mut Account, former: &Account, change: &Change, revoked: Option<u64>) {
    account.is_forward_chosen &= !change.adds(FORWARD_PAUSED, true);
    if revoked == Some(form_of(account)) {
        account.password_hash.clone_from(&former.password_hash);
        account.password_forms.clone_from(&former.password_forms);
        account.password_origin = former.password_origin;
        // SCRAM keys depend on the address.
        if account.address == former.address {
            account.scram.extend(former.scram.iter().cloned());
        }
    }
    if temporary_password_of(account).is_some_and(|hash| change.removes(TEMPORARY_PASSWORD, hash)) {
        account.temporary_password = None;
    }
    if change.removes(IDENTITY, &account.identity) {
        account.identity.clone_from(&former.identity);
    }
    if change.removes(NETWORKS, &account.login_networks)
        && is_narrower(&former.login_networks, &account.login_networks)
    {
        account.login_networks.clone_from(&former.login_networks);
    }
    if change.adds(SHARED, true) {
        account.shared = true;
        account.password_hash = None;
    }
    if change.adds(ENABLED, false) {
        account.suspend();
    }
    account.hidden |= change.adds(HIDDEN, true);
    account.has_left |= change.adds(HAS_LEFT, true);
    account.forward.retain(|target| !change.removes(FORWARD, target));
}

/// Returns the digest of the account's password hash, if only the former region has changed that password.
async fn revoked_password(directory: &Directory, here: &Account, change: &Change) -> Result<Option<u64>> {
    let password = form_of(here);
    let mut forms = earlier_forms(&mut directory.shared.database.begin(), password).await?;
    // A restore may have brought back an earlier hash than the one in the baseline.
    forms.extend(directory.password_forms(here));
    Ok(forms.into_iter().any(|form| change.removes_digest(form)).then_some(password))
}

/// Revokes and pauses as the former region has. The caller writes the account's record.
async fn repeat_pause(tx: &mut Transaction, account: &mut Account, former: &Account) -> Result<()> {
    if former.review.stolen <= account.review.stolen {
        return pause::revoke_and_pause(tx, account, PauseScope::Unapproved).await;
    }
    // `restrict_account` has removed them.
    let mut paused = former.review.forward.clone();
    paused.retain(|target| !account.forward.contains(target) && !account.review.forward.contains(target));
    account.review.forward.append(&mut paused);
    pause::revoke_and_pause(tx, account, PauseScope::All).await
}

/// Returns whether the account was secured in the former region, or its user has called a password a given one there,
/// and not here since.
fn ends_given_password(here: &Account, former: &Account, change: &Change) -> bool {
    change.adds(WITHDRAWN, former.withdrawn) && former.given_password_ended > here.given_password_ended
}

pub(super) async fn apply_account(
    directory: &Directory,
    former_db: &Database,
    change: &Change,
) -> Result<()> {
    if change.here.is_none() && (change.former.is_none() || change.is_creation()) {
        return Ok(());
    }
    let account = Account::from(AccountRecord::decode(change.value())?);
    if !change.is_deletion() {
        return restrict_with_heirs(directory, former_db, &account, change).await;
    }
    if !closed::is_in(former_db, &account).await? {
        // The former region has purged the account, so what it took away before is unknown.
        suspend(directory, account.id).await?;
    }
    close(directory, &account).await
}

/// Restricts an account. If it is deleted here, also restricts what a restore from a backup makes of it.
pub(super) async fn restrict_with_heirs(
    directory: &Directory,
    former_db: &Database,
    former: &Account,
    change: &Change,
) -> Result<()> {
    let database = &directory.shared.database;
    if restrict(directory, former.id, former, change).await? {
        return Ok(());
    }
    let Some(last) = directory.last_access(former).await? else { return Ok(()) };
    if last.fate == Fate::Purged {
        return database.run_idempotent(async |tx| distrust(tx, former).await).await;
    }
    let is_restored = last.account != former.id && restrict(directory, last.account, former, change).await?;
    // A second factor is merged only under the id that it has in the former region.
    if is_restored
        && change.adds(REVOCATIONS, former.revocations)
        && factor_of(former_db, former.id).await? != factor_of(database, last.account).await?
    {
        suspend(directory, last.account).await?;
    }
    Ok(())
}

async fn distrust(tx: &mut Transaction, account: &Account) -> Result<()> {
    let key = last_access::key_of(tx, account).await?;
    if let Some(mut last) = last_access::read(tx, &key).await? {
        last.distrust();
        tx.set(key, last.encode());
    }
    Ok(())
}

/// Returns the time that identifies an account's second factor.
async fn factor_of(database: &Database, id: AccountId) -> Result<Option<Timestamp>> {
    let value = database.begin().get_snapshot(&SECOND_FACTORS.key(id)).await?;
    Ok(confirmed(value.as_deref())?.map(|factor| factor.created))
}

/// Restricts an open or a closed account. Returns whether it is open.
async fn restrict(directory: &Directory, id: AccountId, former: &Account, change: &Change) -> Result<bool> {
    let database = &directory.shared.database;
    let value = database.begin().get_snapshot(&ACCOUNTS.key(id)).await?;
    let Some(value) = value else {
        return restrict_closed(directory, id, former, change).await.map(|()| false);
    };
    let here = Account::from(AccountRecord::decode(&value)?);
    let revoked = revoked_password(directory, &here, change).await?;
    let update = |account: &mut Account| {
        restrict_account(account, former, change, revoked);
        Ok(())
    };
    directory.update_account(id, update).await?;
    directory.change(async |tx| end_sessions(tx, id, former, change).await).await?;
    Ok(true)
}

async fn restrict_closed(
    directory: &Directory,
    id: AccountId,
    former: &Account,
    change: &Change,
) -> Result<()> {
    let database = &directory.shared.database;
    let Some(key) = closed::key_of(database, id).await? else { return Ok(()) };
    let here = closed::read(&mut database.begin(), &key).await?;
    let revoked = revoked_password(directory, &here, change).await?;
    let write = database.run_idempotent(async |tx| {
        let before = closed::read(tx, &key).await?;
        let mut account = before.clone();
        restrict_account(&mut account, former, change, revoked);
        if directory.follow_password(&before, &mut account) {
            // Shares and identities follow when an undelete settles the account.
            given_password::end_with_password(tx, before.password_origin, &mut account).await?;
        }
        if ends_given_password(&account, former, change) {
            account.withdrawn = account.withdrawn.max(former.withdrawn);
            repeat_pause(tx, &mut account, former).await?;
        }
        account.drop_old_scram_keys();
        // Above the former region's values, to which a session or a link may be bound.
        account.revocations = account.revocations.max(former.revocations + 1);
        account.session_epoch = account.session_epoch.max(former.session_epoch + 1);
        closed::write(tx, &key, &account).await
    });
    write.await
}

/// Ends what the former region has ended. That includes sessions that have begun here since, because a revoked
/// credential may have opened them.
async fn end_sessions(
    tx: &mut Transaction,
    id: AccountId,
    former: &Account,
    change: &Change,
) -> Result<Vec<CacheKey>> {
    let Some(record) = ACCOUNTS.at(id).get(tx).await? else { return Ok(Vec::new()) };
    let mut account = Account::from(record);
    let is_revoked = change.adds(REVOCATIONS, former.revocations);
    let was_given = ends_given_password(&account, former, change);
    let has_ended = was_given || change.adds(SESSIONS, former.session_epoch);
    // Above the values of both regions, to which a session or a link may be bound.
    if is_revoked {
        account.revocations = account.revocations.max(former.revocations) + 1;
    }
    if has_ended {
        account.session_epoch = account.session_epoch.max(former.session_epoch) + 1;
    }
    if change.adds(WITHDRAWN, former.withdrawn) {
        account.withdrawn = account.withdrawn.max(former.withdrawn);
        tenure::end(&mut account);
    }
    if was_given {
        let before = account.targets();
        repeat_pause(tx, &mut account, former).await?;
        referrers::reindex(tx, &ACCOUNTS.key(id), &before, &account.targets());
    }
    if is_revoked && has_ended {
        tx.clear_range(BROWSER_SESSIONS.of(id).range());
    }
    ACCOUNTS.at(id).set(tx, &AccountRecord::from(&account));
    change_log::append(tx, vec![CacheKey::Account(id)]).await
}

/// Deletes an account so that it can be restored, because it may have received mail here. An account under a legal
/// hold is only suspended.
async fn close(directory: &Directory, account: &Account) -> Result<()> {
    match directory.close_account(account.id).await {
        Err(Error::Invalid(_)) => return suspend(directory, account.id).await,
        closed => closed?,
    }
    tracing::info!(account = %account.address, "account deleted, as in the former primary region");
    Box::pin(directory.end_references(account)).await.map(drop)
}

async fn suspend(directory: &Directory, id: AccountId) -> Result<()> {
    let suspend = |account: &mut Account| {
        account.enabled = false;
        account.forward.clear();
        Ok(())
    };
    directory.update_account(id, suspend).await.map(drop)
}

/// Marks the entry of a source as inactive, so that a restore keeps its account suspended, and the source may lift
/// the suspension.
pub(super) async fn apply_link(directory: &Directory, change: &Change) -> Result<()> {
    let (Some(here), Some(former)) = (&change.here, &change.former) else { return Ok(()) };
    let here = Link::decode(here)?;
    let former = Link::decode(former)?;
    if former.is_active || former.object != here.object || !change.removes(STATE, state_of(&here)) {
        return Ok(());
    }
    let link = Link { aliases: here.aliases.clone(), ..former };
    let write = async |tx: &mut Transaction| links::replace(tx, Some(&here), &link).await;
    directory.shared.database.run_once(OperationId::random(), write).await
}

pub(super) async fn apply_domain(directory: &Directory, change: &Change) -> Result<()> {
    let (Some(_), Some(former)) = (&change.here, &change.former) else { return Ok(()) };
    let former = Domain::from(DomainRecord::decode(former)?);
    let is_undeleted = change.removes(DELETED, true);
    let restrict = |domain: &mut Domain| {
        domain.enabled &= !change.adds(ENABLED, false);
        if let Some(deletion) = &mut domain.deletion {
            deletion.was_enabled &= !change.adds(ENABLED, false) && !is_undeleted;
        }
        domain.external_forwarding &= !change.adds(FORWARD, false);
        domain.needs_second_factor |= change.adds(NEEDS_SECOND_FACTOR, true);
        if change.removes(DIGEST, QuarantineDigest::Request)
            || change.removes(DIGEST, QuarantineDigest::Release)
        {
            domain.quarantine_digest = domain.quarantine_digest.min(former.quarantine_digest);
        }
        domain.password_reset &= !change.removes(PASSWORD_RESET, true);
        domain.company.take_if(|company| change.removes(COMPANY, &*company));
        if change.removes(NETWORKS, &domain.login_networks)
            && is_narrower(&former.login_networks, &domain.login_networks)
        {
            domain.login_networks.clone_from(&former.login_networks);
        }
        Ok(())
    };
    let domain = directory.update_domain(&former.name, restrict).await?;
    // The purge would destroy the mail of the gap. The domain stays disabled, because a merge gives no access.
    if is_undeleted && domain.deletion.is_some_and(|deletion| !deletion.is_purging) {
        directory.reopen_domain(&domain.name).await?;
    }
    Ok(())
}
