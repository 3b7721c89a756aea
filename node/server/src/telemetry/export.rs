//! Sends spans to an OpenTelemetry collector, as OTLP over HTTP. If the collector is slow or unavailable,
//! spans are dropped.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::Context;
use async_trait::async_trait;
use bytes::BytesMut;
use opentelemetry::KeyValue;
use opentelemetry::trace::TracerProvider;
use opentelemetry_http::{Bytes, HttpClient, HttpError, Request, Response};
use opentelemetry_otlp::{SpanExporter, WithExportConfig, WithHttpConfig};
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::trace::{Sampler, SdkTracerProvider};
use sterna_node_config::OpenTelemetrySection;
use sterna_storage_types::{boxed, spans};
use tokio::runtime::Handle;
use tracing::Subscriber;
use tracing_subscriber::Layer;
use tracing_subscriber::filter::{LevelFilter, filter_fn};
use tracing_subscriber::registry::LookupSpan;

/// Timeout for a request to an OpenTelemetry collector.
const OTLP_TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum size of a response from the collector, in octets. The response states how many spans the collector
/// has refused, and why.
const OTLP_RESPONSE_OCTETS: usize = 64 << 10;
/// Timeout for sending the remaining spans at shutdown.
const OTLP_SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(3);

/// Exports spans until it is stopped.
pub struct SpanExport(SdkTracerProvider);

#[boxed]
impl SpanExport {
    /// Starts the thread that sends spans. `host_name` names this node in traces. Must be called inside the
    /// Tokio runtime.
    pub fn start(config: &OpenTelemetrySection, host_name: String) -> anyhow::Result<Self> {
        let mut builder = reqwest::Client::builder().no_proxy().timeout(OTLP_TIMEOUT);
        if config.url.scheme() == "http" {
            // Otherwise the client reads the system's CA certificates, and fails if there are none.
            builder = builder.tls_certs_only(Vec::new());
        }
        let collector = Collector {
            client: builder.build().context("creating the client for monitoring.opentelemetry")?,
            runtime: Handle::current(),
            is_available: AtomicBool::new(true),
        };
        let exporter = SpanExporter::builder()
            .with_http()
            .with_http_client(collector)
            .with_endpoint(config.url.as_str())
            .with_timeout(OTLP_TIMEOUT)
            .build()?;
        let node = [
            KeyValue::new("service.name", "sterna"),
            KeyValue::new("service.version", env!("CARGO_PKG_VERSION")),
            KeyValue::new("service.instance.id", host_name),
        ];
        let sampler = Sampler::ParentBased(Box::new(Sampler::TraceIdRatioBased(config.ratio)));
        let provider = SdkTracerProvider::builder()
            .with_batch_exporter(exporter)
            .with_sampler(sampler)
            .with_resource(Resource::builder().with_attributes(node).build());
        Ok(Self(provider.build()))
    }

    /// Returns the layer that receives the spans.
    pub(super) fn layer<S: Subscriber + for<'s> LookupSpan<'s>>(&self) -> impl Layer<S> + use<S> {
        let is_span = filter_fn(|metadata| metadata.target() == spans::TARGET);
        tracing_opentelemetry::layer()
            .with_tracer(self.0.tracer("sterna"))
            .with_location(false)
            .with_threads(false)
            .with_target(false)
            .with_tracked_inactivity(false)
            .with_filter(is_span.with_max_level_hint(LevelFilter::INFO))
    }

    /// Sends the remaining spans, unless the collector is unavailable.
    pub async fn stop(self) {
        let stop = move || self.0.shutdown_with_timeout(OTLP_SHUTDOWN_TIMEOUT);
        // Errors are ignored: an unavailable collector was already logged when it became unavailable.
        let _ = tokio::time::timeout(
            OTLP_SHUTDOWN_TIMEOUT + Duration::from_secs(1),
            tokio::task::spawn_blocking(stop),
        )
        .await;
    }
}

/// HTTP client for the collector. The exporting thread has no async runtime, so requests run in the server's
/// runtime.
#[derive(Debug)]
struct Collector {
    client: reqwest::Client,
    runtime: Handle,
    is_available: AtomicBool,
}

#[async_trait]
impl HttpClient for Collector {
    async fn send_bytes(&self, request: Request<Bytes>) -> Result<Response<Bytes>, HttpError> {
        let (parts, body) = request.into_parts();
        let request =
            self.client.request(parts.method, parts.uri.to_string()).headers(parts.headers).body(body);
        let answer = self.runtime.spawn(exchange(request)).await?;
        let refused = |answer: &Response<Bytes>| match answer.status() {
            status if status.is_success() => None,
            status => Some(status.to_string()),
        };
        let problem = answer.as_ref().map_or_else(|error| Some(error.to_string()), refused);
        match (self.is_available.swap(problem.is_none(), Ordering::Relaxed), problem) {
            (true, Some(error)) => {
                // Remedy: `error` has the cause. Mail is not affected. Check the endpoint in
                // [`monitoring.opentelemetry`](docs/operate/monitoring.md#traces).
                tracing::warn!(%error, "cannot send traces to the OpenTelemetry collector, dropping them")
            }
            (false, None) => tracing::info!("OpenTelemetry collector available again, sending traces"),
            _ => {}
        }
        answer
    }
}

async fn exchange(request: reqwest::RequestBuilder) -> Result<Response<Bytes>, HttpError> {
    let mut answer = request.send().await?;
    let mut body = BytesMut::new();
    while let Some(part) = answer.chunk().await? {
        if body.len() + part.len() > OTLP_RESPONSE_OCTETS {
            return Err("the response is too long".into());
        }
        body.extend_from_slice(&part);
    }
    let mut response = Response::new(body.freeze());
    *response.status_mut() = answer.status();
    *response.headers_mut() = std::mem::take(answer.headers_mut());
    Ok(response)
}
