//! Office documents: OOXML (docx, xlsx, pptx) and OpenDocument (odt, ods, odp). Both are archives of XML
//! files.

use std::io::{BufRead, BufReader, Cursor, Read as _};

use quick_xml::Reader;
use quick_xml::events::{BytesStart, Event};
use zip::ZipArchive;

use super::cell_numbers::{NumberFormats, attribute};
use super::output::{DocumentError, TextOutput, unreadable};

/// Maximum number of octets that are unpacked from an office document.
const DOCUMENT_UNPACKED_OCTETS: u64 = 200 << 20;

/// The elements of an XML file that matter for text extraction. All names are without their namespace prefix.
struct Markup {
    /// Elements that contain displayed text.
    text: &'static [&'static str],
    /// Elements that end a paragraph or a cell.
    ends: &'static [&'static str],
    /// Elements that represent white space, or whose text does not continue the word before them.
    spaces: &'static [&'static str],
}

/// The markup of OOXML. The element `v` contains the value of a spreadsheet cell.
const OOXML: Markup = Markup {
    text: &["t", "v", "text"],
    ends: &["p", "si", "c", "v", "text"],
    spaces: &["tab", "ptab", "br", "cr", "rPh", "txbxContent"],
};
const OPEN_DOCUMENT: Markup = Markup {
    text: &["p", "h"],
    ends: &["p", "h", "note-citation", "creator", "desc"],
    spaces: &["s", "tab", "line-break", "p", "note", "annotation", "frame"],
};
/// The page headers and footers of a worksheet. Their text contains codes such as `&C`.
const SHEET_MARGINS: [&str; 6] =
    ["oddHeader", "oddFooter", "evenHeader", "evenFooter", "firstHeader", "firstFooter"];

/// Path prefixes of the files that contain the text of an OOXML document. Styles and slide layouts are left
/// out.
const OOXML_FILES: [&str; 21] = [
    "word/document",
    "word/header",
    "word/footer",
    "word/footnotes",
    "word/endnotes",
    "word/comments",
    "word/charts/chart",
    "word/diagrams/data",
    "xl/workbook",
    "xl/charts/chart",
    "xl/diagrams/data",
    "xl/drawings/",
    "xl/threadedComments/",
    "xl/sharedStrings",
    "xl/worksheets/",
    "xl/comments",
    "ppt/charts/chart",
    "ppt/comments/",
    "ppt/slides/",
    "ppt/notesSlides/",
    "ppt/diagrams/data",
];

fn markup(name: &str) -> Option<&'static Markup> {
    match name {
        // The master pages in `styles.xml` have the headers and footers. Embedded objects are in folders.
        "content.xml" | "styles.xml" => Some(&OPEN_DOCUMENT),
        _ if name.ends_with("/content.xml") => Some(&OPEN_DOCUMENT),
        _ if !name.ends_with(".xml") => None,
        _ => OOXML_FILES.iter().any(|start| name.starts_with(start)).then_some(&OOXML),
    }
}

/// Writes the text of a document.
pub(super) fn write_text(document: &[u8], out: &mut TextOutput<'_>) -> Result<(), DocumentError> {
    let mut archive = ZipArchive::new(Cursor::new(document)).map_err(unreadable)?;
    let mut left = DOCUMENT_UNPACKED_OCTETS;
    let mut formats = NumberFormats::default();
    for name in ["xl/workbook.xml", "xl/styles.xml"] {
        let Ok(file) = archive.by_name(name) else { continue };
        let mut file = BufReader::new(file.take(left));
        formats.read(&mut file);
        left = file.get_ref().limit();
    }
    let mut outcome = Ok(());
    let mut is_document = false;
    for index in 0..archive.len() {
        let name = archive.name_for_index(index).unwrap_or_default();
        let Some(markup) = markup(name) else { continue };
        is_document = true;
        let file = archive.by_index(index).map_err(unreadable)?;
        let mut file = BufReader::new(file.take(left));
        // A damaged file of the archive loses only its own text.
        outcome = outcome.and(write_xml(&mut file, markup, &formats, out));
        left = file.get_ref().limit();
        if out.is_full() {
            return Ok(());
        }
        if left == 0 {
            return Err(unreadable("too large when unpacked"));
        }
    }
    if is_document { outcome } else { Err(unreadable("the archive is not an office document")) }
}

/// What the value of the current cell is.
#[derive(Clone, Copy, PartialEq, Eq)]
enum CellValue {
    Text,
    /// An index into the shared strings, or a boolean.
    Hidden,
    Number {
        style: usize,
    },
}

impl CellValue {
    fn of(cell: &BytesStart<'_>) -> Self {
        match attribute(cell, "t").as_deref() {
            Some("s" | "b") => Self::Hidden,
            Some("n") | None => {
                Self::Number { style: attribute(cell, "s").and_then(|it| it.parse().ok()).unwrap_or(0) }
            }
            Some(_) => Self::Text,
        }
    }
}

fn write_xml(
    xml: &mut impl BufRead,
    markup: &Markup,
    formats: &NumberFormats,
    out: &mut TextOutput<'_>,
) -> Result<(), DocumentError> {
    let mut reader = Reader::from_reader(xml);
    let mut buffer = Vec::new();
    // Text elements can be nested, for example a comment within a paragraph.
    let mut depth = 0_u32;
    let mut value = CellValue::Text;
    let is_text = |name: &str| markup.text.contains(&name) || SHEET_MARGINS.contains(&name);
    while !out.is_full() {
        buffer.clear();
        match reader.read_event_into(&mut buffer).map_err(unreadable)? {
            Event::Start(element) => {
                let name = element.local_name();
                if name.as_ref() == "c" {
                    value = CellValue::of(&element);
                }
                depth += u32::from(is_text(name.as_ref()));
                write_tag(&element, markup, out)?;
            }
            Event::End(element) => {
                let name = element.local_name();
                let name = name.as_ref();
                depth = depth.saturating_sub(u32::from(is_text(name)));
                if markup.ends.contains(&name) || SHEET_MARGINS.contains(&name) {
                    value = CellValue::Text;
                    out.push("\n")?;
                }
            }
            Event::Empty(element) => write_tag(&element, markup, out)?,
            Event::Text(text) if depth > 0 => match value {
                // Excel escapes the CR of a line break within a cell.
                CellValue::Text => out.push(&text.replace("_x000D_", " "))?,
                CellValue::Number { style } => out.push(&formats.shown(&text, style))?,
                CellValue::Hidden => {}
            },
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

/// Writes the text for which a start tag stands.
fn write_tag(element: &BytesStart<'_>, markup: &Markup, out: &mut TextOutput<'_>) -> std::io::Result<()> {
    match element.local_name().as_ref() {
        "noBreakHyphen" => out.push("-"),
        "sheet" => {
            let name = attribute(element, "name").unwrap_or_default() + "\n";
            out.push(&quick_xml::escape::unescape(&name).unwrap_or_default())
        }
        name if markup.spaces.contains(&name) => out.push(" "),
        _ => Ok(()),
    }
}
