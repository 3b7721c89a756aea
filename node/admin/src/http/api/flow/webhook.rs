//! Handlers for webhooks. A webhook outside the caller's domains does not exist for that caller.

use axum::Json;
use axum::extract::Extension;
use sterna_gateway_net::http_client::Client;
use sterna_node_api::{
    Empty, NewWebhookReply, NewWebhookView, Page, PageQuery, WebhookChange, WebhookTestView, WebhookView,
    shown_id,
};
use sterna_node_operations::webhooks::secret_text;
use sterna_storage_auxiliary::webhooks::{Ownership, Webhook, WebhookId, WebhookStatus};
use sterna_storage_directory::{DIRECTORY_PAGE_ITEMS, Tenure};
use sterna_storage_types::{AccountId, DomainId, DomainName};

use crate::http::api::account::ADMIN_PAGE_ITEMS;
use crate::http::caller::{Caller, Proof};
use crate::http::confirmation::Confirmation;
use crate::http::entity_tag::{IfMatch, Tagged};
use crate::http::error::{ApiError, ApiResult, InField as _};
use crate::http::extract::{ApiJson, ApiPath, ApiQuery};
use crate::http::reply::{AuditObjects, Created, Naming};
use crate::http::state::{ApiState, Context};

/// Longest description of a webhook, in characters.
///
/// Past the limit: `400`.
const WEBHOOK_DESCRIPTION_CHARACTERS: usize = 200;
/// The steps of the trace, as `docs/admin/trace.md` lists them.
const STEPS: &str = "accepted refused judged suspected filtered filter_failed filed quarantined recalled restored \
    released discarded forwarded not_forwarded copy_kept queued journaled expanded delivered deferred failed expired \
    reported redirected held retried cancelled calendar_changed calendar_unchanged rule_matched";

pub(crate) async fn list(
    state: Context,
    caller: Caller,
    query: ApiQuery<PageQuery>,
) -> ApiResult<Json<Page<WebhookView>>> {
    let parse = |text: &str| {
        shown_id::parse(text).map(WebhookId).ok_or_else(|| ApiError::invalid("after: not an id"))
    };
    let after = query.after.as_deref().map(parse).transpose().in_field("after")?;
    let limit = query.limit.unwrap_or(ADMIN_PAGE_ITEMS).clamp(1, DIRECTORY_PAGE_ITEMS);
    let mut webhooks = Vec::new();
    match caller.domains() {
        None => webhooks = state.webhooks.store.list(after, limit).await?,
        Some(domains) => {
            for domain in domains {
                if webhooks.len() < limit && Some(*domain) >= after.and_then(WebhookId::domain) {
                    webhooks.extend(state.webhooks.store.of_domain(Some(*domain)).await?);
                    webhooks.retain(|webhook| Some(webhook.id) > after);
                }
            }
        }
    }
    webhooks.truncate(limit);
    let next = webhooks.last().filter(|_| webhooks.len() == limit).map(|last| shown_id::format(last.id.0));
    let mut items = Vec::new();
    for webhook in webhooks {
        let domain = domain_name(&state, webhook.id).await?;
        if domain.is_some() == webhook.id.domain().is_some() {
            items.push(view(&state, webhook).await?);
        }
    }
    Ok(Json(Page { items, next }))
}

pub(crate) async fn create(
    state: Context,
    caller: Caller,
    Extension(client): Extension<Client>,
    given: ApiJson<NewWebhookView>,
) -> ApiResult<Naming<Created<NewWebhookReply>>> {
    let NewWebhookView { url, domain, description, events, password, code } = given.0;
    let domain = match &domain {
        Some(name) => {
            caller.check_domain(&state, name).await.in_field("domain")?;
            Some(crate::http::api::domain::load_or_404(&state, name).await.in_field("domain")?.id)
        }
        None if caller.is_server_admin() => None,
        None => return Err(ApiError::forbidden("name a domain that you administer").in_field("domain")),
    };
    check_description(&description)?;
    let events = checked_events(events.unwrap_or_else(|| vec!["audit".into(), "trace".into()]))?;
    check_url(&state, domain, &url).await?;
    match caller.signed_in() {
        Some(signed_in) if password.is_some() && caller.session().is_some() => {
            let confirmation = Confirmation { password, code, source: client.peer.ip(), is_setup: false };
            confirmation.check(&state, &caller, &signed_in.account).await?;
        }
        _ => caller.check_confirmed()?,
    }
    let mut webhook = Webhook::new(domain, url, description, events);
    webhook.owner = owner(&caller);
    webhook.ownership = ownership(&state, &caller, domain).await?;
    let secret = secret_text(&state.webhooks.store.create(&webhook).await?);
    let webhook = view(&state, webhook).await?;
    tracing::info!(webhook = webhook.id, "webhook created");
    Ok(Naming(objects(&webhook), Created(Json(NewWebhookReply { secret, webhook }))))
}

pub(crate) async fn show(
    state: Context,
    caller: Caller,
    id: ApiPath<String>,
) -> ApiResult<Tagged<Json<WebhookView>>> {
    let webhook = load_or_404(&state, &caller, &id).await?;
    Ok(Tagged::new(&webhook, Json(view(&state, webhook.clone()).await?)))
}

pub(crate) async fn update(
    state: Context,
    caller: Caller,
    id: ApiPath<String>,
    if_match: IfMatch,
    change: ApiJson<WebhookChange>,
) -> ApiResult<Naming<Tagged<Json<WebhookView>>>> {
    let id = load_or_404(&state, &caller, &id).await?.id;
    let WebhookChange { url, description, events, paused } = change.0;
    description.as_deref().map(check_description).transpose()?;
    let events = events.map(checked_events).transpose()?;
    if let Some(url) = &url {
        check_url(&state, id.domain(), url).await?;
    }
    let takes_over = url.is_some() || paused == Some(false);
    let mut taken = None;
    if takes_over {
        caller.check_confirmed()?;
        taken = ownership(&state, &caller, id.domain()).await?;
    }
    let apply = |webhook: &mut Webhook| {
        webhook.url = url.as_ref().unwrap_or(&webhook.url).clone();
        webhook.description = description.as_ref().unwrap_or(&webhook.description).clone();
        webhook.events = events.as_ref().unwrap_or(&webhook.events).clone();
        webhook.is_paused = paused.unwrap_or(webhook.is_paused);
        if takes_over {
            webhook.owner = owner(&caller);
            webhook.ownership.clone_from(&taken);
        }
    };
    let stored = state.webhooks.store.update_if(id, &if_match.0, apply).await?;
    let webhook = view(&state, stored.clone()).await?;
    state.webhooks.due.notify_one();
    Ok(Naming(objects(&webhook), Tagged::new(&stored, Json(webhook))))
}

pub(crate) async fn delete(
    state: Context,
    caller: Caller,
    id: ApiPath<String>,
    if_match: IfMatch,
) -> ApiResult<Naming<Json<Empty>>> {
    let webhook = load_or_404(&state, &caller, &id).await?;
    if_match.0.check("the webhook", &webhook)?;
    state.webhooks.store.delete(webhook.id).await?;
    let webhook = view(&state, webhook).await?;
    tracing::info!(webhook = webhook.id, "webhook deleted");
    Ok(Naming(objects(&webhook), Json(Empty {})))
}

/// Sends a test event. If the receiver accepts it, the backoff ends.
pub(crate) async fn test(
    state: Context,
    caller: Caller,
    id: ApiPath<String>,
) -> ApiResult<Json<WebhookTestView>> {
    let webhook = load_or_404(&state, &caller, &id).await?;
    let error = state.webhooks.test(&webhook).await?;
    if error.is_none() {
        state.webhooks.store.update(webhook.id, |_| {}).await?;
    }
    Ok(Json(WebhookTestView { delivered: error.is_none(), error }))
}

async fn load_or_404(state: &ApiState, caller: &Caller, id: &str) -> ApiResult<Webhook> {
    let missing = || ApiError::not_found("webhook");
    let is_visible =
        |id: &WebhookId| id.domain().map_or(caller.is_server_admin(), |domain| caller.administers(domain));
    let id = shown_id::parse(id).map(WebhookId).filter(is_visible).ok_or_else(missing)?;
    // The cleanup deletes the webhooks of a deleted domain only later.
    if domain_name(state, id).await?.is_some() != id.domain().is_some() {
        return Err(missing());
    }
    state.webhooks.store.webhook(id).await?.ok_or_else(missing)
}

async fn domain_name(state: &ApiState, id: WebhookId) -> ApiResult<Option<DomainName>> {
    let Some(domain) = id.domain() else { return Ok(None) };
    Ok(state.directory.domain_by_id(domain).await?.map(|domain| domain.name.clone()))
}

async fn view(state: &ApiState, webhook: Webhook) -> ApiResult<WebhookView> {
    let WebhookStatus { backlog, dropped, retry, state: delivery } =
        state.webhooks.store.status(webhook.id).await?;
    let (last_failure, last_error) = delivery.last_error.unzip();
    Ok(WebhookView {
        id: shown_id::format(webhook.id.0),
        domain: domain_name(state, webhook.id).await?,
        url: webhook.url,
        description: webhook.description,
        events: webhook.events,
        paused: webhook.is_paused,
        created: webhook.created,
        backlog,
        dropped,
        failures: delivery.failures,
        next_attempt: retry,
        last_success: delivery.last_success,
        last_failure,
        last_error,
    })
}

fn owner(caller: &Caller) -> Option<AccountId> {
    caller.account().map(|account| account.id)
}

/// Returns the rights with which the caller takes a webhook, a move or a join token; `None` for the admin token.
pub(crate) async fn ownership(
    state: &ApiState,
    caller: &Caller,
    domain: Option<DomainId>,
) -> ApiResult<Option<Ownership>> {
    let Some(signed_in) = caller.signed_in() else { return Ok(None) };
    let grant = state.directory.admin_role_parts(signed_in.account.id).await?.grant(domain);
    let grant = grant.ok_or_else(|| ApiError::forbidden("this needs more rights than your account has"))?;
    // The account was read after the session. So it may be of the tenure after a revocation of that session.
    if caller.was_logged_out(state).await? {
        return Err(ApiError::unauthorized());
    }
    let (provider, token) = match &signed_in.proof {
        Proof::Password { session, .. } => {
            (session.single_sign_on.as_ref().and_then(|login| login.provider.clone()), None)
        }
        Proof::Token { id, provider, .. } => (provider.clone(), Some(*id)),
    };
    Ok(Some(Ownership { tenure: Tenure::of(&signed_in.account), grant, provider, token }))
}

fn objects(webhook: &WebhookView) -> AuditObjects {
    AuditObjects(webhook.domain.iter().map(ToString::to_string).collect())
}

async fn check_url(state: &ApiState, domain: Option<DomainId>, url: &str) -> ApiResult<()> {
    if url.contains(|one: char| one.is_control() || one == ' ') {
        return Err(
            ApiError::invalid("the URL must not contain spaces or control characters").in_field("url")
        );
    }
    Box::pin(state.webhooks.client(domain).check(url)).await.map_err(ApiError::invalid).in_field("url")
}

fn check_description(text: &str) -> ApiResult<()> {
    let most = WEBHOOK_DESCRIPTION_CHARACTERS;
    match text.chars().count() <= most && !text.contains(char::is_control) {
        true => Ok(()),
        false => Err(ApiError::invalid(format!("a description is one line of at most {most} characters"))
            .in_field("description")),
    }
}

/// Validates types of events, and returns them sorted and without duplicates.
fn checked_events(mut events: Vec<String>) -> ApiResult<Vec<String>> {
    let is_known = |kind: &str| match kind.strip_prefix("trace.") {
        Some(step) => STEPS.split(' ').any(|known| known == step),
        None => matches!(kind, "trace" | "audit" | "audit.recorded"),
    };
    if events.is_empty() || !events.iter().all(|kind| is_known(kind)) {
        let text = format!("events are audit, trace, or trace.STEP with one of these steps: {STEPS}");
        return Err(ApiError::invalid(text).in_field("events"));
    }
    events.sort();
    events.dedup();
    Ok(events)
}
