//! The files of the client.

use axum::http::{HeaderMap, Uri};
use axum::response::Response;
use sterna_node_console::StaticFile;

/// The inline script of the page. It sends the first JMAP requests while the other files load.
pub(crate) const BOOT_SCRIPT: &str = include_str!("../served/boot.js");

/// For a URL that names the version of its content.
pub(crate) const IMMUTABLE: &str = "max-age=31536000, immutable";

/// A file below `/mail/`.
pub(crate) struct File {
    pub(crate) name: &'static str,
    pub(crate) content: StaticFile,
}

macro_rules! served {
    ($name:literal) => {
        File { name: $name, content: StaticFile::new($name, include_bytes!(concat!("../served/", $name))) }
    };
}

/// Returns all files.
pub(crate) fn all() -> Vec<File> {
    vec![
        served!("app.js"),
        served!("app.css"),
        served!("app.js.map"),
        served!("app.css.map"),
        served!("extras.js"),
        served!("extras.js.map"),
        served!("grid.js"),
        served!("worker.js"),
        served!("pdf.js"),
        served!("pdf.bin"),
        served!("icon.svg"),
        served!("icon-192.png"),
        served!("icon-512.png"),
        served!("badge.png"),
        served!("licenses.txt"),
    ]
}

/// Returns whether the query of a URL names this version.
pub(crate) fn names_version(uri: &Uri, version: &str) -> bool {
    uri.query().and_then(|query| query.strip_prefix("v=")) == Some(version)
}

impl File {
    /// Returns the file, or `304`. During an upgrade a page may name a version that this node does not have. The
    /// browser then gets this node's, and must not keep it.
    pub(crate) async fn answer(&self, uri: &Uri, request: &HeaderMap) -> Response {
        let caching = if names_version(uri, self.content.version()) { IMMUTABLE } else { "no-cache" };
        self.content.answer(request, caching).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn boot_script_cannot_end_its_element() {
        let script = BOOT_SCRIPT.to_ascii_lowercase();
        assert!(["</script", "<!--", "\r"].iter().all(|text| !script.contains(text)));
    }
}
