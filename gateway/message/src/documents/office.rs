//! Office documents: OOXML (docx, xlsx, pptx) and OpenDocument (odt, ods, odp). Both are archives of XML
//! files.

use std::io::{BufRead, BufReader, Cursor, Read as _};

use quick_xml::Reader;
use quick_xml::events::{BytesStart, Event};
use zip::ZipArchive;

use super::output::{DocumentError, TextOutput, unreadable};

/// Maximum number of octets that are unpacked from an office document.
const DOCUMENT_UNPACKED_OCTETS: u64 = 200 << 20;

/// The elements of an XML file that matter for text extraction. All names are without their namespace prefix.
struct Markup {
    /// Elements that contain displayed text.
    text: &'static [&'static str],
    /// Elements that end a paragraph or a cell.
    ends: &'static [&'static str],
    /// Elements that represent white space.
    spaces: &'static [&'static str],
}

/// The markup of OOXML. The element `v` contains the value of a spreadsheet cell.
const OOXML: Markup = Markup { text: &["t", "v"], ends: &["p", "si", "c"], spaces: &["tab", "br", "cr"] };
const OPEN_DOCUMENT: Markup =
    Markup { text: &["p", "h"], ends: &["p", "h"], spaces: &["s", "tab", "line-break"] };

/// Path prefixes of the files that contain the text of an OOXML document. Styles and slide layouts are left
/// out.
const OOXML_FILES: [&str; 12] = [
    "word/document",
    "word/header",
    "word/footer",
    "word/footnotes",
    "word/endnotes",
    "word/comments",
    "xl/sharedStrings",
    "xl/worksheets/",
    "xl/comments",
    "ppt/slides/",
    "ppt/notesSlides/",
    "ppt/diagrams/data",
];

fn markup(name: &str) -> Option<&'static Markup> {
    match name {
        "content.xml" => Some(&OPEN_DOCUMENT),
        _ if !name.ends_with(".xml") => None,
        _ => OOXML_FILES.iter().any(|start| name.starts_with(start)).then_some(&OOXML),
    }
}

/// Writes the text of a document.
pub(super) fn write_text(document: &[u8], out: &mut TextOutput<'_>) -> Result<(), DocumentError> {
    let mut archive = ZipArchive::new(Cursor::new(document)).map_err(unreadable)?;
    let mut left = DOCUMENT_UNPACKED_OCTETS;
    let mut is_document = false;
    for index in 0..archive.len() {
        let name = archive.name_for_index(index).unwrap_or_default();
        let Some(markup) = markup(name) else { continue };
        is_document = true;
        let file = archive.by_index(index).map_err(unreadable)?;
        let mut file = BufReader::new(file.take(left));
        write_xml(&mut file, markup, out)?;
        left = file.get_ref().limit();
        if out.is_full() {
            return Ok(());
        }
        if left == 0 {
            return Err(unreadable("too large when unpacked"));
        }
    }
    if is_document { Ok(()) } else { Err(unreadable("the archive is not an office document")) }
}

fn write_xml(xml: &mut impl BufRead, markup: &Markup, out: &mut TextOutput<'_>) -> Result<(), DocumentError> {
    let mut reader = Reader::from_reader(xml);
    let mut buffer = Vec::new();
    // Text elements can be nested, for example a comment within a paragraph.
    let mut depth = 0_u32;
    let mut is_reference = false;
    while !out.is_full() {
        buffer.clear();
        match reader.read_event_into(&mut buffer).map_err(unreadable)? {
            Event::Start(element) => {
                let name = element.local_name();
                let name = name.as_ref();
                if name == "c" {
                    is_reference = refers_to_text(&element);
                } else if markup.text.contains(&name) && !(name == "v" && is_reference) {
                    depth += 1;
                }
                if markup.spaces.contains(&name) {
                    out.push(" ")?;
                }
            }
            Event::End(element) => {
                let name = element.local_name();
                let name = name.as_ref();
                if markup.text.contains(&name) && !(name == "v" && is_reference) {
                    depth = depth.saturating_sub(1);
                }
                if markup.ends.contains(&name) {
                    out.push("\n")?;
                }
            }
            Event::Empty(element) => {
                let name = element.local_name();
                if markup.spaces.contains(&name.as_ref()) {
                    out.push(" ")?;
                }
            }
            Event::Text(text) if depth > 0 => out.push(&text)?,
            Event::CData(text) if depth > 0 => out.push(&text)?,
            Event::GeneralRef(reference) if depth > 0 => {
                let character = reference.resolve_char_ref().ok().flatten();
                match quick_xml::escape::resolve_predefined_entity(&reference) {
                    Some(text) => out.push(text)?,
                    None => out.push(character.unwrap_or(' ').encode_utf8(&mut [0; 4]))?,
                }
            }
            Event::Eof => break,
            _ => {}
        }
    }
    Ok(())
}

/// Returns whether the value of this cell is an index into the shared strings, or a boolean.
fn refers_to_text(cell: &BytesStart<'_>) -> bool {
    let kind = cell.try_get_attribute("t").ok().flatten();
    kind.is_some_and(|kind| matches!(kind.value.as_ref(), "s" | "b"))
}
