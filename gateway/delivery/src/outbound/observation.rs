//! What TLS reports say about a connection (RFC 8460 §4.3).

use std::io;

use rustls::CertificateError;
use sterna_gateway_smtp::client::ClientError;

use super::connection::{ClientConnection, ConnectionError};
use super::route_config::TlsPolicy;
use super::route_rules::{RouteRule, TlsRequirement};
use super::sts_route::TestedPolicy;
use crate::reports::{AppliedTlsPolicy, ObservedConnection};

/// Returns what to report about an attempt to connect. Returns `None` if the attempt failed before TLS. Also
/// returns `None` if the TLS policy was set by the configuration or by the sender, rather than by the
/// receiving domain. `tested` is the domain's MTA-STS policy if that policy is in testing mode.
pub(super) fn observe(
    rule: &RouteRule,
    tested: Option<&TestedPolicy>,
    host: &str,
    connected: &Result<ClientConnection, ConnectionError>,
) -> Option<ObservedConnection> {
    let policy = match (rule.config.tls, rule.required_by) {
        (TlsPolicy::Opportunistic, _) if tested.is_some() => AppliedTlsPolicy::MtaSts,
        (TlsPolicy::Opportunistic, _) => AppliedTlsPolicy::None,
        (_, Some(TlsRequirement::MtaSts)) => AppliedTlsPolicy::MtaSts,
        (_, Some(TlsRequirement::Dane | TlsRequirement::DaneUnverified)) => AppliedTlsPolicy::Dane,
        (_, None | Some(TlsRequirement::Sender)) => return None,
    };
    let failure = match connected {
        Ok(session) if session.is_secured => {
            let tested = tested.filter(|_| policy == AppliedTlsPolicy::MtaSts);
            let checked = tested.map_or(Ok(()), |tested| tested.check(host, session.certificates()));
            checked.err().map(|error| result_type(&error))
        }
        // The server offers STARTTLS, but it was not used because an earlier handshake failed.
        Ok(session) if session.extensions().starttls => Some("validation-failure"),
        Ok(_) | Err(ConnectionError::Dialogue(ClientError::NoTls)) => Some("starttls-not-supported"),
        Err(ConnectionError::Tls(error)) => Some(handshake_result(error)),
        Err(_) => return None,
    };
    Some(ObservedConnection { policy, host: host.to_ascii_lowercase(), failure: failure.map(str::to_owned) })
}

/// Returns the result type (RFC 8460 §4.3) that a TLS report gives for a failed handshake.
fn handshake_result(error: &io::Error) -> &'static str {
    let error = error.get_ref().and_then(|error| error.downcast_ref::<rustls::Error>());
    error.map_or("validation-failure", result_type)
}

fn result_type(error: &rustls::Error) -> &'static str {
    let rustls::Error::InvalidCertificate(error) = error else { return "validation-failure" };
    match error {
        CertificateError::Expired | CertificateError::ExpiredContext { .. } => "certificate-expired",
        CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. } => {
            "certificate-host-mismatch"
        }
        CertificateError::UnknownIssuer => "certificate-not-trusted",
        _ => "validation-failure",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn handshake_errors_have_result_types() {
        let named = |error| handshake_result(&io::Error::other(rustls::Error::InvalidCertificate(error)));
        assert_eq!(named(CertificateError::Expired), "certificate-expired");
        assert_eq!(named(CertificateError::UnknownIssuer), "certificate-not-trusted");
        assert_eq!(named(CertificateError::NotValidForName), "certificate-host-mismatch");
        assert_eq!(named(CertificateError::BadSignature), "validation-failure");
        assert_eq!(handshake_result(&io::ErrorKind::ConnectionReset.into()), "validation-failure");
    }
}
