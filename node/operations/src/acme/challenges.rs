//! Publishes the answers to the ACME challenges of a certificate order. The answers go either into DNS or
//! into the shared store, from which every node serves them.

use std::net::IpAddr;
use std::time::Duration;

use anyhow::{Context, anyhow};
use instant_acme::{ChallengeHandle, ChallengeType, Identifier};
use sterna_gateway_net::dns::{DnsUpdater, TsigKey};
use sterna_node_config::{AcmeDnsSection, AcmeSection, ChallengeKind};
use sterna_storage_auxiliary::certificates::{CertificateStore, Challenge, ChallengeAnswer};

use super::error::OrderError;
use crate::host_records::reverse_name;

/// The published answers of one order.
pub(super) struct PublishedChallenges<'a> {
    store: &'a CertificateStore,
    /// Updates DNS records for the challenge `dns-01`.
    dns: Option<DnsUpdater>,
    wait: Duration,
    /// Names and values of the TXT records.
    records: Vec<(String, String)>,
}

/// Returns the ACME challenge type for the configured kind of challenge.
pub(super) fn challenge_type(kind: ChallengeKind) -> ChallengeType {
    match kind {
        ChallengeKind::Http => ChallengeType::Http01,
        ChallengeKind::TlsAlpn => ChallengeType::TlsAlpn01,
        ChallengeKind::Dns => ChallengeType::Dns01,
    }
}

impl<'a> PublishedChallenges<'a> {
    /// Prepares an order. Deletes the answers that an interrupted order has left in the store.
    pub(super) async fn begin(
        store: &'a CertificateStore,
        settings: &AcmeSection,
    ) -> Result<Self, OrderError> {
        store.clear_challenges().await?;
        let (dns, wait) = match settings.challenge {
            ChallengeKind::Dns => {
                let updater = dns_updater(&settings.dns).map_err(OrderError::Local)?;
                (Some(updater), Duration::from_secs(settings.dns.wait_seconds))
            }
            ChallengeKind::Http | ChallengeKind::TlsAlpn => (None, Duration::ZERO),
        };
        Ok(Self { store, dns, wait, records: Vec::new() })
    }

    /// Publishes the answer to one challenge.
    pub(super) async fn publish(&mut self, challenge: &ChallengeHandle<'_>) -> Result<(), OrderError> {
        let name = challenge.identifier();
        let proof = challenge.key_authorization();
        let identifier = match name.identifier {
            Identifier::Dns(name) => name.clone(),
            other => other.authorized(false).to_string(),
        };
        if let Some(dns) = &self.dns {
            let record = format!("_acme-challenge.{identifier}");
            let value = proof.dns_value();
            dns.add_txt(&record, &value).await?;
            self.records.push((record, value));
            return Ok(());
        }
        let server_name = tls_server_name(&identifier);
        let stored = match challenge.r#type {
            ChallengeType::TlsAlpn01 => Challenge::Tls(&server_name),
            _ => Challenge::Http(&challenge.token),
        };
        let answer = ChallengeAnswer { identifier, key_authorization: proof.as_str().to_owned() };
        Ok(self.store.put_challenge(stored, answer).await?)
    }

    /// Waits until the authority can see all answers. Nodes read the answers from the store for each request,
    /// so only DNS needs time.
    pub(super) async fn wait_until_visible(&self) {
        tokio::time::sleep(self.wait).await;
    }

    /// Deletes the answers.
    pub(super) async fn withdraw(self) {
        if let Err(error) = self.store.clear_challenges().await {
            tracing::debug!(%error, "cannot delete the challenge answers, the next order will delete them");
        }
        for (name, value) in self.records {
            let Some(dns) = &self.dns else { return };
            if let Err(error) = dns.delete_txt(&name, &value).await {
                // Meaning: the leftover record does no harm.
                // Remedy: delete the DNS record that `name` names.
                tracing::warn!(%name, %error, "cannot delete the TXT record of a challenge: delete it by hand");
            }
        }
    }
}

fn dns_updater(settings: &AcmeDnsSection) -> anyhow::Result<DnsUpdater> {
    let (Some(server), Some(file)) = (settings.server, &settings.key_file) else {
        return Err(anyhow!("[acme.dns] needs server and key_file"));
    };
    let text =
        std::fs::read_to_string(file).with_context(|| format!("acme.dns.key_file: {}", file.display()))?;
    let key: TsigKey = text.parse().with_context(|| format!("acme.dns.key_file: {}", file.display()))?;
    Ok(DnsUpdater::new(server, key))
}

/// Returns the server name that the authority requests in its TLS handshake. For an IP address, the server
/// name is the reverse DNS name of the address (RFC 8738 §6).
fn tls_server_name(identifier: &str) -> String {
    identifier.parse::<IpAddr>().map_or_else(|_| identifier.to_ascii_lowercase(), reverse_name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_requested_as_reverse_names() {
        assert_eq!(tls_server_name("Mail.example.org"), "mail.example.org");
        assert_eq!(tls_server_name("192.0.2.7"), "7.2.0.192.in-addr.arpa");
        let reverse = format!("1.{}8.b.d.0.1.0.0.2.ip6.arpa", "0.".repeat(23));
        assert_eq!(tls_server_name("2001:db8::1"), reverse);
    }
}
