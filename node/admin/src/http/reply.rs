//! Successful responses that are not plain JSON with status 200.

use std::marker::PhantomData;

use axum::body::Body;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::{Extension, Json};
use serde::Serialize;

/// `201` with the new object.
pub(super) struct Created<T>(pub(super) Json<T>);

impl<T: Serialize> IntoResponse for Created<T> {
    fn into_response(self) -> Response {
        (StatusCode::CREATED, self.0).into_response()
    }
}

/// Addresses and domains that a request has affected, besides the one in its path.
#[derive(Clone)]
pub(super) struct AuditObjects(pub(super) Vec<String>);

/// What a request has done, where that says more than the summary of its route.
#[derive(Clone)]
pub(super) struct AuditSummary(pub(super) &'static str);

/// A response, and the objects of the request's entry in the audit log.
pub(super) struct Naming<T>(pub(super) AuditObjects, pub(super) T);

impl<T> Naming<T> {
    /// Returns a response that names one object.
    pub(super) fn one(object: &impl ToString, response: T) -> Self {
        Self(AuditObjects(vec![object.to_string()]), response)
    }
}

impl<T: IntoResponse> IntoResponse for Naming<T> {
    fn into_response(self) -> Response {
        (Extension(self.0), self.1).into_response()
    }
}

/// A response with lines of progress, followed by the result `T` or an error.
pub(super) struct Lines<T> {
    response: Response,
    result: PhantomData<fn() -> T>,
}

impl<T> Lines<T> {
    pub(super) fn new(response: Response) -> Self {
        Self { response, result: PhantomData }
    }

    pub(super) fn with_summary(mut self, summary: AuditSummary) -> Self {
        self.response.extensions_mut().insert(summary);
        self
    }
}

impl<T> IntoResponse for Lines<T> {
    fn into_response(self) -> Response {
        self.response
    }
}

/// A response with messages, each preceded by a line of JSON.
pub(super) struct Messages(pub(super) Response);

impl Messages {
    /// Returns a response that a browser saves as a file. The name must need no escaping.
    pub(super) fn download(file_name: &str, body: Body) -> Self {
        let headers = [
            (header::CONTENT_TYPE, "application/octet-stream"),
            (header::CONTENT_DISPOSITION, &format!("attachment; filename=\"{file_name}\"")),
            (header::CACHE_CONTROL, "no-store"),
        ];
        Self((headers, body).into_response())
    }
}

impl IntoResponse for Messages {
    fn into_response(self) -> Response {
        self.0
    }
}
