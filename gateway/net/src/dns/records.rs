//! Lookups for the checks of incoming mail: TXT, PTR, MX and address records. Mail hosts are not selected
//! here.

use std::net::IpAddr;
use std::sync::Arc;

use hickory_resolver::proto::rr::rdata::TLSA;
use hickory_resolver::proto::rr::{Name, RData, RecordType};
use sterna_storage_types::{boxed, spawn_detached};

use super::Resolver;
use super::name_servers::is_silence;

/// No name server answered, or all reported a failure. A later lookup may succeed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("DNS lookup of {name} failed")]
pub struct LookupError {
    /// The name that was looked up.
    pub name: String,
}

/// Result of a lookup. An empty list means that there are no such records, or no such name.
pub type Records<T> = Result<Vec<T>, LookupError>;

/// A CAA record (RFC 8659 §4.1).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CaaRecord {
    /// Whether a certificate authority that does not understand the tag must refuse to issue certificates.
    pub is_critical: bool,
    /// The property tag in lower case, such as `issue`.
    pub tag: String,
    /// The property value as published. It may contain control characters.
    pub value: String,
}

#[boxed]
impl Resolver {
    /// Returns the TXT records of a name, each with its strings joined.
    pub async fn txt(&self, name: &str) -> Records<Vec<u8>> {
        let text = |data: &RData| match data {
            RData::TXT(text) => Some(text.txt_data.concat()),
            _ => None,
        };
        self.records(name, RecordType::TXT, text).await
    }

    /// Returns the hosts of a name's MX records in lower case, without the final dot. The root (`.`) is
    /// returned as an empty string.
    pub async fn mx_hosts(&self, name: &str) -> Records<String> {
        let host = |data: &RData| match data {
            RData::MX(record) => Some(host_name(&record.exchange)),
            _ => None,
        };
        self.records(name, RecordType::MX, host).await
    }

    /// Returns the hosts of a name's SRV records in lower case, without the final dot. The root (`.`) is
    /// returned as an empty string.
    pub async fn service_hosts(&self, name: &str) -> Records<String> {
        let host = |data: &RData| match data {
            RData::SRV(record) => Some(host_name(&record.target)),
            _ => None,
        };
        self.records(name, RecordType::SRV, host).await
    }

    /// Returns the CAA records of exactly this name. Parent domains are not searched.
    pub async fn caa(&self, name: &str) -> Records<CaaRecord> {
        let record = |data: &RData| match data {
            RData::CAA(record) => Some(CaaRecord {
                is_critical: record.issuer_critical,
                tag: record.tag.to_ascii_lowercase(),
                value: String::from_utf8_lossy(&record.value).into_owned(),
            }),
            _ => None,
        };
        self.records(name, RecordType::CAA, record).await
    }

    /// Returns the TLSA records of a name, without their validation status.
    pub async fn tlsa(&self, name: &str) -> Records<TLSA> {
        let record = |data: &RData| match data {
            RData::TLSA(record) => Some(record.clone()),
            _ => None,
        };
        self.records(name, RecordType::TLSA, record).await
    }

    /// Returns the addresses of a name: IPv4 for A, IPv6 for AAAA.
    pub async fn host_addresses(&self, name: &str, is_ipv6: bool) -> Records<IpAddr> {
        let kind = if is_ipv6 { RecordType::AAAA } else { RecordType::A };
        self.records(name, kind, RData::ip_addr).await
    }

    /// Returns the IPv4 addresses of a name that contains a key. The name is neither logged nor part of the
    /// error.
    pub async fn addresses_of_secret_name(&self, name: &str) -> Records<IpAddr> {
        Ok(self.look_up(name, None, RecordType::A, RData::ip_addr).await?.unwrap_or_default())
    }

    /// Returns the names of an address (PTR) in lower case, without the final dot.
    pub async fn host_names(&self, address: IpAddr) -> Records<String> {
        let name = Name::from(address.to_canonical()).to_ascii();
        let host = |data: &RData| match data {
            RData::PTR(name) => Some(host_name(&name.0)),
            _ => None,
        };
        self.records(&name, RecordType::PTR, host).await
    }

    /// Returns whether a name exists. Only NXDOMAIN means that it does not (RFC 8020).
    pub async fn exists(&self, name: &str) -> Result<bool, LookupError> {
        // For other types, the response code would describe the target of an alias, not the name itself.
        Ok(self.records_if_exists(name, RecordType::CNAME, |_| Some(())).await?.is_some())
    }

    async fn records<T>(
        &self,
        name: &str,
        kind: RecordType,
        value: impl Fn(&RData) -> Option<T>,
    ) -> Records<T> {
        Ok(self.records_if_exists(name, kind, value).await?.unwrap_or_default())
    }

    /// Returns the records of a name, or `None` if the name does not exist.
    async fn records_if_exists<T>(
        &self,
        name: &str,
        kind: RecordType,
        value: impl Fn(&RData) -> Option<T>,
    ) -> Result<Option<Vec<T>>, LookupError> {
        self.look_up(name, Some(name), kind, value).await
    }

    /// Like [`Self::records_if_exists`]. A failure is logged under the name `shown`, if there is one.
    async fn look_up<T>(
        &self,
        name: &str,
        shown: Option<&str>,
        kind: RecordType,
        value: impl Fn(&RData) -> Option<T>,
    ) -> Result<Option<Vec<T>>, LookupError> {
        // A string that is not a valid DNS name has no records.
        let Some(parsed) = dns_name(name) else { return Ok(None) };
        let failed = || LookupError { name: shown.unwrap_or_default().to_owned() };
        if self.silence.is_open() {
            return Err(failed());
        }
        match self.servers.lookup(&parsed, kind).await {
            Ok(lookup) => {
                Ok(Some(lookup.answers().iter().filter_map(|record| value(&record.data)).collect()))
            }
            Err(error) if error.is_nx_domain() => Ok(None),
            Err(error) if error.is_no_records_found() => Ok(Some(Vec::new())),
            Err(error) => {
                if let Some(name) = shown {
                    tracing::debug!(name, %kind, %error, "DNS lookup failed");
                }
                if is_silence(&error) {
                    self.test_name_servers();
                }
                Err(failed())
            }
        }
    }

    /// Returns whether a name server can resolve the root zone. If so, a failed lookup is the fault of its domain.
    pub async fn is_working(&self) -> bool {
        !self.silence.is_open()
            && match self.servers.lookup(&Name::root(), RecordType::NS).await {
                Ok(_) => true,
                Err(error) => error.is_no_records_found(),
            }
    }

    /// Tests whether the name servers are down. An ordinary query that times out does not prove this, because
    /// the authoritative servers of the queried domain may be at fault. So the test queries the root zone,
    /// which every resolver can answer.
    fn test_name_servers(&self) {
        if !self.silence.begin_test() {
            return;
        }
        let servers = Arc::clone(&self.servers);
        let silence = Arc::clone(&self.silence);
        spawn_detached(async move {
            let answer = servers.lookup(&Name::root(), RecordType::NS).await;
            let is_silent = answer.is_err_and(|error| is_silence(&error));
            if is_silent {
                // Remedy: check `dns.servers` or `/etc/resolv.conf`.
                tracing::warn!(
                    "no name server answers: incoming mail is accepted without checks that need DNS"
                );
            }
            silence.end_test(is_silent);
        });
    }
}

/// Returns a name in lower case, without the final dot.
pub(super) fn host_name(name: &Name) -> String {
    // `to_ascii` is not used, because it escapes unusual characters and the name must be usable in further
    // lookups.
    let labels: Vec<_> = name.iter().map(String::from_utf8_lossy).collect();
    labels.join(".").to_ascii_lowercase()
}

/// Parses `name` as a fully qualified DNS name. Its labels may contain any characters. Returns `None` if a
/// label is empty or too long, or if the whole name is too long.
pub(super) fn dns_name(name: &str) -> Option<Name> {
    let name = name.strip_suffix('.').unwrap_or(name);
    let labels: Vec<&[u8]> = name.split('.').map(str::as_bytes).collect();
    if labels.iter().any(|label| label.is_empty() || label.len() > 63) {
        return None;
    }
    let mut name = Name::from_labels(labels).ok()?;
    name.set_fqdn(true);
    Some(name)
}
