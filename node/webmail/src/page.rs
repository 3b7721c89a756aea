//! The page, and what replaces it without a session.

use axum::http::{HeaderMap, StatusCode};
use axum::response::{Html, IntoResponse, Response};
use serde_json::Value;
use sterna_node_driver::browser::{MailRefusal, is_secure_context};

use crate::context::{Port, User};
use crate::files::{BOOT_SCRIPT, File};
use crate::policy::{self, Origin};
use crate::session;

const HEAD: &str = "<!doctype html><html lang=\"en\"><head><meta charset=\"utf-8\">\
    <meta name=\"viewport\" content=\"width=device-width, initial-scale=1, viewport-fit=cover, \
    interactive-widget=resizes-content\"><meta name=\"color-scheme\" content=\"light dark\"><title>Mail</title>";

/// Leads to the login, and keeps the fragment. A link from another site arrives without the cookie. The login page then
/// finds the session, and returns at once.
const TO_LOGIN: &str = r"location.replace('/#/webmail' + location.hash.replace(/^#\/?/, '/'))";

const NEEDS_SCRIPTS: &str =
    "<noscript>The webmail needs JavaScript. <span lang=\"zh\">网页邮箱需要 JavaScript。</span></noscript>";
const NEEDS_HTTPS: &str = "<p>The webmail needs HTTPS. A reverse proxy must send <code>X-Forwarded-Proto: https</code>.</p>\
    <p lang=\"zh\">网页邮箱需要 HTTPS。反向代理必须发送 <code>X-Forwarded-Proto: https</code>。</p>";
const UNAVAILABLE: &str = "<p>The server is not responding. Reload this page in a moment.</p>\
    <p lang=\"zh\">服务器没有响应，请稍后刷新此页面。</p>";

/// Returns the elements that load the client's files, with the versions in `files`.
pub(crate) fn links(files: &[File]) -> String {
    let url = |name: &str| {
        let file = files.iter().find(|file| file.name == name).expect("the client has this file");
        format!("/mail/{name}?v={}", file.content.version())
    };
    format!(
        "<link rel=\"stylesheet\" href=\"{}\"><script type=\"module\" src=\"{}\"></script>\
         <link rel=\"icon\" href=\"{}\" type=\"image/svg+xml\"><link rel=\"apple-touch-icon\" href=\"{}\">\
         <link rel=\"manifest\" href=\"/mail/manifest.webmanifest\" crossorigin=\"use-credentials\">",
        url("app.css"),
        url("app.js"),
        url("icon.svg"),
        url("icon-192.png"),
    )
}

/// Returns the page. `links` is the result of [`links`].
pub(crate) async fn page(
    port: &Port,
    links: &str,
    user: Result<User, MailRefusal>,
    headers: &HeaderMap,
) -> Response {
    let notice = |status: StatusCode, text: &str| {
        (status, Html(format!("{HEAD}</head><body>{text}</body></html>"))).into_response()
    };
    if !is_secure_context(port.is_public, headers) {
        return notice(StatusCode::FORBIDDEN, NEEDS_HTTPS);
    }
    let login = match user {
        Ok(User(login)) => login,
        Err(MailRefusal::Unavailable) => return notice(StatusCode::SERVICE_UNAVAILABLE, UNAVAILABLE),
        Err(MailRefusal::NoSession | MailRefusal::WrongToken) => {
            let policy = format!(
                "default-src 'none'; script-src {}; frame-ancestors 'none'",
                policy::script_hash(TO_LOGIN)
            );
            let page = format!("{HEAD}<script>{TO_LOGIN}</script></head><body>{NEEDS_SCRIPTS}</body></html>");
            return (policy::fields(&policy), Html(page)).into_response();
        }
    };
    let start = embedded(&session::start(port, &login).await);
    // The inline script comes before the style sheet, for which it would wait.
    let page = format!(
        "{HEAD}<script type=\"application/json\" id=\"start\">{start}</script><script>{BOOT_SCRIPT}</script>{links}\
         </head><body><div id=\"app\"></div>{NEEDS_SCRIPTS}</body></html>"
    );
    (Origin::of(port.is_public, headers).page(BOOT_SCRIPT), Html(page)).into_response()
}

/// Returns JSON for a `script` element. Only `<` can end that element or begin a comment in it.
fn embedded(value: &Value) -> String {
    value.to_string().replace('<', "\\u003c")
}
