//! Metrics of the search index.

use metrics::{counter, describe_counter};
use sterna_gateway_message::documents::Conversion;

const DOCUMENTS: &str = "sterna_search_documents_total";

/// Describes the metrics to the recorder. Metrics that might otherwise never be recorded are also registered
/// with the value zero.
pub fn describe() {
    describe_counter!(DOCUMENTS, "Attached documents whose text was read for the search index, by result");
    for result in ["read", "unreadable"] {
        counter!(DOCUMENTS, "result" => result).increment(0);
    }
}

/// Counts an attached document that was read for the search index.
pub(crate) fn document_read(conversion: Conversion) {
    let result = match conversion {
        Conversion::Read => "read",
        Conversion::Unreadable => "unreadable",
    };
    counter!(DOCUMENTS, "result" => result).increment(1);
}
