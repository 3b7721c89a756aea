//! Describes messages for the index of Emails, and decides which messages belong to one Thread: those that have
//! a message identifier in common, and the same subject (RFC 8621 §3).

use sterna_gateway_message::base_subject::BaseSubject;
use sterna_gateway_message::{Summary, header, references};
use sterna_storage_mail::mailstore::{EmailFacts, MessageMetadata};

use crate::body_lists::has_attachment;
use crate::columns::sent_date;
use crate::object_id;

/// Maximum identifiers of In-Reply-To that count. The summary limits those of References.
const REPLIED_IDS: usize = 8;
/// Maximum marks of replies that are removed from a subject, besides those of RFC 5256.
const REMOVED_MARKS: usize = 16;
/// What mail programs in other languages write for `Re` and `Fwd`, in lower case.
const REPLY_MARKS: [&str; 32] = [
    "re",
    "fw",
    "fwd",
    "aw",
    "wg",
    "sv",
    "vs",
    "vl",
    "vb",
    "antw",
    "doorst",
    "tr",
    "rv",
    "r",
    "i",
    "res",
    "enc",
    "odp",
    "pd",
    "ynt",
    "vá",
    "απ",
    "ответ",
    "отв",
    "回复",
    "答复",
    "转发",
    "回覆",
    "轉寄",
    "返信",
    "転送",
    "답장",
];

/// Describes a message; see [`sterna_storage_mail::mailstore::DescribeEmail`].
pub fn describe(
    message: &MessageMetadata,
    local_header: &[u8],
    stored: &[u8],
    beginning: Option<&[u8]>,
) -> Option<EmailFacts> {
    let mut summary = match Summary::decode(stored) {
        Ok(summary) => summary,
        Err(_) => Summary::from_message(beginning?),
    };
    if summary.references.is_none() {
        let section = beginning.map(|octets| &octets[..header::length(octets)])?;
        summary.references = Some(references::from_header(section, &summary.envelope).into());
    }
    let id = object_id::email_octets(message, local_header);
    let (thread_hashes, former_thread) =
        thread_hashes(&summary).unwrap_or_else(|| (vec![hash(&[&id])], hash(&[&id])));
    let sent_s = sent_date(message, Some(&summary)).as_secs();
    Some(EmailFacts {
        id,
        thread_hashes,
        former_thread,
        sent_s,
        has_attachment: has_attachment(&summary.structure),
    })
}

/// Returns the thread hashes of a message, and its Thread in earlier releases: the hash of its first reference.
/// Returns `None` if the message names no identifier.
fn thread_hashes(summary: &Summary<'_>) -> Option<(Vec<u64>, u64)> {
    let envelope = &summary.envelope;
    let own = references::message_ids(envelope.message_id.as_deref().unwrap_or_default()).next();
    let replied = references::message_ids(envelope.in_reply_to.as_deref().unwrap_or_default());
    let replied: Vec<String> = replied.take(REPLIED_IDS).collect();
    let referenced = summary.references.as_deref().unwrap_or_default().split(' ').filter(|id| !id.is_empty());
    let first = referenced.clone().next().or(own.as_deref())?;
    let subject = hash(&[topic(envelope.subject.as_deref().unwrap_or_default()).as_bytes()]).to_be_bytes();
    // The message's own identifier comes first, then its parent, and the beginning of the Thread last.
    let ids = own.iter().chain(&replied).map(String::as_str).chain(referenced.rev());
    Some((ids.map(|id| hash(&[&subject, id.as_bytes()])).collect(), hash(&[first.as_bytes()])))
}

/// Returns a subject without marks of replies, tags of lists, white space and case.
fn topic(subject: &[u8]) -> String {
    let mut text = BaseSubject::new(subject).text.to_lowercase();
    for _ in 0..REMOVED_MARKS {
        match text.split_once([':', '：']) {
            Some((mark, rest)) if REPLY_MARKS.contains(&mark.trim()) => {
                text = BaseSubject::new(rest.as_bytes()).text
            }
            _ => break,
        }
    }
    text.retain(|character| !character.is_whitespace());
    text
}

fn hash(parts: &[&[u8]]) -> u64 {
    let mut hasher = blake3::Hasher::new();
    for part in parts {
        hasher.update(part);
    }
    u64::from_be_bytes(*hasher.finalize().as_bytes().first_chunk().expect("the hash has 32 octets"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn share_hash(one: &str, other: &str) -> bool {
        let [one, other] = [one, other].map(|header| {
            let message = format!("{}\r\n\r\ntext\r\n", header.replace('\n', "\r\n"));
            thread_hashes(&Summary::from_message(message.as_bytes())).expect("has an identifier").0
        });
        one.iter().any(|thread_hash| other.contains(thread_hash))
    }

    #[test]
    fn former_thread_is_hash_of_first_message() {
        let thread =
            |message: &str| thread_hashes(&Summary::from_message(message.as_bytes())).expect("has one").1;
        let first = thread("Message-ID: <a@x>\r\n\r\n");
        assert_eq!(first.to_be_bytes(), blake3::hash(b"a@x").as_bytes()[..8]);
        assert_eq!(thread("Message-ID: <b@x>\r\nIn-Reply-To: <a@x>\r\n\r\n"), first);
        assert_eq!(thread("Message-ID: <c@x>\r\nReferences: <a@x> <b@x>\r\n\r\n"), first);
        assert_ne!(thread("Message-ID: <d@x>\r\n\r\n"), first);
    }

    #[test]
    fn replies_with_same_topic_share_hash() {
        let first = "Message-ID: <a@x>\nSubject: Plan for  May";
        for subject in
            ["Re: Plan for May", "AW: [team] Re: plan for may", "回复：Plan for May", "Plan\n for May"]
        {
            assert!(share_hash(first, &format!("In-Reply-To: <a@x>\nSubject: {subject}")), "{subject}");
        }
        assert!(share_hash(first, "References: <z@x>\nIn-Reply-To: <a@x>\nSubject: Plan for May"));
        assert!(!share_hash(first, "In-Reply-To: <a@x>\nSubject: Lunch: Plan for May"));
        assert!(!share_hash(first, "Message-ID: <b@x>\nSubject: Plan for May"));
    }
}
