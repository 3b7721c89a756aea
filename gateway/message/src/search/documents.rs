//! Finds the attachments that need a converter to extract their text.

use super::attached_files::has_ending;
use super::header_text::push_names;
use crate::structure::{Kind, Part, Structure};

/// File name extensions of the documents that are indexed. Many programs send documents as
/// `application/octet-stream`.
const EXTENSIONS: [&str; 19] = [
    "pdf", "rtf", "docx", "docm", "dotx", "xlsx", "xlsm", "xltx", "pptx", "pptm", "ppsx", "potx", "odt",
    "ott", "ods", "ots", "odp", "otp", "odg",
];
/// The starts of the media subtypes of office documents.
const OFFICE_TYPES: [&[u8]; 2] = [b"vnd.openxmlformats-officedocument.", b"vnd.oasis.opendocument."];

/// Returns the attachments that need a converter to extract their text: PDF, office documents, RTF and TNEF.
pub fn documents<'s, 'a>(structure: &'s Structure<'a>) -> impl Iterator<Item = &'s Part<'a>> {
    structure.parts().iter().filter(|part| is_document(part))
}

pub(super) fn is_document(part: &Part<'_>) -> bool {
    let has_start = |start: &&[u8]| {
        part.media_subtype.get(..start.len()).is_some_and(|it| it.eq_ignore_ascii_case(start))
    };
    match part.kind {
        Kind::Leaf => OFFICE_TYPES.iter().any(has_start) || has_ending(part, &EXTENSIONS) || is_tnef(part),
        Kind::Text => part.is_type("text", "pdf") || has_ending(part, &["rtf"]),
        Kind::Multipart | Kind::Message(_) => false,
    }
}

/// Returns whether the type or the name of a part is that of TNEF.
pub(crate) fn is_tnef(part: &Part<'_>) -> bool {
    let mut names = String::new();
    push_names(part, &mut names);
    has_ending(part, &["tnef"]) || names.lines().any(|name| name == "winmail.dat")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Summary;

    #[test]
    fn documents_are_found_by_type_or_name() {
        for (fields, expected) in [
            ("Content-Type: Application/PDF", 1),
            ("Content-Type: application/octet-stream; name=\"Plan.DOCX\"", 1),
            (
                "Content-Type: application/octet-stream\r\nContent-Disposition: attachment; filename*=utf-8''%C3%BC.odt",
                1,
            ),
            ("Content-Type: application/ms-tnef", 1),
            ("Content-Type: application/octet-stream; name=WINMAIL.DAT", 1),
            ("Content-Type: text/plain; name=a.pdf", 0),
            ("Content-Type: application/octet-stream; name=pdf", 0),
            ("Content-Type: image/png", 0),
        ] {
            let message = format!("{fields}\r\n\r\nx");
            let found = documents(&Summary::from_message(message.as_bytes()).structure).count();
            assert_eq!(found, expected, "{fields}");
        }
    }
}
