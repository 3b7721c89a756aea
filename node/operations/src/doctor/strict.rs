//! Checks a mail host from the point of view of a sender that requires TLS: STARTTLS, the certificate and its
//! name, and TLSA records.

use std::net::SocketAddr;
use std::sync::Arc;

use rustls::sign::CertifiedKey;
use sterna_gateway_delivery::outbound::{StrictSender, TlsaComparison, compare_tlsa};
use sterna_gateway_net::dns::Resolver;
use sterna_gateway_net::presented_for;
use sterna_node_api::finding::{Finding, SERVER, State};
use sterna_node_api::{Text, text};
use sterna_storage_types::boxed;

use super::lookup::{mail_host_addresses, unknown};

/// Connects to each address of a mail host. `port` is 25, except in tests.
#[boxed]
pub async fn check_tls(resolver: &Resolver, host: &str, port: u16, sender: &StrictSender) -> Vec<Finding> {
    let found = match mail_host_addresses(resolver, host).await {
        Ok(found) => found,
        Err(finding) => return vec![finding],
    };
    let mut findings = Vec::new();
    for address in found {
        let address = SocketAddr::from((address, port));
        let check = text!("TLS at {address}", address);
        findings.push(match sender.connect(host, address).await {
            Ok(()) => Finding::new(host, &check, State::Ok, text!("the certificate is valid for this name")),
            Err(error) => Finding::new(host, &check, State::Problem, Text::verbatim(error)).with_cure(text!(
                "senders that require TLS cannot deliver there: check the port and the certificate"
            )),
        });
    }
    findings
}

/// Checks the TLSA records for port 25 of one host name. One record must match the certificate that the
/// server presents for that name. Returns `None` if there are no such records.
pub(super) async fn check_tlsa(
    resolver: &Resolver,
    host: &str,
    loaded: &[Arc<CertifiedKey>],
) -> Option<Finding> {
    let key = presented_for(loaded, Some(host))?;
    let check = text!("TLSA of {host}", host);
    let TlsaComparison { published, is_match, proposed } =
        match compare_tlsa(resolver, host, 25, &key.cert).await {
            Ok(comparison) => comparison?,
            Err(error) => return Some(unknown(SERVER, &check, &error)),
        };
    Some(match is_match {
        true => Finding::new(SERVER, &check, State::Ok, text!("a record matches the certificate")),
        false => {
            let text = text!("no record matches the certificate: senders with DANE cannot deliver");
            Finding::new(SERVER, &check, State::Problem, text)
                .with_values(published)
                .with_cure(text!("publish {record}", record = format!("_25._tcp.{host}. TLSA {proposed}")))
        }
    })
}
