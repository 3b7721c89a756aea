//! The envelope of a submission (RFC 8621 §7), and its conversion to the commands of SMTP.

use std::collections::HashSet;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use sterna_gateway_message::ImapEnvelope;
use sterna_gateway_message::address::HeaderAddress;
use sterna_gateway_smtp::codec::hold::FUTURE_RELEASE_MAX;
use sterna_gateway_smtp::codec::parameter::{self, BodyKind, MailParameters, RcptParameters};
use sterna_gateway_smtp::codec::{ForwardPath, SmtpAddress};
use sterna_gateway_smtp::session::RcptCommand;
use sterna_storage_types::Timestamp;

use crate::mime::header_forms;
use crate::protocol::error::SetError;
use crate::protocol::error_type::ErrorType;

/// The envelope. Submissions store it as JSON.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Envelope {
    pub(super) mail_from: EnvelopeAddress,
    pub(super) rcpt_to: Vec<EnvelopeAddress>,
}

#[derive(Serialize, Deserialize)]
pub(super) struct EnvelopeAddress {
    pub(super) email: String,
    parameters: Option<Map<String, Value>>,
}

/// Derives the envelope from the header. `identity` is the address of the submission's Identity. It replaces any other
/// address in Sender or From.
pub(super) fn generated(header: &ImapEnvelope<'_>, identity: &str) -> Envelope {
    let with_domain = |entry: &&HeaderAddress<'_>| entry.host.as_ref().is_some_and(|host| !host.is_empty());
    let sender = header.sender().iter().find(with_domain).map(header_forms::email);
    let sender = sender.filter(|sender| sender.eq_ignore_ascii_case(identity));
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

pub(super) fn mail_from(given: &EnvelopeAddress) -> Result<(Option<SmtpAddress>, MailParameters), SetError> {
    let invalid = |why: String| SetError::invalid(["envelope"], why);
    let sender = match given.email.as_str() {
        "" => None,
        email => Some(email.parse().map_err(|_| invalid(format!("{email} is not an address")))?),
    };
    let parameters = parameter::mail_parameters(&smtp_parameters(given)?);
    let parameters = parameters.map_err(|error| invalid(error.to_string()))?;
    if parameters.hold.is_some_and(|hold| hold.is_too_long(Timestamp::now())) {
        return Err(invalid(format!("mail is held for at most {} seconds", FUTURE_RELEASE_MAX.as_secs())));
    }
    // 8BITMIME and SMTPUTF8 are always declared here. Before the server relays the message, it determines
    // whether the message really needs them.
    let extended =
        MailParameters { body: BodyKind::EightBitMime, smtp_utf8: true, size_octets: None, ..parameters };
    Ok((sender, extended))
}

pub(super) fn rcpt_to(given: &[EnvelopeAddress]) -> Result<Vec<RcptCommand>, SetError> {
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

pub(super) fn invalid_recipients(recipients: Vec<String>, why: &str) -> SetError {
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

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn envelope_follows_from_header() {
        let text = "From: Ann <ann@x>, b@x\r\nTo: c@x, C@X\r\nCc: G: d@x;\r\nBcc: e@x\r\n\r\n";
        let envelope = generated(&ImapEnvelope::from_header(text.as_bytes()), "i@x");
        let recipients: Vec<_> = envelope.rcpt_to.iter().map(|one| one.email.as_str()).collect();
        assert_eq!((envelope.mail_from.email.as_str(), recipients), ("i@x", vec!["c@x", "d@x", "e@x"]));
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
        for wrong in
            [json!({"X": "a b"}), json!({"HOLDFOR": "2592001"}), json!({"RET": 5}), json!({"A=B": null})]
        {
            assert!(mail_from(&address(wrong.clone())).is_err(), "{wrong}");
        }
    }
}
