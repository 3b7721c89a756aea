//! Receives a file and reads its entries, within the caller's budget.

use axum::body::Body;
use axum::http::StatusCode;
use encoding_rs::Encoding;
use sterna_gateway_net::budget::{self, Reservation};
use sterna_node_api::{FileImportQuery, FileImportView, ImportColumnView, ImportKind};
use sterna_node_import::directory_files::account_line::AccountLine;
use sterna_node_import::directory_files::aliases::AliasLine;
use sterna_node_import::directory_files::{accounts, aliases};

use super::job::reason;
use crate::http::error::{ApiError, ApiResult};
use crate::http::metering;
use crate::http::state::ApiState;

/// Largest uploaded file, in octets: about 10,000 users as Microsoft 365 exports them.
const UPLOADED_FILE_OCTETS: usize = 4 << 20;
/// Most entries in an uploaded file.
const UPLOADED_FILE_ENTRIES: usize = 20_000;

/// The entries of a file.
pub(super) enum Entries {
    Accounts(Vec<AccountLine>),
    Aliases(Vec<AliasLine>),
}

/// A file that has been read.
pub(super) struct Upload {
    pub(super) entries: Entries,
    /// What is known before the first entry is looked up.
    pub(super) view: FileImportView,
    /// The memory of the entries.
    pub(super) memory: Reservation,
}

pub(super) async fn receive(state: &ApiState, query: &FileImportQuery, body: Body) -> ApiResult<Upload> {
    let encoding = |name: &String| {
        Encoding::for_label_no_replacement(name.as_bytes()).ok_or_else(|| {
            ApiError::invalid("expected a name such as windows-1252, macintosh or gbk").in_field("encoding")
        })
    };
    let mut memory = state.budget.empty_reservation();
    let octets =
        metering::receive(body, UPLOADED_FILE_OCTETS, &mut memory).await.map_err(|error| {
            match error.status() {
                StatusCode::PAYLOAD_TOO_LARGE => {
                    too_large(&format!("has more than {} MiB", UPLOADED_FILE_OCTETS >> 20))
                }
                _ => error,
            }
        })?;
    let encoding = query.encoding.as_ref().map(encoding).transpose()?;
    let needed = budget::compute(|| parsed_octets(&octets, query)).await;
    if needed > state.budget.max_reservation_octets() {
        return Err(too_large("needs more memory than one account may use"));
    }
    metering::grow(&mut memory, needed).await?;
    let read = budget::compute(|| read(&octets, query, encoding)).await;
    let (entries, view) = read.map_err(|error| ApiError::invalid(reason(&format!("{error:#}"))))?;
    if view.total > UPLOADED_FILE_ENTRIES as u64 {
        return Err(too_large(&format!("has more than {UPLOADED_FILE_ENTRIES} entries")));
    }
    Ok(Upload { entries, view, memory })
}

fn too_large(what: &str) -> ApiError {
    let text = format!("the file {what}: split it, or import it with the command line");
    ApiError::new(StatusCode::PAYLOAD_TOO_LARGE, "too_large", text)
}

/// Estimates the memory for reading a file. Each word may become an address or a JSON value, and in a file of
/// aliases an error that names the alias.
fn parsed_octets(file: &[u8], query: &FileImportQuery) -> usize {
    const CONTAINER_OCTETS: usize = 768;
    /// The rows that are read ahead, if they have the most columns.
    const SAMPLE_OCTETS: usize = 8 << 20;
    let word_octets = match query.kind {
        ImportKind::Accounts => 128 + query.domain.as_ref().map_or(0, |domain| domain.as_str().len()),
        ImportKind::Aliases => 640,
    };
    let words = file.split(|octet| b",; \t\r\n".contains(octet)).filter(|word| !word.is_empty()).count();
    let containers = file.iter().filter(|octet| b"{[".contains(octet)).count();
    let sample = SAMPLE_OCTETS.min(file.len() * file.len());
    12 * file.len() + words * word_octets + containers * CONTAINER_OCTETS + sample
}

fn read(
    file: &[u8],
    query: &FileImportQuery,
    encoding: Option<&'static Encoding>,
) -> anyhow::Result<(Entries, FileImportView)> {
    if query.kind == ImportKind::Aliases {
        let file = aliases::read(file, query.domain.as_ref(), encoding)?;
        let total = file.lines.len() as u64;
        let view = FileImportView { total, warnings: file.warnings, ..FileImportView::default() };
        return Ok((Entries::Aliases(file.lines), view));
    }
    let file = accounts::read(file, query.domain.clone(), query.address_column.as_deref(), encoding)?;
    let read = file.columns.read().into_iter().map(|(name, role)| (name, Some(role.to_owned())));
    let columns = read.chain(file.columns.ignored().into_iter().map(|name| (name, None)));
    let columns =
        columns.map(|(name, read_as)| ImportColumnView { name: name.to_owned(), read_as }).collect();
    let lines = file.lines.take(UPLOADED_FILE_ENTRIES + 1).collect::<anyhow::Result<Vec<_>>>()?;
    let view = FileImportView {
        format: file.format.to_owned(),
        columns,
        total: lines.len() as u64,
        warnings: file.warnings,
        ..FileImportView::default()
    };
    Ok((Entries::Accounts(lines), view))
}
