//! The handlers that take a file.

use axum::Json;
use axum::body::Body;
use sterna_node_api::{
    FileImportQuery, FileImportView, PasswordFileQuery, PasswordFileView, RefusedLineView,
};
use sterna_node_import::directory_files::account_line::AccountLine;
use sterna_node_import::directory_files::aliases::AliasLine;
use sterna_node_import::directory_files::passwords::{self, PasswordList};
use sterna_node_import::directory_import::{AccountImport, AliasImport};
use sterna_storage_types::DomainName;

use super::job::{BATCH_LINES, Job, reason};
use super::upload::{self, Entries, Upload};
use crate::http::author::Author;
use crate::http::caller::Caller;
use crate::http::error::{ApiError, ApiResult};
use crate::http::extract::{ApiPath, ApiQuery};
use crate::http::progress::progress_response;
use crate::http::reply::Lines;
use crate::http::state::Context;

/// Reads the whole file first, so that a file that cannot be read changes nothing.
pub(crate) async fn run(
    state: Context,
    author: Author,
    query: ApiQuery<FileImportQuery>,
    body: Body,
) -> ApiResult<Lines<FileImportView>> {
    let customer = author.caller.account().map(|account| account.domain);
    let upload = upload::receive(&state, customer, &query, body, |file, encoding, limits| {
        upload::read_entries(file, &query, encoding, limits)
    });
    let Upload { content: (entries, mut view), warning, memory } = upload.await?;
    view.warnings.extend(warning);
    let is_dry_run = query.dry_run;
    Ok(progress_response(move |progress| async move {
        let _memory = memory;
        let mut job = Job { state: state.0, author, progress, is_dry_run, view };
        let imported = match entries {
            Entries::Accounts(lines) => import_accounts(&mut job, lines).await,
            Entries::Aliases(lines) => import_aliases(&mut job, lines).await,
        };
        imported.map_err(|error| error.downcast::<ApiError>().unwrap_or_else(ApiError::internal))?;
        job.view.refused_lines.sort_by_key(|refused| refused.line);
        Ok(job.view)
    }))
}

/// Reads the passwords for a move as the command does, and returns them to the caller that has sent them.
pub(crate) async fn read_passwords(
    state: Context,
    caller: Caller,
    name: ApiPath<DomainName>,
    query: ApiQuery<PasswordFileQuery>,
    body: Body,
) -> ApiResult<Json<PasswordFileView>> {
    let customer = caller.account().map(|account| account.domain);
    let query = FileImportQuery {
        domain: Some(name.0.clone()),
        encoding: query.0.encoding,
        ..FileImportQuery::default()
    };
    let upload = upload::receive(&state, customer, &query, body, |file, encoding, limits| {
        passwords::read(file, &name.0, encoding, limits)
    });
    let Upload { content: PasswordList { passwords, left_out, warnings, .. }, warning, memory: _memory } =
        upload.await?;
    let refused = |(line, message): (u64, String)| RefusedLineView { line, message: reason(&message) };
    Ok(Json(PasswordFileView {
        passwords: passwords.into_iter().map(|(key, password)| (key, password.expose().clone())).collect(),
        left_out: left_out.into_iter().map(refused).collect(),
        warnings: warnings.into_iter().chain(warning).collect(),
    }))
}

async fn import_accounts(job: &mut Job, lines: Vec<AccountLine>) -> anyhow::Result<()> {
    let mut import = AccountImport::new(job.state.administration.password_characters());
    let mut lines = lines.into_iter();
    while !lines.as_slice().is_empty() {
        let batch: Vec<AccountLine> = lines.by_ref().take(BATCH_LINES).collect();
        import.add(job, batch).await?;
        job.progress.done(job.view.total - lines.len() as u64).await;
    }
    job.view.made = import.made;
    job.view.existed = import.existed;
    job.view.without_password = std::mem::take(&mut import.without_password);
    if !job.is_dry_run {
        tracing::info!(
            made = import.made,
            existed = import.existed,
            refused = job.view.refused,
            "accounts imported"
        );
    }
    for remark in import.remarks.found() {
        // Lines with a repeated address are among the rejected ones.
        if remark.field != "repeated_addresses" {
            job.view.warnings.push(remark.text);
        }
    }
    import.add_further_addresses(job).await?;
    job.view.aliases_made = import.aliases_made.unwrap_or(0);
    Ok(())
}

async fn import_aliases(job: &mut Job, lines: Vec<AliasLine>) -> anyhow::Result<()> {
    let mut import = AliasImport::default();
    let mut lines = lines.into_iter();
    while !lines.as_slice().is_empty() {
        let batch: Vec<AliasLine> = lines.by_ref().take(BATCH_LINES).collect();
        import.add(job, batch).await?;
        job.progress.done(job.view.total - lines.len() as u64).await;
    }
    job.view.made = import.made;
    job.view.existed = import.existed;
    Ok(())
}
