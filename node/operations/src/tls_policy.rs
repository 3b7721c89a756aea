//! The MTA-STS policies of this installation's own domains (RFC 8461), served over HTTPS. A policy makes
//! other servers send mail only over TLS, and only to the hosts that the policy names.

use axum::Router;
use axum::extract::State;
use axum::http::header::CONTENT_TYPE;
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use sterna_node_cluster::mail_hosts::{MailHostSource, MailHosts};
use sterna_storage_directory::{Directory, Domain, StsMode};
use sterna_storage_types::{DomainName, OperationId};

use crate::client_setup::requested_host;

/// The data from which the policies are built.
#[derive(Clone)]
pub struct PolicySource {
    /// Provides the MTA-STS mode of each domain.
    pub directory: Directory,
    /// Provides the host names that the policies list.
    pub hosts: MailHostSource,
}

/// Returns the HTTP route that serves the policies.
pub fn routes(source: PolicySource) -> Router {
    Router::new().route("/.well-known/mta-sts.txt", get(policy)).with_state(source)
}

async fn policy(State(source): State<PolicySource>, headers: HeaderMap) -> Response {
    let host = requested_host(&headers);
    let name = host.and_then(|host| host.as_str().strip_prefix("mta-sts.")?.parse::<DomainName>().ok());
    let Some(name) = name else { return StatusCode::NOT_FOUND.into_response() };
    let mode = match source.directory.domain(&name).await {
        Ok(domain) => domain.and_then(|domain| mode_of(&domain)),
        Err(error) => {
            // Meaning: the HTTP request for the policy of one of your domains gets `503`.
            // Remedy: see the lines on storage.
            tracing::warn!(%name, %error, "cannot read a domain for its MTA-STS policy");
            return StatusCode::SERVICE_UNAVAILABLE.into_response();
        }
    };
    let Some(mode) = mode else { return StatusCode::NOT_FOUND.into_response() };
    match source.hosts.hosts().await {
        Ok(hosts) => ([(CONTENT_TYPE, "text/plain; charset=utf-8")], text(mode, &hosts)).into_response(),
        Err(error) => {
            // Meaning: the HTTP request for the policy of one of your domains gets `503`.
            // Remedy: see the lines on storage.
            tracing::warn!(%name, %error, "cannot create an MTA-STS policy");
            StatusCode::SERVICE_UNAVAILABLE.into_response()
        }
    }
}

/// Returns the mode of a domain's policy. The default is `testing`, which holds no mail back (RFC 8461 §5).
pub fn mode_of(domain: &Domain) -> Option<StsMode> {
    domain.mta_sts.or((domain.enabled && domain.relay.is_none()).then_some(StsMode::Testing))
}

/// Returns the text of the policy. Other servers cache it for a day in mode `testing`, and for two weeks in
/// mode `enforce`.
pub fn text(mode: StsMode, hosts: &MailHosts) -> String {
    let (mode, max_age) = match mode {
        StsMode::Testing => ("testing", 86_400),
        StsMode::Enforce => ("enforce", 1_209_600),
    };
    let hosts = hosts.primary.iter().chain(&hosts.backup).map(|host| format!("mx: {host}\r\n"));
    format!("version: STSv1\r\nmode: {mode}\r\n{}max_age: {max_age}\r\n", hosts.collect::<String>())
}

/// Returns the TXT record that announces the policy. The id in the record changes whenever the policy's text
/// changes.
pub fn announcement(text: &str) -> String {
    format!("v=STSv1; id={}", OperationId::derived(&[b"mta-sts", text.as_bytes()]))
}

#[cfg(test)]
mod tests {
    use sterna_gateway_delivery::mta_sts::Policy;
    use sterna_gateway_delivery::mta_sts::policy::announced_id;

    use super::*;

    #[test]
    fn own_policy_is_valid_and_announced() {
        let name = |text: &str| text.parse::<DomainName>().expect("a name");
        let hosts = MailHosts { primary: vec![name("mx.a.example")], backup: vec![name("mx.b.example")] };
        let testing = text(StsMode::Testing, &hosts);
        let enforce = text(StsMode::Enforce, &hosts);
        let policy = Policy::parse(&enforce).expect("valid");
        assert!(
            policy.allows("mx.a.example") && policy.allows("mx.b.example") && !policy.allows("a.example")
        );
        let id = |text: &str| announced_id(&[announcement(text).into_bytes()]).expect("valid");
        assert_ne!(id(&testing), id(&enforce));
    }
}
