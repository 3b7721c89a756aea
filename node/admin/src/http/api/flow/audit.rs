//! Handler for the audit log.

use axum::Json;
use sterna_node_api::{AuditKind, AuditQuery, AuditView, Page};
use sterna_node_operations::log_views::audit_entry::{restrict, view};
use sterna_node_operations::log_views::trace_scope::detail;
use sterna_storage_auxiliary::trace::{Scope, Search, Step, Term};
use sterna_storage_types::QueueId;

use crate::http::api::log_page::LogPage;
use crate::http::caller::Caller;
use crate::http::error::{ApiError, ApiResult};
use crate::http::extract::ApiQuery;
use crate::http::state::Context;

/// Lists changes, the newest first. Administrators of domains see the changes that affect their domains.
/// Other accounts see the changes that affect themselves. Pages may be short or empty; the last one has no
/// `next`.
pub(crate) async fn search(
    state: Context,
    caller: Caller,
    query: ApiQuery<AuditQuery>,
) -> ApiResult<Json<Page<AuditView>>> {
    let Some(audit) = state.audit() else {
        return Err(ApiError::invalid("the audit log is off: audit.days is 0"));
    };
    let AuditQuery { actor, object, kind, since, until, after, limit } = query.0;
    let mut scope = caller.scope(&state.directory);
    let mut start = None;
    if let Some(scope) = &mut scope {
        let names = match &object {
            Some(object) if scope.includes(object).await? => vec![object.clone()],
            _ => scope.names().await?,
        };
        let terms: Vec<Term> = names.into_iter().map(Term::Object).collect();
        // For a request with many objects, earlier releases may have left out the terms of their domains.
        let earlier_terms = if caller.is_admin() { Vec::new() } else { terms.clone() };
        start = Some(Scope { terms, earlier_terms });
    }
    // The object comes first, because it usually has fewer entries than the actor.
    let terms = [object.clone().map(Term::Object), actor.map(Term::Actor)].into_iter().flatten().collect();
    let before = after.as_deref().map(str::parse::<QueueId>).transpose()?;
    let search = Search { terms, since, until, before };
    let mut page = LogPage::start(audit, start, search, limit, kind.is_some()).await?;
    while let Some((id, steps)) = page.next_entry().await? {
        for mut step in steps {
            if let Some(scope) = &mut scope
                && !restrict(scope, &mut step).await?
            {
                continue;
            }
            if kind.is_some_and(|kind| !is_of_kind(&step, kind)) {
                page.skip(id);
                continue;
            }
            let is_shown = object.as_ref().is_none_or(|wanted| shows_object(&step, wanted));
            if page.select(id, std::slice::from_ref(&step), is_shown).await? {
                let own = caller.session().and(caller.account());
                let is_own = own.is_some_and(|own| shows_object(&step, &own.address.to_string()));
                page.push(view(id, step, is_own || caller.has_mail_access()));
            }
        }
    }
    Ok(Json(page.finish()))
}

fn is_of_kind(step: &Step, kind: AuditKind) -> bool {
    let is_login = detail(step, "summary").is_some_and(|summary| summary.starts_with("Logs in"));
    match kind {
        AuditKind::Changes => !is_login,
        AuditKind::Logins => is_login,
        AuditKind::MailAccess => detail(step, "mail_access").is_some(),
    }
}

/// Returns whether an entry names this address or domain, or an address in this domain.
fn shows_object(step: &Step, wanted: &str) -> bool {
    let wanted = wanted.to_lowercase();
    let mut objects =
        step.details.iter().filter(|(name, _)| name == "object").map(|(_, object)| object.to_lowercase());
    objects
        .any(|object| object == wanted || object.rsplit_once('@').is_some_and(|(_, domain)| domain == wanted))
}
