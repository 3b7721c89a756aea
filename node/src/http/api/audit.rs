//! Handler for the audit log.

use axum::Json;
use sterna_storage::Error;
use sterna_storage::trace::{Search, Step, Term};
use sterna_storage::types::{DomainName, QueueId};

use super::trace_scope::TraceScope;
use crate::http::caller::Caller;
use crate::http::error::{ApiError, ApiResult};
use crate::http::extract::ApiQuery;
use crate::http::state::{ApiState, Context};
use crate::http::types::{AuditQuery, AuditValueView, AuditView, Page};
use crate::limits;

/// Lists changes, the newest first. Administrators of domains see the changes that affect their domains.
/// Other accounts see the changes that affect themselves. Pages may be short or empty; the last one has no
/// `next`.
pub(in crate::http) async fn search(
    admin: Context,
    caller: Caller,
    query: ApiQuery<AuditQuery>,
) -> ApiResult<Json<Page<AuditView>>> {
    let Some(audit) = &admin.audit else {
        return Err(ApiError::invalid("the audit log is off: audit.days is 0"));
    };
    let AuditQuery { actor, object, since, until, after, limit } = query.0;
    let own = caller.signed_in().filter(|_| !caller.is_admin());
    let object = object.or_else(|| own.map(|signed_in| signed_in.account.address.to_string()));
    // The search scans the index entries of the first term. The object comes first, because it usually has
    // fewer entries than the actor.
    let terms = [object.map(Term::Object), actor.map(Term::Actor)].into_iter().flatten().collect();
    let before = after.as_deref().map(str::parse::<QueueId>).transpose()?;
    let limit = limit.unwrap_or(limits::ADMIN_PAGE_ITEMS).clamp(1, limits::ADMIN_TRACE_ITEMS);
    let found = audit.search(&Search { terms, since, until, before }, limit).await?;
    let (mut items, mut scope) = (Vec::new(), TraceScope::new(&admin, &caller));
    for id in found.messages {
        match audit.steps(id).await {
            Ok(steps) => {
                for entry in steps.into_iter().map(|step| view(id, step)) {
                    if is_visible(&admin, &caller, &mut scope, &entry).await? {
                        items.push(entry);
                    }
                }
            }
            // The entry was deleted after the search had found it.
            Err(Error::NotFound(_)) => {}
            Err(error) => return Err(error.into()),
        }
    }
    Ok(Json(Page { items, next: found.next.map(|next| next.to_string()) }))
}

async fn is_visible(
    admin: &ApiState,
    caller: &Caller,
    scope: &mut TraceScope<'_>,
    entry: &AuditView,
) -> ApiResult<bool> {
    if caller.is_server_admin() {
        return Ok(true);
    }
    // The reason for a legal hold is confidential, so even administrators of the domain do not see the entry.
    if entry.action.ends_with(" /accounts/{address}/hold") {
        return Ok(false);
    }
    for object in &entry.objects {
        let is_own = match object.parse::<DomainName>() {
            Ok(name) if !object.contains('@') => caller.check_domain(admin, &name).await.is_ok(),
            _ => scope.includes(object).await?,
        };
        if is_own {
            return Ok(true);
        }
    }
    Ok(false)
}

fn view(id: QueueId, step: Step) -> AuditView {
    let mut entry = AuditView {
        id: id.to_string(),
        at: step.at,
        actor: String::new(),
        client: String::new(),
        program: String::new(),
        summary: String::new(),
        action: step.name,
        objects: Vec::new(),
        changes: Vec::new(),
        mail_access: false,
    };
    for (name, value) in step.details {
        let (field, is_old) = match name.split_once(' ') {
            Some(("old", field)) => (field, true),
            Some(("new", field)) => (field, false),
            _ => {
                match name.as_str() {
                    "actor" => entry.actor = value,
                    "client" => entry.client = value,
                    "program" => entry.program = value,
                    "summary" => entry.summary = value,
                    "mail_access" => entry.mail_access = true,
                    "object" => entry.objects.push(value),
                    _ => {}
                }
                continue;
            }
        };
        let known = entry.changes.iter().position(|change| change.field == field);
        let at = known.unwrap_or_else(|| {
            entry.changes.push(AuditValueView { field: field.to_owned(), old: None, new: None });
            entry.changes.len() - 1
        });
        let change = &mut entry.changes[at];
        *(if is_old { &mut change.old } else { &mut change.new }) = Some(value);
    }
    entry
}
