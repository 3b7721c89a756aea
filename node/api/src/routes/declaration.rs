//! What the server and its clients both know about a route.

use std::marker::PhantomData;

use hyper::Method;
use serde_json::Value;

/// The method and path of a route.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RouteId {
    /// HTTP method.
    pub method: Method,
    /// Path below `/v1`, such as `/accounts/{address}`.
    pub path: &'static str,
}

/// A route, with the types of its query, its body and its response. `()` stands for no query or no body, and
/// `Bytes` for data that is not JSON.
pub struct Declaration<Query, Body, Response> {
    /// Method and path.
    pub id: RouteId,
    types: PhantomData<fn(Query, Body) -> Response>,
}

impl<Query, Body, Response> Declaration<Query, Body, Response> {
    pub(super) fn new(id: RouteId) -> Self {
        Self { id, types: PhantomData }
    }
}

impl<Query, Body> Declaration<Query, Body, Value> {
    /// Gives its types to a route that is declared with plain JSON, because this crate cannot name them.
    pub fn with_types<OwnBody, OwnResponse>(self) -> Declaration<Query, OwnBody, OwnResponse> {
        Declaration::new(self.id)
    }
}
