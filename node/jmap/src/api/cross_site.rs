//! Decides which requests may come from web pages of other sites.
//!
//! Pages of any origin may send requests (CORS). JMAP does not authenticate by cookie, but a browser may add
//! a stored Basic login to a request. A request that needs a CORS preflight is safe: if the fetch would use a
//! stored login, the preflight fails, because the server does not allow credentials.

use axum::http::HeaderMap;

/// The content types with which a page can send a request without a preflight (Fetch §2.2.2).
const FORM_TYPES: [&str; 3] = ["text/plain", "multipart/form-data", "application/x-www-form-urlencoded"];

/// What an endpoint accepts from pages of other sites.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum OtherSites {
    /// Any request. The endpoint changes nothing, and a page cannot read the response to a stored login.
    Read,
    /// A Basic login only with the content type `application/json`, which RFC 8620 §3.1 requires.
    PostJson,
    /// A Basic login only with a content type that needs a preflight.
    PostFile,
    /// Nothing. CORS does not apply to WebSockets, and a browser adds its stored login to the handshake.
    Nothing,
}

impl OtherSites {
    /// Returns why the request is refused, if it is. `base` is this server's base URL. Pages from
    /// `upload_origins` may upload files of any type.
    pub(crate) fn refusal(
        self,
        headers: &HeaderMap,
        base: &str,
        upload_origins: &[String],
    ) -> Option<&'static str> {
        let text = |name: &str| headers.get(name).and_then(|value| value.to_str().ok());
        let origin = text("origin").filter(|origin| !origin.eq_ignore_ascii_case(base))?;
        let may_upload = upload_origins.iter().any(|allowed| allowed.eq_ignore_ascii_case(origin));
        let first = |name: &str, separator: char| {
            let value = text(name).and_then(|value| value.split(separator).next());
            value.unwrap_or_default().trim().to_ascii_lowercase()
        };
        // A form or a `no-cors` fetch cannot set an Authorization header, so its login must be a stored one.
        let is_form = match text("sec-fetch-mode") {
            Some(mode) => matches!(mode, "navigate" | "no-cors"),
            // Older browsers send no `Sec-Fetch-Mode`. Their forms are recognized by `Accept: text/html`.
            None => text("accept").is_some_and(|types| types.starts_with("text/html")),
        };
        let is_basic = first("authorization", ' ') == "basic";
        let media_type = first("content-type", ';');
        let has_form_type = media_type.is_empty() || FORM_TYPES.iter().any(|one| media_type.starts_with(one));
        match self {
            Self::Nothing => Some("pages of other sites cannot open a WebSocket"),
            Self::PostJson | Self::PostFile if is_form => {
                Some("forms of other sites cannot send JMAP requests")
            }
            Self::PostJson if is_basic && media_type != "application/json" => {
                Some("pages of other sites must send the type application/json")
            }
            Self::PostFile if is_basic && has_form_type && !may_upload => {
                Some("pages of other sites must upload this file with the type application/octet-stream")
            }
            Self::Read | Self::PostJson | Self::PostFile => None,
        }
    }
}
