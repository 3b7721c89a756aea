//! What TLS reports say about a connection (RFC 8460 §4.3).

use std::io;
use std::net::{IpAddr, SocketAddr, UdpSocket};

use rustls::CertificateError;
use sterna_gateway_smtp::client::ClientError;

use super::connection::{ClientConnection, ConnectionError};
use super::route_config::TlsPolicy;
use super::route_rules::{RouteRule, TlsRequirement};
use super::sender_key::SenderKey;
use super::sts_route::StsState;
use crate::mta_sts::Policy;
use crate::reports::{AppliedTlsPolicy, ConnectionDetails, ObservedConnection};

/// Maximum size of the lines of a policy that a report quotes, so that observations fit into their records.
const POLICY_OCTETS: usize = 1_600;

/// An attempt to connect to a mail host.
pub(super) struct Attempted<'a> {
    pub(super) rule: &'a RouteRule,
    pub(super) sts: &'a StsState,
    pub(super) host: &'a str,
    pub(super) address: SocketAddr,
    pub(super) sender: SenderKey,
}

impl Attempted<'_> {
    /// Returns what to report. Returns `None` if the attempt failed before TLS, or if the TLS policy was set by
    /// the configuration or by the sender, rather than by the receiving domain.
    pub(super) fn observe(
        &self,
        connected: &Result<ClientConnection, ConnectionError>,
    ) -> Option<ObservedConnection> {
        let policy = match (self.rule.config.tls, self.rule.required_by) {
            (TlsPolicy::Opportunistic, _) if matches!(self.sts, StsState::None) => AppliedTlsPolicy::None,
            (TlsPolicy::Opportunistic, _) | (_, Some(TlsRequirement::MtaSts)) => AppliedTlsPolicy::MtaSts,
            (_, Some(TlsRequirement::Dane | TlsRequirement::DaneUnverified)) => AppliedTlsPolicy::Dane,
            (_, None | Some(TlsRequirement::Sender)) => return None,
        };
        let failure = match connected {
            Ok(session) if session.is_secured => match self.sts {
                _ if policy != AppliedTlsPolicy::MtaSts => None,
                StsState::Tested(tested) => {
                    tested.check(self.host, session.certificates()).err().map(|error| result_type(&error))
                }
                StsState::Faulty(result) => Some(*result),
                _ => None,
            },
            // The server offers STARTTLS, but it was not used because an earlier handshake failed.
            Ok(session) if session.extensions().starttls => Some("validation-failure"),
            Ok(_) | Err(ConnectionError::Dialogue(ClientError::NoTls)) => Some("starttls-not-supported"),
            Err(ConnectionError::Tls(error)) => Some(handshake_result(error)),
            Err(_) => return None,
        };
        Some(self.observed(policy, failure))
    }

    /// Returns what to report about a host that was not tried, because the MTA-STS policy does not list it.
    pub(super) fn unlisted(&self) -> ObservedConnection {
        self.observed(AppliedTlsPolicy::MtaSts, Some("certificate-host-mismatch"))
    }

    fn observed(&self, policy: AppliedTlsPolicy, failure: Option<&str>) -> ObservedConnection {
        let mut policy_lines: Vec<String> = match policy {
            AppliedTlsPolicy::MtaSts => self.sts.policy().into_iter().flat_map(Policy::lines).collect(),
            AppliedTlsPolicy::Dane | AppliedTlsPolicy::None => self.rule.tlsa.clone(),
        };
        let mut octets = 0;
        policy_lines.retain(|line| {
            octets += line.len() + 2;
            octets <= POLICY_OCTETS
        });
        policy_lines.shrink_to_fit();
        let details = ConnectionDetails {
            policy_lines,
            source: failure.and_then(|_| self.source()),
            destination: failure.map(|_| self.address.ip()),
        };
        ObservedConnection {
            policy,
            host: self.host.to_ascii_lowercase(),
            failure: failure.map(str::to_owned),
            details,
        }
    }

    /// Returns the address from which this machine connects. A failed attempt has no socket to ask, but
    /// connecting a UDP socket selects the same address, and sends nothing.
    fn source(&self) -> Option<IpAddr> {
        let any = if self.address.is_ipv4() { IpAddr::from([0_u8; 4]) } else { IpAddr::from([0_u8; 16]) };
        let sources = self.rule.sources_for(self.address, self.sender).map(|source| source.address);
        let socket = sources.chain([any]).find_map(|source| UdpSocket::bind((source, 0)).ok())?;
        socket.connect(self.address).ok()?;
        Some(socket.local_addr().ok()?.ip())
    }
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
