//! Shows an entry of the audit log, as far as it is in a caller's scope.

use sterna_node_api::{AuditValueView, AuditView};
use sterna_storage_auxiliary::trace::Step;
use sterna_storage_types::{QueueId, Result, boxed};

use super::scope::CallerScope;
use crate::audit_log::PRIVATE_FIELD;

/// Removes the objects outside the caller's scope from an entry. Returns whether the entry is visible.
#[boxed]
pub async fn restrict(scope: &mut CallerScope<'_>, step: &mut Step) -> Result<bool> {
    // The reason for a legal hold is confidential, so even administrators of the domain do not see the entry.
    if step.name.ends_with(" /accounts/{address}/hold") {
        return Ok(false);
    }
    let mut kept = Vec::new();
    for (name, value) in std::mem::take(&mut step.details) {
        if name != "object" || scope.included(&value, step.at).await? {
            kept.push((name, value));
        }
    }
    step.details = kept;
    Ok(step.details.iter().any(|(name, _)| name == "object"))
}

/// Returns an entry in the form that the API and webhooks show. Its private fields need the right to the mail.
pub fn view(id: QueueId, step: Step, shows_private: bool) -> AuditView {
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
            Some((_, field)) if shows_private && name.starts_with(PRIVATE_FIELD) => (field, false),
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
