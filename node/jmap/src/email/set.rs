//! `Email/set` (RFC 8621 §4.6): drafts, keywords, moves between mailboxes, deletion.
//!
//! Each Email changes in one transaction, which it shares with many others: marking a thousand Emails as read
//! takes one commit.

use std::collections::{BTreeSet, HashSet};

use serde_json::{Map, Value, json};
use sterna_gateway_checks::spam::Act;
use sterna_storage_mail::mailstore::{MessageEdit, SNOOZED_MESSAGES, SpecialUse};
use sterna_storage_types::{Error, MailboxId, Timestamp, Uid};

use super::builder::EmailBuilder;
use super::new_email::{NewEmail, editor, mailboxes, set_error, store, take_keywords, take_received};
use super::update::{self, MUTABLE, Target};
use crate::objects::{SetArguments, SetResults};
use crate::protocol::error::{MethodError, MethodResult, SetError};
use crate::protocol::error_type::ErrorType;
use crate::protocol::ids::{self, EmailId};
use crate::protocol::patch::{Patch, check_unchanged};
use crate::request::{Request, arguments};
use crate::store::folders::{Folder, Folders};

/// Maximum attempts to change an Email that other clients move at the same time.
const ATTEMPTS: usize = 5;

pub(crate) async fn set(request: &mut Request<'_>, given: Value) -> MethodResult {
    // An argument of Sterna's own: the destroyed Emails are earlier versions of a draft.
    let is_replaced = given["isReplaced"] == true && request.id() == request.user.id;
    let given: SetArguments = arguments(given)?;
    let seal = request.seal().await?;
    let mail = request.mail().await?;
    let old = mail.email_state(&seal);
    let folders = mail.folders;
    given.check(&old)?;
    let mut results = SetResults::default();
    for (key, email) in given.create.unwrap_or_default() {
        let created = Box::pin(create(request, &folders, email)).await;
        results.create(request, key, created);
    }
    let mut updates = Vec::new();
    for (key, patch) in given.update.unwrap_or_default() {
        match Box::pin(parse_update(request, &key, patch)).await {
            Ok(change) => updates.push(change),
            Err(error) => results.update(key, Err(error)),
        }
    }
    for (id, result) in Box::pin(change_all(request, &folders, updates)).await {
        results.update(id.to_string(), result);
    }
    let mut destroyed = BTreeSet::new();
    for key in given.destroy.unwrap_or_default() {
        match email_id(request, &key) {
            Ok(id) => drop(destroyed.insert(id)),
            Err(error) => results.destroy(key, Err(error)),
        }
    }
    let destructions = destroyed.into_iter().map(|id| Change { id, patches: None, is_replaced }).collect();
    for (id, result) in Box::pin(change_all(request, &folders, destructions)).await {
        results.destroy(id.to_string(), result.map(drop));
    }
    let new = request.recent_mail().await?.email_state(&seal);
    Ok(results.into_value(&ids::account(request.id()), &old, &new))
}

async fn create(request: &Request<'_>, folders: &Folders, email: Value) -> Result<Value, SetError> {
    let Value::Object(mut email) = email else { return Err(SetError::invalid::<&str>([], "not an object")) };
    let mailboxes = mailboxes(request, folders, email.remove("mailboxIds").as_ref())?;
    let flags = take_keywords(&mut email)?.unwrap_or_default();
    let received = take_received(&mut email)?.unwrap_or_else(Timestamp::now);
    let context = request.context;
    let blobs = request.blobs();
    let builder = EmailBuilder::new(blobs, context.message_octets());
    let host = request.account.address.domain().to_string();
    let message = builder.build(email, &host).await?;
    let new = NewEmail { message, stored: None, mailboxes, flags, received };
    store(request, new).await
}

fn email_id(request: &Request<'_>, key: &str) -> Result<EmailId, SetError> {
    request.resolve(key).and_then(|id| id.parse().ok()).ok_or_else(SetError::not_found)
}

/// An update, or a destruction if it has no patches.
struct Change {
    id: EmailId,
    patches: Option<Vec<Patch>>,
    /// See [`MessageEdit::is_replaced`].
    is_replaced: bool,
}

type Outcomes = Vec<(EmailId, Result<Value, SetError>)>;

/// Reads an update. Fails if it would change an immutable property.
async fn parse_update(request: &mut Request<'_>, key: &str, patch: Value) -> Result<Change, SetError> {
    let id = email_id(request, key)?;
    let (mutable, others): (Vec<_>, Vec<_>) =
        Patch::parse_all(patch)?.into_iter().partition(|patch| MUTABLE.contains(&patch.property()));
    if !others.is_empty() {
        let properties: Vec<&str> = others.iter().map(Patch::property).collect();
        let values = others.iter().find(|patch| patch.property() == "bodyValues");
        let given = json!({"ids": [id.to_string()], "properties": properties, "fetchAllBodyValues": values.is_some()});
        let mut email = match super::get::get(request, given).await {
            Ok(mut response) => response["list"].get_mut(0).ok_or_else(SetError::not_found)?.take(),
            Err(error) if error.kind() == ErrorType::InvalidArguments => Map::new().into(),
            Err(error) => return Err(error.into()),
        };
        // The client has those of the values that it has asked for.
        if let Some(known) = values.filter(|patch| patch.keys().is_empty())
            && let Some(Value::Object(all)) = email.get_mut("bodyValues")
        {
            all.retain(|part, _| known.value.get(part).is_some());
        }
        check_unchanged(&others, &email)?;
    }
    Ok(Change { id, patches: Some(mutable), is_replaced: false })
}

/// Applies the changes, and repeats those whose Email another client has moved meanwhile.
async fn change_all(request: &Request<'_>, folders: &Folders, mut changes: Vec<Change>) -> Outcomes {
    let mut outcomes = Vec::with_capacity(changes.len());
    let mut error = SetError::new(ErrorType::ServerUnavailable, "the Email keeps changing");
    for attempt in 0..ATTEMPTS {
        if changes.is_empty() {
            break;
        }
        let known = (attempt == 0).then_some(folders);
        match try_changes(request, known, &changes, &mut outcomes).await {
            Ok(left) => {
                let mut positions = 0..;
                changes.retain(|_| positions.next().is_some_and(|at| left.contains(&at)));
            }
            Err(failure) => {
                error = failure.into();
                break;
            }
        }
    }
    outcomes.extend(changes.iter().map(|change| (change.id, Err(error.clone()))));
    outcomes
}

/// Applies the changes, and returns the positions of those that must be repeated. After an error, nothing has
/// changed.
async fn try_changes(
    request: &Request<'_>,
    folders: Option<&Folders>,
    changes: &[Change],
    outcomes: &mut Outcomes,
) -> MethodResult<HashSet<usize>> {
    let fresh;
    let folders = match folders {
        Some(folders) => folders,
        None => {
            fresh = request.folders().await?;
            &fresh
        }
    };
    let ids: Vec<EmailId> = changes.iter().map(|change| change.id).collect();
    let emails = request.finder().find(&ids).await?;
    let mut held = request.budget.hold(0).await?;
    let mut left = HashSet::new();
    let mut seen = HashSet::new();
    let mut settled = Vec::new();
    let mut planned = Vec::new();
    let mut edits = Vec::new();
    let mut markings = Vec::new();
    for (at, (change, email)) in changes.iter().zip(emails).enumerate() {
        request.budget.pause().await;
        // An Email can be named by its id and by a creation id.
        if !seen.insert(change.id) {
            left.insert(at);
            continue;
        }
        let plan = email.as_ref().ok_or_else(SetError::not_found).and_then(|email| {
            let target = match &change.patches {
                Some(patches) => Target::patched(request, folders, email, patches)?,
                None => Target::nowhere(email),
            };
            let edit = MessageEdit { is_replaced: change.is_replaced, ..target.edit(folders, email)? };
            Ok((target.max_octets(email), target.side_effects(&edit), target.marking(email), edit))
        });
        match plan {
            Ok((octets, side_effects, marking, edit)) if !update::is_empty(&edit) => {
                held.add(octets).await?;
                planned.push((at, side_effects));
                edits.push(edit);
                markings.push(marking);
            }
            other => settled.push((change.id, other.map(|_| Value::Null))),
        }
    }
    let results = commit(request, folders, &edits, &markings).await?;
    outcomes.append(&mut settled);
    for ((at, side_effects), result) in planned.into_iter().zip(results) {
        match result {
            Err(Error::Changed(_) | Error::NotFound(_)) => drop(left.insert(at)),
            result => outcomes.push((changes[at].id, result.map(|_| side_effects).map_err(set_error))),
        }
    }
    Ok(left)
}

/// Stores the edits, and lets the spam filters learn from the moves and from the keywords in `markings`.
async fn commit(
    request: &Request<'_>,
    folders: &Folders,
    edits: &[MessageEdit],
    markings: &[Option<Act>],
) -> MethodResult<Vec<Result<Vec<Uid>, Error>>> {
    if edits.is_empty() {
        return Ok(Vec::new());
    }
    let touched: BTreeSet<MailboxId> = edits.iter().flat_map(MessageEdit::mailboxes).collect();
    let touched: Vec<_> = touched.into_iter().filter_map(|id| folders.of(id)).collect();
    check_snoozed(request, &touched, edits).await?;
    let editor = editor(request, &touched).await?;
    let results = request.store().edit_messages(editor, edits).await;
    if let Some(trainer) = &request.context.services.trainer {
        let mut all = Vec::new();
        for ((edit, marking), result) in edits.iter().zip(markings).zip(&results) {
            if let Ok(uids) = result {
                all.extend(update::actions(edit, uids, *marking));
            }
        }
        trainer.note(request.id(), request.user.id, all.into_iter());
    }
    Ok(results)
}

/// Fails with `overQuota` if the edits would leave too many messages in a folder for snoozed mail.
async fn check_snoozed(
    request: &Request<'_>,
    touched: &[&Folder],
    edits: &[MessageEdit],
) -> MethodResult<()> {
    for folder in touched {
        let id = folder.mailbox.id;
        if folder.mailbox.special_use != Some(SpecialUse::Snoozed) {
            continue;
        }
        let added = edits.iter().flat_map(|edit| &edit.new).filter(|copy| copy.mailbox == id).count();
        // If the folder cannot be read, the edits report why.
        if added > 0
            && let Ok(counters) = request.store().status(request.id(), id).await
            && counters.messages as usize + added > SNOOZED_MESSAGES
        {
            let why = format!("at most {SNOOZED_MESSAGES} messages can be snoozed");
            return Err(MethodError::described(ErrorType::OverQuota, why));
        }
    }
    Ok(())
}
