//! The HTTP side of SCIM (RFC 7644 §3.2): callers, bodies, paths and responses.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::body::Body;
use axum::extract::{Extension, Request};
use axum::http::request::Parts;
use axum::http::{HeaderValue, Method, StatusCode, header};
use axum::middleware::{self, Next};
use axum::response::{IntoResponse, Response};
use axum::routing::any;
use axum::{Router, extract};
use serde_json::{Value, json};
use sterna_gateway_net::budget::Reservation;
use sterna_node_api::ErrorView;
use sterna_node_scim::error::ScimError;
use sterna_node_scim::query::Query;
use sterna_node_scim::{discovery, response};
use sterna_storage_directory::{ScimCredential, ScimKind, ScimResource};
use sterna_storage_types::DomainName;

use super::change::Change;
use super::endpoint::{Endpoint, resource_type};
use super::failure::{Failure, Outcome};
use crate::http::access::{self, Access, Callers};
use crate::http::auth;
use crate::http::author::Author;
use crate::http::caller::Proof;
use crate::http::cost::Cost;
use crate::http::describe::BodyKind;
use crate::http::extract::ApiPath;
use crate::http::metering::{self, grow, parsed_octets, receive, reserve_page};
use crate::http::state::{ApiState, Context, ListenerKind};

/// Largest body of a SCIM request, in octets. Okta sends all members of a group at once.
///
/// Past the limit: a SCIM request gets `413`.
const SCIM_REQUEST_OCTETS: usize = 8 << 20;
/// Most objects and arrays in the body of a SCIM request. authentik needs three for each member of the
/// largest group.
///
/// Past the limit: a SCIM request with more objects and arrays gets `413`.
const SCIM_REQUEST_CONTAINERS: usize = 160_000;

const MEDIA_TYPE: HeaderValue = HeaderValue::from_static("application/scim+json");
/// Seconds after which a provider should repeat a suspension that waits for approval.
const RETRY_AFTER: HeaderValue = HeaderValue::from_static("600");

/// Returns the routes of the SCIM service.
pub(in crate::http) fn routes(state: &Arc<ApiState>, listener: ListenerKind) -> Router {
    let callers = Callers { access: Access::Domain, limited: &[], mail_access: false };
    // A request passes these layers in this order.
    let layers = (
        Extension(listener),
        Extension(auth::ForTokens),
        middleware::from_fn_with_state(state.clone(), auth::identify),
        middleware::from_fn_with_state((state.clone(), callers), access::check),
        middleware::from_fn_with_state(
            (state.budget.clone(), BodyKind::Messages, Cost::Own),
            metering::meter,
        ),
    );
    Router::new().route("/scim/v2/{name}/{*rest}", any(handle).layer(layers)).with_state(state.clone())
}

/// Gives the errors of the admin API's layers the form of SCIM.
pub(in crate::http) async fn translate_errors(request: Request, next: Next) -> Response {
    let mut response = next.run(request).await;
    if let Some(error) = response.extensions_mut().remove::<ErrorView>() {
        let error = ScimError::new(response.status().as_u16(), error.message);
        *response.body_mut() = Body::from(error.to_json().to_string());
        response.headers_mut().remove(header::CONTENT_LENGTH);
        response.headers_mut().insert(header::CONTENT_TYPE, MEDIA_TYPE);
    }
    response
}

async fn handle(
    state: Context,
    author: Author,
    path: ApiPath<(DomainName, String)>,
    request: Request,
) -> Response {
    let (name, rest) = path.0;
    let (parts, body) = request.into_parts();
    let serve = async {
        if author.caller.session().is_some() {
            return Err(Failure::new(403, "SCIM needs an API token"));
        }
        let mut memory = state.budget.empty_reservation();
        let body = read_body(&parts.method, body, &mut memory).await?;
        let credential = match author.caller.signed_in().map(|caller| (caller.account.id, &caller.proof)) {
            None => Some(ScimCredential::AdminToken),
            Some((account, Proof::Token { id, is_read_only: false, .. })) => {
                Some(ScimCredential::Token(account.0, *id))
            }
            Some(_) => None,
        };
        let endpoint = Endpoint::open(state.0.clone(), author, &name, &origin(&parts)).await?;
        if let Some(credential) = credential {
            state.directory.record_scim_credential(endpoint.home.id, credential).await?;
        }
        let parameters = extract::Query::<BTreeMap<String, String>>::try_from_uri(&parts.uri);
        let parameters = json!(parameters.map_err(|error| ScimError::invalid_value(error.body_text()))?.0);
        let segments: Vec<&str> = rest.split('/').filter(|segment| !segment.is_empty()).collect();
        Call { endpoint, method: parts.method.clone(), parameters, body, memory }.dispatch(&segments).await
    };
    Box::pin(serve).await.unwrap_or_else(|failure| {
        let error = failure.into_error();
        let status = StatusCode::from_u16(error.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
        let mut response = respond(status, &error.to_json());
        if status == StatusCode::TOO_MANY_REQUESTS {
            response.headers_mut().insert(header::RETRY_AFTER, RETRY_AFTER);
        }
        response
    })
}

/// Returns the body as JSON, or `null` if the method takes none.
async fn read_body(method: &Method, body: Body, memory: &mut Reservation) -> Outcome<Value> {
    let octets = receive(body, SCIM_REQUEST_OCTETS, memory).await?;
    if octets.is_empty() || ![Method::POST, Method::PUT, Method::PATCH].contains(method) {
        return Ok(Value::Null);
    }
    grow(memory, parsed_octets(&octets, SCIM_REQUEST_CONTAINERS)?).await?;
    let invalid = |error| ScimError::bad("invalidSyntax", format!("the body is not JSON: {error}"));
    Ok(sterna_gateway_net::json::value(&octets).map_err(invalid)?)
}

/// Returns the scheme and the host by which the provider has reached the server.
fn origin(parts: &Parts) -> String {
    let text = |name: &str| parts.headers.get(name).and_then(|value| value.to_str().ok());
    let is_secure =
        parts.extensions.get() == Some(&ListenerKind::Public) || text("x-forwarded-proto") == Some("https");
    let host = text("host").filter(|host| host.len() <= 300).unwrap_or("localhost");
    format!("{}://{host}", if is_secure { "https" } else { "http" })
}

fn respond(status: StatusCode, body: &Value) -> Response {
    respond_with_text(status, body.to_string())
}

fn respond_with_text(status: StatusCode, json: String) -> Response {
    (status, [(header::CONTENT_TYPE, MEDIA_TYPE)], json).into_response()
}

/// A request that has been read.
struct Call {
    endpoint: Endpoint,
    method: Method,
    /// The parameters in the URL.
    parameters: Value,
    body: Value,
    memory: Reservation,
}

impl Call {
    async fn dispatch(mut self, segments: &[&str]) -> Outcome<Response> {
        let base = &self.endpoint.base;
        match segments {
            ["Users", rest @ ..] => self.resources(ScimKind::User, rest).await,
            ["Groups", rest @ ..] => self.resources(ScimKind::Group, rest).await,
            [".search"] => self.search(&[ScimKind::User, ScimKind::Group]).await,
            ["ServiceProviderConfig" | "ResourceTypes" | "Schemas", ..] if self.method != Method::GET => {
                Err(self.wrong_method())
            }
            // The client must not take the whole list for the matches (RFC 7644 §4).
            ["ResourceTypes" | "Schemas", ..] if !self.parameters["filter"].is_null() => {
                Err(Failure::new(403, "this endpoint has no filters"))
            }
            ["ServiceProviderConfig"] => {
                Ok(respond(StatusCode::OK, &discovery::service_provider_config(base)))
            }
            ["ResourceTypes", rest @ ..] => described(discovery::resource_types(base), rest),
            ["Schemas", rest @ ..] => described(discovery::schemas(base), rest),
            ["Bulk" | "Me"] => Err(Failure::new(501, "this endpoint is not supported")),
            _ => Err(not_found()),
        }
    }

    async fn resources(&mut self, kind: ScimKind, rest: &[&str]) -> Outcome<Response> {
        let query = Query::read(resource_type(kind), &self.parameters)?;
        let change = match (self.method.as_str(), rest) {
            ("GET", []) => {
                let page = self.endpoint.search(&[kind], &self.parameters, &mut self.memory).await?;
                return Ok(respond_with_text(StatusCode::OK, page));
            }
            (_, [".search"]) => return self.search(&[kind]).await,
            ("GET", [id]) => {
                let resource = self.endpoint.load(kind, id).await?;
                return self.show(StatusCode::OK, kind, &resource, &query).await;
            }
            ("POST", []) => Change::Create(&self.body),
            ("PUT", [id]) => Change::Replace(id, &self.body),
            ("PATCH", [id]) => Change::Patch(id, &self.body),
            ("DELETE", [id]) => Change::Delete(id),
            (_, [] | [_]) => return Err(self.wrong_method()),
            _ => return Err(not_found()),
        };
        // A change may read all members of a group.
        let page = reserve_page(&self.endpoint.state.budget).await?;
        let resource = self.endpoint.change(kind, change).await?;
        drop(page);
        let status = match change {
            Change::Create(_) => StatusCode::CREATED,
            Change::Delete(_) => return Ok(StatusCode::NO_CONTENT.into_response()),
            // The answer to a change of one member must not list thousands.
            Change::Patch(..) if kind == ScimKind::Group && !query.names_attributes() => {
                return Ok(StatusCode::NO_CONTENT.into_response());
            }
            _ => StatusCode::OK,
        };
        self.show(status, kind, &resource, &query).await
    }

    /// Responds with one resource and its URL (RFC 7643 §3.1, RFC 7644 §3.3).
    async fn show(
        &mut self,
        status: StatusCode,
        kind: ScimKind,
        resource: &ScimResource,
        query: &Query,
    ) -> Outcome<Response> {
        let mut response =
            respond(status, &self.endpoint.show(kind, resource, query, &mut self.memory).await?);
        let location = format!("{}/{}/{}", self.endpoint.base, resource_type(kind).endpoint, resource.id);
        if let Ok(url) = HeaderValue::try_from(location) {
            response.headers_mut().insert(header::LOCATION, url.clone());
            response.headers_mut().insert(header::CONTENT_LOCATION, url);
        }
        Ok(response)
    }

    /// Answers a search whose parameters are in the body.
    async fn search(&mut self, kinds: &[ScimKind]) -> Outcome<Response> {
        if self.method != Method::POST {
            return Err(self.wrong_method());
        }
        let _page = reserve_page(&self.endpoint.state.budget).await?;
        Ok(respond_with_text(
            StatusCode::OK,
            self.endpoint.search(kinds, &self.body, &mut self.memory).await?,
        ))
    }

    fn wrong_method(&self) -> Failure {
        Failure::new(405, format!("{} is not allowed at this path", self.method))
    }
}

/// Returns all documents of a discovery endpoint, or the one whose id is in the path.
fn described(all: Vec<Value>, rest: &[&str]) -> Outcome<Response> {
    let total = all.len() as u64;
    let found = match rest {
        [] => Some(response::list(&Vec::from_iter(all.iter().map(Value::to_string)), 0, total)),
        [id] => all.iter().find(|one| one["id"] == *id).map(Value::to_string),
        _ => None,
    };
    Ok(respond_with_text(StatusCode::OK, found.ok_or_else(not_found)?))
}

fn not_found() -> Failure {
    Failure::new(404, "this path does not exist")
}
