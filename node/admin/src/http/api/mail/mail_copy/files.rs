//! Handler that imports mail from uploaded files.

use std::collections::HashSet;

use axum::body::Body;
use bytes::Bytes;
use sterna_node_api::{ImportIdView, MailImportQuery, MailImportView, UploadView};
use sterna_node_import::copy::Target as _;
use sterna_node_import::mbox::{UPLOAD_ITEMS, UploadedMail};
use sterna_node_import::text;
use sterna_node_operations::audit_log::RecordedChange;
use sterna_storage_directory::Account;
use sterna_storage_types::{Address, OperationId};

use super::job::Job;
use crate::http::api::account::load_or_404;
use crate::http::api::mail::mail_import::{exhausted, receive};
use crate::http::author::Author;
use crate::http::error::{ApiError, ApiResult};
use crate::http::extract::{ApiPath, ApiQuery};
use crate::http::reply::Lines;
use crate::http::state::{ApiState, Context};
use crate::mail_imports::storing::IMPORT_MEMORY_TIMEOUT;

/// Longest line of JSON before uploaded files, in octets.
const UPLOAD_HEAD_OCTETS: usize = 2 << 20;
/// Memory for a request as a multiple of its length: the request, and three copies of a message.
const UPLOAD_EXPANSION: usize = 4;
/// Memory for one of [`UPLOAD_ITEMS`], in octets.
const ITEM_OCTETS: usize = 512;

/// Imports the messages that end in the uploaded parts of files.
pub(crate) async fn import(
    state: Context,
    author: Author,
    address: ApiPath<Address>,
    query: ApiQuery<MailImportQuery>,
    body: Body,
) -> ApiResult<Lines<MailImportView>> {
    let account = load_or_404(&state, &address).await?;
    let (octets, mut held) = receive(&state, body).await?;
    let length = octets.len();
    let needed = length * UPLOAD_EXPANSION + length.min(UPLOAD_ITEMS) * ITEM_OCTETS;
    let needed = needed.min(held.max_octets() / 8 * 7);
    held.grow_to(needed, IMPORT_MEMORY_TIMEOUT).await.map_err(exhausted)?;
    let (upload, octets) = split(octets)?;
    let is_preview = query.dry_run;
    let job = Job::admit(state.importing(), account.clone(), author.caller.payer(), held, is_preview)?;
    if !is_preview {
        record(&state, &author, &account).await?;
    }
    Ok(job.start(move |job| async move {
        let into = upload.into.clone();
        let UploadedMail { mut source, failures, next } =
            UploadedMail::read(upload, octets, job.target.state.message_octets)?;
        let marks = if job.is_preview { source.marks() } else { Vec::new() };
        let marks = marks.into_iter().map(ImportIdView).collect();
        let view = job.import(&mut source, into.as_ref(), failures).await?;
        let mut special_folders = Vec::new();
        if job.is_preview && into.is_none() {
            let mut mailboxes = job.target.mailboxes().await?;
            mailboxes.retain(|mailbox| mailbox.special_use.is_some());
            let special = view.folders.iter().filter(|one| mailboxes.iter().any(|to| to.name == one.mailbox));
            let names: HashSet<&str> = special.map(|one| one.folder.as_str()).collect();
            special_folders = source.top_folders();
            special_folders.retain(|folder| names.contains(folder.name.as_str()));
        }
        Ok(MailImportView { next, marks, special_folders, ..view })
    }))
}

/// Splits a request into its line of JSON and the octets of the files.
fn split(octets: Bytes) -> ApiResult<(UploadView, Bytes)> {
    if octets.is_empty() {
        return Ok((UploadView::default(), octets));
    }
    let line =
        memchr::memchr(b'\n', &octets).filter(|length| *length <= UPLOAD_HEAD_OCTETS).ok_or_else(|| {
            ApiError::invalid(format!("the files need a line of JSON of at most {UPLOAD_HEAD_OCTETS} octets"))
        })?;
    let upload =
        serde_json::from_slice(&octets[..line]).map_err(|error| ApiError::invalid(error.to_string()))?;
    Ok((upload, octets.slice(line + 1..)))
}

/// Records the import in the audit log. One import has thousands of requests, so those of an author for an account
/// share an entry for one to two hours.
async fn record(state: &ApiState, author: &Author, account: &Account) -> ApiResult<()> {
    let name = format!("upload {:?} {}", author.caller.payer(), account.id);
    let counter = OperationId(text::hash(&[name.as_bytes()]).0);
    if state.imports.counters.total(counter).await? > 0 {
        return Ok(());
    }
    let change = RecordedChange {
        action: "POST /accounts/{address}/import/files".to_owned(),
        summary: "Imports mail from files".to_owned(),
        objects: vec![account.address.to_string()],
        mail_access: author.caller.signed_in().is_none_or(|signed_in| signed_in.account.id != account.id),
        ..RecordedChange::default()
    };
    author.record(state, change).await;
    state.imports.counters.add(&[(counter, 1)]).await?;
    Ok(())
}
