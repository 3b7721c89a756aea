//! Writes the text, the pictures and the files of a `winmail.dat` as MIME.

use std::collections::HashSet;

use super::compressed_rtf::decompress;
use super::rtf_html::{Converted, convert};
use super::writer::{File, Writer, encoded_word};
use crate::files::{bare_id, referenced_ids};
use crate::search::displayed_text;
use crate::tnef::{self, Attachment, Message, TNEF_DEPTH};

/// The most that RTF and its HTML together may have, as a multiple of the size of their `winmail.dat`.
pub(super) const TEXT_SIZE_FACTOR: usize = 32;
/// Further words of a text are not compared.
const COMPARED_WORDS: usize = 5_000;

/// The plain text that a message has before its `winmail.dat`. Outlook writes the same text into both.
#[derive(Default, Clone, Copy)]
pub(super) struct OuterText<'m> {
    pub(super) text: &'m str,
    /// Its part with the header, if that can become an alternative of the inner text.
    pub(super) entity: Option<&'m [u8]>,
}

/// A `winmail.dat` that is ready to be written.
pub(super) struct Winmail<'t> {
    file: &'t [u8],
    message: Message<'t>,
    /// Has no HTML if the text is plain.
    rich: Converted,
    plain: String,
    attachments: Vec<Attachment<'t>>,
    /// Whether it has more than what is written, so that the file itself must be offered too.
    has_more: bool,
}

impl<'t> Winmail<'t> {
    /// Reads a file, and charges it to the limits of `writer`.
    pub(super) fn read(file: &'t [u8], writer: &mut Writer) -> Self {
        let message = tnef::message(file);
        let mut all = tnef::attachments(file);
        let mut attachments: Vec<_> = all.by_ref().take(writer.files_left).collect();
        let count = attachments.len();
        writer.files_left -= count;
        // An attachment without content is a link to a file.
        attachments.retain(|one| one.contents().next().is_some());
        let mut has_more =
            attachments.len() < count || all.next().is_some() || message.is_cut || !message.is_note();
        let max_octets = writer.text_left.min(TEXT_SIZE_FACTOR * file.len());
        let mut rich = Converted::default();
        let mut plain = String::new();
        if let Some(html) = message.html(max_octets) {
            rich.html = html;
        } else if let Some(rtf) = message.rtf.and_then(|rtf| decompress(rtf, max_octets)) {
            writer.text_left -= rtf.len();
            let converted = convert(&rtf, writer.text_left, max_octets - rtf.len());
            has_more |= converted.is_none();
            rich = converted.unwrap_or_default();
        } else {
            // An attempt that has failed has taken time too.
            writer.text_left -= if message.rtf.is_some() { max_octets } else { 0 };
            has_more |= message.rtf.is_some() || message.html.is_some();
        }
        if rich.html.is_empty() {
            let found = message.plain(max_octets);
            has_more |= found.is_none() && message.plain.is_some();
            plain = found.unwrap_or_default();
        }
        has_more |= rich.lacks_picture || rich.pictures.len() > writer.files_left;
        rich.pictures.truncate(writer.files_left);
        writer.files_left -= rich.pictures.len();
        writer.text_left = writer.text_left.saturating_sub(rich.html.len() + plain.len());
        Self { file, message, rich, plain, attachments, has_more }
    }

    /// Returns whether the HTML says all that a plain text says.
    pub(super) fn replaces(&self, text: &str) -> bool {
        let html = self.rich.html.as_str();
        // The plain form of a link or a picture has its URL.
        !html.is_empty() && has_words_of(&[displayed_text(html).as_str(), html], text)
    }

    /// Writes an entity. `depth` counts the messages around it.
    pub(super) fn write(&self, outer: OuterText<'_>, depth: usize, writer: &mut Writer) {
        let used = referenced_ids(self.rich.html.as_bytes());
        let (embedded, files): (Vec<&Attachment<'_>>, Vec<&Attachment<'_>>) = self
            .attachments
            .iter()
            .partition(|one| content_id(one).is_some_and(|id| used.contains(id.as_bytes())));
        let mixed = writer.open("mixed");
        let alternative = outer.entity.filter(|_| !outer.text.trim().is_empty()).map(|entity| {
            let boundary = writer.open("alternative");
            writer.out.extend_from_slice(entity);
            writer.next(boundary);
            boundary
        });
        if self.rich.html.is_empty() {
            let is_repeated = has_words_of(&[outer.text], &self.plain);
            writer.text("plain", if is_repeated { "" } else { self.plain.as_str() });
        } else {
            self.write_html(&embedded, writer);
        }
        if let Some(boundary) = alternative {
            writer.close(boundary);
        }
        for attachment in files {
            writer.next(mixed);
            write_attachment(attachment, depth, writer);
        }
        writer.is_incomplete |= self.has_more;
        // The outermost file contains those of its attached messages.
        if depth == 0 && std::mem::take(&mut writer.is_incomplete) {
            writer.next(mixed);
            let media_type = "application/ms-tnef";
            writer.file(&File { name: "winmail.dat", media_type, id: None, content: self.file });
        }
        writer.close(mixed);
    }

    fn write_html(&self, embedded: &[&Attachment<'_>], writer: &mut Writer) {
        let related = writer.open("related");
        writer.text("html", &self.rich.html);
        for attachment in embedded {
            writer.next(related);
            writer.file(&File { id: content_id(attachment), ..file_of(attachment) });
        }
        for picture in &self.rich.pictures {
            let media_type = &format!("image/{}", picture.subtype);
            writer.next(related);
            writer.file(&File { name: "", media_type, id: Some(&picture.id), content: &picture.content });
        }
        writer.close(related);
    }
}

fn content_id<'a>(attachment: &'a Attachment<'_>) -> Option<&'a str> {
    std::str::from_utf8(bare_id(attachment.content_ids.lines().next()?.as_bytes())).ok()
}

fn file_of<'a>(attachment: &'a Attachment<'_>) -> File<'a> {
    File {
        name: attachment.names().next().unwrap_or_default(),
        media_type: attachment.media_types.lines().next().unwrap_or_default(),
        id: None,
        content: attachment.contents().last().unwrap_or_default(),
    }
}

fn write_attachment(attachment: &Attachment<'_>, depth: usize, writer: &mut Writer) {
    let file = file_of(attachment);
    if file.media_type.eq_ignore_ascii_case("multipart/signed") {
        // Outlook stores a clear-signed entity as a file (MS-OXOSMIME §2.1.3.1).
        return writer.file(&File { name: "signed.eml", media_type: "message/rfc822", ..file });
    }
    if !tnef::is_tnef(file.content) || depth >= TNEF_DEPTH {
        return writer.file(&file);
    }
    let inner = Winmail::read(file.content, writer);
    let Message { subject, sender_name, sender_address, .. } = &inner.message;
    writer.push("Content-Type: message/rfc822\r\n");
    writer.disposition(
        "attachment",
        &if subject.is_empty() { String::new() } else { format!("{subject}.eml") },
    );
    writer.push(&format!("\r\nMIME-Version: 1.0\r\nSubject: {}\r\n", encoded_word(subject)));
    let is_allowed = |octet: u8| octet.is_ascii_alphanumeric() || b"@+-._".contains(&octet);
    if sender_address.contains('@') && sender_address.len() < 256 && sender_address.bytes().all(is_allowed) {
        writer.push(&format!("From: {} <{sender_address}>\r\n", encoded_word(sender_name)));
    } else if !sender_name.is_empty() {
        writer.push(&format!("From: {} :;\r\n", encoded_word(sender_name)));
    }
    inner.write(OuterText::default(), depth + 1, writer);
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|one: char| !one.is_alphanumeric()).filter(|word| !word.is_empty())
}

/// Returns whether `sources` have nearly all words of a text. Two forms of a text differ in a few, such as the
/// numbers of a list.
fn has_words_of(sources: &[&str], text: &str) -> bool {
    let mut missing: HashSet<&str> = words(text).take(COMPARED_WORDS).collect();
    let all = missing.len();
    for word in sources.iter().flat_map(|source| words(source)) {
        missing.remove(word);
    }
    missing.len() <= all / 20
}
