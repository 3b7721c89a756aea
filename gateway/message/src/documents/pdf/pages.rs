//! Reads a PDF file page by page, so that a damaged page loses only its own text.

use std::panic::{AssertUnwindSafe, catch_unwind};

use hayro_syntax::Pdf;
use hayro_syntax::object::{self, Array, Dict, Stream};
use hayro_syntax::page::Page;

use super::content::{ContentReader, resources_of};
use super::encoding::text_string;
use super::hyphenation::LineJoiner;
use crate::documents::output::{DocumentError, TextOutput, unreadable};

/// Writes the text of all pages that can be read. Fails if no page can be read. The library rebuilds a damaged
/// cross-reference table, and tries the empty password of files that only forbid changes.
pub(in crate::documents) fn write_text(
    document: &[u8],
    out: &mut TextOutput<'_>,
) -> Result<(), DocumentError> {
    let pdf = Pdf::new(document.to_vec()).map_err(|error| unreadable(format!("{error:?}")))?;
    let mut reader = ContentReader::default();
    let mut joiner = LineJoiner::default();
    let mut has_read = false;
    for page in pdf.pages().iter() {
        has_read |= catch_unwind(AssertUnwindSafe(|| read_page(page, &mut reader))).is_ok();
        for line in reader.layout.take_lines() {
            joiner.push(&line, out)?;
        }
        if out.is_full() {
            break;
        }
    }
    joiner.finish(out)?;
    if has_read { Ok(()) } else { Err(unreadable("no page can be read")) }
}

/// Reads a page with its comments and the values of its form fields (§12.5, §12.7).
fn read_page<'a>(page: &Page<'a>, reader: &mut ContentReader<'a>) {
    reader.read(page.page_stream().unwrap_or_default(), page.resources());
    let Some(annotations) = page.raw().get::<Array<'a>>("Annots") else { return };
    for annotation in annotations.filter_iter::<Dict<'a>>() {
        let text = annotation
            .get::<object::String<'a>>("V")
            .or_else(|| annotation.get::<Dict<'a>>("Parent")?.get("V"))
            .or_else(|| annotation.get("Contents"));
        reader.layout.push_line(text_string(text.as_deref().unwrap_or_default()));
        if let Some(form) = annotation.get::<Dict<'a>>("AP").and_then(|all| all.get::<Stream<'a>>("N"))
            && let Ok(content) = form.decoded()
        {
            reader.read(&content, &resources_of(&form, page.resources()));
        }
    }
}
