//! `[search]`: the index for full-text search.

use serde::Deserialize;
use sterna_gateway_message::documents::DocumentConverter;

/// `[search]`
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct SearchSection {
    /// Whether this node writes and uses the index.
    pub index: bool,
    /// Whether the index includes the text of attached PDF files and office documents.
    pub documents: bool,
    /// Size of the cache of opened index parts, in octets.
    pub cache_octets: u64,
}

impl SearchSection {
    /// Returns the converter for attached documents. For each document, the converter runs the `sterna`
    /// executable in a new process.
    pub fn document_converter(&self) -> Option<DocumentConverter> {
        // `/proc/self/exe` still refers to the running program after an update has replaced the program's
        // file.
        self.documents.then(|| DocumentConverter::new("/proc/self/exe", &["document-text"]))
    }
}

impl Default for SearchSection {
    fn default() -> Self {
        Self { index: true, documents: true, cache_octets: 64 << 20 }
    }
}
