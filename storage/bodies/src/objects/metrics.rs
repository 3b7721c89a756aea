//! Counts requests to the object store in the HTTP client. Every attempt, every page of a listing and every
//! part counts as one request. Also computes what the requests cost.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use async_trait::async_trait;
use object_store::ClientOptions;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpService,
    ReqwestConnector,
};
use sterna_storage_types::spans::span;
use tracing::Instrument;

use super::error::RangeNotSatisfiable;

/// Kind of a request. The kinds are the categories that object stores use for billing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum RequestKind {
    /// Writes a whole object.
    Put,
    /// Uploads a part.
    Part,
    /// Starts or completes a multipart upload.
    Multipart,
    /// Reads an object or a range of it.
    Get,
    /// Reads an object's length.
    Head,
    /// Lists a page of names.
    List,
    /// Deletes an object, or aborts an upload.
    Delete,
}

impl RequestKind {
    /// All kinds, in the order of their discriminants.
    pub const ALL: [Self; 7] =
        [Self::Put, Self::Part, Self::Multipart, Self::Get, Self::Head, Self::List, Self::Delete];

    /// Returns the name for metrics and display.
    pub fn name(self) -> &'static str {
        match self {
            Self::Put => "put",
            Self::Part => "part",
            Self::Multipart => "multipart",
            Self::Get => "get",
            Self::Head => "head",
            Self::List => "list",
            Self::Delete => "delete",
        }
    }

    /// Classifies a request by its method and query, for S3, Google Cloud Storage and Azure.
    pub fn of(method: &str, query: &str) -> Self {
        let has = |key: &str| query.split('&').any(|pair| pair.split('=').next() == Some(key));
        let is = |pair: &str| query.split('&').any(|one| one == pair);
        match method {
            "PUT" if is("comp=blocklist") => Self::Multipart,
            "PUT" if has("partNumber") || is("comp=block") => Self::Part,
            "PUT" => Self::Put,
            "POST" => Self::Multipart,
            "HEAD" => Self::Head,
            "DELETE" => Self::Delete,
            _ if has("list-type") || is("comp=list") => Self::List,
            _ => Self::Get,
        }
    }

    /// Returns the price of one request in nanodollars, at the list price of S3 Standard (us-east-1, 2026). A
    /// thousand writes or listings cost $0.005, a thousand reads cost $0.0004, and deletions are free.
    fn nanodollars(self) -> u64 {
        match self {
            Self::Put | Self::Part | Self::Multipart | Self::List => 5_000,
            Self::Get | Self::Head => 400,
            Self::Delete => 0,
        }
    }
}

/// Totals of requests and answers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct RequestTotals {
    /// Requests sent.
    pub requests: u64,
    /// Requests without an answer, refused ones (status 400, 401 or 403), and those with 500 or above.
    pub faults: u64,
    /// Octets of request bodies.
    pub sent_octets: u64,
    /// Octets of response bodies, by `Content-Length`.
    pub received_octets: u64,
}

/// Request counters, one set per [`RequestKind`].
#[derive(Debug, Default)]
pub struct RequestMetrics {
    kinds: [Counters; RequestKind::ALL.len()],
}

#[derive(Debug, Default)]
struct Counters {
    requests: AtomicU64,
    faults: AtomicU64,
    sent_octets: AtomicU64,
    received_octets: AtomicU64,
}

impl RequestMetrics {
    /// Returns the totals for requests of `kind`.
    pub fn traffic(&self, kind: RequestKind) -> RequestTotals {
        let counters = &self.kinds[kind as usize];
        let read = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
        RequestTotals {
            requests: read(&counters.requests),
            faults: read(&counters.faults),
            sent_octets: read(&counters.sent_octets),
            received_octets: read(&counters.received_octets),
        }
    }

    /// Returns the cost of all requests at the list price of S3 Standard, in microdollars, without storage
    /// and data transfer.
    pub fn cost_microdollars(&self) -> u64 {
        let cost = |kind: RequestKind| self.traffic(kind).requests * kind.nanodollars();
        RequestKind::ALL.into_iter().map(cost).sum::<u64>() / 1_000
    }

    async fn counted(&self, service: &HttpClient, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let kind = RequestKind::of(request.method().as_str(), request.uri().query().unwrap_or(""));
        let counters = &self.kinds[kind as usize];
        let add = |counter: &AtomicU64, octets: u64| {
            counter.fetch_add(octets, Ordering::Relaxed);
        };
        add(&counters.requests, 1);
        add(&counters.sent_octets, request.body().content_length() as u64);
        let answer = service.execute(request).instrument(span("bucket", kind.name())).await;
        match &answer {
            Ok(answer) if !matches!(answer.status().as_u16(), 400 | 401 | 403 | 500..) => {
                let length = answer.headers().get("content-length").and_then(|length| length.to_str().ok());
                let octets = if kind == RequestKind::Head { None } else { length };
                add(&counters.received_octets, octets.and_then(|octets| octets.parse().ok()).unwrap_or(0));
            }
            _ => add(&counters.faults, 1),
        }
        answer
    }
}

/// Creates HTTP clients that count their requests.
#[derive(Debug)]
pub(super) struct MeteredConnector {
    pub(super) meter: Arc<RequestMetrics>,
}

impl HttpConnector for MeteredConnector {
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        let inner = ReqwestConnector::default().connect(options)?;
        Ok(HttpClient::new(Metered { inner, meter: self.meter.clone() }))
    }
}

#[derive(Debug)]
struct Metered {
    inner: HttpClient,
    meter: Arc<RequestMetrics>,
}

#[async_trait]
impl HttpService for Metered {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let answer = self.meter.counted(&self.inner, request).await?;
        // Report status 416 as an error of its own, so that an object that is too short is not mistaken for a
        // fault of the service.
        if answer.status().as_u16() == 416 {
            return Err(HttpError::new(HttpErrorKind::Unknown, RangeNotSatisfiable));
        }
        Ok(answer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn request_kind_follows_method_and_query() {
        let kinds = [
            ("PUT", "", RequestKind::Put),
            ("PUT", "partNumber=1&uploadId=x", RequestKind::Part),
            ("PUT", "comp=block&blockid=x", RequestKind::Part),
            ("PUT", "comp=blocklist", RequestKind::Multipart),
            ("POST", "uploads=", RequestKind::Multipart),
            ("POST", "uploadId=x", RequestKind::Multipart),
            ("GET", "", RequestKind::Get),
            ("GET", "list-type=2&prefix=bodies%2F", RequestKind::List),
            ("GET", "restype=container&comp=list", RequestKind::List),
            ("HEAD", "", RequestKind::Head),
            ("DELETE", "uploadId=x", RequestKind::Delete),
        ];
        for (method, query, kind) in kinds {
            assert_eq!(RequestKind::of(method, query), kind, "{method} {query}");
        }
        for (at, kind) in RequestKind::ALL.into_iter().enumerate() {
            assert_eq!(kind as usize, at);
        }
    }

    #[test]
    fn request_costs_match_price_list() {
        let meter = RequestMetrics::default();
        meter.kinds[RequestKind::Put as usize].requests.store(1000, Ordering::Relaxed);
        assert_eq!(meter.cost_microdollars(), 5_000);
        meter.kinds[RequestKind::Get as usize].requests.store(1000, Ordering::Relaxed);
        assert_eq!(meter.cost_microdollars(), 5_400);
    }
}
