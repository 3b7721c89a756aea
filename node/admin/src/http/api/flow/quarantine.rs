//! Handlers for the quarantine.

use axum::Json;
use futures::FutureExt as _;
use sterna_gateway_delivery::trace::steps;
use sterna_node_api::{
    DeclinedView, Empty, Page, PageQuery, QuarantinedView, RecallView, ReleaseRequest, TypedAddress,
    WithheldView,
};
use sterna_node_operations::log_views::trace_content::{HIDDEN, is_plain};
use sterna_storage_mail::mailstore::WithheldKind::{Quarantined, Recalled};
use sterna_storage_types::{AccountId, DomainName, QueueId};

use super::mail_owners::MailOwners;
use super::withheld::{self, Reach, Selected};
use crate::http::api::domain::load_or_404;
use crate::http::caller::Caller;
use crate::http::error::{ApiError, ApiResult};
use crate::http::extract::{ApiJson, ApiPath, ApiQuery};
use crate::http::progress::progress_response;
use crate::http::reply::{AuditObjects, Lines, Naming};
use crate::http::state::{ApiState, Context};

/// Maximum accounts that a request names to release their copies.
pub(in crate::http::api) const RELEASED_RECIPIENTS: usize = 100;

pub(crate) async fn list(
    state: Context,
    caller: Caller,
    name: ApiPath<DomainName>,
    query: ApiQuery<PageQuery>,
) -> ApiResult<Json<Page<WithheldView>>> {
    let mut page = withheld::page(&state, &name, Quarantined, query.0).await?;
    for message in &mut page.items {
        hide_reason(&caller, &mut message.reason);
    }
    Ok(Json(page))
}

/// Replaces a reason that derives from the message's content, unless the caller may see that.
pub(in crate::http::api) fn hide_reason(caller: &Caller, reason: &mut String) {
    if !caller.has_mail_access() && !is_plain(reason) {
        HIDDEN.clone_into(reason);
    }
}

pub(crate) async fn show(
    state: Context,
    caller: Caller,
    id: ApiPath<String>,
) -> ApiResult<Naming<Json<QuarantinedView>>> {
    let reach = Reach::of(&state, caller.clone(), None).await?;
    let message = select(&state, &reach, &id).await?;
    for domain in message.domains() {
        let record = state.mail.withheld_message(domain, Quarantined, message.id).await?;
        if let (Some(domain), Some(record)) = (state.directory.domain_by_id(domain).await?, record) {
            let view = withheld::view(&state, &domain, Quarantined, message.id, record).await?;
            return Ok(Naming(audit_objects(&state, &caller, &message, &[]).await?, Json(view)));
        }
    }
    Err(missing(message.id))
}

pub(crate) async fn release(
    state: Context,
    caller: Caller,
    id: ApiPath<String>,
    given: ApiJson<ReleaseRequest>,
) -> ApiResult<Naming<Lines<RecallView>>> {
    let state = state.0;
    let ReleaseRequest { domain, recipients } = given.0;
    check_count(&recipients)?;
    let reach = Reach::of(&state, caller.clone(), domain.as_ref()).await?;
    let message = select(&state, &reach, &id).await?;
    for domain in message.domains() {
        if state.mail.withheld_message(domain, Recalled, message.id).await?.is_some() {
            return Err(ApiError::invalid(format!("message {} is recalled: restore it first", message.id)));
        }
    }
    let accounts = named_accounts(&state, &reach, recipients).await?;
    let objects = audit_objects(&state, &caller, &message, &accounts).await?;
    let lines = progress_response(move |progress| async move {
        let work = withheld::release(&state, &reach, &message, Quarantined, &accounts).boxed();
        withheld::follow(vec![work], progress).await
    });
    Ok(Naming(objects, lines))
}

pub(crate) async fn decline(
    state: Context,
    caller: Caller,
    id: ApiPath<String>,
    given: ApiJson<ReleaseRequest>,
) -> ApiResult<Naming<Json<DeclinedView>>> {
    let ReleaseRequest { domain, recipients } = given.0;
    check_count(&recipients)?;
    let reach = Reach::of(&state, caller.clone(), domain.as_ref()).await?;
    let message = select(&state, &reach, &id).await?;
    let accounts = named_accounts(&state, &reach, recipients).await?;
    let mut objects = withheld::audit_objects(&state, std::slice::from_ref(&message)).await?;
    let mut owners = MailOwners::default();
    let mut declined = DeclinedView { requests: 0 };
    for domain in message.domains() {
        let mut requests = state.mail.release_requests(domain, Some(message.id), usize::MAX).await?;
        requests.retain(|one| accounts.is_empty() || accounts.contains(&one.account));
        state.mail.decline_requests(&requests).await?;
        declined.requests += requests.len() as u64;
        for request in requests {
            owners.add_account(request.account);
        }
    }
    objects.0.extend(owners.resolve(&state, &caller).await?);
    Ok(Naming(objects, Json(declined)))
}

fn check_count(recipients: &[TypedAddress]) -> ApiResult<()> {
    if recipients.len() > RELEASED_RECIPIENTS {
        return Err(
            ApiError::invalid(format!("more than {RELEASED_RECIPIENTS} recipients")).in_field("recipients")
        );
    }
    Ok(())
}

/// Returns the accounts at these addresses. One that is out of reach gives the same error as a missing one.
async fn named_accounts(
    state: &ApiState,
    reach: &Reach,
    recipients: Vec<TypedAddress>,
) -> ApiResult<Vec<AccountId>> {
    let mut accounts = Vec::with_capacity(recipients.len());
    for address in recipients {
        let address = address.into_inner();
        let account = state.directory.account_by_address(&address).await?;
        let Some(account) = account.filter(|account| reach.includes(account.domain)) else {
            return Err(ApiError::not_found(format!("account {address}")).in_field("recipients"));
        };
        accounts.push(account.id);
    }
    Ok(accounts)
}

pub(crate) async fn delete(
    state: Context,
    caller: Caller,
    path: ApiPath<(DomainName, String)>,
) -> ApiResult<Naming<Json<Empty>>> {
    let (name, id) = path.0;
    let id: QueueId = id.parse()?;
    let domain = load_or_404(&state, &name).await?;
    state.mail.withheld_message(domain.id, Quarantined, id).await?.ok_or_else(|| missing(id))?;
    let reach = Reach::of(&state, caller.clone(), Some(&name)).await?;
    let objects = audit_objects(&state, &caller, &Selected::read(&state, &reach, id).await?, &[]).await?;
    state.mail.unlist_withheld(domain.id, Quarantined, id).await?;
    state.mail.settle_requests(domain.id, id).await?;
    let step = steps::step("deleted").with("recipient", domain.name.to_string());
    state.logs.recorder.record(step.with("reason", "deleted from quarantine").of(id));
    tracing::info!(%id, domain = %domain.name, "message deleted from quarantine");
    Ok(Naming(objects, Json(Empty {})))
}

/// Returns the message's domains, and the accounts whose copies are in quarantine: all, or those among `only` if it has
/// any. Each of them then finds the request in its audit log.
async fn audit_objects(
    state: &ApiState,
    caller: &Caller,
    message: &Selected,
    only: &[AccountId],
) -> ApiResult<AuditObjects> {
    let mut objects = withheld::audit_objects(state, std::slice::from_ref(message)).await?;
    let mut owners = MailOwners::default();
    for body in &message.bodies {
        for account in state.mail.withheld_accounts(*body, Quarantined).await? {
            if only.is_empty() || only.contains(&account) {
                owners.add_account(account);
            }
        }
    }
    objects.0.extend(owners.resolve(state, caller).await?);
    Ok(objects)
}

/// Returns a message that is in quarantine within reach. A hidden message gives the same error as a missing one.
async fn select(state: &ApiState, reach: &Reach, id: &str) -> ApiResult<Selected> {
    let id: QueueId = id.parse()?;
    let message = Selected::read(state, reach, id).await?.where_withheld(state, Quarantined).await?;
    if message.bodies.is_empty() { Err(missing(id)) } else { Ok(message) }
}

pub(in crate::http::api) fn missing(id: QueueId) -> ApiError {
    ApiError::not_found(format!("message {id} in quarantine"))
}
