//! A request, together with the type of its response.

use std::fmt::Display;
use std::marker::PhantomData;

use bytes::Bytes;
use hyper::Method;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde::Serialize;
use serde_json::{Value, json};

/// The method and path of a route.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RouteId {
    /// HTTP method.
    pub method: Method,
    /// Path below `/v1`, such as `/accounts/{address}`.
    pub path: &'static str,
}

/// A request whose response is a `T`.
pub struct Request<T> {
    pub(crate) untyped: UntypedRequest,
    response: PhantomData<fn() -> T>,
}

/// A request without the type of its response. Code that takes it is compiled only once.
#[derive(Clone)]
pub(crate) struct UntypedRequest {
    pub(crate) method: Method,
    /// Path below the API's prefix, with the query.
    pub(crate) target: String,
    pub(crate) body: Bytes,
    /// The value of `If-Match`.
    pub(crate) tag: Option<String>,
}

impl<T> Request<T> {
    /// Creates a request for a route. `values` replace the parameters of its path, in their order.
    pub fn new(route: &RouteId, values: &[&dyn Display]) -> Self {
        Self { untyped: UntypedRequest::new(route, values), response: PhantomData }
    }

    /// Adds a parameter to the query, unless its value is `None`.
    pub fn with_parameter(mut self, name: &str, value: &impl Serialize) -> Self {
        self.untyped.add_parameter(name, &json!(value));
        self
    }

    /// Adds each field of a struct as a parameter.
    pub(super) fn with_parameters<Q: Serialize>(mut self, query: &Q) -> Self {
        self.untyped.add_parameters(&json!(query));
        self
    }

    /// Sets a JSON body.
    pub fn with_body<B: Serialize + ?Sized>(self, body: &B) -> Self {
        self.with_octets(serde_json::to_vec(body).expect("the API's types have a JSON form"))
    }

    /// Makes the request fail with the kind `changed` unless its object still has this entity tag.
    pub fn if_match(mut self, tag: Option<String>) -> Self {
        self.untyped.tag = tag;
        self
    }

    /// Sets a body that is not JSON.
    pub(super) fn with_octets<B: Into<Bytes>>(mut self, body: B) -> Self {
        self.untyped.body = body.into();
        self
    }
}

impl UntypedRequest {
    fn new(route: &RouteId, values: &[&dyn Display]) -> Self {
        let mut values = values.iter();
        let segment = |segment: &str| match segment.starts_with('{') {
            true => percent_encode(&values.next().expect("a value for each parameter").to_string()),
            false => segment.to_owned(),
        };
        let target = route.path.split('/').map(segment).collect::<Vec<_>>().join("/");
        Self { method: route.method.clone(), target, body: Bytes::new(), tag: None }
    }

    /// Adds a parameter to the query, unless its value is `null`.
    pub(crate) fn add_parameter(&mut self, name: &str, value: &Value) {
        let text = match value {
            Value::Null => return,
            Value::String(text) => percent_encode(text),
            other => percent_encode(&other.to_string()),
        };
        let separator = if self.target.contains('?') { '&' } else { '?' };
        self.target += &format!("{separator}{name}={text}");
    }

    fn add_parameters(&mut self, query: &Value) {
        for (name, value) in query.as_object().into_iter().flatten() {
            self.add_parameter(name, value);
        }
    }
}

/// Percent-encodes a part of a path or query (RFC 3986 §2.1). Only letters, digits and `-._~@` stay as they
/// are.
fn percent_encode(text: &str) -> String {
    const ENCODED: &AsciiSet =
        &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~').remove(b'@');
    utf8_percent_encode(text, ENCODED).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_percent_encoded_in_paths() {
        assert_eq!(percent_encode("ann+x@example.org"), "ann%2Bx@example.org");
        assert_eq!(percent_encode("a/b?c#d e\u{e4}"), "a%2Fb%3Fc%23d%20e%C3%A4");
    }

    #[test]
    fn target_has_encoded_values_without_absent_parameters() {
        let route = RouteId { method: Method::GET, path: "/domains/{name}/scripts/{script}" };
        let request = Request::<()>::new(&route, &[&"a.example", &"b?{c}"])
            .with_parameter("all", &true)
            .with_parameters(&json!({ "absent": null, "sender": "<>", "since": 5 }));
        assert_eq!(
            request.untyped.target,
            "/domains/a.example/scripts/b%3F%7Bc%7D?all=true&sender=%3C%3E&since=5"
        );
    }
}
