//! Handlers that recall messages from all mailboxes, and restore them.

use std::sync::Arc;
use std::time::Duration;

use axum::Json;
use futures::future::BoxFuture;
use futures::{FutureExt as _, StreamExt as _, TryStreamExt as _, stream};
use sterna_gateway_delivery::deliver::journal::is_archive_copy;
use sterna_node_api::{Page, PageQuery, RecallRequest, RecallView, RecalledQuery, WithheldView};
use sterna_node_operations::audit_log::RecordedChange;
use sterna_storage_groupware::Recall;
use sterna_storage_kv::test_limits::lowered;
use sterna_storage_mail::mailstore::{CopyCounts, CopyFilter, RECALL_WINDOW, WithheldKind};
use sterna_storage_types::{DomainName, QueueId, Result, Timestamp};
use tokio::time::timeout;

use super::recall_queue::Waiting;
use super::recall_search::{Selection, Wanted, reach_of, select};
use super::withheld::{self, MESSAGES_CONCURRENCY, Reach, Selected, Window};
use super::{recall_preview, withheld_list};
use crate::http::author::Author;
use crate::http::caller::Caller;
use crate::http::error::{ApiError, ApiResult};
use crate::http::extract::{ApiJson, ApiPath, ApiQuery};
use crate::http::progress::{Progress, progress_response};
use crate::http::reply::{AuditObjects, Lines, Naming};
use crate::http::state::{ApiState, Context};

/// Maximum length of the note of a recall, in octets.
const RECALL_REASON_OCTETS: usize = 500;
/// Time for the search of a recall before its response begins, and between its lines of progress.
///
/// Past the limit: an error is the last line of the response, and not its status.
const SELECTION_WAIT: Duration = Duration::from_secs(20);
/// Number of messages whose work is in memory at once.
const CHANGED_PAGE_MESSAGES: usize = 100;

/// Maximum messages that the dry run of a recall lists.
///
/// Past the limit: of older messages it has only the ids.
const LISTED_RECALL_MESSAGES: usize = 1000;

/// What happens to each selected message.
enum Change {
    /// A dry run.
    Count,
    /// A recall with this reason.
    Recall(String),
    Restore,
}

/// The work of one request.
struct Job {
    state: Arc<ApiState>,
    author: Author,
    reach: Reach,
    wanted: Wanted,
    change: Change,
}

pub(crate) async fn list(
    state: Context,
    name: ApiPath<DomainName>,
    query: ApiQuery<PageQuery>,
) -> ApiResult<Json<Page<WithheldView>>> {
    Ok(Json(withheld::page(&state, &name, WithheldKind::Recalled, query.0).await?))
}

pub(crate) async fn list_all(
    state: Context,
    caller: Caller,
    query: ApiQuery<RecalledQuery>,
) -> ApiResult<Json<Page<WithheldView>>> {
    let RecalledQuery { domain, after, limit } = query.0;
    let reach = Reach::of(&state, caller, domain.as_ref()).await?;
    let window = Window::of(after.as_deref(), limit)?;
    let kind = WithheldKind::Recalled;
    let listing = withheld_list::newest(&state, &reach, kind, window).boxed().await?;
    let mut views = Vec::with_capacity(listing.messages.len());
    for one in &listing.messages {
        views.push(withheld::view(&state, &one.domain, kind, one.id, one.record.clone()).boxed());
    }
    let items =
        stream::iter(views).buffered(MESSAGES_CONCURRENCY).map_ok(|view| view.message).try_collect().await?;
    Ok(Json(Page { items, next: listing.next.map(|next| next.to_string()) }))
}

pub(crate) async fn recall(
    state: Context,
    author: Author,
    given: ApiJson<RecallRequest>,
) -> ApiResult<Naming<Lines<RecallView>>> {
    let state = state.0;
    let request = given.0;
    let reason = request.reason.clone().unwrap_or_default();
    if reason.len() > RECALL_REASON_OCTETS || reason.contains(char::is_control) {
        let text = format!("the reason exceeds {RECALL_REASON_OCTETS} octets or has control characters");
        return Err(ApiError::invalid(text).in_field("reason"));
    }
    let reach = Box::pin(reach_of(&state, &author.caller, &request)).await?;
    let wanted = Wanted::ArrivedSince(Timestamp::now().minus(RECALL_WINDOW));
    let change = if request.dry_run { Change::Count } else { Change::Recall(reason) };
    Job { state, author, reach, wanted, change }.start(request).await
}

pub(crate) async fn restore(
    state: Context,
    author: Author,
    given: ApiJson<RecallRequest>,
) -> ApiResult<Naming<Lines<RecallView>>> {
    let state = state.0;
    let request = given.0;
    if request.dry_run {
        return Err(ApiError::invalid("dry_run is for a recall").in_field("dry_run"));
    }
    let reach = Box::pin(reach_of(&state, &author.caller, &request)).await?;
    Job { state, author, reach, wanted: Wanted::Recalled, change: Change::Restore }.start(request).await
}

impl Job {
    /// Selects the messages, and changes them. The response to a long search begins before its end.
    async fn start(self, request: RecallRequest) -> ApiResult<Naming<Lines<RecallView>>> {
        let job = Arc::new(self);
        let mut selecting = job.clone().select(request).boxed();
        let wait = Duration::from_millis(lowered("recall_wait_ms", SELECTION_WAIT.as_millis() as u64));
        let Ok(selected) = timeout(wait, &mut selecting).await else {
            let lines = progress_response(move |progress| job.run_later(selecting, progress));
            return Ok(Naming(AuditObjects(Vec::new()), lines));
        };
        let selection = selected?;
        let objects = withheld::domain_objects(&job.state, selection.domains.clone()).await?;
        Ok(Naming(objects, progress_response(move |progress| job.run(selection, progress))))
    }

    /// Fails if the request selects nothing.
    async fn select(self: Arc<Self>, request: RecallRequest) -> ApiResult<Selection> {
        let selection = select(&self.state, &self.reach, &request, self.wanted).await?;
        if !selection.ids.is_empty() {
            Ok(selection)
        } else if matches!(self.change, Change::Restore) {
            Err(ApiError::not_found("a recalled message in your domains"))
        } else if selection.leaving.is_empty() {
            Err(ApiError::not_found("a message of the last 30 days with copies in your domains"))
        } else {
            let text = "the message is still in the queue for other servers or groups: `sterna queue cancel` stops it";
            Err(ApiError::invalid(text))
        }
    }

    /// Waits for the selection. The request's entry in the audit log names no domains, so a further one does.
    async fn run_later(
        self: Arc<Self>,
        mut selecting: BoxFuture<'static, ApiResult<Selection>>,
        progress: Arc<Progress>,
    ) -> ApiResult<RecallView> {
        let selection = loop {
            match timeout(SELECTION_WAIT, &mut selecting).await {
                Ok(selected) => break selected?,
                Err(_) => progress.done(0).await,
            }
        };
        let (action, summary) = match self.change {
            Change::Restore => ("POST /recalls/restore", "Restores recalled messages"),
            _ => ("POST /recalls", "Removes messages from all mailboxes"),
        };
        let change = RecordedChange {
            action: action.to_owned(),
            summary: summary.to_owned(),
            objects: withheld::domain_objects(&self.state, selection.domains.clone()).await?.0,
            ..RecordedChange::default()
        };
        if !matches!(self.change, Change::Count) {
            self.author.record(&self.state, change).await;
        }
        Box::pin(self.run(selection, progress)).await
    }

    async fn run(self: Arc<Self>, selection: Selection, progress: Arc<Progress>) -> ApiResult<RecallView> {
        let ids = Vec::from_iter(selection.ids);
        let waiting = if matches!(self.change, Change::Restore) { 0 } else { selection.waiting.len() as u64 };
        let mut done =
            RecallView { queued: selection.leaving.len() as u64, waiting, ..RecallView::default() };
        for page in ids.chunks(CHANGED_PAGE_MESSAGES) {
            let works: Vec<_> = page.iter().map(|id| self.change_one(*id).boxed()).collect();
            withheld::follow_page(works, &progress, &mut done).await?;
        }
        if matches!(self.change, Change::Count) {
            let newest = ids.iter().rev().take(LISTED_RECALL_MESSAGES).copied().collect();
            done.selected =
                recall_preview::describe(&self.state, &self.author, &self.reach, newest).boxed().await?;
            done.older_ids = ids.iter().rev().skip(LISTED_RECALL_MESSAGES).map(QueueId::to_string).collect();
        }
        Ok(done)
    }

    async fn change_one(&self, id: QueueId) -> Result<CopyCounts> {
        let Self { state, reach, wanted, change, .. } = self;
        let waiting = wanted.waiting(state, reach, id).await?;
        let message = wanted.read(state, reach, id).await?;
        let has_account = |account, domain| reach.has_account(account, domain);
        let filter = CopyFilter { has_account: &has_account, is_archived: is_archive_copy };
        match change {
            Change::Count => {
                let mut total = CopyCounts::default();
                for body in &message.bodies {
                    total += state.mail.count_recallable(*body, filter).await?;
                }
                Ok(total)
            }
            Change::Recall(reason) => self.recall_one(&message, &waiting, reason, filter).await,
            Change::Restore => self.restore_one(message, waiting, filter).await,
        }
    }

    async fn restore_one(
        &self,
        mut message: Selected,
        mut waiting: Waiting,
        filter: CopyFilter<'_>,
    ) -> Result<CopyCounts> {
        let Self { state, reach, .. } = self;
        let reached = message.domains();
        waiting.domains.retain(|domain| !reached.contains(domain));
        for domain in &waiting.domains {
            state.mail.unlist_withheld(*domain, WithheldKind::Recalled, message.id).await?;
            message.record(state, "restored", *domain, 0).await?;
        }
        if !waiting.domains.is_empty() {
            // The queue may have delivered copies until now, which were withheld.
            let bodies = Selected::read(state, reach, message.id).await?.bodies;
            message.bodies.extend(bodies.into_iter().filter(|body| waiting.domains.contains(&body.domain)));
        }
        let mut failed = 0;
        for domain in &message.domains() | &waiting.domains {
            let recall = Recall { id: message.id, domain, filter, is_undone: true };
            failed += state.groupware.follow_recall(recall).await?;
        }
        if failed > 0 {
            // The message stays listed, so that the request can be repeated.
            return Ok(CopyCounts { failed, ..CopyCounts::default() });
        }
        withheld::release(state, reach, &message, WithheldKind::Recalled, &[]).await
    }

    async fn recall_one(
        &self,
        message: &Selected,
        waiting: &Waiting,
        reason: &str,
        filter: CopyFilter<'_>,
    ) -> Result<CopyCounts> {
        let Self { state, reach, wanted, .. } = self;
        let domains = &message.domains() | &waiting.domains;
        for domain in &domains {
            let delay = if waiting.domains.contains(domain) { waiting.delay } else { Duration::ZERO };
            state.mail.begin_recall(*domain, message.id, reason, delay).await?;
        }
        // The queue may have stored further bodies until now.
        let bodies = wanted.read(state, reach, message.id).await?.bodies;
        let mut total = CopyCounts::default();
        for domain in domains {
            let mut counts = CopyCounts::default();
            for body in &bodies {
                if body.domain == domain {
                    counts += state.mail.recall(*body, filter).await?;
                }
            }
            let recall = Recall { id: message.id, domain, filter, is_undone: false };
            counts.failed += state.groupware.follow_recall(recall).await?;
            message.record(state, "recalled", domain, counts.copies).await?;
            total += counts;
        }
        tracing::info!(id = %message.id, copies = total.copies, failed = total.failed, "message recalled");
        Ok(total)
    }
}
