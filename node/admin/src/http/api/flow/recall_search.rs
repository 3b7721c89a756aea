//! Finds the messages of a recall. It works in pages and keeps only their ids, and mail to other domains
//! counts towards no limit.

use std::collections::BTreeSet;
use std::time::Duration;

use futures::{StreamExt as _, TryStreamExt as _, stream};
use sterna_node_api::{MailSearchRequest, RecallRequest};
use sterna_storage_mail::mailstore::{RECALL_WINDOW, ResultList, WithheldKind};
use sterna_storage_types::{DomainId, Error, QueueId, Result, Timestamp};

use super::recall_finder::RecallSearch;
use super::recall_queue::Waiting;
use super::trace_origin::{SENT_ON_STEPS, earlier_id};
use super::withheld::{MESSAGES_CONCURRENCY, Reach, Searched, Selected};
use crate::http::api::mail_search::accounts;
use crate::http::api::mail_search::results::PAGE_RESULTS;
use crate::http::api::mail_search::searches::load_finished;
use crate::http::caller::Caller;
use crate::http::error::{ApiError, ApiResult, InField as _};
use crate::http::state::ApiState;

/// Maximum messages that one request recalls or restores.
///
/// Past the limit: a recall that selects more messages in the caller's domains: `413`.
const RECALLED_MESSAGES: usize = 10_000;
/// Number of messages or accounts in one page.
const RECALL_PAGE_MESSAGES: usize = 500;
/// How much earlier than its message's arrival a copy may be dated, by the clock of another node.
const SAVE_DATE_TOLERANCE: Duration = Duration::from_secs(60 * 60);

/// The copies that a request is about.
#[derive(Clone, Copy)]
pub(in crate::http::api) enum Wanted {
    /// Those that have arrived at this time or later.
    ArrivedSince(Timestamp),
    /// Those that are recalled.
    Recalled,
}

impl Wanted {
    /// Reads the part of a message that is wanted and within reach. It may have no bodies.
    pub(in crate::http::api) async fn read(
        self,
        state: &ApiState,
        reach: &Reach,
        id: QueueId,
    ) -> Result<Selected> {
        match self {
            Self::ArrivedSince(oldest) => {
                let arrivals = state.mail.arrivals(id).await?.into_iter();
                let mut bodies: Vec<_> =
                    arrivals.filter(|(_, at)| *at >= oldest).map(|(body, _)| body).collect();
                state.mail.add_copied_bodies(&mut bodies).await?;
                bodies.retain(|body| reach.includes(body.domain));
                Ok(Selected { id, bodies })
            }
            Self::Recalled => {
                Selected::read(state, reach, id).await?.where_withheld(state, WithheldKind::Recalled).await
            }
        }
    }

    /// Reads the wanted part of a message that is still in the queue.
    pub(in crate::http::api) async fn waiting(
        self,
        state: &ApiState,
        reach: &Reach,
        id: QueueId,
    ) -> Result<Waiting> {
        let mut waiting = Waiting::read(state, reach, id).await?;
        if matches!(self, Self::Recalled) {
            waiting.will_leave = false;
            for domain in waiting.domains.clone() {
                if state.mail.withheld_message(domain, WithheldKind::Recalled, id).await?.is_none() {
                    waiting.domains.remove(&domain);
                }
            }
        }
        Ok(waiting)
    }

    /// Reads the queue first, so that a copy which leaves it meanwhile is among the delivered ones.
    async fn both(self, state: &ApiState, reach: &Reach, id: QueueId) -> Result<(Waiting, Selected)> {
        let waiting = self.waiting(state, reach, id).await?;
        Ok((waiting, self.read(state, reach, id).await?))
    }
}

/// The messages that have or will have wanted copies within reach.
#[derive(Default)]
pub(in crate::http::api) struct Selection {
    pub(in crate::http::api) ids: BTreeSet<QueueId>,
    /// The domains of these copies.
    pub(in crate::http::api) domains: BTreeSet<DomainId>,
    /// The messages that the queue will send where no recall reaches, also those without such copies.
    pub(in crate::http::api) leaving: BTreeSet<QueueId>,
    /// Those of `ids` that will have further copies.
    pub(in crate::http::api) waiting: BTreeSet<QueueId>,
}

/// Returns where a request may change mail. With a search, that is only where it has searched.
pub(in crate::http::api) async fn reach_of(
    state: &ApiState,
    caller: &Caller,
    request: &RecallRequest,
) -> ApiResult<Reach> {
    let reach = Reach::of(state, caller.clone(), request.domain.as_ref()).await?;
    let Some(search) = &request.search else { return Ok(reach) };
    let (_, view) = load_finished(state, caller, search).await.in_field("search")?;
    let mut named = view.request;
    if named.domains.is_empty() && named.accounts.is_empty() {
        return Ok(reach);
    }
    let mut searched = Searched::default();
    for name in std::mem::take(&mut named.domains) {
        let domain = state.directory.domain(&name).await?;
        searched.domains.extend(domain.map(|domain| domain.id));
    }
    if !named.accounts.is_empty() {
        let (ids, _) = Box::pin(accounts::select(state, caller, &named)).await?;
        for page in ids.chunks(RECALL_PAGE_MESSAGES) {
            let reads: Vec<_> = page.iter().map(|id| state.mail.last_domain(*id)).collect();
            let domains: Vec<Option<DomainId>> =
                stream::iter(reads).buffered(MESSAGES_CONCURRENCY).try_collect().await?;
            searched.domains_of_accounts.extend(domains.into_iter().flatten());
        }
        searched.accounts = ids;
    }
    Ok(reach.within(searched))
}

/// Returns the messages that a request selects.
pub(in crate::http::api) async fn select(
    state: &ApiState,
    reach: &Reach,
    request: &RecallRequest,
    wanted: Wanted,
) -> ApiResult<Selection> {
    let RecallRequest { ids, search, message_id, sender, since, until, .. } = request;
    let message_id = message_id.as_deref().map(|id| id.trim().trim_matches(['<', '>']).to_owned());
    let sender = sender.as_deref().map(|sender| sender.trim().trim_start_matches('@').to_owned());
    if message_id.iter().chain(&sender).any(String::is_empty) {
        return Err(ApiError::invalid("message_id and sender must not be empty"));
    }
    let has_terms = message_id.is_some() || sender.is_some();
    let has_times = since.is_some() || until.is_some();
    let mut finder = Finder { state, reach, wanted, selection: Selection::default() };
    match (ids.is_empty(), !has_terms, search) {
        (true, true, Some(search)) if !has_times => Box::pin(finder.add_hits(search)).await?,
        (true, false, None) => {
            let conditions = MailSearchRequest {
                domains: Vec::from_iter(request.domain.clone()),
                senders: Vec::from_iter(sender),
                id: message_id,
                until: *until,
                ..MailSearchRequest::default()
            };
            Box::pin(finder.search(&conditions, *since)).await?;
        }
        (false, true, _) if ids.len() > RECALLED_MESSAGES => return Err(too_many()),
        (false, true, _) if !has_times => {
            let ids =
                ids.iter().map(|text| text.parse()).collect::<Result<Vec<QueueId>>>().in_field("ids")?;
            finder.add_named(&ids).await?;
        }
        _ => return Err(ApiError::invalid("select messages either by ids, or by message_id or sender")),
    }
    Ok(finder.selection)
}

struct Finder<'a> {
    state: &'a ApiState,
    reach: &'a Reach,
    wanted: Wanted,
    selection: Selection,
}

impl Finder<'_> {
    /// Adds the messages with these ids.
    async fn add_named(&mut self, ids: &[QueueId]) -> ApiResult<()> {
        let state = self.state;
        for page in ids.chunks(RECALL_PAGE_MESSAGES) {
            let reads: Vec<_> = page.iter().map(|id| original(state, *id)).collect();
            let originals: Vec<QueueId> =
                stream::iter(reads).buffered(MESSAGES_CONCURRENCY).try_collect().await?;
            // The entry of a group's members may itself still be in the queue.
            let both: BTreeSet<QueueId> = originals.into_iter().chain(page.iter().copied()).collect();
            self.add(Vec::from_iter(both)).await?;
        }
        Ok(())
    }

    /// Adds the messages that a search across accounts has found, and those in the queue that meet its conditions.
    async fn add_hits(&mut self, search: &str) -> ApiResult<()> {
        let caller = self.reach.caller();
        let (search, view) = load_finished(self.state, caller, search).await.in_field("search")?;
        let in_queue = RecallSearch::new(self.state, caller, &view.request).await?;
        self.add_named(&Box::pin(in_queue.queued(false)).await?).await?;
        self.add_results(search, None, None).await
    }

    /// Adds the hits of a stored search, like [`Self::add_arriving`].
    async fn add_results(
        &mut self,
        search: QueueId,
        since: Option<Timestamp>,
        until: Option<Timestamp>,
    ) -> ApiResult<()> {
        let mut after = None;
        loop {
            let hits = self.state.mail.search_results(search, ResultList::Hits, after, PAGE_RESULTS).await?;
            let Some((mailbox, uid, _)) = hits.last() else { return Ok(()) };
            after = Some((*mailbox, *uid));
            let ids: BTreeSet<QueueId> = hits.iter().filter_map(|(_, _, hit)| hit.id).collect();
            let new = Vec::from_iter(&ids - &self.selection.ids);
            Box::pin(self.add_arriving(new, since, until)).await?;
        }
    }

    /// Searches the queue, and then the mailboxes, so that it misses no message that is delivered meanwhile. The date of
    /// a copy is when its message was accepted, so `since` is not among the conditions.
    async fn search(&mut self, conditions: &MailSearchRequest, since: Option<Timestamp>) -> ApiResult<()> {
        let Self { state, reach, wanted, .. } = *self;
        let oldest = match wanted {
            Wanted::ArrivedSince(oldest) => oldest,
            Wanted::Recalled => Timestamp::now().minus(2 * RECALL_WINDOW),
        };
        let mut saved_since = since.map_or(oldest, |since| since.max(oldest)).minus(SAVE_DATE_TOLERANCE);
        let search = RecallSearch::new(state, reach.caller(), conditions).await?;
        self.add_arriving(Box::pin(search.queued(true)).await?, since, conditions.until).await?;
        // After the search of an interrupted request, only the mail that has arrived since is left to examine.
        if let Some((id, started)) = search.earlier(saved_since).await?
            && Box::pin(self.add_delivered(&search, id, since, conditions.until)).await?
        {
            saved_since = saved_since.max(started.minus(SAVE_DATE_TOLERANCE));
        }
        let id = search.start(saved_since).await?;
        if !Box::pin(self.add_delivered(&search, id, since, conditions.until)).await? {
            return Err(ApiError::invalid("the search of this recall was deleted"));
        }
        Ok(state.mail.delete_search(id).await?)
    }

    /// Waits for a stored search, and adds its hits. Returns whether they are complete, which a deletion prevents.
    async fn add_delivered(
        &mut self,
        search: &RecallSearch<'_>,
        id: QueueId,
        since: Option<Timestamp>,
        until: Option<Timestamp>,
    ) -> ApiResult<bool> {
        search.wait(id).await?;
        self.add_results(id, since, until).await?;
        Ok(self.state.mail.stored_search(id).await?.is_some())
    }

    /// Adds those of these messages that were accepted since a time, or that arrive between it and `until`.
    async fn add_arriving(
        &mut self,
        ids: Vec<QueueId>,
        since: Option<Timestamp>,
        until: Option<Timestamp>,
    ) -> ApiResult<()> {
        let Self { state, reach, .. } = *self;
        for page in ids.chunks(RECALL_PAGE_MESSAGES) {
            let reads: Vec<_> = page.iter().map(|id| arriving(state, reach, *id, since, until)).collect();
            let answers: Vec<Option<QueueId>> =
                stream::iter(reads).buffered(MESSAGES_CONCURRENCY).try_collect().await?;
            let chosen: Vec<QueueId> = answers.into_iter().flatten().collect();
            Box::pin(self.add_named(&chosen)).await?;
        }
        Ok(())
    }

    /// Adds those of a page of messages that have wanted copies within reach.
    async fn add(&mut self, ids: Vec<QueueId>) -> ApiResult<()> {
        let Self { state, reach, wanted, .. } = *self;
        let reads: Vec<_> = ids.into_iter().map(|id| wanted.both(state, reach, id)).collect();
        let mut messages = stream::iter(reads).buffered(MESSAGES_CONCURRENCY);
        while let Some((waiting, message)) = messages.try_next().await? {
            if waiting.will_leave && self.selection.leaving.len() < RECALLED_MESSAGES {
                self.selection.leaving.insert(message.id);
            }
            if !waiting.domains.is_empty() {
                self.selection.waiting.insert(message.id);
            }
            if !message.bodies.is_empty() || !waiting.domains.is_empty() {
                self.selection.ids.insert(message.id);
                self.selection.domains.extend(message.domains().into_iter().chain(waiting.domains));
            }
        }
        if self.selection.ids.len() > RECALLED_MESSAGES { Err(too_many()) } else { Ok(()) }
    }
}

/// Returns `id` if [`Finder::add_arriving`] adds it. Reads the queue first, like [`Wanted::both`].
async fn arriving(
    state: &ApiState,
    reach: &Reach,
    id: QueueId,
    since: Option<Timestamp>,
    until: Option<Timestamp>,
) -> Result<Option<QueueId>> {
    let Some(since) = since.filter(|since| id.time() < *since) else { return Ok(Some(id)) };
    let is_in_time = |at: Timestamp| until.is_none_or(|until| at <= until);
    let waiting = Waiting::read(state, reach, id).await?;
    let mut arrivals = state.mail.arrivals(id).await?;
    arrivals.retain(|(body, _)| reach.includes(body.domain));
    // A recall takes all copies, so one deferred recipient must not select mail that has arrived earlier.
    if arrivals.is_empty() {
        let waits = waiting.will_leave || !waiting.domains.is_empty();
        return Ok((waits && is_in_time(Timestamp::now().plus(waiting.delay))).then_some(id));
    }
    Ok(arrivals.iter().any(|(_, at)| *at >= since && is_in_time(*at)).then_some(id))
}

/// Replaces an id that a group has given to a member's copy by the id of the original message.
async fn original(state: &ApiState, mut id: QueueId) -> Result<QueueId> {
    for _ in 0..SENT_ON_STEPS {
        if !state.mail.delivered_bodies(id).await?.is_empty() {
            break;
        }
        let steps = match state.logs.trace.steps(id).await {
            Err(Error::NotFound(_)) => break,
            steps => steps?,
        };
        let Some(earlier) = earlier_id(&steps)? else { break };
        id = earlier;
    }
    Ok(id)
}

fn too_many() -> ApiError {
    Error::TooLarge(format!("more than {RECALLED_MESSAGES} messages: select a shorter time").into()).into()
}
