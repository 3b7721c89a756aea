//! Writes the XML of CalDAV and CardDAV, and reads the answers.

/// An object in a multistatus.
pub(crate) struct Resource {
    pub(crate) path: String,
    /// `None` if the object is gone.
    pub(crate) etag: Option<String>,
    /// Its content lines, if the request has asked for them: unfolded, and each ending with LF.
    pub(crate) text: String,
}

/// Returns a document whose root declares the prefixes `d` (WebDAV), `c` (CalDAV) and `r` (CardDAV).
pub(crate) fn document(root: &str, content: &str) -> String {
    let prefixes =
        "xmlns:d='DAV:' xmlns:c='urn:ietf:params:xml:ns:caldav' xmlns:r='urn:ietf:params:xml:ns:carddav'";
    format!("<{root} {prefixes}>{content}</{root}>")
}

/// Returns the content of each element with this local name that has an end tag.
pub(crate) fn elements<'a>(xml: &'a str, name: &str) -> Vec<&'a str> {
    let content = |at: usize| {
        let (tag, rest) = xml[at + 1..].split_once('>')?;
        let qualified = tag.split(' ').next()?;
        let is_start =
            !tag.starts_with('/') && !tag.ends_with('/') && qualified.rsplit(':').next() == Some(name);
        is_start.then(|| rest.split(&format!("</{qualified}>")).next()).flatten()
    };
    xml.match_indices('<').filter_map(|(at, _)| content(at)).collect()
}

/// Returns the responses of a multistatus, except for those about collections.
pub(crate) fn resources(xml: &str) -> Vec<Resource> {
    let resource = |response: &str| {
        let first = |name: &str| elements(response, name).first().map(|text| unescape(text));
        let text = first("calendar-data").or_else(|| first("address-data")).unwrap_or_default();
        let path = first("href").filter(|path| !path.ends_with('/'))?;
        Some(Resource { path, etag: first("getetag"), text: text.replace("\n ", "") })
    };
    elements(xml, "response").into_iter().filter_map(resource).collect()
}

/// Also removes each CR.
fn unescape(text: &str) -> String {
    let replacements =
        [("&#13;", ""), ("\r", ""), ("&quot;", "\""), ("&lt;", "<"), ("&gt;", ">"), ("&amp;", "&")];
    replacements.iter().fold(text.to_owned(), |text, (from, to)| text.replace(from, to))
}
