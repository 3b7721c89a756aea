//! Collects the text of a document up to a limit.

use std::io::{self, Write};

/// Why some or all of a document's text could not be extracted.
#[derive(Debug, thiserror::Error)]
pub(super) enum DocumentError {
    /// The document is damaged, encrypted or of an unknown format.
    #[error("{0}")]
    Unreadable(String),
    /// The process that reads the output has closed the pipe.
    #[error(transparent)]
    Output(#[from] io::Error),
}

/// Creates the error for a document that cannot be read.
pub(super) fn unreadable(reason: impl ToString) -> DocumentError {
    DocumentError::Unreadable(reason.to_string())
}

/// The destination of a document's text. Text beyond the limit is dropped.
pub(super) struct TextOutput<'w> {
    writer: &'w mut dyn Write,
    left: usize,
}

impl<'w> TextOutput<'w> {
    /// Creates an output that accepts at most `octets` octets.
    pub(super) fn new(writer: &'w mut dyn Write, octets: usize) -> Self {
        Self { writer, left: octets }
    }

    /// Returns whether the limit is reached.
    pub(super) fn is_full(&self) -> bool {
        self.left == 0
    }

    /// Appends text, as far as the limit allows.
    pub(super) fn push(&mut self, text: &str) -> io::Result<()> {
        let fitting = text.floor_char_boundary(self.left);
        self.writer.write_all(&text.as_bytes()[..fitting])?;
        self.left = if fitting < text.len() { 0 } else { self.left - fitting };
        Ok(())
    }
}
