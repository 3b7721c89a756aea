//! The right of administrators to make changes that may reveal, change or destroy the mail of other accounts. Each
//! route states when it needs the right, and [`check`] enforces that before the handler runs.

use std::sync::Arc;

use axum::extract::{RawPathParams, Request, State};
use axum::http::Method;
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use serde::Deserialize as _;
use serde_json::{Map, Value};
use sterna_node_api::TypedAddress;
use sterna_storage_directory::{MailRule, NeedsMailAccess, RuleAction, Setting};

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
    /// As [`Self::Except`], with the fields that need no right according to these settings.
    BySettings(&'static [Setting]),
    /// If mail already goes to the `address` that the request creates, other than through the catch-all.
    IfInUse,
    /// If the request deletes mail or another account's data for good: by its method, or by the `action` in its path.
    ToDelete,
}

impl MailAccess {
    /// Returns the fields that a request may change without the right.
    pub(super) fn free_fields(self) -> Vec<&'static str> {
        let is_free = |setting: &&Setting| setting.needs_mail_access == NeedsMailAccess::Never;
        match self {
            Self::Except(fields) => fields.to_vec(),
            Self::BySettings(settings) => {
                settings.iter().filter(is_free).map(|setting| setting.name).collect()
            }
            _ => Vec::new(),
        }
    }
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
    parameters: RawPathParams,
    mut request: Request,
    next: Next,
) -> Response {
    let is_own = request.extensions().get::<OwnObject>().is_some();
    let body = request.extensions().get::<JsonBody>().cloned().unwrap_or_default();
    let need = match route.needs {
        MailAccess::Free => None,
        MailAccess::ForOthers | MailAccess::Except(_) | MailAccess::BySettings(_) | MailAccess::ToDelete
            if is_own =>
        {
            None
        }
        MailAccess::Always | MailAccess::ForOthers => Some(Need::Route),
        MailAccess::Except(_) | MailAccess::BySettings(_) => {
            let free = route.needs.free_fields();
            let path = request.uri().path().to_owned();
            other_change(&body.0, &free, route.view.read(&path).await.as_ref())
        }
        MailAccess::ToDelete => {
            let cancels = parameters.iter().any(|parameter| parameter == ("action", "cancel"));
            (cancels || request.method() == Method::DELETE).then_some(Need::Route)
        }
        MailAccess::IfInUse => match is_in_use(&route.state, &caller, &body.0["address"]).await {
            Ok(is_in_use) => is_in_use.then(|| Need::Field("address".into())),
            Err(error) => return error.into_response(),
        },
    };
    if let Some(need) = need {
        if !caller.has_mail_access() {
            let refusal = ApiError::forbidden(
                "this may expose, change or destroy other users' mail: your role needs mail_access",
            );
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
    // Junk may then go into quarantine, and its score follows `junk_score`.
    let holds_junk =
        present.and_then(|present| present.get("quarantine_score")).is_some_and(Value::is_number);
    let needs_right = |name: &str, value: &Value| {
        let before = present.map(|present| present.get(name).unwrap_or(&Value::Null));
        let is_free = match name {
            "rules" if changes_guarded_rules(value, before, holds_junk) => false,
            "junk_score" if holds_junk => false,
            "dry_run" => true,
            _ => free.contains(&name),
        };
        !is_free && (SECRETS.contains(&name) || !before.is_some_and(|before| is_same(before, value)))
    };
    let changed = fields.iter().find(|(name, value)| needs_right(name, value));
    changed.map(|(name, _)| Need::Field(name.clone()))
}

/// Returns whether a value repeats the present one. Browsers write `5.0` as `5`, and `null` empties a list.
fn is_same(present: &Value, given: &Value) -> bool {
    match (present, given) {
        (Value::Number(present), Value::Number(given)) if present.is_f64() => {
            present.as_f64() == given.as_f64()
        }
        (Value::Array(items), Value::Null) => items.is_empty(),
        _ => present == given,
    }
}

/// Returns whether a list has a new rule that tests the content, or that puts mail into quarantine. The outcome of the
/// first tells what a message contains, and mail in quarantine expires without a report. Beside a rule that copies or
/// redirects, any change counts: the rules before it decide which mail it reaches.
fn changes_guarded_rules(given: &Value, present: Option<&Value>, holds_junk: bool) -> bool {
    // The handler refuses a list with an invalid rule.
    let parse = |rules: Option<&Value>| -> Vec<MailRule> {
        let rules = rules.and_then(Value::as_array).into_iter().flatten();
        rules.filter_map(|rule| MailRule::deserialize(rule).ok()).collect()
    };
    let given = parse(Some(given));
    let present = parse(present);
    if given.iter().chain(&present).any(|rule| rule.target.is_some()) {
        return given != present;
    }
    given.iter().any(|rule| {
        let may_hold =
            rule.action == RuleAction::Quarantine || (holds_junk && rule.action == RuleAction::Junk);
        (may_hold || rule.tests_content()) && !present.contains(rule)
    })
}

/// Returns whether a new account at this address would get mail that is meant for others. The answer is
/// `false` for an address that the handler refuses.
async fn is_in_use(state: &ApiState, caller: &Caller, address: &Value) -> ApiResult<bool> {
    let Ok(address) = TypedAddress::deserialize(address) else { return Ok(false) };
    Ok(state.administration.is_in_use(caller.actor(), &address).await?)
}
