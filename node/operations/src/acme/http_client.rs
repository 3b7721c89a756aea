//! HTTPS client for requests to the authority. Records the delay that the authority asks for in
//! `Retry-After`.

use std::path::Path;
use std::pin::Pin;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use anyhow::Context;
use axum::http::header::{RETRY_AFTER, USER_AGENT};
use axum::http::{HeaderMap, Request, Response};
use bytes::{Bytes, BytesMut};
use http_body_util::{BodyExt, Full};
use instant_acme::{BodyWrapper, BytesResponse, Error, HttpClient};
use parking_lot::Mutex;
use reqwest::Certificate;

/// Timeout for a request to the certificate authority.
const ACME_REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum size of a response from the authority, in octets. A certificate chain with a hundred names takes
/// on the order of ten thousand octets.
const ACME_RESPONSE_OCTETS: usize = 1 << 20;

/// The delay that the authority requested in its last error response (`Retry-After`).
#[derive(Debug, Clone, Default)]
pub(super) struct RequestedPause(Arc<Mutex<Option<Duration>>>);

/// HTTPS client for the certificate authority's ACME API.
pub(super) struct AuthorityClient {
    client: reqwest::Client,
    pause: RequestedPause,
}

impl RequestedPause {
    pub(super) fn get(&self) -> Option<Duration> {
        *self.0.lock()
    }
}

impl AuthorityClient {
    /// Creates a client that trusts the system's CAs, and the CAs in the PEM file `authority`.
    pub(super) fn new(authority: Option<&Path>, pause: RequestedPause) -> anyhow::Result<Self> {
        let mut extra = Vec::new();
        if let Some(path) = authority {
            let pem = std::fs::read(path).with_context(|| format!("acme.authority: {}", path.display()))?;
            extra = Certificate::from_pem_bundle(&pem).context("acme.authority")?;
        }
        let builder = reqwest::Client::builder().https_only(true).no_proxy().timeout(ACME_REQUEST_TIMEOUT);
        let client = builder.tls_certs_merge(extra).build().context("creating an HTTPS client")?;
        Ok(Self { client, pause })
    }

    /// Reads a JSON document that needs no account. Also returns the delay in `Retry-After`.
    pub(super) async fn document(&self, url: &str) -> anyhow::Result<(serde_json::Value, Option<Duration>)> {
        // RFC 8555 §6.1 requires a User-Agent.
        let response = self.client.get(url).header(USER_AGENT, "sterna").send().await?.error_for_status()?;
        let pause = retry_after(response.headers());
        let Ok(body) = read(response).await?.into_body().collect().await;
        Ok((sterna_gateway_net::json::value(&body.to_bytes())?, pause))
    }
}

impl HttpClient for AuthorityClient {
    fn request(
        &self,
        request: Request<BodyWrapper<Bytes>>,
    ) -> Pin<Box<dyn Future<Output = Result<BytesResponse, Error>> + Send>> {
        let client = self.client.clone();
        let pause = self.pause.clone();
        Box::pin(async move {
            let (parts, body) = request.into_parts();
            let Ok(body) = body.collect().await;
            let request = client.request(parts.method, parts.uri.to_string()).headers(parts.headers);
            let response = request.body(body.to_bytes()).send().await.map_err(other)?;
            if !response.status().is_success() {
                *pause.0.lock() = retry_after(response.headers());
            }
            read(response).await.map(BytesResponse::from)
        })
    }
}

/// Reads the whole body, up to [`ACME_RESPONSE_OCTETS`].
async fn read(mut response: reqwest::Response) -> Result<Response<Full<Bytes>>, Error> {
    let mut body = BytesMut::new();
    while let Some(part) = response.chunk().await.map_err(other)? {
        if body.len() + part.len() > ACME_RESPONSE_OCTETS {
            return Err(Error::Str("the response is too long"));
        }
        body.extend_from_slice(&part);
    }
    let mut read = Response::new(Full::new(body.freeze()));
    *read.status_mut() = response.status();
    *read.headers_mut() = std::mem::take(response.headers_mut());
    Ok(read)
}

fn other(error: reqwest::Error) -> Error {
    Error::Other(Box::new(error))
}

/// Returns the delay that the `Retry-After` header gives, as seconds or as a date (RFC 9110 §10.2.3).
fn retry_after(headers: &HeaderMap) -> Option<Duration> {
    let value = headers.get(RETRY_AFTER)?.to_str().ok()?.trim();
    if let Ok(seconds) = value.parse() {
        return Some(Duration::from_secs(seconds));
    }
    httpdate::parse_http_date(value).ok()?.duration_since(SystemTime::now()).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retry_after_is_seconds_or_date() {
        let pause = |value: &str| {
            let mut headers = HeaderMap::new();
            headers.insert(RETRY_AFTER, value.parse().expect("a header value"));
            retry_after(&headers)
        };
        assert_eq!(pause("120"), Some(Duration::from_secs(120)));
        let date = httpdate::fmt_http_date(SystemTime::now() + Duration::from_secs(3600));
        assert!(pause(&date).is_some_and(|pause| (3590..=3600).contains(&pause.as_secs())));
        assert_eq!(pause("Fri, 31 Dec 1999 23:59:59 GMT"), None);
        assert_eq!(pause("soon"), None);
    }
}
