//! Asks the authority when to renew a certificate (ARI, RFC 9773), so that a certificate is replaced before or
//! soon after its revocation. Each node asks for itself, and keeps the answers in memory.

use std::collections::HashMap;
use std::ops::Range;
use std::time::Duration;

use anyhow::Context;
use instant_acme::CertificateIdentifier;
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, Der};
use serde_json::Value;
use sterna_node_config::AcmeSection;
use sterna_storage_auxiliary::certificates::IssuedCertificate;
use sterna_storage_types::{Backoff, Timestamp};
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;
use tokio::time::Instant;
use x509_parser::prelude::{FromDer, ParsedExtension, X509Certificate};

use super::http_client::{AuthorityClient, RequestedPause};

/// Interval between two requests, unless the authority names one (RFC 9773 §4.3.3).
const ARI_INTERVAL: Duration = Duration::from_secs(6 * 60 * 60);
/// Limits of the interval that the authority can ask for (RFC 9773 §4.3.2).
const ARI_INTERVAL_MIN: Duration = Duration::from_secs(60);
const ARI_INTERVAL_MAX: Duration = Duration::from_secs(12 * 60 * 60);

/// The authority's suggestions, by the names of the certificate.
#[derive(Clone, Default)]
pub(super) struct RenewalInfo(HashMap<Vec<String>, Suggestion>);

#[derive(Clone)]
struct Suggestion {
    /// The certificate that the suggestion is about.
    chain: String,
    window: Option<Range<Timestamp>>,
    ask_at: Instant,
    /// Requests that have failed in a row.
    failures: u32,
}

impl RenewalInfo {
    /// Returns the suggested window for renewal, if one is known.
    pub(super) fn window(&self, certificate: &IssuedCertificate) -> Option<Range<Timestamp>> {
        self.suggestion(certificate)?.window.clone()
    }

    fn suggestion(&self, certificate: &IssuedCertificate) -> Option<&Suggestion> {
        self.0.get(&certificate.names).filter(|known| known.chain == certificate.chain)
    }

    /// Asks the authority if a request is due or `is_asked` is set. After a failure the last window remains.
    pub(super) async fn refresh(
        &mut self,
        settings: &AcmeSection,
        certificate: &IssuedCertificate,
        is_asked: bool,
    ) {
        let IssuedCertificate { names, chain, expires, .. } = certificate;
        let known = self.suggestion(certificate);
        let is_due = is_asked || known.is_none_or(|known| known.ask_at <= Instant::now());
        if !is_due || *expires <= Timestamp::now() {
            return;
        }
        let failures = known.map_or(0, |known| known.failures);
        let (window, interval, failures) = match ask(settings, certificate).await {
            Ok((window, interval)) => (window, interval, 0),
            Err(error) => {
                tracing::debug!(
                    ?names,
                    error = format!("{error:#}"),
                    "cannot read renewal information, retrying"
                );
                let backoff = Backoff::new(ARI_INTERVAL_MIN, ARI_INTERVAL).after(failures).next_delay();
                let interval = if is_temporary(&error) { backoff } else { ARI_INTERVAL };
                (self.window(certificate), interval, failures.saturating_add(1))
            }
        };
        let ask_at = Instant::now() + interval;
        self.0.insert(names.clone(), Suggestion { chain: chain.clone(), window, ask_at, failures });
    }
}

/// Returns the window, if the authority offers renewal information, and the time until the next request.
async fn ask(
    settings: &AcmeSection,
    certificate: &IssuedCertificate,
) -> anyhow::Result<(Option<Range<Timestamp>>, Duration)> {
    let client = AuthorityClient::new(settings.authority.as_deref(), RequestedPause::default())?;
    let (directory, _) = client.document(&settings.directory).await?;
    let Some(url) = directory["renewalInfo"].as_str() else { return Ok((None, ARI_INTERVAL_MAX)) };
    let id = identifier(&certificate.chain).context("the certificate has no authority key identifier")?;
    let (info, interval) = client.document(&format!("{}/{id}", url.trim_end_matches('/'))).await?;
    let window = suggested_window(&info).context("invalid suggestedWindow")?;
    if let Some(explanation) = info["explanationURL"].as_str() {
        tracing::info!(names = ?certificate.names, explanation, "the authority explains its renewal time");
    }
    Ok((Some(window), interval.unwrap_or(ARI_INTERVAL).clamp(ARI_INTERVAL_MIN, ARI_INTERVAL_MAX)))
}

fn is_temporary(error: &anyhow::Error) -> bool {
    error.downcast_ref::<reqwest::Error>().is_some_and(|error| {
        error.is_timeout() || error.status().is_some_and(|status| status.is_server_error())
    })
}

/// Reads the window of a RenewalInfo object. An empty window is invalid (RFC 9773 §4.2).
fn suggested_window(info: &Value) -> Option<Range<Timestamp>> {
    let time = |name: &str| {
        let time = OffsetDateTime::parse(info["suggestedWindow"][name].as_str()?, &Rfc3339).ok()?;
        Some(Timestamp::from_secs(time.unix_timestamp()))
    };
    Some(time("start")?..time("end")?).filter(|window| !window.is_empty())
}

/// Returns the identifier of the first certificate in a PEM chain (RFC 9773 §4.1).
pub(super) fn identifier(chain: &str) -> Option<CertificateIdentifier<'static>> {
    let der = CertificateDer::from_pem_slice(chain.as_bytes()).ok()?;
    let (_, leaf) = X509Certificate::from_der(&der).ok()?;
    let key = leaf.iter_extensions().find_map(|extension| match extension.parsed_extension() {
        ParsedExtension::AuthorityKeyIdentifier(authority) => authority.key_identifier.as_ref(),
        _ => None,
    })?;
    Some(CertificateIdentifier::new(Der::from_slice(key.0), Der::from_slice(leaf.raw_serial())))
}

#[cfg(test)]
mod tests {
    use rcgen::{CertificateParams, KeyIdMethod, KeyPair};
    use serde_json::json;

    use super::*;

    #[test]
    fn identifier_keeps_leading_zero_of_serial() {
        let mut params = CertificateParams::default();
        params.serial_number = Some(0x8765_4321_u64.into());
        params.key_identifier_method = KeyIdMethod::PreSpecified(vec![0xfb, 0xff]);
        params.use_authority_key_identifier_extension = true;
        let chain = params.self_signed(&KeyPair::generate().expect("a key")).expect("signed").pem();
        assert_eq!(identifier(&chain).expect("an identifier").to_string(), "-_8.AIdlQyE");
    }

    #[test]
    fn window_must_end_after_its_start() {
        let until = |end: &str| {
            suggested_window(&json!({"suggestedWindow": {"start": "1970-01-01T00:01:00Z", "end": end}}))
        };
        assert_eq!(
            until("1970-01-01T01:02:00.5+01:00"),
            Some(Timestamp::from_secs(60)..Timestamp::from_secs(120))
        );
        assert_eq!((until("1970-01-01T00:01:00Z"), until("soon")), (None, None));
    }
}
