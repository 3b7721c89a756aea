//! Handler that exports the results of a search as a tar archive. Each page of results has a folder with its own
//! manifest, so the memory does not grow with their number.

use std::collections::VecDeque;
use std::fmt::Write as _;
use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use aws_lc_rs::digest::{SHA256, digest};
use axum::body::Body;
use bytes::Bytes;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use serde::Serialize;
use sterna_gateway_net::budget::{self, Reservation};
use sterna_node_api::{FoundMessageView, SearchExportQuery, SearchExportView};
use sterna_node_mailbox::body_stream;
use sterna_node_mailbox::export::ExportReader;
use sterna_storage_bodies::concat;
use sterna_storage_mail::mailstore::MessageMetadata;
use sterna_storage_types::{AccountId, Error, Timestamp};

use super::results::{PAGE_RESULTS, Results, Row};
use super::searches::{load_finished, reads_mail};
use crate::http::caller::Caller;
use crate::http::error::{ApiError, ApiResult};
use crate::http::extract::{ApiPath, ApiQuery};
use crate::http::reply::Messages;
use crate::http::session;
use crate::http::state::{ApiState, Context};
use crate::mail_imports::storing::IMPORT_MEMORY_TIMEOUT;

/// Size of a header of tar, to which its files are padded too, in octets.
const BLOCK_OCTETS: usize = 512;
/// Memory of an export for a page of results and its manifest.
const PAGE_OCTETS: usize = 4 << 20;
/// How often an export checks that its session has not ended.
const SESSION_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// What a manifest says about a result.
#[derive(Serialize)]
struct Entry {
    file: Option<String>,
    sha256: Option<String>,
    error: Option<String>,
    #[serde(flatten)]
    message: FoundMessageView,
}

/// An export that is being sent.
struct Export {
    state: Arc<ApiState>,
    caller: Caller,
    checked: Instant,
    results: Results,
    /// The folder that has all others.
    root: String,
    /// Number of the present page, from 1, its results that are left, and those that are done.
    page: u64,
    rows: VecDeque<Row>,
    manifest: Vec<Entry>,
    /// Reads ahead in the rows of one account.
    reader: Option<(AccountId, ExportReader)>,
    totals: SearchExportView,
    held: Reservation,
}

pub(crate) async fn export(
    state: Context,
    caller: Caller,
    id: ApiPath<String>,
    query: ApiQuery<SearchExportQuery>,
) -> ApiResult<Messages> {
    let (id, search) = load_finished(&state, &caller, &id).await?;
    if !reads_mail(&caller) {
        return Err(ApiError::forbidden("only the role legal exports the mail of others"));
    }
    let root = format!("search-{id}{}", if query.unsearched { "-unsearched" } else { "" });
    let search = serde_json::to_vec_pretty(&search).map_err(ApiError::internal)?;
    let first = tar_file(&format!("{root}/search.json"), &search);
    let name = format!("{root}.tar");
    let export = Export {
        caller,
        checked: Instant::now(),
        results: Results::new(id, query.unsearched),
        root,
        page: 0,
        rows: VecDeque::new(),
        manifest: Vec::new(),
        reader: None,
        totals: SearchExportView::default(),
        held: state.budget.empty_reservation(),
        state: state.0,
    };
    let pieces = stream::try_unfold(Some(export), |export| budget::long_work(next_piece(export)));
    // Meaning: the download was cut off, because its session had ended, or a store or memory was unavailable.
    // Remedy: download it again.
    let pieces = pieces.inspect_err(|error| tracing::warn!(%error, "export of a search failed"));
    Ok(Messages::download(&name, Body::from_stream(stream::iter([Ok(first)]).chain(pieces))))
}

/// Returns the next files of the archive, and what is left to do.
async fn next_piece(export: Option<Export>) -> io::Result<Option<(Vec<u8>, Option<Export>)>> {
    let Some(mut export) = export else { return Ok(None) };
    loop {
        export.check_session().await?;
        export.held.shrink_to(PAGE_OCTETS);
        if let Some(row) = export.rows.pop_front() {
            match export.add(row).await? {
                Some(piece) => return Ok(Some((piece, Some(export)))),
                None => continue,
            }
        }
        if !export.manifest.is_empty() {
            return Ok(Some((export.end_page()?, Some(export))));
        }
        export.reserve(0).await?;
        let Export { state, caller, results, .. } = &mut export;
        let Some(rows) =
            Box::pin(results.next(state, caller, PAGE_RESULTS)).await.map_err(io::Error::other)?
        else {
            export.totals.failed += export.results.foreign;
            let mut end =
                tar_file(&format!("{}/totals.json", export.root), &serde_json::to_vec(&export.totals)?);
            end.extend([0; 2 * BLOCK_OCTETS]);
            return Ok(Some((end, None)));
        };
        export.rows = rows.into();
        export.reader = None;
        export.page += 1;
    }
}

impl Export {
    async fn check_session(&mut self) -> io::Result<()> {
        let is_due = self.checked.elapsed() > SESSION_CHECK_INTERVAL;
        let Some(signed_in) = self.caller.signed_in().filter(|_| is_due) else { return Ok(()) };
        let is_open = session::is_open(&self.state, signed_in).await;
        self.checked = Instant::now();
        match is_open.map_err(|error| io::Error::other(error.into_view().message))? {
            true => Ok(()),
            false => Err(io::ErrorKind::PermissionDenied.into()),
        }
    }

    async fn reserve(&mut self, message_octets: u64) -> io::Result<()> {
        let needed = (PAGE_OCTETS + 2 * message_octets as usize).min(self.held.max_octets());
        self.held.grow_to(needed, IMPORT_MEMORY_TIMEOUT).await.map_err(io::Error::other)
    }

    /// Adds a result to the manifest, and returns its file unless the message is gone or damaged.
    async fn add(&mut self, row: Row) -> io::Result<Option<Vec<u8>>> {
        let mut entry = Entry { file: None, sha256: None, error: None, message: row.view };
        let text = match row.record {
            Some(record) => {
                self.reserve(record.size_octets).await?;
                self.read(record).await
            }
            None => Err(Error::NotFound("message".into())),
        };
        let mut piece = None;
        match text {
            Ok(text) => {
                self.totals.exported += 1;
                let file = format!("{:07}.eml", self.totals.exported);
                piece = Some(tar_file(&self.path(&file), &text));
                entry.file = Some(file);
                entry.sha256 = Some(sha256(&text));
            }
            Err(error) if error.is_temporary() => return Err(io::Error::other(error)),
            Err(error) => {
                self.totals.failed += 1;
                entry.error = Some(error.to_string());
            }
        }
        self.manifest.push(entry);
        Ok(piece)
    }

    /// Reads the message of the row that was taken last.
    async fn read(&mut self, record: MessageMetadata) -> Result<Bytes, Error> {
        let Self { state, rows, reader, .. } = self;
        let account = record.account;
        reader.take_if(|(of, _)| *of != account);
        let (_, reader) = reader.get_or_insert_with(|| {
            let further =
                rows.iter().filter_map(|row| row.record.clone()).take_while(|one| one.account == account);
            let records: Vec<_> = std::iter::once(record.clone()).chain(further).map(Ok).collect();
            (account, ExportReader::new(&state.mail, &state.budget, account, stream::iter(records).boxed()))
        });
        reader.next_record().await?;
        let message = reader.open(&record).await?;
        concat(body_stream::begin(&message, 0..message.len(), &state.budget).await?).await
    }

    /// Returns the manifest of the page, and the checksums of its files in the form of `sha256sum`.
    fn end_page(&mut self) -> io::Result<Vec<u8>> {
        let entries = std::mem::take(&mut self.manifest);
        let manifest = serde_json::to_vec_pretty(&entries)?;
        let files = entries.into_iter().filter_map(|entry| entry.sha256.zip(entry.file));
        let files = files.chain([(sha256(&manifest), "manifest.json".to_owned())]);
        let sums: Vec<String> = files.map(|(sum, file)| format!("{sum}  {file}\n")).collect();
        let sums = tar_file(&self.path("SHA256SUMS"), sums.concat().as_bytes());
        Ok([tar_file(&self.path("manifest.json"), &manifest), sums].concat())
    }

    fn path(&self, file: &str) -> String {
        format!("{}/{:04}/{file}", self.root, self.page)
    }
}

fn sha256(octets: &[u8]) -> String {
    digest(&SHA256, octets).as_ref().iter().fold(String::new(), |mut text, octet| {
        // Writing to a String cannot fail.
        let _ = write!(text, "{octet:02x}");
        text
    })
}

/// Returns a file in the format ustar (POSIX.1-2017, pax), which only its owner may read. The path must be ASCII, and
/// shorter than 100 octets.
fn tar_file(path: &str, content: &[u8]) -> Vec<u8> {
    let length = BLOCK_OCTETS + content.len().next_multiple_of(BLOCK_OCTETS);
    let mut file = Vec::with_capacity(length);
    file.resize(BLOCK_OCTETS, 0);
    let size = content.len();
    let time = Timestamp::now().as_secs();
    // Mode, user, group, size, time, the checksum as spaces, and the type.
    let numbers = format!("{:07o}\0{:07o}\0{:07o}\0{size:011o}\0{time:011o}\0{:8}0", 0o600, 0, 0, "");
    for (offset, field) in [(0, path), (100, numbers.as_str()), (257, "ustar"), (263, "00")] {
        file[offset..offset + field.len()].copy_from_slice(field.as_bytes());
    }
    let checksum: u32 = file.iter().copied().map(u32::from).sum();
    file[148..155].copy_from_slice(format!("{checksum:06o}\0").as_bytes());
    file.extend_from_slice(content);
    file.resize(length, 0);
    file
}
