//! Reads the object that a request changes, as the API shows it. This tells which values the request changes.

use axum::Router;
use axum::body::Body;
use axum::extract::Request;
use axum::http::StatusCode;
use http_body_util::BodyExt as _;
use hyper::service::Service as _;
use hyper_util::service::TowerToHyperService;
use serde_json::{Map, Value};

use super::caller::Caller;

/// Routes that show an object. The object of a request is shown by the first route in this list that is a
/// prefix of the request's route.
const VIEWS: [&str; 15] = [
    "/accounts/{address}/personal-aliases",
    "/accounts/{address}/tokens",
    "/accounts/{address}/hold",
    "/accounts/{address}/role",
    "/accounts/{address}/shares",
    "/accounts/{address}/app-passwords",
    "/accounts/{address}/scripts/{name}",
    "/accounts/{address}/second-factor",
    "/accounts/{address}/identity",
    "/accounts/{address}",
    "/aliases/{address}",
    "/groups/{address}",
    "/domains/{name}/scripts/{script}",
    "/domains/{name}",
    "/settings",
];

/// Fields of requests that are never shown or stored.
pub(super) const SECRETS: [&str; 6] =
    ["code", "password", "password_hash", "temporary_password", "current", "new"];

/// Returns whether the route shows an object with values to compare.
pub(super) fn is_view(path: &str) -> bool {
    VIEWS.contains(&path)
}

/// Shows the objects of one route.
#[derive(Clone)]
pub(super) struct ObjectView {
    views: Router,
    /// Number of segments in the path of the route that shows the object; `None` if there is no such route.
    segments: Option<usize>,
}

impl ObjectView {
    /// Creates the view for a route. `views` serves the routes that [`is_view`] accepts, without checking the
    /// caller.
    pub(super) fn new(views: &Router, route: &str) -> Self {
        let is_part = |view: &&str| {
            route.strip_prefix(*view).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
        };
        Self {
            views: views.clone(),
            segments: VIEWS.into_iter().find(is_part).map(|view| view.split('/').count()),
        }
    }

    /// Returns the fields of the object at a request's path, or `None` if the object cannot be shown.
    pub(super) async fn read(&self, path: &str) -> Option<Map<String, Value>> {
        let segments: Vec<&str> = path.split('/').take(self.segments?).collect();
        let mut request = Request::new(Body::empty());
        *request.uri_mut() = segments.join("/").parse().ok()?;
        request.extensions_mut().insert(Caller::Token);
        let Ok(response) = TowerToHyperService::new(self.views.clone()).call(request).await;
        if response.status() != StatusCode::OK {
            return None;
        }
        match serde_json::from_slice(&response.into_body().collect().await.ok()?.to_bytes()).ok()? {
            Value::Object(fields) => Some(fields),
            list @ Value::Array(_) => Some(Map::from_iter([("items".to_owned(), list)])),
            _ => None,
        }
    }
}
