//! The handler of an import.

use axum::body::Body;
use sterna_node_api::{FileImportQuery, FileImportView};

use super::job::Job;
use super::upload::{self, Entries, Upload};
use super::{accounts, aliases};
use crate::http::author::Author;
use crate::http::error::ApiResult;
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
    let Upload { entries, view, memory } = upload::receive(&state, &query.0, body).await?;
    let is_dry_run = query.0.dry_run;
    Ok(progress_response(move |progress| async move {
        let _memory = memory;
        let mut job = Job { state: state.0, author, progress, is_dry_run, view };
        match entries {
            Entries::Accounts(lines) => Box::pin(accounts::import(&mut job, lines)).await?,
            Entries::Aliases(lines) => Box::pin(aliases::import(&mut job, lines)).await?,
        }
        job.view.refused_lines.sort_by_key(|refused| refused.line);
        Ok(job.view)
    }))
}
