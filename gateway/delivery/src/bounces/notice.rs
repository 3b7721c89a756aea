//! Recognizes a notice about a delivery, in the form of RFC 3464 or as free text. The returned message is not
//! read, because its author could otherwise get members suspended.

use sterna_gateway_message::search::displayed_text;
use sterna_gateway_message::transfer_encoding::decode_part;
use sterna_gateway_message::{Kind, Part, Summary, authors, charset, encoded_word, header, mailing_list};

use super::cause::{Cause, Words, cause};

/// Octets at the start of a message that are read. Microsoft 365 puts some 50 kB of HTML before the status.
const NOTICE_OCTETS: usize = 128 << 10;
/// Maximum length of a notice that gives no reason. A longer one gives a reason that was not understood.
const BARE_OCTETS: usize = 500;

/// Header fields with which the copy of a list's message can begin.
const RETURNED_FIELDS: [&str; 7] = [
    "received",
    "return-path",
    "dkim-signature",
    "delivered-to",
    "list-id",
    "list-unsubscribe",
    "x-received",
];
/// Phrases in the line of dashes before the returned message.
const RETURNED: &str = "copy of the message|copy of your message|original message|unsent message";
const FAILURE_SUBJECTS: [&str; 7] = [
    "undeliver",
    "returned mail",
    "failure notice",
    "delivery fail",
    "delivery status",
    "mail delivery",
    "mail system error",
];
const DELAYED: &str = "not yet been delivered|has been delayed|is delayed|warning only|warning message only|\
    only a warning|will be retried|will retry|will keep trying|attempts will continue|not need to resend";

/// What a message to the return path of a mailing list says.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Notice {
    /// The member's address is dead.
    DeadAddress,
    /// A reply in the member's name, such as an out-of-office message.
    AutomaticReply,
    /// Anything else, such as a delay or a refusal of the content.
    Other,
}

/// Returns whether mail systems send their notices from this local part.
pub(crate) fn is_daemon(local_part: &[u8]) -> bool {
    let letters: Vec<u8> = local_part.iter().copied().filter(u8::is_ascii_alphabetic).collect();
    ["mailerdaemon", "maildaemon", "postmaster"]
        .iter()
        .any(|name| letters.eq_ignore_ascii_case(name.as_bytes()))
}

/// Reads a message that a mail system has sent to the return path of a mailing list.
pub fn read(message: &[u8]) -> Notice {
    let message = &message[..message.len().min(NOTICE_OCTETS)];
    let section = &message[..header::length(message)];
    let field = |name: &str| {
        let found = header::fields(section).find(|field| field.is(name));
        found.map(|field| encoded_word::decode(&field.text()).to_lowercase()).unwrap_or_default()
    };
    let media_type = field("Content-Type");
    let subject = field("Subject");
    let text = own_text(message);
    let actions = values(&text, &["action"]).to_ascii_lowercase();
    let has_failed = actions.contains("fail") || !field("X-Failed-Recipients").is_empty();
    let is_receipt = media_type.contains("disposition-notification");
    let is_notice = has_failed
        || media_type.starts_with("multipart/report") && !is_receipt
        || authors::authors(section).from.iter().any(|from| from.mailbox.as_deref().is_some_and(is_daemon))
        || FAILURE_SUBJECTS.iter().any(|start| subject.starts_with(start));
    if !is_notice && mailing_list::is_automatic_reply(section) {
        return Notice::AutomaticReply;
    }
    let words = Words::of(&text);
    let is_unfinished = Words::of(&actions).has("delayed|delivered|relayed|expanded") || words.has(DELAYED);
    if is_receipt || media_type.contains("feedback-report") || is_unfinished && !has_failed {
        return Notice::Other;
    }
    // The fields come first, because the text for people often lists all possible causes.
    let found = match cause(&values(&text, &["status", "diagnostic-code"])) {
        Cause::Unknown => cause(&text),
        found => found,
    };
    match found {
        Cause::Address => Notice::DeadAddress,
        // The notice only names the address as failed.
        Cause::Unknown if has_failed && text.len() <= BARE_OCTETS && !words.has_reply_code() => {
            Notice::DeadAddress
        }
        Cause::Unknown | Cause::Other => Notice::Other,
    }
}

/// Returns the text of the parts before the returned message, without quoted subjects.
fn own_text(message: &[u8]) -> String {
    let summary = Summary::from_message(message);
    let is_own =
        |part: &&Part<'_>| !matches!(part.kind, Kind::Message(_)) && !part.is_type("text", "rfc822-headers");
    let mut own = String::new();
    for part in summary.structure.parts().iter().take_while(is_own) {
        let is_html = part.is_type("text", "html");
        let is_text = part.kind == Kind::Text || part.media_type.eq_ignore_ascii_case(b"message");
        if !is_text || is_html && !own.trim_start().is_empty() {
            continue;
        }
        let body = message.get(part.body.start as usize..part.body.end as usize).unwrap_or_default();
        let octets = decode_part(&part.encoding, body).unwrap_or_else(|| body.to_vec());
        let text = charset::decode(part.parameter("charset").unwrap_or_default(), &octets);
        let text = if is_html { displayed_text(&text).into() } else { text };
        let is_returned = |line: &str| {
            value(line, &RETURNED_FIELDS).is_some() || line.contains("--") && Words::of(line).has(RETURNED)
        };
        let lines = text.lines().take_while(|line| !is_returned(line));
        own.extend(lines.filter(|line| value(line, &["subject"]).is_none()).flat_map(|line| [line, "\n"]));
    }
    own
}

/// Returns the value if the line begins one of these fields.
fn value<'a>(line: &'a str, names: &[&str]) -> Option<&'a str> {
    let (name, value) = line.split_once(':')?;
    let name = name.trim_matches([' ', '\t', '>']);
    names.iter().any(|wanted| wanted.eq_ignore_ascii_case(name)).then_some(value)
}

/// Returns the unfolded values of these fields, separated by spaces.
fn values(text: &str, names: &[&str]) -> String {
    let mut found = Vec::new();
    let mut is_within = false;
    for line in text.lines() {
        let is_continued = is_within && line.starts_with([' ', '\t']);
        let piece = value(line, names).or(is_continued.then_some(line));
        is_within = piece.is_some();
        found.extend(piece);
    }
    found.join(" ")
}
