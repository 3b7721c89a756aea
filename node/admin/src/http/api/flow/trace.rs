//! Handlers for the message trace.

use axum::Json;
use sterna_gateway_delivery::trace::steps::SUBJECT;
use sterna_node_api::{Page, TraceQuery, TraceRecipient, TraceView};
use sterna_node_operations::log_views::scope::CallerScope;
use sterna_node_operations::log_views::trace_view::{FolderNames, view};
use sterna_node_operations::log_views::{trace_content, trace_outcome, trace_scope};
use sterna_storage_auxiliary::trace::{Scope, Search, Step, Term};
use sterna_storage_types::{Error, QueueId, Timestamp};

use super::mail_owners::MailOwners;
use super::{trace_origin, trace_subject};
use crate::http::api::log_page::LogPage;
use crate::http::author::Author;
use crate::http::caller::Caller;
use crate::http::error::{ApiError, ApiResult};
use crate::http::extract::{ApiPath, ApiQuery};
use crate::http::state::{ApiState, Context};

/// Maximum length of a search for a subject. The trace records no more of a subject.
const SEARCHED_CHARACTERS: usize = 150;

pub(crate) async fn search(
    state: Context,
    author: Author,
    query: ApiQuery<TraceQuery>,
) -> ApiResult<Json<Page<TraceView>>> {
    let mut owners = MailOwners::default();
    let page = find(&state, &author.caller, query.0, &mut owners).await?;
    Box::pin(owners.record_subjects(&state, &author)).await?;
    Ok(Json(page))
}

/// Searches the trace. Adds to `owners` the accounts of whose mail an administrator gets a subject.
pub(in crate::http::api) async fn find(
    state: &ApiState,
    caller: &Caller,
    query: TraceQuery,
    owners: &mut MailOwners,
) -> ApiResult<Page<TraceView>> {
    let (search, wanted) = parse(caller, &query)?;
    let mut scope = caller.scope(&state.directory);
    let mut start = None;
    let mut to_show = None;
    if let Some(scope) = &mut scope {
        start = Some(trace_scope::start(scope, &search.terms).await?);
        if let Some(recipient) = &wanted.recipient
            && !scope.includes(recipient).await?
        {
            to_show = Some(recipient);
        }
    }
    let mut text_to_show = None;
    if let Some(text) = &wanted.text {
        let is_in_scope = match &mut scope {
            Some(scope) => scope.includes(text).await?,
            None => true,
        };
        if is_in_scope {
            let any = [Term::Sender, Term::Recipient, Term::MessageId].map(|term| term(text.clone()));
            start = Some(Scope { terms: any.to_vec(), earlier_terms: any.to_vec() });
        } else {
            text_to_show = Some(text);
        }
    }
    // The members' own outcomes are only in the messages that a group has sent on.
    let prefers_originals = wanted.recipient.is_none()
        && query.outcome.is_none()
        && (!search.terms.is_empty() || wanted.text.is_some());
    let is_filtered = query.outcome.is_some() || wanted.words.is_some() || prefers_originals;
    let mut page = LogPage::start(&state.logs.trace, start, search, query.limit, is_filtered).await?;
    let mut names = FolderNames::new(&state.mail);
    let recipient = wanted.recipient.as_deref().or(wanted.text.as_deref().filter(|text| text.contains('@')));
    while let Some((id, steps)) = page.next_entry().await? {
        let Some(mut steps) = visible(state, caller, &mut scope, id, steps).await? else { continue };
        if query.subjects == Some(false) {
            remove_subjects(&mut steps);
        }
        // A search for the sender is about all recipients.
        let recipient =
            recipient.filter(|name| wanted.recipient.is_some() || !trace_scope::shows_sender(&steps, name));
        if query.outcome.is_some_and(|outcome| trace_outcome::of(&steps, recipient).0 != outcome)
            || wanted.words.as_ref().is_some_and(|words| !trace_scope::shows_words(&steps, words))
            || (prefers_originals
                && wanted.text.as_ref().is_none_or(|text| !trace_scope::shows_recipient(&steps, text))
                && shows_original(state, &mut scope, &steps, query.since).await?)
        {
            page.skip(id);
            continue;
        }
        let is_shown = to_show.is_none_or(|name| trace_scope::shows_recipient(&steps, name))
            && text_to_show.is_none_or(|text| trace_scope::shows_text(&steps, text));
        if page.select(id, &steps, is_shown).await? {
            note_subject(caller, &steps, owners);
            page.push(view(id, steps, recipient, &mut names).await?);
        }
    }
    Ok(page.finish())
}

/// Returns whether a message was sent on from one that the caller's search lists too.
async fn shows_original(
    state: &ApiState,
    scope: &mut Option<CallerScope<'_>>,
    steps: &[Step],
    since: Option<Timestamp>,
) -> ApiResult<bool> {
    let earlier = trace_origin::earlier_id(steps)?;
    let Some(id) = earlier.filter(|id| since.is_none_or(|since| id.time() >= since)) else {
        return Ok(false);
    };
    let original = match state.logs.trace.steps(id).await {
        Err(Error::NotFound(_)) => return Ok(false),
        found => found?,
    };
    match scope {
        Some(scope) => Ok(trace_scope::visible(scope, id, original).await?.is_some()),
        None => Ok(true),
    }
}

/// What a search asks of the steps that the caller may see.
struct Wanted {
    recipient: Option<String>,
    /// A sender, a recipient or the Message-ID.
    text: Option<String>,
    /// Words of the subject, in lower case.
    words: Option<String>,
}

fn parse(caller: &Caller, query: &TraceQuery) -> ApiResult<(Search, Wanted)> {
    let TraceQuery { sender, recipient, message_id, search, subject, since, until, after, .. } =
        query.clone();
    let bare = |id: String| id.trim().trim_start_matches('<').trim_end_matches('>').to_owned();
    let text = search.map(|text| address(&bare(text))).filter(|text| !text.is_empty());
    let words = subject.map(|words| words.trim().to_lowercase()).filter(|words| !words.is_empty());
    if words.as_ref().is_some_and(|words| words.chars().count() > SEARCHED_CHARACTERS) {
        let text = format!("a search for a subject has at most {SEARCHED_CHARACTERS} characters");
        return Err(ApiError::invalid(text).in_field("subject"));
    }
    if words.is_some() && caller.is_admin() && !caller.has_mail_access() {
        return Err(ApiError::forbidden("this may expose other users' mail: your role needs mail_access"));
    }
    // An account without a role sees only its own mail. If it searches without any term, the search returns
    // the mail that the account has received.
    let has_term = sender.is_some() || recipient.is_some() || message_id.is_some() || text.is_some();
    let own = caller.signed_in().filter(|_| !caller.is_admin() && !has_term);
    let recipient = recipient.or_else(|| own.map(|signed_in| signed_in.account.address.to_string()));
    let recipient = recipient.as_deref().map(address);
    // The rarest term comes first.
    let terms = [
        message_id.map(|id| Term::MessageId(bare(id))),
        recipient.clone().map(Term::Recipient),
        sender.map(|text| Term::Sender(address(&text))),
    ];
    let before = after.as_deref().map(str::parse::<QueueId>).transpose()?;
    let search = Search { terms: terms.into_iter().flatten().collect(), since, until, before };
    Ok((search, Wanted { recipient, text, words }))
}

fn address(text: &str) -> String {
    text.trim().trim_start_matches('@').to_owned()
}

pub(crate) async fn show(
    state: Context,
    author: Author,
    id: ApiPath<String>,
    query: ApiQuery<TraceRecipient>,
) -> ApiResult<Json<TraceView>> {
    let mut owners = MailOwners::default();
    let recipient = query.recipient.as_deref().map(address);
    let view = read(&state, &author.caller, id.0.parse()?, recipient.as_deref(), &mut owners).await?;
    Box::pin(owners.record_subjects(&state, &author)).await?;
    Ok(Json(view))
}

/// Like [`find`], for one message.
pub(in crate::http::api) async fn read(
    state: &ApiState,
    caller: &Caller,
    id: QueueId,
    recipient: Option<&str>,
    owners: &mut MailOwners,
) -> ApiResult<TraceView> {
    let steps = shown_steps(state, caller, id).await?;
    let steps = steps.ok_or_else(|| ApiError::not_found(format!("trace of message {id}")))?;
    note_subject(caller, &steps, owners);
    Ok(view(id, steps, recipient, &mut FolderNames::new(&state.mail)).await?)
}

/// Returns what the caller may see of a message's steps, if any. Pass the result to [`note_subject`].
async fn shown_steps(state: &ApiState, caller: &Caller, id: QueueId) -> ApiResult<Option<Vec<Step>>> {
    match state.logs.trace.steps(id).await {
        Err(Error::NotFound(_)) => Ok(None),
        steps => visible(state, caller, &mut caller.scope(&state.directory), id, steps?).await,
    }
}

/// Adds the owners of a message if an administrator gets its subject.
fn note_subject(caller: &Caller, steps: &[Step], owners: &mut MailOwners) {
    if caller.is_admin() && steps.iter().any(|step| trace_scope::detail(step, SUBJECT).is_some()) {
        owners.add_trace(steps);
    }
}

/// Returns what the caller may see of the steps. Administrators need `mail_access` for the subject, and
/// for what derives from the content.
async fn visible(
    state: &ApiState,
    caller: &Caller,
    scope: &mut Option<CallerScope<'_>>,
    id: QueueId,
    mut steps: Vec<Step>,
) -> ApiResult<Option<Vec<Step>>> {
    trace_origin::complete(&state.logs.trace, &state.directory, &mut steps).await?;
    // An API token has no personal rights, also if its account has lost its role.
    let is_user = !caller.is_admin() && caller.session().is_some();
    let mut may_see_subject = is_user || caller.has_mail_access();
    let mut may_see_content = may_see_subject;
    if let Some(scope) = scope {
        let hidden = trace_subject::Hidden::of(caller, &steps);
        let Some(shown) = trace_scope::visible(scope, id, steps).await? else { return Ok(None) };
        may_see_subject = may_see_subject && trace_subject::has_reached(scope, &shown, &hidden).await?;
        if !caller.is_admin() && !may_see_subject {
            may_see_content = is_user && trace_subject::has_own_script_run(&shown, &hidden);
        }
        steps = shown;
    }
    if !may_see_content {
        steps = steps.iter().map(trace_content::without_content).collect();
    }
    if !may_see_subject {
        remove_subjects(&mut steps);
    }
    Ok(Some(steps))
}

fn remove_subjects(steps: &mut [Step]) {
    for step in steps {
        step.details.retain(|(name, _)| name != SUBJECT);
    }
}
