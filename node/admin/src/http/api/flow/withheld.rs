//! What recall and quarantine share: the caller's part of a message, lists, and the release of copies.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures::future::BoxFuture;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use sterna_gateway_delivery::deliver::journal::is_archive_copy;
use sterna_gateway_delivery::trace::steps::{self, ACCOUNT_ID, COPIES_LEFT, StepBuilder};
use sterna_gateway_delivery::withheld::{MessageRelease, ReleaseStores};
use sterna_gateway_message::Summary;
use sterna_node_api::{Page, PageQuery, QuarantinedView, RecallView, WithheldView};
use sterna_node_jmap::header_forms;
use sterna_storage_directory::Domain;
use sterna_storage_mail::mailstore::{CopyCounts, CopyFilter, DeliveredBody, WithheldKind, WithheldMessage};
use sterna_storage_types::{AccountId, DomainId, DomainName, QueueId, Result};

use super::queue::DisplayClock;
use crate::http::api::domain::load_or_404;
use crate::http::caller::Caller;
use crate::http::error::{ApiResult, InField as _};
use crate::http::progress::Progress;
use crate::http::reply::AuditObjects;
use crate::http::state::ApiState;

/// Maximum messages on a page of recalled messages or of the quarantine.
const WITHHELD_PAGE_MESSAGES: usize = 100;
/// Maximum recipients that are listed for a withheld message.
const SHOWN_RECIPIENTS: usize = 10;
/// Number of expunged copies among which these recipients are looked for.
const EXAMINED_COPIES: usize = 100;
/// Number of messages that are read or changed at the same time.
pub(in crate::http::api) const MESSAGES_CONCURRENCY: usize = 8;

/// The part of a list that a request asks for.
#[derive(Clone, Copy)]
pub(in crate::http::api) struct Window {
    /// Only messages that arrived before this one.
    pub(in crate::http::api) before: Option<QueueId>,
    /// At least 1.
    pub(in crate::http::api) limit: usize,
}

impl Window {
    pub(in crate::http::api) fn of(after: Option<&str>, limit: Option<usize>) -> ApiResult<Self> {
        let before = after.map(str::parse::<QueueId>).transpose().in_field("after")?;
        Ok(Self { before, limit: limit.unwrap_or(WITHHELD_PAGE_MESSAGES).clamp(1, WITHHELD_PAGE_MESSAGES) })
    }
}

/// The domains in which a request may change mail.
#[derive(Clone)]
pub(in crate::http::api) struct Reach {
    caller: Caller,
    only: Option<DomainId>,
    searched: Option<Arc<Searched>>,
}

/// What a search across accounts has named.
#[derive(Default)]
pub(in crate::http::api) struct Searched {
    /// The domains, with all their accounts.
    pub(in crate::http::api) domains: BTreeSet<DomainId>,
    /// Further accounts, sorted.
    pub(in crate::http::api) accounts: Vec<AccountId>,
    /// The domains of these accounts.
    pub(in crate::http::api) domains_of_accounts: BTreeSet<DomainId>,
}

impl Reach {
    /// Returns the caller's domains, or the one that the request names.
    pub(in crate::http::api) async fn of(
        state: &ApiState,
        caller: Caller,
        name: Option<&DomainName>,
    ) -> ApiResult<Self> {
        let Some(name) = name else { return Ok(Self { caller, only: None, searched: None }) };
        caller.check_domain(state, name).await.in_field("domain")?;
        let only = Some(load_or_404(state, name).await.in_field("domain")?.id);
        Ok(Self { caller, only, searched: None })
    }

    /// Leaves out what a search has not named.
    pub(in crate::http::api) fn within(self, searched: Searched) -> Self {
        Self { searched: Some(Arc::new(searched)), ..self }
    }

    pub(in crate::http::api) fn caller(&self) -> &Caller {
        &self.caller
    }

    /// Returns one domain, for a handler that has checked by itself which copies its caller may change.
    pub(in crate::http::api) fn of_domain(domain: DomainId) -> Self {
        Self { caller: Caller::Token, only: Some(domain), searched: None }
    }

    /// Returns the domains, or `None` if all are within reach.
    pub(in crate::http::api) fn domains(&self) -> Option<BTreeSet<DomainId>> {
        self.only.map(|only| BTreeSet::from([only])).or_else(|| self.caller.domains().cloned())
    }

    pub(in crate::http::api) fn includes(&self, domain: DomainId) -> bool {
        let is_searched = self.searched.as_ref().is_none_or(|searched| {
            searched.domains.contains(&domain) || searched.domains_of_accounts.contains(&domain)
        });
        is_searched && self.caller.administers(domain) && self.only.is_none_or(|only| only == domain)
    }

    pub(in crate::http::api) fn has_account(&self, account: AccountId, domain: DomainId) -> bool {
        self.includes(domain)
            && self.searched.as_ref().is_none_or(|searched| {
                searched.domains.contains(&domain) || searched.accounts.binary_search(&account).is_ok()
            })
    }
}

/// The part of a message that is within a request's reach.
pub(in crate::http::api) struct Selected {
    pub(in crate::http::api) id: QueueId,
    pub(in crate::http::api) bodies: Vec<DeliveredBody>,
}

impl Selected {
    pub(in crate::http::api) async fn read(state: &ApiState, reach: &Reach, id: QueueId) -> Result<Self> {
        let mut bodies = state.mail.delivered_bodies(id).await?;
        state.mail.add_copied_bodies(&mut bodies).await?;
        bodies.retain(|body| reach.includes(body.domain));
        Ok(Self { id, bodies })
    }

    pub(in crate::http::api) fn domains(&self) -> BTreeSet<DomainId> {
        self.bodies.iter().map(|body| body.domain).collect()
    }

    /// Keeps the domains in which the message is withheld.
    pub(in crate::http::api) async fn where_withheld(
        mut self,
        state: &ApiState,
        kind: WithheldKind,
    ) -> Result<Self> {
        for domain in self.domains() {
            if state.mail.withheld_message(domain, kind, self.id).await?.is_none() {
                self.bodies.retain(|body| body.domain != domain);
            }
        }
        Ok(self)
    }

    /// Adds a step to the message's trace. Only the administrators of the domain see it.
    pub(in crate::http::api) async fn record(
        &self,
        state: &ApiState,
        step: &str,
        domain: DomainId,
        copies: u64,
    ) -> Result<()> {
        self.record_step(state, steps::step(step), domain, copies).await
    }

    async fn record_step(
        &self,
        state: &ApiState,
        step: StepBuilder,
        domain: DomainId,
        copies: u64,
    ) -> Result<()> {
        if let Some(domain) = state.directory.domain_by_id(domain).await? {
            let step = step.with("recipient", domain.name.to_string());
            state.logs.recorder.record(step.with("copies", copies.to_string()).of(self.id));
        }
        Ok(())
    }
}

/// Returns the domains of the messages, for the audit log.
pub(in crate::http::api) async fn audit_objects(
    state: &ApiState,
    messages: &[Selected],
) -> Result<AuditObjects> {
    let domains: BTreeSet<DomainId> = messages.iter().flat_map(Selected::domains).collect();
    domain_objects(state, domains).await
}

/// Returns the names of domains, for the audit log.
pub(in crate::http::api) async fn domain_objects(
    state: &ApiState,
    domains: BTreeSet<DomainId>,
) -> Result<AuditObjects> {
    let mut names = Vec::with_capacity(domains.len());
    for id in domains {
        names.extend(state.directory.domain_by_id(id).await?.map(|domain| domain.name.to_string()));
    }
    Ok(AuditObjects(names))
}

/// Runs the work for each message, and reports the number of changed copies as progress.
pub(in crate::http::api) async fn follow(
    works: Vec<BoxFuture<'_, Result<CopyCounts>>>,
    progress: Arc<Progress>,
) -> ApiResult<RecallView> {
    let mut done = RecallView::default();
    follow_page(works, &progress, &mut done).await?;
    Ok(done)
}

/// Like [`follow`], for some of the messages. Adds their counts to `done`.
pub(in crate::http::api) async fn follow_page(
    works: Vec<BoxFuture<'_, Result<CopyCounts>>>,
    progress: &Progress,
    done: &mut RecallView,
) -> Result<()> {
    done.messages += works.len() as u64;
    let mut results = stream::iter(works).buffer_unordered(MESSAGES_CONCURRENCY);
    while let Some(counts) = results.try_next().await? {
        done.copies += counts.copies;
        done.failed += counts.failed;
        done.over_quota += counts.over_quota;
        progress.done(done.copies).await;
    }
    Ok(())
}

/// Puts the withheld copies of a message into their mailboxes: all, or those of `accounts` if it has any.
pub(in crate::http::api) async fn release(
    state: &ApiState,
    reach: &Reach,
    message: &Selected,
    kind: WithheldKind,
    accounts: &[AccountId],
) -> Result<CopyCounts> {
    let has_account = |account, domain| {
        reach.has_account(account, domain) && (accounts.is_empty() || accounts.contains(&account))
    };
    let filter = CopyFilter { has_account: &has_account, is_archived: is_archive_copy };
    let stores = ReleaseStores {
        directory: &state.directory,
        mail: &state.mail,
        queue: &state.queue,
        trace: &state.logs.recorder,
    };
    let mut total = CopyCounts::default();
    for domain in message.domains() {
        let bodies: Vec<DeliveredBody> =
            message.bodies.iter().copied().filter(|body| body.domain == domain).collect();
        let mut counts = CopyCounts::default();
        let is_partial = !accounts.is_empty()
            || reach.searched.as_ref().is_some_and(|searched| !searched.domains.contains(&domain));
        let waiting = holders(state, &bodies, kind, is_partial).await?;
        let releaser = MessageRelease::new(stores, message.id, domain);
        // The time for a recall begins only now.
        if kind == WithheldKind::Quarantined {
            state.mail.record_late_arrival(message.id, domain).await?;
        }
        for body in &bodies {
            counts += state.mail.release(*body, kind, filter, &releaser).await?;
        }
        let left = holders(state, &bodies, kind, is_partial).await?;
        let is_left = !left.is_empty();
        // The message stays listed after a failure, so that the request can be repeated.
        if counts.failed == 0 && !is_left {
            state.mail.unlist_withheld(domain, kind, message.id).await?;
            // The queue may have added copies meanwhile, which were withheld at once.
            for body in &bodies {
                counts += state.mail.release(*body, kind, filter, &releaser).await?;
            }
        }
        if kind == WithheldKind::Quarantined {
            state.mail.settle_requests(domain, message.id).await?;
        }
        let step = if kind == WithheldKind::Recalled { "restored" } else { "released" };
        let step = steps::step(step).with_some(COPIES_LEFT, (counts.failed > 0 || is_left).then_some("yes"));
        message.record_step(state, step, domain, counts.copies).await?;
        if kind == WithheldKind::Quarantined && is_left {
            let released = waiting.difference(&left).copied().filter(|one| accounts.contains(one)).collect();
            record_releases(state, message.id, released).await?;
        }
        if state.learns() {
            for (learner, lesson) in releaser.lessons() {
                state.spam.add_moves(learner, &[lesson]).await?;
            }
        }
        total += counts;
    }
    Ok(total)
}

/// Returns all accounts that have a withheld copy of these bodies. Reads none unless a request is for only some accounts.
async fn holders(
    state: &ApiState,
    bodies: &[DeliveredBody],
    kind: WithheldKind,
    is_partial: bool,
) -> Result<BTreeSet<AccountId>> {
    let mut found = BTreeSet::new();
    if is_partial {
        for body in bodies {
            found.extend(state.mail.withheld_accounts(*body, kind).await?);
        }
    }
    Ok(found)
}

/// Adds a step to the trace for each account that has got its copy while others stay in quarantine.
async fn record_releases(state: &ApiState, id: QueueId, accounts: Vec<AccountId>) -> Result<()> {
    for account in accounts {
        let Some(account) = state.directory.account(account).await? else { continue };
        let step = steps::step("released").with("recipient", account.address.to_string());
        state.logs.recorder.record(step.with(ACCOUNT_ID, account.id.0.to_string()).of(id));
    }
    Ok(())
}

/// Returns a page of a domain's withheld messages.
pub(in crate::http::api) async fn page(
    state: &ApiState,
    name: &DomainName,
    kind: WithheldKind,
    query: PageQuery,
) -> ApiResult<Page<WithheldView>> {
    let domain = load_or_404(state, name).await?;
    let Window { before, limit } = Window::of(query.after.as_deref(), query.limit)?;
    let (found, next) = state.mail.withheld_messages(domain.id, kind, before, limit).await?;
    let views: Vec<_> =
        found.into_iter().map(|(id, record)| view(state, &domain, kind, id, record)).collect();
    let items =
        stream::iter(views).buffered(MESSAGES_CONCURRENCY).map_ok(|view| view.message).try_collect().await?;
    Ok(Page { items, next: next.map(|next| next.to_string()) })
}

/// Describes a withheld message by its first copies in the domain.
pub(in crate::http::api) async fn view(
    state: &ApiState,
    domain: &Domain,
    kind: WithheldKind,
    id: QueueId,
    record: WithheldMessage,
) -> Result<QuarantinedView> {
    let clocks = DisplayClock::rounded(&state.queue);
    let message = WithheldView {
        id: id.to_string(),
        domain: domain.name.clone(),
        at: clocks.to_wall_clock(record.since),
        expires: clocks.to_wall_clock(record.expires),
        reason: record.reason,
        from: String::new(),
        recipients: Vec::new(),
    };
    let mut view = QuarantinedView { message, subject: String::new(), preview: String::new() };
    let mut copies = Vec::new();
    let mut bodies = state.mail.delivered_bodies(id).await?;
    // The copies that a merge of regions has added have new bodies.
    state.mail.add_copied_bodies(&mut bodies).await?;
    for body in
        bodies.into_iter().filter(|body| body.domain == domain.id).take(SHOWN_RECIPIENTS).collect::<Vec<_>>()
    {
        copies.extend(state.mail.withheld_copies(body, kind, EXAMINED_COPIES).await?);
        // Those that were examined may all be released.
        if copies.is_empty() && kind == WithheldKind::Quarantined {
            copies = state.mail.all_withheld_copies(body, kind).await?;
        }
        // A recall leaves the copies in quarantine as they are.
        if kind == WithheldKind::Recalled {
            copies
                .extend(state.mail.withheld_copies(body, WithheldKind::Quarantined, EXAMINED_COPIES).await?);
        }
    }
    copies.dedup_by_key(|(mailbox, _)| mailbox.account);
    for (mailbox, uid) in copies.into_iter().take(SHOWN_RECIPIENTS) {
        let account = state.directory.account(mailbox.account).await?;
        let Some(account) = account.filter(|account| account.domain == domain.id) else { continue };
        if view.message.recipients.is_empty()
            && let Some(stored) =
                state.mail.summary_with_expunged(mailbox.account, mailbox.mailbox, uid).await?
            && !stored.is_empty()
        {
            let Summary { envelope, preview, .. } = Summary::decode(&stored)?;
            view.subject = header_forms::text(envelope.subject.as_deref().unwrap_or_default());
            view.preview = preview.into_owned();
            if let Some(author) = envelope.from.iter().find(|author| author.host.is_some()) {
                view.message.from = header_forms::email(author).replace(char::is_control, "");
            }
        }
        view.message.recipients.push(account.address.to_string());
    }
    Ok(view)
}
