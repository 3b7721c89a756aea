//! Summary of a message: ENVELOPE, BODYSTRUCTURE with part offsets, PREVIEW, and references. Computed on
//! arrival and stored with the message, so that FETCH, SORT and THREAD need not read the body.

use super::files::{self, FileMarks};
use super::imap_envelope::ImapEnvelope;
use super::structure::Structure;
use super::{parse, preview, references, unwrap};

/// A larger message is not unwrapped for its summary, so each of its wrappers counts as a file.
const UNWRAPPED_MESSAGE_OCTETS: usize = 128 << 10;
/// So does a `winmail.dat` with more text and RTF.
const UNWRAPPED_SUMMARY_OCTETS: usize = 512 << 10;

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
    /// What the structure does not show about the files.
    pub file_marks: FileMarks,
}

impl<'a> Summary<'a> {
    /// Summarizes a complete message. Never fails: a part with broken MIME becomes `text/plain` or
    /// `application/octet-stream`.
    pub fn from_message(message: &'a [u8]) -> Self {
        let (structure, envelope) = parse::parse(message);
        let mut preview = preview::from_message(&structure, message);
        let has_unused_picture = files::has_unused_picture(&structure, message);
        let mut file_marks = FileMarks { wraps_no_file: false, has_unused_picture };
        if message.len() <= UNWRAPPED_MESSAGE_OCTETS && files::wrappers(&structure).next().is_some() {
            let entity = unwrap::within(message, UNWRAPPED_SUMMARY_OCTETS);
            let (inner, _) = parse::parse(&entity);
            let has_unused_picture = files::has_unused_picture(&inner, &entity);
            let inner_marks = FileMarks { wraps_no_file: false, has_unused_picture };
            file_marks.wraps_no_file = files::files(&inner, inner_marks).is_empty();
            if preview.is_empty() {
                preview = preview::from_message(&inner, &entity);
            }
        }
        let header = &message[..super::header::length(message)];
        let references = Some(references::from_header(header, &envelope).into());
        let has_irregular_fields = has_irregular_fields(header, &envelope);
        Self { envelope, structure, preview: preview.into(), references, has_irregular_fields, file_marks }
    }

    /// Returns whether the message has a part that a reader offers as a file.
    pub fn has_files(&self) -> bool {
        !files::files(&self.structure, self.file_marks).is_empty()
    }

    /// Returns whether the message may have files that appear only when it is unwrapped.
    pub fn may_wrap_files(&self) -> bool {
        !self.file_marks.wraps_no_file && files::wrappers(&self.structure).next().is_some()
    }

    /// Appends the names of the files, folded for comparison, one per line.
    pub fn push_file_names(&self, out: &mut String) {
        files::push_file_names(&self.structure, self.file_marks, out);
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
