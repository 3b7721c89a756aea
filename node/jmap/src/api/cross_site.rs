//! Decides which requests may come from web pages of other sites.
//!
//! Pages of the origins in `cors_origins` count as this site. If that list is empty, pages of any origin may
//! send requests (CORS). The webmail's cookie counts only on its own origin, but a browser may add a stored Basic
//! login to a request. A request that needs a CORS preflight is safe: if the fetch would use a stored login, the
//! preflight fails, because the server allows credentials only for listed origins.

use axum::http::header::{self, HeaderMap, HeaderValue};

use crate::context::JmapConfig;

/// The content types with which a page can send a request without a preflight (Fetch §2.2.2).
const FORM_TYPES: [&str; 3] = ["text/plain", "multipart/form-data", "application/x-www-form-urlencoded"];

/// What an endpoint accepts from pages of other sites that are not listed.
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

fn is_listed(origins: &[String], origin: &str) -> bool {
    origins.iter().any(|listed| listed.eq_ignore_ascii_case(origin))
}

/// Returns whether pages of an origin that is not in `cors_origins` may send requests at all.
fn is_tolerated(config: &JmapConfig, origin: &str) -> bool {
    config.cors_origins.is_empty() || is_listed(&config.upload_origins, origin)
}

/// Returns the first item of a field in lower case, or an empty text.
fn first(headers: &HeaderMap, name: &str, separator: char) -> String {
    let value = headers.get(name).and_then(|value| value.to_str().ok()?.split(separator).next());
    value.unwrap_or_default().trim().to_ascii_lowercase()
}

/// Returns the content type of a request without its parameters, or an empty text.
pub(crate) fn media_type(headers: &HeaderMap) -> String {
    first(headers, "content-type", ';')
}

/// Returns the CORS fields of the response to a request (Fetch §3.2.3).
pub(crate) fn response_fields(config: &JmapConfig, request: &HeaderMap, is_preflight: bool) -> HeaderMap {
    let mut fields = HeaderMap::new();
    let text = HeaderValue::from_static;
    if !config.cors_origins.is_empty() {
        fields.insert(header::VARY, text("Origin"));
    }
    let origin = request.get(header::ORIGIN);
    let name = origin.and_then(|origin| origin.to_str().ok()).unwrap_or_default();
    match origin {
        Some(origin) if is_listed(&config.cors_origins, name) => {
            fields.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, origin.clone());
            fields.insert(header::ACCESS_CONTROL_ALLOW_CREDENTIALS, text("true"));
        }
        _ if is_tolerated(config, name) => _ = fields.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, text("*")),
        _ => return fields,
    }
    if is_preflight {
        let allowed = "Accept, Authorization, Cache-Control, Content-Type, Last-Event-ID, X-Requested-With";
        fields.insert(header::ACCESS_CONTROL_ALLOW_HEADERS, text(allowed));
        fields.insert(header::ACCESS_CONTROL_ALLOW_METHODS, text("GET, POST"));
        fields.insert(header::ACCESS_CONTROL_MAX_AGE, text("86400"));
    } else {
        let exposed = "Content-Disposition, Retry-After, WWW-Authenticate";
        fields.insert(header::ACCESS_CONTROL_EXPOSE_HEADERS, text(exposed));
    }
    fields
}

impl OtherSites {
    /// Returns why the request is refused, if it is. `base` is this server's base URL.
    pub(crate) fn refusal(
        self,
        headers: &HeaderMap,
        base: &str,
        config: &JmapConfig,
    ) -> Option<&'static str> {
        let text = |name: &str| headers.get(name).and_then(|value| value.to_str().ok());
        let origin = text("origin").filter(|origin| {
            !origin.eq_ignore_ascii_case(base) && !is_listed(&config.cors_origins, origin)
        })?;
        if !is_tolerated(config, origin) {
            return Some("this origin is not in the server's setting http.cors_origins");
        }
        let may_upload = is_listed(&config.upload_origins, origin);
        // A form or a `no-cors` fetch cannot set an Authorization header, so its login must be a stored one.
        let is_form = match text("sec-fetch-mode") {
            Some(mode) => matches!(mode, "navigate" | "no-cors"),
            // Older browsers send no `Sec-Fetch-Mode`. Their forms are recognized by `Accept: text/html`.
            None => text("accept").is_some_and(|types| types.starts_with("text/html")),
        };
        let is_basic = first(headers, "authorization", ' ') == "basic";
        let media_type = media_type(headers);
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
