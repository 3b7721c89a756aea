//! Finds the addresses to which a domain's DMARC reports are sent (RFC 9990 §4).

use mail_auth::common::parse::TxtRecordParser;
use mail_auth::dmarc::Dmarc;
use sterna_gateway_net::dns::{LookupError, Resolver};
use sterna_gateway_smtp::codec::{MailDomain, SmtpAddress};

use super::discovery;
use super::record::is_dmarc;

/// Maximum number of addresses to which one report is sent.
pub const REPORT_ADDRESSES: usize = 4;

/// A domain's DMARC record, and the addresses that receive the domain's reports.
#[derive(Debug)]
pub struct ReportTarget {
    /// The record.
    pub record: Dmarc,
    /// The addresses, each with the maximum size of a report; 0 means no limit.
    pub addresses: Vec<(SmtpAddress, usize)>,
}

/// Looks up the addresses for reports about `domain`, which must publish its own DMARC record. Anyone can put
/// any address into a record. An address in another organization is therefore omitted unless that
/// organization has agreed to receive the reports.
pub async fn report_target(resolver: &Resolver, domain: &str) -> Result<Option<ReportTarget>, LookupError> {
    let mut records = resolver.txt(&format!("_dmarc.{domain}")).await?;
    records.retain(|text| is_dmarc(text));
    let [only] = records.as_slice() else { return Ok(None) };
    let Ok(record) = Dmarc::parse(only) else { return Ok(None) };
    let mut addresses = Vec::new();
    for uri in record.rua.iter().take(REPORT_ADDRESSES) {
        let Ok(address) = uri.uri.parse::<SmtpAddress>() else { continue };
        let MailDomain::Name(host) = address.domain() else { continue };
        if accepts_reports(resolver, domain, host.as_str()).await? {
            addresses.push((address, uri.max_size));
        }
    }
    Ok(Some(ReportTarget { record, addresses }))
}

async fn accepts_reports(resolver: &Resolver, domain: &str, host: &str) -> Result<bool, LookupError> {
    if domain == host {
        return Ok(true);
    }
    let organization = discovery::organization(resolver, domain).await?;
    if discovery::organization(resolver, host).await? == organization {
        return Ok(true);
    }
    let agreed = resolver.txt(&format!("{domain}._report._dmarc.{host}")).await?;
    Ok(agreed.iter().any(|text| is_dmarc(text)))
}

#[cfg(test)]
mod tests {
    use sterna_gateway_net::dns::test_names::TestNames;

    use super::*;

    #[tokio::test]
    async fn reports_go_to_hosts_that_want_them() {
        let resolver = TestNames::with_texts(&[
            (
                "_dmarc.a.example",
                "v=DMARC1; p=reject; rua=mailto:d@a.example!1m,mailto:d@mail.a.example,\
                 mailto:d@service.example,mailto:d@victim.example",
            ),
            ("a.example._report._dmarc.service.example", "v=DMARC1"),
            ("_dmarc.victim.example", "v=DMARC1; p=none"),
        ])
        .await;
        let target = report_target(&resolver, "a.example").await.expect("answers").expect("a record");
        let addresses: Vec<_> = target.addresses.iter().map(|(to, size)| (to.to_string(), *size)).collect();
        let to = |address: &str, size| (address.to_owned(), size);
        assert_eq!(
            addresses,
            [to("d@a.example", 1 << 20), to("d@mail.a.example", 0), to("d@service.example", 0)]
        );
        assert!(report_target(&resolver, "b.example").await.expect("answers").is_none());
    }
}
