//! The right of administrators to make changes that may give them access to the mail of other accounts. Each
//! route states when it needs the right, and [`check`] enforces that before the handler runs.

use std::sync::Arc;

use axum::extract::{Request, State};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use serde::Deserialize as _;
use serde_json::{Map, Value};
use sterna_node_api::TypedAddress;

use super::access::OwnObject;
use super::caller::Caller;
use super::error::{ApiError, ApiResult};
use super::metering::JsonBody;
use super::state::ApiState;
use super::views::{ObjectView, SECRETS};

/// When a route needs the right `mail_access`. The admin token has it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum MailAccess {
    /// Never.
    Free,
    /// For every request.
    Always,
    /// Unless the caller has logged in as the account in the path, or as an owner of the group in the path.
    ForOthers,
    /// As [`Self::ForOthers`], unless the request changes only these fields.
    Except(&'static [&'static str]),
    /// If mail already goes to the `address` that the request creates, other than through the catch-all.
    IfInUse,
}

/// Marks a request that uses the right, for the audit log.
#[derive(Debug, Clone, Copy)]
pub(super) struct UsesMailAccess;

/// What [`check`] needs for one route.
#[derive(Clone)]
pub(super) struct GuardedRoute {
    pub(super) state: Arc<ApiState>,
    pub(super) needs: MailAccess,
    pub(super) view: ObjectView,
}

/// Why a request needs the right.
enum Need {
    Route,
    Field(String),
}

/// Rejects a request that needs the right if its caller lacks it.
pub(super) async fn check(
    State(route): State<GuardedRoute>,
    caller: Caller,
    mut request: Request,
    next: Next,
) -> Response {
    let is_own = request.extensions().get::<OwnObject>().is_some();
    let body = request.extensions().get::<JsonBody>().cloned().unwrap_or_default();
    let need = match route.needs {
        MailAccess::Free => None,
        MailAccess::ForOthers | MailAccess::Except(_) if is_own => None,
        MailAccess::Always | MailAccess::ForOthers => Some(Need::Route),
        MailAccess::Except(free) => {
            let path = request.uri().path().to_owned();
            other_change(&body.0, free, route.view.read(&path).await.as_ref())
        }
        MailAccess::IfInUse => match is_in_use(&route.state, &caller, &body.0["address"]).await {
            Ok(is_in_use) => is_in_use.then(|| Need::Field("address".into())),
            Err(error) => return error.into_response(),
        },
    };
    if let Some(need) = need {
        if !caller.has_mail_access() {
            let refusal =
                ApiError::forbidden("this may expose other users' mail: your role needs mail_access");
            return match need {
                Need::Route => refusal.into_response(),
                Need::Field(field) => refusal.in_field(field).into_response(),
            };
        }
        request.extensions_mut().insert(UsesMailAccess);
    }
    next.run(request).await
}

/// Finds a field that is not `free`, and that does not repeat the object's `present` value.
fn other_change(body: &Value, free: &[&str], present: Option<&Map<String, Value>>) -> Option<Need> {
    let Some(fields) = body.as_object() else { return Some(Need::Route) };
    let is_kept = |name: &str, value: &Value| {
        !SECRETS.contains(&name)
            && present.is_some_and(|present| present.get(name).unwrap_or(&Value::Null) == value)
    };
    let changed = fields.iter().find(|(name, value)| !free.contains(&name.as_str()) && !is_kept(name, value));
    changed.map(|(name, _)| Need::Field(name.clone()))
}

/// Returns whether a new account at this address would get mail that is meant for others. The answer is
/// `false` for an address that the handler refuses.
pub(super) async fn is_in_use(state: &ApiState, caller: &Caller, address: &Value) -> ApiResult<bool> {
    let (Ok(address), directory) = (TypedAddress::deserialize(address), &state.directory) else {
        return Ok(false);
    };
    let domain = directory.domain(address.domain()).await?;
    let Some(domain) = domain.filter(|domain| caller.administers(domain.id)) else { return Ok(false) };
    if directory.is_implied(&address).await? {
        return Ok(true);
    }
    // The search for references is slow, and would tell a caller with the right nothing more than the reply.
    Ok(!caller.has_mail_access()
        && !directory.is_assigned(&address).await?
        && !directory.references_to(domain.id, &address).await?.is_empty())
}
