//! The logo of the user's domain, and the manifest with its name.

use axum::extract::State;
use axum::http::{HeaderMap, StatusCode, Uri, header};
use axum::response::{IntoResponse, Response};
use serde_json::json;
use sterna_node_driver::browser::MailRefusal;

use crate::context::{Port, User};
use crate::files::{IMMUTABLE, names_version};
use crate::languages;
use crate::problem::Problem;

pub(crate) async fn logo(State(port): State<Port>, User(login): User, uri: Uri) -> Result<Response, Problem> {
    let logo = port.webmail.services.directory.logo(login.domain.id).await?;
    let logo = logo.ok_or_else(|| Problem::new(StatusCode::NOT_FOUND, "the domain has no logo"))?;
    let caching = if names_version(&uri, &logo.digest()) { IMMUTABLE } else { "no-store" };
    let fields = [(header::CONTENT_TYPE, logo.media_type()), (header::CACHE_CONTROL, caching)];
    Ok((fields, logo.octets().clone()).into_response())
}

/// Returns the manifest for installation. A browser also asks for it without a session.
pub(crate) async fn manifest(user: Result<User, MailRefusal>, headers: HeaderMap) -> Response {
    let language = languages::automatic(&headers, user.as_ref().ok().map(|User(login)| &*login.domain));
    let name = user.as_ref().map_or("Sterna", |User(login)| login.domain.brand_name());
    let icon = |size: u32| {
        let sizes = format!("{size}x{size}");
        json!({"src": format!("/mail/icon-{size}.png"), "sizes": sizes, "type": "image/png", "purpose": "any maskable"})
    };
    let manifest = json!({
        "id": "/mail/",
        "name": name,
        "description": language.translate("Mail, calendar and contacts"),
        "lang": language.tag(),
        "dir": language.direction(),
        "start_url": "/mail/",
        // The login and My account belong to the installed application.
        "scope": "/",
        "display": "standalone",
        "theme_color": "#0f766e",
        "background_color": "#ffffff",
        "icons": [icon(192), icon(512)],
        "protocol_handlers": [{"protocol": "mailto", "url": "/mail/#/compose?mailto=%s"}],
    });
    ([(header::CONTENT_TYPE, "application/manifest+json")], manifest.to_string()).into_response()
}
