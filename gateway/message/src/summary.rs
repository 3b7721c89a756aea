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
}

impl<'a> Summary<'a> {
    /// Summarizes a complete message. Never fails: a part with broken MIME becomes `text/plain` or
    /// `application/octet-stream`.
    pub fn from_message(message: &'a [u8]) -> Self {
        let (structure, envelope) = parse::parse(message);
        let preview = preview::from_message(&structure, message).into();
        let header = &message[..super::header::length(message)];
        let references = Some(references::from_header(header, &envelope).into());
        Self { envelope, structure, preview, references }
    }
}
