//! Finds the addresses to which a domain's DMARC reports are sent (RFC 9990 §4).

use mail_auth::common::parse::TxtRecordParser;
use mail_auth::dmarc::Dmarc;
use sterna_gateway_net::dns::{LookupError, Resolver};
use sterna_gateway_smtp::codec::{MailDomain, SmtpAddress};
use sterna_storage_types::boxed;

use super::discovery;
use super::record::{Record, is_dmarc};
use crate::tag_list::TagList;

/// Maximum number of addresses to which one report is sent.
const REPORT_ADDRESSES: usize = 4;

/// A domain's DMARC record, and the addresses that receive the domain's reports.
#[derive(Debug)]
pub struct ReportTarget {
    /// The record.
    pub record: Dmarc,
    /// The addresses.
    pub addresses: Vec<SmtpAddress>,
}

/// Looks up the addresses for reports about `domain`, which must publish its own DMARC record. Anyone can put
/// any address into a record. An address in another organization is therefore omitted unless that
/// organization has agreed to receive the reports.
#[boxed]
pub async fn report_target(resolver: &Resolver, domain: &str) -> Result<Option<ReportTarget>, LookupError> {
    let mut records = resolver.txt(&format!("_dmarc.{domain}")).await?;
    records.retain(|text| is_dmarc(text));
    let [only] = records.as_slice() else { return Ok(None) };
    let Some(record) = published(only) else { return Ok(None) };
    let mut addresses = Vec::new();
    for address in mail_addresses(only) {
        let MailDomain::Name(host) = address.domain() else { continue };
        if accepts_reports(resolver, domain, host.as_str()).await? {
            addresses.push(address);
        }
    }
    Ok(Some(ReportTarget { record, addresses }))
}

/// Returns the addresses in the `rua` tags of a DMARC or TLSRPT record. Skips other and faulty URIs, and ignores
/// the obsolete size after `!` (RFC 9989 §4.8).
pub fn mail_addresses(record: &[u8]) -> Vec<SmtpAddress> {
    let address = |uri: &str| {
        let (_, rest) =
            uri.trim().split_once(':').filter(|(scheme, _)| scheme.eq_ignore_ascii_case("mailto"))?;
        let encoded = rest.split(['!', '?']).next()?.trim();
        percent_encoding::percent_decode_str(encoded).decode_utf8().ok()?.parse::<SmtpAddress>().ok()
    };
    let tags = TagList::parse_tolerantly(record);
    let mut addresses = Vec::new();
    for found in tags.all("rua").flat_map(|uris| uris.split(',')).filter_map(address) {
        if addresses.len() < REPORT_ADDRESSES && !addresses.contains(&found) {
            addresses.push(found);
        }
    }
    addresses
}

/// Returns the record as this server reads it. The library would refuse a whole record for one faulty tag.
fn published(text: &[u8]) -> Option<Dmarc> {
    let record = Record::parse(text)?;
    let tags = TagList::parse_tolerantly(text);
    let mut valid = format!(
        "v=DMARC1; p={}; sp={}; np={}",
        record.policy.name(),
        record.of_subdomains.name(),
        record.of_missing_subdomains.name()
    );
    for name in ["adkim", "aspf", "t", "fo"] {
        let longer = tags.get(name).map(|value| format!("{valid}; {name}={value}"));
        valid = longer.filter(|longer| Dmarc::parse(longer.as_bytes()).is_ok()).unwrap_or(valid);
    }
    Dmarc::parse(valid.as_bytes()).ok()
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
        let addresses: Vec<_> = target.addresses.iter().map(ToString::to_string).collect();
        assert_eq!(addresses, ["d@a.example", "d@mail.a.example", "d@service.example"]);
        assert!(report_target(&resolver, "b.example").await.expect("answers").is_none());
    }

    #[tokio::test]
    async fn faulty_tags_prevent_no_report() {
        for tags in [
            "p=none; fo=2; rua=mailto:d@a.example",
            "p=monitor; adkim=strict; aspf=; ruf=x!; rua=mailto:d@a.example",
            "p=none; RUA=https://a.example/, nonsense , MAILTO:%64@a.example?subject=x",
            "p=none; rua=mailto:d@a.example!x; rua=mailto:d@a.example",
        ] {
            let record = format!("v=DMARC1; {tags}");
            let resolver = TestNames::with_texts(&[("_dmarc.a.example", record.as_str())]).await;
            let target = report_target(&resolver, "a.example").await.expect("answers").expect(tags);
            assert_eq!(target.addresses, ["d@a.example".parse::<SmtpAddress>().expect("valid")], "{tags}");
        }
    }
}
