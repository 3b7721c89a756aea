//! Finds the messages of a recall. It works in pages and keeps only their ids, and mail to other domains
//! counts towards no limit.

use std::collections::BTreeSet;

use futures::{StreamExt as _, TryStreamExt as _, stream};
use sterna_node_api::RecallRequest;
use sterna_node_operations::log_views::scope::CallerScope;
use sterna_storage_auxiliary::trace::{Scope, Search, Term};
use sterna_storage_mail::mailstore::{PROMPT_ARRIVAL, ResultList, WithheldKind};
use sterna_storage_types::{DomainId, Error, QueueId, Result, Timestamp};

use super::recall_queue::Waiting;
use super::trace_origin::{SENT_ON_STEPS, earlier_id};
use super::withheld::{MESSAGES_CONCURRENCY, Reach, Selected};
use crate::http::api::mail_search::queued;
use crate::http::api::mail_search::results::PAGE_RESULTS;
use crate::http::api::mail_search::searches::load_finished;
use crate::http::error::{ApiError, ApiResult, InField as _};
use crate::http::state::ApiState;

/// Maximum messages that one request recalls or restores.
///
/// Past the limit: a recall that selects more messages in the caller's domains: `413`.
const RECALLED_MESSAGES: usize = 10_000;
/// Matches in all domains after which the search of a recall reads only the mail of the caller's domains. The
/// trace does not list there what a user has copied from another domain.
///
/// Past the limit: if a sender has more messages in all domains, a recall by sender in some domains misses
/// older ones that only a user's copy has brought there. A recall by id finds them.
const UNSCOPED_MATCHES: usize = 10_000;
/// Matches before the time `since` among which a recall looks for mail that is still held or deferred.
///
/// Past the limit: a recall with `since` misses older messages until they arrive. One without `since` finds them.
const EARLIER_MATCHES: usize = 10_000;
/// Number of messages that are read from the trace at once.
const RECALL_PAGE_MESSAGES: usize = 500;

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
    let terms: Vec<Term> =
        message_id.map(Term::MessageId).into_iter().chain(sender.map(Term::Sender)).collect();
    let has_times = since.is_some() || until.is_some();
    let mut finder = Finder { state, reach, wanted, selection: Selection::default() };
    match (ids.is_empty(), terms.is_empty(), search) {
        (true, true, Some(search)) if !has_times => Box::pin(finder.add_hits(search)).await?,
        (true, false, None) => {
            let search = Search { terms, since: *since, until: *until, before: None };
            Box::pin(finder.search(search.clone())).await?;
            Box::pin(finder.search_before(search.clone())).await?;
            Box::pin(finder.search_late_arrivals(search)).await?;
        }
        (false, true, None) if ids.len() > RECALLED_MESSAGES => return Err(too_many()),
        (false, true, None) if !has_times => {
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
        self.add_named(&Box::pin(queued::find(self.state, caller, &view.request)).await?).await?;
        let mut after = None;
        loop {
            let hits = self.state.mail.search_results(search, ResultList::Hits, after, PAGE_RESULTS).await?;
            let Some((mailbox, uid, _)) = hits.last() else { return Ok(()) };
            after = Some((*mailbox, *uid));
            let ids: BTreeSet<QueueId> = hits.iter().filter_map(|(_, _, hit)| hit.id).collect();
            self.add_named(&Vec::from_iter(&ids - &self.selection.ids)).await?;
        }
    }

    /// Adds the messages that were accepted at the times of the search.
    async fn search(&mut self, mut search: Search) -> ApiResult<()> {
        let domains = self.reach.domains();
        let mut matches = 0;
        while domains.is_none() || matches < UNSCOPED_MATCHES {
            let found = self.state.logs.trace.search(&search, RECALL_PAGE_MESSAGES).await?;
            // A page that ends early has read as many keys as it may.
            matches += RECALL_PAGE_MESSAGES;
            self.add(found.messages).await?;
            search.before = found.next;
            if search.before.is_none() {
                return Ok(());
            }
        }
        let domains = domains.unwrap_or_default();
        let names = CallerScope::of_domains(&self.state.directory, &domains).names().await?;
        let terms = names.into_iter().flat_map(|name| [Term::Recipient(name.clone()), Term::Party(name)]);
        let scope = Scope { terms: terms.collect(), earlier_terms: search.terms.clone() };
        let mut entries = self.state.logs.trace.search_within(scope, search).await?;
        while let Some(ids) = entries.next_matches(RECALL_PAGE_MESSAGES).await? {
            self.add(ids).await?;
        }
        Ok(())
    }

    /// Adds the messages that were accepted before the times of the search, but arrive at these times.
    async fn search_late_arrivals(&mut self, search: Search) -> ApiResult<()> {
        let Search { terms, since: Some(since), until, .. } = search else { return Ok(()) };
        let late: Vec<Term> = match self.reach.domains() {
            Some(domains) => domains.into_iter().map(|domain| Term::late_in(Some(domain))).collect(),
            None => vec![Term::late_in(None)],
        };
        let scope = Scope { terms: late.clone(), earlier_terms: late };
        let search = Search { terms, since: None, until: Some(since), before: None };
        let mut entries = self.state.logs.trace.search_within(scope, search).await?;
        while let Some(ids) = entries.next_matches(RECALL_PAGE_MESSAGES).await? {
            self.add_arriving(ids, since, until).await?;
        }
        Ok(())
    }

    /// Like [`Self::search_late_arrivals`], for the messages that the trace does not list as late: they have waited
    /// only briefly, or are still held or deferred.
    async fn search_before(&mut self, search: Search) -> ApiResult<()> {
        let Search { terms, since: Some(since), until, .. } = search else { return Ok(()) };
        let mut search = Search { terms, since: None, until: Some(since), before: None };
        // Twice the delay, because a copy is stored some time after its terms are chosen.
        let prompt = since.minus(2 * PROMPT_ARRIVAL);
        let mut matches = 0;
        loop {
            let found = self.state.logs.trace.search(&search, RECALL_PAGE_MESSAGES).await?;
            matches += RECALL_PAGE_MESSAGES;
            self.add_arriving(found.messages, since, until).await?;
            search.before = found.next;
            if search.before.is_none_or(|next| matches >= EARLIER_MATCHES && next.time() < prompt) {
                return Ok(());
            }
        }
    }

    /// Adds those of a page of messages that have arrived between two times, or that wait and are due by the second.
    async fn add_arriving(
        &mut self,
        ids: Vec<QueueId>,
        since: Timestamp,
        until: Option<Timestamp>,
    ) -> ApiResult<()> {
        let Self { state, reach, .. } = *self;
        let reads: Vec<_> = ids.iter().map(|id| arrives_between(state, reach, *id, since, until)).collect();
        let answers: Vec<bool> = stream::iter(reads).buffered(MESSAGES_CONCURRENCY).try_collect().await?;
        let arriving: Vec<QueueId> =
            ids.into_iter().zip(answers).filter_map(|(id, arrives)| arrives.then_some(id)).collect();
        self.add(arriving).await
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

/// Reads the queue first, like [`Wanted::both`].
async fn arrives_between(
    state: &ApiState,
    reach: &Reach,
    id: QueueId,
    since: Timestamp,
    until: Option<Timestamp>,
) -> Result<bool> {
    let is_in_time = |at: Timestamp| until.is_none_or(|until| at <= until);
    let waiting = Waiting::read(state, reach, id).await?;
    let mut arrivals = state.mail.arrivals(id).await?;
    arrivals.retain(|(body, _)| reach.includes(body.domain));
    // A recall takes all copies, so one deferred recipient must not select mail that has arrived earlier.
    if arrivals.is_empty() {
        let waits = waiting.will_leave || !waiting.domains.is_empty();
        return Ok(waits && is_in_time(Timestamp::now().plus(waiting.delay)));
    }
    Ok(arrivals.iter().any(|(_, at)| *at >= since && is_in_time(*at)))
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
