//! `EmailSubmission/set` and the other `EmailSubmission` methods (RFC 8621 §7). Messages are sent with the
//! same rights and limits as in SMTP submission on port 587. A submission cannot be cancelled (`undoStatus`
//! is always `final`), and no object is stored for it. Delivery reports arrive by mail.

use std::collections::{HashMap, HashSet};

use serde::Deserialize;
use serde_json::{Map, Value, json};
use sterna_gateway_delivery::inbound::submission::{OutgoingMessage, SendError};
use sterna_gateway_message::address::HeaderAddress;
use sterna_gateway_message::{ImapEnvelope, header};
use sterna_gateway_smtp::codec::parameter::{self, BodyKind, MailParameters, RcptParameters};
use sterna_gateway_smtp::codec::{ForwardPath, Reply, SmtpAddress};
use sterna_gateway_smtp::session::RcptCommand;
use sterna_node_mailbox::line_ends;
use sterna_storage_types::Timestamp;

use super::identity;
use crate::email;
use crate::email::get::thread_of;
use crate::mime::header_forms;
use crate::objects::{
    ChangesArguments, GetArguments, JMAP_OBJECTS_IN_GET, JMAP_OBJECTS_IN_SET, SetArguments, SetResults,
    Window, object_of,
};
use crate::protocol::dates;
use crate::protocol::error::{MethodError, MethodResult, SetError};
use crate::protocol::error_type::ErrorType;
use crate::protocol::ids::{self, EmailId};
use crate::protocol::query_changes::QueryChanges;
use crate::protocol::request_budget::JMAP_WAIT;
use crate::request::{Request, Responses, arguments};
use crate::store::emails::Email;
use crate::store::state;

/// EmailSubmission objects are never stored, so their state never changes.
const STATE: &str = "0";

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Arguments {
    #[serde(flatten)]
    set: SetArguments,
    on_success_update_email: Option<Map<String, Value>>,
    on_success_destroy_email: Option<Vec<String>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct EmailSubmission {
    identity_id: Option<String>,
    email_id: String,
    envelope: Option<Envelope>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Envelope {
    mail_from: EnvelopeAddress,
    rcpt_to: Vec<EnvelopeAddress>,
}

#[derive(Deserialize)]
struct EnvelopeAddress {
    email: String,
    parameters: Option<Map<String, Value>>,
}

/// Runs `EmailSubmission/set`. Returns its response, and the response of the implicit `Email/set`, if any.
pub(crate) async fn set(request: &mut Request<'_>, given: Value) -> MethodResult<Responses> {
    let given: Arguments = arguments(given)?;
    given.set.check(STATE)?;
    if given.on_success_destroy_email.as_ref().is_some_and(|keys| keys.len() > JMAP_OBJECTS_IN_SET) {
        return Err(MethodError::new(ErrorType::RequestTooLarge));
    }
    let mut results = SetResults::default();
    // The Email of each successful submission, by creation id.
    let mut sent: HashMap<String, String> = HashMap::new();
    for (key, submission) in given.set.create.unwrap_or_default() {
        match Box::pin(send(request, submission)).await {
            Ok((created, email)) => {
                let id = created["id"].as_str().unwrap_or_default().to_owned();
                request.created.insert(key.clone(), id);
                sent.insert(key.clone(), email.to_string());
                results.created.insert(key, created);
            }
            Err(error) => drop(results.not_created.insert(key, error.into_value())),
        }
    }
    for (id, _) in given.set.update.unwrap_or_default() {
        results.update(id, Err(SetError::not_found()));
    }
    for id in given.set.destroy.unwrap_or_default() {
        results.destroy(id, Err(SetError::not_found()));
    }
    let email = |key: &str| key.strip_prefix('#').and_then(|key| sent.get(key)).cloned();
    let update = given.on_success_update_email.unwrap_or_default().into_iter();
    let update: Map<String, Value> = update.filter_map(|(key, patch)| Some((email(&key)?, patch))).collect();
    let destroy = given.on_success_destroy_email.unwrap_or_default();
    let destroy: Vec<String> = destroy.iter().filter_map(|key| email(key)).collect();
    let implicit = match update.is_empty() && destroy.is_empty() {
        true => None,
        false => Some(
            Box::pin(email::set::set(
                request,
                object_of([("update", update.into()), ("destroy", destroy.into())]),
            ))
            .await?,
        ),
    };
    let own = results.into_value(&ids::account(request.id()), STATE, STATE);
    Ok(Responses { own, email_set: implicit })
}

async fn send(request: &Request<'_>, submission: Value) -> Result<(Value, EmailId), SetError> {
    let EmailSubmission { identity_id, email_id, envelope } = serde_json::from_value(submission)
        .map_err(|error| SetError::invalid::<&str>([], error.to_string()))?;
    let identity = identity::find(request, identity_id.as_deref()).await?;
    let missing = || SetError::invalid(["emailId"], "there is no such Email");
    let id: EmailId = request.resolve(&email_id).and_then(|id| id.parse().ok()).ok_or_else(missing)?;
    let email = request.finder().find(&[id]).await?.pop().flatten().ok_or_else(missing)?;
    let context = request.context;
    if email.record.size_octets > context.message_octets() {
        let error = SetError::new(ErrorType::TooLarge, "the message is too large to be sent");
        return Err(error.with("maxSize", context.message_octets()));
    }
    let octets = usize::try_from(email.record.size_octets).unwrap_or(usize::MAX);
    // An extra eighth is reserved, because a CR may have to be added before each bare LF.
    let memory = context.services.budget.reserve(octets + octets / 8, JMAP_WAIT).await;
    let memory = memory.map_err(MethodError::from)?;
    let stored = request.budget.hold(octets).await?;
    let message = read(request, &email).await?;
    drop(stored);
    let section = &message[..header::length(&message)];
    let envelope = match envelope {
        Some(envelope) => envelope,
        None => generated(&ImapEnvelope::from_header(section), &identity.address.to_string()),
    };
    let (sender, parameters) = mail_from(&envelope.mail_from)?;
    let recipients = rcpt_to(&envelope.rcpt_to)?;
    if recipients.len() > context.config.recipients {
        let error = SetError::new(ErrorType::TooManyRecipients, "the message has too many recipients");
        return Err(error.with("maxRecipients", context.config.recipients));
    }
    let outgoing = OutgoingMessage { sender, parameters, recipients, message, memory };
    let sent = context.services.submission.send(
        &context.config.host_name,
        request.peer,
        request.account.clone(),
        outgoing,
    );
    let queue_id = Box::pin(sent).await.map_err(|error| refusal(error, &envelope.rcpt_to))?;
    let thread = thread_of(request, &email).await?;
    let created = json!({
        "id": format!("S{queue_id}"),
        "threadId": thread.to_string(),
        "sendAt": dates::utc(Timestamp::now()),
        "undoStatus": "final",
        "deliveryStatus": null,
        "dsnBlobIds": [],
        "mdnBlobIds": [],
    });
    Ok((created, id))
}

/// Reads the message as it is to be sent: without the fields that were prepended when it arrived.
async fn read(request: &Request<'_>, email: &Email) -> Result<Vec<u8>, SetError> {
    let reader = request.store().read(&email.record).await?;
    let added = u64::from(email.record.local_header_octets);
    let message = reader.read_all(added..reader.len()).await?;
    Ok(line_ends::repaired(&message))
}

/// Derives the envelope from the header.
fn generated(header: &ImapEnvelope<'_>, identity: &str) -> Envelope {
    let with_domain = |entry: &&HeaderAddress<'_>| entry.host.as_ref().is_some_and(|host| !host.is_empty());
    let sender = header.sender().iter().find(with_domain).map(header_forms::email);
    let address = |email: String| EnvelopeAddress { email, parameters: None };
    let mut recipients: Vec<String> = Vec::new();
    let mut seen = HashSet::new();
    for entry in
        [&header.to, &header.cc, &header.bcc].into_iter().flatten().filter(|entry| entry.host.is_some())
    {
        let email = header_forms::email(entry);
        if seen.insert(email.to_ascii_lowercase()) {
            recipients.push(email);
        }
    }
    Envelope {
        mail_from: address(sender.unwrap_or_else(|| identity.to_owned())),
        rcpt_to: recipients.into_iter().map(address).collect(),
    }
}

fn mail_from(given: &EnvelopeAddress) -> Result<(Option<SmtpAddress>, MailParameters), SetError> {
    let invalid = |why: String| SetError::invalid(["envelope"], why);
    let sender = match given.email.as_str() {
        "" => None,
        email => Some(email.parse().map_err(|_| invalid(format!("{email} is not an address")))?),
    };
    let parameters = parameter::mail_parameters(&smtp_parameters(given)?);
    let parameters = parameters.map_err(|error| invalid(error.to_string()))?;
    // 8BITMIME and SMTPUTF8 are always declared here. Before the server relays the message, it determines
    // whether the message really needs them.
    let extended =
        MailParameters { body: BodyKind::EightBitMime, smtp_utf8: true, size_octets: None, ..parameters };
    Ok((sender, extended))
}

fn rcpt_to(given: &[EnvelopeAddress]) -> Result<Vec<RcptCommand>, SetError> {
    if given.is_empty() {
        return Err(SetError::new(ErrorType::NoRecipients, "the message has no recipients"));
    }
    let mut recipients = Vec::with_capacity(given.len());
    let mut invalid = Vec::new();
    for recipient in given {
        let parameters: Result<RcptParameters, _> = parameter::rcpt_parameters(&smtp_parameters(recipient)?);
        let parameters = parameters.map_err(|error| SetError::invalid(["envelope"], error.to_string()))?;
        match recipient.email.parse() {
            Ok(address) => recipients.push(RcptCommand { path: ForwardPath::Mailbox(address), parameters }),
            Err(_) => invalid.push(recipient.email.clone()),
        }
    }
    match invalid.is_empty() {
        true => Ok(recipients),
        false => Err(invalid_recipients(invalid, "invalid recipient addresses")),
    }
}

fn invalid_recipients(recipients: Vec<String>, why: &str) -> SetError {
    SetError::new(ErrorType::InvalidRecipients, why).with("invalidRecipients", recipients)
}

/// Returns the parameters as an SMTP client would write them in a MAIL or RCPT command.
fn smtp_parameters(address: &EnvelopeAddress) -> Result<String, SetError> {
    let mut text = String::new();
    for (name, value) in address.parameters.iter().flatten() {
        let invalid = || SetError::invalid(["envelope"], format!("the parameter {name} is not valid"));
        let is_plain = |text: &str| text.bytes().all(|octet| octet.is_ascii_graphic());
        let value = match value {
            Value::Null => String::new(),
            Value::String(value) if name.eq_ignore_ascii_case("ENVID") => format!("={}", xtext(value)),
            Value::String(value) if name.eq_ignore_ascii_case("ORCPT") => {
                let (kind, address) = value.split_once(';').ok_or_else(invalid)?;
                format!("={kind};{}", xtext(address))
            }
            Value::String(value) => format!("={value}"),
            _ => return Err(invalid()),
        };
        if !is_plain(name) || name.contains('=') || !is_plain(&value) {
            return Err(invalid());
        }
        text.push_str(&format!(" {name}{value}"));
    }
    Ok(text)
}

/// Encodes as `xtext` (RFC 3461 §4).
fn xtext(text: &str) -> String {
    let encode = |octet: u8| match octet {
        b'+' | b'=' => format!("+{octet:02X}"),
        b'!'..=b'~' => char::from(octet).to_string(),
        _ => format!("+{octet:02X}"),
    };
    text.bytes().map(encode).collect()
}

/// Converts the SMTP replies of the submission service into a `SetError`.
fn refusal(error: SendError, recipients: &[EnvelopeAddress]) -> SetError {
    let text = |reply: &Reply| format!("{} {}", reply.code(), reply.text());
    match error {
        SendError::Sender(reply) if reply.code() >= 500 => {
            SetError::new(ErrorType::ForbiddenMailFrom, text(&reply))
        }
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
                (_, Some((7, 1))) => ErrorType::ForbiddenFrom,
                (_, Some((6, _))) => ErrorType::InvalidEmail,
                _ => ErrorType::ForbiddenToSend,
            };
            SetError::new(kind, text(&reply))
        }
    }
}

pub(crate) async fn get(request: &mut Request<'_>, given: Value) -> MethodResult {
    let given: GetArguments = arguments(given)?;
    if given.ids.as_ref().is_some_and(|ids| ids.len() > JMAP_OBJECTS_IN_GET) {
        return Err(MethodError::new(ErrorType::RequestTooLarge));
    }
    Ok(given.select(&ids::account(request.id()), STATE, Vec::new()))
}

pub(crate) async fn changes(request: &mut Request<'_>, given: Value) -> MethodResult {
    // The response has no ids, so it fits any valid limit.
    let ChangesArguments { since_state, .. } = ChangesArguments::parse(given)?;
    match since_state == STATE {
        true => Ok(state::no_changes(&ids::account(request.id()), STATE)),
        false => Err(MethodError::new(ErrorType::CannotCalculateChanges)),
    }
}

pub(crate) async fn query(request: &mut Request<'_>, given: Value) -> MethodResult {
    let window: Window = arguments(given)?;
    window.response::<String>(&ids::account(request.id()), STATE, &[])
}

pub(crate) async fn query_changes(request: &mut Request<'_>, given: Value) -> MethodResult {
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct QueryChangesArguments {
        since_query_state: String,
        max_changes: Option<usize>,
    }
    let given: QueryChangesArguments = arguments(given)?;
    if given.since_query_state != STATE {
        return Err(MethodError::new(ErrorType::CannotCalculateChanges));
    }
    let changes = QueryChanges {
        old_state: given.since_query_state,
        new_state: STATE.to_owned(),
        removed: Vec::new(),
        added: Vec::new(),
        total: None,
    };
    changes.response(request.id(), given.max_changes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn envelope_follows_from_header() {
        let text = "From: Ann <ann@x>, b@x\r\nTo: c@x, C@X\r\nCc: G: d@x;\r\nBcc: e@x\r\n\r\n";
        let envelope = generated(&ImapEnvelope::from_header(text.as_bytes()), "i@x");
        let recipients: Vec<_> = envelope.rcpt_to.iter().map(|one| one.email.as_str()).collect();
        assert_eq!((envelope.mail_from.email.as_str(), recipients), ("ann@x", vec!["c@x", "d@x", "e@x"]));
    }

    #[test]
    fn parameters_are_encoded_and_checked() {
        let address = |parameters: Value| EnvelopeAddress {
            email: "a@x.example".into(),
            parameters: parameters.as_object().cloned(),
        };
        let given = address(json!({"RET": "HDRS", "ENVID": "a b+c"}));
        assert_eq!(smtp_parameters(&given), Ok(" ENVID=a+20b+2Bc RET=HDRS".to_owned()));
        assert!(mail_from(&given).is_ok());
        for wrong in [json!({"X": "a b"}), json!({"HOLDFOR": "60"}), json!({"RET": 5}), json!({"A=B": null})]
        {
            assert!(mail_from(&address(wrong.clone())).is_err(), "{wrong}");
        }
    }
}
