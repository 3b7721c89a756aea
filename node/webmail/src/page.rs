//! The page, and what replaces it without a session.

use axum::http::{HeaderMap, StatusCode};
use axum::response::{Html, IntoResponse, Response};
use serde_json::Value;
use sterna_gateway_language::Language;
use sterna_node_driver::browser::{MailRefusal, is_secure_context};

use crate::context::{Port, User};
use crate::files::{BOOT_SCRIPT, File};
use crate::policy::{self, Origin};
use crate::{languages, session};

const META: &str = "<meta charset=\"utf-8\">\
    <meta name=\"viewport\" content=\"width=device-width, initial-scale=1, viewport-fit=cover, \
    interactive-widget=resizes-content\"><meta name=\"color-scheme\" content=\"light dark\">";

/// Leads to the login, and keeps the fragment. A link from another site arrives without the cookie. The login page then
/// finds the session, and returns at once.
const TO_LOGIN: &str = r"location.replace('/#/webmail' + location.hash.replace(/^#\/?/, '/'))";

/// Returns the beginning of a page, with an open `head`.
fn head(language: Language) -> String {
    let title = language.translate_html("Mail", &[]);
    format!("<!doctype html><html {}><head>{META}<title>{title}</title>", language.html_attributes())
}

fn needs_scripts(language: Language) -> String {
    format!("<noscript>{}</noscript>", language.translate_html("The webmail needs JavaScript.", &[]))
}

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
    let language = languages::automatic(headers, user.as_ref().ok().map(|User(login)| &*login.domain));
    let notice = |status: StatusCode, text: &str| {
        (status, Html(format!("{}</head><body><p>{text}</p></body></html>", head(language)))).into_response()
    };
    if !is_secure_context(port.is_public, headers) {
        let text = language.translate_html(
            "The webmail needs HTTPS. A reverse proxy must send {field}.",
            &[("field", "<code>X-Forwarded-Proto: https</code>")],
        );
        return notice(StatusCode::FORBIDDEN, &text);
    }
    let login = match user {
        Ok(User(login)) => login,
        Err(MailRefusal::Unavailable) => {
            let text =
                language.translate_html("The server is not responding. Reload this page in a moment.", &[]);
            return notice(StatusCode::SERVICE_UNAVAILABLE, &text);
        }
        Err(MailRefusal::NoSession | MailRefusal::WrongToken) => {
            let policy = format!(
                "default-src 'none'; script-src {}; frame-ancestors 'none'",
                policy::script_hash(TO_LOGIN)
            );
            let page = format!(
                "{}<script>{TO_LOGIN}</script></head><body>{}</body></html>",
                head(language),
                needs_scripts(language)
            );
            return (policy::fields(&policy), Html(page)).into_response();
        }
    };
    let mut start = session::start(port, &login).await;
    start["languages"] = Value::Array(Language::all().map(Language::description).collect());
    start["automaticLanguage"] = Value::from(language.tag());
    let language = start["preferences"]["language"].as_str().and_then(Language::named).unwrap_or(language);
    let start = embedded(&start);
    // The inline script comes before the style sheet, for which it would wait.
    let page = format!(
        "{}<script type=\"application/json\" id=\"start\">{start}</script><script>{BOOT_SCRIPT}</script>{links}\
         </head><body><div id=\"app\"></div>{}</body></html>",
        head(language),
        needs_scripts(language)
    );
    (Origin::of(port.is_public, headers).page(BOOT_SCRIPT), Html(page)).into_response()
}

/// Returns JSON for a `script` element. Only `<` can end that element or begin a comment in it.
fn embedded(value: &Value) -> String {
    value.to_string().replace('<', "\\u003c")
}
