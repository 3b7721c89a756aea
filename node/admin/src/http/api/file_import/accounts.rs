//! Imports the accounts of a file, in batches. Existing accounts stay as they are.

use std::collections::HashSet;

use sterna_node_api::{AliasView, ImportEntryView, TypedAddress};
use sterna_node_import::directory_files::account_line::{AccountLine, FileAccount};
use sterna_node_import::directory_files::remarks::Remarks;
use sterna_storage_directory::{AccountCreation, NewAccount};

use super::aliases::add_further_address;
use super::job::{Job, shown};
use crate::http::error::{ApiError, ApiResult};

/// Lines between two reports of progress. Each may have a password to hash.
const BATCH_LINES: usize = 30;

/// A valid line.
struct Checked {
    line: u64,
    address: TypedAddress,
    /// `None` if the account exists.
    new: Option<NewAccount>,
    aliases: Vec<TypedAddress>,
}

pub(super) async fn import(job: &mut Job, lines: Vec<AccountLine>) -> ApiResult<()> {
    let mut remarks = Remarks::new(job.state.administration.password_characters);
    let mut seen = HashSet::new();
    let mut further = Vec::new();
    let mut done = 0;
    let mut lines = lines.into_iter().peekable();
    while lines.peek().is_some() {
        let mut batch = Vec::new();
        for AccountLine { number, account } in lines.by_ref().take(BATCH_LINES) {
            done += 1;
            let checked = match account {
                Ok(account) => {
                    remarks.add(number, &account);
                    check(job, number, account, &mut seen).await
                }
                Err(reason) => Err(ApiError::invalid(reason)),
            };
            batch.extend(job.accept(number, checked)?);
        }
        further.extend(create(job, batch).await?);
        job.progress.done(done).await;
    }
    // Lines with a repeated address are among the rejected ones.
    let remarks = remarks.found().into_iter().filter(|remark| remark.field != "repeated_addresses");
    job.view.warnings.extend(remarks.map(|remark| remark.text));
    // The aliases come last, so that none takes the address of an account.
    let mut made = Vec::new();
    for Checked { line, address: target, aliases, .. } in further {
        for address in aliases {
            let alias = AliasView { address, targets: vec![target.clone()] };
            let added = add_further_address(job, line, alias, &mut seen).await;
            if added.is_err() || made.len() == BATCH_LINES {
                job.record("Imports aliases", std::mem::take(&mut made)).await;
            }
            made.extend(added?);
        }
    }
    job.record("Imports aliases", made).await;
    Ok(())
}

/// Checks a line. `seen` has the addresses of the valid lines so far.
async fn check(
    job: &mut Job,
    line: u64,
    account: FileAccount,
    seen: &mut HashSet<String>,
) -> ApiResult<Checked> {
    let FileAccount { view, password, aliases, .. } = account;
    let address = view.address.clone();
    let mut entry = ImportEntryView {
        line,
        address: address.to_string(),
        name: view.name.clone(),
        has_password: password.is_some() || view.password_hash.is_some(),
        quota_octets: view.quota_octets,
        suspended: !view.enabled,
        targets: shown(&view.forward),
        aliases: shown(&aliases),
        exists: false,
    };
    let mut new = job.state.administration.check_imported(job.author.caller.actor(), view).await?;
    let present = job.state.directory.account_by_address(&address).await?;
    if entry.suspended && present.is_some_and(|present| present.enabled) {
        job.warn(format!("line {line}: {address} is locked in the file, but exists and stays enabled"));
    }
    if !seen.insert(address.lookup_key()) {
        return Err(ApiError::invalid(format!("an earlier line has {address} too")));
    }
    if let (Some(new), Some(password), false) = (&mut new, &password, job.is_dry_run) {
        job.state.administration.keep_password(new, password).await?;
    }
    entry.exists = new.is_none();
    job.show(entry);
    Ok(Checked { line, address, new, aliases })
}

/// Creates the new accounts of a batch. Returns the lines whose account exists now.
async fn create(job: &mut Job, batch: Vec<Checked>) -> ApiResult<Vec<Checked>> {
    let (mut missing, mut present): (Vec<_>, Vec<_>) = batch.into_iter().partition(|one| one.new.is_some());
    job.view.existed += present.len() as u64;
    let new: Vec<NewAccount> = missing.iter_mut().filter_map(|one| one.new.take()).collect();
    if job.is_dry_run || new.is_empty() {
        job.view.made += new.len() as u64;
        present.extend(missing);
        return Ok(present);
    }
    let outcomes = job.state.administration.import_accounts(new).await?;
    let mut made = Vec::new();
    for (one, outcome) in missing.into_iter().zip(outcomes) {
        match job.accept(one.line, outcome.map_err(ApiError::from))? {
            Some(AccountCreation::Made(_)) => made.push(one.address.to_string()),
            Some(AccountCreation::Existed) => job.view.existed += 1,
            None => continue,
        }
        present.push(one);
    }
    job.view.made += made.len() as u64;
    job.record("Imports accounts", made).await;
    Ok(present)
}
