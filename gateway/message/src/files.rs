//! Decides which parts of a message are files for its reader: they give it a paperclip, and a search for files
//! finds their names. Its text, its signatures and the pictures that its HTML embeds are no files.

use std::borrow::Cow;
use std::collections::HashSet;

use memchr::memmem;
use percent_encoding::percent_decode;

use crate::part_encoding::as_usize;
use crate::search::documents::is_tnef;
use crate::search::{RawCharset, push_names, push_names_in};
use crate::signed_data;
use crate::structure::{Kind, Part, Structure};
use crate::transfer_encoding::decode_part;

/// Octets of a message's HTML that are searched for pictures. If it has more, all count as embedded.
const SEARCHED_HTML_OCTETS: u64 = 256 << 10;
/// Further references of HTML to parts are ignored.
const REFERENCES: usize = 1_000;

const SIGNATURE_TYPES: [&str; 3] = ["pgp-signature", "pkcs7-signature", "x-pkcs7-signature"];
/// Subtypes of `text` that are another form of the text, or an invitation.
const OTHER_FORMS: [&str; 4] = ["calendar", "enriched", "watch-html", "x-amp-html"];
const PICTURE_ENDINGS: [&str; 6] = [".png", ".jpg", ".jpeg", ".gif", ".bmp", ".webp"];

/// What only the content of a message shows about its files. A summary of an earlier release has neither mark.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub struct FileMarks {
    /// Whether the message has wrappers, and no file once they are unwrapped.
    pub wraps_no_file: bool,
    /// Whether a picture has a Content-ID to which no HTML refers.
    pub has_unused_picture: bool,
}

/// Returns the indexes of the parts that may hold an entity: an opaque S/MIME signature, or `winmail.dat`. Those
/// of attached messages are left out.
pub fn wrappers(structure: &Structure<'_>) -> impl Iterator<Item = usize> {
    let is_wrapper =
        |part: &Part<'_>| part.kind == Kind::Leaf && (signed_data::is_declared(part) || is_tnef(part));
    own_parts(structure).filter(move |index| is_wrapper(&structure.parts()[*index]))
}

/// Returns the indexes of the parts that are not within an attached message.
pub(crate) fn own_parts(structure: &Structure<'_>) -> impl Iterator<Item = usize> {
    std::iter::successors(Some(0), move |index: &usize| {
        let is_multipart = structure.parts()[*index].kind == Kind::Multipart;
        let next = if is_multipart { index + 1 } else { structure.subtree(*index).end };
        (next < structure.parts().len()).then_some(next)
    })
}

/// Returns the indexes of the files. An attached message is one file.
pub(crate) fn files(structure: &Structure<'_>, marks: FileMarks) -> Vec<usize> {
    if marks.wraps_no_file {
        return Vec::new();
    }
    let parts = structure.parts();
    let has_html = own_parts(structure).any(|index| is_html(&parts[index]));
    let is_embedded = |part: &Part<'_>| has_html && !marks.has_unused_picture && may_be_embedded(part);
    let mut found = Vec::new();
    if parts[0].kind != Kind::Multipart && is_file(&parts[0], None) {
        found.push(0);
    }
    for parent in own_parts(structure).filter(|index| parts[*index].kind == Kind::Multipart) {
        for index in structure.children(parent) {
            let part = &parts[index];
            let later_in = (index > parent + 1).then_some(&parts[parent]);
            if part.kind != Kind::Multipart && is_file(part, later_in) && !is_embedded(part) {
                found.push(index);
            }
        }
    }
    found
}

/// Appends the names of the files, folded for comparison, one per line.
pub(crate) fn push_file_names(structure: &Structure<'_>, marks: FileMarks, out: &mut String) {
    let charset = RawCharset::of(structure);
    for index in files(structure, marks) {
        push_names_in(&structure.parts()[index], charset, out);
    }
}

/// `later_in` is the multipart around the part, unless the part is its first.
fn is_file(part: &Part<'_>, later_in: Option<&Part<'_>>) -> bool {
    let is_later_in = |subtype: &str| later_in.is_some_and(|parent| parent.is_type("multipart", subtype));
    let names = names_of(part);
    // A mailing list can take a signature out of its multipart. One with another name is that of a file.
    let has_signature_type = SIGNATURE_TYPES.iter().any(|subtype| part.is_type("application", subtype));
    let has_signature_name = names.starts_with("signature.asc\n");
    let is_signature = is_later_in("signed") && (has_signature_type || has_signature_name)
        || names.starts_with("smime.p7s\n")
        || has_signature_type && (names.is_empty() || has_signature_name);
    if is_signature || part.is_type("application", "pgp-encrypted") && later_in.is_none() {
        return false;
    }
    if part.is_type("text", "plain") || part.is_type("text", "html") {
        return part.is_attachment() || is_later_in("related") || later_in.is_some() && !names.is_empty();
    }
    !names.is_empty() || !OTHER_FORMS.iter().any(|subtype| part.is_type("text", subtype))
}

fn names_of(part: &Part<'_>) -> String {
    let mut names = String::new();
    push_names(part, &mut names);
    names
}

fn is_html(part: &Part<'_>) -> bool {
    part.is_type("text", "html") && !part.is_attachment()
}

fn may_be_embedded(part: &Part<'_>) -> bool {
    let has_ending = |name: &str| PICTURE_ENDINGS.iter().any(|ending| name.ends_with(ending));
    part.id.is_some()
        && !part.is_attachment()
        && (part.media_type.eq_ignore_ascii_case(b"image") || names_of(part).lines().any(has_ending))
}

/// Returns the value of [`FileMarks::has_unused_picture`].
pub(crate) fn has_unused_picture(structure: &Structure<'_>, message: &[u8]) -> bool {
    let parts = || own_parts(structure).map(|index| &structure.parts()[index]);
    let texts = || parts().filter(|part| is_html(part));
    let ids = parts().filter(|part| may_be_embedded(part)).filter_map(|part| part.id.as_deref());
    let mut ids = ids.peekable();
    if ids.peek().is_none() || texts().map(Part::octets).sum::<u64>() > SEARCHED_HTML_OCTETS {
        return false;
    }
    let html = texts().filter_map(|part| decode_part(&part.encoding, &message[as_usize(&part.body)]));
    let html = html.collect::<Vec<_>>().join(&b'\n');
    let used = referenced_ids(&html);
    !html.is_empty() && ids.any(|id| !used.contains(bare_id(id)))
}

/// Returns the Content-IDs in the `cid:` URLs of HTML (RFC 2392).
pub(crate) fn referenced_ids(html: &[u8]) -> HashSet<Cow<'_, [u8]>> {
    /// No line of a header is longer.
    const ID_OCTETS: usize = 1_000;
    let is_end = |octet: &u8| octet.is_ascii_whitespace() || b"\"')>".contains(octet);
    let starts = memmem::find_iter(html, b"cid:").chain(memmem::find_iter(html, b"CID:"));
    let rests = starts.take(REFERENCES).map(|at| &html[at + 4..html.len().min(at + ID_OCTETS)]);
    rests.filter_map(|rest| rest.split(is_end).next()).map(|id| percent_decode(id).into()).collect()
}

/// Returns a Content-ID without its angle brackets.
pub(crate) fn bare_id(id: &[u8]) -> &[u8] {
    let mut pieces = id.split(|octet| b"<>".contains(octet)).map(<[u8]>::trim_ascii);
    pieces.find(|piece| !piece.is_empty()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use crate::Summary;

    const HTML: &str = "Content-Type: text/html\r\n\r\n<img src='cid:a%40b'>";
    const PLAIN: &str = "\r\ntext";

    #[test]
    fn files_are_what_readers_offer() {
        for (subtype, text, fields, is_file) in [
            ("mixed", PLAIN, "application/pdf\r\nContent-Disposition: inline; filename=inv.pdf", true),
            ("related", HTML, "application/pdf\r\nContent-Disposition: inline\r\nContent-ID: <a@b>", true),
            ("mixed", PLAIN, "image/jpeg\r\nContent-Disposition: inline\r\nContent-ID: <a@b>", true),
            ("related", HTML, "image/jpeg\r\nContent-ID: <unused@b>", true),
            ("mixed", PLAIN, "text/plain; name=a.log\r\nContent-Disposition: inline", true),
            ("mixed", PLAIN, "message/rfc822\r\nContent-Disposition: inline", true),
            ("mixed", PLAIN, "application/pgp-signature; name=release.tar.asc", true),
            ("signed", PLAIN, "application/pdf; name=terms.pdf", true),
            ("related", HTML, "image/png; name=logo.png\r\nContent-ID: <a@b>", false),
            ("mixed", HTML, "application/octet-stream; name=logo.PNG\r\nContent-ID: <a@b>", false),
            (
                "signed",
                PLAIN,
                "application/pgp-signature; name=a.asc\r\nContent-Disposition: attachment",
                false,
            ),
            ("mixed", PLAIN, "application/x-pkcs7-signature; name=smime.p7s", false),
            ("alternative", PLAIN, "text/calendar; method=REQUEST", false),
            ("mixed", HTML, "text/plain", false),
        ] {
            let message = format!(
                "Content-Type: multipart/{subtype}; boundary=b\r\n\r\n--b\r\n{text}\r\n--b\r\n\
                 Content-Type: {fields}\r\n\r\nx\r\n--b--\r\n"
            );
            let stored = Summary::from_message(message.as_bytes()).encode_whole();
            assert_eq!(Summary::decode(&stored).expect("own encoding").has_files(), is_file, "{fields}");
        }
    }
}
