//! `EmailSubmission/set` (RFC 8621 §7.5). Messages are sent with the same rights and limits as in SMTP submission on
//! port 587. A message with HOLDFOR or HOLDUNTIL can be cancelled until the queue releases it.
//!
//! `ifInState` is checked again in the transaction that queues the message. So a client that has got no response can
//! repeat its call, and at most one of the two sends the message.

use std::collections::HashMap;

use serde::Deserialize;
use serde_json::{Map, Value};
use sterna_gateway_delivery::deliver::storage_reply::SUBMISSIONS_CHANGED;
use sterna_gateway_delivery::inbound::sender_check::BAD_FROM;
use sterna_gateway_delivery::inbound::submission::{OutgoingMessage, SendError};
use sterna_gateway_message::{ImapEnvelope, header};
use sterna_gateway_smtp::codec::Reply;
use sterna_node_mailbox::line_ends;
use sterna_storage_mail::submissions::{LogPosition, NewSubmission, UndoStatus};
use sterna_storage_types::{QueueId, SystemFlag, Timestamp};

use super::identity;
use super::submission_envelope::{
    Envelope, EnvelopeAddress, generated, invalid_recipients, mail_from, rcpt_to,
};
use super::submission_get::{self, id_text, parse_id};
use crate::email;
use crate::objects::{JMAP_OBJECTS_IN_SET, SetArguments, SetResults, object_of};
use crate::protocol::dates;
use crate::protocol::error::{MethodError, MethodResult, SetError};
use crate::protocol::error_type::ErrorType;
use crate::protocol::ids::{self, EmailId};
use crate::protocol::request_budget::JMAP_WAIT;
use crate::request::{Request, Responses, arguments};
use crate::store::emails::Email;

/// Maximum size of an envelope as JSON, in octets.
///
/// Past the limit: `invalidProperties` for the envelope.
const SUBMISSION_ENVELOPE_OCTETS: usize = 1 << 20;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Arguments {
    #[serde(flatten)]
    set: SetArguments,
    on_success_update_email: Option<Map<String, Value>>,
    on_success_destroy_email: Option<Vec<String>>,
}

/// Runs `EmailSubmission/set`. Returns its response, and the response of the implicit `Email/set`, if any.
pub(crate) async fn set(request: &mut Request<'_>, given: Value) -> MethodResult<Responses> {
    let given: Arguments = arguments(given)?;
    let old = submission_get::state(request.store(), request.id()).await?;
    given.set.check(&old)?;
    let update = given.on_success_update_email.unwrap_or_default();
    let destroy = given.on_success_destroy_email.unwrap_or_default();
    if update.len() + destroy.len() > JMAP_OBJECTS_IN_SET {
        return Err(MethodError::new(ErrorType::RequestTooLarge));
    }
    let (results, emails) = Box::pin(apply(request, given.set)).await?;
    // Messages may have left by now, so the client must get the results even without the new state.
    let new = submission_get::state(request.store(), request.id()).await.unwrap_or_else(|_| old.clone());
    let email = |key: &str| emails.get(request.resolve(key)?).cloned();
    let update: Map<String, Value> =
        update.into_iter().filter_map(|(key, patch)| Some((email(&key)?, patch))).collect();
    let destroy: Vec<String> = destroy.iter().filter_map(|key| email(key)).collect();
    let mut implicit = None;
    if !update.is_empty() || !destroy.is_empty() {
        let arguments = object_of([("update", update.into()), ("destroy", destroy.into())]);
        // An error here gets a response of its own, so that the client does not send the messages again.
        implicit =
            Some(Box::pin(email::set::set(request, arguments)).await.unwrap_or_else(MethodError::into_value));
    }
    let own = results.into_value(&ids::account(request.id()), &old, &new);
    Ok(Responses { own, implicit_set: implicit })
}

/// Creates, updates and destroys submissions. Returns the results, and the Email of each submission for which that has
/// succeeded. Fails, without a change, if another request has ended the expected state first.
async fn apply(
    request: &mut Request<'_>,
    set: SetArguments,
) -> MethodResult<(SetResults, HashMap<String, String>)> {
    let mut if_position = set.if_in_state.as_deref().and_then(submission_get::parse_state);
    let mut results = SetResults::default();
    let mut emails = HashMap::new();
    for (key, object) in set.create.unwrap_or_default() {
        match Box::pin(create(request, object, if_position)).await {
            Ok(Sent { id, email, created }) => {
                if_position = None;
                request.created.insert(key.clone(), id_text(id));
                emails.insert(id_text(id), email);
                results.created.insert(key, created);
            }
            Err(error) if error == state_mismatch() => {
                return Err(MethodError::new(ErrorType::StateMismatch));
            }
            Err(error) => drop(results.not_created.insert(key, error.into_value())),
        }
    }
    for (id, patch) in set.update.unwrap_or_default() {
        let id = request.resolve(&id).unwrap_or(&id).to_owned();
        let updated = Box::pin(update(request, &id, patch)).await;
        emails.extend(updated.iter().map(|email| (id.clone(), email.clone())));
        results.update(id, updated.map(|_| Value::Null));
    }
    for id in set.destroy.unwrap_or_default() {
        let id = request.resolve(&id).unwrap_or(&id).to_owned();
        if !results.destroyed.contains(&id) {
            let destroyed = destroy(request, &id).await;
            emails.extend(destroyed.iter().map(|email| (id.clone(), email.clone())));
            results.destroy(id, destroyed.map(drop));
        }
    }
    Ok((results, emails))
}

fn state_mismatch() -> SetError {
    SetError::new(ErrorType::StateMismatch, "the submissions have changed")
}

/// Cancels a submission, which is the only possible change. Returns the id of its Email.
async fn update(request: &Request<'_>, id: &str, patch: Value) -> Result<String, SetError> {
    let id = parse_id(id).ok_or_else(SetError::not_found)?;
    let current = submission_get::object(request, id).await?.ok_or_else(SetError::not_found)?;
    let Value::Object(mut patch) = patch else {
        return Err(SetError::new(ErrorType::InvalidPatch, "not an object"));
    };
    patch.retain(|path, value| current.pointer(&format!("/{path}")) != Some(value));
    let wanted = patch.get("undoStatus").is_some_and(|status| status == "canceled");
    let invalid: Vec<&str> =
        patch.keys().map(String::as_str).filter(|name| !wanted || *name != "undoStatus").collect();
    if !invalid.is_empty() {
        return Err(SetError::invalid(invalid, "only undoStatus can be changed, and only to canceled"));
    }
    if wanted && !request.context.services.submission.load().cancel(request.id(), id).await? {
        // Another request may have cancelled it since it was read.
        let record = request.store().submissions().records(request.id(), &[id]).await?.pop().flatten();
        if record.is_none_or(|record| record.undo != UndoStatus::Canceled) {
            return Err(SetError::new(ErrorType::CannotUnsend, "the delivery has begun"));
        }
    }
    Ok(current["emailId"].as_str().unwrap_or_default().to_owned())
}

/// Deletes the record of a submission. Returns the id of its Email.
async fn destroy(request: &Request<'_>, id: &str) -> Result<String, SetError> {
    let id = parse_id(id).ok_or_else(SetError::not_found)?;
    Ok(request.store().submissions().destroy(request.id(), id).await?.email)
}

/// A submission that was created.
struct Sent {
    id: QueueId,
    email: String,
    /// The properties that the client has not given.
    created: Value,
}

/// What a client wants to send.
struct Wanted {
    identity_id: String,
    identity_address: String,
    email_id: EmailId,
    email: Email,
    envelope: Option<Envelope>,
}

impl Wanted {
    /// Reads the object to create. The error names all its invalid properties.
    async fn read(request: &Request<'_>, object: Value) -> Result<Self, SetError> {
        let Value::Object(mut object) = object else {
            return Err(SetError::invalid::<&str>([], "not an object"));
        };
        // Client libraries send null for the properties that they leave to the server, or the status they expect.
        object.retain(|name, value| !value.is_null() && (name != "undoStatus" || *value == "canceled"));
        let identity = match object.remove("identityId") {
            Some(Value::String(id)) => identity::find(request, &id).await?,
            _ => None,
        };
        let email_id = object.remove("emailId");
        let email_id: Option<EmailId> = email_id.and_then(|id| request.resolve(id.as_str()?)?.parse().ok());
        let email = request.finder().find(email_id.as_slice()).await?.pop().flatten();
        let envelope = object.remove("envelope").map(serde_json::from_value::<Envelope>).transpose();
        let mut invalid: Vec<&str> = object.keys().map(String::as_str).collect();
        invalid.extend(identity.is_none().then_some("identityId"));
        invalid.extend(email.is_none().then_some("emailId"));
        invalid.extend(envelope.is_err().then_some("envelope"));
        match (identity, email_id.zip(email), envelope) {
            (Some((identity_id, identity_address)), Some((email_id, email)), Ok(envelope))
                if invalid.is_empty() =>
            {
                Ok(Self { identity_id, identity_address, email_id, email, envelope })
            }
            _ => Err(SetError::invalid(invalid, "the property is not valid, or names no object")),
        }
    }
}

async fn create(
    request: &Request<'_>,
    object: Value,
    if_position: Option<LogPosition>,
) -> Result<Sent, SetError> {
    let Wanted { identity_id, identity_address, email_id, email, envelope } =
        Wanted::read(request, object).await?;
    let context = request.context;
    // The local header is not sent.
    let sent_octets = email.record.size_octets.saturating_sub(email.record.local_header_octets.into());
    if sent_octets > context.message_octets() {
        let error = SetError::new(ErrorType::TooLarge, "the message is too large to be sent");
        return Err(error.with("maxSize", context.message_octets()));
    }
    let octets = usize::try_from(email.record.size_octets).unwrap_or(usize::MAX);
    // An extra eighth is reserved, because a CR may have to be added before each bare LF.
    let memory = context.services.budget.reserve(octets + octets / 8, JMAP_WAIT).await;
    let memory = memory.map_err(MethodError::from)?;
    let stored = request.budget.hold(octets).await?;
    let mut message = read(request, &email).await?;
    drop(stored);
    let section = &message[..header::length(&message)];
    let is_generated = envelope.is_none();
    let envelope =
        envelope.unwrap_or_else(|| generated(&ImapEnvelope::from_header(section), &identity_address));
    if envelope.rcpt_to.len() > context.config.load().recipients {
        let error = SetError::new(ErrorType::TooManyRecipients, "the message has too many recipients");
        return Err(error.with("maxRecipients", context.config.load().recipients));
    }
    let stored = serde_json::to_vec(&envelope).ok().filter(|text| text.len() <= SUBMISSION_ENVELOPE_OCTETS);
    let stored = stored.ok_or_else(|| SetError::invalid(["envelope"], "the envelope is too large"))?;
    let (sender, parameters) = mail_from(&envelope.mail_from)?;
    let recipients = rcpt_to(&envelope.rcpt_to)?;
    if parameters.hold.is_some() && email.flags().contains(SystemFlag::Draft) {
        remove_date(&mut message);
    }
    if !request.store().end_draft(&email.record).await? {
        return Err(SetError::invalid(["emailId"], "the Email was moved or destroyed meanwhile"));
    }
    let thread = email.thread.to_string();
    let submission = NewSubmission {
        identity: identity_id,
        email: email_id.to_string(),
        thread: thread.clone(),
        envelope: stored.into(),
        send_at: Timestamp::now(),
        undo: UndoStatus::Final,
        if_position,
    };
    let outgoing = OutgoingMessage { sender, parameters, recipients, message, memory, submission };
    let service = context.services.submission.load();
    let config = context.config.load();
    let sent = service.send(&config.host_name, request.peer, request.account.clone(), outgoing);
    let id = Box::pin(sent).await.map_err(|error| refusal(error, &envelope.rcpt_to, is_generated))?;
    // The message is accepted, so the call succeeds even if its submission cannot be read.
    let mut created = submission_get::object(request, id).await.ok().flatten().unwrap_or_else(|| {
        let send_at = dates::utc(Timestamp::now());
        object_of([("id", id_text(id).into()), ("threadId", thread.into()), ("sendAt", send_at.into())])
    });
    if let Some(created) = created.as_object_mut() {
        created.retain(|name, _| !["identityId", "emailId"].contains(&name.as_str()));
        created.retain(|name, _| is_generated || name != "envelope");
    }
    Ok(Sent { id, email: email_id.to_string(), created })
}

/// Reads the message as it is to be sent: without the fields that were prepended when it arrived.
async fn read(request: &Request<'_>, email: &Email) -> Result<Vec<u8>, SetError> {
    let reader = request.store().read(&email.record).await?;
    let added = u64::from(email.record.local_header_octets);
    let message = reader.read_all(added..reader.len()).await?;
    Ok(line_ends::repaired(&message))
}

/// Removes the date on which a draft was saved. The submission service then adds the time of release, by which the
/// recipients' programs sort.
fn remove_date(message: &mut Vec<u8>) {
    let date = header::fields(&message[..header::length(message)]).find(|field| field.is("Date"));
    if let Some(range) = date.map(|field| field.offset..field.offset + field.raw.len()) {
        message.drain(range);
    }
}

/// Converts the SMTP replies of the submission service into a `SetError`. `is_generated` says whether the envelope
/// derives from the header.
fn refusal(error: SendError, recipients: &[EnvelopeAddress], is_generated: bool) -> SetError {
    let text = |reply: &Reply| format!("{} {}", reply.code(), reply.text());
    let is_sender = matches!(error, SendError::Sender(_));
    match error {
        SendError::Message(reply) if reply == SUBMISSIONS_CHANGED => state_mismatch(),
        SendError::Author(reply) => SetError::new(ErrorType::ForbiddenFrom, text(&reply)),
        SendError::Recipients(refused) => match refused.iter().find(|(_, reply)| reply.code() < 500) {
            Some((_, reply)) => SetError::new(ErrorType::ServerUnavailable, text(reply)),
            None => {
                let why = refused.first().map(|(_, reply)| text(reply)).unwrap_or_default();
                let email = |(at, _): &(usize, Reply)| recipients.get(*at).map(|one| one.email.clone());
                invalid_recipients(refused.iter().filter_map(email).collect(), &why)
            }
        },
        SendError::Sender(reply) | SendError::Message(reply) => {
            let kind = match (reply.code(), reply.enhanced().map(|code| (code.1, code.2))) {
                (450, Some((7, 1))) => ErrorType::RateLimit,
                (400..500, _) => ErrorType::ServerUnavailable,
                (_, Some((7, 16))) => ErrorType::OverQuota,
                _ if is_sender && is_generated => ErrorType::ForbiddenFrom,
                _ if is_sender => ErrorType::ForbiddenMailFrom,
                (_, Some((6, _))) => {
                    let property = if reply == BAD_FROM { "from" } else { "headers" };
                    return SetError::new(ErrorType::InvalidEmail, text(&reply))
                        .with("properties", vec![property]);
                }
                _ => ErrorType::ForbiddenToSend,
            };
            SetError::new(kind, text(&reply))
        }
    }
}
