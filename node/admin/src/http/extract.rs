//! Request extractors with errors in the API's format.

use std::ops::Deref;

use axum::Json;
use axum::body::HttpBody as _;
use axum::extract::path::ErrorKind;
use axum::extract::rejection::PathRejection;
use axum::extract::{FromRequest, FromRequestParts, Path, Query, RawPathParams, Request};
use axum::http::request::Parts;
use serde::de::DeserializeOwned;
use sterna_storage_types::Address;

use super::documented_json::DocumentedJson;
use super::error::ApiError;

/// A request's JSON body. An invalid one is rejected with an [`ApiError`].
pub(super) struct ApiJson<T>(pub(super) T);

impl<S: Send + Sync, T: DeserializeOwned> FromRequest<S> for ApiJson<T> {
    type Rejection = ApiError;

    async fn from_request(request: Request, state: &S) -> Result<Self, ApiError> {
        let Json(DocumentedJson(value)) = Json::from_request(request, state).await?;
        Ok(Self(value))
    }
}

/// Like [`ApiJson`], for a body that may be absent or empty.
pub(super) struct OptionalJson<T>(pub(super) T);

impl<S: Send + Sync, T: DeserializeOwned + Default> FromRequest<S> for OptionalJson<T> {
    type Rejection = ApiError;

    async fn from_request(request: Request, state: &S) -> Result<Self, ApiError> {
        match request.body().size_hint().exact() {
            Some(0) => Ok(Self(T::default())),
            _ => Ok(Self(ApiJson::from_request(request, state).await?.0)),
        }
    }
}

/// A request's query. An invalid one is rejected with an [`ApiError`].
pub(super) struct ApiQuery<T>(pub(super) T);

impl<T> Deref for ApiQuery<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0
    }
}

impl<S: Send + Sync, T: DeserializeOwned> FromRequestParts<S> for ApiQuery<T> {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, ApiError> {
        let Query(value) = Query::from_request_parts(parts, state).await?;
        Ok(Self(value))
    }
}

/// A parameter in a request's path. An invalid one is rejected with an [`ApiError`].
pub(super) struct ApiPath<T>(pub(super) T);

impl<T> Deref for ApiPath<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0
    }
}

impl<S: Send + Sync, T: DeserializeOwned + Send> FromRequestParts<S> for ApiPath<T> {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, ApiError> {
        let rejection = match Path::from_request_parts(parts, state).await {
            Ok(Path(value)) => return Ok(Self(value)),
            Err(rejection) => rejection,
        };
        let parameters = RawPathParams::from_request_parts(parts, state).await.ok();
        let parameters: Vec<(&str, &str)> = parameters.iter().flatten().collect();
        let name = refused_parameter(&rejection, &parameters);
        Err(name.into_iter().fold(ApiError::from(rejection), ApiError::in_field))
    }
}

/// Returns the name of the invalid path parameter, if it can be determined.
fn refused_parameter(rejection: &PathRejection, parameters: &[(&str, &str)]) -> Option<String> {
    let PathRejection::FailedToDeserializePathParams(failure) = rejection else { return None };
    let refused = match failure.kind() {
        ErrorKind::ParseErrorAtKey { key, .. }
        | ErrorKind::DeserializeError { key, .. }
        | ErrorKind::InvalidUtf8InPathParam { key } => return Some(key.clone()),
        ErrorKind::ParseErrorAtIndex { index, .. } => parameters.get(*index),
        // When an address or a domain name fails to parse, the error does not name the parameter. If a path
        // has two parameters of these types, the first is always `address`. So if `address` is valid, the
        // invalid parameter must be the next one.
        _ => parameters.iter().find(|(name, value)| *name != "address" || value.parse::<Address>().is_err()),
    };
    refused.map(|(name, _)| name.to_string())
}
