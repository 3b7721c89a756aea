//! Extracts the text of a PDF file page by page, so that a damaged page loses only its own text.

use std::panic::{AssertUnwindSafe, catch_unwind};

use pdf_extract::{Document, PlainTextOutput, output_doc_page};

use super::output::{DocumentError, TextOutput, unreadable};

/// Writes the text of all pages that can be read. Fails if no page can be read.
pub(super) fn write_text(document: &[u8], out: &mut TextOutput<'_>) -> Result<(), DocumentError> {
    let document = guarded(|| open(document))?;
    let mut read = 0;
    let mut failure = None;
    for page in guarded(|| Ok(document.get_pages()))?.into_keys() {
        let mut text = String::new();
        let result = guarded(|| {
            output_doc_page(&document, &mut PlainTextOutput::new(&mut text), page).map_err(unreadable)
        });
        match result {
            Ok(()) => read += 1,
            Err(error) => failure = Some(error),
        }
        out.push(&text)?;
        out.push("\n")?;
        if out.is_full() {
            return Ok(());
        }
    }
    failure.filter(|_| read == 0).map_or(Ok(()), Err)
}

fn open(document: &[u8]) -> Result<Document, DocumentError> {
    let mut document = Document::load_mem(document).map_err(unreadable)?;
    if document.is_encrypted() {
        // Many files are encrypted only to forbid changes. Such files open with an empty password.
        document.decrypt("").map_err(unreadable)?;
    }
    Ok(document)
}

/// Turns a panic into an error, because the PDF library panics on unexpected input.
fn guarded<T>(read: impl FnOnce() -> Result<T, DocumentError>) -> Result<T, DocumentError> {
    catch_unwind(AssertUnwindSafe(read)).unwrap_or_else(|_| Err(unreadable("unexpected content")))
}
