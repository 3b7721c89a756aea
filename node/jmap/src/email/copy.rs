//! `Email/copy` (RFC 8621 §4.7): copies Emails from one account to another.

use std::sync::Arc;

use serde_json::{Value, json};
use sterna_storage_directory::Account;
use sterna_storage_mail::mailstore::{MessageMetadata, NewMessage};
use sterna_storage_types::Flags;

use super::new_email;
use super::set;
use crate::accounts;
use crate::objects::{CopyArguments, JMAP_OBJECTS_IN_SET, SetResults, check_state};
use crate::protocol::error::{MethodError, MethodResult, SetError};
use crate::protocol::error_type::ErrorType;
use crate::protocol::ids::{self, EmailId};
use crate::protocol::rights::Right;
use crate::request::{Request, Responses, arguments};
use crate::store::folders::Folders;

/// An Email of the source account.
struct Original {
    id: EmailId,
    record: MessageMetadata,
    flags: Flags,
}

pub(crate) async fn copy(request: &mut Request<'_>, given: Value) -> MethodResult<Responses> {
    let given: CopyArguments = arguments(given)?;
    if given.create.len() > JMAP_OBJECTS_IN_SET {
        return Err(MethodError::new(ErrorType::RequestTooLarge));
    }
    let target = request.account.clone();
    let source = accounts::open_source(
        request.context,
        &request.user,
        Right::ReadMail,
        &given.from_account_id,
        target.id,
    )
    .await?;
    let seal = request.seal().await?;
    let old = state(request, given.if_in_state).await?;
    request.account = source.clone();
    state(request, given.if_from_in_state).await?;
    let mut originals = Vec::with_capacity(given.create.len());
    let mut finder = request.finder();
    let mut held = request.budget.hold(0).await?;
    for properties in given.create.values() {
        let id = properties["id"].as_str().and_then(|id| request.resolve(id)?.parse::<EmailId>().ok());
        let email = finder.find(id.as_slice()).await?.pop().flatten();
        let original =
            email.map(|email| Original { id: email.id, flags: email.flags(), record: email.record });
        held.add(original.as_ref().map_or(0, |one| 512 * (1 + one.flags.keywords.len()))).await?;
        originals.push(original);
    }
    drop(finder);
    request.account = target.clone();
    let folders = request.folders().await?;
    let mut results = SetResults::default();
    let mut copied = Vec::new();
    for ((key, properties), original) in given.create.into_iter().zip(originals) {
        let id = original.as_ref().map(|original| original.id.to_string());
        let created = Box::pin(copy_one(request, &folders, original, properties)).await;
        copied.extend(id.filter(|_| created.is_ok()));
        results.create(request, key, created);
    }
    let new = request.recent_mail().await?.email_state(&seal);
    let own = results.into_copy_response(&ids::account(target.id), &given.from_account_id, &old, &new);
    let implicit_set = match given.on_success_destroy_original {
        Some(true) => Some(destroy(request, source, copied, given.destroy_from_if_in_state).await),
        _ => None,
    };
    Ok(Responses { own, implicit_set })
}

/// Returns the state of the Emails of the request's account. Fails if the client expects another.
async fn state(request: &Request<'_>, expected: Option<String>) -> MethodResult<String> {
    let seal = request.seal().await?;
    let state = request.mail().await?.email_state(&seal);
    check_state(expected.as_deref(), &state).map(|()| state)
}

async fn destroy(
    request: &mut Request<'_>,
    source: Arc<Account>,
    ids: Vec<String>,
    state: Option<String>,
) -> Value {
    request.account = source;
    let response = Box::pin(set::set(request, json!({"destroy": ids, "ifInState": state}))).await;
    response.unwrap_or_else(MethodError::into_value)
}

async fn copy_one(
    request: &Request<'_>,
    folders: &Folders,
    original: Option<Original>,
    properties: Value,
) -> Result<Value, SetError> {
    let Value::Object(mut properties) = properties else {
        return Err(SetError::invalid::<&str>([], "not an object"));
    };
    if !properties.remove("id").is_some_and(|id| id.is_string()) {
        return Err(SetError::invalid(["id"], "the id of the original is missing"));
    }
    let Original { record, flags, .. } = original.ok_or_else(SetError::not_found)?;
    let mailboxes = new_email::mailboxes(request, folders, properties.remove("mailboxIds").as_ref())?;
    let flags = new_email::take_keywords(&mut properties)?.unwrap_or(flags);
    let received = new_email::take_received(&mut properties)?.unwrap_or(record.internal_date);
    if !properties.is_empty() {
        return Err(SetError::invalid(properties.keys().cloned(), "a copy cannot change these properties"));
    }
    let store = request.store();
    // Another domain gets a body of its own, which must not be written in vain.
    store.check_quota(request.id(), record.size_octets, request.quota().await?).await?;
    let message = store.message_for(&record, request.account.domain).await?;
    let planned = MessageMetadata { internal_date: received, body: message.body.id(), ..record };
    let id = EmailId::new(&planned, &message.local_header);
    if request.finder().find(&[id]).await?.pop().flatten().is_some() {
        let error = SetError::new(ErrorType::AlreadyExists, "the account has this Email already");
        return Err(error.with("existingId", id.to_string()));
    }
    new_email::add(request, mailboxes, NewMessage { flags, internal_date: received, ..message }).await
}
