//! The header fields that users' spam rules read: writes this server's, and renames those of other servers.

use std::borrow::Cow;
use std::collections::HashSet;

use sterna_gateway_message::header::{self, Field};

use super::decision::{Judgement, Subject};
use super::verdict::{Action, Verdict};

/// Only junk has this field, because some rules test for nothing but its presence.
const FLAG: &str = "X-Spam-Flag: YES\r\n";
/// Inserted after the `X-` of a foreign field.
const RENAMED: &[u8] = b"Original-";

/// Returns X-Spam-Status and X-Spam-Flag in SpamAssassin's format, which mail programs understand.
pub(super) fn spam_status(judgement: &Judgement) -> String {
    let (is_junk, flag) = if judgement.verdict.action == Action::Accept { ("No", "") } else { ("Yes", FLAG) };
    let score = tenths(judgement.verdict.score_tenths);
    let required = tenths(judgement.junk_score_tenths);
    let signals: Vec<String> = judgement
        .signals
        .iter()
        .map(|signal| {
            let sign = if signal.subject == Subject::AllowList { "-" } else { "" };
            format!("{}={sign}{}", signal.code, tenths(signal.score_tenths))
        })
        .collect();
    let signals = if signals.is_empty() { "none".to_owned() } else { signals.join(",\r\n\t") };
    format!("X-Spam-Status: {is_junk}, score={score} required={required}\r\n\ttests={signals}\r\n{flag}")
}

/// Like [`spam_status`], for junk whose whole score comes from the verdict's reason.
pub(super) fn junk_for_one_reason(verdict: &Verdict) -> String {
    let score = tenths(verdict.score_tenths);
    format!(
        "X-Spam-Status: Yes, score={score} required={score}\r\n\ttests={}={score}\r\n{FLAG}",
        verdict.reason
    )
}

/// Returns the codes and scores in the first X-Spam-Status field of a header, on one line.
pub fn reasons(message: &[u8]) -> Option<String> {
    let field =
        header::fields(&message[..header::length(message)]).find(|field| field.is("X-Spam-Status"))?;
    let text = String::from_utf8_lossy(field.value);
    Some(text.split_once("tests=")?.1.split_whitespace().collect::<Vec<_>>().join(" "))
}

fn tenths(tenths: u32) -> String {
    format!("{}.{}", tenths / 10, tenths % 10)
}

/// Returns the fields that this server adds, changed for a message that a milter has put into quarantine.
pub(super) fn quarantined(added: &str, verdict: &Verdict) -> String {
    let tests = header::fields(added.as_bytes()).find(|field| field.is("X-Spam-Status"));
    let tests = tests.and_then(|field| std::str::from_utf8(field.value).ok()?.split_once("tests="));
    let others = tests.filter(|(_, tests)| *tests != "none").map(|(_, tests)| format!(",\r\n\t{tests}"));
    let score = tenths(verdict.score_tenths);
    let tests = verdict.reason.clone() + &others.unwrap_or_default();
    format!("{}X-Spam-Status: Yes, score={score}\r\n\ttests={tests}\r\n{FLAG}", replaced(added, ""))
}

/// Replaces X-Spam-Status and X-Spam-Flag among the fields that this server adds, if they are there.
pub fn replaced<'a>(added: &'a str, replacement: &str) -> Cow<'a, str> {
    let status = header::fields(added.as_bytes()).find(|field| field.is("X-Spam-Status"));
    let around =
        |field: Field<'_>| Some((added.get(..field.offset)?, added.get(field.offset + field.raw.len()..)?));
    match status.and_then(around) {
        Some((before, after)) => {
            [before, replacement, after.strip_prefix(FLAG).unwrap_or(after)].concat().into()
        }
        None => added.into(),
    }
}

/// Renames the fields of other spam filters: `X-Spam-Flag` becomes `X-Original-Spam-Flag`. A field that a DKIM
/// signature covers keeps its name, because a forwarded copy could otherwise fail DMARC.
pub(super) fn rename_foreign(message: &mut Vec<u8>) {
    let section = &message[..header::length(message)];
    let signed = signed_names(section);
    let is_foreign =
        |field: &Field<'_>| is_of_filter(field.name) && !signed.contains(&field.name.to_ascii_lowercase());
    let mut renamed = Vec::new();
    let mut copied = 0;
    for field in header::fields(section).filter(is_foreign) {
        let end = field.offset + "X-".len();
        renamed.extend_from_slice(&section[copied..end]);
        renamed.extend_from_slice(RENAMED);
        copied = end;
    }
    // `splice` alone could double the message's memory.
    message.reserve_exact(renamed.len() - copied);
    message.splice(..copied, renamed);
}

fn is_of_filter(name: &[u8]) -> bool {
    let begins_with =
        |start: &[u8]| name.get(..start.len()).is_some_and(|own| own.eq_ignore_ascii_case(start));
    begins_with(b"X-Spam") || begins_with(b"X-Rspamd")
}

/// Returns the names of filters' fields in the `h=` tags of DKIM signatures, in lower case.
fn signed_names(section: &[u8]) -> HashSet<Vec<u8>> {
    header::fields(section)
        .filter(|field| field.is("DKIM-Signature"))
        .flat_map(|field| field.value.split(|octet| *octet == b';'))
        .filter_map(|tag| tag.trim_ascii().strip_prefix(b"h")?.trim_ascii().strip_prefix(b"="))
        .flat_map(|names| names.split(|octet| *octet == b':').map(<[u8]>::trim_ascii))
        .filter(|name| is_of_filter(name))
        .take(header::HEADER_FIELDS)
        .map(<[u8]>::to_ascii_lowercase)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unsigned_foreign_verdicts_are_renamed() {
        let text = "X-|Spam: Yes\r\nDKIM-Signature: v=1; h = from :\r\n x-spam-score; b=x\r\nX-Spam-Score: 1\r\n\
                    x-|spam-flag : YES\r\nX-|Spam_bar: ++\r\nX-|Rspamd-Action: reject\r\n\r\nX-Spam-Flag: YES\r\n";
        let mut message = text.replace('|', "").into_bytes();
        rename_foreign(&mut message);
        assert_eq!(String::from_utf8_lossy(&message), text.replace('|', "Original-"));
    }

    #[test]
    fn verdict_of_domain_replaces_status_and_flag() {
        let added = |fields: &str| format!("Authentication-Results: x\r\n{fields}Received: y\r\n");
        let junk = "X-Spam-Status: Yes\r\n\ttests=a\r\nX-Spam-Flag: YES\r\n";
        let clean = "X-Spam-Status: No\r\n";
        assert_eq!(replaced(&added(junk), clean), added(clean));
        assert_eq!(replaced(&added(clean), junk), added(junk));
    }
}
