//! Finds the attachments that need a converter to extract their text.

use super::header_text::push_names;
use crate::structure::{Kind, Part, Structure};

/// Media types of the documents that are indexed, with their file name extensions. The extension is checked
/// too, because many programs send documents as `application/octet-stream`.
const DOCUMENTS: [(&str, &str); 8] = [
    ("pdf", ".pdf"),
    ("rtf", ".rtf"),
    ("vnd.openxmlformats-officedocument.wordprocessingml.document", ".docx"),
    ("vnd.openxmlformats-officedocument.spreadsheetml.sheet", ".xlsx"),
    ("vnd.openxmlformats-officedocument.presentationml.presentation", ".pptx"),
    ("vnd.oasis.opendocument.text", ".odt"),
    ("vnd.oasis.opendocument.spreadsheet", ".ods"),
    ("vnd.oasis.opendocument.presentation", ".odp"),
];

/// Returns the attachments that need a converter to extract their text: PDF, office documents and RTF.
pub fn documents<'s, 'a>(structure: &'s Structure<'a>) -> impl Iterator<Item = &'s Part<'a>> {
    structure.parts().iter().filter(|part| part.kind == Kind::Leaf && is_document(part))
}

fn is_document(part: &Part<'_>) -> bool {
    if DOCUMENTS.iter().any(|(subtype, _)| part.is_type("application", subtype)) {
        return true;
    }
    let mut names = String::new();
    push_names(part, &mut names);
    names.lines().any(|name| DOCUMENTS.iter().any(|(_, end)| name.ends_with(end)))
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
