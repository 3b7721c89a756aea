//! Decides which callers see the subject in the trace of a message. A subject is part of the mail, so a
//! caller sees it only if the message has come from its scope or has arrived there.

use sterna_gateway_delivery::trace::steps::{ACCOUNT_ID, COPIES_LEFT};
use sterna_node_operations::log_views::scope::CallerScope;
use sterna_node_operations::log_views::trace_scope::detail;
use sterna_storage_auxiliary::trace::Step;
use sterna_storage_types::Result;

use crate::http::caller::Caller;

/// What the decision needs of the steps that the caller may not see. It concerns only the caller's own copy.
pub(in crate::http::api) struct Hidden {
    is_submitted: bool,
    /// Whether the copies in the domain of the caller's account are recalled.
    is_recalled: bool,
    /// Whether they, or only that of the account, were released from quarantine.
    is_released: bool,
}

impl Hidden {
    /// Reads all steps of a message.
    pub(in crate::http::api) fn of(caller: &Caller, steps: &[Step]) -> Self {
        let domain = caller.account().map(|account| account.address.domain().as_str());
        let last = |name: &str| {
            // The caller's copy may be among those that a release has left.
            steps.iter().rposition(|step| {
                step.name == name
                    && detail(step, "recipient") == domain
                    && detail(step, COPIES_LEFT).is_none()
            })
        };
        let account = caller.account().map(|account| account.id.0.to_string());
        let releases_own = |step: &Step| {
            step.name == "released" && account.is_some() && detail(step, ACCOUNT_ID) == account.as_deref()
        };
        Self {
            is_submitted: steps.iter().any(|step| detail(step, "login").is_some()),
            is_recalled: last("recalled") > last("restored"),
            is_released: last("released").is_some() || steps.iter().any(releases_own),
        }
    }
}

/// Returns whether a caller with this scope may see the subject. `shown` are the steps that it may see.
pub(in crate::http::api) async fn has_reached(
    scope: &mut CallerScope<'_>,
    shown: &[Step],
    hidden: &Hidden,
) -> Result<bool> {
    for step in shown {
        // Only the sender's side sees the login.
        if detail(step, "login").is_some() {
            return Ok(true);
        }
        let address = ["recipient", "group", "recipients"].into_iter().find_map(|name| detail(step, name));
        let Some((_, domain)) = address.and_then(|address| address.rsplit_once('@')) else { continue };
        let has_own_copy = match step.name.as_str() {
            "filed" => !hidden.is_recalled,
            "quarantined" => hidden.is_released && !hidden.is_recalled,
            // Only administrators of the domain see the subject after these steps.
            "delivered" | "expanded" => false,
            "refused" if !hidden.is_submitted => false,
            _ => continue,
        };
        if has_own_copy || scope.includes(domain).await? {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Returns whether a user's own script has read the message, which may since have discarded or rejected it.
pub(in crate::http::api) fn has_own_script_run(shown: &[Step], hidden: &Hidden) -> bool {
    let is_own_run = |step: &Step| step.name == "filtered" && detail(step, "domain").is_none();
    !hidden.is_recalled
        && shown.iter().any(is_own_run)
        && !shown.iter().any(|step| step.name == "quarantined")
}
