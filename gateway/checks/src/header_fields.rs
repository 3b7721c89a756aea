//! Writes the header fields that state the results of the checks, and removes forged copies of such fields.

use std::fmt::Write;

use sterna_gateway_message::header;
use sterna_storage_types::DomainName;

use super::decision::Judgement;
use super::dmarc::DmarcResult;
use super::facts::{Facts, ReverseName};
use super::signatures::ArcResult;
use super::spam_fields::spam_status;

/// Returns the Authentication-Results and X-Spam-Status fields, each with its final CRLF.
pub(super) fn fields(host: &str, facts: &Facts, judgement: &Judgement) -> String {
    authentication_results(host, facts) + &spam_status(judgement)
}

/// Returns the Authentication-Results field (RFC 8601).
fn authentication_results(host: &str, facts: &Facts) -> String {
    let mut field = format!("Authentication-Results: {host}");
    let mut add = |result: std::fmt::Arguments<'_>| {
        // Writing to a String cannot fail.
        let _ = write!(field, ";\r\n\t{result}");
    };
    let identity = if facts.spf.is_helo { "helo" } else { "mailfrom" };
    add(format_args!("spf={} smtp.{identity}={}", facts.spf.result.name(), value(&facts.spf.domain)));
    if facts.dkim.is_empty() {
        add(format_args!("dkim=none"));
    }
    for signature in &facts.dkim {
        let (result, reason) = signature.result.name();
        let reason = reason.map(|reason| format!(" reason=\"{reason}\"")).unwrap_or_default();
        let domain = value(&signature.domain);
        let selector = value(&signature.selector);
        match signature.domain.is_empty() {
            true => add(format_args!("dkim={result}{reason}")),
            false => add(format_args!("dkim={result}{reason} header.d={domain} header.s={selector}")),
        }
    }
    let result = match facts.dmarc.result {
        DmarcResult::None => "none",
        DmarcResult::Pass => "pass",
        DmarcResult::Fail => "fail",
        DmarcResult::TempError => "temperror",
    };
    let policy = facts.dmarc.policy.map(|policy| format!(" (p={})", policy.name())).unwrap_or_default();
    add(format_args!("dmarc={result}{policy} header.from={}", value(&facts.dmarc.domain)));
    match facts.arc.result {
        ArcResult::None => {}
        ArcResult::Pass => add(format_args!("arc=pass header.d={}", value(&facts.arc.sealer))),
        ArcResult::Fail(reason) => add(format_args!("arc=fail reason=\"{reason}\"")),
        ArcResult::TempError => add(format_args!("arc=temperror")),
    }
    let result = match facts.reverse_name {
        ReverseName::Confirmed(_) => "pass",
        ReverseName::Mismatch => "fail",
        ReverseName::Missing => "permerror",
        ReverseName::TempError => "temperror",
    };
    add(format_args!("iprev={result} policy.iprev={}", value(&facts.client.to_string())));
    field + "\r\n"
}

/// Formats text that the sender controls as a `value` (RFC 2045 §5.1): truncated, and quoted where necessary.
fn value(text: &str) -> String {
    let text = &text[..text.floor_char_boundary(255)];
    let is_plain = |one: char| one.is_ascii_alphanumeric() || "-._".contains(one);
    if !text.is_empty() && text.chars().all(is_plain) {
        return text.to_owned();
    }
    let printable = text.chars().filter(|one| one.is_ascii_graphic() && !"\"\\".contains(*one));
    format!("\"{}\"", printable.collect::<String>())
}

/// Removes Authentication-Results fields that claim to be from this server (RFC 8601 §5).
pub fn remove_forged(message: &mut Vec<u8>, names: &[DomainName]) {
    let section = &message[..header::length(message)];
    let is_forged =
        |field: &header::Field<'_>| field.is("Authentication-Results") && is_from(field.value, names);
    let forged: Vec<(usize, usize)> =
        header::fields(section).filter(is_forged).map(|field| (field.offset, field.raw.len())).collect();
    let Some((last, length)) = forged.last() else { return };
    let end = last + length;
    let mut kept = Vec::new();
    let mut from = 0;
    for (offset, length) in &forged {
        kept.extend_from_slice(&message[from..*offset]);
        from = offset + length;
    }
    // Only the part up to the last forged field is copied.
    message.splice(..end, kept);
}

/// Returns whether the field's authserv-id is one of `names`. Comments may precede the authserv-id.
fn is_from(value: &[u8], names: &[DomainName]) -> bool {
    let mut name = String::new();
    let mut depth = 0_usize;
    for one in String::from_utf8_lossy(value).chars() {
        match one {
            '(' => depth += 1,
            ')' => depth = depth.saturating_sub(1),
            ';' if depth == 0 => break,
            _ if depth > 0 || one == '"' || one == '\\' => {}
            _ if one.is_whitespace() && name.is_empty() => {}
            // A version number may follow the authserv-id.
            _ if one.is_whitespace() => break,
            _ => name.push(one),
        }
    }
    let name = name.trim_end_matches('.');
    names.iter().any(|own| own.as_str().eq_ignore_ascii_case(name))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn forged_results_are_removed() {
        let names = ["mail.a.example".parse().expect("a name")];
        let kept = "Subject: x\r\nAuthentication-Results: mx.far.example; spf=pass\r\n";
        let forged = [
            "Authentication-Results: mail.a.example; dmarc=pass\r\n",
            "authentication-results:\r\n\t(x) \"Mail.A.example\" 1;\r\n\tdmarc=pass\r\n",
            "Authentication-Results : mail.a.example. ; none\r\n",
            "Authentication-Results: mail.a.example\r\n",
        ];
        let text = format!("{}{kept}{}{}To: y\r\n{}\r\nbody", forged[0], forged[1], forged[2], forged[3]);
        let mut message = text.into_bytes();
        remove_forged(&mut message, &names);
        assert_eq!(String::from_utf8_lossy(&message), format!("{kept}To: y\r\n\r\nbody"));
    }

    #[test]
    fn text_of_senders_cannot_break_fields() {
        assert_eq!(value("mx.far.example"), "mx.far.example");
        assert_eq!(value("a b;\r\nX: \"y\""), "\"ab;X:y\"");
        assert_eq!(value(""), "\"\"");
        assert_eq!(value(&"a".repeat(1000)).len(), 255);
    }
}
