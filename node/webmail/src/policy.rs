//! The content security policies. The webmail shares its origin with the console, so they name paths.
//!
//! A browser ignores the path of a source after a redirect. No route below `/mail/` or `/jmap/` may therefore redirect.

use aws_lc_rs::digest;
use axum::http::{HeaderMap, HeaderName, HeaderValue, header};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use sterna_node_driver::http_login::{is_secure, requested_host};

/// For a response that is not meant to be a document.
pub(crate) const INERT: &str = "sandbox; default-src 'none'; frame-ancestors 'none'";

/// For the worker that starts the one that draws a PDF. That one has a `data:` URL, and so an opaque origin and this
/// policy.
pub(crate) const PDF_WORKER: &str =
    "default-src 'none'; script-src data: 'wasm-unsafe-eval'; worker-src data:; frame-ancestors 'none'";

/// The paths that the page and its worker may request. Each is whole: some proxies would resolve `/jmap/..%2Fv1`.
const PATHS: [&str; 14] = [
    "/jmap/session",
    "/jmap/api",
    "/jmap/upload",
    "/jmap/download",
    "/jmap/eventsource",
    "/mail/session",
    "/mail/account",
    "/mail/filter",
    "/mail/paused",
    "/mail/senders",
    "/mail/preferences",
    "/mail/image",
    "/mail/unsubscribe",
    "/mail/texts.json",
];

/// A second policy, which a request must satisfy too. It fixes the host and the port, which [`Origin`] may leave open.
const OWN_ORIGIN: &str = "default-src 'self' 'unsafe-inline' blob: data:";

/// The origin that the browser has addressed, as far as a policy can name it.
pub(crate) struct Origin<'h> {
    /// `s` for HTTPS.
    tls: &'static str,
    /// `*` for an IPv6 address, for which policies have no syntax, and for an invalid name.
    host: &'h str,
}

impl<'h> Origin<'h> {
    pub(crate) fn of(is_public: bool, headers: &'h HeaderMap) -> Self {
        let host = requested_host(is_public, headers).and_then(|host| host.split(':').next());
        let host = host.filter(|host| !host.is_empty() && !host.contains(['[', ']']));
        Self { tls: if is_secure(is_public, headers) { "s" } else { "" }, host: host.unwrap_or("*") }
    }

    /// Returns the source for a path. It leaves the port open, because many proxies remove that from `Host`.
    fn source(&self, path: &str) -> String {
        format!("http{}://{}:*{path}", self.tls, self.host)
    }

    fn connections(&self) -> String {
        format!("connect-src {}", PATHS.map(|path| self.source(path)).join(" "))
    }

    /// Returns the header fields with the policies of the page, which has one inline script.
    pub(crate) fn page(&self, inline_script: &str) -> HeaderMap {
        let scripts =
            ["/mail/app.js", "/mail/extras.js", "/mail/grid.js"].map(|path| self.source(path)).join(" ");
        let policy = [
            "default-src 'none'".to_owned(),
            format!("script-src {scripts} {}", script_hash(inline_script)),
            format!("style-src {} 'unsafe-inline'", self.source("/mail/app.css")),
            format!("img-src {} blob: data:", self.source("/mail/")),
            format!("{} {}", self.connections(), self.source("/mail/pdf.bin")),
            // Any URL can be made to return an error page without a policy, whose `fetch` would reach the admin API.
            "frame-src 'none'".to_owned(),
            format!("worker-src {} {}", self.source("/mail/worker.js"), self.source("/mail/pdf.js")),
            format!("manifest-src {}", self.source("/mail/manifest.webmanifest")),
            "media-src blob:; form-action 'none'; base-uri 'none'; frame-ancestors 'none'".to_owned(),
            "require-trusted-types-for 'script'; trusted-types dompurify worker pdf".to_owned(),
        ];
        let mut fields = with_own_origin(&policy.join("; "));
        // Windows stay connected only if both have this field. No other response of this origin may have it.
        let opener = HeaderName::from_static("cross-origin-opener-policy");
        fields.insert(opener, HeaderValue::from_static("same-origin"));
        fields
    }

    /// Returns the header fields with the policies of the service worker, which does not inherit those of the page.
    pub(crate) fn worker(&self) -> HeaderMap {
        with_own_origin(&format!(
            "default-src 'none'; img-src {}; {}",
            self.source("/mail/"),
            self.connections()
        ))
    }
}

fn with_own_origin(policy: &str) -> HeaderMap {
    let mut fields = fields(policy);
    fields.append(header::CONTENT_SECURITY_POLICY, HeaderValue::from_static(OWN_ORIGIN));
    fields
}

/// Returns the header field for a policy.
pub(crate) fn fields(policy: &str) -> HeaderMap {
    let value = policy.parse().expect("a policy is printable ASCII");
    HeaderMap::from_iter([(header::CONTENT_SECURITY_POLICY, value)])
}

/// Returns the source that allows an inline script.
pub(crate) fn script_hash(script: &str) -> String {
    format!("'sha256-{}'", STANDARD.encode(digest::digest(&digest::SHA256, script.as_bytes())))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_valid_hosts_reach_policy() {
        for (host, expected) in [
            ("mail.example.org", "mail.example.org"),
            ("127.0.0.1:8080", "127.0.0.1"),
            ("[::1]:8080", "*"),
            (":443", "*"),
            ("a.example; connect-src *", "*"),
            ("a.example/v1/ b.example", "*"),
        ] {
            let headers = HeaderMap::from_iter([(header::HOST, HeaderValue::from_static(host))]);
            assert_eq!(Origin::of(true, &headers).source("/mail/"), format!("https://{expected}:*/mail/"));
        }
    }
}
