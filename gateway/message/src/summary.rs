//! Summary of a message: ENVELOPE, BODYSTRUCTURE with part offsets, PREVIEW, and references. Computed on
//! arrival and stored with the message, so that FETCH, SORT and THREAD need not read the body.

use super::imap_envelope::ImapEnvelope;
use super::structure::Structure;
use super::{parse, preview, references};

/// Summary of a message. Offsets are relative to the message as it was parsed. A recipient's copy begins with
/// a local header, which holds the fields added for that recipient. To get an offset in the copy, add the
/// length of the local header.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Summary<'a> {
    /// The header fields for ENVELOPE.
    pub envelope: ImapEnvelope<'a>,
    /// The MIME tree, for BODYSTRUCTURE and section fetches.
    pub structure: Structure<'a>,
    /// PREVIEW: at most `PREVIEW_CHARACTERS` characters.
    pub preview: std::borrow::Cow<'a, str>,
    /// Identifiers of the messages that this message replies to, oldest first, separated by spaces. `None` if
    /// an older release stored the summary.
    pub references: Option<std::borrow::Cow<'a, str>>,
    /// Whether `envelope` and `references` may differ from the last field of each name, which is what JMAP
    /// shows. Older releases never set it.
    pub has_irregular_fields: bool,
}

impl<'a> Summary<'a> {
    /// Summarizes a complete message. Never fails: a part with broken MIME becomes `text/plain` or
    /// `application/octet-stream`.
    pub fn from_message(message: &'a [u8]) -> Self {
        let (structure, envelope) = parse::parse(message);
        let preview = preview::from_message(&structure, message).into();
        let header = &message[..super::header::length(message)];
        let references = Some(references::from_header(header, &envelope).into());
        let has_irregular_fields = has_irregular_fields(header, &envelope);
        Self { envelope, structure, preview, references, has_irregular_fields }
    }
}

/// Returns whether a field of the summary is repeated, a field for addresses has none, or References has a
/// comment or may have an identifier that is too long to be kept.
fn has_irregular_fields(header: &[u8], envelope: &ImapEnvelope<'_>) -> bool {
    let kept = [
        ("From", Some(&envelope.from)),
        ("Sender", Some(&envelope.sender)),
        ("Reply-To", Some(&envelope.reply_to)),
        ("To", Some(&envelope.to)),
        ("Cc", Some(&envelope.cc)),
        ("Bcc", Some(&envelope.bcc)),
        ("Date", None),
        ("Subject", None),
        ("Message-ID", None),
        ("In-Reply-To", None),
        ("References", None),
    ];
    let mut seen = kept.map(|_| false);
    let is_too_long = |id: &[u8]| id.len() > references::REFERENCE_OCTETS;
    super::header::fields(header).any(|field| {
        let Some(at) = kept.iter().position(|(name, _)| field.is(name)) else { return false };
        std::mem::replace(&mut seen[at], true)
            || kept[at].1.is_some_and(Vec::is_empty)
            || field.is("References")
                && (field.value.contains(&b'(') || field.value.split(|octet| *octet == b'<').any(is_too_long))
    })
}
