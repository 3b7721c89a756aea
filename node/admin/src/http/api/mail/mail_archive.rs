//! Handler that exports the mail of an account as a ZIP archive of mbox files, for a browser to download.

use std::collections::VecDeque;
use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::body::Body;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use sterna_gateway_net::budget::{self, Reservation};
use sterna_node_api::{AccountSettingsView, ArchiveQuery, MailboxView, flag_names};
use sterna_node_import::mbox::ExportArchive;
use sterna_node_mailbox::body_stream;
use sterna_node_mailbox::export::ExportReader;
use sterna_node_operations::audit_log::RecordedChange;
use sterna_storage_bodies::concat;
use sterna_storage_mail::mailstore::MessageMetadata;
use sterna_storage_types::{AccountId, Address, MailboxId, Timestamp, Uid};

use crate::http::api::account::load_or_404;
use crate::http::api::account_settings::export::collect;
use crate::http::author::Author;
use crate::http::caller::SignedIn;
use crate::http::error::{ApiError, ApiResult};
use crate::http::extract::{ApiPath, ApiQuery};
use crate::http::reply::Messages;
use crate::http::session;
use crate::http::state::{ApiState, Context};
use crate::mail_imports::storing::IMPORT_MEMORY_TIMEOUT;

/// Memory of an export for the compressor, a page of records, and the list of unreadable messages.
const EXPORT_OCTETS: usize = 1 << 20;
/// Longest list of unreadable messages, in octets. An export with more of them fails.
const EXPORT_NOTE_OCTETS: usize = 100_000;

/// How often an export checks that its session has not ended. It also checks before each mailbox.
const SESSION_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// An export that is being sent.
struct Export {
    state: Arc<ApiState>,
    account: AccountId,
    /// `None` for the admin token.
    signed_in: Option<Arc<SignedIn>>,
    checked: Instant,
    archive: ExportArchive,
    /// The mailboxes that are not begun yet.
    mailboxes: VecDeque<MailboxView>,
    /// The name of the present mailbox, and its further messages.
    name: String,
    messages: ExportReader,
    /// Whether the archive ends with the account's settings.
    has_settings: bool,
    /// A line for each message that cannot be read.
    unreadable: String,
    held: Reservation,
    /// The part of `held` that does not depend on the present message.
    base_octets: usize,
}

/// Streams the archive. After an error the response is cut off, before the archive's directory.
pub(crate) async fn export(
    state: Context,
    author: Author,
    address: ApiPath<Address>,
    query: ApiQuery<ArchiveQuery>,
) -> ApiResult<Messages> {
    let account = load_or_404(&state, &address).await?;
    let mut mailboxes: VecDeque<_> =
        state.mail.mailboxes(account.id).await?.into_iter().map(MailboxView::from).collect();
    if let Some(folder) = &query.folder {
        mailboxes.retain(|mailbox| {
            let rest = mailbox.name.as_str().strip_prefix(folder.as_str());
            rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
        });
        if mailboxes.is_empty() {
            return Err(ApiError::not_found("the mailbox").in_field("folder"));
        }
    }
    let names = mailboxes.iter().map(|mailbox| 1024 + 6 * mailbox.name.as_str().len());
    let base_octets = EXPORT_OCTETS + names.sum::<usize>();
    // The audit log has an entry for the admin token anyway, because that uses the right `mail_access`.
    if author.caller.signed_in().is_some() {
        let change = RecordedChange {
            action: "GET /accounts/{address}/export".to_owned(),
            summary: "Exports mail as an archive".to_owned(),
            objects: vec![account.address.to_string()],
            ..RecordedChange::default()
        };
        author.record(&state, change).await;
    }
    let export = Export {
        account: account.id,
        signed_in: author.caller.signed_in().cloned(),
        checked: Instant::now(),
        archive: ExportArchive::new(Timestamp::now()),
        mailboxes,
        name: String::new(),
        messages: ExportReader::new(&state.mail, &state.budget, account.id, stream::empty().boxed()),
        has_settings: query.folder.is_none(),
        unreadable: String::new(),
        held: state.budget.empty_reservation(),
        base_octets,
        state: state.0,
    };
    let pieces = stream::try_unfold(Some(export), |export| budget::long_work(next_piece(export)));
    // Meaning: a download from the console was cut off, because its session had ended (`permission denied`),
    // or a store or memory was unavailable.
    // Remedy: download it again.
    let pieces = pieces.inspect_err(|error| tracing::warn!(%error, "export of mail failed"));
    let is_plain = |one: char| one.is_ascii_alphanumeric() || "@.-".contains(one);
    let name = account.address.to_string().replace(|one: char| !is_plain(one), "_");
    Ok(Messages::download(&format!("{name}.zip"), Body::from_stream(pieces)))
}

/// Returns the next octets of the archive, and what is left to do.
async fn next_piece(export: Option<Export>) -> io::Result<Option<(Vec<u8>, Option<Export>)>> {
    let Some(mut export) = export else { return Ok(None) };
    while export.advance().await? {
        let piece = export.archive.take();
        export.held.shrink_to(export.base_octets + piece.len());
        if !piece.is_empty() {
            return Ok(Some((piece, Some(export))));
        }
        // Ends the poll after some messages, so that the payer's other work gets a turn.
        tokio::task::consume_budget().await;
    }
    if export.has_settings {
        export.add_settings().await?;
    }
    if !export.unreadable.is_empty() {
        export.archive.add_note("NOT EXPORTED.txt", &export.unreadable)?;
    }
    Ok(Some((export.archive.finish()?, None)))
}

impl Export {
    /// Writes a message, or begins a mailbox. Returns `false` if nothing is left.
    async fn advance(&mut self) -> io::Result<bool> {
        if self.checked.elapsed() > SESSION_CHECK_INTERVAL {
            self.check_session().await?;
        }
        if let Some(record) = self.messages.next_record().await.map_err(io::Error::other)? {
            return self.add(record).await.map(|()| true);
        }
        let Some(mailbox) = self.mailboxes.pop_front() else { return Ok(false) };
        self.check_session().await?;
        self.held.grow_to(self.base_octets, IMPORT_MEMORY_TIMEOUT).await.map_err(io::Error::other)?;
        self.archive.begin_folder(mailbox.name.levels())?;
        self.name = mailbox.name.to_string();
        let uids = Uid::MIN..=Uid::MAX;
        let mail = &self.state.mail;
        let records = mail.records(self.account, MailboxId(mailbox.id), uids).map_ok(|(_, record)| record);
        self.messages = ExportReader::new(mail, &self.state.budget, self.account, records.boxed());
        Ok(true)
    }

    async fn add_settings(&mut self) -> io::Result<()> {
        self.check_session().await?;
        let account = self.state.directory.account(self.account).await.map_err(io::Error::other)?;
        let account = account.ok_or(io::ErrorKind::NotFound)?;
        let settings = collect(&self.state, &account).await;
        let settings = settings.map_err(|error| io::Error::other(error.into_view().message))?;
        self.archive.add_note(AccountSettingsView::FILE_NAME, &serde_json::to_string_pretty(&settings)?)
    }

    async fn check_session(&mut self) -> io::Result<()> {
        self.checked = Instant::now();
        let Some(signed_in) = &self.signed_in else { return Ok(()) };
        match session::is_open(&self.state, signed_in).await {
            Ok(true) => Ok(()),
            Ok(false) => Err(io::ErrorKind::PermissionDenied.into()),
            Err(error) => Err(io::Error::other(error.into_view().message)),
        }
    }

    async fn add(&mut self, record: MessageMetadata) -> io::Result<()> {
        let needed = self.base_octets + 3 * record.size_octets as usize;
        let needed = needed.min(self.held.max_octets());
        self.held.grow_to(needed, IMPORT_MEMORY_TIMEOUT).await.map_err(io::Error::other)?;
        let text = async {
            let reader = self.messages.open(&record).await?;
            concat(body_stream::begin(&reader, 0..reader.len(), &self.state.budget).await?).await
        };
        match text.await {
            Ok(text) => self.archive.add(text.into(), &flag_names(&record.flags), record.internal_date),
            Err(error) if error.is_temporary() || self.unreadable.len() > EXPORT_NOTE_OCTETS => {
                Err(io::Error::other(error))
            }
            Err(error) => {
                // Meaning: the export skips the message, and names its mailbox and UID.
                // Remedy: run `sterna bodies verify`.
                tracing::warn!(account = %record.account, uid = %record.uid, %error, "cannot read a message to export");
                self.unreadable +=
                    &format!("{}, UID {}: the message cannot be read\r\n", self.name, record.uid);
                Ok(())
            }
        }
    }
}
