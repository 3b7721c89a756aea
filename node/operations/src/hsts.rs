//! Tells browsers to reach a host name only by HTTPS (HSTS, RFC 6797). A browser then allows no exception for a bad
//! certificate, and no plain HTTP on any port of that name. So the field is sent only where that locks nobody out.

use std::time::Duration;

use axum::Router;
use axum::extract::{Request, State};
use axum::http::HeaderValue;
use axum::http::header::{HOST, STRICT_TRANSPORT_SECURITY};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::Response;
use sterna_gateway_net::ServerTls;
use sterna_node_config::Config;
use sterna_storage_types::{Cache, DomainName, Timestamp};

use crate::issued::valid_until;

/// Longest time for which a browser is told to use only HTTPS.
const HSTS_AGE: Duration = Duration::from_hours(365 * 24);
/// Number of host names for which a node caches the expiry of the certificate, each for a minute.
const HSTS_NAMES: u64 = 1_000;

#[derive(Clone)]
struct Certificates {
    tls: ServerTls,
    expiries: Cache<DomainName, Option<Timestamp>>,
}

/// Adds the field to the responses of the public HTTPS port.
pub fn add_to(routes: Router, config: &Config, tls: ServerTls) -> Router {
    // Browsers would no longer open the only port that has the console.
    if !config.public.console && config.http.listen.iter().any(|at| !at.ip().is_loopback()) {
        return routes;
    }
    let expiries = Cache::builder().max_capacity(HSTS_NAMES).time_to_live(Duration::from_secs(60)).build();
    routes.layer(from_fn_with_state(Certificates { tls, expiries }, respond))
}

async fn respond(State(certificates): State<Certificates>, request: Request, next: Next) -> Response {
    let field = request.headers().get(HOST).and_then(|host| certificates.field(host.to_str().ok()?));
    let mut response = next.run(request).await;
    if let Some(field) = field {
        response.headers_mut().insert(STRICT_TRANSPORT_SECURITY, field);
    }
    response
}

impl Certificates {
    /// Returns the value of the field. It ends with the certificate, so that a failed renewal locks nobody out.
    fn field(&self, host: &str) -> Option<HeaderValue> {
        // A host with another port is no valid name. Port 443 of it may be closed, or belong to another server.
        let name: DomainName = host.strip_suffix(":443").unwrap_or(host).parse().ok()?;
        let until =
            self.expiries.get_with(name.clone(), || valid_until(&self.tls.loaded(), name.as_str()))?;
        let age = until.since(Timestamp::now()).min(HSTS_AGE);
        HeaderValue::from_str(&format!("max-age={}", age.as_secs())).ok()
    }
}
