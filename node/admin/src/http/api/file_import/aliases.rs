//! Imports the aliases of a file, and the further addresses of accounts. Existing aliases stay as they are.

use std::collections::HashSet;
use std::sync::Arc;

use serde_json::json;
use sterna_node_api::{AccountView, AliasView, ImportEntryView};
use sterna_node_import::directory_files::aliases::AliasLine;
use sterna_node_import::directory_files::forwarding;
use sterna_node_operations::audit_log::RecordedChange;
use sterna_storage_directory::{Account, Alias};

use super::job::{Job, shown};
use crate::http::error::{ApiError, ApiResult};

/// Lines between two reports of progress.
const BATCH_LINES: u64 = 30;

pub(super) async fn import(job: &mut Job, lines: Vec<AliasLine>) -> ApiResult<()> {
    let mut made = Vec::new();
    for (done, AliasLine { number, alias }) in (1..).zip(lines) {
        let added = match alias {
            Ok(alias) => add(job, number, alias).await,
            Err(reason) => Err(ApiError::invalid(reason)),
        };
        match job.accept(number, added) {
            Ok(address) => made.extend(address.flatten()),
            Err(error) => {
                job.record("Imports aliases", made).await;
                return Err(error);
            }
        }
        if done % BATCH_LINES == 0 || done == job.view.total {
            job.record("Imports aliases", std::mem::take(&mut made)).await;
            job.progress.done(done).await;
        }
    }
    Ok(())
}

/// Imports an alias. Returns its address if it is new.
async fn add(job: &mut Job, line: u64, mut given: AliasView) -> ApiResult<Option<String>> {
    let targets = shown(&given.targets);
    let keep_copy = forwarding::take_own_address(&mut given);
    let alias = Alias::from(given.clone());
    let address = &alias.address;
    job.check(address, &alias.targets).await?;
    let account = job.state.directory.account_by_address(address).await?;
    let is_new = match &account {
        Some(account) => forward(job, account, &given, keep_copy).await?,
        None if keep_copy => {
            let text = format!("{address} lists itself as a target, but no account has this address");
            return Err(ApiError::invalid(text));
        }
        None if job.is_taken(address).await? => {
            if !exists(job, &alias).await? {
                job.warn(format!("line {line}: {address} exists with other targets, and stays as it is"));
            }
            false
        }
        None => create(job, &alias).await.map(|()| true)?,
    };
    *(if is_new { &mut job.view.made } else { &mut job.view.existed }) += 1;
    let address = address.to_string();
    job.show(ImportEntryView {
        line,
        address: address.clone(),
        targets,
        exists: !is_new,
        ..Default::default()
    });
    Ok((is_new && account.is_none()).then_some(address))
}

/// Makes the targets of an alias the forwarding addresses of an account. Returns whether that is a change.
async fn forward(job: &Job, account: &Arc<Account>, alias: &AliasView, keep_copy: bool) -> ApiResult<bool> {
    let state = &job.state;
    let messages = state.mail.usage(account.id).await?.messages;
    let changes = forwarding::changes_account(alias, keep_copy, &AccountView::from(account), messages);
    if !changes.map_err(ApiError::invalid)? {
        return Ok(false);
    }
    if !job.author.caller.covers(&state.directory.effective_admin_role(account.id).await?) {
        return Err(ApiError::forbidden(format!("{} has more rights than your account", account.address)));
    }
    if !job.is_dry_run {
        let targets = Alias::from(alias.clone()).targets;
        let change = |account: &mut Account| {
            account.forward.clone_from(&targets);
            account.keep_copy = keep_copy;
            Ok(())
        };
        let changed = state.directory.update_account(account.id, change).await?;
        let values = [
            ("forward", json!(account.forward), json!(changed.forward)),
            ("keep_copy", json!(account.keep_copy), json!(changed.keep_copy)),
        ];
        let values =
            values.map(|(name, old, new)| (name.to_owned(), (Some(old.to_string()), Some(new.to_string()))));
        let change = RecordedChange {
            summary: "Imports the forwarding of an account".to_owned(),
            objects: vec![account.address.to_string()],
            values: values.into(),
            ..RecordedChange::default()
        };
        job.record_change(change).await;
    }
    Ok(true)
}

/// Creates an alias for the account in `line`, and returns its address if it is new. It never changes another
/// account. `seen` has the addresses that earlier lines have taken.
pub(super) async fn add_further_address(
    job: &mut Job,
    line: u64,
    alias: AliasView,
    seen: &mut HashSet<String>,
) -> ApiResult<Option<String>> {
    let alias = Alias::from(alias);
    let address = &alias.address;
    let left_out = |job: &mut Job, reason: &str| {
        job.warn(format!("line {line}: the alias {address} is left out: {reason}"));
        Ok(None)
    };
    // Directories also list addresses at other providers.
    let created = match job.check(address, &alias.targets).await {
        Ok(()) if exists(job, &alias).await? => return Ok(None),
        Ok(()) if !seen.insert(address.lookup_key()) || job.is_taken(address).await? => {
            return left_out(job, "the address is in use");
        }
        Ok(()) => create(job, &alias).await,
        Err(error) => Err(error),
    };
    match created {
        Ok(()) => {
            job.view.aliases_made += 1;
            Ok(Some(address.to_string()))
        }
        Err(error) if error.status().is_client_error() => left_out(job, &error.into_view().message),
        Err(error) => Err(error),
    }
}

async fn create(job: &Job, alias: &Alias) -> ApiResult<()> {
    if !job.is_dry_run {
        job.state.directory.create_alias(alias).await?;
    }
    Ok(())
}

/// Returns whether the alias exists and has all these targets.
async fn exists(job: &Job, alias: &Alias) -> ApiResult<bool> {
    let found = job.state.directory.alias(&alias.address).await?;
    Ok(found.is_some_and(|found| alias.targets.iter().all(|target| found.targets.contains(target))))
}
