//! A request, together with the type of its response.

use std::fmt::Display;
use std::marker::PhantomData;

use bytes::Bytes;
use hyper::Method;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde::Serialize;
use serde_json::{Value, json};

/// A request whose response is a `T`.
pub struct Request<T> {
    pub(super) method: Method,
    /// Path below the API's prefix, with the query.
    pub(super) target: String,
    pub(super) body: Bytes,
    response: PhantomData<fn() -> T>,
}

impl<T> Clone for Request<T> {
    fn clone(&self) -> Self {
        let Self { method, target, body, response } = self;
        Self { method: method.clone(), target: target.clone(), body: body.clone(), response: *response }
    }
}

impl<T> Request<T> {
    /// Creates a request for a route such as `/accounts/{address}`. `values` replace the parameters of the
    /// route, in their order.
    pub fn new(method: Method, route: &str, values: &[&dyn Display]) -> Self {
        let mut values = values.iter();
        let segment = |segment: &str| match segment.starts_with('{') {
            true => percent_encode(&values.next().expect("a value for each parameter").to_string()),
            false => segment.to_owned(),
        };
        let target = route.split('/').map(segment).collect::<Vec<_>>().join("/");
        Self { method, target, body: Bytes::new(), response: PhantomData }
    }

    /// Adds a parameter to the query, unless its value is `None`.
    pub(super) fn with_parameter(mut self, name: &str, value: &impl Serialize) -> Self {
        let text = match json!(value) {
            Value::Null => return self,
            Value::String(text) => text,
            other => other.to_string(),
        };
        let separator = if self.target.contains('?') { '&' } else { '?' };
        self.target += &format!("{separator}{name}={}", percent_encode(&text));
        self
    }

    /// Adds each field of a struct as a parameter.
    pub(super) fn with_parameters<Q: Serialize>(self, query: &Q) -> Self {
        let query = json!(query);
        let fields = query.as_object().into_iter().flatten();
        fields.fold(self, |request, (name, value)| request.with_parameter(name, value))
    }

    /// Sets a JSON body.
    pub fn with_body<B: Serialize + ?Sized>(self, body: &B) -> Self {
        self.with_octets(serde_json::to_vec(body).expect("the API's types have a JSON form").into())
    }

    /// Sets a body that is not JSON.
    pub fn with_octets(self, body: Bytes) -> Self {
        Self { body, ..self }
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
        let request =
            Request::<()>::new(Method::GET, "/domains/{name}/scripts/{script}", &[&"a.example", &"b?{c}"])
                .with_parameter("all", &true)
                .with_parameters(&json!({ "absent": null, "sender": "<>", "since": 5 }));
        assert_eq!(request.target, "/domains/a.example/scripts/b%3F%7Bc%7D?all=true&sender=%3C%3E&since=5");
    }
}
