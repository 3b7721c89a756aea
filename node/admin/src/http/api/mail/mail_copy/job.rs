//! Runs an import until it is done, its client disconnects, its time is over, or the node shuts down.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use axum::body::Body;
use axum::response::IntoResponse as _;
use futures::StreamExt as _;
use sterna_gateway_net::budget::{self, Payer, Reservation};
use sterna_node_api::MailImportView;
use sterna_node_import::copy::{Import, Observer as _, Options};
use sterna_node_import::source::{MailSource, Unreadable};
use sterna_storage_directory::Account;
use sterna_storage_mail::mailstore::MailboxName;
use tokio::runtime::Handle;
use tokio::sync::oneshot;

use super::report::{Report, shortened};
use crate::http::error::{ApiError, ApiResult};
use crate::http::progress::progress_response;
use crate::http::reply::Lines;
use crate::mail_imports::account::OwnAccount;
use crate::mail_imports::memory::Memory;
use crate::mail_imports::{ImportError, ImportState, Slot};

/// How long one request imports. The request that continues it has its rights checked again.
///
/// Past the limit: the request of an import ends with `unavailable`, and the console continues with another.
const IMPORT_RUN_TIMEOUT: Duration = Duration::from_secs(30 * 60);
/// Interval of the lines of progress. They also keep proxies from closing the connection.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(1);

/// An import that was admitted.
pub(super) struct Job {
    pub(super) target: Arc<OwnAccount>,
    pub(super) is_preview: bool,
    payer: Payer,
    copied: AtomicU64,
    _slot: Slot,
}

impl Job {
    /// Fails if too many imports are running. `held` is the memory of the request.
    pub(super) fn admit(
        state: Arc<ImportState>,
        account: Arc<Account>,
        payer: Payer,
        held: Reservation,
        is_preview: bool,
    ) -> ApiResult<Self> {
        let slot = state.imports.admit(payer, account.domain);
        let slot = slot.ok_or_else(|| ApiError::unavailable("too many imports are running"))?;
        let memory = Memory::new(held, &state, account.domain);
        let target = Arc::new(OwnAccount {
            state,
            account,
            memory,
            counts_logins: false,
            created: Default::default(),
        });
        Ok(Self { target, is_preview, payer, copied: AtomicU64::new(0), _slot: slot })
    }

    /// Runs `work`, and responds with its progress. It gets a thread, because sources are not `Send`.
    pub(super) fn start<F>(self, work: impl FnOnce(Arc<Self>) -> F + Send + 'static) -> Lines<MailImportView>
    where
        F: Future<Output = anyhow::Result<MailImportView>>,
    {
        let job = Arc::new(self);
        let watched = job.clone();
        let kept = job.clone();
        let (stop, stopped) = oneshot::channel::<()>();
        let runtime = Handle::current();
        let mut thread = tokio::task::spawn_blocking(move || {
            let state = &job.target.state;
            let work = state.budget.metered(job.payer, budget::long_work(work(job.clone())));
            runtime.block_on(async {
                let interrupted = |reason: &str| ApiError::unavailable(format!("{reason}: repeat the import"));
                tokio::select! {
                    biased;
                    _ = stopped => Err(interrupted("the client has disconnected")),
                    () = state.imports.drain.started() => Err(interrupted("the node shuts down")),
                    () = tokio::time::sleep(IMPORT_RUN_TIMEOUT) => Err(interrupted("the request's time is over")),
                    result = work => result.map_err(|error| job.failure(error)),
                }
            })
        });
        let lines = progress_response(move |progress| async move {
            let _until_dropped = stop;
            loop {
                tokio::select! {
                    result = &mut thread => {
                        watched.target.memory.finish().await;
                        return result.map_err(ApiError::internal)?;
                    }
                    () = progress.closed() => return Err(ApiError::unavailable("the client has disconnected")),
                    () = tokio::time::sleep(PROGRESS_INTERVAL) => {
                        progress.done(watched.copied.load(Ordering::Relaxed)).await;
                    }
                }
            }
        });
        // The import keeps its slot and its memory until the client has read the result.
        let keep = move |_: &Result<bytes::Bytes, axum::Error>| {
            let _until_the_end = &kept;
        };
        Lines::new(lines.into_response().map(|body| Body::from_stream(body.into_data_stream().inspect(keep))))
    }

    fn failure(&self, error: anyhow::Error) -> ApiError {
        match error.downcast::<ImportError>() {
            Ok(error) => error.into(),
            Err(error) if self.target.memory.was_exhausted.load(Ordering::Relaxed) => {
                ApiError::unavailable(error.to_string())
            }
            Err(error) => ApiError::invalid(shortened(&format!("{error:#}"))),
        }
    }

    /// Previews or copies the mail of a source. `failures` are those that the source has had already.
    pub(super) async fn import(
        &self,
        source: &mut dyn MailSource,
        into: Option<&MailboxName>,
        failures: Vec<Unreadable>,
    ) -> anyhow::Result<MailImportView> {
        let mut report = Report { view: MailImportView::default(), copied: &self.copied };
        failures.into_iter().try_for_each(|unreadable| report.fail(String::new(), unreadable))?;
        let free_octets = self.target.free_octets().await?;
        let options = Options { into: into.cloned(), ..Options::default() };
        let import = Import::prepare(source, &*self.target, &mut report, &options).await?;
        let folders = import.plan();
        if self.is_preview {
            let existed = folders.iter().map(|folder| folder.existed).sum();
            return Ok(MailImportView { folders, free_octets, existed, ..report.view });
        }
        if let Some(shortage) = import.shortage(free_octets) {
            return Err(ImportError::OverQuota(shortage).into());
        }
        let totals = import.copy().await?;
        Ok(MailImportView {
            folders,
            free_octets,
            copied: totals.copied,
            existed: totals.existed,
            flags_changed: totals.flags_changed,
            moved: totals.moved,
            ..report.view
        })
    }
}
