//! The handler of an import.

use axum::body::Body;
use sterna_node_api::{FileImportQuery, FileImportView};
use sterna_node_import::directory_files::account_line::AccountLine;
use sterna_node_import::directory_files::aliases::AliasLine;
use sterna_node_import::directory_import::{AccountImport, AliasImport};

use super::job::{BATCH_LINES, Job};
use super::upload::{self, Entries, Upload};
use crate::http::author::Author;
use crate::http::error::{ApiError, ApiResult};
use crate::http::extract::ApiQuery;
use crate::http::progress::progress_response;
use crate::http::reply::Lines;
use crate::http::state::Context;

/// Reads the whole file first, so that a file that cannot be read changes nothing.
pub(in crate::http) async fn run(
    state: Context,
    author: Author,
    query: ApiQuery<FileImportQuery>,
    body: Body,
) -> ApiResult<Lines<FileImportView>> {
    let customer = author.caller.signed_in().map(|signed_in| signed_in.account.domain);
    let Upload { entries, view, memory } = upload::receive(&state, customer, &query.0, body).await?;
    let is_dry_run = query.0.dry_run;
    Ok(progress_response(move |progress| async move {
        let _memory = memory;
        let mut job =
            Job { state: state.0, author, progress, is_dry_run, view, unrecorded_aliases: Vec::new() };
        let imported = match entries {
            Entries::Accounts(lines) => import_accounts(&mut job, lines).await,
            Entries::Aliases(lines) => import_aliases(&mut job, lines).await,
        };
        job.record_aliases().await;
        imported.map_err(|error| error.downcast::<ApiError>().unwrap_or_else(ApiError::internal))?;
        job.view.refused_lines.sort_by_key(|refused| refused.line);
        Ok(job.view)
    }))
}

async fn import_accounts(job: &mut Job, lines: Vec<AccountLine>) -> anyhow::Result<()> {
    let mut import = AccountImport::new(job.state.administration.password_characters);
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
    for (done, line) in (1_u64..).zip(lines) {
        import.add(job, line).await?;
        if done.is_multiple_of(BATCH_LINES as u64) || done == job.view.total {
            job.record_aliases().await;
            job.progress.done(done).await;
        }
    }
    job.view.made = import.made;
    job.view.existed = import.existed;
    Ok(())
}
