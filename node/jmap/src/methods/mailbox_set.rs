//! `Mailbox/set` (RFC 8621 §2.5). Only the final state of a call must be valid (RFC 8620 §5.3), so an
//! operation that another mailbox blocks is tried again after the other operations.

use std::collections::HashSet;

use serde::Deserialize;
use serde_json::{Value, json};
use sterna_storage_mail::mailstore::{MAILBOX_NAME_LEVELS, Rights};

use super::mailbox_get::{self, COUNTS};
use super::mailbox_patch::{Plan, SETTABLE};
use crate::objects::{SetArguments, SetResults};
use crate::protocol::error::{MethodError, MethodResult, SetError};
use crate::protocol::error_type::ErrorType;
use crate::protocol::ids;
use crate::protocol::patch::{Patch, check_unchanged};
use crate::request::{Request, arguments};
use crate::store::folders::{Folder, Folders};

/// Maximum mailboxes that exchange their names or roles in one call. They change in one transaction.
const EXCHANGING_MAILBOXES: usize = 16;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Arguments {
    #[serde(default)]
    on_destroy_remove_emails: bool,
    #[serde(flatten)]
    set: SetArguments,
}

enum Operation {
    Create(Vec<Patch>),
    Update(Vec<Patch>),
    Destroy { removes_emails: bool },
}

/// Why an operation was not done.
enum Failure {
    /// Another operation of the call may remove the cause.
    Blocked(SetError),
    Refused(SetError),
}

impl<E: Into<SetError>> From<E> for Failure {
    fn from(error: E) -> Self {
        Self::Refused(error.into())
    }
}

/// An operation that waits, with its creation id or mailbox id, and what blocks it.
struct Waiting {
    key: String,
    operation: Operation,
    error: SetError,
}

pub(crate) async fn set(request: &mut Request<'_>, given: Value) -> MethodResult {
    let Arguments { on_destroy_remove_emails, set } = arguments(given)?;
    let mut folders = request.folders().await?;
    let seal = request.seal().await?;
    let old = request.recent_mail().await?.mailbox_state(&seal).encode();
    set.check(&old)?;
    let mut results = SetResults::default();
    let mut waiting = operations(request, set, on_destroy_remove_emails, &mut results).await;
    // A tree of the greatest depth takes one round for each level.
    for _ in 0..=MAILBOX_NAME_LEVELS {
        let count = waiting.len();
        for one in std::mem::take(&mut waiting) {
            request.budget.pause().await;
            let result = match Box::pin(run(request, &folders, &one, &waiting)).await {
                Err(Failure::Blocked(error)) => {
                    waiting.push(Waiting { error, ..one });
                    continue;
                }
                Err(Failure::Refused(error)) => Err(error),
                Ok(value) => {
                    folders = request.folders().await.map_err(after_change)?;
                    Ok(completed(request, &folders, &one.operation, value).await.map_err(after_change)?)
                }
            };
            report(request, &mut results, one, result);
        }
        if waiting.len() == count {
            if !Box::pin(exchange(request, &folders, &mut waiting, &mut results)).await {
                break;
            }
            folders = request.folders().await.map_err(after_change)?;
        }
    }
    for one in waiting {
        let error = one.error.clone();
        report(request, &mut results, one, Err(error));
    }
    let new = request.recent_mail().await?.mailbox_state(&seal).encode();
    Ok(results.into_value(&ids::account(request.id()), &old, &new))
}

/// Any other error would tell the client that nothing has changed (RFC 8620 §3.6.2).
fn after_change(_: MethodError) -> MethodError {
    MethodError::described(ErrorType::ServerPartialFail, "cannot read the mailboxes after a change")
}

/// Adds to the result of a creation the properties that the client has left out.
async fn completed(
    request: &Request<'_>,
    folders: &Folders,
    operation: &Operation,
    mut result: Value,
) -> MethodResult {
    if let Operation::Create(patches) = operation
        && let Some(folder) = result["id"].as_str().and_then(|id| folders.find(id))
    {
        for (name, value) in mailbox_get::describe_new(request, folder).await? {
            if patches.iter().all(|patch| patch.property() != name) {
                result[name] = value;
            }
        }
    }
    Ok(result)
}

/// Returns the operations of a call, and reports those whose form is invalid.
async fn operations(
    request: &mut Request<'_>,
    set: SetArguments,
    removes_emails: bool,
    results: &mut SetResults,
) -> Vec<Waiting> {
    let mut operations = Vec::new();
    for (key, object) in set.create.unwrap_or_default() {
        // A reference to this creation id must wait for the new mailbox, not find an earlier object.
        request.created.remove(&key);
        match creation(object) {
            Ok(patches) => operations.push((key, Operation::Create(patches))),
            Err(error) => results.create(request, key, Err(error)),
        }
    }
    for (key, patch) in set.update.unwrap_or_default() {
        match Box::pin(settable_patches(request, &key, patch)).await {
            Ok(patches) => operations.push((key, Operation::Update(patches))),
            Err(error) => results.update(key, Err(error)),
        }
    }
    let mut destroy = set.destroy.unwrap_or_default();
    let mut seen = HashSet::new();
    destroy.retain(|key| seen.insert(key.clone()));
    operations.extend(destroy.into_iter().map(|key| (key, Operation::Destroy { removes_emails })));
    operations
        .into_iter()
        .map(|(key, operation)| Waiting { key, operation, error: SetError::not_found() })
        .collect()
}

fn creation(object: Value) -> Result<Vec<Patch>, SetError> {
    let properties = object.as_object().ok_or_else(|| SetError::invalid::<&str>([], "not an object"))?;
    let unknown: Vec<_> =
        properties.keys().filter(|name| !SETTABLE.contains(&name.as_str())).cloned().collect();
    match unknown.is_empty() {
        true => Patch::parse_all(object),
        false => Err(SetError::invalid(unknown, "these properties cannot be set")),
    }
}

/// Returns the patches of settable properties. Fails if another patch differs from the mailbox.
async fn settable_patches(request: &mut Request<'_>, id: &str, patch: Value) -> Result<Vec<Patch>, SetError> {
    let (settable, others): (Vec<_>, Vec<_>) =
        Patch::parse_all(patch)?.into_iter().partition(|patch| SETTABLE.contains(&patch.property()));
    if !others.is_empty() {
        let mut properties = vec!["myRights"];
        properties
            .extend(COUNTS.into_iter().filter(|name| others.iter().any(|patch| patch.property() == *name)));
        let current = mailbox_get::get(request, json!({"ids": [id], "properties": properties})).await?;
        check_unchanged(&others, current["list"].get(0).ok_or_else(SetError::not_found)?)?;
    }
    Ok(settable)
}

fn report(
    request: &mut Request<'_>,
    results: &mut SetResults,
    one: Waiting,
    result: Result<Value, SetError>,
) {
    let id = request.resolve(&one.key).unwrap_or(&one.key).to_owned();
    match one.operation {
        Operation::Create(_) => results.create(request, one.key, result),
        Operation::Update(_) => results.update(id, result),
        Operation::Destroy { .. } => results.destroy(id, result.map(drop)),
    }
}

/// Runs an operation. `blocked` are the earlier operations that still wait.
async fn run(
    request: &Request<'_>,
    folders: &Folders,
    one: &Waiting,
    blocked: &[Waiting],
) -> Result<Value, Failure> {
    let existing = |request: &Request<'_>| {
        let id = request.resolve(&one.key).ok_or_else(|| Failure::Blocked(SetError::not_found()))?;
        folders.find(id).ok_or_else(|| Failure::Refused(SetError::not_found()))
    };
    match &one.operation {
        Operation::Create(patches) => create(request, folders, patches).await,
        Operation::Update(patches) => {
            let folder = existing(request)?;
            let plan = unblocked_plan(request, folders, Some(folder), patches).await?;
            let changes = [(folder.mailbox.id, plan.change)];
            request.store().change_mailboxes(request.user.id, request.id(), &changes).await?;
            Ok(if plan.corrected.is_empty() { Value::Null } else { plan.corrected.into() })
        }
        Operation::Destroy { removes_emails } => {
            let folder = existing(request)?;
            // A mailbox that waits to be created below this one keeps it from being destroyed.
            let is_parent = |patch: &Patch| patch.property() == "parentId" && patch.value == *one.key;
            let gets_child = blocked.iter().any(|other| match &other.operation {
                Operation::Create(patches) | Operation::Update(patches) => patches.iter().any(is_parent),
                Operation::Destroy { .. } => false,
            });
            if gets_child || folders.list.iter().any(|other| other.parent.as_ref() == Some(&folder.id)) {
                check_may_destroy(folder)?;
                let why = "delete the mailboxes below it first";
                return Err(Failure::Blocked(SetError::new(ErrorType::MailboxHasChild, why)));
            }
            Ok(destroy(request, folder, *removes_emails).await.map(|()| Value::Null)?)
        }
    }
}

async fn unblocked_plan(
    request: &Request<'_>,
    folders: &Folders,
    folder: Option<&Folder>,
    patches: &[Patch],
) -> Result<Plan, Failure> {
    let mut plan = Plan::new(request, folders, folder, patches).await?;
    match plan.conflict.take() {
        Some(error) => Err(Failure::Blocked(error)),
        None => Ok(plan),
    }
}

async fn create(request: &Request<'_>, folders: &Folders, patches: &[Patch]) -> Result<Value, Failure> {
    let plan = unblocked_plan(request, folders, None, patches).await?;
    let mailbox = request.store().create_mailbox_with(request.user.id, request.id(), &plan.change).await?;
    let id = sterna_gateway_message::mailbox_id(request.id(), mailbox.uid_validity);
    let mut created = plan.corrected;
    created.insert("id".to_owned(), id.into());
    Ok(created.into())
}

fn check_may_destroy(folder: &Folder) -> Result<(), SetError> {
    let forbidden = |why: &str| Err(SetError::new(ErrorType::Forbidden, why));
    match folder.rights.contains(Rights::DELETE_MAILBOX) {
        _ if folder.mailbox.name.is_inbox() => forbidden("the inbox cannot be deleted"),
        false => forbidden("you may not delete this mailbox"),
        true => Ok(()),
    }
}

async fn destroy(request: &Request<'_>, folder: &Folder, removes_emails: bool) -> Result<(), SetError> {
    check_may_destroy(folder)?;
    match request.store().delete_listed_mailbox(request.id(), &folder.mailbox, !removes_emails).await? {
        true => Ok(()),
        false if removes_emails => Err(SetError::not_found()),
        false => Err(SetError::new(ErrorType::MailboxHasEmail, "the mailbox is not empty")),
    }
}

/// Applies the waiting updates that block only each other in one transaction. Returns whether it has.
async fn exchange(
    request: &mut Request<'_>,
    folders: &Folders,
    waiting: &mut Vec<Waiting>,
    results: &mut SetResults,
) -> bool {
    let mut plans = Vec::new();
    for (at, one) in waiting.iter().enumerate() {
        if let Operation::Update(patches) = &one.operation
            && let Some(folder) = request.resolve(&one.key).and_then(|id| folders.find(id))
            && let Ok(plan) = Plan::new(request, folders, Some(folder), patches).await
            && !plan.rivals.is_empty()
            && plans.len() < EXCHANGING_MAILBOXES
        {
            plans.push((at, folder.mailbox.id, plan));
        }
    }
    for _ in 0..plans.len() {
        let changing: Vec<_> = plans.iter().map(|(_, id, _)| *id).collect();
        plans.retain(|(_, _, plan)| plan.rivals.iter().all(|rival| changing.contains(rival)));
    }
    let changes: Vec<_> = plans.iter().map(|(_, id, plan)| (*id, plan.change.clone())).collect();
    if plans.len() < 2
        || request.store().change_mailboxes(request.user.id, request.id(), &changes).await.is_err()
    {
        return false;
    }
    for (at, _, plan) in plans.into_iter().rev() {
        let changed = if plan.corrected.is_empty() { Value::Null } else { plan.corrected.into() };
        report(request, results, waiting.remove(at), Ok(changed));
    }
    true
}
