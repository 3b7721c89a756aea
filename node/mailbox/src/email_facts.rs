//! Describes messages for the index of Emails, and decides which messages belong to one Thread: those that have
//! a message identifier in common, and the same subject (RFC 8621 §3).

use sterna_gateway_message::{Summary, header, references};
use sterna_storage_mail::mailstore::{EmailFacts, MessageMetadata};

use crate::columns::sent_date;
use crate::object_id;
use crate::topic::{Marks, topics};

/// Maximum identifiers of In-Reply-To that count. The summary limits those of References.
const REPLIED_IDS: usize = 8;
/// Number of a message's nearest identifiers that are also hashed with the other readings of its subject.
const NEAR_IDS: usize = 4;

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
    Some(EmailFacts { id, thread_hashes, former_thread, sent_s, has_attachment: summary.has_files() })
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
    // The message's own identifier comes first, then its parent, and the beginning of the Thread last.
    let ids: Vec<&str> = own.iter().chain(&replied).map(String::as_str).chain(referenced.rev()).collect();
    let subject = envelope.subject.as_deref().unwrap_or_default();
    let [former, guessed, known] = topics(subject, [Marks::Former, Marks::Guessed, Marks::Known])
        .map(|topic| hash(&[topic.as_bytes()]).to_be_bytes());
    // The former reading finds the Threads that are stored. The known one gives the last hash, which must not rest on
    // a guess: for other users it alone is the Thread.
    let mut hashes = Vec::new();
    for other in [former, guessed].into_iter().filter(|other| *other != known) {
        let near = ids.iter().take(NEAR_IDS).chain(ids.iter().skip(NEAR_IDS).next_back());
        hashes.extend(near.map(|id| hash(&[&other, id.as_bytes()])));
    }
    hashes.extend(ids.iter().map(|id| hash(&[&known, id.as_bytes()])));
    Some((hashes, hash(&[first.as_bytes()])))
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

    fn hashes(subject: &str) -> Vec<u64> {
        let message = format!("In-Reply-To: <a@x>\r\nSubject: {subject}\r\n\r\n");
        let mut found = thread_hashes(&Summary::from_message(message.as_bytes())).expect("has one").0;
        found.dedup();
        found
    }

    #[test]
    fn marks_of_all_languages_are_removed() {
        for mark in [
            "회신:",
            "전달: 회신 :",
            "\u{200f}رد:",
            "إعادة توجيه:",
            "Ｒｅ：",
            "AW[2]:",
            "Re^3:",
            "Отв.:",
            "İLT:",
            "轉發﹕",
        ] {
            assert_eq!(hashes(&format!("{mark} [team] Plan")).last(), hashes("Plan").last(), "{mark}");
        }
        for mark in ["Ynglŷn:", "Par:", "პასუხი:"] {
            assert!(hashes(&format!("{mark} Plan")).contains(&hashes("Plan")[0]), "{mark}");
        }
    }

    #[test]
    fn stored_hashes_stay_valid() {
        let stored = |topic: &str| hash(&[&hash(&[topic.as_bytes()]).to_be_bytes(), b"a@x"]);
        assert_eq!(hashes("AW: Plan"), [stored("plan")]);
        assert_eq!(hashes("회신: Plan"), [stored("회신:plan"), stored("plan")]);
        assert_eq!(hashes("Q3: Plan").last(), Some(&stored("q3:plan")));
    }
}
